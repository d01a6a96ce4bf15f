//! The task that reads the server from an offset on: it prepares the slot, copies the tables, and follows their changes.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use millrace_connector_api::SourceContext;

use super::changes::Changes;
use super::chunks::Chunks;
use super::describing::Describer;
use super::discovery::{self, Match};
use super::events::Operation;
use super::identity::is_publishable;
use super::lsn::Lsn;
use super::monitor::{Gauges, no_longer_published};
use super::offset::{Log, Offset, Progress, START_ANEW, Storage};
use super::options::{OnGap, Options, SnapshotMode};
use super::requirements::{self, Candidate, Obstacle};
use super::retracting::Retracting;
use super::shapes::Reshaped;
use super::source_table::{self, Selection, SourceTable};
use super::status::Status;
use super::{copying, files, locks, owned, publication, shapes, slot};
use crate::catalog::Table;
use crate::client::{Connection, Mode, Session};
use crate::error::{Error, Result};

/// How often a snapshot without a stream gives way to other statements before it fails.
const GIVE_WAY_TRIES_MAX: u32 = 100;

pub struct Reading {
    pub options: Options,
    pub context: SourceContext,
    pub status: Status,
    pub gauges: Arc<Gauges>,
}

impl Reading {
    pub async fn run(self: Arc<Self>, offset: Offset, mut chunks: Chunks) {
        let mut is_interrupted = self.context.attempt > 0 || !offset.snapshots.is_empty();
        let mut next = Some(offset);
        while let Some(offset) = next {
            next = match Box::pin(self.read(offset, std::mem::take(&mut is_interrupted), &mut chunks)).await {
                Ok(next) => next,
                Err(error) => return chunks.fail(error.at(&self.options.url)).await,
            };
        }
    }

    pub fn session(&self) -> Session {
        Session::new(self.options.database(), self.context.policy.clone())
    }

    pub async fn connect(&self, mode: Mode) -> Result<Connection> {
        self.options.database().connect(&self.context.policy, mode).await
    }

    /// Checks that this job can go on from an offset.
    pub fn check(&self, offset: &Offset) -> Result<()> {
        offset.check_options(&self.options)?;
        if (self.options.gaps == OnGap::Copy || self.options.discovers())
            && !self.context.checkpointed
            && self.options.snapshot == SnapshotMode::Initial
        {
            // Its slot ends with the connection.
            let message = "a job without checkpoints cannot copy a table again";
            return Err(Error::needs_checkpoints(message));
        }
        if offset.log.is_some() && !self.context.checkpointed {
            // It would confirm what it reads, and so ruin the savepoint.
            let message = "a job without checkpoints cannot resume from a position in a replication slot";
            return Err(Error::needs_checkpoints(message));
        }
        Ok(())
    }

    async fn copy_giving_way(&self, offset: &mut Offset, chunks: &mut Chunks) -> Result<()> {
        let mut watcher = self.session();
        for _ in 0..GIVE_WAY_TRIES_MAX {
            let mut connection = self.connect(Mode::Sql).await?;
            let (names, _) = self.find_names(&mut connection, offset).await?;
            let backend = connection.backend().await?;
            let copy = Box::pin(self.copy(&mut connection, &names, offset, false, chunks));
            if locks::giving_way(&mut watcher, &backend, copy).await?.is_some() {
                return chunks.send(offset, true).await;
            }
            chunks.discard();
        }

        let message = format!("the snapshot has given way to other statements {GIVE_WAY_TRIES_MAX} times");
        Err(Error::unusable(message, "try again when its tables are not being altered"))
    }

