//! Runs the code of bundles without a cluster.

use anyhow::{Context, Result};
use millrace_sandbox::{CompilerCommand, Sandbox, SandboxOptions};
use tempfile::TempDir;

/// Returns a sandbox, after its temporary folder. The user's cache keeps compiled code for later commands.
pub(super) fn sandbox() -> Result<(TempDir, Sandbox)> {
    let (cache, options) = options()?;
    Ok((cache, Sandbox::new(options)?))
}

/// Returns the options of such a sandbox.
pub(super) fn options() -> Result<(TempDir, SandboxOptions)> {
    let cache = tempfile::tempdir().context("cannot create a temporary directory")?;
    let program = std::env::current_exe().context("cannot determine the path of this program")?;
    let compiler = CompilerCommand { program, args: vec!["compile-component".to_owned()] };

    let mut options = SandboxOptions::new(cache.path(), compiler);
    options.included_program_adapter = crate::included::program_adapter;
    if let Some(user_cache) = crate::paths::cache("compiled") {
        options.cache_dir = user_cache;
    }
    Ok((cache, options))
}
