//! The codecs of batches and frames. Batches are the one byte layout that crosses every boundary, documented in
//! `sdk/wit/millrace.wit`. Frames carry them between TaskManagers.
//!
//! Invariants:
//! - A [`BatchView`] exists only for bytes that [`BatchView::parse`] has checked completely, once. Its holder reads
//!   rows without checks that could fail.
//! - Nothing here panics because of the bytes that it reads.
//! - [`BatchView::parse`] accepts everything that [`BatchBuilder`] writes.
//!
//! The layers of a batch: rows ([`BatchView`], [`BatchBuilder`]), the contents of rows for the host's state and timer
//! functions ([`Change`], [`TimerChange`]), and the payload format `fields` ([`Fields`]). A connection between two
//! TaskManagers begins with a [`Hello`], and [`Frame`]s follow.

mod batch;
mod builder;
mod error;
mod fields;
mod flags;
mod frame;
mod hello;
mod host_calls;
mod text;

pub use batch::{BatchView, Row, Rows, stated_rows};
pub use builder::BatchBuilder;
pub use error::BatchError;
pub use fields::{Fields, FieldsError, encode_fields};
pub use flags::{BatchFlags, HEADER_BYTES};
pub use frame::{
    BARRIER_FRAME_BYTES_MAX, BATCH_FRAME_BYTES_MAX, ChannelName, FRAME_HEADER_BYTES, Frame, FrameError, FrameHeader,
    FrameKind, REASON_BYTES_MAX, Side,
};
pub use hello::{
    DATA_PLANE_VERSION, HELLO_HEAD_BYTES, Hello, HelloError, HelloHead, HelloReply, ID_BYTES_MAX, ReplyHead,
};
pub use host_calls::{
    Change, TimerChange, read_changes, read_due_timers, read_keys, read_scan, read_timer_changes, read_values,
};
