//! `LIKE` and regular expressions.
//!
//! PostgreSQL and `regex-lite` can choose different matches of the same pattern, so only the operators that test for a
//! match are supported, and no functions that extract or replace one.

use std::rc::Rc;

use regex_lite::{Regex, RegexBuilder};

use super::overload::{Body, Overload, overload};
use super::strings::lower;
use crate::context::Context;
use crate::error::{Result, fail, sqlstate, unsupported};
use crate::values::types::Type::{Bool, Text};
use crate::values::value::Value;

fn like(text: &str, pattern: &str, escape: Option<&Value>) -> Result<bool> {
    let mut escapes = escape.map_or("\\", Value::text).chars();
    let (escape, None) = (escapes.next(), escapes.next()) else {
        return fail(sqlstate::INVALID_ESCAPE_SEQUENCE, "ESCAPE takes one character");
    };
    let mut text = text.chars();
    let mut pattern = pattern.chars();

    // The positions in the text and the pattern after the last `%`.
    let mut retry = None;
    loop {
        let is_match = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            ch if ch == escape => match pattern.next() {
                None => {
                    return fail(sqlstate::INVALID_ESCAPE_SEQUENCE, "LIKE pattern must not end with escape character");
                }
                escaped => escaped == text.next(),
            },
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            ch => ch == text.next(),
        };
        if !is_match {
            // Backtrack: let the last `%` match one more character.
            let Some((retry_text, retry_pattern)) = &mut retry else { return Ok(false) };
            if retry_text.next().is_none() {
                return Ok(false);
            }
            text = retry_text.clone();
            pattern = retry_pattern.clone();
        }
    }
}

fn ilike(args: &[Value]) -> Result<bool> {
    if args.get(2).is_some_and(|escape| escape.text().contains(char::is_alphabetic)) {
        return unsupported("a letter as the ESCAPE of ILIKE");
    }
    like(&lower(args[0].text()), &lower(args[1].text()), args.get(2))
}

/// Returns whether a pattern uses only syntax that means the same in PostgreSQL and `regex-lite`.
fn is_portable(pattern: &str) -> bool {
    let mut chars = pattern.chars();
    let mut is_in_brackets = false;
    while let Some(ch) = chars.next() {
        let rest = chars.as_str();
        is_in_brackets = ch == '[' || (is_in_brackets && ch != ']');
        let is_known = match ch {
            // Other escapes differ. For example, `\b` is a backspace in PostgreSQL.
            '\\' => chars.next().is_some_and(|next| {
                "dDsSwWnrt ".contains(next) || (next.is_ascii_punctuation() && !"<>".contains(next))
            }),
            // Inline flags, lookaround and named groups.
            '(' => !rest.starts_with('?') || rest.starts_with("?:"),
            // POSIX classes, collating elements, and ranges that start with `-` or `]`.
            '[' => [":", ".", "=", "--", "]-", "^--", "^]-"].iter().all(|start| !rest.starts_with(start)),
            // One quantifier directly after another.
            '*' | '+' | '?' | '}' if !is_in_brackets => !rest.starts_with(['*', '+', '{']),
            '{' => rest.trim_start_matches(|next: char| next.is_ascii_digit() || next == ',').starts_with('}'),
            _ => true,
        };
        if !is_known {
            return false;
        }
    }
    true
}

fn compile(pattern: &str, ignores_case: bool) -> Result<Rc<Regex>> {
    let built = RegexBuilder::new(pattern).case_insensitive(ignores_case).dot_matches_new_line(true).build();

    // The library folds the case of ASCII letters only.
    let is_supported = is_portable(pattern) && (pattern.is_ascii() || !ignores_case);
    match built {
        Ok(regex) if is_supported => Ok(regex.into()),
        _ => unsupported(format_args!("the regular expression \"{pattern:.80}\"")),
    }
}

fn matches(args: &[Value], ignores_case: bool, context: &Context<'_>) -> Result<bool> {
    let [text, pattern] = [args[0].text(), args[1].text()];
    if !text.is_ascii() && ["\\w", "\\W", "\\s", "\\S"].iter().any(|class| pattern.contains(class)) {
        return unsupported("\\w and \\s on text that is not ASCII; list the characters in brackets");
    }

    let cache_key = format!("{ignores_case}{pattern}");
    let regex = context.patterns.get(&cache_key, |_| compile(pattern, ignores_case))?;
    Ok(regex.is_match(text))
}

/// Returns the overloads of a pattern operator. `~~` is `LIKE` and `~~*` is `ILIKE`. The third argument is `ESCAPE`.
pub fn functions(name: &str) -> Vec<Overload> {
    let body: Body = match name {
        "~~" => |args, _| Ok(like(args[0].text(), args[1].text(), args.get(2))?.into()),
        "!~~" => |args, _| Ok((!like(args[0].text(), args[1].text(), args.get(2))?).into()),
        "~~*" => |args, _| Ok(ilike(args)?.into()),
        "!~~*" => |args, _| Ok((!ilike(args)?).into()),
        "~" => |args, context| Ok(matches(args, false, context)?.into()),
        "!~" => |args, context| Ok((!matches(args, false, context)?).into()),
        "~*" => |args, context| Ok(matches(args, true, context)?.into()),
        "!~*" => |args, context| Ok((!matches(args, true, context)?).into()),
        _ => return Vec::new(),
    };
    vec![overload(&[Text; 3], Bool, body).optional(1)]
}
