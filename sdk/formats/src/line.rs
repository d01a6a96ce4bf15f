//! Lines of text with their positions, for errors.

use millrace_connector_api::ConnectorError;
use millrace_types::RECORD_BYTES_MAX;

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

/// Returns the error for a record that is too long.
pub fn too_long(path: &str, offset: u64) -> ConnectorError {
    let reason = format!("it is longer than {RECORD_BYTES_MAX} bytes");
    ConnectorError::bad_record(
        path,
        offset,
        reason,
        "check that the file is text of this format; split longer records first",
    )
}
