//! Keeps the source out of the application's way: it avoids locked tables, and gives up locks that others wait for.

use std::convert::Infallible;
use std::time::Duration;

use crate::client::{Backend, Connection, Session, number_array};
use crate::error::Result;

/// How long a statement waits for one of the source's locks, plus a few round trips. This is far below the default
/// `deadlock_timeout`, so the server does not abort a migration to resolve a deadlock with the source.
pub const GIVE_WAY_AFTER: Duration = Duration::from_millis(100);

pub const LOCK_NOT_AVAILABLE: &str = "55P03";

/// A table is locked, or it or its schema has gone since it was looked up.
pub const TABLE_UNAVAILABLE: [&str; 3] = [LOCK_NOT_AVAILABLE, "42P01", "3F000"];

/// Defines `tree`: the tables in the first parameter and their partitions. Unlike `pg_partition_tree`, it takes no locks.
pub const PARTITION_TREE: &str = "\
    WITH RECURSIVE tree(root, oid) AS (SELECT root, root FROM unnest($1::oid[]) root UNION ALL \
        SELECT root, c.oid FROM tree JOIN pg_inherits ON inhparent = tree.oid \
        JOIN pg_class c ON c.oid = inhrelid AND relispartition)";

const LOCKS: &str = "\
    SELECT root, virtualtransaction, bool_or(mode IN ('RowExclusiveLock', 'AccessExclusiveLock')), \
        bool_or(mode = 'AccessExclusiveLock'), bool_or(mode <> 'RowExclusiveLock' AND tree.oid = root) \
    FROM tree JOIN pg_locks ON locktype = 'relation' AND relation = tree.oid \
    WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) \
        AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'SIReadLock') \
    GROUP BY 1, 2";

/// The locks that one transaction holds or awaits on a table and its partitions.
pub struct Lock {
    pub table: u32,
    pub transaction: String,
    pub may_have_written: bool,
    pub blocks_reading: bool,
    pub blocks_publishing: bool,
}

pub async fn find(connection: &mut Connection, tables: &[u32]) -> Result<Vec<Lock>> {
    let oids = number_array(tables.iter().copied());
    let mut locks = Vec::new();
    for row in connection.query(&format!("{PARTITION_TREE} {LOCKS}"), &[&oids]).await? {
        locks.push(Lock {
            table: row.get(0)?,
            transaction: row.get(1)?,
            may_have_written: row.is(2),
            blocks_reading: row.is(3),
            blocks_publishing: row.is(4),
        });
    }
    Ok(locks)
}

/// Runs work that takes locks in `backend`, and ends that session if another one waits for it. This also works under
/// backpressure. Returns `None` in that case.
pub async fn giving_way<T>(
    watcher: &mut Session,
    backend: &Backend,
    work: impl Future<Output = Result<T>>,
) -> Result<Option<T>> {
    let mut gave_way = false;
    let outcome = tokio::select! {
        biased;
        Err(error) = watch(watcher, backend, &mut gave_way) => return Err(error),
        outcome = work => outcome,
    };

    // Even if the work has just succeeded, the session is about to end.
    if gave_way { Ok(None) } else { outcome.map(Some) }
}

async fn watch(watcher: &mut Session, backend: &Backend, gave_way: &mut bool) -> Result<Infallible> {
    let process = format!("FROM pg_stat_activity WHERE {}", backend.condition);
    let is_in_the_way = format!(
        "SELECT EXISTS (SELECT FROM pg_locks \
         WHERE CASE WHEN NOT granted THEN pg_blocking_pids(pid) && ARRAY(SELECT pid {process}) END)"
    );

    loop {
        tokio::time::sleep(GIVE_WAY_AFTER).await;
        let connection = watcher.connection().await?;
        if connection.query_one(&is_in_the_way, &[]).await?.is(0) {
            *gave_way = true;
            connection.execute(&format!("SELECT pg_terminate_backend(pid) {process}")).await?;
            return std::future::pending().await;
        }
    }
}
