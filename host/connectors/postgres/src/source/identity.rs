//! Checks that the server's events would identify the rows of a table, and that it would still accept changes of the
//! table once that is published.

use std::collections::HashMap;

use super::locks::PARTITION_TREE;
use super::options::Options;
use crate::catalog::{Column, Table};
use crate::client::{Connection, number_array};
use crate::error::{Error, Result};

/// The first version that can publish generated columns. It refuses to change a row whose replica identity has an
/// unpublished one.
pub const GENERATED_VERSION: u32 = 18;

/// What follows a table's name in a message, and the remedy.
pub type Fault = (&'static str, &'static str);

pub const FULL_IS_HARMFUL: Fault = (
    "would have to log whole old rows, but a publication has a column list for it or omits its generated columns, so \
     PostgreSQL would then reject its updates and deletes",
    "use a primary key as its replica identity (in SQL, with 'changelog-mode' = 'upsert'), or publish all of its \
     columns (a mirror can omit them with --exclude-column)",
);

const PARTS: &str = "\
    SELECT root, c.oid, format('%s.%I', relnamespace::regnamespace, relname), relreplident, \
        relreplident = 'f' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate AND indisvalid \
            AND (indisprimary AND relreplident = 'd' OR indisreplident AND relreplident = 'i')), \
        relkind = 'p' OR relkind = 'r' AND relpersistence = 'p', reltoastrelid <> 0, \
        root IN (SELECT root FROM tree JOIN pg_publication_rel ON prrelid = tree.oid JOIN pg_publication p ON p.oid = prpubid \
            WHERE prattrs IS NOT NULL AND (pubupdate OR pubdelete)) \
        OR EXISTS (SELECT FROM pg_publication p WHERE to_jsonb(p) ->> 'pubgencols' = 'n' AND (pubupdate OR pubdelete)) \
            AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '') \
    FROM tree JOIN pg_class c USING (oid) WHERE relkind <> 'p' OR c.oid = root ORDER BY c.oid = root, c.oid";

/// A table, or one of the partitions that hold its rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub oid: u32,
    /// In SQL.
    pub name: String,
    /// As in `pg_class.relreplident`.
    pub identity: char,
    /// Without one, the server rejects updates and deletes while the table is published.
    pub has_identity: bool,
    pub is_logged: bool,
    pub has_large_values: bool,
    /// Whether a publication, ours or not, may omit some of its columns.
    pub forbids_full: bool,
}

/// Returns the parts of each table, with the table itself last.
pub async fn parts(connection: &mut Connection, tables: &[u32]) -> Result<HashMap<u32, Vec<Part>>> {
    let oids = number_array(tables.iter().copied());
    let mut parts: HashMap<u32, Vec<Part>> = HashMap::new();
    for row in connection.query(&format!("{PARTITION_TREE} {PARTS}"), &[&oids]).await? {
        parts.entry(row.get(0)?).or_default().push(Part {
            oid: row.get(1)?,
            name: row.get(2)?,
            identity: row.get(3)?,
            has_identity: row.is(4),
            is_logged: row.is(5),
            has_large_values: row.is(6),
            forbids_full: row.is(7),
        });
    }
    Ok(parts)
}

pub async fn check(connection: &mut Connection, options: &Options, tables: &[Table]) -> Result<()> {
    let oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    let mut parts = parts(connection, &oids).await?;
    for table in tables {
        check_table(options, table, &parts.remove(&table.oid).unwrap_or_default(), connection.version)?;
    }
    Ok(())
}

fn check_table(options: &Options, table: &Table, parts: &[Part], version: u32) -> Result<()> {
    let name = &table.name;
    let refuse = |(fault, remedy): Fault| Err(Error::unusable(format!("the table {name} {fault}"), remedy));
    // The user's own publication may be one of inserts only.
    let lacks_identity = options.publication.is_none() && parts.iter().any(|part| !part.has_identity);

    let needs_full = table.replica_identity != 'f' && (options.full_rows || lacks_identity);
    if needs_full && parts.iter().any(|part| part.forbids_full) {
        return refuse(FULL_IS_HARMFUL);
    }
    if let Some(fault) = fault(options, table, version) {
        return refuse(fault);
    }
    if let Some(partition) = parts.iter().find(|part| part.identity != table.replica_identity) {
        return Err(Error::unusable(
            format!("the partition {} has another replica identity than {name}", partition.name),
            "run the same ALTER TABLE … REPLICA IDENTITY on the table and each partition",
        ));
    }
    if lacks_identity {
        return refuse((
            "has no key, so publishing it would make PostgreSQL reject updates and deletes on it",
            "add a primary key, or run ALTER TABLE … REPLICA IDENTITY FULL",
        ));
    }
    Ok(())
}

pub fn fault(options: &Options, table: &Table, version: u32) -> Option<Fault> {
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

/// Returns whether a server of this version can send the changes of a column.
pub fn is_publishable(column: &Column, version: u32) -> bool {
    !column.is_virtual && (!column.is_generated || version >= GENERATED_VERSION)
}
