//! Encodes what checkpoints store of this crate's connectors.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Begins every value that [`encode`] writes, and ends with the format's version. The source also stores splits, offsets
/// and listings in other encodings, and tells them apart by this prefix. It is too long to be a `u64` in postcard.
const MAGIC: &[u8] = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";

pub fn encode(value: &impl Serialize) -> Bytes {
    // Only sequences of unknown length fail, and none is stored.
    postcard::to_extend(value, MAGIC.to_vec()).unwrap_or_default().into()
}

/// Returns whether [`encode`] has written the bytes.
pub fn is_encoded(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC)
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    take(bytes).map(|(value, _)| value)
}

/// Decodes a value, and also returns what later releases have appended to it.
pub fn take<T: DeserializeOwned>(bytes: &[u8]) -> Option<(T, &[u8])> {
    postcard::take_from_bytes(bytes.strip_prefix(MAGIC)?).ok()
}
