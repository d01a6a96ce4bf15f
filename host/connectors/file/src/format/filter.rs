//! The option `filter`, by which a source leaves out partitions and row groups.
//!
//! Invariant: whatever is not known may match. The application applies its condition to the rows that it gets.

use std::cmp::Ordering;

use millrace_formats::typed::{Cell, Column, Kind, parse_text};
use serde::Deserialize;
use serde_json::Value;

/// The recursion is as deep as the JSON of the options, which its parser limits.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "Value")]
pub enum Filter {
    All(Vec<Filter>),
    Any(Vec<Filter>),
    IsNull(String, bool),
    /// A field, how it may compare with a value, and the text of that value.
    Compare(String, &'static [Ordering], String),
}

/// What is known about the values of a field.
pub struct Bounds {
    pub kind: Kind,
    /// No value is below the first or above the last. These are null if all values are.
    pub ends: Column,
    pub has_nulls: bool,
}

impl TryFrom<Value> for Filter {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        use Ordering::{Equal, Greater, Less};
        let wrong = || {
            r#"write ["and", …], ["or", …], ["is null", FIELD] or a comparison such as [">=", FIELD, "5"]"#.to_owned()
        };
        let Some([Value::String(operator), rest @ ..]) = value.as_array().map(Vec::as_slice) else {
            return Err(wrong());
        };
        let parts = || rest.iter().cloned().map(Self::try_from).collect::<Result<_, _>>();
        let orders: &[Ordering] = match (operator.as_str(), rest) {
            ("and", _) => return parts().map(Self::All),
            ("or", _) => return parts().map(Self::Any),
            ("is null" | "is not null", [Value::String(field)]) => {
                return Ok(Self::IsNull(field.clone(), operator == "is null"));
            }
            ("=", _) => &[Equal],
            ("<>", _) => &[Less, Greater],
            ("<", _) => &[Less],
            ("<=", _) => &[Less, Equal],
            (">", _) => &[Greater],
            (">=", _) => &[Greater, Equal],
            _ => return Err(wrong()),
        };
        let [Value::String(field), Value::String(text)] = rest else { return Err(wrong()) };
        Ok(Self::Compare(field.clone(), orders, text.clone()))
    }
}

millrace_connector_api::describe_option!(Filter, "a [condition](../reference/files.md#reading-less)");

/// Floats have no order here: files leave NaN out of their bounds.
fn order(a: Cell<'_>, b: Cell<'_>) -> Option<Ordering> {
    Some(match (a, b) {
        (Cell::Boolean(a), Cell::Boolean(b)) => a.cmp(&b),
        (Cell::Integer(a), Cell::Integer(b)) => a.cmp(&b),
        (Cell::Decimal(a), Cell::Decimal(b)) => a.cmp(&b),
        (Cell::Instant(a, a_nanos), Cell::Instant(b, b_nanos)) => (a, a_nanos).cmp(&(b, b_nanos)),
        (Cell::Bytes(a), Cell::Bytes(b)) => a.cmp(b),
        _ => return None,
    })
}

impl Filter {
    pub fn may_match(&self, bounds: &dyn Fn(&str) -> Option<Bounds>) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.may_match(bounds)),
            Self::Any(parts) => parts.iter().any(|part| part.may_match(bounds)),
            Self::IsNull(field, true) => bounds(field).is_none_or(|bounds| bounds.has_nulls),
            Self::IsNull(field, false) => bounds(field).is_none_or(|bounds| !bounds.ends.is_null(0)),
            Self::Compare(field, orders, text) => bounds(field).is_none_or(|Bounds { kind, ends, .. }| {
                let mut bytes = Vec::new();
                let value = parse_text(&kind, text, &mut bytes).unwrap_or(Cell::Null);
                match order(ends.get(0), value).zip(order(ends.get(ends.len - 1), value)) {
                    Some((least, greatest)) => orders.iter().any(|order| (least..=greatest).contains(order)),
                    None => !ends.is_null(0),
                }
            }),
        }
    }
}
