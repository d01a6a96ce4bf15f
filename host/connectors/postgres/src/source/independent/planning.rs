//! Starts a round: compares the catalog with the offset, and decides which tables are read and which are copied again.
//!
//! Invariants:
//! - The number of round trips does not depend on the number of tables.
//! - No chunk is sent meanwhile, so a checkpoint has either all of these decisions and their events, or none.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use millrace_connector_api::TableState;

use super::defaults::Defaults;
use super::deletes;
use super::output::Output;
use super::publishing::{self, Difference};
use crate::catalog::TableName;
use crate::client::Connection;
use crate::error::{Error, Result};
use crate::source::describing::Describer;
use crate::source::discovery::{self, Match};
use crate::source::excluded_tables::WAS_EXCLUDED;
use crate::source::offset::{Fill, Log, Offset, Progress, Shape};
use crate::source::options::SchemaChanges;
use crate::source::phase::{Input, Phase};
use crate::source::publication;
use crate::source::reading::Reading;
use crate::source::requirements::{self, Candidate, Obstacle};
use crate::source::shapes::{self, Reshaped};
use crate::source::source_table::SourceTable;

const AWAITS_PUBLISHING: &str = "waiting for a lock to add the table to the publication; see pg_locks";

pub struct Plan {
    /// The tables that are read, in the order of the offset.
    pub tables: Arc<[SourceTable]>,
    matches: Vec<Match>,
    /// The tables that a lock has kept from being added to the publication or removed from it.
    postponed: Difference,
}

impl Plan {
    /// Returns whether the catalog calls for another round.
    pub async fn is_outdated(&self, connection: &mut Connection, output: &mut Output<'_>) -> Result<bool> {
        let options = &output.reading.options;
        if discovery::matching(connection, options, &output.log.publication).await? != self.matches
            || !self.postponed.unlocked_tables(connection).await?.is_empty()
        {
            return Ok(true);
        }

        output.offset.states.excluded_tables.update(connection, options).await?;

        let shapes = shapes::find(connection, &self.tables, &output.offset, options).await?;
        for (progress, found) in output.offset.tables.iter_mut().zip(shapes) {
            match found {
                Some((shape, None)) if !is_rewritten_while_copying(progress, shape) => progress.shape = Some(shape),
                _ => return Ok(true),
            }
        }
        Ok(false)
    }
}

/// Creates the source's own publication. Creating the slot then waits for the transactions that have written to its
/// tables, so no server version needs them to be idle.
pub async fn publish_before_slot(connection: &mut Connection, reading: &Reading, offset: &mut Offset) -> Result<()> {
    let name = reading.slot_name();
    publication::create(connection, &name).await?;

    let (_, mut difference) = begin_survey(connection, reading, offset, &name, &name).await?;
    connection.execute("COMMIT").await?;
    difference.needs_idle_tables = false;
    difference.apply(connection, &name).await
}

/// Also returns a describer that knows the types of all tables.
pub async fn plan(connection: &mut Connection, output: &mut Output<'_>) -> Result<(Plan, Describer)> {
    let reading = output.reading;
    let Log { publication, slot, .. } = output.log.clone();
    publishing::check_exists(connection, &publication).await?;

    // The check before the start has left this out if the slot existed already.
    if output.is_first_round && output.offset.known_names().next().is_none() {
        discovery::check_patterns(connection, &reading.options.include).await?;
    }

    let (mut candidates, mut difference) =
        begin_survey(connection, reading, &mut output.offset, &publication, &slot).await?;
    if !difference.is_empty() {
        connection.execute("COMMIT").await?;
        difference.apply(connection, &publication).await?;
        (candidates, difference) = begin_survey(connection, reading, &mut output.offset, &publication, &slot).await?;
    }

    let matches = candidates.iter().map(|candidate| candidate.found.clone()).collect();
    let mut describer = Describer::default();
    let mut tables = select_tables(connection, &mut describer, &candidates, output).await?;
    follow_columns(connection, &tables, output).await?;
    connection.execute("COMMIT").await?;

    leave_out_uncopyable(&candidates, &mut tables, output);
    for (index, table) in tables.iter_mut().enumerate() {
        deletes::plan(index, table, output)?;
        output.step(index, Input::StreamStarts);
        table.fills.clone_from(&output.offset.tables[index].tracking.fills);
        match output.phase(index) {
            Phase::Paused => {}
            Phase::Streaming => output.report_streaming(table),
            _ => output.report(&table.table.name, TableState::Snapshotting, ""),
        }
    }

    output.offset.forget_unused_snapshots();
    output.is_first_round = false;
    Ok((Plan { tables: tables.into(), matches, postponed: difference }, describer))
}

