//! The JSON of a tenant's catalog, and of what a script has to do with it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use sql_planner::{CatalogChange, CatalogUse, Entry, ObjectKind, StoredColumns};

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

fn texts(value: &Value) -> Option<Vec<String>> {
    value.as_array()?.iter().map(text).collect()
}

fn columns(value: &Value) -> Option<StoredColumns> {
    Some(StoredColumns { schema: text(&value["schema"])?, key: texts(&value["key"])? })
}

pub(crate) fn schemas(json: &str) -> Option<BTreeMap<String, StoredColumns>> {
    let schemas = serde_json::from_str::<Value>(json).ok()?;
    schemas.as_object()?.iter().map(|(options, schema)| Some((options.clone(), columns(schema)?))).collect()
}

pub(crate) fn entries(json: &str) -> Option<Vec<Entry>> {
    let entry = |entry: &Value| {
        let stored = match &entry["stored"] {
            Value::Null => None,
            stored => Some(columns(stored)?),
        };
        Some(Entry {
            name: text(&entry["name"])?,
            statement: text(&entry["statement"])?,
            uses: texts(&entry["uses"])?,
            stored,
        })
    };
    serde_json::from_str::<Value>(json).ok()?.as_array()?.iter().map(entry).collect()
}

fn of_entry(Entry { name, statement, uses, stored }: &Entry) -> Value {
    let stored = stored.as_ref().map(|StoredColumns { schema, key }| json!({ "schema": schema, "key": key }));
    json!({ "name": name, "statement": statement, "uses": uses, "stored": stored })
}

pub(crate) fn json(CatalogUse { used, changes }: &CatalogUse) -> Value {
    let changes = changes.iter().map(|change| match change {
        CatalogChange::Put(kind, entry) => {
            let kind = match kind {
                ObjectKind::Table | ObjectKind::MaterializedTable => "table",
                ObjectKind::View => "view",
                ObjectKind::Function => "function",
            };
            json!({ "put": [kind, of_entry(entry)] })
        }
        CatalogChange::Materialize { entry, script, settings, options, is_held } => {
            let [settings, options]: [Map<_, _>; 2] =
                [settings, options].map(|all| all.iter().map(|(key, value)| (key.clone(), json!(value))).collect());
            json!({ "materialize": {
                "entry": of_entry(entry), "script": script, "settings": settings, "options": options, "held": is_held,
            } })
        }
        CatalogChange::Drop(name) => json!({ "drop": name }),
        CatalogChange::Suspend(name) => json!({ "suspend": name }),
        CatalogChange::Resume(name) => json!({ "resume": name }),
        CatalogChange::Swap(name) => json!({ "swap": name }),
    });
    json!({ "used": BTreeSet::from_iter(used), "changes": changes.collect::<Vec<_>>() })
}
