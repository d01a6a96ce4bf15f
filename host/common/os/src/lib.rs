//! Everything that differs between Linux and macOS. Other crates use only system calls that behave alike on both.
//!
//! Invariants:
//! - Every function exists on every system. Its documentation says what it does without Linux.
//! - Linux's own interfaces are used only if [`is_linux`] is true, so that tests can run the portable code on Linux.

pub mod files;
pub mod memory;
pub mod mounts;
pub mod process;
pub mod process_table;
pub mod sockets;
mod system;

pub use system::{child_environment, is_linux};
