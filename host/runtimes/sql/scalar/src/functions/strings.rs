//! Functions that measure, search and cut strings. Positions count code points, from 1.

use std::ops::Range;

use crate::access::char_offset;
use crate::function::{BOOLEAN, Function, INT, PART, STRING, STRINGS, compiled, strict, string, string_or_null};
use crate::kernels::{bytes, on_parts};
use crate::limits::{ELEMENTS_MAX, check_count};
use crate::site::{Args, Outcome};
use crate::span::Span;
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    strict("CHAR_LENGTH, CHARACTER_LENGTH", "STRING", INT, |a| Ok(Value::Int(length(a[0].str())))),
    strict("CURRENT_DATABASE", "", STRING, |_| string("default_database")),
    strict("STARTSWITH", "STRING, STRING | BYTES, BYTES", BOOLEAN, |a| {
        Ok(Value::Bool(a[0].bytes().starts_with(a[1].bytes())))
    }),
    strict("ENDSWITH", "STRING, STRING | BYTES, BYTES", BOOLEAN, |a| {
        Ok(Value::Bool(a[0].bytes().ends_with(a[1].bytes())))
    }),
    strict("POSITION, LOCATE", "STRING, STRING, INTEGER?", INT, |a| {
        Ok(Value::Int(position(a[1].str(), a[0].str(), a.int_or(2, 1))))
    }),
    strict("INSTR", "STRING, STRING, INTEGER?, INTEGER?", INT, occurrence),
    strict("SUBSTRING, SUBSTR", "STRING, INTEGER, INTEGER?", PART, substring),
    strict("LEFT", "STRING, INTEGER", PART, |a| string(&a[0].str()[..char_offset(a[0].str(), a[1].int())])),
    strict("RIGHT", "STRING, INTEGER", PART, |a| string(after(a[0].str(), length(a[0].str()) - a[1].int().max(0)))),
    strict(
        "TRIM",
        "KEYWORD, STRING, STRING",
        |a| Ok(Type::Varchar(a[2].ty.length())),
        |a| trim(&a[2], a[1].str(), a[0].str()),
    ),
    strict("LTRIM", "STRING, STRING?", PART, |a| trim(&a[0], a.str_or(1, " "), "LEADING")),
    strict("RTRIM", "STRING, STRING?", PART, |a| trim(&a[0], a.str_or(1, " "), "TRAILING")),
    strict("BTRIM", "STRING, STRING?", STRING, |a| trim(&a[0], a.str_or(1, " "), "BOTH")),
    compiled("SPLIT_INDEX", "STRING, STRING, INTEGER | STRING, INTEGER, INTEGER", STRING, |site| {
        let separator = site.constant(1).and_then(|separator| <[u8; 1]>::try_from(separator.bytes()).ok());
        let index =
            site.constant(2).filter(|index| !index.is_null()).and_then(|index| usize::try_from(index.int()).ok());
        Ok(site.strict(|a| Ok(a[0].part(split_index(a)))).with_kernel(move |inputs, chunk| {
            let ([separator], index) = separator.zip(index)?;
            on_parts(inputs, chunk, |text| nth_part(text, separator, index))
        }))
    }),
    strict("SPLIT", "STRING, STRING", STRINGS, |a| {
        let keeps_empty = !a[0].str().is_empty() && !a[1].str().is_empty();
        let parts = a[0].str().split(a[1].str()).filter(|part| keeps_empty || !part.is_empty());
        let parts: Vec<_> = parts.take(ELEMENTS_MAX + 1).map(Value::of_str).collect();
        check_count(parts.len())?;
        Ok(Value::of_items(parts))
    }),
];

pub fn length(text: &str) -> i64 {
    text.chars().count() as i64
}

pub fn after(text: &str, characters: i64) -> &str {
    &text[char_offset(text, characters)..]
}

fn position(text: &str, sought: &str, from: i64) -> i64 {
    if sought.is_empty() {
        return 1;
    }
    let start = char_offset(text, from.saturating_sub(1));
    text[start..].find(sought).map_or(0, |at| length(&text[..start + at]) + 1)
}

/// A negative start searches backwards. Occurrences may overlap.
fn occurrence(a: &Args<'_>) -> Outcome {
    let text = a[0].str();
    let sought = a[1].str();
    let from = a.int_or(2, 1);
    let skipped =
        usize::try_from(a.int_or(3, 1).saturating_sub(1)).map_err(|_| "the occurrence number must be at least 1")?;
    let starts = text.char_indices().map(|(at, _)| at).filter(|at| text[*at..].starts_with(sought));
    let found = match from {
        0 => None,
        1.. if sought.is_empty() => Some(0),
        _ if sought.is_empty() => Some(text.len()),
        1.. => {
            let start = char_offset(text, from - 1);
            starts.filter(|at| *at >= start).nth(skipped)
        }
        _ => {
            let end = char_offset(text, length(text) + from + 1);
            starts.filter(|at| at + sought.len() <= end).nth_back(skipped)
        }
    };
    Ok(Value::Int(found.map_or(0, |at| length(&text[..at]) + 1)))
}

fn substring(a: &Args<'_>) -> Outcome {
    let text = a[0].str();
    let skipped = if a[1].int() < 0 { length(text) + a[1].int() } else { (a[1].int() - 1).max(0) };
    let rest = if skipped < 0 { "" } else { after(text, skipped) };
    let count = a.int_or(2, i64::MAX);
    string_or_null((count >= 0).then(|| &rest[..char_offset(rest, count)]))
}

fn trim(value: &Value, letters: &str, side: &str) -> Outcome {
    let is_trimmed = |letter| letters.chars().any(|listed| listed == letter);
    let text = if side == "TRAILING" { value.str() } else { value.str().trim_start_matches(is_trimmed) };
    let text = if side == "LEADING" { text } else { text.trim_end_matches(is_trimmed) };
    if text.len() == value.str().len() { Ok(value.clone()) } else { string(text) }
}

#[inline(always)]
fn nth_part(text: Span<'_>, separator: u8, mut index: usize) -> Option<Range<usize>> {
    let mut start = 0;
    for at in (0..text.len()).step_by(8) {
        let others = u64::from_le_bytes(text.block(at)) ^ bytes(separator);
        let mut found = !(((others & bytes(0x7f)) + bytes(0x7f)) | others) & bytes(0x80);
        while found != 0 {
            let end = at + found.trailing_zeros() as usize / 8;
            if index == 0 || end >= text.len() {
                return (index == 0).then_some(start..end.min(text.len()));
            }
            index -= 1;
            start = end + 1;
            found &= found - 1;
        }
    }
    (index == 0 && !text.is_empty()).then_some(start..text.len())
}

fn split_index<'a>(a: &'a Args<'_>) -> Option<&'a str> {
    let text = Some(a[0].str()).filter(|text| !text.is_empty())?;
    let index = usize::try_from(a[2].int()).ok()?;
    match (&a[1], a[1].bytes()) {
        (_, [separator]) => {
            let mut ends = memchr::memchr_iter(*separator, text.as_bytes());
            let start = if index == 0 { 0 } else { ends.nth(index - 1)? + 1 };
            text.get(start..ends.next().unwrap_or(text.len()))
        }
        (Value::Int(code), _) => text.split(char::from(u8::try_from(*code).ok().filter(|code| *code > 0)?)).nth(index),
        (_, []) => text.split(char::is_whitespace).nth(index),
        (separator, _) => text.split(separator.str()).nth(index),
    }
}
