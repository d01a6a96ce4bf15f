//! What a property of another client means here.

use serde_json::{Map, Value};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Source,
    Sink,
}

/// A property, and the connector that it was given to.
pub struct Given<'a> {
    pub side: Side,
    pub name: &'a str,
    /// Numbers and booleans have become texts, as in a properties file.
    pub value: &'a Value,
    /// The connector's other options.
    pub options: &'a Map<String, Value>,
    /// Whether the connector's format needs a registry.
    pub has_schemas: bool,
    /// Whether the properties name a consumer group.
    pub has_group: bool,
}

impl Given<'_> {
    /// Returns the value if it is a text, and otherwise an empty one.
    pub fn text(&self) -> &str {
        self.value.as_str().unwrap_or_default().trim()
    }

    /// Returns the value in lower case, or the name of a Java class without its package.
    pub fn word(&self) -> String {
        self.text().rsplit('.').next().unwrap_or_default().to_ascii_lowercase()
    }
}

pub enum Effect {
    /// Sets the option with this path, which must not have another value.
    Set(Vec<&'static str>, Value),
    /// Sets the option with this path unless it has a value.
    Default(Vec<&'static str>, Value),
    /// Replaces the value of an option with a stricter form of it.
    Narrow(&'static str, Value),
    /// Nothing changes, for this reason.
    Ignore(&'static str),
    /// Tells the user about an effect that may surprise.
    Note(&'static str),
    /// The options are wrong, for this reason.
    Refuse(String),
}

impl Effect {
    pub fn option(name: &'static str, value: impl Into<Value>) -> Self {
        Self::Set(vec![name], value.into())
    }

    pub fn property(name: &'static str, value: impl Into<Value>) -> Self {
        Self::Set(vec!["properties", name], value.into())
    }

    pub fn refuse(reason: &str) -> Self {
        Self::Refuse(reason.to_owned())
    }

    /// Refuses a secret in the graph.
    pub fn inline_secret(property: &str) -> Self {
        let form = if property.ends_with("user.info") { "USER:${secret:NAME}" } else { "${secret:NAME}" };
        Self::Refuse(format!(
            "a secret must not be written inline: write {form} in its place, and store it with `millrace secret set \
             NAME` or as the file NAME in secrets.dir"
        ))
    }
}
