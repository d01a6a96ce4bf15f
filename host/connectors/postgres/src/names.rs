//! An option that names columns.

use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

/// One name, or a list of them.
#[derive(Debug, Clone, Default)]
pub struct Names(pub Vec<String>);

impl<'de> Deserialize<'de> for Names {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(name) => Ok(Self(vec![name])),
            list => serde_json::from_value(list).map(Self).map_err(de::Error::custom),
        }
    }
}

millrace_connector_api::describe_option!(Names, "text, or list of strings");
