//! Watches what the stream does not show: how far the source is behind, how much log the slot keeps, and whether the tables are still published.

use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use millrace_connector_api::{Backlog, now_ms};
use millrace_protocol::PendingRecords;

use super::offset::{Log, Progress, START_ANEW};
use super::publication::{MEMBERS, membership};
use crate::catalog::TableName;
use crate::client::{Connection, Session};
use crate::error::{Error, Result};

const INTERVAL: Duration = Duration::from_secs(5);

const LAG: &str = "\
    SELECT greatest(pg_current_wal_lsn() - confirmed_flush_lsn, 0), greatest(pg_current_wal_lsn() - restart_lsn, 0), \
        wal_status = 'lost' \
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
}

impl Backlog for Gauges {
    fn pending(&self) -> Option<PendingRecords> {
        None
    }

    fn gauges(&self) -> Vec<(&'static str, i64)> {
        let Some((lag, retained)) = *self.slot.lock().unwrap_or_else(PoisonError::into_inner) else {
            return Vec::new();
        };
        let since_ms = self.behind_since_ms.load(Ordering::Relaxed);
        vec![
            ("slotLagBytes", lag),
            ("slotRetainedBytes", retained),
            ("currentFetchEventTimeLag", if since_ms == 0 { 0 } else { (now_ms() - since_ms).max(0) }),
            ("tablesToCopy", self.tables_to_copy.load(Ordering::Relaxed)),
            ("tablesLeftOut", self.tables_left_out.load(Ordering::Relaxed)),
            ("snapshotRows", self.rows_copied.load(Ordering::Relaxed)),
            ("snapshotRowsEstimate", self.rows_to_copy.load(Ordering::Relaxed)),
        ]
    }
}

impl Gauges {
    /// Runs until changes may be missing.
    pub async fn watch(&self, mut session: Session, log: &Log, tables: &[Progress]) -> Result<()> {
        let mut tables = tables.to_vec();
        loop {
            let lag = match session.connection().await {
                Ok(connection) => match poll(connection, log, &mut tables).await {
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

async fn poll(connection: &mut Connection, log: &Log, tables: &mut [Progress]) -> Result<(i64, i64)> {
    let members = connection.query(MEMBERS, &[&log.publication]).await?;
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
        Some(row) if !row.is(2) => Ok((row.get(0)?, row.get(1)?)),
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
