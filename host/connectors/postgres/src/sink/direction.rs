//! Refuses a job that would overwrite tables with their own copies, as a mirror with swapped URLs does.
//!
//! The check asks both databases, so it does not depend on host names, or on which cluster runs the other mirror.

use millrace_connector_api::{AccessPolicy, ConnectorError};

use super::options::{Options, SourceDatabase};
use crate::catalog::TableName;
use crate::client::{Database, Mode};
use crate::error::{Error, Result};
use crate::source::selects_table;
use crate::survey::Survey;

const TABLES: &str = "\
    SELECT nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind IN ('r', 'p') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$)' \
    AND relname !~ '^millrace_sink_'";

/// The view `pg_publication_tables` would wait for the tables' locks.
const IS_PUBLISHED: &str = "\
    c.oid IN (SELECT prrelid FROM pg_publication_rel) OR n.oid IN (SELECT pnnspid FROM pg_publication_namespace) \
    OR EXISTS (SELECT FROM pg_publication WHERE puballtables)";

const IS_LISTED: &str =
    "(nspname, relname) IN (SELECT * FROM json_to_recordset($1) AS listed(schema name, \"table\" name))";

pub async fn check(options: &Options, from: &SourceDatabase, policy: &AccessPolicy) -> Result<(), ConnectorError> {
    let source = Survey::of(&from.database(), policy).await?;
    let target = Survey::of(&options.database(), policy).await?;
    if source.instance == target.instance {
        let message = "the source and the target are the same database, so each change would go back to the same table";
        return Err(Error::unusable(message, "write to a different database").at(&options.url));
    }

    // Rows can only return if something reads the target, and something writes to the source.
    if target.slots.is_empty() || !source.has_sink_tables {
        return Ok(());
    }

    let mut published = tables(&options.database(), IS_PUBLISHED, &[], policy).await?;
    published.retain(|name| selects_table(&from.include, &from.exclude, &name.schema, &name.table));
    let listed = serde_json::json!(published).to_string();
    for name in tables(&from.database(), IS_LISTED, &[&listed], policy).await? {
        check_table(&name, &source, &target, options, from.truncate_first).map_err(|error| error.at(&options.url))?;
    }
    Ok(())
}

async fn tables(
    database: &Database,
    condition: &str,
    parameters: &[&str],
    policy: &AccessPolicy,
) -> Result<Vec<TableName>, ConnectorError> {
    let select = format!("{TABLES} AND ({condition}) ORDER BY 1, 2");
    let ask = async {
        let rows = database.connect(policy, Mode::Sql).await?.query(&select, parameters).await?;
        rows.iter().map(|row| Ok(TableName { schema: row.get(0)?, table: row.get(1)? })).collect()
    };
    Box::pin(database.probe(ask)).await
}

/// Checks a table that the job would write, and that the target publishes.
fn check_table(name: &TableName, source: &Survey, target: &Survey, options: &Options, overwrites: bool) -> Result<()> {
    if let Some(mirror) = source.owners.get(name)
        && target.reading_mirrors().any(|reader| reader == mirror)
    {
        return Err(Error::unusable(
            format!(
                "the target is the source of the mirror {mirror:?}, so {name} would be overwritten with its own copy"
            ),
            "check whether --from and --to are swapped. To reverse the direction, remove that mirror first. To copy \
             other tables back, exclude this one",
        ));
    }

    // Mirrors of release 0.4, custom slot names and longer cycles leave no such proof. They look like a new link between
    // two existing mirrors, so only the user can tell. A link that already exists needs no confirmation.
    let is_own = options.owner.is_some() && target.owners.get(name) == options.owner.as_ref();
    let may_be_resuming = target.has_sink_tables && !overwrites;
    if is_own || may_be_resuming || options.take_over {
        return Ok(());
    }
    Err(Error::unusable(
        format!(
            "{name} may be overwritten with its own copy: the target publishes it for replication, and Millrace has \
             written to the source database"
        ),
        "check whether --from and --to are swapped. If the direction is right and the mirrors form no cycle, add \
         --sink take-over=true",
    ))
}
