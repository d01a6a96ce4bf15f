//! Finds the tables that the option `include` stands for, and the statements that have to run before they can be read.

use super::options::{Options, SnapshotMode, TABLES_MAX};
use super::publication;
use crate::catalog::{Table, TableName};
use crate::client::Connection;
use crate::error::{Error, Result};
use crate::from_json::text_array;
use crate::types::Kinds;

/// Maximum number of statements in an error.
const STATEMENTS_SHOWN_MAX: usize = 50;

/// The tables that match, each with the statements that it needs, and with what shows a change of its publication or key. It takes
/// no locks. The parameters are the two lists of patterns, the publication, and whether it is the user's; whether changes
/// are read; and whether old rows have to be whole for large values, or always.
const MATCHING: &str = "\
    WITH RECURSIVE found AS (SELECT c.*, nspname, format('%I.%I', nspname, relname) AS name \
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
        WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' \
        AND nspname !~ '^(pg_|information_schema$)' AND relname !~ '^millrace_sink_(parts|writers)$' \
        AND nspname || '.' || relname LIKE ANY ($1::text[]) AND NOT nspname || '.' || relname LIKE ANY ($2::text[]) \
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')), \
    tree(root, oid) AS (SELECT oid, oid FROM found UNION ALL \
        SELECT root, c.oid FROM tree JOIN pg_inherits ON inhparent = tree.oid JOIN pg_class c ON c.oid = inhrelid AND relispartition), \
    parts AS (SELECT root, c.*, $7 OR bool_or($6 AND reltoastrelid <> 0 OR relreplident IN ('f', 'n') OR relreplident = 'd' AND NOT EXISTS ( \
        SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)) OVER (PARTITION BY root) AS needs_full \
        FROM tree JOIN pg_class c USING (oid) WHERE relkind = 'r' OR c.oid = root), \
    altered AS (SELECT root, string_agg(format('ALTER TABLE %s %s;', oid::regclass, action), chr(10) ORDER BY oid, action) AS statements \
        FROM parts, LATERAL (SELECT 'REPLICA IDENTITY FULL' WHERE needs_full AND relreplident <> 'f' \
            UNION SELECT 'SET LOGGED' WHERE relpersistence = 'u') actions(action) GROUP BY root) \
    SELECT f.oid, nspname, relname, concat_ws(chr(10), \
        CASE WHEN NOT has_schema_privilege(relnamespace, 'USAGE') THEN format('GRANT USAGE ON SCHEMA %I TO %I;', nspname, current_user) END, \
        CASE WHEN NOT has_table_privilege(f.oid, 'SELECT') THEN format('GRANT SELECT ON %s TO %I;', name, current_user) END, \
        CASE WHEN row_security_active(f.oid) THEN format('ALTER ROLE %I BYPASSRLS;', current_user) END, \
        CASE WHEN $5 THEN statements END, \
        CASE WHEN NOT $5 OR t.pubname IS NOT NULL THEN NULL \
            WHEN $4 THEN format('ALTER PUBLICATION %I ADD TABLE %s;', $3::text, name) \
            WHEN NOT pg_has_role(relowner, 'USAGE') THEN CASE WHEN (SELECT rolsuper FROM pg_roles WHERE oid = relowner) \
                THEN format('ALTER TABLE %s OWNER TO %I;', name, current_user) \
                ELSE format('GRANT %s TO %I;', relowner::regrole, current_user) END END), \
        concat_ws(' ', t.pubname, p.xmin, r.oid, relreplident, ARRAY( \
            SELECT indexrelid FROM pg_index WHERE indrelid = f.oid AND (indisprimary OR indisreplident) ORDER BY 1)) \
    FROM found f LEFT JOIN altered ON root = f.oid LEFT JOIN pg_publication p ON p.pubname = $3::text \
    LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = f.oid \
    LEFT JOIN (SELECT pubname, schemaname, tablename FROM pg_publication_tables WHERE pubname = $3::text AND $4 \
        UNION SELECT pubname, nspname, relname FROM found JOIN pg_publication_rel ON prrelid = found.oid \
        JOIN pg_publication own ON own.oid = prpubid AND pubname = $3::text AND NOT $4) t ON schemaname = nspname AND tablename = relname \
    ORDER BY nspname, relname";

