//! Connects the disk backend to the job's checkpoint folder, and runs its merges.

mod block_cache;
mod host;
mod remote;
mod stored;
mod waiting;

pub(crate) use host::TaskDisk;
