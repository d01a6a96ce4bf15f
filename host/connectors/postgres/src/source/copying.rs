//! Copies the rows of tables from a snapshot, in an order in which a later snapshot can go on.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use millrace_connector_api::TaskLog;
use tokio::time::{Instant, sleep};

use super::chunks::Chunks;
use super::columns::Columns;
use super::events::{Events, Operation, Origin};
use super::locks::LOCK_NOT_AVAILABLE;
use super::lsn::Lsn;
use super::monitor::Gauges;
use super::offset::{Offset, Range, START_ANEW, Snapshot};
use super::options::Options;
use super::pgoutput::Value;
use super::source_table::SourceTable;
use crate::catalog::Table;
use crate::client::{Connection, Encoding, fields};
use crate::error::{Error, Result};

const WAIT_PAUSE: Duration = Duration::from_millis(50);

const LOCK_TRIES_MAX: u32 = 1_000;

const SNAPSHOT: &str = "\
    SELECT pg_current_snapshot(), CASE WHEN pg_is_in_recovery() THEN '0/0' ELSE pg_current_wal_insert_lsn() END";

const EARLIER_TRANSACTIONS_HAVE_ENDED: &str = "\
    SELECT pg_snapshot_xmax(pg_current_snapshot()) > $1::xid8 AND NOT EXISTS ( \
        SELECT FROM pg_snapshot_xip(pg_current_snapshot()) id WHERE id < $1::xid8 \
        AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_xid = id::xid AND datname <> current_database()) \
        AND NOT EXISTS (SELECT FROM pg_prepared_xacts WHERE transaction = id::xid AND database <> current_database()))";

/// Waits until this database's running transactions have ended. The slot does not have all their changes: they may have
/// written before their table was published, or have logged their commit and wait for a standby.
pub async fn await_running_transactions(connection: &mut Connection, limit: Duration) -> Result<()> {
    // A snapshot lists only the transactions before the newest one that has ended.
    let newest: String = connection.query_one("SELECT pg_current_xact_id()", &[]).await?.get(0)?;
    wait(connection, (EARLIER_TRANSACTIONS_HAVE_ENDED, &newest), limit).await
}

/// Waits until the log is durable up to this place. A snapshot also sees asynchronous commits, which a crash can undo.
pub async fn await_flush(connection: &mut Connection, lsn: Lsn, limit: Duration) -> Result<()> {
    // A commit makes the server flush soon.
    connection.execute("SELECT pg_current_xact_id()").await?;
    wait(connection, ("SELECT pg_current_wal_flush_lsn() >= $1::pg_lsn", &lsn.to_string()), limit).await
}

async fn wait(connection: &mut Connection, (condition, value): (&str, &str), limit: Duration) -> Result<()> {
    let deadline = Instant::now() + limit;
    while !connection.query_one(condition, &[value]).await?.is(0) {
        if Instant::now() > deadline {
            let remedy = "find the open transaction in pg_stat_activity or pg_prepared_xacts, and commit or roll it \
                          back. An application or mirror can also raise the source's \"timeout\" (--source \
                          timeout=TIME)";
            return Err(Error::unusable(format!("the snapshot has waited {limit:?} for a transaction to end"), remedy));
        }
        sleep(WAIT_PAUSE).await;
    }
    Ok(())
}

/// Returns the number of rows that the server's statistics give these tables.
pub async fn estimate(connection: &mut Connection, tables: &[&Table]) -> Result<i64> {
    let oids: Vec<String> = tables.iter().map(|table| table.oid.to_string()).collect();
    let rows = "SELECT coalesce(sum(greatest(reltuples, pg_stat_get_live_tuples(oid))), 0)::int8 FROM pg_class \
                WHERE relkind = 'r' AND coalesce(pg_partition_root(oid), oid) = ANY ($1::oid[])";
    connection.query_one(rows, &[&format!("{{{}}}", oids.join(","))]).await?.get(0)
}

/// Begins the transaction that copies these tables. Locks them first: to an older snapshot, a table that was rewritten
/// looks empty. Returns the snapshot.
pub async fn begin(connection: &mut Connection, tables: &[&Table]) -> Result<Snapshot> {
    let mut names: Vec<_> =
        tables.iter().filter(|table| matches!(table.kind, 'r' | 'p')).map(|it| it.scanned()).collect();
    match lock_at_once(connection, &names).await {
        Ok(()) => return current_snapshot(connection).await,
        Err(error) if error.has_code(LOCK_NOT_AVAILABLE) => drop(connection.execute("ROLLBACK").await?),
        Err(error) => return Err(error),
    }

    let mut tries = 1;
    while let Some(at) = try_to_lock(connection, &names).await? {
        if tries == LOCK_TRIES_MAX {
            let message = format!(
                "the snapshot failed to lock its tables after {tries} attempts, because another session holds a lock \
                 on {}",
                names[at]
            );
            return Err(Error::unusable(message, "run the job when its tables are not being altered"));
        }
        names.swap(0, at);
        tries += 1;
    }
    current_snapshot(connection).await
}

/// Begins a transaction with locks on all these tables, and fails if one is locked.
pub async fn lock_at_once(connection: &mut Connection, names: &[String]) -> Result<()> {
    let mut statements = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY".to_owned();
    if !names.is_empty() {
        statements += &format!("; LOCK TABLE {} IN ACCESS SHARE MODE NOWAIT", names.join(", "));
    }
    connection.execute(&statements).await.map(drop)
}

