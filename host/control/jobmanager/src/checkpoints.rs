//! Checkpoints and savepoints as files: where they are, which jobs need them, and which one a job starts from.

pub(crate) mod checkpoint_files;
pub(crate) mod checkpoint_folders;
pub(crate) mod description;
pub(crate) mod shared_folder;
pub(crate) mod source_starts;
pub(crate) mod start;
pub(crate) mod stored_file;
pub(crate) mod users;
