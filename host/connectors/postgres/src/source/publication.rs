//! Creates and checks the publication, which says whose changes the server sends.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use super::identity::{self, GENERATED_VERSION};
use super::locks::{GIVE_WAY_AFTER, LOCK_NOT_AVAILABLE};
use super::offset::Membership;
use super::options::Options;
use super::slot;
use super::source_table::Selection;
use crate::catalog::Table;
use crate::client::{Connection, Row, identifier};
use crate::error::{Error, Result};

/// The pause between two attempts to lock a table, in which its writers run undisturbed.
const LOCK_PAUSE: Duration = Duration::from_millis(500);

const NOT_OWNER_REMEDY: &str = "\
    to create a publication, the user must own the tables and have CREATE on the database. Alternatively, have the owner \
    create one, and set \"publication\" (SQL: 'debezium.publication.name'; mirror: --source publication=NAME)";

const IS_COMPLETE: &str =
    "SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate FROM pg_publication WHERE pubname = $1";

/// The published tables, each with a hash of how it is published. That includes the id of its entry, which changes if
/// the table is removed and added again.
pub const MEMBERS: &str = "\
    SELECT c.oid, hashtext(concat(p.oid, ' ', r.oid, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot))::oid, \
        t.rowfilter, to_json(ARRAY( \
        SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attname = ANY (t.attnames) \
        AND (attgenerated = '' OR current_setting('server_version_num')::int >= 180000))), t.schemaname, t.tablename, \
        p.pubowner, p.xmin, r.oid IS NOT NULL, pubinsert AND pubupdate AND pubdelete AND pubtruncate \
    FROM pg_publication p JOIN pg_publication_tables t USING (pubname) \
    JOIN pg_namespace n ON n.nspname = t.schemaname JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename \
    LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = c.oid WHERE p.pubname = $1";

/// Stands in for the view of this name, which from version 16 on waits for the locks of all published tables. It covers
/// only tables that are published by name.
const NAMED_TABLES: &str = "\
    WITH pg_publication_tables AS (SELECT pubname, nspname AS schemaname, relname AS tablename, \
        pg_get_expr(prqual, prrelid) AS rowfilter, ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = prrelid \
            AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v' AND (prattrs IS NULL OR attnum = ANY (prattrs))) AS attnames \
        FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid JOIN pg_class c ON c.oid = prrelid \
        JOIN pg_namespace n ON n.oid = relnamespace WHERE pubname = $1 OFFSET 0)";

/// Returns the name of the publication. Jobs that read the same tables share one; a source with patterns has its own.
pub fn name(options: &Options, tables: &[Table], slot: &str) -> String {
    if options.owns_publication() {
        return slot.to_owned();
    }
    let mut oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    oids.sort_unstable();

    // A restored job finds its publication by this hash, so the hashed text must not change.
    let oids: Vec<String> = oids.iter().map(u32::to_string).collect();
    let hash = xxh3_64(format!("[{}]", oids.join(", ")).as_bytes());
    options.publication.clone().unwrap_or_else(|| format!("millrace_{hash:016x}"))
}

/// Returns whether [`name`] can have generated this name for a source with this slot.
pub fn is_generated_name(name: &str, slot: &str) -> bool {
    let is_hash = |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    name == slot || name.strip_prefix("millrace_").is_some_and(is_hash)
}

/// Checks that the changes of the tables can be read, and that publishing them harms nobody.
pub async fn check(connection: &mut Connection, options: &Options, tables: &[Table]) -> Result<()> {
    identity::check(connection, options, tables).await?;
    if let Some(name) = &options.publication {
        selections(connection, name, options, tables).await?;
    }
    Ok(())
}

/// Creates the source's own publication, unless it exists.
pub async fn create(connection: &mut Connection, name: &str) -> Result<()> {
    add_tables(connection, name, &[], Writers::Allowed).await.map_err(|error| error.if_denied(NOT_OWNER_REMEDY))
}

