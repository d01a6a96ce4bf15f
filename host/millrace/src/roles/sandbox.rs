//! Starts the sandbox of a server process, and compiles the runtimes that all tenants share in the background.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_sandbox::{CompileUrgency, Sandbox, SandboxOptions};

use crate::config::{self, Configuration};
use crate::included;

/// Returns the sandbox of a JobManager or a standalone cluster.
pub(crate) fn of_job_manager(configuration: &Configuration, data_dir: &Path) -> Result<Sandbox> {
    // A user's first statement often arrives while its runtime compiles. At a low priority, that would start over.
    let mut built_in: Vec<BuiltIn> = vec![(included::sql, CompileUrgency::Awaited)];
    if !configuration.text(config::POSTGRES_LISTEN).is_empty() {
        built_in.push((included::postgres, CompileUrgency::Awaited));
    }
    built_in.push((included::program_adapter, CompileUrgency::Ahead));
    built_in.push((included::connectors, CompileUrgency::Ahead));

    let mut options = configuration.sandbox(data_dir)?;
    options.memory_budget_bytes = configuration.memory_budget_bytes()?;
    start(configuration, options, built_in)
}

/// Returns the sandbox of a TaskManager. A new TaskManager often gets tasks at once, and those have priority.
pub(crate) fn of_task_manager(configuration: &Configuration, data_dir: &Path) -> Result<Sandbox> {
    let built_in: Vec<BuiltIn> = vec![
        (included::sql, CompileUrgency::Ahead),
        (included::program_adapter, CompileUrgency::Ahead),
        (included::connectors, CompileUrgency::Ahead),
    ];
    start(configuration, configuration.sandbox(data_dir)?, built_in)
}

/// A built-in runtime, and the priority at which to compile it.
type BuiltIn = (fn() -> included::Component, CompileUrgency);

fn start(configuration: &Configuration, options: SandboxOptions, built_in: Vec<BuiltIn>) -> Result<Sandbox> {
    let prepares_built_in = options.shares_included;
    let sandbox = Sandbox::new(options)?;

    for path in configuration.shared_runtimes()? {
        let runtime = std::fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let compiling = sandbox.share(runtime.into(), CompileUrgency::Awaited);
        tokio::spawn(async move {
            if let Err(error) = compiling.await {
                tracing::warn!(path = %path.display(), %error, "cannot compile a shared runtime");
            }
        });
    }

    if prepares_built_in {
        tokio::spawn(prepare(sandbox.clone(), built_in));
    }
    Ok(sandbox)
}

/// Compiles one runtime at a time, so that a compiler process stays available for uploads.
async fn prepare(sandbox: Sandbox, built_in: Vec<BuiltIn>) {
    for (component, urgency) in built_in {
        // The demo's binary has no built-in runtimes, and reports that when a user asks for one.
        let Ok(Ok((_, bytes))) = tokio::task::spawn_blocking(component).await else { return };

        if let Err(error) = sandbox.share(bytes, urgency).await {
            tracing::warn!(%error, "cannot prepare a built-in runtime; its first use will try again");
            return;
        }
    }
    tracing::info!("the built-in runtimes are ready");
}
