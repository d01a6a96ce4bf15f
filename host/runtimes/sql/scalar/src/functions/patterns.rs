//! `LIKE`, `SIMILAR TO`, and the functions of regular expressions.

use std::fmt::Write;

use super::strings::length;
use crate::function::{BOOLEAN, Function, INT, STRING, STRINGS, compiled, string, string_or_null};
use crate::limits::{append, check_count};
use crate::node::Node;
use crate::regex::Regex;
use crate::site::{Args, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    compiled("LIKE", "STRING, STRING, STRING?", BOOLEAN, |site| {
        site.prepared(1..3, Like::new, |like, a| Ok(Value::Bool(like.matches(a[0].str()))))
    }),
    compiled("SIMILAR TO", "STRING, STRING, STRING?", BOOLEAN, |site| site.prepared(1..3, similar, is_match)),
    compiled("REGEXP", "STRING, STRING", BOOLEAN, |site| {
        with_regex(site, |regex, a| Ok(Value::Bool(!a[1].str().is_empty() && regex.is_match(a[0].str()))))
    }),
    compiled("REGEXP_EXTRACT", "STRING, STRING, INTEGER?", STRING, |site| with_regex(site, extract)),
    compiled("REGEXP_SUBSTR", "STRING, STRING", STRING, |site| with_regex(site, extract)),
    compiled("REGEXP_EXTRACT_ALL", "STRING, STRING, INTEGER?", STRINGS, |site| with_regex(site, extract_all)),
    compiled("REGEXP_REPLACE", "STRING, STRING, STRING", STRING, |site| with_regex(site, replace)),
    compiled("REGEXP_COUNT", "STRING, STRING", INT, |site| {
        with_regex(site, |regex, a| {
            let mut from = 0;
            Ok(Value::Int(std::iter::from_fn(|| regex.find(a[0].str(), &mut from)).count() as i64))
        })
    }),
    compiled("REGEXP_INSTR", "STRING, STRING", INT, |site| {
        with_regex(site, |regex, a| {
            Ok(Value::Int(regex.find(a[0].str(), &mut 0).map_or(0, |found| length(&a[0].str()[..found.start]) + 1)))
        })
    }),
    compiled(
        "STR_TO_MAP",
        "STRING | STRING, STRING, STRING",
        |_| Ok(Type::Map(Type::STRING.into(), Type::STRING.into())),
        |site| site.prepared(1..3, |a| Ok([Regex::new(a.str_or(1, ","))?, Regex::new(a.str_or(2, "="))?]), to_map),
    ),
];