/// Creates the source's own publication, or adds these tables to it, so that `slot` gets all their later changes.
pub async fn publish(
    connection: &mut Connection,
    name: &str,
    tables: &[&Table],
    slot: &str,
    timeout: Duration,
) -> Result<()> {
    if !needs_idle_tables(connection) || !slot::exists(connection, slot).await? {
        let added = add_tables(connection, name, tables, Writers::Allowed).await;
        return added.map_err(|error| error.if_denied(NOT_OWNER_REMEDY));
    }

    // Busy tables may never all be idle at the same time.
    create(connection, name).await?;
    for table in tables {
        add_when_idle(connection, name, table, timeout).await?;
    }
    Ok(())
}

async fn add_when_idle(connection: &mut Connection, name: &str, table: &Table, timeout: Duration) -> Result<()> {
    let deadline = Instant::now() + timeout;
    while Instant::now() < deadline {
        match add_tables(connection, name, &[table], Writers::LockedOut { wait: GIVE_WAY_AFTER }).await {
            Err(error) if error.has_code(LOCK_NOT_AVAILABLE) => connection.execute("ROLLBACK").await?,
            added => return added.map_err(|error| error.if_denied(NOT_OWNER_REMEDY)),
        };
        tokio::time::sleep(LOCK_PAUSE).await;
    }

    let message = format!(
        "transactions have been writing to {} for {timeout:?}, and this version of PostgreSQL can lose the changes of a \
         table that is published meanwhile",
        table.name
    );
    Err(Error::unusable(message, "let those transactions finish, or update the server to at least 15.13, 16.9 or 17.5"))
}

/// Returns whether the server can silently omit the later changes of a table that is published while a transaction is
/// writing to it. This affects only slots that exist already.
pub fn needs_idle_tables(connection: &Connection) -> bool {
    matches!(connection.exact_version, ..150_013 | 160_000..160_009 | 170_000..170_005)
}

/// Returns the parameters of a publication that has all changes, in SQL.
pub fn settings(version: u32) -> String {
    let generated = if version >= GENERATED_VERSION { ", publish_generated_columns = stored" } else { "" };
    format!("(publish = 'insert, update, delete, truncate', publish_via_partition_root = true{generated})")
}

/// Whether transactions may write to a table while it is added to the publication.
#[derive(Clone, Copy)]
pub enum Writers {
    Allowed,
    /// The addition fails if they have not finished within this time.
    LockedOut {
        wait: Duration,
    },
}

/// Returns the statements that add a list of tables to a publication. They have to run in one transaction.
pub fn addition(name: &str, list: &str, writers: Writers) -> String {
    let alter = format!("ALTER PUBLICATION {} ADD TABLE {list}", identifier(name));
    match writers {
        Writers::Allowed => alter,
        Writers::LockedOut { wait } => {
            format!("{alter}; SET LOCAL lock_timeout = {}; LOCK TABLE {list} IN SHARE MODE", wait.as_millis())
        }
    }
}

async fn add_tables(connection: &mut Connection, name: &str, tables: &[&Table], writers: Writers) -> Result<()> {
    // Jobs that start together take turns.
    connection.execute("BEGIN; SELECT pg_advisory_xact_lock(hashtext('millrace publication'))").await?;
    let quoted = identifier(name);
    let settings = settings(connection.version);
    match connection.query(IS_COMPLETE, &[name]).await?.pop() {
        None => connection.execute(&format!("CREATE PUBLICATION {quoted} WITH {settings}")).await?,
        Some(row) if !row.is(0) => connection.execute(&format!("ALTER PUBLICATION {quoted} SET {settings}")).await?,
        Some(_) => Vec::new(),
    };
    let members: Vec<u32> =
        connection.query(MEMBERS, &[name]).await?.iter().map(|row| row.get(0)).collect::<Result<_>>()?;
    let added: Vec<String> = tables.iter().filter(|it| !members.contains(&it.oid)).map(|it| it.alone()).collect();
    if !added.is_empty() {
        connection.execute(&addition(name, &added.join(", "), writers)).await?;
    }
    connection.execute("COMMIT").await.map(drop)
}