/// Begins a transaction, so that all later queries see the same catalog as the survey.
async fn begin_survey(
    connection: &mut Connection,
    reading: &Reading,
    offset: &mut Offset,
    publication: &str,
    slot: &str,
) -> Result<(Vec<Candidate>, Difference)> {
    let options = &reading.options;
    connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;
    let mut candidates = requirements::survey(connection, options, publication).await?.candidates;
    follow_excluded_columns(&mut candidates, reading, offset)?;

    offset.states.excluded_tables.update(connection, options).await?;
    for Candidate { found, obstacle, .. } in &mut candidates {
        let has_known_name = offset.knows_name(&found.name);
        if offset.states.excluded_tables.decide_to_withhold(found, has_known_name, options) {
            *obstacle = Some(Obstacle::Fault(WAS_EXCLUDED));
        }
    }

    let mut difference = Difference::default();
    if options.publication.is_none() {
        difference = Difference::find(connection, publication, &mut candidates).await?;
    }
    // A job that is restored without the option still reads the user's publication, which may have other consumers.
    if !publication::is_generated_name(publication, slot) {
        difference.keep_all_tables();
    }
    Ok((candidates, difference))
}

fn follow_excluded_columns(candidates: &mut [Candidate], reading: &Reading, offset: &mut Offset) -> Result<()> {
    let Reading { options, context, .. } = reading;
    let exclusions = &mut offset.states.exclusions;
    for warning in exclusions.update(options, candidates.iter().map(|it| (&it.table, &it.found.parts[..]))) {
        context.log.warn(&warning);
    }

    for Candidate { table, obstacle, .. } in candidates {
        let key = table.identity_key().or(table.primary_key()).unwrap_or_default();
        if exclusions.columns_of(&table.name).iter().any(|column| key.contains(column)) {
            *obstacle = Some(Obstacle::Fault(requirements::EXCLUDED_KEY));
        }
    }
    exclusions.check_patterns(options)
}

/// Returns the tables whose changes can be read, and leaves exactly those in the offset.
async fn select_tables(
    connection: &mut Connection,
    describer: &mut Describer,
    candidates: &[Candidate],
    output: &mut Output<'_>,
) -> Result<Vec<SourceTable>> {
    let options = &output.reading.options;
    let mut selections = publication::members(connection, &output.log.publication, options).await?;
    describer.learn_tables(connection, candidates.iter().map(|candidate| &candidate.table).collect()).await?;

    let earlier = std::mem::take(&mut output.offset.tables);
    let mut earlier: HashMap<TableName, Progress> = earlier.into_iter().map(|it| (it.name.clone(), it)).collect();
    let mut tables = Vec::new();
    for candidate in candidates {
        let name = &candidate.table.name;
        if let Some((_, reason)) = output.offset.states.paused.iter().find(|(paused, _)| paused == name).cloned() {
            output.report_failed(name, &reason);
            continue;
        }
        if let Some(obstacle) = &candidate.obstacle
            && stops_changes(candidate)
        {
            output.report(name, TableState::Paused, &obstacle.explain());
            continue;
        }
        let Some(selection) = selections.remove(&candidate.table.oid) else {
            output.report(name, TableState::Snapshotting, AWAITS_PUBLISHING);
            continue;
        };

        let excluded = output.offset.states.exclusions.columns_of(name);
        let mut table =
            SourceTable::new(candidate.table.clone(), selection, |_, column| excluded.iter().any(|it| it == column));
        match describer.describe(connection, &table, &table.declared(), options).await {
            Err(Error::Unusable { message, remedy }) => {
                output.report(name, TableState::Paused, &format!("{message}: {remedy}"));
                continue;
            }
            described => (table.description, table.row_type) = described?,
        }

        add_progress(&table, earlier.remove(name), output);
        tables.push(table);
    }

    let names: HashSet<&TableName> = candidates.iter().map(|candidate| &candidate.table.name).collect();
    for (name, progress) in earlier {
        if progress.has_visible_rows() {
            output.offset.note_stale(&name);
        }
        if !names.contains(&name) {
            let log = &output.reading.context.log;
            log.warn(&format!("the table {name} was dropped, renamed or excluded; its target table is left unchanged"));
        }
    }

    let gone: Vec<_> = output.offset.states.paused.extract_if(.., |(name, _)| !names.contains(name)).collect();
    for (name, _) in gone {
        output.offset.note_stale(&name);
    }
    output.withdraw_reports(|name| !names.contains(name));
    Ok(tables)
}

/// Other obstacles, such as a revoked privilege, only prevent a snapshot.
fn stops_changes(candidate: &Candidate) -> bool {
    matches!(candidate.obstacle, Some(Obstacle::Fault(_) | Obstacle::NoColumns))
        || !candidate.found.is_published
        || candidate.rejects_updates_if_published()
}

fn add_progress(table: &SourceTable, earlier: Option<Progress>, output: &mut Output<'_>) {
    let mut progress = earlier.unwrap_or_else(|| {
        let mut new = table.new_progress();
        new.tracking.phase = Phase::NEW;
        new
    });
    let is_same = progress.oid == table.table.oid && table.selection.membership.continues(progress.membership);
    progress.oid = table.table.oid;
    progress.membership = table.selection.membership;

    let index = output.offset.tables.len();
    output.offset.tables.push(progress);
    if !is_same {
        output.copy_again(index, "it was replaced, or its publication was altered");
    }

    let context = &output.reading.context;
    let may_have_kept_rows = context.attempt > 0 || output.phase(index) != Phase::NEW;
    if output.is_first_round && context.has_at_least_once_sink && may_have_kept_rows && output.phase(index).needs_rows()
    {
        output.copy_again(index, "a sink may have kept outdated rows of its interrupted snapshot");
        output.offset.note_stale(&table.table.name);
        // Even a table that was still waiting at the checkpoint may have emitted rows after it.
        output.offset.tables[index].discard(output.log.position(), &output.reading.options);
    }
}

