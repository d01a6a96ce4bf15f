//! Applies staged parts to tables that each have a state.
//!
//! Changes always name their target table. Its state at that point of the commit decides whether they go to that table,
//! to a snapshot table, or nowhere. If one table fails, the transaction is rolled back and repeated with that table
//! paused, so a paused table never has half of a commit.

use std::collections::{HashMap, HashSet};

use super::applying::{Prepared, Rules};
use super::cascades::Cascades;
use super::options::Rejected;
use super::part::{Part, Step, Stored};
use super::registry::{Registry, State};
use super::table_errors::pause_reason;
use super::triggers::TriggerCheck;
use super::{foreign_keys, repairs, replacing};
use crate::catalog::TableName;
use crate::client::Connection;
use crate::error::{Error, Result};
use crate::types::Kinds;

/// A table, and the last snapshot of it that has begun within the transaction. A failure lasts until the next one.
type Generation = (TableName, Option<TableName>);

pub struct Router {
    registry: Registry,
    /// Why tables have failed in earlier tries of this commit.
    failures: HashMap<Generation, String>,
    /// The states of the tables that this try has met.
    pub states: HashMap<TableName, State>,
    /// The snapshots that have begun in this try, by their targets.
    begun: HashMap<TableName, TableName>,
    /// The tables whose rows this try has changed.
    changed: HashSet<TableName>,
    cascades: Cascades,
    triggers: TriggerCheck,
    has_new_failure: bool,
    /// Whether a deferred constraint has failed an earlier try.
    checks_constraints: bool,
}

impl Router {
    pub fn new(registry: Registry) -> Self {
        Self {
            registry,
            failures: HashMap::new(),
            states: HashMap::new(),
            begun: HashMap::new(),
            changed: HashSet::new(),
            cascades: Cascades::default(),
            triggers: TriggerCheck::default(),
            has_new_failure: false,
            checks_constraints: false,
        }
    }

    /// Prepares a try whose transaction has just begun.
    pub async fn begin(&mut self, connection: &mut Connection, rejected: Rejected) -> Result<()> {
        // Skipping a row rolls back and repeats others, which the server then counts twice.
        if rejected == Rejected::Fail {
            self.triggers = TriggerCheck::start(connection, &self.registry).await?;
        }
        foreign_keys::bypass(connection, &self.registry).await
    }

    /// Forgets a try that was rolled back. Returns whether the next one finds or pauses the table that made it fail.
    pub fn roll_back(&mut self) -> bool {
        self.states.clear();
        self.begun.clear();
        self.changed.clear();
        self.cascades = Cascades::default();
        std::mem::take(&mut self.has_new_failure)
    }

    pub async fn apply(
        &mut self,
        connection: &mut Connection,
        kinds: &mut Kinds,
        stored: Stored<Part<'_>>,
        rules: Rules<'_>,
    ) -> Result<()> {
        match stored {
            Stored::V1(part) => self.apply_changes(connection, kinds, part, rules).await,
            Stored::Steps(steps) => {
                self.load(connection, steps.iter().map(|(name, _)| name.clone()).collect()).await?;
                for (name, step) in steps {
                    self.apply_step(connection, kinds, &name, step, rules).await?;
                }
                Ok(())
            }
        }
    }

    async fn load(&mut self, connection: &mut Connection, mut names: Vec<TableName>) -> Result<()> {
        names.retain(|name| !self.states.contains_key(name));
        if names.is_empty() {
            return Ok(());
        }

        for (name, state) in self.registry.states(connection, &names).await? {
            self.states.insert(name.clone(), state);
            self.pause_if_failed(connection, &name).await?;
        }
        Ok(())
    }

    /// Returns the table that takes a target's changes now.
    fn destination(&self, name: &TableName) -> Option<TableName> {
        match self.states.get(name)? {
            State::Streaming => Some(name.clone()),
            State::Snapshotting(snapshot) => Some(snapshot.clone()),
            State::Paused(_) => None,
        }
    }

    async fn apply_changes(
        &mut self,
        connection: &mut Connection,
        kinds: &mut Kinds,
        mut part: Part<'_>,
        rules: Rules<'_>,
    ) -> Result<()> {
        self.load(connection, part.statements.iter().map(|statement| statement.table.clone()).collect()).await?;
        let targets = part.redirect(|name| self.destination(name));
        self.changed.extend(targets.iter().cloned());

        let apply = async {
            let mut prepared = Prepared::new(connection, kinds, &part).await?;
            prepared.targets.clone_from(&targets);
            self.cascades.apply(&mut prepared, kinds, rules).await?;
            self.triggers.add(&mut prepared).await
        };
        let applied = apply.await;
        if let Err(Error::InStatement(position, error)) = &applied {
            self.note_error(&targets[*position], error);
        }
        applied
    }

