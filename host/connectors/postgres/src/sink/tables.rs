//! The state of each table as of the sink's latest input, which is ahead of the committed state in `registry.rs`.
//!
//! A change of state becomes a [`Step`], which is staged in order with the rows. A table counts as snapshotting until the
//! end of its snapshot is committed, because until then only the snapshot table has the columns of the incoming rows.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::change_events::{COPY_AGAIN, Description, SnapshotPhase};
use millrace_connector_api::{SinkContext, TableState, TableStatus, TaskLog};
use tokio::time::Instant;

use super::mirroring;
use super::options::Options;
use super::part::Step;
use super::registry::{Registry, State, TAKEN_OVER};
use super::table_errors::pause_reason;
use crate::catalog::{Table, TableName};
use crate::client::{Connection, number_array};
use crate::error::{Error, Result};
use crate::types::Kinds;

/// Maximum number of tables in one attempt, including those that the source has dropped meanwhile.
const TABLES_MAX: usize = 100_000;

/// Time between two checks that the target still has the streaming tables, including those without changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub struct Tables {
    pub registry: Registry,
    log: Arc<dyn TaskLog>,
    states: HashMap<TableName, State>,
    /// The tables whose rows are not this sink's, including those for which that is not committed yet.
    refused: HashSet<TableName>,
    /// The id of each streaming table at its first check.
    ids: HashMap<TableName, u32>,
    check_due: Instant,
    /// The steps that are not staged yet.
    steps: Vec<(TableName, Step)>,
    /// For each table, the number of the last uncommitted part that begins a snapshot or pauses it.
    deciding_parts: HashMap<TableName, u64>,
    /// The number of the last uncommitted part that changes what readers see by a step.
    publishing_part: Option<u64>,
    /// How the names of this attempt's snapshot tables begin.
    snapshot_prefix: String,
    snapshots_begun: u64,
    /// Whether no checkpoint has output of the job yet. A refused table then fails it, as the target is probably wrong.
    pub is_first_start: bool,
}

impl Tables {
    pub fn new(registry: Registry, context: &SinkContext) -> Self {
        // A random number keeps the snapshot tables of all attempts, jobs and clusters apart.
        let writer = RandomState::new().hash_one(context.attempt);
        Self {
            snapshot_prefix: format!("{}{writer:016x}_", registry.snapshot_prefix()),
            registry,
            log: Arc::clone(&context.log),
            states: HashMap::new(),
            refused: HashSet::new(),
            ids: HashMap::new(),
            check_due: Instant::now(),
            steps: Vec::new(),
            deciding_parts: HashMap::new(),
            publishing_part: None,
            snapshots_begun: 0,
            is_first_start: context.restored.is_none(),
        }
    }

    pub fn state(&self, name: &TableName) -> &State {
        self.states.get(name).unwrap_or(&State::Streaming)
    }

    /// Returns the table whose columns a target's next rows have.
    pub fn destination(&self, name: &TableName) -> TableName {
        match self.state(name) {
            State::Snapshotting(snapshot) => snapshot.clone(),
            State::Streaming | State::Paused(_) => name.clone(),
        }
    }

    /// Returns whether a snapshot is under way, and no staged part ends one.
    pub fn is_loading(&self) -> bool {
        self.publishing_part.is_none() && self.states.values().any(|state| matches!(state, State::Snapshotting(_)))
    }

