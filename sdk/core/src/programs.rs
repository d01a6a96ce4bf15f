//! The program adapter: makes operators of a WASI program (`docs/reference/program-protocol.md`).
//!
//! The planner passes each use of a program as a *step*. The adapter builds the step's operators from the same keyed
//! state, timers and windows as the SDKs use, and translates between their records and the program's stdin and stdout.

mod calls;
mod encoding;
mod envelope;
mod fields;
mod graph;
mod keyed;
mod lines;
mod options;
mod process;
mod records;
mod scan;
mod sql;
mod step;
mod unkeyed;

pub use graph::build;
pub use process::{Command, Launcher};