/// Returns what is published of each table.
pub async fn selections(
    connection: &mut Connection,
    name: &str,
    options: &Options,
    tables: &[Table],
) -> Result<Vec<Selection>> {
    let mut members = members(connection, name, options).await?;
    let selection = |table: &Table| {
        let Some(selection) = members.remove(&table.oid) else {
            let or_parts =
                if table.kind == 'p' { ", or the publication lacks publish_via_partition_root = true" } else { "" };
            let message = format!("the table {} is not in a publication \"{name}\"{or_parts}", table.name);
            let remedy = "create or alter the publication. If the job has read the table before, changes are missing, and the \
                          table needs a new snapshot (docs/connect/postgres.md)";
            return Err(Error::unusable(message, remedy));
        };
        Ok(selection)
    };
    tables.iter().map(selection).collect()
}

/// Returns what a publication has of each of its tables, by their ids.
pub async fn members(connection: &mut Connection, name: &str, options: &Options) -> Result<HashMap<u32, Selection>> {
    let view = if options.owns_publication() { NAMED_TABLES } else { "" };
    let mut members = HashMap::new();
    for row in &connection.query(&format!("{view} {MEMBERS}"), &[name]).await? {
        let columns =
            serde_json::from_str(&row.get::<String>(3)?).map_err(|_| Error::Protocol("columns have no names"))?;
        let selection = Selection {
            columns: Some(columns),
            row_filter: row.optional(2)?,
            membership: membership(row)?,
            is_named: row.is(8),
            has_all_changes: row.is(9),
        };
        members.insert(row.get(0)?, selection);
    }
    Ok(members)
}

/// Reads a row of [`MEMBERS`].
pub fn membership(row: &Row) -> Result<Membership> {
    Ok(Membership { hash: row.get(1)?, owner: row.get(6)?, altered_by: row.get(7)? })
}

/// Checks that the tables have not changed after the position of another reader's slot, but before they were published. The
/// server leaves such changes out without a word. Deleted rows leave no date, so any delete counts.
pub async fn check_older_than_slot(
    connection: &mut Connection,
    name: &str,
    slot: &str,
    tables: &[Table],
) -> Result<()> {
    const ADDED_LATER: &str = "\
        SELECT s.catalog_xmin, r.xmin, EXISTS (SELECT FROM pg_class c WHERE coalesce(pg_partition_root(c.oid), c.oid) = prrelid \
            AND (pg_stat_get_tuples_deleted(c.oid) > 0 \
                OR relfilenode NOT IN (0, c.oid) AND age(c.xmin) BETWEEN age(r.xmin) + 1 AND age(s.catalog_xmin))) \
        FROM pg_replication_slots s, pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid \
        WHERE slot_name = $1 AND pubname = $2 AND prrelid = $3 AND age(r.xmin) BETWEEN 0 AND age(s.catalog_xmin) \
        AND has_table_privilege(prrelid, 'SELECT')";
    for table in tables {
        let Some(row) = connection.query(ADDED_LATER, &[slot, name, &table.oid.to_string()]).await?.pop() else {
            continue;
        };
        let missed =
            format!("SELECT FROM {} WHERE age(xmin) BETWEEN age($2::xid) + 1 AND age($1::xid) LIMIT 1", table.alone());
        if row.is(2) || !connection.query(&missed, &[&row.get::<String>(0)?, &row.get::<String>(1)?]).await?.is_empty()
        {
            let message = format!(
                "the slot \"{slot}\" may have changes of {} from before it was published in \"{name}\"",
                table.name
            );
            return Err(Error::unusable(
                message,
                "take a snapshot, or set gaps = \"ignore\" (SQL: 'scan.gaps' = 'ignore') to continue without those \
                 changes",
            ));
        }
    }
    Ok(())
}
