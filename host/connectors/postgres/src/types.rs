//! Groups PostgreSQL's types by their form in JSON.

use std::collections::HashMap;

use crate::client::Connection;
use crate::error::Result;

/// Maximum number of domains and arrays around a type. Anything deeper counts as text.
const NESTING_MAX: usize = 16;

/// Maximum number of types that are remembered.
const KNOWN_MAX: usize = 10_000;

const DESCRIBE: &str = "\
    SELECT t.typbasetype, e.oid, e.typdelim FROM pg_type t \
    LEFT JOIN pg_type e ON e.oid = t.typelem AND t.typinput = 'array_in'::regproc WHERE t.oid = $1";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    Integer,
    Float,
    Bytes,
    Date,
    TimeOfDay,
    /// An interval, or a time of day with a zone.
    OtherTime,
    Timestamp,
    TimestampWithZone,
    /// Every other type, decimals and JSON included.
    Text,
    Array {
        element: Box<Kind>,
        delimiter: char,
    },
}

impl Kind {
    pub fn is_time(&self) -> bool {
        matches!(self, Self::Date | Self::TimeOfDay | Self::OtherTime | Self::Timestamp | Self::TimestampWithZone)
    }

    fn built_in(oid: u32) -> Option<Self> {
        Some(match oid {
            16 => Self::Boolean,
            17 => Self::Bytes,
            20 | 21 | 23 | 26 => Self::Integer,
            25 | 1042 | 1043 | 1700 => Self::Text,
            700 | 701 => Self::Float,
            1082 => Self::Date,
            1083 => Self::TimeOfDay,
            1186 | 1266 => Self::OtherTime,
            1114 => Self::Timestamp,
            1184 => Self::TimestampWithZone,
            _ => return None,
        })
    }
}

/// The kinds of a database's types.
#[derive(Debug, Default)]
pub struct Kinds(HashMap<u32, Kind>);

impl Kinds {
    /// Returns the kind of a type. A domain has that of its base type, and a type that was dropped is text.
    pub async fn of(&mut self, connection: &mut Connection, oid: u32) -> Result<Kind> {
        if let Some(kind) = self.0.get(&oid) {
            return Ok(kind.clone());
        }
        let (mut inner, mut delimiters) = (oid, Vec::new());
        for _ in 0..NESTING_MAX {
            if Kind::built_in(inner).is_some() {
                break;
            }
            let Some(row) = connection.query(DESCRIBE, &[&inner.to_string()]).await?.pop() else { break };
            match (row.get(0)?, row.optional(1)?) {
                (0, None) => break,
                (0, Some(element)) => {
                    delimiters.push(row.get(2)?);
                    inner = element;
                }
                (base, _) => inner = base,
            }
        }
        let around = |element, delimiter| Kind::Array { element: Box::new(element), delimiter };
        let kind = delimiters.into_iter().rfold(Kind::built_in(inner).unwrap_or(Kind::Text), around);
        if self.0.len() < KNOWN_MAX {
            self.0.insert(oid, kind.clone());
        }
        Ok(kind)
    }
}
