//! Creates and extends the tables that a source describes, and reads them for a comparison with it.
//!
//! Invariant: a table only grows. No column is dropped or narrowed, so changes that wait for their checkpoint still fit.

use millrace_connector_api::EachRow;
use millrace_connector_api::change_events::{COPY_AGAIN, DescribedColumn, Description};

use super::options::Options;
use crate::catalog::{Column, Table, TableName};
use crate::client::{Connection, Encoding, fields, identifier};
use crate::error::{Error, Result, shortened};
use crate::to_json::{Member, write_row};
use crate::types::{FIRST_OWN_OID, Kind, Kinds};

/// Each type holds the values of those before it.
const WIDENINGS: [&[&str]; 3] =
    [&["smallint", "integer", "bigint", "numeric"], &["real", "double precision"], &["character varying", "text"]];

const DENIED: &str =
    "grant the user CREATE on the target database and schema, so that the sink can create and alter tables";

async fn find(connection: &mut Connection, name: &TableName, options: &Options) -> Result<Option<Table>> {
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
        SELECT format('GRANT USAGE, CREATE ON SCHEMA %I TO %I;', nspname, current_user) FROM pg_namespace \
        WHERE nspname = coalesce(nullif($1, ''), current_schema(), 'public') AND NOT has_schema_privilege(oid, 'CREATE') \
        AND NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = pg_namespace.oid AND relname = 'millrace_sink_parts')";
    match connection.query(MISSING, &[options.staging_schema.as_deref().unwrap_or_default()]).await?.pop() {
        Some(row) => Err(Error::unusable(
            format!("the target database is not set up; run this statement first:\n  {}\n", row.get::<String>(0)?),
            "run the statement as a database administrator",
        )),
        None => Ok(()),
    }
}

/// Returns a column's type as SQL. Whoever can send a record must not be able to run a statement.
async fn checked_type<'a>(connection: &mut Connection, column: &'a DescribedColumn) -> Result<&'a str> {
    let text = column.stored.as_str();
    let is_plain =
        text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" (),[]_-".contains(&byte)) && !text.contains("--");
    if is_plain && connection.query_one("SELECT to_regtype($1) IS NOT NULL", &[text]).await?.is(0) {
        return Ok(text);
    }
    let message =
        format!("the target server does not have the type {:?} of the column {:?}", shortened(text), column.name);
    Err(Error::unusable(message, "use a target server whose PostgreSQL version is at least that of the source"))
}

/// Makes a table fit its description.
pub async fn follow(
    connection: &mut Connection,
    name: &TableName,
    description: &Description,
    options: &Options,
) -> Result<()> {
    let Some(table) = find(connection, name, options).await? else {
        if description.continues {
            return Err(Error::unusable(
                format!("{name} is missing; creating it now would miss the rows that the source has already sent"),
                COPY_AGAIN,
            ));
        }
        return if options.evolve { create(connection, name, description).await } else { Ok(()) };
    };
    if table.origin(connection).await? == description.origin {
        let message = format!("the sink would write the changes of {} back to the same table", table.name);
        return Err(Error::unusable(message, "write to a different database or table"));
    }
    let key = table.primary_key().unwrap_or_default();
    let has_key = key.len() == description.key.len() && key.iter().all(|name| description.key.contains(name));
    if !has_key && options.key.0.is_empty() {
        let message = format!(
            "{} has the key ({}), but the source table has the key ({})",
            table.name,
            key.join(", "),
            description.key.join(", ")
        );
        return Err(Error::unusable(
            message,
            "give both tables the same non-deferrable primary key; or drop the target table so that the sink \
             recreates it",
        ));
    }
    if options.evolve {
        let has_column = |name: &str| table.columns.iter().any(|known| known.name == name);
        let kept = description.check_kept(&table.name.to_string(), has_column);
        kept.map_err(|message| Error::unusable(message, COPY_AGAIN))?;
    }
    let mut actions = Vec::new();
    for column in description.columns.iter().filter(|_| options.evolve) {
        let quoted = identifier(&column.name);
        match table.columns.iter().find(|known| known.name == column.name) {
            None => actions.push(format!("ADD IF NOT EXISTS {quoted} {}", checked_type(connection, column).await?)),
            Some(known) if holds(&known.declared_type, &column.stored) => {}
            Some(known) if holds(&column.stored, &known.declared_type) => {
                actions.push(format!("ALTER {quoted} TYPE {}", checked_type(connection, column).await?));
            }
            // The user may have chosen an enum or a domain, or the type of an extension.
            Some(known)
                if takes_text(known, &column.stored)
                    || holds(&known.type_name, &column.stored) && known.base_modifier < 0 => {}
            Some(Column { declared_type, .. }) => {
                let message = format!(
                    "the column {quoted} of {} has the type {declared_type}, but the source column has the type {}",
                    table.name,
                    shortened(&column.stored)
                );
                let remedy = match key.contains(&column.name) {
                    true => "alter the column's type, or drop the target table so that the sink recreates it",
                    false => "alter the column's type, or drop the column so that the sink adds it again",
                };
                return Err(Error::unusable(message, remedy));
            }
        }
    }
    if !actions.is_empty() {
        let alter = format!("ALTER TABLE {} {}", table.name.quoted(), actions.join(", "));
        connection.execute(&alter).await.map_err(|error| {
            error.if_denied("make the sink's database user the owner of the tables that it must alter")
        })?;
    }
    if description.first && !connection.query(&format!("SELECT FROM {} LIMIT 1", table.alone()), &[]).await?.is_empty()
    {
        return Err(Error::unusable(
            format!("cannot write the initial snapshot: the table {} has rows already", table.name),
            "drop or empty the target table, or replace its rows by setting truncate-first = true in the source \
             (`millrace mirror --overwrite`)",
        ));
    }
    Ok(())
}

async fn create(connection: &mut Connection, name: &TableName, description: &Description) -> Result<()> {
    let mut parts = Vec::new();
    for column in &description.columns {
        parts.push(format!("{} {}", identifier(&column.name), checked_type(connection, column).await?));
    }
    let key: Vec<String> = description.key.iter().map(|name| identifier(name)).collect();
    parts.extend(key.first().map(|_| format!("PRIMARY KEY ({})", key.join(", "))));
    // IF NOT EXISTS would need the right to create it, too.
    let has_schema =
        !connection.query("SELECT FROM pg_namespace WHERE nspname = $1", &[&name.schema]).await?.is_empty();
    let schema = if has_schema { String::new() } else { format!("CREATE SCHEMA {};", identifier(&name.schema)) };
    let create = format!("{schema} CREATE TABLE IF NOT EXISTS {} ({})", name.quoted(), parts.join(", "));
    connection.execute(&create).await.map(drop).map_err(|error| error.if_denied(DENIED))
}

/// Returns whether a column has a type of the user's own that may be the one behind a described text.
fn takes_text(Column { kind, type_oid, .. }: &Column, described: &str) -> bool {
    let is_array = matches!(kind, Kind::Array { .. });
    *type_oid >= FIRST_OWN_OID && described == if is_array { "text[]" } else { "text" }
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