fn leave_out_uncopyable(candidates: &[Candidate], tables: &mut Vec<SourceTable>, output: &mut Output<'_>) {
    for Candidate { table, obstacle, .. } in candidates {
        if let Some(obstacle) = obstacle
            && let Some(index) = tables.iter().position(|read| read.table.oid == table.oid)
            && output.phase(index).needs_rows()
        {
            tables.remove(index);
            if output.offset.tables.remove(index).has_visible_rows() {
                output.offset.note_stale(&table.name);
            }
            output.report(&table.name, TableState::Paused, &obstacle.explain());
        }
    }
}

/// Describes the tables whose columns have changed, or has them copied again.
async fn follow_columns(connection: &mut Connection, tables: &[SourceTable], output: &mut Output<'_>) -> Result<()> {
    let shapes = shapes::find(connection, tables, &output.offset, &output.reading.options).await?;
    let mut defaulted = Vec::new();
    for (table, found) in tables.iter().zip(&shapes) {
        if matches!(found, Some((_, Some(Reshaped::Defaulted(_))))) {
            defaulted.push(table.table.oid);
        }
    }
    let defaults = Defaults::find(connection, defaulted).await?;

    for (index, (table, found)) in tables.iter().zip(shapes).enumerate() {
        let (shape, change) = found.ok_or(Error::Protocol("a table has no columns"))?;
        let progress = &output.offset.tables[index];
        let has_other_columns = progress.columns != table.columns_hash();

        let mut fills = Vec::new();
        match judge(table, progress, shape, change, &defaults) {
            Ok(found) => fills = found,
            Err(cause) if progress.tracking.phase == Phase::Streaming => output.handle_gap(index, &cause),
            Err(cause) => output.copy_again(index, &cause),
        }

        let has_rows = !matches!(output.phase(index), Phase::Waiting { .. } | Phase::Paused);
        if has_rows && (has_other_columns || output.is_first_round) {
            output.describe(index, table, &fills)?;
            output.offset.tables[index].tracking.fills.extend(fills);
        }
        if has_other_columns && output.reading.options.schema_changes == SchemaChanges::Fail {
            let names = table.columns.iter().map(|column| column.name.as_str());
            let Reading { options, context, .. } = output.reading;
            output.offset.tables[index].follow(table.columns_hash(), names, options, &*context.log)?;
        }

        let progress = &mut output.offset.tables[index];
        progress.shape = Some(shape);
        progress.columns = table.columns_hash();
        progress.tracking.key = Some(table.key_numbers());
        progress.tracking.excluded = table.excluded_numbers().collect();
        progress.tracking.fills.retain(|fill| fill.added_before > output.log.lsn);
    }
    Ok(())
}

/// Returns the values that new columns have in the rows emitted so far, or why those rows cannot be kept.
fn judge(
    table: &SourceTable,
    progress: &Progress,
    shape: Shape,
    change: Option<Reshaped>,
    defaults: &Defaults,
) -> Result<Vec<Fill>, String> {
    let tracking = &progress.tracking;
    let fills = match change {
        Some(Reshaped::Altered(cause)) => return Err(cause.to_owned()),
        Some(Reshaped::Revalued(cause)) => return Err(cause),
        Some(Reshaped::Defaulted(added)) => defaults.of(table, &added).ok_or(shapes::MAY_BE_FILLED)?,
        Some(Reshaped::Extended(_)) | None => Vec::new(),
    };

    let last_known_column = progress.shape.unwrap_or(shape).last_column;
    let excluded = table.excluded_numbers().filter(|number| *number <= last_known_column);
    let was_interrupted = progress.ranges.iter().any(|range| range.last.is_some());
    let cause = if excluded.ne(tracking.excluded.iter().copied()) {
        "other columns are excluded now"
    } else if tracking.key.as_ref().is_some_and(|key| *key != table.key_numbers()) {
        "its key was changed"
    } else if has_other_file(progress, shape) && table.leading_columns(progress.columns) == 0 {
        "a column was converted"
    } else if is_rewritten_while_copying(progress, shape)
        || was_interrupted && progress.order != table.order_hash()
        || !fills.is_empty() && tracking.phase != Phase::Streaming
    {
        "it was altered during its snapshot"
    } else {
        return Ok(fills);
    };
    Err(cause.to_owned())
}

fn is_rewritten_while_copying(progress: &Progress, now: Shape) -> bool {
    matches!(progress.tracking.phase, Phase::Copying { .. }) && has_other_file(progress, now)
}

fn has_other_file(progress: &Progress, now: Shape) -> bool {
    let before = progress.shape.and_then(|shape| shape.ids);
    before.zip(now.ids).is_some_and(|(before, now)| before.file != now.file)
}
