//! Reads a database with `table-states`: each table is snapshotting, streaming or paused, and holds up no other.
//!
//! The work proceeds in *rounds*. A round looks at the catalog (`planning.rs`), and then follows the stream
//! (`stream.rs`) while another task copies some tables (`copier.rs`). It ends when the catalog changes, or when a
//! table needs a snapshot or the changes that it has missed (`phase.rs`). A round needs nothing from the previous one
//! but the offset, so recovering from a failure is the same as starting a round.

mod copier;
mod defaults;
mod deletes;
mod output;
mod planning;
mod publishing;
mod stream;
mod transcoding;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use self::copier::Copier;
use self::output::Output;
use self::stream::Stream;
use super::chunks::Chunks;
use super::offset::{Log, Offset};
use super::phase::{Phase, Position};
use super::reading::Reading;
use super::{patterns, slot};
use crate::catalog::TableName;
use crate::client::{Connection, Mode, Session};
use crate::error::{Error, Result};

const HISTORY_LOST: &str = "its changes were lost with the replication slot, or when the database was restored";

const PUBLICATION_LOST: &str = "its changes were lost when the publication was dropped, for example by restoring a dump. \
                                Resync all tables to resume (`millrace mirror resync NAME '*'`)";

/// How often the slot is advanced while it cannot be read.
const SKIP_INTERVAL: Duration = Duration::from_secs(1);

pub async fn run(reading: Arc<Reading>, offset: Offset, mut chunks: Chunks) {
    let Err(error) = Box::pin(read(&reading, offset, &mut chunks)).await;
    chunks.fail(error.at(&reading.options.url)).await;
}

async fn read(reading: &Arc<Reading>, mut offset: Offset, chunks: &mut Chunks) -> Result<Infallible> {
    reading.check(&offset)?;
    offset.make_independent();

    let mut session = reading.session();
    let connection = session.connection().await?;
    let mut replication = reading.connect(Mode::Replication).await?;
    if offset.awaits_resync(&reading.options) {
        resync(reading, connection, &mut replication, &mut offset).await?;
    }
    if offset.log.is_none() && reading.options.owns_publication() {
        planning::publish_before_slot(connection, reading, &mut offset).await?;
    }
    let log = reading.open_log(connection, &mut replication, &[], &offset).await?;
    drop(replication);

    let mut output = Output::new(reading, offset, log.clone(), chunks);
    let rounds = async {
        while !output.offset.states.has_lost_publication {
            if let Err(error) = Box::pin(round(reading, &mut session, &mut output)).await {
                pause_if_unpublished(error, &mut session, &mut output).await?;
            }
        }
        skip_changes(&mut session, &mut output).await
    };
    tokio::select! {
        failed = rounds => failed,
        Err(error) = reading.gauges.watch(reading.session(), &log, &[], &*reading.context.log) => Err(error),
    }
}

async fn round(reading: &Arc<Reading>, session: &mut Session, output: &mut Output<'_>) -> Result<()> {
    let mut replication = reading.connect(Mode::Replication).await?;
    slot::check_history(&mut replication, &output.log, &output.offset.snapshots).await?;

    let (plan, describer) = planning::plan(session.connection().await?, output).await?;
    output.send().await?;

    let replays = output.offset.tables.iter().filter_map(|table| table.tracking.phase.replays_from());
    let deletes = output.offset.tables.iter().filter_map(|table| table.tracking.deletes_from);
    let start = replays.chain(deletes).fold(output.head(), Position::min);
    output.transcoder.take_over(&mut replication, &output.log.publication).await?;
    let timeout = slot::start(&mut replication, &Log { lsn: start.lsn, ..output.log.clone() }).await?;
    // Only now is it certain that nobody else moves the slot.
    slot::check(session.connection().await?, &output.offset.retained(&output.log)).await?;

    let (input, feedback) = replication.into_parts();
    let copier = Copier::start(reading, &plan.tables, output);
    let stream = Stream::new(session, &plan, describer, copier, output);
    tokio::select! {
        // The stream has the server's reason for closing the connection.
        biased;
        ended = stream.run(input) => ended,
        ended = reading.status.send(feedback, timeout) => ended,
    }
}

