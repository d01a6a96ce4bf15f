//! Encrypts the secrets that tenants store, with AES-256-GCM.
//!
//! A sealed secret is a version byte, a random nonce, the ciphertext and the tag. The tenant and the name are
//! authenticated, so a secret cannot be moved to another one.

use std::sync::Arc;

use bytes::Bytes;
use millrace_types::{Digest, TenantId};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};

const VERSION: u8 = 1;

/// The keys of a JobManager. The first encrypts, and all decrypt.
#[derive(Clone, Default)]
pub struct SecretKeys(Arc<[LessSafeKey]>);

impl std::fmt::Debug for SecretKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SecretKeys({})", self.0.len())
    }
}

/// A decrypted secret.
pub(crate) struct Unsealed {
    pub(crate) value: Bytes,
    /// Whether the first key has decrypted it.
    pub(crate) is_current: bool,
}

fn context(tenant: &TenantId, name: &str) -> Aad<String> {
    Aad::from(format!("{tenant}/{name}"))
}

impl SecretKeys {
    /// Derives keys from long random texts.
    pub fn new<'a>(texts: impl IntoIterator<Item = &'a str>) -> Self {
        let derive = |text: &str| {
            let material = Salt::new(HKDF_SHA256, b"millrace secrets").extract(text.as_bytes());
            material.expand(&[&[VERSION]], &AES_256_GCM).ok().map(|key| LessSafeKey::new(key.into()))
        };
        Self(texts.into_iter().filter_map(derive).collect())
    }

    /// Returns the text of a new key: 256 random bits as hexadecimal digits.
    pub fn generate() -> String {
        Digest::from_bytes(rand::random()).to_string()
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns `None` if there is no key.
    pub(crate) fn seal(&self, tenant: &TenantId, name: &str, value: &[u8]) -> Option<Bytes> {
        let nonce: [u8; NONCE_LEN] = rand::random();
        let mut text = value.to_vec();
        self.0
            .first()?
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), context(tenant, name), &mut text)
            .ok()?;
        Some([&[VERSION], &nonce[..], &text].concat().into())
    }

    /// Returns `None` if no key fits.
    pub(crate) fn unseal(&self, tenant: &TenantId, name: &str, sealed: &[u8]) -> Option<Unsealed> {
        let (nonce, text) = sealed.strip_prefix(&[VERSION])?.split_first_chunk::<NONCE_LEN>()?;
        self.0.iter().enumerate().find_map(|(place, key)| {
            let mut text = text.to_vec();
            let value =
                key.open_in_place(Nonce::assume_unique_for_key(*nonce), context(tenant, name), &mut text).ok()?;
            Some(Unsealed { value: Bytes::copy_from_slice(value), is_current: place == 0 })
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_secret_opens_only_with_its_key_tenant_and_name() {
        let (acme, rival) = (TenantId::new("acme").unwrap(), TenantId::new("rival").unwrap());
        let sealed = SecretKeys::new(["old"]).seal(&acme, "db", b"hunter2").unwrap();
        assert!(!sealed.windows(7).any(|window| window == b"hunter2"));
        let both = SecretKeys::new(["new", "old"]);
        let opened = both.unseal(&acme, "db", &sealed).unwrap();
        assert_eq!((&opened.value[..], opened.is_current), (&b"hunter2"[..], false));
        assert!(both.unseal(&rival, "db", &sealed).is_none() && both.unseal(&acme, "dc", &sealed).is_none());
        assert!(SecretKeys::new(["new"]).unseal(&acme, "db", &sealed).is_none());
        assert!(SecretKeys::default().seal(&acme, "db", b"").is_none());
    }
}
