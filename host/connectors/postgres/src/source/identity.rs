//! Checks that the server's events would identify the rows of a table, and that it would still accept changes of the
//! table once that is published.

use super::options::Options;
use crate::catalog::Table;
use crate::client::Connection;
use crate::error::{Error, Result};

/// The first version that can publish generated columns. It refuses to change a row whose replica identity has an
/// unpublished one.
pub const GENERATED_VERSION: u32 = 18;

/// A table and its partitions, if their old rows differ from the table's, or if they have none.
const WITHOUT_IDENTITY: &str = "\
    SELECT c.oid::regclass, c.relreplident <> $2 FROM pg_class c \
    WHERE (c.oid = $1 OR c.oid IN (SELECT relid FROM pg_partition_tree($1) WHERE isleaf)) \
    AND (c.relreplident <> $2 OR c.relreplident <> 'f' AND NOT EXISTS ( \
        SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate AND indisvalid \
        AND (indisprimary AND c.relreplident = 'd' OR indisreplident AND c.relreplident = 'i')))";

pub async fn check(connection: &mut Connection, options: &Options, table: &Table) -> Result<()> {
    let name = &table.name;
    if let Some((fault, remedy)) = fault(options, table, connection.version) {
        return Err(Error::unusable(format!("the table {name} {fault}"), remedy));
    }
    let (oid, identity) = (table.oid.to_string(), table.replica_identity.to_string());
    match connection.query(WITHOUT_IDENTITY, &[&oid, &identity]).await?.pop() {
        Some(row) if row.is(1) => Err(Error::unusable(
            format!("the partition {} has another replica identity than {name}", row.get::<String>(0)?),
            "run the same ALTER TABLE … REPLICA IDENTITY on the table and each partition",
        )),
        // The user's own publication may be one of inserts only.
        Some(_) if options.publication.is_none() => Err(Error::unusable(
            format!(
                "the table {name} has no key, so publishing it would make PostgreSQL reject updates and deletes on it"
            ),
            "add a primary key, or run ALTER TABLE … REPLICA IDENTITY FULL",
        )),
        _ => Ok(()),
    }
}

fn fault(options: &Options, table: &Table, version: u32) -> Option<(&'static str, &'static str)> {
    let (is_full, key) = (table.replica_identity == 'f', table.primary_key().unwrap_or_default());
    let identity = table.identity_key().unwrap_or(key);
    let mut in_identity = table.columns.iter().filter(|column| identity.contains(&column.name));
    Some(if !table.is_logged || !matches!(table.kind, 'r' | 'p') {
        (
            "is a view, an unlogged table or a foreign table, so its changes are not logged in the WAL",
            "use a regular table, or read it once with snapshot = \"initial-only\" (SQL: 'scan.startup.mode' = \
             'snapshot')",
        )
    } else if table.indexes.iter().any(|index| index.is_primary && index.key.is_none()) {
        (
            "has a deferrable primary key: two rows can share a key within a transaction, so an upsert sink could \
             lose one of them",
            "make the primary key NOT DEFERRABLE",
        )
    } else if !key.iter().all(|name| identity.contains(name)) {
        (
            "has a replica identity without its primary key, so updating the key would leave a stale row in the target",
            "run ALTER TABLE … REPLICA IDENTITY DEFAULT, or FULL",
        )
    } else if version < GENERATED_VERSION && in_identity.any(|column| column.is_generated) {
        (
            "has a generated column in its key, which this server does not publish",
            "choose another key, or use PostgreSQL 18",
        )
    } else if is_full && table.columns.iter().any(|column| column.is_virtual) {
        (
            "has REPLICA IDENTITY FULL and a virtual column, so publishing it would make PostgreSQL reject updates \
             and deletes on it",
            "make the column STORED, or use the primary key as the replica identity",
        )
    } else if options.full_rows && !is_full {
        (
            "does not log its old rows",
            "run ALTER TABLE … REPLICA IDENTITY FULL; or set \"full-rows\" to false (in SQL, 'changelog-mode' = 'upsert'), and expect only the key in `before`",
        )
    } else {
        return None;
    })
}
