//! Describes connectors and their options, based on the types that parse the options.

use schemars::{JsonSchema, Schema};
use serde::Serialize;
use serde_json::{Map, Value};

use crate::list::entries;

/// A connector and its options.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct ConnectorDescription {
    /// `source`, `operator` or `sink`.
    pub kind: &'static str,
    /// Name in graphs.
    pub name: &'static str,
    /// What the connector does, in Markdown.
    pub description: String,
    /// Its options. Those inside a table have their full names.
    pub options: Vec<OptionDescription>,
}

/// An option of a connector.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct OptionDescription {
    pub name: String,
    /// Type of the value, such as `text`.
    pub kind: String,
    /// Allowed values, if it is a choice or a `list` of choices.
    pub choices: Vec<ChoiceDescription>,
    /// Default value.
    pub default: Option<String>,
    /// Whether the option has to be set.
    pub required: bool,
    /// Description, in Markdown.
    pub description: String,
}

/// An allowed value.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct ChoiceDescription {
    /// The value as it is written.
    pub value: String,
    /// Description, if the name does not suffice.
    pub description: String,
}

/// Returns the descriptions of all connectors.
pub fn connectors() -> Vec<ConnectorDescription> {
    let sources =
        entries(|list| list.sources).into_iter().map(|entry| connector("source", entry.name, &(entry.schema)()));
    let operators =
        entries(|list| list.operators).into_iter().map(|entry| connector("operator", entry.name, &(entry.schema)()));
    let sinks = entries(|list| list.sinks).into_iter().map(|entry| connector("sink", entry.name, &(entry.schema)()));
    sources.chain(operators).chain(sinks).collect()
}

fn connector(kind: &'static str, name: &'static str, schema: &Schema) -> ConnectorDescription {
    let schema = schema.as_value();
    let description: Vec<_> = text(schema, "description").lines().map(str::trim).collect();
    let mut options = Vec::new();
    add_options("", schema, &mut options);
    ConnectorDescription { kind, name, description: description.join("\n"), options }
}

fn text<'a>(schema: &'a Value, key: &str) -> &'a str {
    schema.get(key).and_then(Value::as_str).unwrap_or_default()
}

/// Adds the options of a table, each followed by those inside it.
fn add_options(prefix: &str, schema: &Value, out: &mut Vec<OptionDescription>) {
    let options = schema.get("properties").and_then(Value::as_object);
    let is_required = |name: &str| {
        let required = schema.get("required").and_then(Value::as_array);
        required.is_some_and(|names| names.iter().any(|required| required == name))
    };
    for (name, option) in options.into_iter().flatten() {
        let inner = option.get("properties").and_then(Value::as_object).map_or(0, Map::len);
        out.push(describe(format!("{prefix}{name}"), option, is_required(name)));
        if inner > 0 {
            add_options(&format!("{prefix}{name}."), option, out);
        }
    }
}

fn describe(name: String, option: &Value, required: bool) -> OptionDescription {
    let meant = meant(option);
    let of_items = meant.get("items").map(choices).unwrap_or_default();
    let choices = if of_items.is_empty() { choices(meant) } else { of_items };
    let kind = match (first_type(meant), text(meant, "title")) {
        ("array", _) if !choices.is_empty() => "list",
        (_, title) if !title.is_empty() => title,
        ("array", _) => "list of strings",
        ("integer", _) => "number",
        ("string", _) => "text",
        ("object", _) => "table",
        (other, _) => other,
    };
    let default = match option.get("default") {
        Some(Value::Array(default)) if default.is_empty() => None,
        Some(Value::String(default)) => Some(default.clone()),
        other => other.map(ToString::to_string),
    };
    let description = text(option, "description").split_whitespace().collect::<Vec<_>>().join(" ");
    OptionDescription { name, kind: kind.to_owned(), choices, default, required, description }
}

/// Returns the schema of an option's value, without the alternative `null` of an optional one.
fn meant(option: &Value) -> &Value {
    let alternatives = option.get("anyOf").and_then(Value::as_array);
    let is_meant = |alternative: &&Value| first_type(alternative) != "null";
    alternatives.and_then(|all| all.iter().find(is_meant)).unwrap_or(option)
}

/// Returns an option's first JSON type. An option that is not required also has the type `null`.
fn first_type(option: &Value) -> &str {
    match option.get("type") {
        Some(Value::String(kind)) => kind,
        Some(Value::Array(kinds)) => kinds.first().and_then(Value::as_str).unwrap_or_default(),
        _ => "",
    }
}

/// Returns the allowed values of an option, as they are written, with their descriptions.
fn choices(option: &Value) -> Vec<ChoiceDescription> {
    if first_type(option) == "boolean" {
        let choice = |value: &str| ChoiceDescription { value: value.to_owned(), description: String::new() };
        return ["true", "false"].map(choice).into();
    }
    let stated = option.get("enum").or_else(|| option.get("oneOf")).and_then(Value::as_array);
    let choice = |choice: &Value| match choice {
        Value::String(value) => ChoiceDescription { value: value.clone(), description: String::new() },
        described => {
            let of_object = || described.get("properties").and_then(Value::as_object).and_then(|one| one.keys().next());
            let value = match (text(described, "const"), of_object()) {
                ("", Some(key)) => format!("{{ {key} = … }}"),
                (name, _) => name.to_owned(),
            };
            // A line break would end the row of a table.
            let words: Vec<&str> = text(described, "description").split_whitespace().collect();
            ChoiceDescription { value, description: words.join(" ") }
        }
    };
    stated.into_iter().flatten().map(choice).collect()
}
