//! Queries of JSON text. The parser passes every clause, with its default if it was left out.

use crate::coercion::{coerce, take};
use crate::expr::Expr;
use crate::function::{BOOLEAN, Function, STRING, compiled, keyword, strict, string, with_nulls};
use crate::json::{self, Json};
use crate::json_path::{Found, JsonPath};
use crate::limits::check_size;
use crate::node::Node;
use crate::site::{Args, Outcome, Site};
use crate::span::Span;
use crate::text::parse_text;
use crate::types::Type;
use crate::value::Value;

const INVALID: &str = "the text is not JSON";
const NOTHING: &str = "the JSON path matches nothing";

pub const FUNCTIONS: &[Function] = &[
    with_nulls("IS JSON", "STRING, KEYWORD", BOOLEAN, |a| {
        Ok(Value::Bool(json::parse(a[0].str())?.is_some_and(|document| match a[1].str() {
            "SCALAR" => json::is_scalar(&document),
            "ARRAY" => matches!(document, Json::List(_)),
            "OBJECT" => matches!(document, Json::Object(_)),
            _ => true,
        })))
    }),
    // After the text and the path: ON ERROR.
    compiled("JSON_EXISTS", "STRING, STRING, KEYWORD", BOOLEAN, |site| with_path(site, exists)),
    // Then: a null of the result's type; ON EMPTY and its default; ON ERROR and its default.
    compiled("JSON_VALUE", "STRING, STRING, ANY, KEYWORD, ANY, KEYWORD, ANY", value_type, |site| {
        with_path(site, value)
    }),
    // Then: a null of the result's type; the wrapper; ON EMPTY; ON ERROR.
    compiled("JSON_QUERY", "STRING, STRING, ANY, KEYWORD, KEYWORD, KEYWORD", query_type, |site| with_path(site, query)),
    strict("JSON_UNQUOTE", "STRING", STRING, |a| match json::parse(a[0].str()) {
        Ok(Some(Json::String(text))) if a[0].str().trim_ascii() == a[0].str() => string(&text),
        _ => Ok(a[0].clone()),
    }),
];

fn with_path(site: Site, body: fn(&mut JsonPath, &Args<'_>) -> Outcome) -> Outcome<Node> {
    let path = site.prepare(1..2, |a| JsonPath::new(a[1].str()))?;
    Ok(site.with_nulls(move |a| if a[0].is_null() || a[1].is_null() { Ok(Value::Null) } else { path.run(a, body) }))
}

/// Why there is no result, and whether ON EMPTY applies instead of ON ERROR.
struct Miss {
    reason: &'static str,
    is_empty: bool,
}

fn search(
    path: &JsonPath,
    a: &Args<'_>,
    read: &dyn Fn(Found<'_>) -> Outcome<Option<Value>>,
) -> Outcome<Result<Value, Miss>> {
    let miss = |reason| Miss { reason, is_empty: path.is_lax };
    let read = |found: Found<'_>| {
        Ok(read(found)?.ok_or(miss("use JSON_VALUE for scalars, and JSON_QUERY for arrays and objects")))
    };
    let conclude = |found: Found<'_>| match (found, path.is_length) {
        (Found::One(Json::List(items)), true) => read(Found::One(&Json::Number(items.len().to_string().into()))),
        (Found::One(Json::Object(members)), true) => read(Found::One(&Json::Number(members.len().to_string().into()))),
        (Found::Nothing, _) | (_, true) => Ok(Err(miss(NOTHING))),
        (found, false) => read(found),
    };

    if let Value::Str(text) = &a[0]
        && let Some(place) = path.scan(Span::of_text(text))
    {
        let Some(place) = place else { return conclude(Found::Nothing) };
        return match json::parse_valid(&text[place])? {
            None | Some(Json::Null) => conclude(Found::Nothing),
            Some(value) => conclude(Found::One(&value)),
        };
    }

    match json::parse_start(a[0].str())? {
        None => Ok(Err(miss(INVALID))),
        Some((Json::Null, _)) => Ok(Err(Miss { reason: NOTHING, is_empty: false })),
        Some((document, _)) => conclude(path.find(&document)?),
    }
}

