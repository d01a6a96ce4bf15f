//! Reads PKCS #12 (RFC 7292), as OpenSSL 3 and Java from 11.0.12 on write it.

use rustls::pki_types::PrivateKeyDer;

use super::der::{Der, EXPLICIT, IMPLICIT, OCTETS, OID, SEQUENCE};
use super::encryption::{decrypt, decrypt_key};
use super::store::{Passwords, Store};

/// Maximum number of parts of a file, each of which may need a key derived. Tools write one or two.
const PARTS_MAX: usize = 8;

/// Object identifiers, and the common beginning of those of bags.
const DATA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
const LOCAL_KEY_ID: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x15";
const BAG: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01";

pub fn read(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, String> {
    let mut file = Der(bytes).enter(SEQUENCE)?;
    let _version = file.number()?;
    let whole = content(file.enter(SEQUENCE)?, passwords.store)?;
    let mut parts = Der(&whole).enter(SEQUENCE)?;
    let mut store = Store::default();
    let mut own = None;
    for _ in 0..PARTS_MAX {
        if parts.0.is_empty() {
            // Java may write trusted certificates before the chain of the key.
            store.certificates.rotate_left(own.unwrap_or_default());
            return Ok(store);
        }
        let part = content(parts.enter(SEQUENCE)?, passwords.store)?;
        let mut bags = Der(&part).enter(SEQUENCE)?;
        while !bags.0.is_empty() {
            let mut bag = bags.enter(SEQUENCE)?;
            let kind = bag.take(OID)?.strip_prefix(BAG);
            let mut value = bag.enter(EXPLICIT)?;
            match (kind, passwords.key.filter(|_| store.key.is_none())) {
                (Some([1]), Some(_)) => store.key = Some(PrivateKeyDer::Pkcs8(value.0.to_vec().into())),
                (Some([2]), Some(password)) => {
                    store.key = Some(PrivateKeyDer::Pkcs8(decrypt_key(value, password)?.into()));
                }
                (Some([3]), _) => {
                    // The rest of the bag is its attributes. Only the certificate of a key has this one.
                    if memchr::memmem::find(bag.0, LOCAL_KEY_ID).is_some() {
                        own.get_or_insert(store.certificates.len());
                    }
                    let mut certificate = value.enter(SEQUENCE)?;
                    let _type = certificate.take(OID)?;
                    store.certificates.push(certificate.enter(EXPLICIT)?.take(OCTETS)?.to_vec().into());
                }
                _ => {}
            }
        }
    }
    Err(format!("it has {PARTS_MAX} parts or more"))
}

/// Returns what a `ContentInfo` holds, decrypted if necessary.
fn content(mut info: Der<'_>, password: &str) -> Result<Vec<u8>, String> {
    let is_plain = info.take(OID)? == DATA;
    let mut content = info.enter(EXPLICIT)?;
    if is_plain {
        return Ok(content.take(OCTETS)?.to_vec());
    }
    let mut data = content.enter(SEQUENCE)?;
    let _version = data.number()?;
    let mut encrypted = data.enter(SEQUENCE)?;
    let _type = encrypted.take(OID)?;
    let algorithm = encrypted.enter(SEQUENCE)?;
    decrypt(algorithm, encrypted.take(IMPLICIT)?, password)
}