    /// Returns the offset to go on from, if the tables have to be found or copied again.
    async fn read(&self, mut offset: Offset, is_interrupted: bool, chunks: &mut Chunks) -> Result<Option<Offset>> {
        self.check(&offset)?;
        if self.options.snapshot == SnapshotMode::InitialOnly && self.options.table_states {
            return self.copy_giving_way(&mut offset, chunks).await.map(|()| None);
        }

        let mut connection = self.connect(Mode::Sql).await?;
        let (names, mut matches) = self.find_names(&mut connection, &mut offset).await?;
        if self.options.snapshot == SnapshotMode::InitialOnly {
            self.copy(&mut connection, &names, &mut offset, false, chunks).await?;
            return chunks.send(&offset, true).await.map(|()| None);
        }
        let mut replication = self.connect(Mode::Replication).await?;
        let log = self.open_log(&mut connection, &mut replication, &names, &offset).await?;
        if self.options.discovers() {
            // The source has just published some of them.
            for now in discovery::matching(&mut connection, &self.options, &log.publication).await? {
                if let Some(known) = matches.iter_mut().find(|known| known.oid == now.oid) {
                    known.is_published = now.is_published;
                    known.fingerprint = now.fingerprint;
                }
            }
        }
        offset.log = Some(log.clone());
        let retracts = is_interrupted && self.context.has_at_least_once_sink && self.context.checkpointed;
        self.status.is_streaming.store(false, Ordering::Relaxed);
        // Until the tables are looked up, the gauge must not say that all are copied.
        self.gauges.tables_to_copy.store(names.len() as i64, Ordering::Relaxed);
        // The snapshot may take hours, in which the slot keeps all of the log.
        let tables = tokio::select! {
            tables = self.copy(&mut connection, &names, &mut offset, retracts, chunks) => tables?,
            Err(error) = self.gauges.watch(self.session(), &log, &[], &*self.context.log) => return Err(error),
        };

        let timeout = slot::start(&mut replication, &log).await?;
        // Only now is it certain that nobody else moves the slot.
        slot::check(&mut connection, &log).await?;
        drop(connection);
        self.status.is_streaming.store(true, Ordering::Relaxed);
        let (input, output) = replication.into_parts();
        // With patterns, the stream's own probes notice this, and tables may go.
        let published = if self.options.discovers() { Vec::new() } else { offset.tables.clone() };
        let reports = (&*self.context.log, &*self.gauges);
        let changes = Changes::new(&self.options, reports, self.session(), (&tables, &matches), offset, chunks);
        tokio::select! {
            // The stream has the server's reason for closing the connection.
            biased;
            ended = changes.run(input, &self.status) => ended.map(Some),
            ended = self.status.send(output, timeout) => ended.map(|()| None),
            ended = self.gauges.watch(self.session(), &log, &published, &*self.context.log) => ended.map(|()| None),
        }
    }

    pub fn slot_name(&self) -> String {
        // Without checkpoints nothing can go on from the slot, so it ends with the connection.
        match &self.options.slot {
            Some(named) if self.context.checkpointed => named.clone(),
            _ => format!("millrace_{}_{}", self.context.job, self.context.node),
        }
    }

    /// Returns the names of the tables to read. With patterns, also returns all that match, and forgets the tables that have gone.
    async fn find_names(&self, connection: &mut Connection, offset: &mut Offset) -> Result<(Vec<String>, Vec<Match>)> {
        let Self { options, context: SourceContext { log, .. }, .. } = self;
        if !options.discovers() {
            return Ok((options.tables.clone(), Vec::new()));
        }
        let publication =
            offset.log.as_ref().map(|log| log.publication.clone()).or_else(|| options.publication.clone());
        let publication = publication.unwrap_or_else(|| self.slot_name());
        let candidates = requirements::survey(connection, options, &publication).await?.candidates;
        let matches: Vec<Match> = candidates.iter().map(|candidate| candidate.found.clone()).collect();
        let is_same = |table: &Match, known: &Progress| table.oid == known.oid && table.name == known.name;
        for gone in
            offset.tables.extract_if(.., |known| !matches.iter().any(|table| is_same(table, known))).collect::<Vec<_>>()
        {
            log.warn(&format!(
                "the table {} was dropped, renamed or excluded; its target table is left unchanged",
                gone.name
            ));
            offset.note_stale(&gone.name);
        }
        let mut names = Vec::new();
        for Candidate { found, obstacle, .. } in &candidates {
            if matches!(obstacle, Some(Obstacle::NoColumns)) && offset.knows_name(&found.name) {
                offset.tables.retain(|known| !is_same(found, known));
                offset.note_stale(&found.name);
            }

            let is_known = offset.tables.iter().any(|known| is_same(found, known));
            if let Some(obstacle) = obstacle {
                let consequence = if is_known { "needs attention" } else { "is left out for now" };
                log.warn(&format!("the table {} {consequence}: {}", found.name, obstacle.explain()));
            }
            if is_known || obstacle.is_none() {
                names.push(found.name.quoted());
            }
        }
        self.gauges.tables_left_out.store((matches.len() - names.len()) as i64, Ordering::Relaxed);
        Ok((names, matches))
    }

