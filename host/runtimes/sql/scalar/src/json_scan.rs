//! Finds one value in JSON text, without building a tree.
//!
//! Invariant: it answers only for documents that [`crate::json::parse_start`] accepts, and finds the value that a search of
//! the tree would. It leaves any other text, and every error, to that function.

use std::ops::Range;

use millrace::json_tokens::{
    PADDING_BYTES, byte, skip_ascii, skip_blanks, skip_bracket, skip_separator, skip_string, skip_value,
};

use crate::limits::ELEMENTS_MAX;
use crate::span::Span;

/// With the levels that are skipped below it, a longer path could reach the tree's limit on depth.
const SELECTORS_MAX: usize = 32;

/// A step to at most one value.
pub enum Selector {
    Member(String),
    Element(usize),
}

/// Where the value is in the text, if the document has it.
type Place = Option<Range<usize>>;

/// Returns the place of the value that the selectors lead to, or `None` if only the tree can tell.
pub fn scan(selectors: &[Selector], text: Span<'_>) -> Option<Place> {
    // Each value takes at least one byte, so a text of this length is within the tree's limit on values.
    if text.len() > ELEMENTS_MAX || selectors.len() > SELECTORS_MAX {
        return None;
    }

    let json = text.with_padding(PADDING_BYTES);
    let start = skip_blanks(&json, 0);
    if !matches!(byte(&json, start), b'{' | b'[') {
        return None;
    }

    // The rest of the document is checked too. The padding is other text, which must not complete it.
    let mut place = None;
    let end = visit(selectors, &json, start, &mut place)?;
    (end <= text.len()).then_some(place)
}

/// Skips a value, and sets `place` if the selectors lead somewhere from there.
#[inline(always)]
fn visit(selectors: &[Selector], json: &[u8], at: usize, place: &mut Place) -> Option<usize> {
    match (selectors, byte(json, at)) {
        ([Selector::Member(name), rest @ ..], b'{') => visit_object(name.as_bytes(), rest, json, at, place),
        ([Selector::Element(index), rest @ ..], b'[') => visit_array(*index, rest, json, at, place),
        _ => {
            let end = skip_value(json, at)?;
            *place = selectors.is_empty().then_some(at..end);
            Some(end)
        }
    }
}

#[inline(never)]
fn visit_object(name: &[u8], rest: &[Selector], json: &[u8], start: usize, place: &mut Place) -> Option<usize> {
    let mut at = skip_blanks(json, start + 1);
    if byte(json, at) == b'}' {
        return Some(at + 1);
    }

    loop {
        let name_end = skip_plain_name(json, at)?;
        let is_wanted = Span::of(json).part(at + 1, name_end - 1) == Span::of(name);
        at = skip_separator(json, name_end, b':')?;

        if is_wanted {
            // Of several members with one name, the last one counts.
            *place = None;
            at = visit(rest, json, at, place)?;
        } else {
            at = skip_value(json, at)?;
        }

        let Some(next) = skip_separator(json, at, b',') else { return skip_bracket(json, at, b'}') };
        at = next;
    }
}

#[inline(never)]
fn visit_array(index: usize, rest: &[Selector], json: &[u8], start: usize, place: &mut Place) -> Option<usize> {
    let mut at = skip_blanks(json, start + 1);
    if byte(json, at) == b']' {
        return Some(at + 1);
    }

    let mut position = 0;
    loop {
        at = if position == index { visit(rest, json, at, place)? } else { skip_value(json, at)? };

        let Some(next) = skip_separator(json, at, b',') else { return skip_bracket(json, at, b']') };
        at = next;
        position += 1;
    }
}

