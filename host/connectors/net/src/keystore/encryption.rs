//! Decrypts what a password protects in PKCS #8 and PKCS #12: PBES2 of RFC 8018, with PBKDF2 and AES.

use std::num::NonZeroU32;

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockDecryptMut, KeyIvInit};
use ring::pbkdf2;

use super::der::{Der, OCTETS, OID, SEQUENCE};

/// Maximum number of iterations for deriving a key. Tools use 2,048 to 600,000.
const ITERATIONS_MAX: u32 = 1_000_000;

/// Object identifiers, and the common beginnings of those of hash functions and of AES.
const PBES2: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0d";
const PBKDF2: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0c";
const HMAC: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x02";
const AES: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x01";

pub const WRONG_PASSWORD: &str = "its password is wrong or missing";

pub const OUTDATED: &str = "it is encrypted with an outdated cipher: convert a keystore to PEM with `openssl pkcs12 \
                            -legacy -nodes -in FILE`, or a key with `openssl pkey -in FILE`";

/// Decrypts an `EncryptedPrivateKeyInfo`.
pub fn decrypt_key(mut der: Der<'_>, password: &str) -> Result<Vec<u8>, String> {
    let mut info = der.enter(SEQUENCE)?;
    let algorithm = info.enter(SEQUENCE)?;
    decrypt(algorithm, info.take(OCTETS)?, password)
}

/// Decrypts a sequence. `algorithm` is the content of its `AlgorithmIdentifier`.
pub fn decrypt(mut algorithm: Der<'_>, encrypted: &[u8], password: &str) -> Result<Vec<u8>, String> {
    if algorithm.take(OID)? != PBES2 {
        return Err(OUTDATED.to_owned());
    }
    let mut parameters = algorithm.enter(SEQUENCE)?;
    let derivation = parameters.enter(SEQUENCE)?;
    let mut cipher = parameters.enter(SEQUENCE)?;
    let plain = match cipher.take(OID)?.strip_prefix(AES) {
        Some([2]) => cbc::<cbc::Decryptor<aes::Aes128>>(&derive(derivation, password, 16)?, cipher, encrypted),
        Some([22]) => cbc::<cbc::Decryptor<aes::Aes192>>(&derive(derivation, password, 24)?, cipher, encrypted),
        Some([42]) => cbc::<cbc::Decryptor<aes::Aes256>>(&derive(derivation, password, 32)?, cipher, encrypted),
        _ => return Err(OUTDATED.to_owned()),
    };
    // One wrong password in 256 gives a valid padding.
    let is_sequence = |plain: &Vec<u8>| {
        let mut der = Der(plain);
        der.take(SEQUENCE).is_ok() && der.0.is_empty()
    };
    plain.filter(is_sequence).ok_or_else(|| WRONG_PASSWORD.to_owned())
}

fn derive(mut derivation: Der<'_>, password: &str, key_bytes: usize) -> Result<Vec<u8>, String> {
    if derivation.take(OID)? != PBKDF2 {
        return Err(OUTDATED.to_owned());
    }
    let mut parameters = derivation.enter(SEQUENCE)?;
    let salt = parameters.take(OCTETS)?;
    let iterations = NonZeroU32::new(parameters.number()?).filter(|count| count.get() <= ITERATIONS_MAX);
    let iterations =
        iterations.ok_or_else(|| format!("its key derivation needs more than {ITERATIONS_MAX} iterations"))?;
    // The key's length and the hash function are optional.
    let _key_bytes = parameters.number();
    let hash = match parameters.enter(SEQUENCE) {
        Ok(mut hash) => hash.take(OID)?.strip_prefix(HMAC).unwrap_or_default(),
        Err(_) => &[7],
    };
    let hash = match hash {
        [7] => pbkdf2::PBKDF2_HMAC_SHA1,
        [9] => pbkdf2::PBKDF2_HMAC_SHA256,
        [10] => pbkdf2::PBKDF2_HMAC_SHA384,
        [11] => pbkdf2::PBKDF2_HMAC_SHA512,
        _ => return Err(OUTDATED.to_owned()),
    };
    let mut key = vec![0; key_bytes];
    pbkdf2::derive(hash, iterations, salt, password.as_bytes(), &mut key);
    Ok(key)
}

fn cbc<D: KeyIvInit + BlockDecryptMut>(key: &[u8], mut parameters: Der<'_>, encrypted: &[u8]) -> Option<Vec<u8>> {
    let decryptor = D::new_from_slices(key, parameters.take(OCTETS).ok()?).ok()?;
    let mut buffer = encrypted.to_vec();
    Some(decryptor.decrypt_padded_mut::<Pkcs7>(&mut buffer).ok()?.to_vec())
}
