//! What `millrace run` does only for WASI programs.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use millrace_jobmanager::is_path_endpoint;

use crate::cli::Run;
use crate::programs::runs_program;

/// A restart lets the job identify the record that fails it.
const FEW_RESTARTS: &[(&str, &str)] = &[
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "3"),
    ("restart-strategy.fixed-delay.delay", "100 ms"),
];

const NO_RESTARTS: &[(&str, &str)] = &[("restart-strategy.type", "none")];

pub(super) fn check_options(options: &Run) -> Result<()> {
    if options.program.from.is_some() {
        ensure!(!options.detached || options.program.to.is_some(), "a detached job cannot print its output: add --to");
        return Ok(());
    }

    let is_wasm = options.bundle.extension().is_some_and(|extension| extension == "wasm");
    let is_program = !options.program.options().is_empty() || (is_wasm && runs_program(&options.bundle));
    ensure!(!is_program, "a WASI program needs an input: add --from INPUT before any `--`, as in --from events.jsonl");
    Ok(())
}

/// A job with checkpoints restarts for ever by default. A command that is expected to end has to report its failure instead.
pub(super) fn limit_restarts(options: &Run, is_temporary: bool, configuration: &mut BTreeMap<String, String>) {
    if options.detached || configuration.keys().any(|option| option.starts_with("restart-strategy")) {
        return;
    }

    let program = &options.program;
    let is_monitored = program.from_option.iter().any(|option| option.starts_with("monitor-interval"));
    let reads_files_once = program.from.as_deref().is_some_and(is_path_endpoint) && !is_monitored;

    let strategy = match program.to {
        // A restart would print records twice.
        None => NO_RESTARTS,
        Some(_) if is_temporary || reads_files_once => FEW_RESTARTS,
        Some(_) => return,
    };
    configuration.extend(strategy.iter().map(|(option, value)| ((*option).to_owned(), (*value).to_owned())));
}
