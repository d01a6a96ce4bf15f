//! Runs guest code in wasmtime: checks, compiles, limits and calls it.
//!
//! # The life of an instance
//!
//! 1. **Inspected.** [`inspect_component`] validates a component's bytes and its imports, and compiles nothing.
//!    `millrace build` calls it. [`Sandbox::compile`] checks imports and exports, and leaves validation to its child.
//! 2. **Compiled.** [`Sandbox::compile`] compiles the component in a child process ([`compile_child_main`]), and
//!    loads the result. The imports are resolved then, once for all instances.
//! 3. **Built.** [`Sandbox::build_graph`] and [`Sandbox::enumerate_splits`] run the application's builder in an
//!    instance that is discarded afterwards: stopped clocks, constant random numbers, and no host functions except
//!    `log` and `report-panic`.
//! 4. **Opened.** [`Sandbox::open`] creates an instance, runs the builder in it again, compares the graph's digest with
//!    the one that the job was submitted with, gives the guest the real clocks and its task ([`OperatorHost`]), and
//!    calls `open`.
//! 5. **Running.** The functions of [`OperatorInstance`] call the exports, one at a time. A running guest yields to its
//!    neighbours after each slice (a millisecond). A tenant that is alone may overrun its slice; see `ticker`.
//! 6. **Closed.** Dropped after any flush, after an error, or with [`OperatorInstance::into_host`], which returns the
//!    host for another instance in its place. Nobody ever sees its memory again.
//!
//! # Invariants
//!
//! - Only code that a compile child wrote is run, either directly or from a verified entry of the compile cache.
//! - A component, its code and its instances belong to one tenant. Only the code of runtimes is shared, and nothing that
//!   a guest can change.
//! - Every call ends. A processor time limit bounds its running time, and a wall-clock limit bounds its waits in WASI.
//!   A wait in `emit` is backpressure, and the task decides when it ends.
//! - An instance is not entered again after a trap, an error or a call that was dropped before its end.
//! - Memory, tables, stack, output of a call, handles, the bytes passed in one host call, and log lines are limited for
//!   every instance. The error names what was refused, together with the setting.
//! - A guest's imports are `millrace:app/host`, `millrace:app/files`, `millrace:connector/outside` and WASI 0.2. WASI is
//!   linked in full: clocks, random numbers and output to the log work; requests by `wasi:http` and the host's
//!   variables work where they are granted; files exist only in memory; sockets fail with the language's ordinary error.
//! - Only a [`ConnectorInstance`] has TCP connections and can ask for secrets, and its [`ConnectorHost`] decides which.
//! - Only a [`PostgresInstance`] can read stored tables, through the [`PostgresStorage`] of its current statement.
//!
//! # Where to look
//!
//! `engine` (the configuration), `compile` (child, rewriter, directory, cache), `capability` (what a guest may use, one
//! file each), `store`, `guest` (the steps of every call), `meter`, `limiter` and `log_gate` (usage and limits), `trap`
//! (converts wasmtime's errors to ours), `program` (WASI programs), `memory_budget` (a JobManager's total).
//!
//! The batches themselves are opaque here: [`OperatorHost`] checks them.

mod bindings;
mod builder;
mod capability;
mod compile;
mod component;
mod connector;
mod connector_host;
mod engine;
mod environment;
mod error;
mod excerpt;
mod faults;
mod files;
#[doc(hidden)]
pub mod fuzzing;
mod gc_heap;
mod graph;
mod guest;
mod host;
mod inspect;
mod instance;
mod limiter;
mod log_gate;
mod memory_budget;
mod meter;
mod options;
mod pool;
mod postgres;
mod postgres_storage;
mod process;
mod program;
mod query_budget;
mod sandbox;
mod shared;
mod shares;
mod stateless_host;
mod store;
mod stored_state;
mod thin;
mod ticker;
mod trap;
mod turns;
mod validate;

pub use builder::BuiltJob;
pub use compile::{CACHE_SUBDIRECTORY, CompileUrgency, LoadedRuntime, compile_child_main, with_compiler_time};
pub use component::CompiledComponent;
pub use connector::{ConnectorContext, ConnectorInstance, ConnectorRole, ConnectorSpec};
pub use connector_host::{ConnectorHost, Network, Transport};
pub use environment::GuestEnvironment;
pub use error::{ComponentError, GuestError, GuestErrorKind, SandboxError};
pub use faults::GuestFaults;
pub use files::{FILES_BYTES_MAX, add_files, split_files};
pub use host::{HostError, LogLevel, LogSource, OperatorHost, REJECTED_PORT};
pub use inspect::{ComponentInfo, InspectLimits, inspect_component};
pub use instance::program_start::ProgramStart;
pub use instance::{Care, OpenSpec, OperatorInstance, OperatorSpec, PollStatus, Polled, StateDescriptor};
pub use memory_budget::{Charge, MemoryBudget, MemoryError, Purpose, Reservation};
pub use meter::{CallCost, thread_guest_ns};
pub use millrace_os::process::{ProcessUse, process_use};
pub use options::{BuilderLimits, CacheLimits, CompileLimits, CompilerCommand, SandboxOptions};
pub use postgres::PostgresInstance;
pub use postgres_storage::PostgresStorage;
pub use process::ProcessLoad;
pub use program::code::CompiledProgram;
pub use program::describe::{ProgramInfo, describe_program};
pub use program::detect::is_program;
pub use program::entry_point::check_entry_point;
pub use query_budget::{QueryBudget, QueryScheduler};
pub use sandbox::Sandbox;
pub use shares::InstanceUse;
pub use stateless_host::StatelessHost;
pub use stored_state::{Role, StateReader, StoredState, StoredStateName, WindowEdit};
pub use thin::{bind_runtime, bound_runtime, is_thin, replace_code};
