//! Functions that join and rewrite strings.

use super::strings::{after, length};
use crate::access::char_offset;
use crate::coercion::unify;
use crate::expr::Expr;
use crate::function::{FIRST, Function, STRING, compiled, strict, string, with_nulls};
use crate::kernels::{bytes, on_ascii};
use crate::limits::{append, check_size};
use crate::node::Node;
use crate::site::{Args, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    strict("||", "STRING, STRING | BYTES, BYTES", joined_type, concat),
    strict("CONCAT", "STRING, STRING...", STRING, concat),
    with_nulls("CONCAT_WS", "STRING, STRING...", STRING, |a| match &a[0] {
        Value::Null => Ok(Value::Null),
        separator => join(&mut a.values[1..].iter().copied(), separator.str()),
    }),
    compiled("LOWER", "STRING", FIRST, |site| Ok(change_case(site, false))),
    compiled("UPPER", "STRING", FIRST, |site| Ok(change_case(site, true))),
    strict("INITCAP", "STRING", FIRST, |a| {
        let mut is_in_word = false;
        let cased = a[0].str().chars().map(|letter| {
            let was_in_word = std::mem::replace(&mut is_in_word, letter.is_ascii_alphanumeric());
            if was_in_word { letter.to_ascii_lowercase() } else { letter.to_ascii_uppercase() }
        });
        string(&cased.collect::<String>())
    }),
    strict("REVERSE", "STRING", STRING, |a| string(&a[0].str().chars().rev().collect::<String>())),
    strict("REPEAT", "STRING, INTEGER", STRING, |a| string(&repeat(a[0].str(), a[1].int())?)),
    strict("LPAD", "STRING, INTEGER, STRING", STRING, |a| pad(a, true)),
    strict("RPAD", "STRING, INTEGER, STRING", STRING, |a| pad(a, false)),
    strict("REPLACE", "STRING, STRING, STRING", STRING, |a| {
        let mut out = String::with_capacity(a[0].str().len());
        for (at, part) in a[0].str().split(a[1].str()).enumerate() {
            append(&mut out, if at > 0 { a[2].str() } else { "" })?;
            out.push_str(part);
        }
        string(&out)
    }),
    strict("OVERLAY", "STRING, STRING, INTEGER, INTEGER?", |a| joined_type(&mut a[..2]), overlay),
    with_nulls("TRANSLATE", "STRING, STRING, STRING", STRING, |a| {
        let translate = |letter| {
            a[1].str().chars().position(|from| from == letter).map_or(Some(letter), |at| a[2].str().chars().nth(at))
        };
        if a[0].is_null() {
            Ok(Value::Null)
        } else {
            string(&a[0].str().chars().filter_map(translate).collect::<String>())
        }
    }),
    with_nulls(
        "ELT",
        "INTEGER, STRING, STRING... | INTEGER, BYTES, BYTES...",
        |a| unify(&mut a[1..]),
        |a| Ok(usize::try_from(a[0].int()).ok().filter(|at| *at > 0).map_or(Value::Null, |at| a[at].clone())),
    ),
];

fn joined_type(parts: &mut [Expr]) -> Outcome<Type> {
    let is_binary = parts.iter().any(|part| part.ty.is_binary());

    let length = parts.iter().fold(0u32, |sum, part| sum.saturating_add(part.ty.length())).min(Type::LENGTH_MAX);
    Ok(match (is_binary, parts.iter().all(|part| matches!(part.ty, Type::Char(_) | Type::Binary(_)))) {
        (false, true) => Type::Char(length),
        (false, false) => Type::Varchar(length),
        (true, true) => Type::Binary(length),
        (true, false) => Type::Varbinary(length),
    })
}

fn concat(a: &Args<'_>) -> Outcome {
    let size = a.values.iter().map(|part| part.bytes().len() as u64).sum();
    check_size(size)?;
    if a.context.result.is_binary() {
        return Ok(Value::Bytes([a[0].bytes(), a[1].bytes()].concat().into()));
    }
    let mut out = String::with_capacity(size as usize);
    out.extend(a.values.iter().map(|part| part.str()));
    string(&out)
}

/// Leaves out nulls.
pub fn join(parts: &mut dyn Iterator<Item = &Value>, separator: &str) -> Outcome {
    let mut out = String::new();
    for (at, part) in parts.filter(|part| !part.is_null()).enumerate() {
        out.push_str(if at > 0 { separator } else { "" });
        append(&mut out, part.str())?;
    }
    string(&out)
}

fn change_case(site: Site, is_upper: bool) -> Node {
    let first = if is_upper { b'a' } else { b'A' };
    site.strict(move |a| Ok(with_case(&a[0], is_upper))).with_kernel(move |inputs, chunk| {
        on_ascii(inputs, chunk, |word| {
            let are_letters = (word + bytes(0x80 - first)) & !(word + bytes(0x80 - first - 26)) & bytes(0x80);
            word ^ are_letters >> 2
        })
    })
}

fn with_case(value: &Value, is_upper: bool) -> Value {
    let text = value.str();
    let changed = if is_upper { b'a'..=b'z' } else { b'A'..=b'Z' };
    if text.bytes().all(|byte| byte.is_ascii() && !changed.contains(&byte)) {
        return value.clone();
    }
    if !text.is_ascii() {
        return Value::of_str(&if is_upper { text.to_uppercase() } else { text.to_lowercase() });
    }
    Value::of_str(&if is_upper { text.to_ascii_uppercase() } else { text.to_ascii_lowercase() })
}

fn repeat(text: &str, times: i64) -> Outcome<String> {
    let times = if text.is_empty() { 0 } else { times.max(0) as u64 };
    check_size(times.saturating_mul(text.len() as u64))?;
    Ok(text.repeat(times as usize))
}

fn pad(a: &Args<'_>, is_left: bool) -> Outcome {
    let wanted = a[1].int();
    let filler = a[2].str();
    if wanted < 0 || filler.is_empty() {
        return Ok(Value::Null);
    }
    let text = &a[0].str()[..char_offset(a[0].str(), wanted)];
    let missing = wanted - length(text);
    let padding = repeat(filler, missing / length(filler))? + &filler[..char_offset(filler, missing % length(filler))];
    string(&if is_left { padding + text } else { [text, &padding].concat() })
}

fn overlay(a: &Args<'_>) -> Outcome {
    let text = a[0].str();
    if !(1..=length(text)).contains(&a[2].int()) {
        return Ok(a[0].clone());
    }
    let (start, rest) = text.split_at(char_offset(text, a[2].int() - 1));
    check_size(text.len() as u64 + a[1].str().len() as u64)?;
    string(&[start, a[1].str(), after(rest, a.int_or(3, length(a[1].str())))].concat())
}
