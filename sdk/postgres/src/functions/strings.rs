//! Functions of text, as in a database with the locale `C.UTF-8`.

use super::overload::{Body, Overload, lacking, of};
use crate::error::{BAD_ARGUMENT, Result, TOO_LARGE, fail, unsupported};
use crate::syntax::quoted;
use crate::values::types::Type::{Bool, Bytea, Int4, Text};
use crate::values::value::Value;

/// Maximum number of characters that padding or repeating gives.
const MADE_CHARS_MAX: i64 = 8 * 1024 * 1024;

/// Each letter becomes one letter, whatever its neighbours are.
pub fn lower(text: &str) -> String {
    text.chars().filter_map(|letter| letter.to_lowercase().next()).collect()
}

fn upper(text: &str) -> Result<String> {
    let capital = |letter: char| match letter.to_uppercase() {
        mut only if only.len() == 1 => Ok(only.next().unwrap_or(letter)),
        _ if matches!(letter, '\u{1f80}'..='\u{1fff}') => unsupported(format_args!("the upper case of {letter}")),
        _ => Ok(letter),
    };
    text.chars().map(capital).collect()
}

fn length(value: &Value) -> i64 {
    value.text().chars().count() as i64
}

/// Positions count from 0, and may be outside of the text.
fn part(value: &Value, start: i64, end: i64) -> Result<Value> {
    let [start, end] = [start, end].map(|at| usize::try_from(at.max(0)).unwrap_or(usize::MAX));
    Ok(value.text().chars().take(end).skip(start).collect::<String>().into())
}

fn substring(a: &[Value]) -> Result<Value> {
    let start = a[1].int() - 1;
    match a.get(2).map(Value::int) {
        Some(..0) => fail("22011", "negative substring length not allowed"),
        count => part(&a[0], start, count.map_or(i64::MAX, |count| start + count)),
    }
}

fn cycled(text: &str, count: i64) -> Result<String> {
    if count > MADE_CHARS_MAX {
        return fail(TOO_LARGE, format!("a function's result can have at most {MADE_CHARS_MAX} characters"));
    }
    Ok(text.chars().cycle().take(count.max(0) as usize).collect())
}

fn padded(a: &[Value], is_left: bool) -> Result<Value> {
    let kept = part(&a[0], 0, a[1].int())?;
    let filling = cycled(a.get(2).map_or(" ", Value::text), a[1].int() - length(&kept))?;
    Ok(if is_left { [&filling, kept.text()] } else { [kept.text(), &filling] }.concat().into())
}

fn trims(a: &[Value]) -> impl Fn(char) -> bool {
    |letter| a.get(1).map_or(" ", Value::text).contains(letter)
}

pub fn split<'a>(text: &'a str, separator: &str) -> Vec<&'a str> {
    if separator.is_empty() { vec![text] } else { text.split(separator).collect() }
}

fn split_part(a: &[Value]) -> Result<Value> {
    let mut parts = split(a[0].text(), a[1].text()).into_iter();
    let found = match a[2].int() {
        0 => return fail(BAD_ARGUMENT, "field position must not be zero"),
        number @ 1.. => parts.nth(number as usize - 1),
        number => parts.nth_back(number.unsigned_abs() as usize - 1),
    };
    Ok(found.unwrap_or_default().into())
}

pub fn functions(name: &str) -> Vec<Overload> {
    let trim = |body: Body| of(&[Text; 2], Text, body).optional(1);
    let of_bytes = || of(&[Bytea], Int4, |a, _| Ok(a[0].bytes().len().into()));
    let only = match name {
        "length" => return vec![of(&[Text], Int4, |a, _| Ok(length(&a[0]).into())), of_bytes()],
        "octet_length" => return vec![of(&[Text], Int4, |a, _| Ok(a[0].text().len().into())), of_bytes()],
        "substring" => {
            return vec![
                of(&[Text, Int4, Int4], Text, |a, _| substring(a)).optional(1),
                lacking(&[Text; 3]).optional(1),
            ];
        }
        "substr" => of(&[Text, Int4, Int4], Text, |a, _| substring(a)).optional(1),
        "char_length" | "character_length" => of(&[Text], Int4, |a, _| Ok(length(&a[0]).into())),
        "||" => of(&[Text; 2], Text, |a, _| Ok([a[0].text(), a[1].text()].concat().into())),
        "lower" => of(&[Text], Text, |a, _| Ok(lower(a[0].text()).into())),
        "upper" => of(&[Text], Text, |a, _| Ok(upper(a[0].text())?.into())),
        "left" => {
            of(&[Text, Int4], Text, |a, _| part(&a[0], 0, a[1].int() + if a[1].int() < 0 { length(&a[0]) } else { 0 }))
        }
        "right" => of(&[Text, Int4], Text, |a, _| {
            // PostgreSQL lets the least integer overflow.
            let negated = i64::from((a[1].int() as i32).wrapping_neg());
            part(&a[0], if a[1].int() < 0 { 0 } else { length(&a[0]) } + negated, i64::MAX)
        }),
        "btrim" => trim(|a, _| Ok(a[0].text().trim_matches(trims(a)).into())),
        "ltrim" => trim(|a, _| Ok(a[0].text().trim_start_matches(trims(a)).into())),
        "rtrim" => trim(|a, _| Ok(a[0].text().trim_end_matches(trims(a)).into())),
        "lpad" => of(&[Text, Int4, Text], Text, |a, _| padded(a, true)).optional(1),
        "rpad" => of(&[Text, Int4, Text], Text, |a, _| padded(a, false)).optional(1),
        "repeat" => of(&[Text, Int4], Text, |a, _| Ok(cycled(a[0].text(), length(&a[0]) * a[1].int())?.into())),
        "reverse" => of(&[Text], Text, |a, _| Ok(a[0].text().chars().rev().collect::<String>().into())),
        "replace" => of(&[Text; 3], Text, |a, _| Ok(split(a[0].text(), a[1].text()).join(a[2].text()).into())),
        "split_part" => of(&[Text, Text, Int4], Text, |a, _| split_part(a)),
        "position" | "strpos" => of(&[Text; 2], Int4, |a, _| {
            Ok(a[0].text().split_once(a[1].text()).map_or(0, |(before, _)| before.chars().count() + 1).into())
        }),
        "starts_with" => of(&[Text; 2], Bool, |a, _| Ok(a[0].text().starts_with(a[1].text()).into())),
        "ascii" => of(&[Text], Int4, |a, _| Ok(a[0].text().chars().next().map_or(0, |first| first as i64).into())),
        "chr" => of(&[Int4], Text, |a, _| match char::from_u32(a[0].int() as u32) {
            None | Some('\0') => fail(BAD_ARGUMENT, "the number is not a valid character code"),
            Some(letter) => Ok(letter.to_string().into()),
        }),
        "quote_ident" => of(&[Text], Text, |a, _| Ok(quoted(a[0].text()).into())),
        _ => return Vec::new(),
    };
    vec![only]
}
