//! The encoding of an entry in a sorted block, and in the copies that a seal makes.

/// Size of the length in front of a key or value, in bytes.
const LEN_BYTES: usize = 4;

/// Offset of the key, which follows the tag and the key's length.
const KEY_AT: usize = 1 + LEN_BYTES;

const DELETE: u8 = 0;
const SET: u8 = 1;

/// A complete encoded entry.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub(crate) bytes: &'a [u8],
    key_end: usize,
}

impl<'a> Entry<'a> {
    /// Appends an entry; `None`: a delete. Entries are much shorter than 4 GiB.
    #[inline(always)]
    pub(crate) fn encode(key: &[u8], value: Option<&[u8]>, out: &mut Vec<u8>) {
        let [a, b, c, d] = (key.len() as u32).to_le_bytes();
        out.extend_from_slice(&[if value.is_some() { SET } else { DELETE }, a, b, c, d]);
        out.extend_from_slice(key);
        if let Some(value) = value {
            out.extend_from_slice(&(value.len() as u32).to_le_bytes());
            out.extend_from_slice(value);
        }
    }

    /// Parses the first entry of some bytes. The error says why the entry is malformed.
    #[inline(always)]
    pub(crate) fn parse(bytes: &'a [u8]) -> Result<Self, &'static str> {
        const CUT_OFF: &str = "an entry is truncated";
        let end_of = |at: usize| {
            let len = u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?);
            (at + LEN_BYTES).checked_add(len as usize)
        };
        let key_end = end_of(1).ok_or(CUT_OFF)?;
        let end = match bytes.first() {
            Some(&DELETE) => key_end,
            Some(&SET) => end_of(key_end).ok_or(CUT_OFF)?,
            _ => return Err("an entry is neither a set nor a delete"),
        };
        Ok(Self { bytes: bytes.get(..end).ok_or(CUT_OFF)?, key_end })
    }

    #[inline(always)]
    pub(crate) fn key(self) -> &'a [u8] {
        self.bytes.get(KEY_AT..self.key_end).unwrap_or_default()
    }

    /// Returns the value, or `None` for a delete.
    #[inline(always)]
    pub(crate) fn value(self) -> Option<&'a [u8]> {
        self.bytes.get(self.key_end + LEN_BYTES..)
    }
}
