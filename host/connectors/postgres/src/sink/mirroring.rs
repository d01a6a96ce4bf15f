//! Creates and extends the tables that a source describes, and reads them for a comparison with it.
//!
//! Invariant: no column with values is dropped or narrowed here, so changes that wait for their checkpoint still fit.

use millrace_connector_api::EachRow;
use millrace_connector_api::change_events::{COPY_AGAIN, DescribedColumn, Description};
use postgres_protocol::escape::escape_literal;

use super::options::Options;
use super::part::Step;
use crate::catalog::{Column, Table, TableName};
use crate::client::{Connection, Encoding, fields, identifier};
use crate::error::{Error, Result, shortened};
use crate::from_json::{text_array, to_text};
use crate::oids;
use crate::to_json::{Member, write_row};
use crate::types::{FIRST_OWN_OID, Kind, Kinds};

/// Each type holds the values of those before it.
const WIDENINGS: [&[&str]; 3] =
    [&["smallint", "integer", "bigint", "numeric"], &["real", "double precision"], &["character varying", "text"]];

pub async fn find(connection: &mut Connection, name: &TableName, options: &Options) -> Result<Option<Table>> {
    let found = match &options.table {
        Some(name) => Table::find(connection, &mut Kinds::default(), name).await,
        None => Table::find_exactly(connection, &mut Kinds::default(), name).await,
    };
    match found {
        Err(Error::Unusable { .. }) if options.table.is_none() => Ok(None),
        found => found.map(Some),
    }
}

/// Checks that the sink may create its own tables, which most often shares a schema with the others.
pub async fn check_rights(connection: &mut Connection, options: &Options) -> Result<()> {
    const MISSING: &str = "\
        SELECT nspname FROM pg_namespace \
        WHERE nspname = coalesce(nullif($1, ''), current_schema(), 'public') AND NOT has_schema_privilege(oid, 'CREATE') \
        AND NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = pg_namespace.oid AND relname = 'millrace_sink_parts')";
    let schema = options.staging_schema.as_deref().unwrap_or_default();
    match connection.query(MISSING, &[schema]).await?.pop() {
        Some(row) => check_create(connection, &row.get::<String>(0)?).await,
        None => Ok(()),
    }
}

/// Fails with the necessary statements, if the user may not create tables in a schema or create the schema itself.
async fn check_create(connection: &mut Connection, schema: &str) -> Result<()> {
    const GRANTS: &str = "\
        SELECT oid IS NOT NULL, has_schema_privilege(oid, 'CREATE') AND has_schema_privilege(oid, 'USAGE'), \
            has_database_privilege(current_database(), 'CREATE'), \
            format('GRANT USAGE, CREATE ON SCHEMA %I TO %I;', $1::text, current_user), \
            format('GRANT CREATE ON DATABASE %I TO %I;', current_database(), current_user) \
        FROM (SELECT) one LEFT JOIN pg_namespace ON nspname = $1::text";

    let row = connection.query_one(GRANTS, &[schema]).await?;
    let schema_exists = row.is(0);
    let may_create_tables = row.is(1);
    let may_create_schemas = row.is(2);
    if may_create_tables || !schema_exists && may_create_schemas {
        return Ok(());
    }

    let on_schema: String = row.get(3)?;
    let on_database: String = row.get(4)?;
    let statements = if !schema_exists {
        on_database
    } else if may_create_schemas {
        on_schema
    } else {
        format!("{on_schema}\nIf the source has schemas that the target lacks, also run:\n  {on_database}")
    };
    Err(Error::unusable(
        format!("the target database is not set up; run this statement first:\n  {statements}\n"),
        "run the statement as a database administrator",
    ))
}