    async fn apply_step(
        &mut self,
        connection: &mut Connection,
        kinds: &mut Kinds,
        name: &TableName,
        step: Step,
        rules: Rules<'_>,
    ) -> Result<()> {
        match (step, self.destination(name)) {
            (Step::BeginSnapshot(snapshot), _) => {
                self.begun.insert(name.clone(), snapshot.clone());
                self.set_state(connection, name, State::Snapshotting(snapshot)).await?;
                self.pause_if_failed(connection, name).await
            }
            (Step::Pause(reason), Some(_)) if self.changed.contains(name) => {
                self.note_failure(name, reason.clone());
                Err(Error::unusable(reason, "take a new snapshot of the table"))
            }
            (Step::Pause(reason), _) => self.set_state(connection, name, State::Paused(reason)).await,
            (_, None) => Ok(()),
            (Step::EndSnapshot, Some(snapshot)) => {
                self.registry.check_snapshot(&snapshot).inspect_err(|error| self.note_error(name, error))?;
                let published = replacing::publish(connection, kinds, &snapshot, name, rules.mirrored).await;
                let published = published.map_err(|error| repairs::explain(name, error));
                published.inspect_err(|error| self.note_error(name, error))?;
                self.cascades.forget(name);
                self.triggers.restart(connection, &self.registry, name).await?;
                self.set_state(connection, name, State::Streaming).await
            }
            (step @ (Step::Fill { .. } | Step::DropDefault { .. }), Some(table)) => {
                let rewrites_rows = matches!(step, Step::Fill { .. });
                let changed = replacing::change_column(connection, kinds, &table, step).await;
                changed.inspect_err(|error| self.note_error(name, error))?;
                if rewrites_rows {
                    self.triggers.restart(connection, &self.registry, &table).await?;
                }
                Ok(())
            }
        }
    }

    pub async fn commit(&mut self, connection: &mut Connection) -> Result<()> {
        self.check_cascades()?;
        if self.checks_constraints {
            self.check_constraints(connection).await?;
        }
        if self.triggers.is_needed() {
            self.run_deferred(connection, "SET CONSTRAINTS ALL IMMEDIATE").await?;
            self.check_triggers(connection).await?;
        }
        self.run_deferred(connection, "COMMIT").await
    }

    /// Runs a statement that fires deferred constraints and triggers. If one fails, the next try finds out whose it is.
    async fn run_deferred(&mut self, connection: &mut Connection, sql: &str) -> Result<()> {
        let result = connection.execute(sql).await;
        if !self.checks_constraints && result.as_ref().is_err_and(|error| pause_reason(error).is_some()) {
            self.checks_constraints = true;
            self.has_new_failure = true;
        }
        result.map(drop)
    }

    fn check_cascades(&mut self) -> Result<()> {
        for (name, state) in &self.states {
            if matches!(state, State::Snapshotting(_)) {
                self.cascades.forget(name);
            }
        }

        let Some((name, error)) = self.cascades.find_loss() else { return Ok(()) };
        if !self.failures.contains_key(&(name.clone(), None)) {
            // First suspect the deletes from before a snapshot that has begun in this try.
            self.begun.remove(&name);
        }
        self.note_error(&name, &error);
        Err(error)
    }

    /// Pauses the tables that triggers have made differ from the source.
    async fn check_triggers(&mut self, connection: &mut Connection) -> Result<()> {
        let suspects = self.triggers.suspects(connection, &self.registry).await?;
        self.load(connection, suspects.iter().map(|(name, _)| name.clone()).collect()).await?;

        for (name, counts) in suspects {
            if self.states.get(&name) == Some(&State::Streaming) {
                let cascaded = self.cascades.deleted_counts.get(&name).copied().unwrap_or(0);
                let examined = self.triggers.examine(connection, &name, counts, cascaded).await;
                examined.inspect_err(|error| self.note_error(&name, error))?;
            }
        }
        Ok(())
    }

    /// Checks deferred constraints one by one. A foreign key first pauses its own table, and then the one that it refers to.
    async fn check_constraints(&mut self, connection: &mut Connection) -> Result<()> {
        const DEFERRABLE: &str = "\
            SELECT DISTINCT tgrelid <> conrelid, nspname, relname, \
                format('SET CONSTRAINTS %s.%I IMMEDIATE', connamespace::regnamespace, conname) \
            FROM pg_trigger JOIN pg_constraint k ON k.oid = tgconstraint \
                JOIN pg_class c ON c.oid = coalesce(pg_partition_root(tgrelid), tgrelid) \
                JOIN pg_namespace n ON n.oid = relnamespace \
            WHERE condeferrable ORDER BY 1, 2, 3";

        for row in connection.query(DEFERRABLE, &[]).await? {
            let name = TableName { schema: row.get(1)?, table: row.get(2)? };
            let suspect = if self.states.get(&name) == Some(&State::Streaming) {
                self.generation(&name)
            } else if self.begun.contains_key(&name) {
                // Only the changes from before its snapshot have reached the table.
                (name, None)
            } else {
                continue;
            };

            if !self.failures.contains_key(&suspect)
                && let Err(error) = connection.execute(&row.get::<String>(3)?).await
            {
                if let Some(reason) = pause_reason(&error) {
                    self.failures.insert(suspect, reason);
                    self.has_new_failure = true;
                }
                return Err(error);
            }
        }
        Ok(())
    }

    async fn set_state(&mut self, connection: &mut Connection, name: &TableName, state: State) -> Result<()> {
        let state = self.registry.store(connection, name, state).await?;
        if let Some(State::Snapshotting(ended)) = self.states.insert(name.clone(), state) {
            self.registry.drop_snapshot(connection, &ended).await?;
        }
        Ok(())
    }

    fn generation(&self, name: &TableName) -> Generation {
        (name.clone(), self.begun.get(name).cloned())
    }

    fn note_error(&mut self, name: &TableName, error: &Error) {
        if let Some(reason) = pause_reason(error) {
            self.note_failure(name, reason);
        }
    }

    fn note_failure(&mut self, name: &TableName, reason: String) {
        self.has_new_failure = self.failures.insert(self.generation(name), reason).is_none();
    }

    async fn pause_if_failed(&mut self, connection: &mut Connection, name: &TableName) -> Result<()> {
        let Some(reason) = self.failures.get(&self.generation(name)).cloned() else { return Ok(()) };

        // Parts of release 0.4 are committed before their tables are claimed. Such a table must not count as refused.
        self.registry.adopt(connection, name).await?;
        self.set_state(connection, name, State::Paused(reason)).await
    }
}