pub async fn current_snapshot(connection: &mut Connection) -> Result<Snapshot> {
    let row = connection.query_one(SNAPSHOT, &[]).await?;
    Snapshot::parse(&row.get::<String>(0)?, row.get(1)?).ok_or(Error::Protocol("the snapshot has an unexpected format"))
}

/// Begins a transaction with locks on all tables, or returns the position of a table that is locked. It waits only for the first:
/// to wait while it holds a lock could deadlock a migration, and the server might abort that one.
async fn try_to_lock(connection: &mut Connection, names: &[String]) -> Result<Option<usize>> {
    connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;
    for (at, name) in names.iter().enumerate() {
        let waiting = if at == 0 { "" } else { " NOWAIT" };
        match connection.execute(&format!("LOCK TABLE {name} IN ACCESS SHARE MODE{waiting}")).await {
            Err(error) if error.has_code(LOCK_NOT_AVAILABLE) => {
                return connection.execute("ROLLBACK").await.map(|_| Some(at));
            }
            locked => drop(locked?),
        }
    }
    Ok(None)
}

/// Copies what is left of the tables, from the newest snapshot of the offset. The offset has their progress in the same
/// order.
pub async fn copy(
    connection: &mut Connection,
    options: &Options,
    tables: &[SourceTable],
    offset: &mut Offset,
    chunks: &mut Chunks,
    (log, gauges): (&dyn TaskLog, &Gauges),
) -> Result<()> {
    for (at, table) in tables.iter().enumerate() {
        if !offset.tables[at].is_copied {
            let names = table.columns.iter().map(|column| column.name.as_str());
            offset.tables[at].follow(table.columns_hash(), names, options, log)?;
            let events = table.events(options);
            let verb = if offset.tables[at].ranges.is_empty() { "begins" } else { "resumes" };
            log.line(&format!("the snapshot of {} {verb}", events.name));
            let declared = table.row_type.as_ref().filter(|_| options.chunks && chunks.may_combine);
            chunks.columns = declared.and_then(|declared| Columns::new(declared, &table.columns, options.trim_char));
            copy_table(connection, options, table, &events, (offset, at), (chunks, gauges)).await?;
            gauges.tables_to_copy.fetch_sub(1, Ordering::Relaxed);
        }
    }
    log.line("the snapshot is complete");
    connection.execute("COMMIT").await.map(drop)
}

async fn copy_table(
    connection: &mut Connection,
    options: &Options,
    table: &SourceTable,
    events: &Events,
    (offset, at): (&mut Offset, usize),
    (chunks, gauges): (&mut Chunks, &Gauges),
) -> Result<()> {
    let snapshot = offset.snapshots.len() - 1;
    let origin = Origin::of_snapshot(offset.snapshots[snapshot].lsn);
    let progress = &mut offset.tables[at];
    let after = progress.ranges.last().and_then(|range| range.last.clone());
    if after.is_some() && progress.order != table.order_hash() {
        let message =
            format!("the key or the columns of {} have changed while its snapshot was interrupted", events.name);
        return Err(Error::unusable(message, START_ANEW));
    }
    progress.order = table.order_hash();
    let parameters: Vec<_> = after.iter().flatten().map(Some).collect();
    connection.start(&table.rows_sql(after.is_some()), &parameters, Encoding::Text).await?;

    let earlier = progress.ranges.len();
    let policy = |offset: &mut Offset, last| {
        offset.tables[at].ranges.truncate(earlier);
        offset.tables[at].ranges.push(Range { snapshot, last });
    };
    let width = table.columns.len();
    let mut previous = Bytes::new();
    while let Some(row) = connection.next_row().await? {
        let values = fields(&row)?;
        let (values, sort_key) = values.split_at_checked(width).ok_or(Error::Protocol("a row lacks columns"))?;
        if chunks.is_full()
            && let Some(last) = boundary(&previous, width, sort_key)?
        {
            policy(offset, Some(last));
            chunks.send(offset, false).await?;
        }
        if options.chunks {
            chunks.push_row(events, values)?;
        } else {
            let values: Vec<_> = values.iter().map(|value| value.map_or(Value::Null, Value::Text)).collect();
            chunks.push(events, Operation::Read, (None, Some(&values)), origin)?;
        }
        offset.tables[at].add_rows(1);
        gauges.rows_copied.fetch_add(1, Ordering::Relaxed);
        previous = row.clone();
    }
    policy(offset, None);
    offset.tables[at].is_copied = true;
    chunks.send(offset, false).await
}

/// Returns the sort key of the previous row, which follows its `width` columns, if a chunk may end with that row. Rows
/// with the same sort key stay together, since no offset could tell them apart.
pub fn boundary(previous: &[u8], width: usize, next_key: &[Option<&[u8]>]) -> Result<Option<Vec<String>>> {
    if previous.is_empty() {
        return Ok(None);
    }

    let last = fields(previous)?.split_off(width);
    let text = |value: Option<&[u8]>| String::from_utf8_lossy(value.unwrap_or_default()).into_owned();
    Ok((last != next_key).then(|| last.into_iter().map(text).collect()))
}
