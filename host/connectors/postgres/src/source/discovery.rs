//! Finds the tables that the option `include` stands for. It takes no locks.

use super::identity::{self, Part};
use super::options::{Options, TABLES_MAX};
use crate::catalog::TableName;
use crate::client::Connection;
use crate::error::{Error, Result};
use crate::from_json::text_array;

const CANDIDATES: &str = "\
    SELECT c.*, nspname, nspname || '.' || relname AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' \
    AND nspname !~ '^(pg_|information_schema$)' AND relname !~ '^millrace_sink_' \
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')";

/// The parameters are the two lists of patterns, the publication, whether it is the user's, and whether the
/// fingerprint covers the columns.
const MATCHING: &str = "\
    SELECT f.oid, nspname, relname, to_json(array_remove(ARRAY[ \
            CASE WHEN NOT has_schema_privilege(relnamespace, 'USAGE') \
                THEN format('GRANT USAGE ON SCHEMA %I TO %I;', nspname, current_user) END, \
            CASE WHEN row_security_active(f.oid) THEN '/* Row security would hide rows from the snapshot. BYPASSRLS turns it \
                off for this user in all databases. To avoid that, exclude the tables that have row security. */' END, \
            CASE WHEN row_security_active(f.oid) THEN format('ALTER ROLE %I BYPASSRLS;', current_user) END], NULL)), \
        NOT has_table_privilege(f.oid, 'SELECT'), \
        CASE WHEN NOT pg_has_role(relowner, 'USAGE') THEN relowner::regrole END, \
        (SELECT rolsuper FROM pg_roles WHERE oid = relowner), \
        CASE WHEN $4 THEN (nspname, relname) IN (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $3::text) \
            ELSE r.oid IS NOT NULL END, \
        concat_ws(' ', p.xmin, r.oid, ARRAY( \
            SELECT indexrelid FROM pg_index WHERE indrelid = f.oid AND (indisprimary OR indisreplident) ORDER BY 1), ( \
            SELECT sum(hashtextextended(concat_ws(' ', attname, atttypid, atttypmod), attnum)) FROM pg_attribute \
            WHERE $5 AND attrelid = f.oid AND attnum > 0), \
            EXISTS (SELECT FROM pg_attribute WHERE attrelid = f.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '')), \
        f.oid IN (SELECT coalesce(pg_partition_root(prrelid)::oid, prrelid) FROM pg_publication_rel \
            JOIN pg_publication o ON o.oid = prpubid WHERE pubname <> $3::text OR prqual IS NOT NULL OR prattrs IS NOT NULL) \
        OR EXISTS (SELECT FROM pg_publication o WHERE pubname <> $3::text \
            AND (puballtables OR o.oid IN (SELECT pnpubid FROM pg_publication_namespace))) \
    FROM candidates f LEFT JOIN pg_publication p ON p.pubname = $3::text \
    LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = f.oid \
    WHERE name LIKE ANY ($1::text[]) AND NOT name LIKE ANY ($2::text[]) ORDER BY nspname, relname";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Match {
    pub oid: u32,
    pub name: TableName,
    /// The statements about its schema and the user's role that have to run before it can be read.
    pub missing_grants: Vec<String>,
    pub lacks_select: bool,
    /// Its owner in SQL, unless the user has that role's rights.
    pub other_owner: Option<String>,
    pub is_owned_by_superuser: bool,
    pub is_published: bool,
    /// Changes with its publication, its key and whether it has columns, and with `table-states` with each column.
    pub fingerprint: String,
    /// Whether another publication, a row filter or a column list may rely on its replica identity.
    pub is_identity_in_use: bool,
    pub parts: Vec<Part>,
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
    let include = like(&options.include);
    let exclude = like(&options.exclude);
    let is_users = options.publication.is_some().to_string();
    let covers_columns = options.table_states.to_string();
    let query = format!("WITH candidates AS ({CANDIDATES}) {MATCHING}");
    let rows = connection.query(&query, &[&include, &exclude, publication, &is_users, &covers_columns]).await?;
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

    let oids = rows.iter().map(|row| row.get(0)).collect::<Result<Vec<u32>>>()?;
    let mut parts = identity::parts(connection, &oids).await?;
    let found = rows.iter().zip(oids).map(|(row, oid)| {
        Ok(Match {
            oid,
            name: TableName { schema: row.get(1)?, table: row.get(2)? },
            missing_grants: serde_json::from_str(&row.get::<String>(3)?).map_err(std::io::Error::from)?,
            lacks_select: row.is(4),
            other_owner: row.optional(5)?,
            is_owned_by_superuser: row.is(6),
            is_published: row.is(7),
            fingerprint: row.get(8)?,
            is_identity_in_use: row.is(9),
            parts: parts.remove(&oid).unwrap_or_default(),
        })
    });
    found.collect()
}

/// A table that a pattern matches, or a partition of it.
pub struct Matched {
    /// An index into the patterns.
    pub pattern: usize,
    pub oid: u32,
    /// The `SCHEMA.TABLE` that has matched.
    pub name: String,
}

/// Returns the tables and then the partitions that each pattern matches, up to `limit` for each pattern.
pub async fn matched_by_each(connection: &mut Connection, patterns: &[String], limit: usize) -> Result<Vec<Matched>> {
    let query = format!(
        "WITH RECURSIVE candidates AS ({CANDIDATES}), tree(number, oid, name, depth) AS ( \
            SELECT number, oid, name, 0 FROM candidates \
            JOIN unnest($1::text[]) WITH ORDINALITY AS patterns(pattern, number) ON name LIKE pattern UNION ALL \
            SELECT number, c.oid, name, depth + 1 FROM tree JOIN pg_inherits ON inhparent = tree.oid \
            JOIN pg_class c ON c.oid = inhrelid AND relispartition) \
         SELECT number - 1, oid, name \
         FROM (SELECT *, row_number() OVER (PARTITION BY number ORDER BY depth, oid) FROM tree) ranked \
         WHERE row_number <= {limit}"
    );
    let rows = connection.query(&query, &[&like(patterns)]).await?;
    rows.iter().map(|row| Ok(Matched { pattern: row.get(0)?, oid: row.get(1)?, name: row.get(2)? })).collect()
}

/// Fails if a pattern other than `*` matches no table, excluded or not.
pub async fn check_patterns(connection: &mut Connection, patterns: &[String]) -> Result<()> {
    let query = format!(
        "WITH candidates AS MATERIALIZED ({CANDIDATES}) SELECT EXISTS (SELECT FROM candidates WHERE name LIKE pattern) \
         FROM unnest($1::text[]) WITH ORDINALITY AS patterns(pattern, position) ORDER BY position"
    );
    let rows = connection.query(&query, &[&like(patterns)]).await?;

    match patterns.iter().zip(rows).find(|(pattern, row)| *pattern != "*" && !row.is(0)) {
        Some((pattern, _)) => Err(Error::unusable(
            format!("no table matches {pattern:?}"),
            "use the form SCHEMA.TABLE, where * matches any text. If a listed table was dropped, remove its pattern \
             (mirror: --drop-table)",
        )),
        None => Ok(()),
    }
}
