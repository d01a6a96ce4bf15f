//! Connects the disk backend to the job's checkpoint folder, and runs its merges.

mod block_cache;
mod host;
mod remote;
mod stored;

pub(crate) use block_cache::CacheSpace;
pub(crate) use host::TaskDisk;