/// Pauses all tables if a round has failed for lack of the publication, and otherwise returns its error.
///
/// Only a resync creates the publication again. Doing that now could make a restore fail that is about to create it.
async fn pause_if_unpublished(error: Error, session: &mut Session, output: &mut Output<'_>) -> Result<()> {
    session.close();
    let was_missing = matches!(&error, Error::Server(error) if error.lacks_publication);
    let Ok(connection) = session.connection().await else { return Err(error) };
    if !was_missing && publishing::exists(connection, &output.log.publication).await.unwrap_or(true) {
        return Err(error);
    }

    if !output.chunks.sent_offset.is_empty() {
        output.roll_back()?;
    }
    // No table would show the problem.
    if output.offset.tables.is_empty() {
        return Err(error);
    }

    pause_all(&mut output.offset);
    output.offset.states.has_lost_publication = true;
    Ok(())
}

fn pause_all(offset: &mut Offset) {
    offset.snapshots.clear();
    for table in std::mem::take(&mut offset.tables) {
        offset.states.paused.push((table.name, HISTORY_LOST.to_owned()));
    }
}

/// Keeps the slot from retaining WAL, without decoding its changes.
async fn skip_changes(session: &mut Session, output: &mut Output<'_>) -> Result<Infallible> {
    let Reading { gauges, status, .. } = output.reading;
    output.report_all_paused(PUBLICATION_LOST);
    output.chunks.transaction_room = None;
    gauges.behind_since_ms.store(0, Ordering::Relaxed);

    loop {
        let connection = session.connection().await?;
        slot::advance(connection, &output.log.slot, status.confirmed()).await?;

        let end = connection.query_one("SELECT pg_current_wal_flush_lsn()", &[]).await?.get(0)?;
        output.advance(Position::before(end));
        gauges.note_read(end);
        output.send().await?;
        tokio::time::sleep(SKIP_INTERVAL).await;
    }
}

/// Has the tables that the option `resync` names copied again. Most are forgotten, and then found like new ones.
async fn resync(
    reading: &Reading,
    connection: &mut Connection,
    replication: &mut Connection,
    offset: &mut Offset,
) -> Result<()> {
    if let Some(log) = offset.log.clone() {
        // If no table needs the slot's changes, a new slot also gets past any that cannot be decoded.
        let needs_changes = reading.options.keep_deletes || !reading.options.resync.iter().any(|it| it == "*");
        let mut starts_over = offset.states.has_lost_publication || !needs_changes;
        match check_resumable(connection, replication, offset, &log).await {
            Err(Error::Unusable { message, .. }) => {
                reading.context.log.warn(&format!("{message}. The source starts over with a new replication slot"));
                starts_over = true;
            }
            checked => checked?,
        }

        if starts_over {
            slot::remove(connection, &log.slot, false).await?;
            offset.log = None;
            offset.states.has_lost_publication = false;
            pause_all(offset);
        }

        let (system, ..) = slot::identify(replication).await?;
        if system != log.system {
            offset.states.exclusions.forget_ids();
            offset.states.excluded_tables.forget_ids();
        }
    }

    let is_named = |name: &TableName| reading.options.resync.iter().any(|it| patterns::matches_table(it, name));
    let mut names = Vec::new();
    for mut table in offset.tables.extract_if(.., |it| is_named(&it.name)).collect::<Vec<_>>() {
        names.push(table.name.clone());

        // A table that is in the middle of a snapshot has to remember which deletes it has missed.
        if let Some(log) = &offset.log
            && reading.options.keep_deletes
            && !matches!(table.tracking.phase, Phase::Streaming | Phase::Paused)
        {
            table.discard(log.position(), &reading.options);
            offset.tables.push(table);
        }
    }

    names.extend(offset.states.paused.extract_if(.., |(name, _)| is_named(name)).map(|(name, _)| name));
    for name in names {
        offset.note_stale(&name);
    }
    offset.states.resync_id.clone_from(&reading.options.resync_id);
    Ok(())
}

async fn check_resumable(
    connection: &mut Connection,
    replication: &mut Connection,
    offset: &Offset,
    log: &Log,
) -> Result<()> {
    slot::check_history(replication, log, &offset.snapshots).await?;
    slot::check(connection, &offset.retained(log)).await?;
    publishing::check_exists(connection, &log.publication).await
}
