//! Errors in a single frame.

use crate::frame::header::FrameKind;

/// An error in an encoded frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// A kind that does not exist.
    #[error("a frame has the kind {kind}, which does not exist")]
    UnknownKind {
        /// The first byte.
        kind: u8,
    },
    /// A flag is unknown or not allowed for this kind, or the reserved bytes are not zero.
    #[error("a frame of the kind {kind:?} has the flags {flags:#04x} and {zeros:#06x} in fields that must be zero")]
    UnknownFlags {
        kind: FrameKind,
        flags: u8,
        /// The reserved bytes, which must be zero.
        zeros: u16,
    },
    /// A length that the kind does not allow.
    #[error("a frame of the kind {kind:?} has {len} bytes; expected {}", kind.lengths())]
    Length {
        kind: FrameKind,
        /// The length of its body, in bytes.
        len: u32,
    },
    /// A reason or a folder is not UTF-8.
    #[error("the reason of a refusal, or the directory of a barrier, is not UTF-8")]
    Text,
    /// A field in the body has an invalid value.
    #[error("the body of a frame of the kind {kind:?} has an invalid value")]
    Value { kind: FrameKind },
}
