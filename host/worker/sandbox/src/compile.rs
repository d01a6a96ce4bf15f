//! Compiles components: a child process compiles, and this process loads the code that the child wrote.
//!
//! Invariants:
//! - A runaway compiler takes down only its child process, whose processor time, address space, running time and output
//!   are limited.
//! - This process loads only files that a compile child wrote: a new one from its private directory, or a verified entry
//!   of the disk cache.

mod cache;
mod child;
mod compilation;
mod directory;
mod disk_cache;
mod loader;
mod parent;
mod request;
mod rewrite;
mod runtimes;
mod usage;

pub(crate) use cache::Compiler;
pub use child::compile_child_main;
pub use compilation::CompileUrgency;
pub use disk_cache::CACHE_SUBDIRECTORY;
pub use runtimes::LoadedRuntime;
pub use usage::with_compiler_time;