/// Checks that described types may be used as SQL. Whoever can send a record must not be able to run a statement.
async fn check_type_names(connection: &mut Connection, columns: &[&DescribedColumn]) -> Result<()> {
    const UNKNOWN: &str = "SELECT name FROM unnest($1::text[]) name WHERE to_regtype(name) IS NULL";
    let is_plain = |text: &str| {
        text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" (),[]_-".contains(&byte)) && !text.contains("--")
    };

    let mut unknown = columns.iter().find(|column| !is_plain(&column.stored));
    if unknown.is_none() {
        let names = text_array(columns.iter().map(|column| Some(column.stored.as_str())));
        if let Some(row) = connection.query(UNKNOWN, &[&names]).await?.first() {
            let name: String = row.get(0)?;
            unknown = columns.iter().find(|column| column.stored == name);
        }
    }

    let Some(DescribedColumn { name, stored, .. }) = unknown else { return Ok(()) };
    let message = format!("the target server does not have the type {:?} of the column {name:?}", shortened(stored));
    Err(Error::unusable(message, "use a target server whose PostgreSQL version is at least that of the source"))
}

/// Returns the text of the value that a new column has in existing rows, unless that is null.
async fn fill_text(connection: &mut Connection, column: &DescribedColumn) -> Result<Option<String>> {
    let Some(json) = &column.fill else { return Ok(None) };
    let type_oid = connection.query_one("SELECT $1::regtype::oid", &[&column.stored]).await?.get(0)?;
    let kind = Kinds::default().of(connection, type_oid).await?;

    let invalid =
        |reason: String| Error::unusable(format!("the default of {:?} is invalid: {reason}", column.name), COPY_AGAIN);
    let value = serde_json::from_str(json).map_err(|error| invalid(error.to_string()))?;
    Ok(to_text(&kind, None, value).map_err(invalid)?.map(String::from))
}

/// Returns the steps that give existing rows the defaults of new columns. `table` is as it was before [`follow`].
pub async fn fill_steps(
    connection: &mut Connection,
    name: &TableName,
    table: &Table,
    description: &Description,
) -> Result<Vec<(TableName, Step)>> {
    let mut steps = Vec::new();
    for column in &description.columns {
        let Some(value) = fill_text(connection, column).await? else { continue };

        // A column that was just added to the target has the default, which also reaches the staged rows.
        let is_filled = table.name == *name && table.position(&column.name).is_err();
        if !is_filled {
            steps.push((name.clone(), Step::Fill { column: column.name.clone(), value }));
        }
        steps.push((name.clone(), Step::DropDefault { column: column.name.clone() }));
    }
    Ok(steps)
}

/// Makes a table fit its description.
pub async fn follow(
    connection: &mut Connection,
    name: &TableName,
    table: Option<&Table>,
    description: &Description,
    options: &Options,
) -> Result<()> {
    let Some(table) = table else {
        if description.continues {
            return Err(Error::unusable(
                format!("{name} is missing; creating it now would miss the rows that the source has already sent"),
                COPY_AGAIN,
            ));
        }
        return if options.evolve { create(connection, name, description, &[]).await } else { Ok(()) };
    };

    check_origin(table, description)?;
    if options.key.0.is_empty() {
        check_key(table, description)?;
    }
    if options.evolve {
        evolve(connection, table, description, options).await?;
    }
    if description.first {
        check_empty(connection, table).await?;
    }
    Ok(())
}

/// Creates the table that collects a snapshot. It has the column types that the target will have afterwards.
pub async fn create_snapshot_table(
    connection: &mut Connection,
    snapshot: &TableName,
    target: Option<&Table>,
    description: &Description,
) -> Result<()> {
    let Some(target) = target else { return create(connection, snapshot, description, &[]).await };
    check_origin(target, description)?;
    if description.first {
        check_key(target, description)?;
        check_empty(connection, target).await?;
    }

    // Before the first snapshot, a wider type is the user's choice. Later it may be the source's former type.
    let keeps_type = |known: &&Column| {
        let Some(column) = description.columns.iter().find(|column| column.name == known.name) else { return false };
        is_chosen_type(known, &column.stored) || description.first && holds(&known.declared_type, &column.stored)
    };
    let kept: Vec<&Column> = target.columns.iter().filter(keeps_type).collect();
    create(connection, snapshot, description, &kept).await
}

