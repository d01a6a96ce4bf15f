//! Creates the replication slot, and checks that it still has the changes from an offset on.
//!
//! Asked for a position that it no longer has, the server begins at a later one and reports nothing.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::lsn::Lsn;
use super::offset::{Log, START_ANEW, Snapshot};
use crate::client::{Connection, Row, identifier};
use crate::error::{Error, Result};

/// How long a start waits for the server to notice that an earlier attempt has gone. `wal_sender_timeout` is a minute
/// by default.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(90);

const RELEASE_PAUSE: Duration = Duration::from_millis(200);

/// The first version whose slots follow a failover.
const FAILOVER_VERSION: u32 = 17;

/// Only version 17 and newer have `invalidation_reason`.
const SLOT: &str = "\
    SELECT confirmed_flush_lsn, plugin = 'pgoutput' AND database = current_database(), wal_status = 'lost', active, \
        to_jsonb(s) ->> 'invalidation_reason' \
    FROM pg_replication_slots s WHERE slot_name = $1";

/// A warning may be all that shows missing changes.
const BEFORE_START: &str =
    "SET client_min_messages = warning; SELECT setting FROM pg_settings WHERE name = 'wal_sender_timeout'";

pub async fn check_server(connection: &mut Connection) -> Result<()> {
    let row = connection.query_one("SELECT current_setting('wal_level') = 'logical', pg_is_in_recovery()", &[]).await?;
    if !row.is(0) {
        let remedy = "run ALTER SYSTEM SET wal_level = logical, and restart the server";
        return Err(Error::unusable("the server does not log changes for logical replication", remedy));
    }
    if row.is(1) {
        return Err(Error::unusable("the server is a standby", "read changes from the primary"));
    }
    Ok(())
}

/// Returns the position of a slot, and creates the slot if there is none. That waits for running transactions.
pub async fn open(
    replication: &mut Connection,
    connection: &mut Connection,
    slot: &str,
    is_temporary: bool,
) -> Result<Lsn> {
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    while let Some(row) = connection.query(SLOT, &[slot]).await?.pop() {
        if !row.is(3) {
            return usable(
                slot,
                &row,
                "choose another \"slot\" (SQL: 'slot.name'; mirror: another name). Drop this one with \
                 pg_drop_replication_slot only if no stopped job or mirror needs it",
            );
        }
        if Instant::now() > deadline {
            let remedy = "stop the other consumer of the replication slot, or choose another \"slot\" (SQL: \
                          'slot.name'; mirror: --source slot=NAME)";
            return Err(Error::unusable(format!("the replication slot \"{slot}\" is in use"), remedy));
        }
        sleep(RELEASE_PAUSE).await;
    }
    let (temporary, failover) = match is_temporary {
        true => ("TEMPORARY", ""),
        false => ("", if replication.version >= FAILOVER_VERSION { ", FAILOVER true" } else { "" }),
    };
    let slot = identifier(slot);
    let create = format!("CREATE_REPLICATION_SLOT {slot} {temporary} LOGICAL pgoutput (SNAPSHOT 'nothing'{failover})");
    replication.execute(&create).await?.pop().ok_or(Error::Protocol("the new slot has no position"))?.get(1)
}

fn usable(slot: &str, row: &Row, remedy: &'static str) -> Result<Lsn> {
    let fault = match row.optional(0)? {
        _ if !row.is(1) => "belongs to another database or plugin",
        Some(confirmed) if !row.is(2) => return Ok(confirmed),
        _ => explain_loss(row.optional::<String>(4)?.as_deref()),
    };
    Err(Error::unusable(format!("the replication slot \"{slot}\" {fault}"), remedy))
}

fn explain_loss(invalidation_reason: Option<&str>) -> &'static str {
    match invalidation_reason {
        Some("idle_timeout") => "has lost changes, because it was unused for longer than idle_replication_slot_timeout",
        Some("wal_removed") | None => "has lost changes, probably because its WAL exceeded max_slot_wal_keep_size",
        Some(_) => "has lost changes; invalidation_reason in pg_replication_slots has the cause",
    }
}

/// Checks that the slot has all changes after those that were read.
pub async fn check(connection: &mut Connection, log: &Log) -> Result<()> {
    let Log { slot, lsn, .. } = log;
    let Some(row) = connection.query(SLOT, &[slot]).await?.pop() else {
        let message = format!(
            "the replication slot \"{slot}\" is gone, so the changes after {lsn} are lost: the slot was dropped or \
             did not survive a failover"
        );
        return Err(Error::unusable(message, START_ANEW));
    };
    let confirmed = usable(slot, &row, START_ANEW)?;
    if confirmed > *lsn {
        let message = format!(
            "the replication slot \"{slot}\" no longer has the changes from {lsn} to {confirmed}: a job continued \
             past this savepoint or checkpoint and confirmed them, or the slot was recreated"
        );
        return Err(Error::unusable(message, START_ANEW));
    }
    Ok(())
}

