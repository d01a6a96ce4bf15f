//! The job that the flags describe, and what this command stores with it.

use std::ops::Deref;

use anyhow::{Result, ensure};
use millrace_client::api::{MirrorChange, MirrorDefinition};
use millrace_jobmanager::{MirrorPlan, Snapshots};
use serde_json::{Value, json};

use super::patterns;
use super::settings::Settings;
use crate::cli::MirrorFlags;
use crate::commands::mirror::definition;

/// Connector options that a stored mirror derives from other settings.
const DERIVED_OPTIONS: [&str; 9] = [
    "url",
    "include",
    "exclude",
    "exclude-columns",
    "truncate-first",
    "resync",
    "resync-id",
    "catalog.url",
    "properties.bootstrap.servers",
];

#[derive(Clone)]
pub(super) struct Plan {
    job: MirrorPlan,
    definition: MirrorDefinition,
    pub settings: Settings,
}

impl Deref for Plan {
    type Target = MirrorPlan;

    fn deref(&self) -> &MirrorPlan {
        &self.job
    }
}

impl Plan {
    pub fn new(flags: &MirrorFlags, name: &str) -> Result<Self> {
        let definition = definition::from_flags(flags.from(), flags.to(), &flags.selection, &flags.options)?;
        let snapshots = Snapshots { overwrite: flags.overwrite, resync: flags.resync.clone() };
        let job = definition::checked_plan(name, &definition, &snapshots)?;
        let settings = Settings::new(&definition, &job, flags.name.is_some());
        Ok(Self { job, definition, settings })
    }

    /// Removes the options that a cluster of release 0.4 does not know.
    pub fn omit_table_states(&mut self) -> Result<()> {
        ensure!(
            self.source["exclude-columns"] == json!([]) && self.source["resync"].is_null(),
            "the cluster runs Millrace 0.4, which supports neither --exclude-column nor --resync\nUpgrade the cluster first."
        );
        remove(
            &mut self.job.source,
            &["table-states", "exclude-columns", "mark-snapshots", "fill-defaults", "keep-deletes"],
        );
        remove(&mut self.job.sink, &["pause-tables", "owner", "source"]);
        Ok(())
    }

    /// Keeps each earlier `--exclude-column` that a wider pattern replaces. The source needs the earlier pattern to keep
    /// excluding a column that was renamed since.
    pub fn keep_widened_exclusions(&mut self, earlier: &Settings, options: &MirrorFlags) {
        let excluded = &mut self.settings.excluded_columns;
        for pattern in &earlier.excluded_columns - excluded {
            let is_covered = excluded.iter().any(|wide| patterns::covers_columns(wide, &pattern));
            if is_covered && !options.include_column.contains(&pattern) {
                excluded.insert(pattern);
                self.job.source["exclude-columns"] = json!(excluded);
            }
        }
    }

    pub fn without_resync(&self) -> Self {
        let mut plan = self.clone();
        remove(&mut plan.job.source, &["resync", "resync-id"]);
        plan
    }

    /// Returns the change that restarts a stored mirror with these flags, whose tables and columns are already checked.
    pub fn restart(&self, flags: &MirrorFlags) -> MirrorChange {
        let MirrorDefinition { mut source, mut sink, options, .. } = self.definition.clone();
        for options in [&mut source, &mut sink] {
            options.retain(|key, _| !DERIVED_OPTIONS.contains(&key.as_str()));
        }

        let url = |options: &Value| options["url"].as_str().map(str::to_owned);
        MirrorChange {
            from: url(&self.source),
            to: url(&self.sink),
            source,
            sink,
            options: options.into_iter().map(|(key, value)| (key, Some(value))).collect(),
            resync: flags.resync.clone(),
            overwrite: flags.overwrite,
            forget_renames: true,
            ..MirrorChange::default()
        }
    }
}

fn remove(options: &mut Value, keys: &[&str]) {
    if let Some(options) = options.as_object_mut() {
        options.retain(|key, _| !keys.contains(&key.as_str()));
    }
}
