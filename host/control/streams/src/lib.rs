//! The streams that the cluster stores (`docs/decisions/063-streams.md`).
//!
//! A stream is a folder of objects with the numbers 0, 1, 2 and so on. Each has the records of all requests that waited
//! for the one before. The metadata log has only the stream's name, id, retention and oldest object.
//!
//! Invariants:
//! - An object is written only if its number is free, so a former leader cannot overwrite one. A writer that finds the
//!   number taken reads that object, and goes on after it.
//! - Records are acknowledged when their object is durable and this leader's lease still holds.
//! - Only the newest object may name staged parts that still exist. So a part that a checkpoint names and that is gone
//!   was committed, unless it is marked as expired.
//! - Small objects are merged into packs. An object is deleted only after its pack is durable, so one that is in neither
//!   place was never written, or has expired.
//! - Memory does not depend on the length of a stream: objects are found by binary search.

mod appending;
mod error;
mod keys;
mod merging;
mod object;
mod pack;
mod packs;
mod reading;
mod recent;
mod retention;
mod shared_loads;
mod staged;
mod staged_cache;
mod stream;

#[cfg(test)]
mod tests;

pub use error::StreamError;
pub use keys::AnswerStart;
pub use recent::forget_old_records;
pub use stream::{Append, Appended, Catalog, MARKER, Owner, Stream, absent, deleted};
