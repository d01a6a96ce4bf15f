//! Watches what the stream does not show: how much log the slot keeps, and whether the tables are still published.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use millrace_connector_api::Backlog;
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

/// The bytes of log after the slot's confirmed place, and all that the slot keeps. `None` while they are unknown.
#[derive(Debug, Default)]
pub struct SlotLag(Mutex<Option<(i64, i64)>>);

impl Backlog for SlotLag {
    fn pending(&self) -> Option<PendingRecords> {
        None
    }

    fn gauges(&self) -> Vec<(&'static str, i64)> {
        let lag = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        lag.into_iter().flat_map(|(lag, retained)| [("slotLagBytes", lag), ("slotRetainedBytes", retained)]).collect()
    }
}

impl SlotLag {
    /// Runs until changes may be missing.
    pub async fn watch(&self, mut session: Session, log: &Log, tables: &[Progress]) -> Result<()> {
        let mut tables = tables.to_vec();
        loop {
            let lag = match session.connection().await {
                Ok(connection) => match look(connection, log, &mut tables).await {
                    Err(error @ Error::Unusable { .. }) => return Err(error),
                    lag => lag.ok(),
                },
                // A server that shuts down waits for the stream, which may be held up by backpressure.
                Err(error) if error.has_code("57P03") => return Err(error),
                // If the server is away, the stream fails, too.
                Err(_) => None,
            };
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = lag;
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

async fn look(connection: &mut Connection, log: &Log, tables: &mut [Progress]) -> Result<(i64, i64)> {
    let members = connection.query(MEMBERS, &[&log.publication]).await?;
    let members: HashMap<u32, _> = members.iter().map(|row| Ok((row.get(0)?, row))).collect::<Result<_>>()?;
    for table in tables {
        let row =
            members.get(&table.oid).filter(|row| membership(row).is_ok_and(|now| now.continues(table.membership)));
        let row = row.ok_or_else(|| no_longer_published(table, log))?;
        table.membership = membership(row)?;
        let name = TableName { schema: row.get(4)?, table: row.get(5)? };
        if name != table.name {
            let remedy = "to follow it, give the new name in \"tables\" and run the job from its checkpoint. If another table \
                          has taken its place, run the job again without its savepoint";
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
