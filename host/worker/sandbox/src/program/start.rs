//! What modules and components have in common when they start and end.

use std::future::Future;
use std::pin::Pin;

use millrace_types::SandboxLimits;

use super::pipes::Pipes;
use crate::capability::filesystem::tree::{Tree, ZONES};
use crate::limiter::{Limiter, Refusal};
use crate::store::{ProgramCommand, StoreData};

/// Announces the version of `docs/reference/program-protocol.md`.
const PROTOCOL_VARIABLE: (&str, &str) = ("MILLRACE_PROTOCOL", "1");

/// For WASI, Go has no default place for time zones, and that of CPython depends on the build.
const ZONE_VARIABLES: [(&str, &str); 2] = [("PYTHONTZPATH", ZONES), ("ZONEINFO", ZONES)];

/// Everything that a new process needs.
pub(super) struct Start<'a> {
    pub command: &'a ProgramCommand,
    pub pipes: Pipes,
    pub limits: &'a SandboxLimits,
    /// The adapter's store, whose meter, log, files and memory quota the process shares.
    pub adapter: &'a StoreData,
}

impl Start<'_> {
    /// Returns the program's name, followed by its resolved arguments.
    pub(super) fn command_line(&self) -> Vec<String> {
        self.adapter.environment.command_line(&self.command.args)
    }

    /// Returns the names and values of the process's environment variables.
    pub(super) fn variables(&self) -> Vec<(String, String)> {
        let mut defaults = vec![PROTOCOL_VARIABLE];
        defaults.extend(ZONE_VARIABLES);
        self.adapter.environment.all_variables(&defaults, &self.limits.grants)
    }

    /// Returns the process's files. What it writes counts against `limiter`.
    pub(super) fn tree(&self, limiter: &Limiter) -> Tree {
        let mut tree = Tree::read_only(self.adapter.tree.attached.clone());

        // Some interpreters embed a `/usr` of their own, which hides ours unless a longer path is open.
        tree.preopens = &["/", ZONES];
        tree.with_tmp(limiter.account())
    }
}

/// How a process has ended.
pub(super) struct Exit {
    /// An explicit exit is the error `I32Exit`, even with status 0.
    pub outcome: wasmtime::Result<()>,
    pub refusal: Option<Refusal>,
}

/// A process from its instantiation to its end. The future owns the process's store.
pub(super) type Running = Pin<Box<dyn Future<Output = Exit> + Send>>;