fn exists(path: &mut JsonPath, a: &Args<'_>) -> Outcome {
    search(path, a, &|_| Ok(Some(Value::Bool(true))))?.or_else(|miss| match a[2].str() {
        _ if miss.is_empty => Ok(Value::Bool(false)),
        "ERROR" => Err(miss.reason.into()),
        "UNKNOWN" => Ok(Value::Null),
        truth => Ok(Value::Bool(truth == "TRUE")),
    })
}

fn value_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let ty = if arguments[2].ty.is_string() { Type::STRING } else { arguments[2].ty.clone() };
    if !(ty.is_string() || ty.is_numeric() || ty == Type::Boolean) {
        return Err(format!(
            "RETURNING must name a string, numeric or boolean type, not {ty}; CAST the result instead"
        ));
    }
    for at in [4, 6] {
        let is_word = arguments[at].ty == Type::Boolean && ty.is_string();
        coerce(&mut arguments[at], &ty)?;
        if is_word {
            arguments[at] = Expr::call("LOWER", vec![take(&mut arguments[at])], Type::STRING);
        }
    }
    Ok(ty)
}

fn value(path: &mut JsonPath, a: &Args<'_>) -> Outcome {
    let otherwise = |clause: usize, reason: &str| {
        if a[clause].str() == "ERROR" { Err(reason.into()) } else { Ok(a[clause + 1].clone()) }
    };
    let read = |found: Found<'_>| match found {
        Found::One(json) if json::is_scalar(json) => parse_text(&json::to_text(json), &a.context.result, a.settings())
            .or_else(|reason| otherwise(5, &reason))
            .map(Some),
        _ => Ok(None),
    };
    search(path, a, &read)?.or_else(|miss| otherwise(if miss.is_empty { 3 } else { 5 }, miss.reason))
}

fn query_type(arguments: &mut [Expr]) -> Outcome<Type> {
    match &arguments[2].ty {
        ty if ty.is_string() => Ok(Type::STRING),
        _ if arguments[4..].iter().any(|clause| keyword(clause) == "EMPTY OBJECT") => {
            Err("EMPTY OBJECT needs RETURNING STRING".into())
        }
        Type::Array(element) if element.is_string() => Ok(Type::Array(Type::STRING.into())),
        ty => Err(format!("RETURNING must name STRING or ARRAY<STRING>, not {ty}")),
    }
}

fn query(path: &mut JsonPath, a: &Args<'_>) -> Outcome {
    let as_text = a.context.result.is_string();
    let wrapper = a[3].str();
    let read = |found: Found<'_>| match found {
        Found::Many(items) if wrapper == "UNCONDITIONAL" => {
            let inner = array(&items, true)?;
            Ok(Some(if as_text {
                Value::of_str(&json::array(&[inner.str().into()]))
            } else {
                Value::of_items(vec![inner])
            }))
        }
        Found::Many(items) => array(&items, as_text).map(Some),
        Found::One(Json::List(items)) if wrapper != "UNCONDITIONAL" => {
            array(&items.iter().collect::<Vec<_>>(), as_text).map(Some)
        }
        Found::One(json) if wrapper != "WITHOUT" => array(&[json], as_text).map(Some),
        Found::One(json @ Json::Object(_)) if as_text => string(&json::serialize(json)).map(Some),
        _ => Ok(None),
    };
    search(path, a, &read)?.or_else(|miss| match a[if miss.is_empty { 4 } else { 5 }].str() {
        "ERROR" => Err(miss.reason.into()),
        "EMPTY ARRAY" => array(&[], as_text),
        "EMPTY OBJECT" => string("{}"),
        _ => Ok(Value::Null),
    })
}

fn array(items: &[&Json<'_>], as_text: bool) -> Outcome {
    let mut texts = Vec::new();
    let mut size = 0;
    for item in items {
        let text = if as_text { json::serialize(item) } else { json::to_text(item).into() };
        size += text.len() as u64;
        check_size(size)?;
        texts.push(text);
    }
    if as_text {
        return string(&json::array(&texts));
    }
    let element = |(item, text): (&&Json<'_>, String)| {
        if matches!(item, Json::Null) { Value::Null } else { Value::of_str(&text) }
    };
    Ok(Value::of_items(items.iter().zip(texts).map(element).collect()))
}
