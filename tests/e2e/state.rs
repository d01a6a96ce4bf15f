//! State, checkpoints and savepoints, also those of earlier releases.

mod checkpoint_rest;
mod damaged_checkpoints;
mod exactly_once;
mod larger_than_memory;
mod local_state;
pub(crate) mod object_storage;
mod released;
mod savepoint_archives;
mod savepoints;
mod stop_with_drain;
mod two_outputs;
mod unshared_folders;
