//! Stands in for the table of a look-up in tests.

use std::collections::BTreeMap;

use millrace::{Decode, Error, Result};
use millrace_inspect::tags::plain;
use serde_json::Value;

use crate::formats::JsonText;
use crate::json::Json;

pub struct TestTable {
    rows: Vec<Value>,
    /// The columns of the key, each with the record's field that has its value.
    key: Vec<(String, String)>,
}

impl TestTable {
    pub fn new(rows: Vec<Value>, options: &BTreeMap<String, Value>) -> Self {
        let names = |option: &str| {
            let given = options.get(option)?;
            let names = given.as_array().map_or(std::slice::from_ref(given), Vec::as_slice);
            Some(names.iter().filter_map(Value::as_str).map(str::to_owned).collect::<Vec<_>>())
        };
        let columns = names("key").unwrap_or_default();
        let fields = names("fields").unwrap_or_else(|| columns.clone());
        Self { rows, key: columns.into_iter().zip(fields).collect() }
    }

    /// Returns `{"input", "rows"}`, as the host's operator does.
    pub fn look_up(&self, record: &str) -> Result<Json> {
        let input = plain(record)?;
        let object: Value = serde_json::from_str(&input)?;
        let mut rows: Vec<&Value> = self.rows.iter().collect();
        for (column, path) in &self.key {
            let nested =
                || path.split('.').try_fold(&object, |at, name| if at.is_null() { Some(at) } else { at.get(name) });
            let value = object.get(path).or_else(nested);
            let value = value.ok_or_else(|| Error::msg(format_args!("the record {input} has no field \"{path}\"")))?;
            rows.retain(|row| !value.is_null() && row.get(column) == Some(value));
        }
        Ok(JsonText::decode(format!("{{\"input\":{input},\"rows\":{}}}", serde_json::to_string(&rows)?).as_bytes())?)
    }
}
