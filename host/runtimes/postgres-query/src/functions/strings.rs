//! String functions, which behave as in a database with the locale `C.UTF-8`.

use super::overload::{Body, Overload, overload, unsupported_overload};
use crate::error::{Result, fail, sqlstate, unsupported};
use crate::syntax::quote_identifier;
use crate::values::types::Type::{Bool, Bytea, Int4, Text};
use crate::values::value::Value;

/// Maximum number of characters that padding or `repeat` generates.
const GENERATED_CHARS_MAX: i64 = 8 * 1024 * 1024;

/// Maps each character to exactly one, regardless of its context. `str::to_lowercase` does neither.
pub fn lower(text: &str) -> String {
    text.chars().filter_map(|ch| ch.to_lowercase().next()).collect()
}

/// Maps each character to exactly one, so `ß` stays unchanged.
fn upper(text: &str) -> Result<String> {
    let capital = |ch: char| match ch.to_uppercase() {
        mut single if single.len() == 1 => Ok(single.next().unwrap_or(ch)),
        // These Greek letters have single-character mappings that Rust does not expose.
        _ if matches!(ch, '\u{1f80}'..='\u{1fff}') => unsupported(format_args!("the upper case of {ch}")),
        _ => Ok(ch),
    };
    text.chars().map(capital).collect()
}

fn length(value: &Value) -> i64 {
    value.text().chars().count() as i64
}

/// Returns the characters in the zero-based range `start..end`, which may extend beyond the text.
fn slice(value: &Value, start: i64, end: i64) -> Result<Value> {
    let [start, end] = [start, end].map(|index| usize::try_from(index.max(0)).unwrap_or(usize::MAX));
    Ok(value.text().chars().take(end).skip(start).collect::<String>().into())
}

fn substring(args: &[Value]) -> Result<Value> {
    let start = args[1].int() - 1;
    match args.get(2).map(Value::int) {
        Some(..0) => fail(sqlstate::SUBSTRING_ERROR, "negative substring length not allowed"),
        count => slice(&args[0], start, count.map_or(i64::MAX, |count| start + count)),
    }
}

/// Repeats a text up to a length of `count` characters.
fn cycle(text: &str, count: i64) -> Result<String> {
    if count > GENERATED_CHARS_MAX {
        return fail(
            sqlstate::PROGRAM_LIMIT_EXCEEDED,
            format!("a function's result can have at most {GENERATED_CHARS_MAX} characters"),
        );
    }
    Ok(text.chars().cycle().take(count.max(0) as usize).collect())
}

fn pad(args: &[Value], is_left: bool) -> Result<Value> {
    let kept = slice(&args[0], 0, args[1].int())?;
    let padding = cycle(args.get(2).map_or(" ", Value::text), args[1].int() - length(&kept))?;
    let parts = if is_left { [&padding, kept.text()] } else { [kept.text(), &padding] };
    Ok(parts.concat().into())
}

fn is_trimmed(args: &[Value]) -> impl Fn(char) -> bool {
    |ch| args.get(1).map_or(" ", Value::text).contains(ch)
}

/// Splits a text. An empty separator never matches.
pub fn split<'a>(text: &'a str, separator: &str) -> Vec<&'a str> {
    if separator.is_empty() { vec![text] } else { text.split(separator).collect() }
}

fn split_part(args: &[Value]) -> Result<Value> {
    let mut parts = split(args[0].text(), args[1].text()).into_iter();
    let found = match args[2].int() {
        0 => return fail(sqlstate::INVALID_PARAMETER_VALUE, "field position must not be zero"),
        number @ 1.. => parts.nth(number as usize - 1),
        number => parts.nth_back(number.unsigned_abs() as usize - 1),
    };
    Ok(found.unwrap_or_default().into())
}

/// Joins text values with a separator, skipping NULLs.
pub fn join_non_null(values: &[Value], separator: &str) -> String {
    let texts: Vec<_> = values.iter().filter_map(Value::non_null).map(Value::text).collect();
    texts.join(separator)
}

