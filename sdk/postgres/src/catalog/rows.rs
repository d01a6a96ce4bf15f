//! The rows of the relations that have any. A row has the values of all relations that describe its object.

use millrace_formats::typed::Field;
use millrace_postgres_calls::{StoredTable, settings};

use crate::context::{Context, SCHEMAS, key_name, row_type};
use crate::error::Result;
use crate::syntax::keywords;
use crate::values::types::{Type, modifier_parts};
use crate::values::value::Value;

pub type Row = Vec<(&'static str, Value)>;

const HEAP: i64 = 2;
const BTREE: i64 = 403;
const DEFAULT_COLLATION: i64 = 100;

macro_rules! row {
    ($($($name:ident)|+ = $value:expr),* $(,)?) => {
        [$((&[$(stringify!($name)),+][..], Value::from($value))),*]
            .into_iter()
            .flat_map(|(names, value)| names.iter().map(move |name| (*name, value.clone())))
            .collect::<Row>()
    };
}

pub fn of(relation: &str, context: &Context<'_>) -> Result<Vec<Row>> {
    let request = context.request;
    let mut rows = match relation {
        "pg_collation" | "pg_database" | "pg_roles" | "pg_tablespace" => vec![Row::new()],
        "pg_am" => {
            vec![row![oid = HEAP, amname = "heap", amtype = "t"], row![oid = BTREE, amname = "btree", amtype = "i"]]
        }
        "pg_namespace" | "schemata" => SCHEMAS.map(|(id, name)| row![oid = id, nspname | schema_name = name]).into(),
        "pg_get_keywords" => keywords().map(|word| row![word = word]).collect(),
        "pg_settings" => {
            settings::all().map(|(name, _)| row![name = name, setting = request.settings.get(name)]).collect()
        }
        "pg_type" => Type::all().map(of_type).collect(),
        _ => {
            context.ids().iter().map(|(id, table)| of_table(relation, *id, table)).collect::<Result<Vec<_>>>()?.concat()
        }
    };
    let session =
        row![datname | catalog_name | table_catalog = &*request.database, rolname | tableowner = &*request.user];
    rows.iter_mut().for_each(|row| row.extend_from_slice(&session));
    Ok(rows)
}

fn collation(of: Type) -> i64 {
    if of.info().of.is_string() { DEFAULT_COLLATION } else { 0 }
}

fn of_type(of: Type) -> Row {
    row![
        oid = i64::from(of.id()),
        typname = of.catalog_name(),
        typlen = i64::from(of.bytes()),
        typtype = if matches!(of.category(), 'P' | 'X') { "p" } else { "b" },
        typcategory = of.category().to_string(),
        typelem = i64::from(of.element().map_or(0, Type::id)),
        typarray = i64::from(of.array().map_or(0, Type::id)),
        typcollation = collation(of),
    ]
}

fn of_column(relation: i64, (field, number): (&Field, i64)) -> Row {
    let (of, modifier) = Type::of_stored(&field.of.kind);
    let [precision, scale] = match (of, modifier_parts(modifier)) {
        (Type::Numeric, Some(parts)) => parts.map(|part| Some(i64::from(part))),
        (Type::Float4, _) => [Some(24), None],
        (Type::Float8, _) => [Some(53), None],
        _ => [8 * i64::from(of.bytes()), 0].map(|part| of.is_integer().then_some(part)),
    };
    row![
        attrelid = relation,
        attname | column_name = &*field.name,
        attnum | ordinal_position = number,
        atttypid = i64::from(of.id()),
        atttypmod = i64::from(modifier),
        attlen = i64::from(of.bytes()),
        attndims = i64::from(of.is_array()),
        attstorage = if of.bytes() > 0 { "p" } else { "x" },
        attnotnull = !field.of.is_nullable,
        attcollation = collation(of),
        is_nullable = if field.of.is_nullable { "YES" } else { "NO" },
        data_type = if of.is_array() { "ARRAY".to_owned() } else { of.to_string() },
        udt_name = of.catalog_name(),
        numeric_precision = precision,
        numeric_scale = scale,
        datetime_precision = (of.category() == 'D').then_some(if of == Type::Date { 0_i64 } else { 6 }),
    ]
}

fn of_table(relation: &str, id: i64, table: &StoredTable) -> Result<Vec<Row>> {
    let row_type = row_type(table)?;
    let fields = row_type.fields();
    let positions = table.key.iter().filter_map(|name| row_type.position(name));
    let columns = fields.iter().zip(1..).map(|column| of_column(id, column));
    let key_columns = positions.clone().map(|at| &fields[at]).zip(1..).map(|column| of_column(id + 1, column));
    let key = table.key.first().map(|_| {
        row![
            oid | conindid | indexrelid = id + 1,
            conrelid | indrelid = id,
            relname | conname = key_name(table),
            relkind = "i",
            relam = BTREE,
            relnatts | indnatts | indnkeyatts = table.key.len(),
            conkey | indkey = positions.clone().map(|at| at + 1).collect::<Value>(),
            indoption | indclass | indcollation = vec![Value::Int(0); table.key.len()],
        ]
    });
    let own = row![
        oid = id,
        relname | tablename = &*table.name,
        relkind = "r",
        relam = HEAP,
        relnatts = fields.len(),
        relhasindex | hasindexes = key.is_some(),
    ];
    let mut rows = match relation {
        "pg_tables" | "tables" => vec![own],
        "pg_class" => [own].into_iter().chain(key).collect(),
        "pg_index" | "pg_constraint" | "table_constraints" => Vec::from_iter(key),
        "pg_attribute" => columns.chain(key_columns).collect(),
        "columns" => columns.collect(),
        "key_column_usage" => key_columns.collect(),
        _ => Vec::new(),
    };
    rows.iter_mut().for_each(|row| row.extend(row![table_name = &*table.name, constraint_name = key_name(table)]));
    Ok(rows)
}