fn with_regex(site: Site, body: fn(&mut Regex, &Args<'_>) -> Outcome) -> Outcome<Node> {
    site.prepared(1..2, |a| Regex::new(a[1].str()), body)
}

fn is_match(regex: &mut Regex, a: &Args<'_>) -> Outcome {
    Ok(Value::Bool(regex.is_match(a[0].str())))
}

fn extract(regex: &mut Regex, a: &Args<'_>) -> Outcome {
    let text = a[0].str();
    Ok(a[0].part(regex.find(text, &mut 0).and_then(|_| text.get(regex.group(a[2].int())?))))
}

fn extract_all(regex: &mut Regex, a: &Args<'_>) -> Outcome {
    let group = a.int_or(2, 1);
    if !regex.has_group(group) {
        return Ok(Value::Null);
    }
    let mut parts = Vec::new();
    let mut from = 0;
    while regex.find(a[0].str(), &mut from).is_some() {
        parts.push(string_or_null(regex.group(group).and_then(|found| a[0].str().get(found)))?);
        check_count(parts.len())?;
    }
    Ok(Value::of_items(parts))
}

/// As in Flink, the replacement is plain text: `$1` is not a group.
fn replace(regex: &mut Regex, a: &Args<'_>) -> Outcome {
    let text = a[0].str();
    let mut out = String::new();
    let mut copied = 0;
    let mut from = 0;
    while let Some(found) = regex.find(text, &mut from) {
        out.push_str(&text[copied..found.start]);
        append(&mut out, a[2].str())?;
        copied = found.end;
    }
    string(&(out + &text[copied..]))
}

fn to_map([between, within]: &mut [Regex; 2], a: &Args<'_>) -> Outcome {
    let mut entries = Vec::new();
    for entry in between.split(a[0].str(), None)? {
        let parts = within.split(entry, Some(2))?;
        entries.push([0, 1].map(|at| parts.get(at).map_or(Value::Null, |part| Value::of_str(part))));
    }
    Ok(Value::of_entries(entries))
}

/// Returns the characters of a pattern, and whether each is escaped.
fn unescape(a: &Args<'_>, special: &str) -> Outcome<Vec<(char, bool)>> {
    if a.get(2).is_some_and(|escape| length(escape.str()) != 1) {
        return Err("ESCAPE takes one character".into());
    }
    let escape = a[2].str().chars().next();
    let mut letters = a[1].str().chars();
    let mut out = Vec::new();
    while let Some(letter) = letters.next() {
        out.push(if Some(letter) == escape {
            let next = letters.next().filter(|next| *next == letter || special.contains(*next));
            (
                next.ok_or_else(|| format!("the escape character must be followed by itself or by one of {special}"))?,
                true,
            )
        } else {
            (letter, false)
        });
    }
    Ok(out)
}

/// The sections between the `%` signs, each as its texts between the `_` signs.
struct Like(Vec<Vec<String>>);

impl Like {
    fn new(a: &Args<'_>) -> Outcome<Self> {
        let text = |letters: &[(char, bool)]| letters.iter().map(|(letter, _)| letter).collect();
        let section = |letters: &[(char, bool)]| letters.split(|letter| *letter == ('_', false)).map(text).collect();
        Ok(Self(unescape(a, "%_")?.split(|letter| *letter == ('%', false)).map(section).collect()))
    }

    fn matches(&self, text: &str) -> bool {
        let [first, middle @ .., last] = self.0.as_slice() else { return after_section(&self.0[0], text) == Some("") };
        let rest = after_section(first, text)
            .and_then(|rest| middle.iter().try_fold(rest, |rest, section| find_section(section, rest)));
        rest.is_some_and(|rest| {
            let width = last.iter().map(|text| text.chars().count() + 1).sum::<usize>() - 1;
            let start = rest.char_indices().rev().take(width).last().map_or(rest.len(), |(at, _)| at);
            after_section(last, &rest[start..]).is_some()
        })
    }
}

fn after_one(text: &str) -> Option<&str> {
    text.strip_prefix(|_| true)
}

fn after_section<'a>(section: &[String], text: &'a str) -> Option<&'a str> {
    section[1..].iter().try_fold(text.strip_prefix(&*section[0])?, |rest, part| after_one(rest)?.strip_prefix(&**part))
}

/// Returns what follows the first match.
fn find_section<'a>(section: &[String], mut text: &'a str) -> Option<&'a str> {
    loop {
        text = &text[text.find(&*section[0])?..];
        match after_section(section, text) {
            Some(rest) => return Some(rest),
            None => text = after_one(text)?,
        }
    }
}

fn similar(a: &Args<'_>) -> Outcome<Regex> {
    let mut pattern = String::new();
    let mut open_classes = 0;
    for (letter, is_escaped) in unescape(a, "[]()|^-+*_%?{}")? {
        match letter {
            _ if is_escaped || matches!(letter, '\\' | '$') => _ = write!(pattern, r"\x{{{:x}}}", u32::from(letter)),
            '%' if open_classes == 0 => pattern.push_str(".*"),
            '_' if open_classes == 0 => pattern.push('.'),
            _ => {
                open_classes += i32::from(letter == '[') - i32::from(letter == ']');
                pattern.push(letter);
            }
        }
    }
    let classes = [
        ("ALPHA", "A-Za-z"),
        ("UPPER", "A-Z"),
        ("LOWER", "a-z"),
        ("DIGIT", "0-9"),
        ("ALNUM", "A-Za-z0-9"),
        ("SPACE", " "),
        ("WHITESPACE", r"\s"),
    ];
    for (name, members) in classes {
        for name in [name, &name.to_ascii_lowercase()] {
            pattern = pattern.replace(&format!("[:{name}:]"), &format!("[{members}]"));
        }
    }
    Regex::new(&format!(r"\A(?s:{pattern})\z"))
}