    /// Publishes the tables. Then checks the offset's slot, or opens a slot if this is the start.
    pub async fn open_log(
        &self,
        connection: &mut Connection,
        replication: &mut Connection,
        names: &[String],
        offset: &Offset,
    ) -> Result<Log> {
        let Self { options, context, .. } = self;
        let tables = source_table::find(connection, names, options).await?;
        let is_new =
            |table: &&Table| offset.tables.iter().all(|known| known.name != table.name && known.oid != table.oid);
        let new: Vec<&Table> = tables.iter().filter(is_new).collect();
        let slot = self.slot_name();
        let publication = match &offset.log {
            Some(log) => log.publication.clone(),
            None => {
                owned::prepare(connection, options).await?.unwrap_or_else(|| publication::name(options, &tables, &slot))
            }
        };
        if !new.is_empty() || offset.log.is_none() {
            // With patterns, each new table was checked by itself, and cannot stop the others.
            if !options.discovers() {
                publication::check(connection, options, &tables).await?;
            }
            // It has to be older than the slot: the server looks it up as it was at the time of each change.
            if options.publication.is_none() {
                let reading_slot = offset.log.as_ref().map_or(&slot, |log| &log.slot);
                publication::publish(connection, &publication, &new, reading_slot, options.timeout.0).await?;
            }
        }
        if let Some(log) = &offset.log {
            let timeline = slot::check_history(replication, log, &offset.snapshots).await?;
            slot::check(connection, log).await?;
            return Ok(Log { timeline, ..log.clone() });
        }
        context.log.line(&format!("opening the replication slot \"{slot}\", which waits for running transactions"));
        let was_there = slot::exists(connection, &slot).await?;
        let mut lsn = slot::open(replication, connection, &slot, !context.checkpointed).await?;
        if options.snapshot == SnapshotMode::Initial {
            // A slot that existed may be older than the publication. The snapshot has all changes so far.
            if was_there || !options.table_states {
                copying::await_running_transactions(connection, options.timeout.0).await?;
            }
            // The sink may have kept rows of an attempt that failed before its first checkpoint.
            let needs_deletes = options.keep_deletes && context.has_at_least_once_sink && context.attempt > 0;
            if !needs_deletes {
                lsn = lsn.max(connection.query_one("SELECT pg_current_wal_flush_lsn()", &[]).await?.get(0)?);
            }
            if context.has_at_least_once_sink && context.checkpointed && context.attempt == 0 {
                // A later attempt reads the slot from its position on.
                connection.query("SELECT pg_replication_slot_advance($1, $2)", &[&slot, &lsn.to_string()]).await?;
            }
        } else if was_there && options.publication.is_some() && options.gaps == OnGap::Fail {
            publication::check_older_than_slot(connection, &publication, &slot, &tables).await?;
        }
        let (system, timeline, _) = slot::identify(replication).await?;
        Ok(Log { system, timeline, slot, publication, lsn, changes: 0 })
    }

