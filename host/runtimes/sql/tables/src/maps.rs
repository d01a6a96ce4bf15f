//! Builds the values of maps.

use std::collections::BTreeMap;

use sql_scalar::{Type, Value};

pub fn from_entries(entries: BTreeMap<Value, Value>) -> Value {
    Value::List(entries.into_iter().flat_map(<[Value; 2]>::from).collect())
}

/// Returns the types of the keys and the values of a map or a multiset.
pub fn entry_types(ty: &Type) -> Option<(&Type, &Type)> {
    match ty {
        Type::Map(key, value) => Some((key, value)),
        Type::Multiset(element) => Some((element, &Type::Int)),
        _ => None,
    }
}
