//! Lines of text with their positions, for errors.

use crate::limits::RECORD_BYTES_MAX;

/// The end of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineEnd {
    Newline,
    CarriageReturnNewline,
    CarriageReturn,
    /// The end of the file.
    None,
}

impl LineEnd {
    pub fn bytes(self) -> &'static [u8] {
        match self {
            Self::Newline => b"\n",
            Self::CarriageReturnNewline => b"\r\n",
            Self::CarriageReturn => b"\r",
            Self::None => b"",
        }
    }
}

/// A line without its end.
#[derive(Debug, Clone, Copy)]
pub struct Line<'a> {
    pub content: &'a [u8],
    /// Where the line begins, in bytes from the beginning of the file's text.
    pub position: u64,
    pub end: LineEnd,
}

/// A record that violates its format.
#[derive(Debug)]
pub struct Malformed {
    /// Where it begins.
    pub position: u64,
    pub reason: String,
    pub remedy: &'static str,
}

impl Malformed {
    #[cold]
    pub fn new(position: u64, reason: impl Into<String>, remedy: &'static str) -> Self {
        Self { position, reason: reason.into(), remedy }
    }

    pub fn too_long(position: u64) -> Self {
        let remedy = "check that the file has the declared format, and split records that exceed the limit";
        Self::new(position, format!("it is longer than {RECORD_BYTES_MAX} bytes"), remedy)
    }
}
