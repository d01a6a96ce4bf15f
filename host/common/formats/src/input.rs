//! Reads binary values from start to end. Avro and Confluent's serializers encode numbers and lengths alike.

use crate::varint;

/// Length of the prefix that identifies a value's schema, in bytes: a zero byte and the schema id.
pub const PREFIX_BYTES: usize = 5;

/// Splits a value into its schema id and the rest.
pub fn split_schema_id(value: &[u8]) -> Option<(u32, &[u8])> {
    let (prefix, value) = value.split_first_chunk::<PREFIX_BYTES>()?;
    let [0, id @ ..] = prefix else { return None };
    Some((u32::from_be_bytes(*id), value))
}

/// The unread rest of a value.
pub struct Input<'a>(pub &'a [u8]);

impl<'a> Input<'a> {
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], String> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or("it is truncated")?;
        self.0 = rest;
        Ok(taken)
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        self.take(N)?.try_into().map_err(|_| "it is truncated".to_owned())
    }

    pub fn long(&mut self) -> Result<i64, String> {
        varint::take(&mut self.0).ok_or_else(|| "it is truncated".to_owned())
    }

    pub fn sized(&mut self) -> Result<&'a [u8], String> {
        let length = self.long()?;
        self.take(usize::try_from(length).map_err(|_| format!("it declares an invalid length of {length}"))?)
    }

    /// Takes the head of a block of Avro's items, and returns their number. An empty block ends an array or a map.
    pub fn block(&mut self) -> Result<Option<u64>, String> {
        let count = self.long()?;
        if count < 0 {
            // The length of the block follows, for readers that skip it.
            self.long()?;
        }
        Ok(Some(count.unsigned_abs()).filter(|count| *count > 0))
    }

    pub fn text(&mut self) -> Result<&'a str, String> {
        std::str::from_utf8(self.sized()?).map_err(|_| "a string is not valid UTF-8".to_owned())
    }
}
