//! Turns the command line into a mirror's definition, or into a change of it.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use millrace_client::api::{MirrorChange, MirrorDefinition, MirrorInfo};
use millrace_jobmanager::{MirrorPlan, Snapshots};
use serde_json::{Value, json};

use crate::cli::{AlterMirror, MirrorOptions, MirrorSelection};
use crate::config::parse_definitions;

pub(super) fn from_flags(
    from: &str,
    to: &str,
    selection: &MirrorSelection,
    options: &MirrorOptions,
) -> Result<MirrorDefinition> {
    Ok(MirrorDefinition {
        from: from.to_owned(),
        to: to.to_owned(),
        tables: selection.table.clone(),
        exclude: selection.exclude.clone(),
        exclude_columns: selection.exclude_column.clone(),
        source: connector_options(&options.source).context("--source")?,
        sink: connector_options(&options.sink).context("--sink")?,
        options: parse_definitions(&options.define)?,
    })
}

pub(super) fn change_from_flags(flags: &AlterMirror) -> Result<MirrorChange> {
    let job_options = parse_definitions(&flags.options.define)?;
    let mut change = MirrorChange {
        from: flags.from.clone(),
        to: flags.to.clone(),
        add_tables: flags.add_table.clone(),
        drop_tables: flags.drop_table.clone(),
        exclude: flags.exclude.clone(),
        include: flags.include.clone(),
        exclude_columns: flags.exclude_column.clone(),
        include_columns: flags.include_column.clone(),
        source: connector_options(&flags.options.source).context("--source")?,
        sink: connector_options(&flags.options.sink).context("--sink")?,
        options: job_options.into_iter().map(|(key, value)| (key, Some(value))).collect(),
        resync: flags.resync.clone(),
        overwrite: flags.overwrite,
        forget_renames: flags.forget_renames,
    };

    for key in &flags.unset {
        if let Some(key) = key.strip_prefix("source.") {
            change.source.insert(key.to_owned(), Value::Null);
        } else if let Some(key) = key.strip_prefix("sink.") {
            change.sink.insert(key.to_owned(), Value::Null);
        } else {
            change.options.insert(key.clone(), None);
        }
    }
    Ok(change)
}

/// Reads `KEY=VALUE` pairs. A value is text, unless it is a number, a truth value, a list or a quoted text in JSON.
fn connector_options(pairs: &[String]) -> Result<BTreeMap<String, Value>> {
    let mut options = BTreeMap::new();
    for pair in pairs {
        let (key, text) = pair.split_once('=').context("expected KEY=VALUE")?;
        let parsed = serde_json::from_str(text).ok().filter(|value: &Value| !value.is_null());
        options.insert(key.to_owned(), parsed.unwrap_or_else(|| json!(text)));
    }
    Ok(options)
}

/// Returns the plan of a definition whose connectors accept their options. This also keeps a password out of a bundle.
pub(super) fn checked_plan(name: &str, definition: &MirrorDefinition, snapshots: &Snapshots) -> Result<MirrorPlan> {
    let plan = MirrorPlan::new(name, definition, snapshots)?;
    millrace_connector_registry::source(&plan.source())?;
    millrace_connector_registry::sink(&plan.sink())?;
    Ok(plan)
}

/// Returns the plan of a stored mirror; `None` if the user may not see its settings.
pub(super) fn stored_plan(mirror: &MirrorInfo) -> Option<MirrorPlan> {
    MirrorPlan::new(&mirror.name, mirror.definition.as_ref()?, &Snapshots::default()).ok()
}
