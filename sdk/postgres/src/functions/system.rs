//! The functions by which clients ask about their session and the catalog.

use millrace_postgres_calls::StoredTable;

use super::overload::{Body, Overload, of};
use crate::context::{Context, key_name};
use crate::error::{Result, unsupported};
use crate::settings;
use crate::syntax::quoted;
use crate::values::types::NO_MODIFIER;
use crate::values::types::Type::{self, Array, Bool, Int4, Name, Oid, Regclass, Regnamespace, Regtype, Text, Void};
use crate::values::value::Value;

/// The id of that encoding.
const UTF8: i64 = 6;

fn setting(name: &Value, context: &Context<'_>) -> Result<Value> {
    Ok(context.request.settings.get(settings::name(name.text())?).into())
}

fn set_config(a: &[Value], context: &Context<'_>) -> Result<Value> {
    let current = setting(&a[0], context)?;
    if a[1] == current { Ok(current) } else { unsupported("changing a setting with set_config; use SET") }
}

/// Returns the table of an index or a constraint, and the columns of its key.
fn key_of<'a>(id: &Value, context: &'a Context<'_>) -> Option<(&'a StoredTable, Vec<String>)> {
    let table = context.ids().get(&(id.int() - 1))?;
    Some((table, table.key.iter().map(|column| quoted(column)).collect()))
}

fn index_definition(a: &[Value], context: &Context<'_>) -> Option<String> {
    let (table, columns) = key_of(&a[0], context)?;
    let schema = if a.get(2).is_some_and(Value::boolean) { "" } else { "public." };
    let [index, table] = [&key_name(table), &table.name].map(|name| quoted(name));
    match a.get(1).map_or(0, Value::int) {
        0 => Some(format!("CREATE UNIQUE INDEX {index} ON {schema}{table} USING btree ({})", columns.join(", "))),
        number => columns.into_iter().nth(usize::try_from(number - 1).ok()?),
    }
}

fn format_type(a: &[Value]) -> Option<String> {
    let modifier = a[1].non_null().map_or(NO_MODIFIER, |modifier| modifier.int() as i32);
    Some(match a[0].non_null()?.int() {
        0 => "-".to_owned(),
        id => Type::with_id(id as u32).map_or_else(|| "???".to_owned(), |of| of.with_modifier(modifier)),
    })
}

fn schemas(with_implicit: bool, context: &Context<'_>) -> impl Iterator<Item = &'static str> {
    let is_listed = context.request.settings.get("search_path").is_some_and(|path| path.starts_with("pg_catalog"));
    ["pg_catalog", "public"].into_iter().skip((!with_implicit && !is_listed).into())
}

/// The last two arguments are the object and the privileges. A database can have any name, so it has no `kind`.
fn only_reads(a: &[Value], kind: Option<Type>, context: &Context<'_>) -> Result<Value> {
    if let (Value::Text(name), Some(kind)) = (&a[a.len() - 2], kind) {
        context.id_of(name, kind)?;
    }
    let asked = a[a.len() - 1].text().to_ascii_lowercase();
    Ok(asked.split(',').any(|right| matches!(right.trim(), "select" | "usage" | "connect")).into())
}

fn privileges(body: Body) -> Vec<Overload> {
    [&[Text, Text][..], &[Oid, Text], &[Name, Text, Text], &[Name, Oid, Text]].map(|it| of(it, Bool, body)).into()
}

pub fn functions(name: &str) -> Vec<Overload> {
    // There are no comments, defaults, sequences, partitions or views.
    let none: Body = |_, _| Ok(Value::Null);
    let user: Body = |_, cx| Ok(cx.request.user.as_str().into());
    let only = match name {
        "has_table_privilege" | "has_any_column_privilege" => {
            return privileges(|a, cx| only_reads(a, Some(Regclass), cx));
        }
        "has_schema_privilege" => return privileges(|a, cx| only_reads(a, Some(Regnamespace), cx)),
        "has_database_privilege" => return privileges(|a, cx| only_reads(a, None, cx)),
        "version" => {
            of(&[], Text, |_, _| Ok(concat!("PostgreSQL 15.0 (Millrace ", env!("CARGO_PKG_VERSION"), ")").into()))
        }
        "current_user" | "current_role" | "session_user" | "user" => of(&[], Name, user),
        "pg_get_userbyid" => of(&[Oid], Name, user),
        "current_database" | "current_catalog" => of(&[], Name, |_, cx| Ok(cx.request.database.as_str().into())),
        "current_schema" => of(&[], Name, |_, cx| Ok(schemas(false, cx).next().into())),
        "current_schemas" => of(&[Bool], Array(&Name), |a, cx| Ok(schemas(a[0].boolean(), cx).collect())),
        "current_setting" => of(&[Text, Bool], Text, |a, cx| setting(&a[0], cx)).optional(1),
        "set_config" => of(&[Text, Text, Bool], Text, set_config),
        "pg_advisory_unlock_all" => of(&[], Void, |_, _| Ok("".into())),
        "pg_is_in_recovery" => of(&[], Bool, |_, _| Ok(false.into())),
        "pg_relation_is_publishable" => of(&[Regclass], Bool, |_, _| Ok(false.into())),
        "pg_table_is_visible" => of(&[Oid], Bool, |a, cx| Ok(cx.has_relation(a[0].int()).then_some(true).into())),
        "pg_type_is_visible" | "pg_collation_is_visible" | "pg_function_is_visible" => {
            of(&[Oid], Bool, |_, _| Ok(true.into()))
        }
        "pg_encoding_to_char" => of(&[Int4], Name, |a, _| match a[0].int() {
            UTF8 => Ok("UTF8".into()),
            _ => unsupported("other encodings"),
        }),
        "format_type" => of(&[Oid, Int4], Text, |a, _| Ok(format_type(a).into())).taking_nulls(),
        "to_regclass" => of(&[Text], Regclass, |a, cx| Ok(cx.id_of(a[0].text(), Regclass).ok().into())),
        "to_regtype" => of(&[Text], Regtype, |a, cx| Ok(cx.id_of(a[0].text(), Regtype).ok().into())),
        "to_regnamespace" => of(&[Text], Regnamespace, |a, cx| Ok(cx.id_of(a[0].text(), Regnamespace).ok().into())),
        "pg_get_indexdef" => of(&[Oid, Int4, Bool], Text, |a, cx| Ok(index_definition(a, cx).into())).optional(2),
        "pg_get_constraintdef" => {
            let definition: Body =
                |a, cx| Ok(key_of(&a[0], cx).map(|(_, key)| format!("PRIMARY KEY ({})", key.join(", "))).into());
            of(&[Oid, Bool], Text, definition).optional(1)
        }
        "pg_get_expr" => of(&[Text, Oid, Bool], Text, none).optional(1),
        "pg_get_serial_sequence" => of(&[Text; 2], Text, none),
        "pg_get_statisticsobjdef_columns"
        | "pg_get_partkeydef"
        | "pg_get_viewdef"
        | "pg_get_function_result"
        | "pg_get_function_arguments" => of(&[Oid, Bool], Text, none).optional(1),
        "obj_description" | "shobj_description" => of(&[Oid, Name], Text, none).optional(1),
        "col_description" => of(&[Oid, Int4], Text, none),
        _ => return Vec::new(),
    };
    vec![only]
}
