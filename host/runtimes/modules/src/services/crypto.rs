//! Hashes, key derivation and AES. Requests carry all that they need, so no key stays here. Each answer is base64.

mod aes;

use hmac::digest::{Digest, FixedOutput, InvalidLength, Update};
use hmac::{Hmac, KeyInit, SimpleHmac};
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::Value;

use crate::bytes::{Bytes, encoded};

/// Maximum memory of scrypt. This module's memory never shrinks.
const SCRYPT_BYTES_MAX: u128 = 256 * 1024 * 1024;

/// Maximum length of a derived key.
const KEY_BYTES_MAX: usize = 1024 * 1024;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    Digest(Hash, Bytes),
    /// Takes the key and the data.
    Hmac(Hash, Bytes, Bytes),
    /// Takes the key, the salt, the info and the length.
    Hkdf(Hash, Bytes, Bytes, Bytes, usize),
    Pbkdf2 {
        hash: Hash,
        password: Bytes,
        salt: Bytes,
        rounds: u32,
        length: usize,
    },
    Scrypt {
        password: Bytes,
        salt: Bytes,
        n: u64,
        r: u32,
        p: u32,
        length: usize,
    },
    /// Takes the key, the operation and the data.
    Aes(Bytes, aes::Operation, Bytes),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hash {
    Md5,
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
    #[serde(rename = "sha3-256")]
    Sha3_256,
    #[serde(rename = "sha3-512")]
    Sha3_512,
}

type Pbkdf2 = fn(password: &[u8], salt: &[u8], rounds: u32, derived: &mut [u8]) -> Result<(), InvalidLength>;

/// The functions of one hash. Each is compiled once for every hash, so there are as few as possible.
struct Functions {
    digest: fn(data: &[u8]) -> Vec<u8>,
    hmac: fn(key: &[u8], data: &[u8]) -> Result<Vec<u8>>,
    pbkdf2: Pbkdf2,
}

pub fn answer(request: Request) -> Result<Value> {
    let output = match request {
        Request::Digest(hash, data) => (hash.functions().digest)(&data),
        Request::Hmac(hash, key, data) => (hash.functions().hmac)(&key, &data)?,
        Request::Hkdf(hash, key, salt, info, length) => hkdf(&hash.functions(), &key, &salt, &info, length)?,
        Request::Pbkdf2 { hash, password, salt, rounds, length } => {
            let mut derived = empty_key(length)?;
            (hash.functions().pbkdf2)(&password, &salt, rounds, &mut derived).map_err(Error::msg)?;
            derived
        }
        Request::Scrypt { password, salt, n, r, p, length } => scrypt(&password, &salt, n, r, p, length)?,
        Request::Aes(key, operation, data) => aes::apply(&key, &operation, &data)?,
    };
    Ok(encoded(&output))
}

impl Hash {
    fn functions(&self) -> Functions {
        match self {
            Self::Md5 => Functions::of::<md5::Md5, Hmac<md5::Md5>>(),
            Self::Sha1 => Functions::of::<sha1::Sha1, Hmac<sha1::Sha1>>(),
            Self::Sha224 => Functions::of::<sha2::Sha224, Hmac<sha2::Sha224>>(),
            Self::Sha256 => Functions::of::<sha2::Sha256, Hmac<sha2::Sha256>>(),
            Self::Sha384 => Functions::of::<sha2::Sha384, Hmac<sha2::Sha384>>(),
            Self::Sha512 => Functions::of::<sha2::Sha512, Hmac<sha2::Sha512>>(),
            Self::Sha3_256 => Functions::of::<sha3::Sha3_256, SimpleHmac<sha3::Sha3_256>>(),
            Self::Sha3_512 => Functions::of::<sha3::Sha3_512, SimpleHmac<sha3::Sha3_512>>(),
        }
    }
}

impl Functions {
    fn of<D: Digest, M: KeyInit + Update + FixedOutput + Clone + Sync>() -> Self {
        Self {
            digest: |data| D::digest(data).to_vec(),
            hmac: |key, data| Ok(M::new_from_slice(key).map_err(Error::msg)?.chain(data).finalize_fixed().to_vec()),
            pbkdf2: pbkdf2::pbkdf2::<M>,
        }
    }
}

/// RFC 5869. Its crate would add another copy of HMAC for every hash.
fn hkdf(functions: &Functions, key: &[u8], salt: &[u8], info: &[u8], length: usize) -> Result<Vec<u8>> {
    let extracted = (functions.hmac)(salt, key)?;

    let mut derived = Vec::new();
    let mut block = Vec::new();
    while derived.len() < length {
        let number = u8::try_from(derived.len() / extracted.len() + 1);
        let number = number.map_err(|_| Error::msg("HKDF can derive at most 255 times the length of its hash"))?;
        block = (functions.hmac)(&extracted, &[&block, info, &[number]].concat())?;
        derived.extend_from_slice(&block);
    }
    derived.truncate(length);
    Ok(derived)
}

fn empty_key(length: usize) -> Result<Vec<u8>> {
    if length > KEY_BYTES_MAX {
        return Err(Error::msg(format_args!("a derived key can have at most {KEY_BYTES_MAX} bytes")));
    }
    Ok(vec![0; length])
}

fn scrypt(password: &[u8], salt: &[u8], n: u64, r: u32, p: u32, length: usize) -> Result<Vec<u8>> {
    if n < 2 || !n.is_power_of_two() {
        return Err(Error::msg("scrypt's cost must be a power of two, and at least 2"));
    }
    if 128 * u128::from(r) * (u128::from(n) + u128::from(p)) > SCRYPT_BYTES_MAX {
        return Err(Error::msg(format_args!("scrypt can use at most {SCRYPT_BYTES_MAX} bytes: lower its cost")));
    }

    let log_n = u8::try_from(n.ilog2()).map_err(Error::msg)?;
    let parameters = scrypt::Params::new(log_n, r, p).map_err(Error::msg)?;
    let mut derived = empty_key(length)?;
    if length > 0 {
        scrypt::scrypt(password, salt, &parameters, &mut derived).map_err(Error::msg)?;
    }
    Ok(derived)
}
