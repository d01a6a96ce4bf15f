//! System information functions, with which clients inspect their session and the catalog.

use millrace_postgres_calls::{Command, StoredTable};

use super::overload::{Body, Overload, overload, unsupported_overload};
use crate::context::{Context, primary_key_name};
use crate::error::{Result, unsupported};
use crate::settings;
use crate::syntax::quote_identifier;
use crate::values::types::NO_MODIFIER;
use crate::values::types::Type::{
    self, Array, Bool, Int4, Int8, Name, Numeric, Oid, Regclass, Regnamespace, Regtype, Text, Void,
};
use crate::values::value::Value;

/// PostgreSQL's number for this encoding.
const UTF8: i64 = 6;

fn setting(name: &Value, context: &Context<'_>) -> Result<Value> {
    Ok(context.request.settings.get(settings::name(name.text())?).into())
}

/// Within a larger query, the result would depend on the order of evaluation. There, only the current value is accepted.
fn set_config(args: &[Value], context: &Context<'_>) -> Result<Value> {
    if context.may_change_setting.get() {
        let name = settings::name(args[0].text())?;
        let value = settings::value(name, args[1].text())?;
        let set = Command::Set { name: name.to_owned(), value: Some(value.clone()), is_local: args[2].boolean() };
        context.side_effect.set(Some(set));
        return Ok(value.into());
    }

    let current = setting(&args[0], context)?;
    if args[1] == current { Ok(current) } else { unsupported("changing a setting within a query; use SET") }
}

/// A key is part of its table's files, so its index takes no space.
fn relation_bytes(oid: &Value, context: &Context<'_>) -> Result<i64> {
    if key_of(oid, context).is_some() {
        return Ok(0);
    }

    let table = context.tables_by_oid().get(&oid.int());
    match context.tables.iter().position(|known| Some(known) == table) {
        Some(index) => Ok(context.storage.table_bytes(index).cast_signed()),
        None => unsupported("the size of a relation that is not a stored table"),
    }
}

/// Implements `pg_size_pretty`, which uses the smallest unit that gives a number below 10,240.
fn pretty_size(bytes: i64) -> String {
    let mut text = String::new();
    for (power, unit) in (0..).zip(["bytes", "kB", "MB", "GB", "TB", "PB"]) {
        let unit_bytes = 1024_u64.pow(power);
        let rounded = (bytes.unsigned_abs() + unit_bytes / 2) / unit_bytes;
        text = format!("{}{rounded} {unit}", if bytes < 0 { "-" } else { "" });
        if rounded < 10 * 1024 {
            break;
        }
    }
    text
}

/// Returns the table of an index or a constraint, and the columns of its key.
fn key_of<'a>(oid: &Value, context: &'a Context<'_>) -> Option<(&'a StoredTable, Vec<String>)> {
    let table = context.tables_by_oid().get(&(oid.int() - 1))?;
    Some((table, table.key.iter().map(|column| quote_identifier(column)).collect()))
}

/// Implements `pg_get_indexdef(index [, column, pretty])`. Column 0 means the whole definition.
fn index_definition(args: &[Value], context: &Context<'_>) -> Option<String> {
    let (table, columns) = key_of(&args[0], context)?;
    let schema = if args.get(2).is_some_and(Value::boolean) { "" } else { "public." };
    let [index, table] = [&primary_key_name(table), &table.name].map(|name| quote_identifier(name));
    match args.get(1).map_or(0, Value::int) {
        0 => Some(format!("CREATE UNIQUE INDEX {index} ON {schema}{table} USING btree ({})", columns.join(", "))),
        number => columns.into_iter().nth(usize::try_from(number - 1).ok()?),
    }
}

fn format_type(args: &[Value]) -> Option<String> {
    let modifier = args[1].non_null().map_or(NO_MODIFIER, |modifier| modifier.int() as i32);
    Some(match args[0].non_null()?.int() {
        0 => "-".to_owned(),
        oid => Type::from_oid(oid as u32).map_or_else(|| "???".to_owned(), |overload| overload.with_modifier(modifier)),
    })
}

/// Implements `has_*_privilege([user,] object, privileges)`: everything may be read, and nothing written. `kind` is
/// used to check that the object exists. It is `None` for databases, which may have any name.
fn has_privilege(args: &[Value], kind: Option<Type>, context: &Context<'_>) -> Result<Value> {
    if let (Value::Text(name), Some(kind)) = (&args[args.len() - 2], kind) {
        context.oid_of(name, kind)?;
    }
    let requested = args[args.len() - 1].text().to_ascii_lowercase();
    Ok(requested.split(',').any(|privilege| matches!(privilege.trim(), "select" | "usage" | "connect")).into())
}

fn privilege_overloads(body: Body) -> Vec<Overload> {
    [&[Text, Text][..], &[Oid, Text], &[Name, Text, Text], &[Name, Oid, Text]]
        .map(|parameters| overload(parameters, Bool, body))
        .into()
}

