//! The regular expressions of JSON Schema. Matching takes linear time, so there is no lookaround and no backreference.

use regex_automata::meta::Regex;

use crate::json::shortened;

/// Maximum size of a compiled expression, and of its cache, in bytes.
const COMPILED_BYTES_MAX: usize = 1024 * 1024;

#[derive(Debug, Clone)]
pub struct Pattern(Regex);

impl Pattern {
    pub fn new(source: &str) -> Result<Self, String> {
        let config = Regex::config().nfa_size_limit(Some(COMPILED_BYTES_MAX)).hybrid_cache_capacity(COMPILED_BYTES_MAX);
        let regex = Regex::builder().configure(config).build(&with_ascii_classes(source));
        regex.map(Self).map_err(|error| format!("the pattern {:?} is not supported: {error}", shortened(source)))
    }

    pub fn is_in(&self, text: &str) -> bool {
        self.0.is_match(text)
    }
}

/// In ECMAScript, whose syntax JSON Schema uses, digits and word characters are those of ASCII.
fn with_ascii_classes(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    let mut characters = source.chars();
    while let Some(character) = characters.next() {
        match (character == '\\').then(|| characters.next()).flatten() {
            None => out.push(character),
            Some('d') => out.push_str("[0-9]"),
            Some('D') => out.push_str("[^0-9]"),
            Some('w') => out.push_str("[0-9A-Za-z_]"),
            Some('W') => out.push_str("[^0-9A-Za-z_]"),
            Some('b') => out.push_str(r"(?-u:\b)"),
            // Escaped, these would be word boundaries.
            Some(plain @ ('<' | '>')) => out.push(plain),
            Some(escaped) => out.extend(['\\', escaped]),
        }
    }
    out
}
