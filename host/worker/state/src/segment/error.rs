//! Errors of segments.

use std::fmt::Display;
use std::io;

/// An error while reading or writing a segment, with the segment's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the state file {segment}: {fault}")]
pub struct SegmentError {
    /// The segment's name, such as its path.
    pub segment: String,
    pub fault: SegmentFault,
}

/// What is wrong with a segment. Offsets count from its first byte.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SegmentFault {
    /// A read failed, and may work later.
    #[error("reading at offset {offset} failed: {cause}")]
    Read { offset: u64, cause: String },
    #[error("{cause}")]
    Write { cause: String },
    /// The file is gone, or has been cut short.
    #[error("its bytes at offset {offset} are lost: {cause}")]
    Lost { offset: u64, cause: String },
    /// The segment is truncated.
    #[error("it is truncated: it has {len} bytes, and the {part} needs {needed}")]
    Truncated {
        part: &'static str,
        /// The length that the segment would need, in bytes.
        needed: u64,
        /// The length that it has, in bytes.
        len: u64,
    },
    /// The data is not a state segment.
    #[error("its {part} at offset {offset} has the wrong magic number")]
    Magic {
        part: &'static str,
        /// Offset of the part.
        offset: u64,
    },
    /// Another version of Millrace wrote the segment.
    #[error("it has the version {found}, and this Millrace reads versions up to {known}")]
    Version {
        found: u32,
        /// The newest version that this Millrace reads.
        known: u32,
    },
    /// A checksum does not match.
    #[error("the {part} at offset {offset} is damaged: its checksum is {found:016x} and should be {expected:016x}")]
    Checksum {
        part: &'static str,
        offset: u64,
        /// The recorded checksum.
        expected: u64,
        /// The checksum of the bytes that were read.
        found: u64,
    },
    /// The parts of the segment contradict each other.
    #[error("the {part} at offset {offset} is malformed: {reason}")]
    Malformed {
        part: &'static str,
        /// Where the part begins.
        offset: u64,
        reason: &'static str,
    },
    /// The segment belongs to an operator with another number of key groups.
    #[error("it has {found} key groups, but the operator has {expected}")]
    MaxParallelism {
        /// The segment's max parallelism.
        found: u32,
        /// The operator's max parallelism.
        expected: u32,
    },
}

impl SegmentError {
    /// Returns the error for a segment that could not be written.
    pub fn unwritten(cause: impl Display) -> Self {
        SegmentFault::Write { cause: cause.to_string() }.of("that is being written")
    }

    /// Returns whether another try may succeed.
    pub fn may_pass(&self) -> bool {
        matches!(self.fault, SegmentFault::Read { .. } | SegmentFault::Write { .. })
    }
}

impl SegmentFault {
    pub(crate) fn unread(offset: u64, error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof => Self::Lost { offset, cause: error.to_string() },
            _ => Self::Read { offset, cause: error.to_string() },
        }
    }

    /// Adds the name of the segment.
    pub(crate) fn of(self, segment: &str) -> SegmentError {
        SegmentError { segment: segment.to_owned(), fault: self }
    }
}
