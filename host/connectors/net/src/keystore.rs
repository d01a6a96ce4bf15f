//! Reads certificates and private keys from the files that Kafka's users have: PEM, PKCS #12 and JKS.
//!
//! The format is recognised by the content, since `keytool` writes PKCS #12 whatever the file is called. Checksums of
//! whole files are not verified: the files come from the user's own machines, and a wrong password fails to decrypt the
//! key. Nothing here recurses, so the size of a file limits the work, together with `encryption::ITERATIONS_MAX`.

mod der;
mod encryption;
mod jks;
mod pem;
mod pkcs12;
mod store;

pub use store::{Passwords, Store};

/// Reads a file. The error says what is wrong with it, and how to convert it if that helps.
pub fn read(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, String> {
    if memchr::memmem::find(bytes, pem::BEGIN.as_bytes()).is_some() {
        pem::read(&String::from_utf8_lossy(bytes), passwords)
    } else if bytes.starts_with(&jks::MAGIC) {
        jks::read(bytes, passwords)
    } else if bytes.starts_with(&[der::SEQUENCE]) {
        pkcs12::read(bytes, passwords)
    } else {
        Err("it is not in PEM, PKCS #12 or JKS".to_owned())
    }
}

#[cfg(test)]
#[path = "keystore_tests.rs"]
mod tests;