fn check_origin(table: &Table, description: &Description) -> Result<()> {
    if table.origin == description.origin {
        let message = format!("the sink would write the changes of {} back to the same table", table.name);
        return Err(Error::unusable(message, "write to a different database or table"));
    }
    Ok(())
}

fn check_key(table: &Table, description: &Description) -> Result<()> {
    let key = table.primary_key().unwrap_or_default();
    if key.len() == description.key.len() && key.iter().all(|name| description.key.contains(name)) {
        return Ok(());
    }

    let message = format!(
        "{} has the key ({}), but the source table has the key ({})",
        table.name,
        key.join(", "),
        description.key.join(", ")
    );
    Err(Error::unusable(
        message,
        "give both tables the same non-deferrable primary key; or drop the target table so that the sink recreates it",
    ))
}

async fn check_empty(connection: &mut Connection, table: &Table) -> Result<()> {
    if !has_row(connection, table, "true").await? {
        return Ok(());
    }
    Err(Error::unusable(
        format!("cannot write the initial snapshot: the table {} has rows already", table.name),
        "drop or empty the target table, or replace its rows by setting truncate-first = true in the source \
         (mirror: --overwrite)",
    ))
}

async fn has_row(connection: &mut Connection, table: &Table, condition: &str) -> Result<bool> {
    Ok(!connection.query(&format!("SELECT FROM {} WHERE {condition} LIMIT 1", table.alone()), &[]).await?.is_empty())
}

/// Adds and widens columns.
async fn evolve(
    connection: &mut Connection,
    table: &Table,
    description: &Description,
    options: &Options,
) -> Result<()> {
    let has_column = |name: &str| table.columns.iter().any(|known| known.name == name);
    let kept = description.check_kept(&table.name.to_string(), has_column);
    kept.map_err(|message| Error::unusable(message, COPY_AGAIN))?;

    let mut altered = Vec::new();
    let mut actions = Vec::new();
    for column in &description.columns {
        if let Some(action) = alteration(connection, table, column, options).await? {
            altered.push(column);
            actions.push(action);
        }
    }
    if actions.is_empty() {
        return Ok(());
    }

    check_type_names(connection, &altered).await?;
    match connection.execute(&format!("ALTER TABLE {} {}", table.name.quoted(), actions.join(", "))).await {
        Ok(_) => Ok(()),
        Err(error) if error.has_code("0A000") => Err(Error::unusable(
            format!("a column of {} has to change its type: {error}", table.name),
            "drop the object that depends on the column, and create it again once the type has changed",
        )),
        Err(error) => Err(error.if_denied("make the sink's database user the owner of the tables that it must alter")),
    }
}

/// Returns the action of an `ALTER TABLE` that a described column needs.
async fn alteration(
    connection: &mut Connection,
    table: &Table,
    column: &DescribedColumn,
    options: &Options,
) -> Result<Option<String>> {
    let quoted = identifier(&column.name);
    let wanted = &column.stored;
    let Some(known) = table.columns.iter().find(|known| known.name == column.name) else {
        let default = fill_text(connection, column).await?.map(|text| format!("DEFAULT {}", escape_literal(&text)));
        return Ok(Some(format!("ADD IF NOT EXISTS {quoted} {wanted} {}", default.unwrap_or_default())));
    };
    if is_like(known, wanted) {
        return Ok(None);
    }

    // PostgreSQL turns any string into a `bpchar` without rewriting the table, so the source sends no new snapshot.
    let is_string = [oids::TEXT, oids::VARCHAR, oids::CHARACTER].contains(&known.type_oid);
    let is_relabelled = options.pause_tables && is_string && wanted == "bpchar";
    if is_relabelled || holds(wanted, &known.declared_type) {
        return Ok(Some(format!("ALTER {quoted} TYPE {wanted}")));
    }

    // The source may reuse the name of a column that it has dropped, which has held only nulls since then.
    let may_be_leftover = options.pause_tables && !column.continues;
    if may_be_leftover && !has_row(connection, table, &format!("{quoted} IS NOT NULL")).await? {
        // A change of type rewrites the table, which older transactions then find empty.
        if can_be_recreated(connection, table, known).await? {
            return Ok(Some(format!("DROP {quoted}, ADD {quoted} {wanted}")));
        }
        return Ok(Some(format!("ALTER {quoted} TYPE {wanted} USING NULL")));
    }
    if holds(&known.declared_type, wanted) {
        return Ok(None);
    }

    let message = format!(
        "the column {quoted} of {} has the type {}, but the source column has the type {}",
        table.name,
        known.declared_type,
        shortened(wanted)
    );
    let remedy = if options.pause_tables {
        COPY_AGAIN
    } else if table.primary_key().unwrap_or_default().contains(&column.name) {
        "alter the column's type, or drop the target table so that the sink recreates it"
    } else {
        "alter the column's type, or drop the column so that the sink adds it again"
    };
    Err(Error::unusable(message, remedy))
}

