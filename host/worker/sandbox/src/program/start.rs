//! What modules and components have in common when they start and end.

use std::future::Future;
use std::pin::Pin;

use millrace_types::{Grants, SandboxLimits};

use super::pipes::Pipes;
use crate::limiter::Refusal;
use crate::store::{ProgramCommand, StoreData};

/// Announces the version of `docs/reference/program-protocol.md`.
const PROTOCOL_VARIABLE: (&str, &str) = ("MILLRACE_PROTOCOL", "1");

/// Everything that a new process needs.
pub(super) struct Start<'a> {
    pub command: &'a ProgramCommand,
    pub pipes: Pipes,
    pub limits: &'a SandboxLimits,
    /// The adapter's store, whose meter, log, files and memory quota the process shares.
    pub adapter: &'a StoreData,
}

/// How a process has ended.
pub(super) struct Exit {
    /// An explicit exit is the error `I32Exit`, even with status 0.
    pub outcome: wasmtime::Result<()>,
    pub refusal: Option<Refusal>,
}

/// A process from its instantiation to its end. The future owns the process's store.
pub(super) type Running = Pin<Box<dyn Future<Output = Exit> + Send>>;

/// Returns the names and values of a process's environment variables.
pub(super) fn environment(grants: &Grants) -> Vec<(String, String)> {
    let mut variables = vec![(PROTOCOL_VARIABLE.0.to_owned(), PROTOCOL_VARIABLE.1.to_owned())];
    for name in &grants.env {
        if let Ok(value) = std::env::var(name) {
            variables.push((name.clone(), value));
        }
    }
    variables
}
