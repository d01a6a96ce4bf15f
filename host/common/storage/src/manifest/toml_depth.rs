//! Measures how deeply a TOML text nests, before anything builds its tree.
//!
//! The `toml` crate limits brackets and the parts of a dotted key separately, but the two multiply. Converting, cloning
//! and dropping a tree all recurse, so a few kilobytes could overflow the stack.

use toml_parser::decoder::Encoding;
use toml_parser::parser::{EventReceiver, parse_document};
use toml_parser::{ErrorSink, Source, Span};

/// Maximum number of keys and arrays on the way to a value.
pub(super) const DEPTH_MAX: usize = 64;

/// Returns the offset at which a text first nests deeper than [`DEPTH_MAX`]. Ignores syntax errors.
pub(super) fn too_deep_at(text: &str) -> Option<usize> {
    let mut gauge = Gauge::default();
    parse_document(&Source::new(text).lex().into_vec(), &mut gauge, &mut ());
    gauge.too_deep_at
}

#[derive(Default)]
struct Gauge {
    depth: usize,
    /// The depth of the table that the last header named.
    header: usize,
    /// The depth of each open inline table and array.
    open: Vec<usize>,
    too_deep_at: Option<usize>,
}

impl Gauge {
    fn descend(&mut self, span: Span) {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            self.too_deep_at.get_or_insert(span.start());
        }
    }

    /// Returns whether the parser may enter the brackets, which it does by recursion.
    fn enter(&mut self, span: Span) -> bool {
        self.open.push(self.depth);
        // Only a text with syntax errors has brackets that add no depth.
        if self.open.len() > DEPTH_MAX {
            self.too_deep_at.get_or_insert(span.start());
        }
        self.too_deep_at.is_none()
    }

    fn begin_next_value(&mut self) {
        self.depth = self.open.last().copied().unwrap_or(self.header);
    }
}

impl EventReceiver for Gauge {
    fn std_table_open(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.depth = 0;
    }

    fn std_table_close(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.header = self.depth;
    }

    fn array_table_open(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.depth = 0;
    }

    fn array_table_close(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.header = self.depth;
    }

    fn inline_table_open(&mut self, span: Span, _: &mut dyn ErrorSink) -> bool {
        self.enter(span)
    }

    fn inline_table_close(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.open.pop();
    }

    fn array_open(&mut self, span: Span, _: &mut dyn ErrorSink) -> bool {
        self.descend(span);
        self.enter(span)
    }

    fn array_close(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.open.pop();
    }

    fn simple_key(&mut self, span: Span, _: Option<Encoding>, _: &mut dyn ErrorSink) {
        self.descend(span);
    }

    fn value_sep(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.begin_next_value();
    }

    fn newline(&mut self, _: Span, _: &mut dyn ErrorSink) {
        if self.open.is_empty() {
            self.begin_next_value();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn depth_of(value: &toml::Value) -> usize {
        match value {
            toml::Value::Table(table) => table.values().map(|inner| 1 + depth_of(inner)).max().unwrap_or(0),
            toml::Value::Array(values) => 1 + values.iter().map(depth_of).max().unwrap_or(0),
            _ => 0,
        }
    }

    proptest! {
        /// Each step is an array (0), or an inline table with a key of so many parts. Siblings add no depth.
        #[test]
        fn the_depth_is_that_of_the_tree(header in 1usize..30, steps in prop::collection::vec(0usize..6, 0..40)) {
            let key = |parts: usize| vec!["\"a.{\""; parts].join(".");
            let value = steps.iter().fold("'[['".to_owned(), |inner, step| match step {
                0 => format!("[1, # [\n {inner}, 2]"),
                parts => format!("{{ b = 1,\n {} = {inner}, c = 2 }}", key(*parts)),
            });
            let text = format!("x.y = 1\n[{}]\nd = 1\ne = {value}\nf = 1\n[g]\nh = 1\n", key(header));
            let tree = toml::Value::Table(text.parse().unwrap());
            prop_assert_eq!(too_deep_at(&text).is_some(), depth_of(&tree) > DEPTH_MAX, "{}", text);
        }
    }

    #[test]
    fn broken_texts_are_measured_too() {
        for part in ["[", "{a=", "[{a.a=", "{a.a\n=\n"] {
            assert!(too_deep_at(&format!("a = {{ a = {}", part.repeat(50_000))).is_some(), "{part}");
        }
    }
}
