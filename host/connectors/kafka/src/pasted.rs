//! Translates the client configurations of other Kafka clients, Java's and librdkafka's, into the connector's options.
//!
//! Invariants:
//! - Each property takes effect, or is ignored with a note, or is refused with what to write instead. An unknown one is
//!   refused.
//! - No note or error repeats a value, since it may be a password.

mod effect;
mod known;
mod registry;
mod rules;
mod text;

use effect::{Effect, Given};
use millrace_connector_api::ConnectorError;
use millrace_connector_api::options::parse_options;
use millrace_connector_api::secret_text::SecretText;
use millrace_connector_net::{ValueFormat, WrittenFormat};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

pub use effect::Side;

/// Maximum number of properties. Kafka's clients know about 200.
const PROPERTIES_MAX: usize = 500;

/// Maximum number of mistakes that an error lists, and of characters of a name in it.
const MISTAKES_MAX: usize = 10;
const NAME_CHARS_MAX: usize = 100;

type Table = Map<String, Value>;

/// Parses the options of a source or sink. Returns them with notes for the job's log.
pub fn parse<T: DeserializeOwned + JsonSchema>(side: Side, text: &str) -> Result<(T, Vec<String>), ConnectorError> {
    let kind = if side == Side::Source { "source" } else { "sink" };
    let options: Table = parse_options(kind, "kafka", text)?;
    let (options, notes) =
        translate(side, options).map_err(|reason| ConnectorError::Options { kind, connector: "kafka", reason })?;
    Ok((parse_options(kind, "kafka", &Value::Object(options).to_string())?, notes))
}

