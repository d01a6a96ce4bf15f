//! Signs a request as Standard Webhooks specifies, so that its receiver can tell who has sent it.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use hmac::{Hmac, KeyInit, Mac};
use millrace::{Error, Result};
use sha2::Sha256;

/// A secret with this prefix is Base64. Any other secret is used as it is.
const ENCODED_PREFIX: &str = "whsec_";

/// Returns the headers that sign a message.
pub fn headers(secret: &str, id: &str, seconds: i64, body: &[u8]) -> Result<[(&'static str, String); 3]> {
    let key = match secret.strip_prefix(ENCODED_PREFIX) {
        Some(encoded) => STANDARD_NO_PAD.decode(encoded.trim().trim_end_matches('=')).map_err(|_| {
            Error::msg("the part of the signing secret after whsec_ is not Base64: set the secret again")
        })?,
        None => secret.as_bytes().to_vec(),
    };

    if key.is_empty() {
        return Err(Error::msg("the signing secret is empty after whsec_: set the secret again"));
    }

    let mut mac = Hmac::<Sha256>::new_from_slice(&key).map_err(Error::msg)?;
    mac.update(format!("{id}.{seconds}.").as_bytes());
    mac.update(body);
    let signature = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
    Ok([("webhook-id", id.to_owned()), ("webhook-timestamp", seconds.to_string()), ("webhook-signature", signature)])
}
