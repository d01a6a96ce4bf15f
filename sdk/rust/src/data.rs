//! The SDK's own codec for keys, state, and records between operators of one component.
//!
//! Numbers are fixed-width little-endian, lengths and variant numbers are minimal LEB128, and field names are not
//! written: the bytes are as short as the type allows. One value has exactly one encoding, so the encoded bytes of a
//! key identify the key. Decoding malformed bytes returns a [`DecodeError`]: it never panics, and never reserves more
//! memory than the input could fill.

#[doc(hidden)]
pub use crate::batch::Room;

mod collections;
mod fingerprint;
mod primitives;
mod reader;
mod tuples;

pub use fingerprint::Fingerprint;
pub use reader::{DecodeError, Reader};

/// A value that can be sent between operators, used as a key, or kept in state.
///
/// Derive it: `#[derive(Clone, Data)]`.
///
/// ```
/// use millrace::prelude::*;
///
/// #[derive(Clone, Debug, PartialEq, Data)]
/// struct Trip { route: String, minutes: Option<u32> }
///
/// let trip = Trip { route: "7".into(), minutes: Some(12) };
/// assert_eq!(Trip::from_bytes(&trip.to_bytes()).unwrap(), trip);
/// ```
pub trait Data: Clone + 'static {
    /// Minimum size of an encoded value, in bytes. Decoders use it to limit the allocation for a list.
    const MIN_BYTES: usize;

    /// Appends the value's bytes.
    fn encode(&self, out: &mut Vec<u8>);

    /// Reads a value and advances the reader past it.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError>;

    /// Adds the type to a fingerprint, which is used to reject state of a different type.
    fn describe(fingerprint: &mut Fingerprint);

    /// Appends the bytes of many values. This is a trait method so that byte strings can use a single copy.
    #[doc(hidden)]
    fn encode_all(values: &[Self], out: &mut Vec<u8>) {
        for value in values {
            value.encode(out);
        }
    }

    /// Reads `count` values. The reader has checked that the input is long enough for them.
    #[doc(hidden)]
    fn decode_many(input: &mut Reader<'_>, count: usize) -> Result<Vec<Self>, DecodeError> {
        // A value may be larger in memory than encoded, so also cap the allocation at the input size.
        let mut values = Vec::with_capacity(count.min(input.remaining() / size_of::<Self>().max(1) + 1));
        for _ in 0..count {
            values.push(Self::decode(input)?);
        }
        Ok(values)
    }

    /// Whether [`Self::from_packed`] can return a value.
    #[doc(hidden)]
    const FROM_PACKED: bool = false;

    /// Builds a value from its packed encoding, for types where that is cheaper than decoding. The words are
    /// little-endian. Their last byte holds the length, and unused bytes are zero.
    #[doc(hidden)]
    #[inline(always)]
    fn from_packed(_packed: &[u64; 3]) -> Option<Self> {
        None
    }

    /// Buffer space needed for a short value, in bytes. 0 if the type has no fast path for short values.
    #[doc(hidden)]
    const SHORT_BYTES: usize = 0;

    /// Encodes the value if it is short. Otherwise returns `false`, and the caller ignores any bytes written.
    #[doc(hidden)]
    #[inline(always)]
    fn encode_short(&self, _room: &mut Room<'_>) -> bool {
        false
    }

    /// Like [`Self::encode_short`], with a four-byte length prefix.
    #[doc(hidden)]
    #[inline(always)]
    fn encode_short_counted(&self, room: &mut Room<'_>) -> bool {
        room.put_counted(|room| self.encode_short(room))
    }

    /// Returns the value's bytes.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode(&mut out);
        out
    }

    /// Reads a value that fills all of `bytes`.
    fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let value = Self::decode(&mut input)?;
        input.end()?;
        Ok(value)
    }
}

/// Returns the [`Data::SHORT_BYTES`] of a composite type.
#[doc(hidden)]
pub const fn short_bytes(parts: &[usize]) -> usize {
    let mut sum = 0;
    let mut at = 0;
    while at < parts.len() {
        if parts[at] == 0 {
            return 0;
        }
        sum += parts[at];
        at += 1;
    }
    sum
}

/// Appends a length or a variant's number.
#[doc(hidden)]
#[inline]
pub fn encode_length(mut value: usize, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Returns a type's fingerprint, which identifies the type and its encoding.
pub fn fingerprint<T: Data>() -> String {
    let mut fingerprint = Fingerprint::default();
    T::describe(&mut fingerprint);
    fingerprint.into_string()
}