/// The options so far.
struct Translation {
    options: Table,
    notes: Vec<String>,
    mistakes: Vec<String>,
    /// Values for options that nothing else sets.
    defaults: Vec<(Vec<&'static str>, Value)>,
}

fn translate(side: Side, mut options: Table) -> Result<(Table, Vec<String>), String> {
    let properties = match options.get_mut("properties").map(|given| std::mem::replace(given, Table::new().into())) {
        Some(Value::String(text)) => text::parse(&text),
        Some(Value::Object(table)) => flatten("", table),
        Some(_) => {
            return Err(
                "option \"properties\": expected a map of properties or the contents of a properties file".to_owned()
            );
        }
        None => Vec::new(),
    };
    let of_registry = take_foreign_registry_options(&mut options);
    if properties.len() + of_registry.len() > PROPERTIES_MAX {
        return Err(format!("option \"properties\": there are more than {PROPERTIES_MAX}"));
    }
    let stated = options.clone();
    let has_schemas = has_schemas(side, &stated);
    let has_group =
        properties.iter().any(|(name, value)| name.trim_start_matches("properties.") == "group.id" && !value.is_null());
    let mut translation = Translation { options, notes: Vec::new(), mistakes: Vec::new(), defaults: Vec::new() };
    for (table, entries) in [("properties", properties), ("schema-registry", of_registry)] {
        for (written, value) in entries {
            let name = match table {
                // Flink's SQL has this prefix, and dashes in the options of its registry.
                "properties" => written.strip_prefix("properties.").unwrap_or(&written).to_owned(),
                _ => format!("{}{}", registry::PREFIX, written.replace('-', ".")),
            };
            let value = match value {
                Value::Null => continue,
                Value::Bool(_) | Value::Number(_) => Value::from(value.to_string()),
                other => other,
            };
            let given = Given { side, name: &name, value: &value, options: &stated, has_schemas, has_group };
            let written: String = written.chars().take(NAME_CHARS_MAX).collect();
            for effect in effects(&given) {
                translation.apply(&format!("{table}.{written}"), effect);
            }
        }
    }
    translation.finish()
}

fn effects(given: &Given<'_>) -> Vec<Effect> {
    // A password must not stay in the graph just because the property is ignored.
    let is_hidden =
        || serde_json::from_value::<SecretText>(given.value.clone()).is_ok_and(|text| text.hides_password());
    if known::is_confidential(given.name) && !is_hidden() {
        return vec![Effect::inline_secret(given.name)];
    }
    if given.name.ends_with(".url") && given.text().split('/').nth(2).is_some_and(|authority| authority.contains('@')) {
        return vec![Effect::refuse(
            "a password must not be written inline: remove it from the URL; for the registry, set basic.auth.user.info \
             to USER:${secret:NAME}",
        )];
    }
    registry::effects(given).or_else(|| rules::effects(given)).unwrap_or_else(|| vec![known::effect(given)])
}

/// Returns whether the format needs a registry.
fn has_schemas(side: Side, options: &Table) -> bool {
    ["format", "key-format"].into_iter().filter_map(|name| options.get(name).cloned()).any(|format| match side {
        Side::Source => serde_json::from_value(format).is_ok_and(ValueFormat::has_schemas),
        Side::Sink => serde_json::from_value(format).is_ok_and(|format: WrittenFormat| format.language().is_some()),
    })
}

/// Removes the options of `schema-registry` that are spelled as in Flink or Confluent's clients, with dots.
fn take_foreign_registry_options(options: &mut Table) -> Vec<(String, Value)> {
    let Some(Value::Object(registry)) = options.get_mut("schema-registry") else { return Vec::new() };
    let (foreign, own): (Table, Table) = std::mem::take(registry).into_iter().partition(|(name, _)| name.contains('.'));
    *registry = own;
    foreign.into_iter().collect()
}

/// Joins the names of nested tables. In TOML, a name with dots and without quotes makes such tables.
fn flatten(prefix: &str, table: Table) -> Vec<(String, Value)> {
    let entry = |(name, value): (String, Value)| match value {
        Value::Object(inner) if !is_secret(&name, &inner) => flatten(&format!("{prefix}{name}."), inner),
        other => vec![(format!("{prefix}{name}"), other)],
    };
    table.into_iter().flat_map(entry).collect()
}

/// Tells `{ secret = "NAME" }` from the end of a property such as `sasl.oauthbearer.client.secret`.
fn is_secret(name: &str, table: &Table) -> bool {
    table.contains_key("secret") && name != "client"
}

impl Translation {
    fn apply(&mut self, option: &str, effect: Effect) {
        match effect {
            Effect::Set(path, value) => {
                if slot(&mut self.options, &path, &value).is_none_or(|set| *set != value) {
                    let other = path.join(".");
                    self.mistakes.push(format!("option \"{option}\" contradicts \"{other}\": remove one of them"));
                }
            }
            Effect::Default(path, value) => self.defaults.push((path, value)),
            Effect::Narrow(name, value) => drop(self.options.insert(name.to_owned(), value)),
            Effect::Ignore(reason) => self.notes.push(format!("option \"{option}\" is ignored: {reason}")),
            Effect::Note(note) => self.notes.push(format!("option \"{option}\": {note}")),
            Effect::Refuse(reason) => self.mistakes.push(format!("option \"{option}\": {reason}")),
        }
    }

    fn finish(mut self) -> Result<(Table, Vec<String>), String> {
        if !self.mistakes.is_empty() {
            self.mistakes.truncate(MISTAKES_MAX);
            return Err(self.mistakes.join("; "));
        }
        for (path, value) in &self.defaults {
            slot(&mut self.options, path, value);
        }
        Ok((self.options, self.notes))
    }
}

/// Returns the value of an option, which becomes `value` if it has none. Returns `None` if a table on the path is none.
fn slot<'a>(options: &'a mut Table, path: &[&str], value: &Value) -> Option<&'a Value> {
    let (name, tables) = path.split_last()?;
    let mut table = options;
    for name in tables {
        table = table.entry(*name).or_insert_with(|| Table::new().into()).as_object_mut()?;
    }
    Some(&*table.entry(*name).or_insert_with(|| value.clone()))
}

#[cfg(test)]
#[path = "pasted_tests.rs"]
mod tests;
