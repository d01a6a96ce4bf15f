//! Formats of record payloads on edges that leave the component.

mod json;
#[cfg(feature = "message-pack")]
pub(crate) mod message_pack;

use std::any::TypeId;
use std::marker::PhantomData;

use serde::{Serialize, de::DeserializeOwned};

use crate::batch::{append, text};
use crate::data::{Data, DecodeError, Room};
use crate::error::{Error, Result};
use crate::fields::{Fields, ToFields};
use crate::graph::Format;

/// Writes records of type `T` to an edge.
pub trait Encode<T>: 'static {
    /// The format that the edge is declared with.
    const FORMAT: Format;

    /// Appends a record.
    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()>;

    /// Like [`Data::SHORT_BYTES`].
    #[doc(hidden)]
    const SHORT_BYTES: usize = 0;

    /// Like [`Data::encode_short`].
    #[doc(hidden)]
    #[inline(always)]
    fn encode_short(_value: &T, _room: &mut Room<'_>) -> bool {
        false
    }
}

/// Reads records of type `T` from an edge.
pub trait Decode<T>: 'static {
    /// The format that the edge is declared with.
    const FORMAT: Format;

    /// Reads a record.
    fn decode(bytes: &[u8]) -> Result<T, DecodeError>;
}

/// The format for sending records of type `T` to a component in another language, and for reading its answers.
pub trait ForeignFormat<T>: Encode<T> + Decode<Self::Output> {
    /// The type of the answers.
    type Output: Data;
}

/// [`Data`]'s own bytes, used between operators of one component.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Internal;

/// The record is text, or bytes.
#[derive(Debug, Clone, Copy)]
pub struct Raw;

/// Returns whether a format is [`Raw`]. Other formats also declare their edges as raw, but encode their records.
pub(crate) fn is_raw<F: 'static>() -> bool {
    TypeId::of::<F>() == TypeId::of::<Raw>()
}

/// The record is one JSON value; `U` is the type that another component sends back.
///
/// Floats that are not finite are the strings `"NaN"`, `"Infinity"` and `"-Infinity"`.
#[derive(Debug, Clone, Copy)]
pub struct Json<U = ()>(PhantomData<fn() -> U>);

/// The record is a list of byte strings.
#[derive(Debug, Clone, Copy)]
pub struct CsvFields;

/// The record is a row of CSV: fields, separated by commas and quoted where needed.
#[derive(Debug, Clone, Copy)]
pub struct CsvLine;

/// The [`Data`] encoding, declared as raw bytes. Used for sinks that ignore the payload.
#[derive(Debug, Clone, Copy)]
pub struct Opaque;

/// The value's `Display` output, declared as text.
#[derive(Debug, Clone, Copy)]
pub struct Shown;

impl<U> Json<U> {
    /// Creates the format, which reads and writes JSON.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

impl<U> Default for Json<U> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Data> Encode<T> for Internal {
    const FORMAT: Format = Format::Internal;

    #[inline]
    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        value.encode(out);
        Ok(())
    }

    const SHORT_BYTES: usize = T::SHORT_BYTES;

    #[inline(always)]
    fn encode_short(value: &T, room: &mut Room<'_>) -> bool {
        value.encode_short(room)
    }
}

impl<T: Data> Decode<T> for Internal {
    const FORMAT: Format = Format::Internal;

    #[inline]
    fn decode(bytes: &[u8]) -> Result<T, DecodeError> {
        T::from_bytes(bytes)
    }
}

impl<T: Data> Encode<T> for Opaque {
    const FORMAT: Format = Format::Raw;

    #[inline]
    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        value.encode(out);
        Ok(())
    }

    const SHORT_BYTES: usize = T::SHORT_BYTES;

    #[inline(always)]
    fn encode_short(value: &T, room: &mut Room<'_>) -> bool {
        value.encode_short(room)
    }
}

impl<T: Data> Decode<T> for Opaque {
    const FORMAT: Format = Format::Raw;

    fn decode(bytes: &[u8]) -> Result<T, DecodeError> {
        T::from_bytes(bytes)
    }
}

impl<T: std::fmt::Display> Encode<T> for Shown {
    const FORMAT: Format = Format::Raw;

    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        use std::io::Write;
        write!(out, "{value}").map_err(Error::from)
    }
}

/// A record that is sent as plain bytes, without encoding.
pub trait RawRecord: Sized {
    /// Returns the record's bytes.
    fn as_raw(&self) -> &[u8];

    /// Reads the record from its bytes.
    fn from_raw(bytes: &[u8]) -> Result<Self, DecodeError>;
}

impl RawRecord for String {
    fn as_raw(&self) -> &[u8] {
        self.as_bytes()
    }

    #[inline(always)]
    fn from_raw(bytes: &[u8]) -> Result<Self, DecodeError> {
        text(bytes).ok_or(DecodeError::BadUtf8)
    }
}

impl RawRecord for Vec<u8> {
    fn as_raw(&self) -> &[u8] {
        self
    }

    fn from_raw(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(bytes.to_vec())
    }
}

impl<T: RawRecord> Encode<T> for Raw {
    const FORMAT: Format = Format::Raw;

    #[inline(always)]
    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        append(out, value.as_raw());
        Ok(())
    }

    const SHORT_BYTES: usize = 248;

    #[inline(always)]
    fn encode_short(value: &T, room: &mut Room<'_>) -> bool {
        room.put_slice(value.as_raw())
    }
}

impl<T: RawRecord> Decode<T> for Raw {
    const FORMAT: Format = Format::Raw;

    #[inline]
    fn decode(bytes: &[u8]) -> Result<T, DecodeError> {
        T::from_raw(bytes)
    }
}

impl<T: RawRecord + Data> ForeignFormat<T> for Raw {
    type Output = String;
}

impl<T: Serialize, U: 'static> Encode<T> for Json<U> {
    const FORMAT: Format = Format::Json;

    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        json::encode(value, out).map_err(|error| Error::from(error).context("cannot encode a record as JSON"))
    }
}

impl<U: DeserializeOwned + 'static> Decode<U> for Json<U> {
    const FORMAT: Format = Format::Json;

    fn decode(bytes: &[u8]) -> Result<U, DecodeError> {
        json::decode(bytes)
    }
}

impl<T: Serialize, U: Data + DeserializeOwned> ForeignFormat<T> for Json<U> {
    type Output = U;
}

impl<T: ToFields> Encode<T> for CsvFields {
    const FORMAT: Format = Format::Fields;

    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        value.to_fields().write(out);
        Ok(())
    }
}

impl Decode<Fields> for CsvFields {
    const FORMAT: Format = Format::Fields;

    fn decode(bytes: &[u8]) -> Result<Fields, DecodeError> {
        Fields::read(bytes)
    }
}

impl<T: ToFields> Encode<T> for CsvLine {
    const FORMAT: Format = Format::Raw;

    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        let fields = value.to_fields();
        for (index, field) in fields.iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }
            // A single empty field would be an empty line, which readers skip.
            if field.contains([',', '"', '\n', '\r']) || (field.is_empty() && fields.len() == 1) {
                out.push(b'"');
                out.extend_from_slice(field.replace('"', "\"\"").as_bytes());
                out.push(b'"');
            } else {
                out.extend_from_slice(field.as_bytes());
            }
        }
        Ok(())
    }
}
