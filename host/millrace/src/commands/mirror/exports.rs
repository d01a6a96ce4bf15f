//! Prints or writes what a mirror needs, without starting it.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_connector_api::AccessPolicy;
use millrace_jobmanager::MirrorPlan;
use serde_json::json;

use super::secrets::with_local_advice;
use crate::commands::print_json;
use crate::progress::{print_lines, println_stdout};

pub(super) async fn print_sql(plan: &MirrorPlan, is_json: bool) -> Result<()> {
    let source = millrace_connector_registry::source(&plan.source())?;
    let script = source.setup_script(&AccessPolicy::unrestricted()).await;
    let script = script.map_err(|error| with_local_advice(error.into(), &[&plan.source]))?;
    if is_json {
        return print_json(&json!({ "sql": script }));
    }

    if script.is_empty() {
        print_lines("-- The source database needs no statements.");
    } else {
        print_lines(&script);
        print_lines(
            "/* Run this as an administrator with the rights of both the table owners and the user in the source URL. */",
        );
    }
    Ok(())
}

/// Writes the bundle, and prints its entry for a jobs file.
pub(super) fn write_bundle(plan: &MirrorPlan, path: &Path, is_json: bool) -> Result<()> {
    std::fs::write(path, plan.bundle()?).with_context(|| format!("cannot write {}", path.display()))?;
    let job = json!({ "jobs": { "mirror": { "bundle": path, "options": plan.options } } });
    if is_json {
        return print_json(&job);
    }
    toml::to_string(&job)?.lines().for_each(println_stdout);
    Ok(())
}
