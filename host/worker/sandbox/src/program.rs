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
pub(crate) mod detect;
mod excerpt;
mod module;
mod numeric;
mod pipes;
mod preview1;
pub(crate) mod processes;
mod start;
pub(crate) mod wrapper;
