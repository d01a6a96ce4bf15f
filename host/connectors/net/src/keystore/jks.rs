//! Reads Java's own format of keystores, JKS, in version 2.

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN, digest};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::der::{Der, OCTETS, SEQUENCE};
use super::encryption::WRONG_PASSWORD;
use super::store::{Passwords, Store};

/// The format's mark and its version.
pub const MAGIC: [u8; 8] = [0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2];

/// The kinds of entries.
const KEY: usize = 1;
const TRUSTED_CERTIFICATE: usize = 2;

const DAMAGED: &str = "it is a damaged JKS file";

pub fn read(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, String> {
    let mut input = Input(bytes);
    input.take(MAGIC.len())?;
    let mut store = Store::default();
    let mut others = Vec::new();
    for _ in 0..input.number(4)? {
        let kind = input.number(4)?;
        let _alias = input.sized(2)?;
        let _created = input.take(8)?;
        match kind {
            KEY => {
                let protected = input.sized(4)?;
                let chain = (0..input.number(4)?).map(|_| input.certificate()).collect::<Result<Vec<_>, _>>()?;
                match passwords.key {
                    Some(password) if store.key.is_none() => {
                        store.key = Some(PrivateKeyDer::Pkcs8(recover(protected, password)?.into()));
                        store.certificates = chain;
                    }
                    _ => others.extend(chain),
                }
            }
            TRUSTED_CERTIFICATE => others.push(input.certificate()?),
            _ => return Err(DAMAGED.to_owned()),
        }
    }
    if store.key.is_none() {
        store.certificates = others;
    }
    Ok(store)
}

/// Decrypts a key: a salt, the key combined with a chain of hashes of password and salt, and a checksum.
fn recover(protected: &[u8], password: &str) -> Result<Vec<u8>, String> {
    let mut info = Der(protected).enter(SEQUENCE)?;
    let _algorithm = info.take(SEQUENCE)?;
    let (salt, rest) = info.take(OCTETS)?.split_first_chunk::<SHA1_OUTPUT_LEN>().ok_or(DAMAGED)?;
    let (encrypted, checksum) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(DAMAGED)?;
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let hash = |bytes: &[u8]| digest(&SHA1_FOR_LEGACY_USE_ONLY, &[&password[..], bytes].concat()).as_ref().to_vec();
    let pads = std::iter::successors(Some(hash(salt)), |pad| Some(hash(pad))).flatten();
    let key: Vec<u8> = encrypted.iter().zip(pads).map(|(byte, pad)| byte ^ pad).collect();
    if hash(&key) == checksum { Ok(key) } else { Err(WRONG_PASSWORD.to_owned()) }
}

/// The unread rest of a file.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], String> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(DAMAGED)?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self, width: usize) -> Result<usize, String> {
        Ok(self.take(width)?.iter().fold(0, |number, digit| (number << 8) | usize::from(*digit)))
    }

    /// Returns bytes that follow their length, which has `width` bytes.
    fn sized(&mut self, width: usize) -> Result<&'a [u8], String> {
        let length = self.number(width)?;
        self.take(length)
    }

    fn certificate(&mut self) -> Result<CertificateDer<'static>, String> {
        let _type = self.sized(2)?;
        Ok(self.sized(4)?.to_vec().into())
    }
}
