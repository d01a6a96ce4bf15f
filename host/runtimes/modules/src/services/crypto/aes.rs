//! The modes of AES, in a form that lets the caller process a message in parts without any state here.
//!
//! RustCrypto's crates for the modes fix the lengths of keys, nonces and tags in their types, but callers choose those at
//! run time. So only the block cipher and GHASH are theirs.

use aes::cipher::{BlockDecrypt, BlockEncrypt, KeyInit};
use aes::{Aes128, Aes192, Aes256, Block};
use ghash::GHash;
use ghash::universal_hash::UniversalHash;
use millrace::{Error, Result};
use serde::Deserialize;

use crate::bytes::Bytes;

const BLOCK_BYTES: usize = 16;

/// GCM hashes a nonce of any other length.
const GCM_NONCE_BYTES: usize = 12;
const GCM_COUNTER_BITS: u32 = 32;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Operation {
    /// Encrypts whole blocks: with CBC after the given block, and otherwise with ECB.
    Encrypt(Option<Bytes>),
    Decrypt(Option<Bytes>),
    /// Applies the key stream of CTR: the first counter block, how many of its bits count, and the data's offset.
    Ctr(Bytes, u32, u64),
    /// Applies the key stream of GCM: the nonce, and the data's offset.
    Gcm(Bytes, u64),
    /// Returns the tag of a whole ciphertext: the nonce, and the additional data.
    GcmTag(Bytes, Bytes),
}

pub fn apply(key: &[u8], operation: &Operation, data: &[u8]) -> Result<Vec<u8>> {
    let cipher = Cipher::new(key)?;
    match operation {
        Operation::Encrypt(previous) => encrypt(&cipher, previous.as_deref(), data),
        Operation::Decrypt(previous) => decrypt(&cipher, previous.as_deref(), data),
        Operation::Ctr(first, bits, offset) => Ok(apply_key_stream(&cipher, number_of(first)?, *bits, *offset, data)),
        Operation::Gcm(nonce, offset) => {
            // The first block of the key stream hides the tag.
            let offset = offset.saturating_add(BLOCK_BYTES as u64);
            Ok(apply_key_stream(&cipher, gcm_counter(&cipher, nonce), GCM_COUNTER_BITS, offset, data))
        }
        Operation::GcmTag(nonce, additional) => {
            let hash = ghash(&cipher, additional, data);
            Ok(apply_key_stream(&cipher, gcm_counter(&cipher, nonce), GCM_COUNTER_BITS, 0, &hash))
        }
    }
}

enum Cipher {
    Aes128(Box<Aes128>),
    Aes192(Box<Aes192>),
    Aes256(Box<Aes256>),
}

impl Cipher {
    fn new(key: &[u8]) -> Result<Self> {
        match key.len() {
            16 => Ok(Self::Aes128(Box::new(Aes128::new(key.into())))),
            24 => Ok(Self::Aes192(Box::new(Aes192::new(key.into())))),
            32 => Ok(Self::Aes256(Box::new(Aes256::new(key.into())))),
            _ => Err(Error::msg("a key of AES has 16, 24 or 32 bytes")),
        }
    }

    fn encrypt(&self, blocks: &mut [Block]) {
        match self {
            Self::Aes128(cipher) => cipher.encrypt_blocks(blocks),
            Self::Aes192(cipher) => cipher.encrypt_blocks(blocks),
            Self::Aes256(cipher) => cipher.encrypt_blocks(blocks),
        }
    }

    fn decrypt(&self, blocks: &mut [Block]) {
        match self {
            Self::Aes128(cipher) => cipher.decrypt_blocks(blocks),
            Self::Aes192(cipher) => cipher.decrypt_blocks(blocks),
            Self::Aes256(cipher) => cipher.decrypt_blocks(blocks),
        }
    }
}

fn number_of(block: &[u8]) -> Result<u128> {
    Ok(u128::from_be_bytes(block.try_into().map_err(|_| Error::msg("a block of AES has 16 bytes"))?))
}

fn blocks_of(data: &[u8]) -> Result<Vec<Block>> {
    if !data.len().is_multiple_of(BLOCK_BYTES) {
        return Err(Error::msg("the data must consist of whole blocks"));
    }
    Ok(data.chunks_exact(BLOCK_BYTES).map(Block::clone_from_slice).collect())
}

fn xor<'a>(target: &mut [u8], other: impl IntoIterator<Item = &'a u8>) {
    for (byte, other) in target.iter_mut().zip(other) {
        *byte ^= other;
    }
}

fn encrypt(cipher: &Cipher, previous: Option<&[u8]>, data: &[u8]) -> Result<Vec<u8>> {
    let mut blocks = blocks_of(data)?;
    let Some(mut previous) = previous else {
        cipher.encrypt(&mut blocks);
        return Ok(blocks.concat());
    };

    for block in &mut blocks {
        xor(block, previous);
        cipher.encrypt(std::slice::from_mut(block));
        previous = block;
    }
    Ok(blocks.concat())
}

fn decrypt(cipher: &Cipher, previous: Option<&[u8]>, data: &[u8]) -> Result<Vec<u8>> {
    let mut blocks = blocks_of(data)?;
    cipher.decrypt(&mut blocks);

    let mut output = blocks.concat();
    if let Some(previous) = previous {
        xor(&mut output, previous.iter().chain(data));
    }
    Ok(output)
}

/// Only the lowest `bits` of the counter block count, and they wrap around.
fn apply_key_stream(cipher: &Cipher, first: u128, bits: u32, offset: u64, data: &[u8]) -> Vec<u8> {
    let mask = u128::MAX >> (u128::BITS - bits.clamp(1, u128::BITS));
    let start = first.wrapping_add(u128::from(offset / BLOCK_BYTES as u64));
    let skipped_bytes = (offset % BLOCK_BYTES as u64) as usize;

    let count = (skipped_bytes + data.len()).div_ceil(BLOCK_BYTES);
    let counters = (0..count as u128).map(|index| (first & !mask) | (start.wrapping_add(index) & mask));
    let mut key_stream: Vec<Block> = counters.map(|counter| counter.to_be_bytes().into()).collect();
    cipher.encrypt(&mut key_stream);

    let mut output = data.to_vec();
    xor(&mut output, key_stream.iter().flatten().skip(skipped_bytes));
    output
}

/// Returns J0 of NIST SP 800-38D.
fn gcm_counter(cipher: &Cipher, nonce: &[u8]) -> u128 {
    if nonce.len() != GCM_NONCE_BYTES {
        return u128::from_be_bytes(ghash(cipher, &[], nonce).into());
    }

    let mut block = 1_u128.to_be_bytes();
    block[..GCM_NONCE_BYTES].copy_from_slice(nonce);
    u128::from_be_bytes(block)
}

fn ghash(cipher: &Cipher, additional: &[u8], data: &[u8]) -> Block {
    let mut key = [Block::default()];
    cipher.encrypt(&mut key);

    let bits = |bytes: &[u8]| bytes.len() as u128 * 8;
    let lengths = (bits(additional) << 64) | bits(data);
    let mut hash = GHash::new(&key[0]);
    for part in [additional, data, &lengths.to_be_bytes()] {
        hash.update_padded(part);
    }
    hash.finalize()
}
