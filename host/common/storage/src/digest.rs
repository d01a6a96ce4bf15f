//! SHA-256.

use millrace_types::Digest;

/// Returns the SHA-256 of some bytes.
pub fn digest_of(bytes: &[u8]) -> Digest {
    let mut digest = [0; 32];
    digest.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref());
    Digest::from_bytes(digest)
}
