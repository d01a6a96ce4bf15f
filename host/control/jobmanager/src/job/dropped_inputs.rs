//! Finds the streams, topics and paths that a source stops reading although it keeps its uid.
//!
//! Such a source may forget its position in them, while the state keeps the effect of their records. A later version that
//! reads them again would then count those records twice.

use std::collections::BTreeSet;

use millrace_graph::{JobGraph, NativeConnector};
use serde_json::Value;

/// The connector, the option that names its inputs, and what such an input is called.
const INPUT_OPTIONS: [(&str, &str, &str); 4] = [
    ("stream", "name", "stream"),
    ("kafka", "topics", "topic"),
    ("kafka", "topic-pattern", "topic pattern"),
    ("file", "paths", "path"),
];

/// Returns a sentence for each source of `new` that lacks an input which it had in `old`.
pub(crate) fn dropped_inputs(old: &JobGraph, new: &JobGraph) -> Vec<String> {
    let mut sentences = Vec::new();
    for (_, _, source) in new.sources() {
        let Some((_, _, earlier)) = old.sources().find(|(_, _, earlier)| earlier.uid == source.uid) else { continue };
        let Some(before) = earlier.kind.native_connector() else { continue };
        let Some(after) = source.kind.native_connector() else { continue };

        if let Some(input) = inputs_of(before).difference(&inputs_of(after)).next() {
            sentences.push(format!(
                "the source \"{}\" no longer reads {input}, so a rollback could process its records a second time",
                source.name
            ));
        }
    }
    sentences
}

fn inputs_of(source: &NativeConnector) -> BTreeSet<String> {
    let options: Value = serde_json::from_str(&source.options).unwrap_or_default();

    let mut inputs = BTreeSet::new();
    for (_, option, noun) in INPUT_OPTIONS.iter().filter(|(connector, ..)| *connector == source.connector) {
        let names = match options.get(*option) {
            Some(Value::Array(names)) => names.as_slice(),
            Some(name) => std::slice::from_ref(name),
            None => continue,
        };
        inputs.extend(names.iter().filter_map(Value::as_str).map(|name| format!("the {noun} \"{name}\"")));
    }
    inputs
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inputs(connector: &str, options: &str) -> Vec<String> {
        let source = NativeConnector { connector: connector.to_owned(), options: options.to_owned() };
        inputs_of(&source).into_iter().collect()
    }

    #[test]
    fn only_the_options_that_name_inputs_count() {
        assert_eq!(inputs("stream", r#"{"name": "a", "start": "latest"}"#), [r#"the stream "a""#]);
        assert_eq!(inputs("kafka", r#"{"topics": ["b", "a"]}"#), [r#"the topic "a""#, r#"the topic "b""#]);
        assert_eq!(inputs("file", r#"{"paths": ["in"], "name": "a"}"#), [r#"the path "in""#]);
    }
}