    /// Copies the tables that have not been copied. Leaves their progress in the offset in the order of the result.
    async fn copy(
        &self,
        connection: &mut Connection,
        names: &[String],
        offset: &mut Offset,
        retracts: bool,
        chunks: &mut Chunks,
    ) -> Result<Vec<SourceTable>> {
        let mut tables = self.describe(connection, names, offset).await?;
        let uncopied = || tables.iter().zip(&offset.tables).filter(|(_, progress)| !progress.is_copied);
        self.gauges.tables_to_copy.store(uncopied().count() as i64, Ordering::Relaxed);
        if uncopied().next().is_none() {
            self.emit_descriptions(connection, &tables, offset, chunks).await?;
            chunks.send(offset, false).await?;
            return Ok(tables);
        }
        if offset.log.is_some() && uncopied().any(|(_, progress)| progress.ranges.is_empty()) {
            copying::await_running_transactions(connection, self.options.timeout.0).await?;
        }
        let uncopied: Vec<&Table> = uncopied().map(|(table, _)| &table.table).collect();
        self.gauges.rows_copied.store(0, Ordering::Relaxed);
        self.gauges.rows_to_copy.store(copying::estimate(connection, &uncopied).await?, Ordering::Relaxed);
        let snapshot = copying::begin(connection, &uncopied).await?;
        if offset.log.is_some() {
            copying::await_flush(self.session().connection().await?, snapshot.lsn, self.options.timeout.0).await?;
        }
        let end = snapshot.lsn;
        offset.snapshots.push(snapshot);
        // Columns may have changed before the tables were locked.
        tables = self.describe(connection, names, offset).await?;
        if offset.log.is_some() {
            self.note_storage(connection, &tables, offset).await?;
        }
        self.emit_descriptions(connection, &tables, offset, chunks).await?;
        if let Some(log) = offset.log.as_ref().filter(|_| retracts) {
            let retracting = Retracting {
                options: &self.options,
                log: &*self.context.log,
                session: self.session(),
                tables: &tables,
                offset,
                chunks,
            };
            self.retract(retracting, log, end).await?;
        }
        copying::copy(connection, &self.options, &tables, offset, chunks, (&*self.context.log, &self.gauges)).await?;
        Ok(tables)
    }

    /// Describes all tables to the sink, and empties the copies that their snapshots replace.
    async fn emit_descriptions(
        &self,
        connection: &mut Connection,
        tables: &[SourceTable],
        offset: &mut Offset,
        chunks: &mut Chunks,
    ) -> Result<()> {
        let Offset { tables: progress, stale, .. } = &mut *offset;
        stale.retain(|name| !progress.iter().any(|table| table.name == *name && table.is_copied));
        let mut shapes = Vec::new();
        if self.options.describe && self.options.gaps == OnGap::Copy {
            shapes = shapes::find(connection, tables, offset, &self.options).await?;
        }
        for (at, (table, progress)) in tables.iter().zip(&offset.tables).enumerate() {
            // The stream will have such a table copied again. Its user may have dropped a copy that did not fit any more.
            let is_altered =
                matches!(shapes.get(at), Some(Some((_, Some(Reshaped::Altered(_) | Reshaped::Revalued(_))))));
            let begins = !progress.is_copied && progress.ranges.is_empty();
            let truncates = begins && (self.options.truncate_first || offset.stale.contains(&progress.name));
            if let Some(mut description) = table.description.clone() {
                description.first = begins && !truncates;
                description.continues &= !begins && !is_altered;
                for column in description.columns.iter_mut().take(table.leading_columns(progress.columns)) {
                    column.continues = description.continues;
                }
                chunks.push_description(&self.options, &progress.name, &description)?;

                if let Some(warning) = table.missing_columns_warning() {
                    self.context.log.warn(&format!("{}: {warning}", progress.name));
                }
            }
            if truncates {
                let lsn = offset.log.as_ref().map(|log| log.lsn).unwrap_or_default();
                chunks.push_marker(&self.options, &progress.name, Operation::Truncate, lsn)?;
            }
            if chunks.is_full() {
                chunks.send(offset, false).await?;
            }
        }
        Ok(())
    }

    /// Notes how the tables are stored whose copy begins with the connection's snapshot.
    async fn note_storage(
        &self,
        connection: &mut Connection,
        tables: &[SourceTable],
        offset: &mut Offset,
    ) -> Result<()> {
        let shapes = shapes::find(connection, tables, offset, &self.options).await?;
        let mut beginning = Vec::new();
        for (progress, shape) in offset.tables.iter_mut().zip(shapes) {
            if !progress.is_copied && progress.ranges.is_empty() {
                progress.shape = shape.map(|(shape, _)| shape);
                beginning.push(progress);
            }
        }

        let oids = beginning.iter().map(|progress| progress.oid).collect();
        let mut storages = files::find(connection, oids).await?;
        files::note_rows(connection, &mut storages).await?;
        for (progress, storage) in beginning.into_iter().zip(storages) {
            if self.options.gaps != OnGap::Ignore
                && storage.files.iter().any(|file| file.node.is_none() && file.has_had_rows)
            {
                let message = format!("a partition of {} is UNLOGGED, so its changes are not logged", progress.name);
                return Err(Error::unusable(
                    message,
                    "run ALTER TABLE … SET LOGGED on the partition, or set gaps = \"ignore\" (SQL: 'scan.gaps' = \
                     'ignore'; mirror: --source gaps=ignore)",
                ));
            }
            progress.storage = Some(Storage { rows: Some(0), ..storage });
        }
        Ok(())
    }