/// Returns whether the slot has been read past this position, or has been recreated since.
pub async fn is_ahead(connection: &mut Connection, log: &Log) -> Result<bool> {
    let Some(row) = connection.query(SLOT, &[&log.slot]).await?.pop() else { return Ok(false) };
    let is_in_this_database = row.is(1);
    let confirmed: Option<Lsn> = row.optional(0)?;
    Ok(is_in_this_database && confirmed.is_some_and(|confirmed| confirmed > log.lsn))
}

/// Returns the server's id, its timeline, and the end of its log.
pub async fn identify(replication: &mut Connection) -> Result<(u64, u32, Lsn)> {
    let row = replication
        .execute("IDENTIFY_SYSTEM")
        .await?
        .pop()
        .ok_or(Error::Protocol("the server did not report its system identifier"))?;
    Ok((row.get(0)?, row.get(1)?, row.get(2)?))
}

pub async fn exists(connection: &mut Connection, slot: &str) -> Result<bool> {
    Ok(!connection.query("SELECT FROM pg_replication_slots WHERE slot_name = $1", &[slot]).await?.is_empty())
}

/// Checks that the server's history includes all that was read. Returns its timeline.
pub async fn check_history(replication: &mut Connection, log: &Log, snapshots: &[Snapshot]) -> Result<u32> {
    let (system, timeline, mut end) = identify(replication).await?;
    if system != log.system {
        let remedy = "connect to the original server, or run the job without its savepoint (mirror: --overwrite)";
        return Err(Error::unusable("the job's saved WAL position belongs to another server", remedy));
    }
    if timeline != log.timeline {
        end =
            if timeline > log.timeline { end_of_timeline(replication, timeline, log.timeline).await? } else { Lsn(0) };
    }
    let read = snapshots.iter().map(|snapshot| snapshot.lsn).fold(log.lsn, Lsn::max);
    if end < read || (end == log.lsn && log.changes > 0) {
        let message = format!(
            "the job has read up to {read} on timeline {}, but the server has that timeline only up to {end}: a failover or \
             a restored backup has undone changes that the job has seen",
            log.timeline
        );
        return Err(Error::unusable(message, START_ANEW));
    }
    Ok(timeline)
}

/// Returns where the server has left an earlier timeline, or 0 if it was never on it.
async fn end_of_timeline(replication: &mut Connection, current: u32, earlier: u32) -> Result<Lsn> {
    let row = replication.execute(&format!("TIMELINE_HISTORY {current}")).await?.pop();
    let history: String = row.ok_or(Error::Protocol("the timeline has no history"))?.get(1)?;
    let end =
        history.lines().find_map(|line| line.strip_prefix(&format!("{earlier}\t"))?.split('\t').next()?.parse().ok());
    Ok(end.unwrap_or_default())
}

/// Starts the stream of changes. Returns the server's `wal_sender_timeout`.
pub async fn start(replication: &mut Connection, log: &Log) -> Result<Duration> {
    let timeout_ms = replication.execute(BEFORE_START).await?.first().map(|row| row.get(0)).transpose()?;
    // The replication commands know only plain string literals.
    let publications = identifier(&log.publication).replace('\'', "''");
    let (slot, lsn) = (identifier(&log.slot), log.lsn);
    let command =
        format!("START_REPLICATION SLOT {slot} LOGICAL {lsn} (proto_version '1', publication_names '{publications}')");
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    loop {
        match replication.start_replication(&command).await {
            Err(error) if error.has_code("55006") && Instant::now() < deadline => sleep(RELEASE_PAUSE).await,
            started => return started.map(|()| Duration::from_millis(timeout_ms.unwrap_or(0))),
        }
    }
}

/// Releases the changes before a position, unless the slot is in use.
pub async fn advance(connection: &mut Connection, slot: &str, lsn: Lsn) -> Result<()> {
    let advance = "SELECT pg_replication_slot_advance(slot_name, $2::pg_lsn) FROM pg_replication_slots \
                   WHERE slot_name = $1 AND NOT active AND confirmed_flush_lsn < $2::pg_lsn";
    connection.query(advance, &[slot, &lsn.to_string()]).await.map(drop)
}

/// Drops a slot of this database, and the publication with its name. Returns whether the slot existed.
pub async fn remove(connection: &mut Connection, slot: &str, has_publication: bool) -> Result<bool> {
    let drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots \
                WHERE slot_name = $1 AND database = current_database()";
    let deadline = Instant::now() + RELEASE_TIMEOUT / 10;
    let dropped = loop {
        match connection.query(drop, &[slot]).await {
            Err(error) if error.has_code("55006") && Instant::now() < deadline => sleep(RELEASE_PAUSE).await,
            dropped => break dropped?,
        }
    };
    if has_publication && !connection.query("SELECT FROM pg_publication WHERE pubname = $1", &[slot]).await?.is_empty()
    {
        connection.execute(&format!("DROP PUBLICATION {}", identifier(slot))).await?;
    }
    Ok(!dropped.is_empty())
}
