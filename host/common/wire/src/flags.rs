//! The header of a batch, and the flags for its rows.

use std::fmt;

/// The length of the header, in bytes. The first row begins there.
pub const HEADER_BYTES: usize = 16;

pub(crate) const MAGIC: [u8; 4] = *b"MRB1";
const TIMESTAMPED: u32 = 1;
const KEYED: u32 = 2;

/// The parts that every row of a batch begins with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct BatchFlags {
    /// Rows have a timestamp.
    pub timestamped: bool,
    /// Rows have a key.
    pub keyed: bool,
}

impl BatchFlags {
    pub(crate) const PLAIN: Self = Self { timestamped: false, keyed: false };
    pub(crate) const KEYED: Self = Self { timestamped: false, keyed: true };
    pub(crate) const TIMER: Self = Self { timestamped: true, keyed: true };

    pub(crate) const fn to_bits(self) -> u32 {
        (if self.timestamped { TIMESTAMPED } else { 0 }) | (if self.keyed { KEYED } else { 0 })
    }

    pub(crate) const fn from_bits(bits: u32) -> Option<Self> {
        if bits & !(TIMESTAMPED | KEYED) != 0 {
            return None;
        }
        Some(Self { timestamped: bits & TIMESTAMPED != 0, keyed: bits & KEYED != 0 })
    }

    /// Returns the length of a row with empty key and payload, in bytes. The key of a row begins at this offset.
    pub const fn row_bytes_min(self) -> u32 {
        (if self.timestamped { 8 } else { 0 }) + (if self.keyed { 4 } else { 0 })
    }
}

impl fmt::Display for BatchFlags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match (self.timestamped, self.keyed) {
            (false, false) => "neither TIMESTAMPED nor KEYED",
            (true, false) => "TIMESTAMPED",
            (false, true) => "KEYED",
            (true, true) => "TIMESTAMPED and KEYED",
        })
    }
}