/// The parameter is the user's publication, or empty. A service such as RDS has a role in place of the attribute.
const SERVER: &str = "\
    SELECT concat_ws(chr(10), \
        CASE WHEN current_setting('wal_level') <> 'logical' THEN 'ALTER SYSTEM SET wal_level = logical; -- and restart the server' END, \
        CASE WHEN rolsuper OR rolreplication THEN NULL \
            WHEN to_regrole('rds_replication') IS NULL THEN format('ALTER ROLE %I REPLICATION;', rolname) \
            WHEN NOT pg_has_role(to_regrole('rds_replication'), 'USAGE') THEN format('GRANT rds_replication TO %I;', rolname) END, \
        CASE WHEN $1 = '' AND NOT has_database_privilege(current_database(), 'CREATE') \
            THEN format('GRANT CREATE ON DATABASE %I TO %I;', current_database(), rolname) END, \
        CASE WHEN $1 <> '' AND NOT EXISTS (SELECT FROM pg_publication WHERE pubname = $1) \
            THEN format('CREATE PUBLICATION %I WITH (publish_via_partition_root = true);', $1) END) \
    FROM pg_roles WHERE rolname = current_user";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Match {
    pub oid: u32,
    pub name: TableName,
    /// A statement on each line.
    pub missing: String,
    pub published: String,
}

/// Turns patterns into an array for `LIKE`. One without a dot stands for tables in any schema.
fn like(patterns: &[String]) -> String {
    let like = |pattern: &String| {
        let escaped = pattern.replace('\\', "\\\\").replace('%', "\\%").replace('_', "\\_").replace('*', "%");
        if pattern.contains('.') { escaped } else { format!("%.{escaped}") }
    };
    text_array(patterns.iter().map(like).collect::<Vec<_>>().iter().map(|pattern| Some(pattern.as_str())))
}

pub async fn matching(connection: &mut Connection, options: &Options, publication: &str) -> Result<Vec<Match>> {
    let follows = options.snapshot != SnapshotMode::InitialOnly;
    let flags = [options.publication.is_some(), follows, options.typed, options.full_rows].map(|flag| flag.to_string());
    let include = like(&options.include);
    let exclude = like(&options.exclude);
    let parameters: Vec<&str> =
        [&*include, &exclude, publication].into_iter().chain(flags.iter().map(String::as_str)).collect();
    let rows = connection.query(MATCHING, &parameters).await?;
    if rows.len() > TABLES_MAX {
        let message = format!(
            "{} tables match \"include\" (mirror: --table), but a source can read at most {TABLES_MAX}",
            rows.len()
        );
        return Err(Error::unusable(
            message,
            "select fewer tables, or divide them among several jobs, each with its own replication slot",
        ));
    }
    let found = rows.iter().map(|row| {
        let name = TableName { schema: row.get(1)?, table: row.get(2)? };
        Ok(Match { oid: row.get(0)?, name, missing: row.get(3)?, published: row.get(4)? })
    });
    found.collect()
}

impl Match {
    /// Returns why the source cannot begin to read the table.
    pub async fn obstacle(&self, connection: &mut Connection, options: &Options) -> Result<Option<String>> {
        if !self.missing.is_empty() {
            return Ok(Some(format!("it requires this SQL to be run: {}", self.missing.replace('\n', " "))));
        }
        if options.snapshot == SnapshotMode::InitialOnly {
            return Ok(None);
        }
        let checks = async {
            let table = Table::find_exactly(connection, &mut Kinds::default(), &self.name).await?;
            publication::check(connection, options, &[table]).await
        };
        match checks.await {
            Err(Error::Unusable { message, remedy }) => Ok(Some(format!("{message}: {remedy}"))),
            checked => checked.map(|()| None),
        }
    }
}

/// Returns the names of all tables that match, or an error with all statements that are missing.
pub async fn check(connection: &mut Connection, options: &Options) -> Result<Vec<String>> {
    let publication = options.publication.as_deref().unwrap_or_default();
    let tables = matching(connection, options, publication).await?;
    for pattern in &options.include {
        let alone = Options { include: vec![pattern.clone()], exclude: Vec::new(), ..options.clone() };
        if pattern != "*" && matching(connection, &alone, publication).await?.is_empty() {
            return Err(Error::unusable(
                format!("no table matches {pattern:?}"),
                "use the form SCHEMA.TABLE, where * matches any text",
            ));
        }
    }
    let of_server = match options.snapshot {
        SnapshotMode::InitialOnly => String::new(),
        _ => connection.query_one(SERVER, &[publication]).await?.get(0)?,
    };
    let mut statements: Vec<&str> = Vec::new();
    for statement in [&of_server].into_iter().chain(tables.iter().map(|table| &table.missing)).flat_map(|it| it.lines())
    {
        statements.extend((!statements.contains(&statement)).then_some(statement));
    }
    if statements.is_empty() {
        return Ok(tables.iter().map(|table| table.name.quoted()).collect());
    }
    let more = statements.len().saturating_sub(STATEMENTS_SHOWN_MAX);
    statements.truncate(STATEMENTS_SHOWN_MAX);
    let more = if more > 0 { format!("  -- and {more} more\n") } else { String::new() };
    Err(Error::unusable(
        format!(
            "some tables are not set up for change data capture; run these statements first:\n  {}\n{more}",
            statements.join("\n  ")
        ),
        "run the statements as a database administrator, or exclude those tables (mirror: --exclude)",
    ))
}
