//! `LIKE`, and the regular expressions that mean the same to PostgreSQL and to the library.
//!
//! The two choose other matches among several, so only whether there is one can be asked.

use std::rc::Rc;

use regex_lite::{Regex, RegexBuilder};

use super::overload::{Body, Overload, of};
use super::strings::lower;
use crate::context::Context;
use crate::error::{Result, fail, unsupported};
use crate::values::types::Type::{Bool, Text};
use crate::values::value::Value;

fn like(text: &str, pattern: &str, escape: Option<&Value>) -> Result<bool> {
    let mut escapes = escape.map_or("\\", Value::text).chars();
    let (escape, None) = (escapes.next(), escapes.next()) else { return fail("22025", "ESCAPE takes one character") };
    let mut text = text.chars();
    let mut pattern = pattern.chars();
    // Where to go on if the last `%` has taken too little.
    let mut retry = None;
    loop {
        let fits = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            sign if sign == escape => match pattern.next() {
                None => return fail("22025", "LIKE pattern must not end with escape character"),
                escaped => escaped == text.next(),
            },
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            letter => letter == text.next(),
        };
        if !fits {
            let Some(next) = retry.as_mut().and_then(|retry| retry.0.next().map(|_| retry.clone())) else {
                return Ok(false);
            };
            (text, pattern) = next;
        }
    }
}

fn like_in_any_case(a: &[Value]) -> Result<bool> {
    if a.get(2).is_some_and(|escape| escape.text().contains(char::is_alphabetic)) {
        return unsupported("a letter as the ESCAPE of ILIKE");
    }
    like(&lower(a[0].text()), &lower(a[1].text()), a.get(2))
}

fn is_common(pattern: &str) -> bool {
    let mut letters = pattern.chars();
    let mut is_in_brackets = false;
    while let Some(letter) = letters.next() {
        let rest = letters.as_str();
        is_in_brackets = letter == '[' || (is_in_brackets && letter != ']');
        let is_known = match letter {
            '\\' => letters
                .next()
                .is_some_and(|it| "dDsSwWnrt ".contains(it) || (it.is_ascii_punctuation() && !"<>".contains(it))),
            '(' => !rest.starts_with('?') || rest.starts_with("?:"),
            '[' => [":", ".", "=", "--", "]-", "^--", "^]-"].iter().all(|start| !rest.starts_with(start)),
            '*' | '+' | '?' | '}' if !is_in_brackets => !rest.starts_with(['*', '+', '{']),
            '{' => rest.trim_start_matches(|it: char| it.is_ascii_digit() || it == ',').starts_with('}'),
            _ => true,
        };
        if !is_known {
            return false;
        }
    }
    true
}

fn compiled(pattern: &str, ignores_case: bool) -> Result<Rc<Regex>> {
    let built = RegexBuilder::new(pattern).case_insensitive(ignores_case).dot_matches_new_line(true).build();
    match built.ok().filter(|_| is_common(pattern) && (pattern.is_ascii() || !ignores_case)) {
        Some(regex) => Ok(regex.into()),
        None => unsupported(format_args!("the regular expression \"{pattern:.80}\"")),
    }
}

fn matches(a: &[Value], ignores_case: bool, context: &Context<'_>) -> Result<bool> {
    let [text, pattern] = [a[0].text(), a[1].text()];
    if !text.is_ascii() && ["\\w", "\\W", "\\s", "\\S"].iter().any(|class| pattern.contains(class)) {
        return unsupported("\\w and \\s on text that is not ASCII; list the characters in brackets");
    }
    Ok(context.patterns.get(&format!("{ignores_case}{pattern}"), |_| compiled(pattern, ignores_case))?.is_match(text))
}

pub fn functions(name: &str) -> Vec<Overload> {
    let body: Body = match name {
        "~~" => |a, _| Ok(like(a[0].text(), a[1].text(), a.get(2))?.into()),
        "!~~" => |a, _| Ok((!like(a[0].text(), a[1].text(), a.get(2))?).into()),
        "~~*" => |a, _| Ok(like_in_any_case(a)?.into()),
        "!~~*" => |a, _| Ok((!like_in_any_case(a)?).into()),
        "~" => |a, context| Ok(matches(a, false, context)?.into()),
        "!~" => |a, context| Ok((!matches(a, false, context)?).into()),
        "~*" => |a, context| Ok(matches(a, true, context)?.into()),
        "!~*" => |a, context| Ok((!matches(a, true, context)?).into()),
        _ => return Vec::new(),
    };
    vec![of(&[Text; 3], Bool, body).optional(1)]
}
