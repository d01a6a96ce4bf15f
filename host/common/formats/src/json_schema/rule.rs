//! What a JSON Schema demands of a value. Subschemas refer to each other by index, so one may contain itself.

use std::cmp::Ordering;
use std::collections::{HashMap, HashSet};

use super::pattern::Pattern;
use crate::decimal::Decimal;
use crate::json::{Json, put, put_key, separate};

/// The index of a subschema. The whole schema has 0.
pub type Place = usize;

/// The rules of each subschema, each with its keyword.
pub type Rules = Vec<Vec<(&'static str, Rule)>>;

#[derive(Debug, Clone)]
pub enum Rule {
    Never,
    Types(Vec<String>),
    /// The [`canonical`] texts of the allowed values.
    Values(HashSet<Vec<u8>>),
    /// A number has to be on this side of the limit.
    Bound {
        limit: Decimal,
        side: Ordering,
        is_exclusive: bool,
    },
    MultipleOf(Decimal),
    /// A value of this type has to have so many characters, items or properties.
    Length {
        of: &'static str,
        min: usize,
        max: usize,
    },
    Pattern(Pattern),
    Items {
        first: Vec<Place>,
        rest: Option<Place>,
    },
    Contains {
        item: Place,
        min: usize,
        max: usize,
    },
    Unique,
    Properties {
        named: HashMap<String, Place>,
        patterns: Vec<(Pattern, Place)>,
        others: Option<Place>,
    },
    Names(Place),
    Required(Vec<String>),
    /// A rule for objects that have this property.
    With(String, Box<Rule>),
    All(Vec<Place>),
    Any(Vec<Place>),
    One(Vec<Place>),
    Not(Place),
    If {
        condition: Place,
        then: Option<Place>,
        otherwise: Option<Place>,
    },
}

/// Returns a text that is the same for values that JSON Schema calls equal.
pub fn canonical(value: &Json<'_>) -> Vec<u8> {
    let mut out = Vec::new();
    put_canonical(&mut out, value);
    out
}

fn put_canonical(out: &mut Vec<u8>, value: &Json<'_>) {
    match value {
        Json::Number(text) => {
            out.extend(Decimal::parse(text).map_or_else(|_| text.to_string(), |number| number.canonical()).bytes());
        }
        Json::List(items) => {
            out.push(b'[');
            for item in items {
                separate(out);
                put_canonical(out, item);
            }
            out.push(b']');
        }
        Json::Object(entries) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| key);
            out.push(b'{');
            for (key, value) in entries {
                put_key(out, key);
                put_canonical(out, value);
            }
            out.push(b'}');
        }
        Json::String(text) => put(out, text),
        Json::Null | Json::Bool(_) => value.write(out),
    }
}
