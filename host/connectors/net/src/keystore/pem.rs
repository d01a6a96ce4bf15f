//! Reads PEM. Like Kafka's client, it accepts spaces in place of line breaks, as they result from a properties file.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::PrivateKeyDer;

use super::der::Der;
use super::encryption::{OUTDATED, decrypt_key};
use super::store::{Passwords, Store};

pub const BEGIN: &str = "-----BEGIN ";

pub fn read(text: &str, passwords: Passwords<'_>) -> Result<Store, String> {
    let mut store = Store::default();
    for section in text.split(BEGIN).skip(1) {
        let damaged = || "a section of its PEM is damaged".to_owned();
        let (label, rest) = section.split_once("-----").ok_or_else(damaged)?;
        let (body, _) = rest.split_once("-----END ").ok_or_else(damaged)?;
        let bytes = || STANDARD.decode(body.split_whitespace().collect::<String>()).map_err(|_| damaged());
        match (label, passwords.key.filter(|_| store.key.is_none())) {
            ("CERTIFICATE", _) => store.certificates.push(bytes()?.into()),
            (_, Some(_)) if body.contains("Proc-Type:") => return Err(OUTDATED.to_owned()),
            ("PRIVATE KEY", Some(_)) => store.key = Some(PrivateKeyDer::Pkcs8(bytes()?.into())),
            ("RSA PRIVATE KEY", Some(_)) => store.key = Some(PrivateKeyDer::Pkcs1(bytes()?.into())),
            ("EC PRIVATE KEY", Some(_)) => store.key = Some(PrivateKeyDer::Sec1(bytes()?.into())),
            ("ENCRYPTED PRIVATE KEY", Some(password)) => {
                store.key = Some(PrivateKeyDer::Pkcs8(decrypt_key(Der(&bytes()?), password)?.into()));
            }
            _ => {}
        }
    }
    Ok(store)
}
