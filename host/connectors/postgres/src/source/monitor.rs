//! Watches what the stream does not show: how far the source is behind, how much log the slot keeps, and whether the tables are still published.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use millrace_connector_api::{Backlog, TaskLog, now_ms};
use millrace_protocol::PendingRecords;

use super::lsn::Lsn;
use super::offset::{Log, Progress, START_ANEW};
use super::publication::{MEMBERS, membership};
use crate::catalog::TableName;
use crate::client::{Connection, Session};
use crate::error::{Error, Result};
use crate::standby;

const INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of samples of the end of the log. Beyond it, every second one is dropped.
const SAMPLES_MAX: usize = 1_024;

const LAG: &str = "\
    SELECT greatest(pg_current_wal_lsn() - confirmed_flush_lsn, 0), greatest(pg_current_wal_lsn() - restart_lsn, 0), \
        wal_status = 'lost', pg_current_wal_flush_lsn() \
    FROM pg_replication_slots WHERE slot_name = $1";

#[derive(Debug, Default)]
pub struct Gauges {
    /// The bytes of log after the slot's confirmed place, and all that the slot keeps. `None` while they are unknown.
    slot: Mutex<Option<(i64, i64)>>,
    pub tables_to_copy: AtomicI64,
    pub tables_left_out: AtomicI64,
    /// Of the last snapshot in this attempt. The second is the server's estimate.
    pub rows_copied: AtomicI64,
    pub rows_to_copy: AtomicI64,
    /// When the last transaction that was read has committed, or 0 if the server has had nothing to send since.
    pub behind_since_ms: AtomicI64,
    /// How far the stream has been read.
    read: AtomicU64,
    /// Where the log ended at earlier times, oldest first. They show the lag of a stream that stands still.
    samples: Mutex<Vec<(Lsn, i64)>>,
    /// Whether the server counted the source as a synchronous standby at the last poll.
    is_standby: AtomicBool,
}

impl Backlog for Gauges {
    fn pending(&self) -> Option<PendingRecords> {
        None
    }

    fn gauges(&self) -> Vec<(&'static str, i64)> {
        let Some((lag, retained)) = *self.slot.lock().unwrap_or_else(PoisonError::into_inner) else {
            return Vec::new();
        };
        vec![
            ("slotLagBytes", lag),
            ("slotRetainedBytes", retained),
            ("currentFetchEventTimeLag", self.lag_ms(now_ms())),
            ("tablesToCopy", self.tables_to_copy.load(Ordering::Relaxed)),
            ("tablesLeftOut", self.tables_left_out.load(Ordering::Relaxed)),
            ("snapshotRows", self.rows_copied.load(Ordering::Relaxed)),
            ("snapshotRowsEstimate", self.rows_to_copy.load(Ordering::Relaxed)),
        ]
    }
}

impl Gauges {
    pub fn note_read(&self, lsn: Lsn) {
        self.read.fetch_max(lsn.0, Ordering::Relaxed);
    }

    fn note_end(&self, end: Lsn, now_ms: i64) {
        let read = Lsn(self.read.load(Ordering::Relaxed));
        let mut samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        samples.retain(|(end, _)| *end > read);
        if samples.len() >= SAMPLES_MAX {
            *samples = samples.iter().copied().step_by(2).collect();
        }
        samples.push((end, now_ms));
    }

    /// Returns the age of the oldest part of the log that is known to be unread.
    fn lag_ms(&self, now_ms: i64) -> i64 {
        let read = Lsn(self.read.load(Ordering::Relaxed));
        let samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        let mut since_ms = samples.iter().find(|(end, _)| *end > read).map_or(now_ms, |(_, time_ms)| *time_ms);

        let committed_ms = self.behind_since_ms.load(Ordering::Relaxed);
        if committed_ms != 0 {
            since_ms = since_ms.min(committed_ms);
        }
        (now_ms - since_ms).max(0)
    }

    /// Runs until changes may be missing.
    pub async fn watch(
        &self,
        mut session: Session,
        log: &Log,
        tables: &[Progress],
        task_log: &dyn TaskLog,
    ) -> Result<()> {
        let mut tables = tables.to_vec();
        self.note_read(log.lsn);
        loop {
            let lag = match session.connection().await {
                Ok(connection) => match poll(connection, self, log, &mut tables, task_log).await {
                    Err(error @ Error::Unusable { .. }) => return Err(error),
                    lag => lag.ok(),
                },
                // A server that shuts down waits for the stream, which may be held up by backpressure.
                Err(error) if error.has_code("57P03") => return Err(error),
                // If the server is away, the stream fails, too.
                Err(_) => None,
            };
            *self.slot.lock().unwrap_or_else(PoisonError::into_inner) = lag;
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

async fn poll(
    connection: &mut Connection,
    gauges: &Gauges,
    log: &Log,
    tables: &mut [Progress],
    task_log: &dyn TaskLog,
) -> Result<(i64, i64)> {
    let warning = standby::warning(connection).await?;
    let has_warned = gauges.is_standby.swap(warning.is_some(), Ordering::Relaxed);
    if !has_warned && let Some(warning) = warning {
        task_log.warn(&warning);
    }

    let members = if tables.is_empty() { Vec::new() } else { connection.query(MEMBERS, &[&log.publication]).await? };
    let members: HashMap<u32, _> = members.iter().map(|row| Ok((row.get(0)?, row))).collect::<Result<_>>()?;
    for table in tables {
        let row =
            members.get(&table.oid).filter(|row| membership(row).is_ok_and(|now| now.continues(table.membership)));
        let row = row.ok_or_else(|| no_longer_published(table, log))?;
        table.membership = membership(row)?;
        let name = TableName { schema: row.get(4)?, table: row.get(5)? };
        if name != table.name {
            let remedy = "put the new name in \"tables\" (SQL: 'table-name') and run the job from its checkpoint. If \
                          a different table now has the old name and should be read, run the job without its \
                          savepoint";
            return Err(Error::unusable(format!("the table {} was renamed to {name}", table.name), remedy));
        }
    }
    match connection.query(LAG, &[&log.slot]).await?.pop() {
        Some(row) if !row.is(2) => {
            gauges.note_end(row.get(3)?, now_ms());
            Ok((row.get(0)?, row.get(1)?))
        }
        _ => Err(Error::unusable(
            format!("the replication slot \"{}\" was dropped or has lost changes", log.slot),
            START_ANEW,
        )),
    }
}

pub fn no_longer_published(table: &Progress, log: &Log) -> Error {
    let (name, publication) = (&table.name, &log.publication);
    let message = format!(
        "the table {name} was dropped or replaced, or the publication \"{publication}\" was altered, so changes may be missing"
    );
    Error::unusable(message, START_ANEW)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_grows_while_the_stream_stands_still() {
        let gauges = Gauges::default();
        (1..=5_000).for_each(|time_ms| gauges.note_end(Lsn(time_ms), time_ms.cast_signed()));
        assert_eq!(gauges.lag_ms(6_000), 5_999);

        gauges.note_read(Lsn(4_999));
        assert_eq!(gauges.lag_ms(6_000), 1_000);
        gauges.note_read(Lsn(5_000));
        assert_eq!(gauges.lag_ms(6_000), 0);
    }
}