/// Returns whether a column has no grant, index, constraint or view that dropping it would affect.
async fn can_be_recreated(connection: &mut Connection, table: &Table, column: &Column) -> Result<bool> {
    const IS_PLAIN: &str = "\
        SELECT attacl IS NULL AND NOT attnotnull AND NOT EXISTS (SELECT FROM pg_depend \
            WHERE (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, attrelid, attnum)) \
        FROM pg_attribute WHERE attrelid = $1::oid AND attname = $2";
    Ok(table.kind == 'r' && connection.query_one(IS_PLAIN, &[&table.oid.to_string(), &column.name]).await?.is(0))
}

/// Creates a table. The columns in `kept` have their own types instead of the described ones.
async fn create(
    connection: &mut Connection,
    name: &TableName,
    description: &Description,
    kept: &[&Column],
) -> Result<()> {
    check_type_names(connection, &description.columns.iter().collect::<Vec<_>>()).await?;
    let mut parts = Vec::new();
    for column in &description.columns {
        let known = kept.iter().find(|known| known.name == column.name);
        parts.push(format!(
            "{} {}",
            identifier(&column.name),
            known.map_or(&column.stored, |known| &known.declared_type)
        ));
    }
    let key: Vec<String> = description.key.iter().map(|name| identifier(name)).collect();
    parts.extend(key.first().map(|_| format!("PRIMARY KEY ({})", key.join(", "))));
    // IF NOT EXISTS would need the right to create it, too.
    let has_schema =
        !connection.query("SELECT FROM pg_namespace WHERE nspname = $1", &[&name.schema]).await?.is_empty();
    let schema = if has_schema { String::new() } else { format!("CREATE SCHEMA {};", identifier(&name.schema)) };
    let create = format!("{schema} CREATE TABLE IF NOT EXISTS {} ({})", name.quoted(), parts.join(", "));
    let created = connection.execute(&create).await;
    if created.as_ref().is_err_and(|error| error.has_code("42501")) {
        check_create(connection, &name.schema).await?;
    }
    created.map(drop)
}

/// Returns whether the user has chosen an enum, a domain or the type of an extension that fits a described type.
fn is_chosen_type(column: &Column, described: &str) -> bool {
    let text = if matches!(column.kind, Kind::Array { .. }) { "text[]" } else { "text" };
    let is_wide_domain = holds(&column.type_name, described) && column.base_modifier < 0;
    column.type_oid >= FIRST_OWN_OID && (described == text || is_wide_domain)
}

/// Returns whether a column holds the values of a described type as what they are, rather than as their text.
fn is_like(column: &Column, described: &str) -> bool {
    let is_text = |name: &str| name.starts_with("text") || name.starts_with("character");
    let is_wide =
        holds(&column.declared_type, described) || holds(&column.type_name, described) && column.base_modifier < 0;
    is_chosen_type(column, described) || is_wide && is_text(&column.declared_type) == is_text(described)
}