/// Skips a member's name. Fails for one with an escape, which could be another spelling of the wanted name.
#[inline(always)]
fn skip_plain_name(json: &[u8], at: usize) -> Option<usize> {
    if byte(json, at) != b'"' {
        return None;
    }

    let ascii_end = skip_ascii(json, at + 1)?;
    if byte(json, ascii_end) == b'"' {
        return Some(ascii_end + 1);
    }
    skip_string(json, at).filter(|end| !json[ascii_end..*end].contains(&b'\\'))
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;

    use super::*;
    use crate::json::{self, Json};
    use crate::json_path::{Found, JsonPath};

    const NAMES: [&str; 4] = ["a", "b", "größe", "a_name_that_is_longer_than_a_vector"];
    const SCALARS: [&str; 12] = [
        "null",
        "true",
        "false",
        "0",
        "-0",
        "12345678901234567890",
        "1.50E+3",
        "1e999999999",
        "\"\"",
        "\"plain\"",
        "\"ü \\\" \\n \\\\\"",
        "\"\\ud83c\\udf81 \\ud83c\"",
    ];
    const DAMAGES: [&str; 16] =
        ["", ",", ":", "\"", "\\", "{", "}", "[", "]", "0", "e99", "x", "\t", "\x0c", "\0", "\"\\u0061\":1,"];

    fn pick<'a>(random: &mut Rng, choices: &[&'a str]) -> &'a str {
        choices[random.usize(..choices.len())]
    }

    fn random_value(random: &mut Rng, levels: u32) -> String {
        let blank = pick(random, &["", "", " ", "\r\n\t"]);
        if levels == 0 || random.u8(..6) == 0 {
            return format!("{blank}{}{blank}", pick(random, &SCALARS));
        }

        let is_object = random.u8(..3) > 0;
        let mut parts = Vec::new();
        for _ in 0..random.usize(..5) {
            let name = if is_object { format!("{blank}\"{}\"{blank}:", pick(random, &NAMES)) } else { String::new() };
            parts.push(name + &random_value(random, levels - 1));
        }
        let [open, close] = if is_object { ['{', '}'] } else { ['[', ']'] };
        format!("{blank}{open}{}{blank}{close}", parts.join(","))
    }

    fn random_path(random: &mut Rng) -> String {
        let mut path = pick(random, &["$", "lax $"]).to_owned();
        for _ in 0..random.usize(..4) {
            let is_member = random.u8(..3) > 0;
            path += &if is_member { format!(".{}", pick(random, &NAMES)) } else { format!("[{}]", random.i8(-1..3)) };
        }
        path
    }

    #[test]
    fn a_scan_finds_what_a_search_of_the_tree_does() {
        let mut found_values = 0;
        for seed in 0..20_000 {
            let random = &mut Rng::with_seed(seed);
            let path = JsonPath::new(&random_path(random)).unwrap();
            let mut text = random_value(random, 3);
            if random.bool() {
                let start = text.floor_char_boundary(random.usize(..text.len()));
                let end = text.ceil_char_boundary(start + random.usize(..2));
                text.replace_range(start..end, pick(random, &DAMAGES));
            }

            // In a column, the text of other rows follows.
            let column = text.clone() + &pick(random, &["", "}", "]", "\"}"]).repeat(PADDING_BYTES);
            let Some(place) = path.scan(Span::new(column.as_bytes(), text.len())) else { continue };
            let scanned = place.map(|place| json::parse_valid(&text[place]).unwrap().unwrap());

            let (document, _) = json::parse_start(&text).unwrap().unwrap_or_else(|| panic!("{text} is not JSON"));
            let searched = if let Found::One(value) = path.find(&document).unwrap() { Some(value) } else { None };
            assert_eq!(scanned.as_ref().filter(|value| **value != Json::Null), searched, "seed {seed}: {text}");
            found_values += usize::from(searched.is_some());
        }
        assert!(found_values > 2_000, "{found_values}");
    }

    #[test]
    fn a_document_beyond_the_limits_of_the_tree_is_left_to_it() {
        let deep = format!("{{\"a\":1,\"b\":{}{}}}", "[".repeat(300), "]".repeat(300));
        let long = format!("{{\"a\":1,\"b\":[{}0]}}", "0,".repeat(ELEMENTS_MAX));
        for text in [&deep, &long, "{\"a\":1,\"b\":1e9999999999}"] {
            assert_eq!(scan(&[Selector::Member("a".into())], Span::of(text.as_bytes())), None);
        }
    }
}
