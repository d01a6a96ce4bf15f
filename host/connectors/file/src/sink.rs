//! Writes rows to part files, exactly once. The sinks `file` and `iceberg` share this.
//!
//! A subtask *rolls* all of its files together, at a barrier: it completes them and stages them. Until then the files
//! cannot survive a failure, since most formats are unreadable without their end. So at any other barrier the subtask
//! stores the rows since the last one in a *journal*, and a restored subtask writes the journal's rows to new files.
//!
//! Invariants:
//! - In each checkpoint, a row is in a staged file or in a journal, and never in both.
//! - A journal is deleted only after a checkpoint is complete that has its rows in staged files.
//! - Savepoints and the last checkpoint roll, so they refer to no journal.
//! - A staged file is left alone until it is published, or a later attempt resumes from an earlier checkpoint. That attempt
//!   removes it, or hides it for good if a savepoint may refer to it (decision 037).

mod committable;
mod field_ids;
mod journal;
mod layout;
mod names;
pub mod options;
mod parts;
mod records;
mod recovery;
mod shared;
mod task;
#[cfg(test)]
mod tests;
mod writer;

pub use committable::Committable;
pub use journal::{Journal, Segments};
pub use layout::{Closed, Layout, Publication};
pub use names::{Names, run_of};
pub use parts::Parts;
pub use records::unwritable;
pub use recovery::roll_back;
pub use shared::{HandsOver, SharedWriter};
pub use task::open;
