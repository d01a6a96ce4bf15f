//! Tests of what a string consists of. As in Flink, they are false for NULL.

use regex_automata::meta::Regex;

use crate::function::{BOOLEAN, Function, compiled};
use crate::node::Node;
use crate::site::{Outcome, Site};
use crate::value::Value;

/// What Java reads as an integer or a double.
const NUMBER: &str = r"(?x) [+-]?\p{Nd}+ | [\x00-\x20]* [+-]? (NaN | Infinity | (
    ([0-9]+\.?[0-9]* | \.[0-9]+) ([eE][+-]?[0-9]+)? | 0[xX] ([0-9a-fA-F]+\.?[0-9a-fA-F]* | \.[0-9a-fA-F]+) [pP][+-]?[0-9]+
) [fFdD]?) [\x00-\x20]*";

pub const FUNCTIONS: &[Function] = &[
    compiled("IS_DIGIT", "STRING", BOOLEAN, |site| matching(site, r"\p{Nd}+")),
    compiled("IS_ALPHA", "STRING", BOOLEAN, |site| matching(site, r"\p{L}+")),
    compiled("IS_DECIMAL", "STRING", BOOLEAN, |site| matching(site, NUMBER)),
];

fn matching(site: Site, pattern: &str) -> Outcome<Node> {
    let regex = Regex::new(&format!("^(?:{pattern})$")).map_err(|error| error.to_string())?;
    Ok(site.with_nulls(move |a| Ok(Value::Bool(regex.is_match(a[0].str())))))
}
