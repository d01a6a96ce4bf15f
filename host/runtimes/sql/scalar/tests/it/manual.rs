//! The manual and the code list the same functions.

use sql_scalar::{function_names, is_function};

const MANUAL: &str = include_str!("../../../../../../docs/sql/functions.md");
/// What the parser and the typing create, and nobody writes.
const INTERNAL: [&str; 7] =
    ["CURRENT UNIX_TIMESTAMP", "FIELD", "ITEM", "JSON OF PARTS", "NEGATE", "PERCENTILE OF", "SATURATING CAST"];

/// Returns the code in the first column of the tables of functions.
fn entries() -> impl Iterator<Item = &'static str> {
    let tables = MANUAL.split("\n\n").filter(|block| block.starts_with("| Function"));
    let cells = tables.flat_map(str::lines).filter_map(|line| line.split(" | ").next());
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2))
}

#[test]
fn the_manual_has_every_function() {
    let words = entries().flat_map(|entry| [entry.replace("[NOT] ", ""), entry.replace("[NOT]", "NOT")]);
    let words: String = words.map(|entry| format!(" {} ", entry.replace(['(', '['], " ").replace('\\', ""))).collect();
    let mut missing: Vec<_> = function_names().filter(|name| !words.contains(&format!(" {name} "))).collect();
    missing.sort_unstable();
    assert_eq!(missing, INTERNAL);
}

#[test]
fn every_function_of_the_manual_exists() {
    for (name, _) in entries().filter_map(|entry| entry.split_once('(')) {
        assert!(name.is_empty() || name.contains(' ') || is_function(name), "{name}");
    }
}
