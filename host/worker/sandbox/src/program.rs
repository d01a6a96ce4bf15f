//! Runs WASI programs, which read stdin and write stdout and know nothing of Millrace.
//!
//! Compiling a program pairs it with the built-in *adapter*, an ordinary guest (`sdk/core/src/programs`). The rest of the
//! host sees only the adapter. For each batch, the adapter calls the import `process.run`, which runs the program in a
//! store of its own.
//!
//! Invariant: a program runs only inside a call of its adapter. That call's CPU share, meter and log limit therefore
//! cover the program too.

pub(crate) mod code;
mod component;
pub(crate) mod describe;
pub(crate) mod detect;
pub(crate) mod entry_point;
mod module;
mod numeric;
mod outline;
mod pipes;
mod preview1;
pub(crate) mod processes;
mod provided;
mod start;
mod stubs;
pub(crate) mod wrapper;