/// Returns a sentence for each described column that a table lacks, or has with another type.
pub fn compare_columns(table: Option<&Table>, description: &Description) -> Vec<String> {
    let Some(table) = table else { return vec!["the table is missing in the copy".to_owned()] };
    let mut differences = Vec::new();
    for DescribedColumn { name, stored, .. } in &description.columns {
        match table.columns.iter().find(|known| known.name == *name) {
            None => differences.push(format!("the column {name:?} is missing in the copy")),
            Some(known) if is_like(known, stored) => {}
            Some(Column { declared_type, .. }) => differences.push(format!(
                "the column {name:?} has the type {declared_type} in the copy, but {stored} in the source"
            )),
        }
    }
    differences
}

/// Returns whether a type holds all values of another one. Both are as `format_type` writes them.
fn holds(wide: &str, narrow: &str) -> bool {
    let split = |text: &str| match text.split_once('(').and_then(|(name, rest)| Some((name, rest.split_once(')')?))) {
        Some((name, (limits, rest))) => {
            (format!("{name}{rest}"), limits.split(',').filter_map(|it| it.parse().ok()).collect())
        }
        None => (text.to_owned(), Vec::<i32>::new()),
    };
    if let Some((wide, narrow)) = wide.strip_suffix("[]").zip(narrow.strip_suffix("[]")) {
        return holds(wide, narrow);
    }
    // Their JSON is not their text.
    if wide != narrow && (wide.ends_with("[]") || narrow.ends_with("[]") || narrow == "bytea") {
        return false;
    }
    let ((wide, wide_limits), (narrow, narrow_limits)) = (split(wide), split(narrow));
    let is_fixed = matches!(wide.as_str(), "character" | "bit");
    match (&wide_limits[..], &narrow_limits[..]) {
        _ if wide != narrow => {
            let is_wider = |names: &&[&str]| names.iter().skip_while(|name| **name != narrow).any(|name| *name == wide);
            wide_limits.is_empty() && (wide == "text" || WIDENINGS.iter().any(is_wider))
        }
        ([], _) => true,
        ([long], [short]) => long == short || long > short && !is_fixed,
        ([digits, scale], [fewer, coarser]) => scale >= coarser && digits - scale >= fewer - coarser,
        _ => false,
    }
}

/// Passes on the described columns that a table has. A table that does not exist has no rows.
pub async fn read(
    connection: &mut Connection,
    name: &TableName,
    description: &Description,
    options: &Options,
    mut each: EachRow,
) -> Result<()> {
    let Some(table) = find(connection, name, options).await? else { return Ok(()) };
    let columns = || table.columns.iter().filter(|column| description.columns.iter().any(|it| it.name == column.name));
    let members: Vec<Member> = columns()
        .map(|column| Member::new(&column.name, column.kind.as_read(false), None).keeping_bounds(true))
        .collect();
    let names: Vec<String> = columns().map(|column| identifier(&column.name)).collect();
    connection
        .start::<&str>(&format!("SELECT {} FROM {}", names.join(", "), table.alone()), &[], Encoding::Text)
        .await?;
    let mut json = Vec::new();
    while let Some(row) = connection.next_row().await? {
        json.clear();
        write_row(&members, &fields(&row)?, &mut json)?;
        each(&json);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_type_holds_only_those_whose_values_it_keeps() {
        let wider = [
            ("bigint[]", "smallint[]"),
            ("numeric(12,4)", "numeric(10,2)"),
            ("numeric", "bigint"),
            ("text", "character varying(3)"),
            ("timestamp(6) with time zone", "timestamp(3) with time zone"),
        ];
        assert!(wider.iter().all(|(wide, narrow)| super::holds(wide, narrow) && !super::holds(narrow, wide)));
        let unrelated = [
            ("text", "bytea"),
            ("text", "text[]"),
            ("numeric(10,4)", "numeric(10,2)"),
            ("character(4)", "character(3)"),
            ("numeric(5,0)", "integer"),
        ];
        assert!(unrelated.iter().all(|(one, other)| !super::holds(one, other) && !super::holds(other, one)));
    }
}