    pub fn has_steps(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Takes the steps for the part with this number.
    pub fn take_steps(&mut self, part: u64) -> Vec<(TableName, Step)> {
        for (name, step) in &self.steps {
            if step.decides_state() {
                self.deciding_parts.insert(name.clone(), part);
            } else {
                self.publishing_part = Some(part);
            }
        }
        std::mem::take(&mut self.steps)
    }

    /// Adopts the states after a commit of the parts before `end`, unless later input has overruled them.
    pub fn note_commit(&mut self, end: u64, states: HashMap<TableName, State>) {
        self.deciding_parts.retain(|_, part| *part >= end);
        self.publishing_part.take_if(|part| *part < end);

        for (name, state) in states {
            let has_new_step = self.steps.iter().any(|(table, step)| *table == name && step.decides_state());
            if !has_new_step && !self.deciding_parts.contains_key(&name) {
                self.set_state(name, state);
            }
        }
    }

    fn set_state(&mut self, name: TableName, state: State) {
        if *self.state(&name) != state {
            let status = match &state {
                State::Streaming => None,
                State::Snapshotting(_) => Some(TableStatus { state: TableState::Snapshotting, detail: String::new() }),
                State::Paused(reason) => {
                    self.log.warn(&format!("the table {name} is paused: {reason}"));
                    Some(TableStatus { state: TableState::Paused, detail: reason.clone() })
                }
            };
            self.log.table_status(&name.to_string(), status);
        }

        if state != State::Streaming {
            self.ids.remove(&name);
        } else if !self.ids.contains_key(&name) {
            self.check_due = Instant::now();
        }
        self.states.insert(name, state);
    }

    pub fn is_check_due(&self) -> bool {
        self.check_due <= Instant::now()
    }

    /// Pauses the streaming tables that were dropped, replaced or taken over.
    pub async fn check_copies(&mut self, connection: &mut Connection) -> Result<()> {
        for (name, is_owned, id) in self.registry.copies(connection).await? {
            if self.states.get(&name) != Some(&State::Streaming) {
                continue;
            }

            let error = match id {
                _ if !is_owned => Error::unusable(TAKEN_OVER, "exclude the table from one of the mirrors"),
                None => Error::unusable(format!("the target table {name} was dropped or renamed"), COPY_AGAIN),
                Some(id) => {
                    let first_id = *self.ids.entry(name.clone()).or_insert(id);
                    if id == first_id {
                        continue;
                    }
                    Error::unusable(format!("the target table {name} was replaced by another table"), COPY_AGAIN)
                }
            };
            self.pause(&name, error)?;
        }

        self.check_due = Instant::now() + CHECK_INTERVAL;
        Ok(())
    }

    /// Pauses a table, or returns the error if it concerns the whole database.
    pub fn pause(&mut self, name: &TableName, error: Error) -> Result<()> {
        let reason = pause_reason(&error).ok_or(error)?;
        self.steps.push((name.clone(), Step::Pause(reason.clone())));
        self.set_state(name.clone(), State::Paused(reason));
        Ok(())
    }

    pub fn end_snapshot(&mut self, name: TableName) {
        self.steps.push((name, Step::EndSnapshot));
    }

    /// Drops the snapshot tables of earlier attempts that no checkpoint refers to.
    pub async fn drop_leftovers(&self, connection: &mut Connection) -> Result<()> {
        self.registry.drop_leftovers(connection, Some(&self.snapshot_prefix)).await
    }

    /// Follows the descriptions of different tables. Only those that need a change cost round trips of their own.
    pub async fn describe(
        &mut self,
        connection: &mut Connection,
        kinds: &mut Kinds,
        described: Vec<(TableName, Description)>,
        options: &Options,
    ) -> Result<()> {
        let names: Vec<TableName> = described.iter().map(|(name, _)| name.clone()).collect();
        self.restore_states(connection, &described).await?;
        self.refused.extend(self.registry.refused(connection).await?);
        let owners = self.registry.other_owners(connection, &names).await?;

        let examined = described.iter().map(|(name, description)| match description.snapshot {
            SnapshotPhase::Begins => name.clone(),
            SnapshotPhase::Continues | SnapshotPhase::None => self.destination(name),
        });
        let tables = Table::find_all(connection, kinds, &examined.collect::<Vec<_>>()).await?;
        self.warn_about_triggers(connection, &tables).await?;

        let mut owned = Vec::new();
        for ((name, mut description), table) in described.into_iter().zip(tables) {
            let begins = description.snapshot == SnapshotPhase::Begins;
            if !begins && matches!(self.state(&name), State::Paused(_)) {
                continue;
            }

            // The source does not know of a refusal, so its next snapshot would replace someone else's rows.
            let takes_over = begins && options.take_over;
            description.first |= begins && !takes_over && self.refused.contains(&name);

            let followed = match owners.get(&name) {
                Some(owner) if !takes_over => Err(owned_by_another(&name, owner)),
                _ if begins => self.begin_snapshot(connection, &name, table.as_ref(), &description).await,
                _ => self.follow(connection, &name, table, &description, options).await,
            };
            if let Err(error) = followed {
                if self.is_first_start {
                    return Err(error);
                }
                self.pause(&name, error)?;
                if description.first || owners.contains_key(&name) {
                    self.refused.insert(name);
                    continue;
                }
            }

            self.refused.remove(&name);
            owned.push(name);
        }
        self.registry.claim(connection, &owned).await
    }

    /// A trigger may be meant for the copy, or may have come with a dump of the source's schema. Only the user knows.
    async fn warn_about_triggers(&self, connection: &mut Connection, tables: &[Option<Table>]) -> Result<()> {
        const TRIGGERS: &str = "\
            SELECT tgrelid::regclass, quote_ident(tgname) FROM pg_trigger \
            WHERE coalesce(pg_partition_root(tgrelid), tgrelid) = ANY ($1::oid[]) AND NOT tgisinternal \
                AND tgenabled = 'O' AND current_setting('session_replication_role') <> 'replica'";

        let oids = number_array(tables.iter().flatten().map(|table| table.oid));
        for row in connection.query(TRIGGERS, &[&oids]).await? {
            let table: String = row.get(0)?;
            let trigger: String = row.get(1)?;
            self.log.warn(&format!(
                "a trigger of the target can make the copy differ from the source. If the source has it too, run ALTER \
                 TABLE {table} DISABLE TRIGGER {trigger} in the target, and resync the tables that it has changed"
            ));
        }
        Ok(())
    }

    /// Loads the committed states of the tables that this attempt meets for the first time.
    async fn restore_states(
        &mut self,
        connection: &mut Connection,
        described: &[(TableName, Description)],
    ) -> Result<()> {
        let phases: HashMap<&TableName, SnapshotPhase> = described
            .iter()
            .filter(|(name, description)| {
                description.snapshot != SnapshotPhase::Begins && !self.states.contains_key(name)
            })
            .map(|(name, description)| (name, description.snapshot))
            .collect();
        if phases.is_empty() {
            return Ok(());
        }

        let names: Vec<TableName> = phases.keys().copied().cloned().collect();
        for (name, state) in self.registry.states(connection, &names).await? {
            match (phases.get(&name), state) {
                (Some(SnapshotPhase::Continues), State::Streaming)
                | (Some(SnapshotPhase::None), State::Snapshotting(_)) => {
                    let message = format!("the restored checkpoint and the target disagree about a snapshot of {name}");
                    self.pause(&name, Error::unusable(message, COPY_AGAIN))?;
                }
                (_, state) => self.set_state(name, state),
            }
        }
        Ok(())
    }

    async fn begin_snapshot(
        &mut self,
        connection: &mut Connection,
        name: &TableName,
        target: Option<&Table>,
        description: &Description,
    ) -> Result<()> {
        // A snapshot table that will become the target has to get the default privileges of the target's schema.
        let schema = if target.is_some() { &self.registry.schema } else { &name.schema };
        self.snapshots_begun += 1;
        let snapshot =
            TableName { schema: schema.clone(), table: format!("{}{}", self.snapshot_prefix, self.snapshots_begun) };
        mirroring::create_snapshot_table(connection, &snapshot, target, description).await?;

        self.steps.push((name.clone(), Step::BeginSnapshot(snapshot.clone())));
        self.set_state(name.clone(), State::Snapshotting(snapshot));
        Ok(())
    }

    async fn follow(
        &mut self,
        connection: &mut Connection,
        name: &TableName,
        table: Option<Table>,
        description: &Description,
        options: &Options,
    ) -> Result<()> {
        if table.is_none() && self.destination(name) != *name {
            return Err(Error::unusable(format!("the unfinished snapshot of {name} was dropped"), COPY_AGAIN));
        }
        mirroring::follow(connection, name, table.as_ref(), description, options).await?;

        let Some(table) = table else { return Ok(()) };
        self.steps.extend(mirroring::fill_steps(connection, name, &table, description).await?);
        Ok(())
    }
}

pub fn check_table_count(count: usize) -> Result<()> {
    if count >= TABLES_MAX {
        let message = format!("the sink has seen {TABLES_MAX} tables since it started");
        return Err(Error::unusable(message, "exclude short-lived tables"));
    }
    Ok(())
}

fn owned_by_another(name: &TableName, owner: &str) -> Error {
    Error::unusable(
        format!("the target table {name} belongs to the mirror {owner:?}"),
        "if you meant that mirror, use its name. If it was removed or should no longer write here, replace \
         the table's rows with --overwrite --sink take-over=true. Otherwise exclude the table",
    )
}
