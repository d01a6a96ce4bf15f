//! Builds JSON text. The first argument of a constructor is `NULL` or `ABSENT`, from its ON NULL clause.

use std::fmt::Write;

use base64::prelude::{BASE64_STANDARD, Engine};

use crate::coercion::take;
use crate::expr::Expr;
use crate::function::{Function, STRING, strict, string, with_nulls};
use crate::json;
use crate::limits::check_size;
use crate::settings::Settings;
use crate::site::{Args, Outcome};
use crate::text::to_text;
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    strict(
        "JSON_STRING",
        "ANY",
        |a| check_keys(&a[0].ty).map(|()| Type::STRING),
        |a| bounded(&to_json(&a[0], a.ty(0))?),
    ),
    with_nulls(
        "JSON_ARRAY",
        "KEYWORD, ANY...",
        |a| a[1..].iter_mut().try_for_each(serialize).map(|()| Type::STRING),
        |a| bounded(&json::array(&(1..a.values.len()).filter_map(|at| part(a, at)).collect::<Vec<_>>())),
    ),
    with_nulls("JSON_OBJECT", "KEYWORD, ANY...", object_type, |a| {
        let mut members = Vec::new();
        for at in (1..a.values.len()).step_by(2) {
            let key = key(&a[at])?;
            members.extend(part(a, at + 1).map(|value| (key, value)));
        }
        bounded(&json::object(members))
    }),
    strict("JSON", "STRING", STRING, |a| match json::parse(a[0].str())? {
        Some(document) => string(&json::serialize(&document)),
        None if a[0].str().trim().is_empty() => Ok(Value::Null),
        None => Err("the text is not JSON; test it with IS JSON".into()),
    }),
    strict("JSON_QUOTE", "STRING", STRING, |a| {
        let mut out = String::new();
        for unit in json::quote(a[0].str()).encode_utf16() {
            match u8::try_from(unit) {
                Ok(b'/') => out.push_str("\\/"),
                Ok(ascii @ ..128) => out.push(ascii.into()),
                _ => _ = write!(out, "\\u{unit:04x}"),
            }
        }
        bounded(&out)
    }),
];

/// Whether a call's result goes into a constructor as it is, without quotes.
pub fn builds_json(name: &str) -> bool {
    matches!(name, "JSON" | "JSON_OBJECT" | "JSON_ARRAY")
}

fn bounded(text: &str) -> Outcome {
    check_size(text.len() as u64)?;
    string(text)
}

fn serialize(value: &mut Expr) -> Outcome<()> {
    check_keys(&value.ty)?;
    if !value.as_call().is_some_and(|(name, _)| builds_json(name)) {
        *value = Expr::call("JSON_STRING", vec![take(value)], Type::STRING);
    }
    Ok(())
}

fn check_key(ty: &Type) -> Outcome<()> {
    if ty.is_string() { Ok(()) } else { Err(format!("the keys of JSON must be strings, not {ty}; CAST them")) }
}

fn check_keys(ty: &Type) -> Outcome<()> {
    match ty {
        Type::Array(element) => check_keys(element),
        Type::Map(key, _) | Type::Multiset(key) => check_key(key).and(check_keys(ty.mapped())),
        Type::Row(fields) => fields.iter().try_for_each(|field| check_keys(&field.ty)),
        _ => Ok(()),
    }
}

fn object_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let (members, []) = arguments[1..].as_chunks_mut() else { return Err("each key needs a value".into()) };
    for [key, value] in members {
        check_key(&key.ty)?;
        serialize(value)?;
    }
    Ok(Type::STRING)
}

fn key(value: &Value) -> Outcome<&str> {
    if value.is_null() { Err("a key of JSON cannot be NULL".into()) } else { Ok(value.str()) }
}

fn part(a: &Args<'_>, at: usize) -> Option<String> {
    if a[at].is_null() { (a[0].str() == "NULL").then(|| "null".into()) } else { Some(a[at].str().into()) }
}

fn to_json(value: &Value, ty: &Type) -> Outcome<String> {
    let text = |ty| to_text(value, ty, &Settings::default());
    Ok(match (value, ty) {
        (Value::Null, _) => "null".into(),
        (Value::Bool(truth), _) => truth.to_string(),
        (Value::Str(text), _) => json::quote(text),
        (Value::Bytes(bytes), _) => json::quote(&BASE64_STANDARD.encode(bytes)),
        (Value::Float(number), _) if !number.is_finite() => json::quote(&text(ty)),
        (Value::Timestamp(..), _) => {
            let full = text(&Type::Timestamp(9)).replace(' ', "T");
            let zone = if matches!(ty, Type::TimestampLtz(_)) { "Z" } else { "" };
            json::quote(&[full.trim_end_matches('0').trim_end_matches('.'), zone].concat())
        }
        (Value::List(items), Type::Array(element)) => {
            json::array(&items.iter().map(|item| to_json(item, element)).collect::<Outcome<Vec<_>>>()?)
        }
        (Value::List(items), Type::Row(fields)) => {
            let members =
                fields.iter().zip(items.iter()).map(|(field, item)| Ok((&*field.name, to_json(item, &field.ty)?)));
            json::object(members.collect::<Outcome<_>>()?)
        }
        (Value::List(_), _) => {
            let members = value.entries().iter().map(|[name, item]| Ok((key(name)?, to_json(item, ty.mapped())?)));
            json::object(members.collect::<Outcome<_>>()?)
        }
        (Value::Float(_), _) => json::number(&text(&Type::Double)),
        _ if ty.is_numeric() => json::number(&text(ty)),
        _ => json::quote(&text(ty)),
    })
}
