//! Finds the keys that a query's conditions allow, so that it looks them up and does not read the whole table.
//!
//! The conditions have the form of the option `filter` of the file source. The query checks them again.

use std::collections::{BTreeMap, BTreeSet};

use millrace_connector_api::table::Table;
use serde_json::Value;

/// Maximum number of keys that a query looks up.
const KEYS_MAX: usize = 10_000;

/// Values of some of the key's columns.
type Values<'a> = BTreeMap<&'a str, &'a str>;

/// Returns `None` if rows with any key may meet the conditions.
pub(super) fn wanted(table: &Table, filter: &Value) -> Option<BTreeSet<Vec<u8>>> {
    let key = table.key();
    let entry_key = |values: Values<'_>| {
        let texts = key.iter().map(|column| values.get(column.as_str()).copied().map(Some));
        table.entry_key(&texts.collect::<Option<Vec<_>>>()?).ok()
    };
    alternatives(filter, &key)?.into_iter().map(entry_key).collect()
}

/// Each row that meets the conditions has the values of one of the alternatives.
fn alternatives<'a>(filter: &'a Value, key: &[String]) -> Option<Vec<Values<'a>>> {
    let (operator, operands) = filter.as_array()?.split_first()?;
    let mut parts = operands.iter().map(|part| alternatives(part, key));
    match (operator.as_str()?, operands) {
        ("=", [Value::String(column), Value::String(value)]) if key.contains(column) => {
            Some(vec![Values::from([(column.as_str(), value.as_str())])])
        }
        ("or", _) => Some(parts.collect::<Option<Vec<_>>>()?.concat()).filter(|all| all.len() <= KEYS_MAX),
        ("and", _) => parts.by_ref().flatten().try_fold(vec![Values::new()], |so_far, part| {
            let joined =
                |a: &Values<'a>, b: &Values<'a>| a.iter().chain(b).map(|(name, text)| (*name, *text)).collect();
            let all = so_far.iter().flat_map(|a| part.iter().map(move |b| joined(a, b)));
            (so_far.len() * part.len() <= KEYS_MAX).then(|| all.collect())
        }),
        _ => None,
    }
}
