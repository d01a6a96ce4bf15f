//! What a mirror was started with, so that later commands notice a forgotten or mistyped flag.
//!
//! The cluster stores this as the only argument of the mirror's job. Every viewer can read it, so it has no URLs, and no
//! values of connector options except the name of the target database, namespace or topic prefix.

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};
use millrace_client::api::{MirrorDefinition, MirrorInfo};
use millrace_connector_postgres::Survey;
use millrace_jobmanager::MirrorPlan;
use serde::{Deserialize, Serialize};

use super::identity;
use super::patterns::covers_tables;
use crate::cli::MirrorFlags;
use crate::commands::mirror::definition::stored_plan;

/// This option is meant for a single start.
const TAKE_OVER: &str = "--sink take-over";

/// The source or the target.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Side {
    /// See [`identity::addresses`].
    pub address: String,
    /// A hash of [`Survey::id`], if the command has reached the database.
    id: Option<String>,
}

impl Side {
    pub fn identify(&mut self, survey: Option<&Survey>) {
        self.id = survey.and_then(|survey| survey.id.as_deref()).map(identity::short_hash);
    }

    /// Returns `None` if either id is unknown.
    pub fn has_id_of(&self, survey: &Survey) -> Option<bool> {
        Some(*self.id.as_ref()? == identity::short_hash(survey.id.as_ref()?))
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Settings {
    pub source: Side,
    pub target: Side,
    /// See [`identity::databases`].
    pub databases: String,
    /// See [`identity::destination`].
    destination: Option<String>,
    /// See [`identity::destination_label`].
    destination_label: Option<String>,
    /// A hash of the replication slot's name.
    pub slot: String,
    /// Whether any start of the mirror has had `--name`, or a subcommand has changed its tables.
    pub has_chosen_name: bool,
    tables: BTreeSet<String>,
    excluded_tables: BTreeSet<String>,
    pub excluded_columns: BTreeSet<String>,
    /// Each as `--source KEY` or `--sink KEY`.
    options: BTreeSet<String>,
}

impl Settings {
    pub fn new(definition: &MirrorDefinition, plan: &MirrorPlan, has_chosen_name: bool) -> Self {
        let MirrorPlan { source, sink, .. } = plan;
        let patterns = |option: &str| BTreeSet::deserialize(&source[option]).unwrap_or_default();
        let mut keys = BTreeSet::new();
        for (flag, given) in [("--source", &definition.source), ("--sink", &definition.sink)] {
            keys.extend(given.keys().map(|key| format!("{flag} {key}")));
        }
        keys.remove(TAKE_OVER);

        let (source_address, target_address) = identity::addresses(&definition.from, &definition.to);
        Self {
            source: Side { address: source_address, id: None },
            target: Side { address: target_address, id: None },
            databases: identity::databases(&definition.from, &definition.to),
            destination: Some(identity::destination(sink)),
            destination_label: Some(identity::destination_label(sink)),
            slot: identity::short_hash(source["slot"].as_str().unwrap_or_default()),
            has_chosen_name,
            tables: patterns("include"),
            excluded_tables: patterns("exclude"),
            excluded_columns: patterns("exclude-columns"),
            options: keys,
        }
    }

    /// Returns the settings of a mirror that the cluster stores. `started` is the argument of its job, which has the ids
    /// of the databases and the user's own spelling of options, but predates any `alter`.
    pub fn of_stored(mirror: &MirrorInfo, started: Option<Self>) -> Option<Self> {
        let (Some(definition), Some(plan)) = (&mirror.definition, stored_plan(mirror)) else { return started };
        let has_chosen_name = !identity::is_generated(&mirror.name) || mirror.last_change.is_some();
        let stored = Self::new(definition, &plan, has_chosen_name);
        let Some(mut started) = started.filter(|started| started.has_destination_of(&stored)) else {
            return Some(stored);
        };

        let group = |option: &String| option.split('.').next().map(str::to_owned);
        let known: BTreeSet<_> = started.options.iter().map(group).collect();
        started.options.extend(stored.options.into_iter().filter(|option| !known.contains(&group(option))));

        // A script that predates an `alter` must not undo it with only a warning.
        let is_altered = stored.tables != started.tables || stored.excluded_tables != started.excluded_tables;
        Some(Self {
            has_chosen_name: started.has_chosen_name || is_altered,
            tables: stored.tables,
            excluded_tables: stored.excluded_tables,
            excluded_columns: stored.excluded_columns,
            ..started
        })
    }

    pub fn from_arguments(arguments: &[String]) -> Option<Self> {
        serde_json::from_str(arguments.first()?).ok()
    }

    pub fn arguments(&self) -> Result<Vec<String>> {
        Ok(vec![serde_json::to_string(self)?])
    }

    pub fn has_addresses_of(&self, other: &Self) -> bool {
        self.source.address == other.source.address && self.target.address == other.target.address
    }

    pub fn has_destination_of(&self, earlier: &Self) -> bool {
        // A database keeps its id if it is renamed, or if a connection pool gives it another name.
        let is_same_database = self.target.id.is_some() && self.target.id == earlier.target.id;
        is_same_database || earlier.destination.is_none() || self.destination == earlier.destination
    }

    pub fn destination_label(&self) -> &str {
        self.destination_label.as_deref().unwrap_or("its original target")
    }

    /// Names this destination so that the user can tell it from a different one, which may have the same name.
    pub fn destination_unlike(&self, other: &Self) -> String {
        let label = self.destination_label();
        if label == other.destination_label() {
            format!("{label} of another server or warehouse")
        } else {
            label.to_owned()
        }
    }

    /// Returns whether both copy the same tables to the same place.
    pub fn makes_copy_of(&self, other: &Self) -> bool {
        self.tables == other.tables && self.excluded_tables == other.excluded_tables && self.has_destination_of(other)
    }

    /// Returns whether a `--table` of either covers one of the other.
    pub fn shares_tables_with(&self, other: &Self) -> bool {
        self.tables.iter().any(|own| other.tables.iter().any(|its| covers_tables(own, its) || covers_tables(its, own)))
    }

    /// Refuses to resume into another place, which would lack the earlier rows while the old one misses the new changes.
    pub fn check_destination(&self, earlier: &Self, options: &MirrorFlags) -> Result<()> {
        ensure!(
            options.overwrite || self.has_destination_of(earlier),
            "this mirror last wrote to another destination, {}\n\
             Repeat the --to and --sink that it was started with. To move it and copy all tables again, pass --overwrite.",
            earlier.destination_unlike(self)
        );
        Ok(())
    }

    /// Refuses a restart for `flag` that would also change the mirror by accident.
    pub fn check_restart(&self, flag: &str, running: &Self, may_be_elsewhere: bool) -> Result<()> {
        let advice =
            format!("Add {flag} to the command that started the mirror. To change the mirror, use --stop first.");

        ensure!(
            self.has_destination_of(running),
            "the running mirror writes to another destination, {}\n{advice}",
            running.destination_unlike(self)
        );
        ensure!(!may_be_elsewhere, "--from or --to differ from those of the running mirror\n{advice}");
        let has_same_tables = self.tables == running.tables && self.excluded_tables == running.excluded_tables;
        ensure!(
            has_same_tables && self.excluded_columns == running.excluded_columns,
            "--table, --exclude or --exclude-column differ from those of the running mirror\n{advice}"
        );

        let omitted: Vec<&str> = running.options.difference(&self.options).map(String::as_str).collect();
        ensure!(omitted.is_empty(), "the running mirror was started with {}\n{advice}", omitted.join(", "));
        Ok(())
    }

    /// Refuses to copy columns that were excluded, unless the user has included them.
    pub fn check_columns(&self, earlier: &Self, options: &MirrorFlags) -> Result<()> {
        let lifted = earlier.excluded_columns.difference(&self.excluded_columns);
        let unconfirmed: Vec<String> = lifted
            .filter(|pattern| !options.include_column.contains(pattern))
            .map(|pattern| format!("--exclude-column {pattern:?}"))
            .collect();
        if !unconfirmed.is_empty() {
            bail!(
                "this mirror last ran with {}\n\
                 Repeat all options that it was started with. To replace these patterns, or to copy their columns from \
                 now on, pass each one to --include-column.",
                unconfirmed.join(" ")
            );
        }

        // Only the job's state knows which excluded columns were renamed, and --overwrite starts without it.
        if options.overwrite
            && let Some(pattern) =
                earlier.excluded_columns.iter().find(|pattern| !options.include_column.contains(pattern))
        {
            bail!(
                "--overwrite would copy a column that {pattern:?} has excluded, if it or its table was renamed since\n\
                 Use --resync '*', which keeps such columns excluded. Or check that --exclude-column covers the current \
                 names, and add --include-column {pattern:?} to forget the renames. Columns that match --exclude-column \
                 still stay excluded."
            );
        }
        Ok(())
    }

    /// Refuses to copy tables that were left out, unless the user has confirmed that.
    ///
    /// In release 0.4, omitting a flag was the documented way to add tables. A mirror that a script for that release could
    /// have started is therefore not refused, and this returns a warning instead.
    pub fn check_tables(&self, earlier: &Self, options: &MirrorFlags) -> Result<Option<String>> {
        let lifted = earlier.excluded_tables.difference(&self.excluded_tables);
        let mut omitted: Vec<String> = lifted.map(|pattern| format!("--exclude {pattern:?}")).collect();
        if options.selection.table.is_empty() && self.tables.contains("*") && !earlier.tables.contains("*") {
            omitted.extend(earlier.tables.iter().map(|pattern| format!("--table {pattern:?}")));
        }
        if omitted.is_empty() || options.add_tables {
            return Ok(None);
        }

        let omitted = omitted.join(" ");
        let uses_newer_flags = self.has_chosen_name || !earlier.excluded_columns.is_empty();
        ensure!(
            !uses_newer_flags,
            "this mirror last ran with {omitted}\n\
             Repeat all options that it was started with. To copy the other tables from now on, pass --add-tables."
        );
        Ok(Some(format!("this mirror last ran with {omitted}, and will now copy the tables that this left out")))
    }

    /// Returns warnings about the other differences from the earlier job.
    pub fn other_changes(&self, earlier: &Self, options: &MirrorFlags) -> Vec<String> {
        let mut warnings = Vec::new();
        if options.overwrite && !earlier.excluded_tables.is_empty() {
            warnings.push(
                "--overwrite copies excluded tables that were renamed, unless --exclude covers their new names"
                    .to_owned(),
            );
        }
        for option in earlier.options.difference(&self.options) {
            warnings.push(format!("this mirror last ran with {option}, which now has its default value"));
        }
        if self.source.address != earlier.source.address {
            let advice = if options.overwrite { "" } else { ", and this one needs --overwrite" };
            warnings.push(format!(
                "this mirror last ran with another --from. If that was a different database, it keeps its replication \
                 slot{advice}"
            ));
        }

        if !self.has_destination_of(earlier) {
            warnings.push(format!(
                "this mirror moves away from {}, which keeps its data. Another mirror needs --overwrite --sink \
                 take-over=true to replace tables there",
                earlier.destination_unlike(self)
            ));
        } else if self.target.address != earlier.target.address && !options.overwrite {
            warnings.push(
                "this mirror last ran with another --to. If that was a different target, this one needs --overwrite"
                    .to_owned(),
            );
        }
        warnings
    }
}