/// A negative count drops that many characters from the end.
fn left(text: &Value, count: i64) -> Result<Value> {
    let end = if count < 0 { length(text) + count } else { count };
    slice(text, 0, end)
}

/// A negative count drops that many characters from the start.
fn right(text: &Value, count: i64) -> Result<Value> {
    // PostgreSQL's negation wraps around for the smallest integer.
    let start = if count < 0 { i64::from((count as i32).wrapping_neg()) } else { length(text) - count };
    slice(text, start, i64::MAX)
}

/// Returns the overloads of a string function.
pub fn functions(name: &str) -> Vec<Overload> {
    let trim = |body: Body| overload(&[Text; 2], Text, body).optional(1);
    let bytea_length = || overload(&[Bytea], Int4, |args, _| Ok(args[0].bytes().len().into()));
    let single = match name {
        "length" => return vec![overload(&[Text], Int4, |args, _| Ok(length(&args[0]).into())), bytea_length()],
        "octet_length" => {
            return vec![overload(&[Text], Int4, |args, _| Ok(args[0].text().len().into())), bytea_length()];
        }
        "substring" => {
            return vec![
                overload(&[Text, Int4, Int4], Text, |args, _| substring(args)).optional(1),
                unsupported_overload(&[Text; 3]).optional(1),
            ];
        }
        "substr" => overload(&[Text, Int4, Int4], Text, |args, _| substring(args)).optional(1),
        "char_length" | "character_length" => overload(&[Text], Int4, |args, _| Ok(length(&args[0]).into())),
        "||" => overload(&[Text; 2], Text, |args, _| Ok([args[0].text(), args[1].text()].concat().into())),
        "lower" => overload(&[Text], Text, |args, _| Ok(lower(args[0].text()).into())),
        "upper" => overload(&[Text], Text, |args, _| Ok(upper(args[0].text())?.into())),
        "left" => overload(&[Text, Int4], Text, |args, _| left(&args[0], args[1].int())),
        "right" => overload(&[Text, Int4], Text, |args, _| right(&args[0], args[1].int())),
        "btrim" => trim(|args, _| Ok(args[0].text().trim_matches(is_trimmed(args)).into())),
        "ltrim" => trim(|args, _| Ok(args[0].text().trim_start_matches(is_trimmed(args)).into())),
        "rtrim" => trim(|args, _| Ok(args[0].text().trim_end_matches(is_trimmed(args)).into())),
        "lpad" => overload(&[Text, Int4, Text], Text, |args, _| pad(args, true)).optional(1),
        "rpad" => overload(&[Text, Int4, Text], Text, |args, _| pad(args, false)).optional(1),
        "repeat" => {
            overload(&[Text, Int4], Text, |args, _| Ok(cycle(args[0].text(), length(&args[0]) * args[1].int())?.into()))
        }
        "reverse" => overload(&[Text], Text, |args, _| Ok(args[0].text().chars().rev().collect::<String>().into())),
        "replace" => {
            overload(&[Text; 3], Text, |args, _| Ok(split(args[0].text(), args[1].text()).join(args[2].text()).into()))
        }
        "split_part" => overload(&[Text, Text, Int4], Text, |args, _| split_part(args)),
        "position" | "strpos" => overload(&[Text; 2], Int4, |args, _| {
            Ok(args[0].text().split_once(args[1].text()).map_or(0, |(before, _)| before.chars().count() + 1).into())
        }),
        "starts_with" => overload(&[Text; 2], Bool, |args, _| Ok(args[0].text().starts_with(args[1].text()).into())),
        "ascii" => {
            overload(&[Text], Int4, |args, _| Ok(args[0].text().chars().next().map_or(0, |first| first as i64).into()))
        }
        "chr" => overload(&[Int4], Text, |args, _| match char::from_u32(args[0].int() as u32) {
            None | Some('\0') => fail(sqlstate::INVALID_PARAMETER_VALUE, "the number is not a valid character code"),
            Some(ch) => Ok(ch.to_string().into()),
        }),
        "quote_ident" => overload(&[Text], Text, |args, _| Ok(quote_identifier(args[0].text()).into())),
        _ => return Vec::new(),
    };
    vec![single]
}
