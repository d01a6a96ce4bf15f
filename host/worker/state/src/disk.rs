//! Keeps keyed state and timers in segments: a log-structured store whose files are those of the checkpoints.
//!
//! Changes go to a buffer in memory. A barrier, or a full buffer, writes them to a scratch file, which becomes its
//! operator's newest run. A checkpoint moves the scratch files to the job's checkpoint folder and names all files. A
//! restore only opens them. Reads try the buffer, then the runs from the newest on. Other threads merge runs.
//!
//! Invariants:
//! - An operator's runs in order, and then its buffer, give its state.
//! - After a seal, the store reads only files that the seal names, or newer ones. So the JobMaster, which keeps the
//!   files of the latest checkpoint and deletes no newer one, never deletes a file that is in use.

mod buffer;
mod file;
mod host;
mod operator;
mod policy;
mod reads;
mod runs;
mod snapshot;
mod store;
mod timers;

pub use host::{DiskHost, DiskOptions, Producer};
pub use snapshot::SealedFiles;
pub use store::DiskStore;
pub(crate) use store::DiskTable;
