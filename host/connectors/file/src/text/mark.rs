//! Checksums that recognise a file by its content, under any name, in a copy, and after it was compressed.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Maximum number of bytes that a mark covers.
pub const MARK_BYTES: usize = 1024;

/// A position in a file, with the checksum of the bytes just before it. Stored in checkpoints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub position: u64,
    /// Number of bytes that `checksum` covers. With 0, the mark says only that the file is long enough.
    pub bytes: u16,
    pub checksum: u64,
}

impl Mark {
    /// Returns the mark of a position whose bytes nobody has recorded.
    pub fn bare(position: u64) -> Self {
        Self::after(&[], position)
    }

    /// Returns the mark of the position at which `text` ends.
    pub fn after(text: &[u8], position: u64) -> Self {
        let covered = &text[text.len().saturating_sub(MARK_BYTES)..];
        Self { position, bytes: covered.len() as u16, checksum: xxh3_64(covered) }
    }

    /// Returns whether the mark covers as many bytes as its position allows.
    pub fn is_full(&self) -> bool {
        u64::from(self.bytes) == self.position.min(MARK_BYTES as u64)
    }

    /// Returns whether `text` ends with the bytes of this mark.
    pub fn ends(&self, text: &[u8]) -> bool {
        let covered = text.len().checked_sub(usize::from(self.bytes)).map(|from| &text[from..]);
        covered.is_some_and(|covered| xxh3_64(covered) == self.checksum)
    }
}

/// Identifies the beginning of a file, up to some position. First bytes alone would not: many files share a header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// Covers the first bytes.
    pub head: Mark,
    pub end: Mark,
}

impl Fingerprint {
    /// Returns whether a file with these first bytes may have this fingerprint.
    pub fn begins(&self, head: &[u8]) -> bool {
        self.head.bytes > 0 && head.get(..usize::from(self.head.bytes)).is_some_and(|head| self.head.ends(head))
    }
}
