//! Turns a command line into the form that describes a version. The cluster checks the values.

use std::path::PathBuf;

use anyhow::{Context, Result};
use millrace_client::VersionForm;

use crate::cli::{Deploy, VersionArgs};
use crate::commands::uploading::{file_name, read_with_attachments};
use crate::paths::savepoint_location;
use crate::programs::{absolute_endpoints, job_arguments, with_own_arguments};
use crate::progress::Progress;

/// Returns the fields that deployments, tests and previews share.
pub(super) fn of_version(version: &VersionArgs) -> Result<VersionForm> {
    let (code, warnings) = read_with_attachments(&version.code, &version.program.attach)?;
    Progress::new(true).warnings(&warnings);

    let directory = current_directory()?;
    let program_options = version.program.options();
    let args = if program_options.is_empty() {
        job_arguments(&version.code, &version.args, &directory)
    } else {
        with_own_arguments(absolute_endpoints(&program_options, &directory), &version.args)
    };

    let mut fields: Vec<_> = args.into_iter().map(|arg| ("arg", arg)).collect();
    fields.extend(version.variables.to_map().iter().map(|(name, value)| ("env", format!("{name}={value}"))));
    fields.extend(version.define.iter().map(|option| ("option", option.clone())));
    fields.extend(version.parallelism.map(|parallelism| ("parallelism", parallelism.to_string())));
    fields.push(("rebind", version.rebind.to_string()));
    Ok(VersionForm { file_name: file_name(&version.code), code, fields, inputs: Vec::new() })
}

pub(super) fn of_deployment(options: &Deploy) -> Result<VersionForm> {
    let mut form = of_version(&options.version)?;

    form.fields.push(("allow-non-restored-state", options.allow_non_restored_state.to_string()));
    form.fields.extend(options.generation.map(|generation| ("generation", generation.to_string())));
    form.fields.extend(options.timeout.clone().map(|timeout| ("timeout", timeout)));
    form.fields.push(("cleanup", options.cleanup.to_string()));
    form.fields.push(("refresh-secrets", options.refresh_secrets.to_string()));
    if let Some(savepoint) = &options.start_from {
        form.fields.push(("start-from", savepoint_location(savepoint, &current_directory()?)));
    }
    Ok(form)
}

fn current_directory() -> Result<PathBuf> {
    std::env::current_dir().context("cannot determine the current directory")
}