/// Returns the overloads of a system information function.
pub fn functions(name: &str) -> Vec<Overload> {
    // There are no comments, defaults, sequences, partitions or views.
    let always_null: Body = |_, _| Ok(Value::Null);
    let user: Body = |_, context| Ok(context.request.user.as_str().into());

    let single = match name {
        "has_table_privilege" | "has_any_column_privilege" => {
            return privilege_overloads(|args, context| has_privilege(args, Some(Regclass), context));
        }
        "has_schema_privilege" => {
            return privilege_overloads(|args, context| has_privilege(args, Some(Regnamespace), context));
        }
        "has_database_privilege" => return privilege_overloads(|args, context| has_privilege(args, None, context)),
        "pg_size_pretty" => {
            let of_integer = overload(&[Int8], Text, |args, _| Ok(pretty_size(args[0].int()).into()));
            return vec![of_integer, unsupported_overload(&[Numeric])];
        }
        "pg_table_size" | "pg_relation_size" | "pg_total_relation_size" => {
            overload(&[Regclass], Int8, |args, context| Ok(relation_bytes(&args[0], context)?.into()))
        }
        "pg_backend_pid" => overload(&[], Int4, |_, context| Ok(i64::from(context.request.process_id).into())),
        "pg_my_temp_schema" => overload(&[], Oid, |_, _| Ok(Value::Int(0))),
        "version" => {
            overload(&[], Text, |_, _| Ok(concat!("PostgreSQL 15.0 (Millrace ", env!("CARGO_PKG_VERSION"), ")").into()))
        }
        "current_user" | "current_role" | "session_user" | "user" => overload(&[], Name, user),
        "pg_get_userbyid" => overload(&[Oid], Name, user),
        "current_database" | "current_catalog" => {
            overload(&[], Name, |_, context| Ok(context.request.database.as_str().into()))
        }
        "current_schema" => overload(&[], Name, |_, context| Ok(context.search_path(false).first().copied().into())),
        "current_schemas" => overload(&[Bool], Array(&Name), |args, context| {
            Ok(context.search_path(args[0].boolean()).into_iter().collect())
        }),
        "current_setting" => overload(&[Text, Bool], Text, |args, context| setting(&args[0], context)).optional(1),
        "set_config" => overload(&[Text, Text, Bool], Text, set_config),
        "pg_advisory_unlock_all" => overload(&[], Void, |_, _| Ok("".into())),
        "pg_is_in_recovery" => overload(&[], Bool, |_, _| Ok(false.into())),
        "pg_relation_is_publishable" => overload(&[Regclass], Bool, |_, _| Ok(false.into())),
        "pg_table_is_visible" => {
            overload(&[Oid], Bool, |args, context| Ok(context.is_relation_visible(args[0].int()).into()))
        }
        "pg_type_is_visible" | "pg_collation_is_visible" | "pg_function_is_visible" => {
            overload(&[Oid], Bool, |_, _| Ok(true.into()))
        }
        "pg_encoding_to_char" => overload(&[Int4], Name, |args, _| match args[0].int() {
            UTF8 => Ok("UTF8".into()),
            _ => unsupported("other encodings"),
        }),
        "format_type" => overload(&[Oid, Int4], Text, |args, _| Ok(format_type(args).into())).taking_nulls(),
        "to_regclass" => {
            overload(&[Text], Regclass, |args, context| Ok(context.oid_of(args[0].text(), Regclass).ok().into()))
        }
        "to_regtype" => {
            overload(&[Text], Regtype, |args, context| Ok(context.oid_of(args[0].text(), Regtype).ok().into()))
        }
        "to_regnamespace" => overload(&[Text], Regnamespace, |args, context| {
            Ok(context.oid_of(args[0].text(), Regnamespace).ok().into())
        }),
        "pg_get_indexdef" => {
            overload(&[Oid, Int4, Bool], Text, |args, context| Ok(index_definition(args, context).into())).optional(2)
        }
        "pg_get_constraintdef" => {
            let definition: Body = |args, context| {
                Ok(key_of(&args[0], context).map(|(_, key)| format!("PRIMARY KEY ({})", key.join(", "))).into())
            };
            overload(&[Oid, Bool], Text, definition).optional(1)
        }
        "pg_get_expr" => overload(&[Text, Oid, Bool], Text, always_null).optional(1),
        "pg_get_serial_sequence" => overload(&[Text; 2], Text, always_null),
        "pg_get_statisticsobjdef_columns"
        | "pg_get_partkeydef"
        | "pg_get_viewdef"
        | "pg_get_function_result"
        | "pg_get_function_arguments" => overload(&[Oid, Bool], Text, always_null).optional(1),
        "obj_description" | "shobj_description" => overload(&[Oid, Name], Text, always_null).optional(1),
        "col_description" => overload(&[Oid, Int4], Text, always_null),
        _ => return Vec::new(),
    };
    vec![single]
}