    async fn retract(&self, retracting: Retracting<'_>, log: &Log, end: Lsn) -> Result<()> {
        self.context.log.line("retracting the rows that have changed since the snapshot was interrupted");
        let mut replication = self.connect(Mode::Replication).await?;
        // The slot is still where the first attempt has begun, also if no checkpoint has that position.
        let timeout = slot::start(&mut replication, &Log { lsn: Lsn::default(), ..log.clone() }).await?;
        let (input, output) = replication.into_parts();
        let unconfirmed = Status::default();
        tokio::select! {
            biased;
            ended = retracting.run(input, &unconfirmed, end) => ended,
            ended = unconfirmed.send(output, timeout) => ended,
        }
    }

    /// Looks up the tables, and fits the offset's list of them to the options.
    async fn describe(
        &self,
        connection: &mut Connection,
        names: &[String],
        offset: &mut Offset,
    ) -> Result<Vec<SourceTable>> {
        let tables = source_table::find(connection, names, &self.options).await?;
        let selections = match &offset.log {
            Some(log) => publication::selections(connection, &log.publication, &self.options, &tables).await?,
            // Such a snapshot is compared with a mirror.
            None if self.options.describe => {
                tables.iter().map(|table| publishable(table, connection.version)).collect()
            }
            None => vec![Selection::default(); tables.len()],
        };
        let mut tables: Vec<_> = tables
            .into_iter()
            .zip(selections)
            .map(|(table, part)| SourceTable::new(table, part, |name, column| self.options.excludes(name, column)))
            .collect();
        let mut describer = Describer::default();
        if self.options.describe {
            describer.learn_tables(connection, tables.iter().map(|it| &it.table).collect()).await?;
        }
        for table in &mut tables {
            (table.description, table.row_type) =
                describer.describe(connection, table, &table.declared(), &self.options).await?;
        }
        offset.tables = tables.iter().map(|table| self.progress(table, offset)).collect::<Result<_>>()?;
        if offset.log.is_some() && self.options.gaps == OnGap::Copy {
            self.forget_reordered(&tables, offset);
        }
        Ok(tables)
    }

    /// Has the tables copied from their start whose interrupted snapshot had another order.
    fn forget_reordered(&self, tables: &[SourceTable], offset: &mut Offset) {
        for (at, table) in tables.iter().enumerate() {
            let progress = &mut offset.tables[at];
            if progress.order != table.order_hash() && progress.ranges.iter().any(|range| range.last.is_some()) {
                let name = &table.table.name;
                self.context
                    .log
                    .warn(&format!("{name} was altered while its snapshot was interrupted. The table is copied again"));
                progress.is_copied = false;
                progress.ranges.clear();
                offset.note_stale(name);
            }
        }
    }

    fn progress(&self, read: &SourceTable, offset: &Offset) -> Result<Progress> {
        let (Table { oid, name, .. }, membership) = (&read.table, read.selection.membership);
        let known = offset.tables.iter().filter(|known| known.is_copied || !known.ranges.is_empty());
        let Some(known) =
            known.filter(|known| known.oid == *oid || known.name == *name).max_by_key(|known| known.oid == *oid)
        else {
            return Ok(Progress { is_copied: self.options.snapshot == SnapshotMode::Never, ..read.new_progress() });
        };
        match &offset.log {
            _ if known.oid == *oid && membership.continues(known.membership) => {
                Ok(Progress { name: name.clone(), membership, ..known.clone() })
            }
            Some(log) => Err(no_longer_published(known, log)),
            None => Err(Error::unusable(format!("the table {name} was replaced while it was being read"), START_ANEW)),
        }
    }
}

/// Selects the columns whose changes the server can send.
fn publishable(table: &Table, version: u32) -> Selection {
    let columns = table.columns.iter().filter(|column| is_publishable(column, version));
    Selection { columns: Some(columns.map(|column| column.name.clone()).collect()), ..Selection::default() }
}
