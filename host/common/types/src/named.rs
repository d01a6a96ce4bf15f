//! The encoding of messages between processes and of the metadata log: MessagePack, with the names of fields and variants.
//!
//! A reader skips fields that it does not know, and a new field has a default, so two releases can read each other. A new
//! variant, or a field that must not be skipped, is used only once the cluster's version allows it ([`crate::VersionRange`]).

use std::io::Cursor;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Maximum nesting of a value, which bounds the reader's stack.
const DEPTH_MAX: usize = 64;

/// Why a value cannot be encoded or decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CodecError(String);

/// Appends the encoding of a value.
///
/// # Errors
/// If the value's `Serialize` fails, or the writer does.
pub fn write<T: Serialize + ?Sized>(value: &T, out: impl std::io::Write) -> Result<(), CodecError> {
    let mut encoder = rmp_serde::Serializer::new(out).with_struct_map().with_human_readable();
    value.serialize(&mut encoder).map_err(|error| CodecError(error.to_string()))
}

/// Returns the encoding of a value.
///
/// # Errors
/// If the value's `Serialize` fails.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, CodecError> {
    let mut bytes = Vec::new();
    write(value, &mut bytes).map(|()| bytes)
}

/// Decodes a value, which has to use all of the bytes.
///
/// # Errors
/// If the bytes are anything else.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let mut rest = Cursor::new(bytes);
    let mut decoder = rmp_serde::Deserializer::new(&mut rest).with_human_readable();
    decoder.set_max_depth(DEPTH_MAX);
    let value = T::deserialize(&mut decoder).map_err(|error| CodecError(error.to_string()))?;
    match bytes.len() as u64 - rest.position() {
        0 => Ok(value),
        left => Err(CodecError(format!("{left} bytes are left over"))),
    }
}

/// For a new field of a type that earlier releases have stored with postcard: `#[serde(default, with = "named::only")]`.
///
/// Postcard has no names, and so cannot tell that a field is missing. There, this field takes no bytes and has its default.
pub mod only {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    /// # Errors
    /// If the value's `Serialize` fails.
    pub fn serialize<T: Serialize, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() { value.serialize(to) } else { to.serialize_unit() }
    }

    /// # Errors
    /// If the value's `Deserialize` fails.
    pub fn deserialize<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
        if from.is_human_readable() { T::deserialize(from) } else { Ok(T::default()) }
    }
}

/// For a list of byte strings, which serde would otherwise write as lists of numbers, at up to twice the size.
pub mod byte_strings {
    use bytes::Bytes;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    struct ByteString<'a>(&'a [u8]);

    impl Serialize for ByteString<'_> {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            to.serialize_bytes(self.0)
        }
    }

    /// # Errors
    /// If the serializer fails.
    pub fn serialize<S: Serializer>(strings: &[Vec<u8>], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(strings.iter().map(|string| ByteString(string)))
    }

    /// # Errors
    /// If the value is no list of byte strings.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Vec<u8>>, D::Error> {
        Ok(Vec::<Bytes>::deserialize(from)?.into_iter().map(Vec::from).collect())
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Old {
        first: u32,
        last: String,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct New {
        first: u32,
        #[serde(default, with = "only")]
        added: Vec<u64>,
        last: String,
    }

    #[test]
    fn a_type_gains_a_field_that_both_releases_and_postcard_can_do_without() {
        let old = Old { first: 7, last: "x".to_owned() };
        let new = |added| New { first: 7, added, last: "x".to_owned() };
        assert_eq!(decode(&encode(&new(vec![1])).unwrap()), Ok(new(vec![1])));
        assert_eq!(decode::<Old>(&encode(&new(vec![1])).unwrap()).unwrap(), old);
        assert_eq!(decode(&encode(&old).unwrap()), Ok(new(vec![])));
        let stored = postcard::to_stdvec(&old).unwrap();
        assert_eq!(postcard::from_bytes(&stored), Ok(new(vec![])));
        assert_eq!(postcard::to_stdvec(&new(vec![1])), Ok(stored));
    }

    #[test]
    fn bytes_that_are_left_over_too_deep_or_cut_off_are_refused() {
        let whole = encode(&Old { first: 7, last: "x".to_owned() }).unwrap();
        assert_eq!(decode::<Old>(&[&whole[..], &[0]].concat()), Err(CodecError("1 bytes are left over".to_owned())));
        assert!((0..whole.len()).all(|len| decode::<Old>(&whole[..len]).is_err()));
        // A map whose unknown field "a" holds a million nested lists.
        assert!(decode::<Old>(&[&[0x81, 0xa1, b'a'][..], &vec![0x91; 1_000_000]].concat()).is_err());
        // A string, a byte string and a list that claim four billion elements.
        for claim in [0xdb, 0xc6, 0xdd] {
            assert!(decode::<Old>(&[0x81, 0xa1, b'a', claim, 0xff, 0xff, 0xff, 0xff]).is_err());
        }
    }
}
