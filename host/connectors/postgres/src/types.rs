//! Groups PostgreSQL's types by their form in JSON.

use std::collections::HashMap;

use crate::client::{Connection, Money};
use crate::error::Result;
use crate::oids;
use millrace_formats::typed::{self, check_pair};

/// Maximum number of domains and arrays around a type. Anything deeper counts as text.
pub const NESTING_MAX: usize = 16;

/// Types with lower ids come with the server.
pub const FIRST_OWN_OID: u32 = 16_384;

/// Maximum number of types that are remembered.
const KNOWN_MAX: usize = 10_000;

const DESCRIBE: &str = "\
    SELECT t.typbasetype, e.oid, e.typdelim FROM pg_type t \
    LEFT JOIN pg_type e ON e.oid = t.typelem AND t.typinput = 'array_in'::regproc WHERE t.oid = $1";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    Integer,
    Real,
    Float,
    Numeric,
    Money(Money),
    Bytes,
    Uuid,
    /// A string of bits, which is no decimal number.
    Bits,
    Date,
    TimeOfDay,
    /// An interval, or a time of day with a zone.
    OtherTime,
    Timestamp,
    TimestampWithZone,
    /// `char(n)`, which is read without the spaces that pad it.
    Char,
    /// Every other type, JSON included.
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

    /// Returns the kind as which a column is read. Unless it is trimmed, `char(n)` is plain text.
    pub fn as_read(&self, trims_char: bool) -> Self {
        match self {
            Self::Char if !trims_char => Self::Text,
            Self::Array { element, delimiter } => {
                Self::Array { element: Box::new(element.as_read(trims_char)), delimiter: *delimiter }
            }
            _ => self.clone(),
        }
    }

    /// Returns the type that the table of conversions knows it as. An array has that of its elements.
    pub fn typed(&self) -> typed::Kind {
        match self {
            Self::Boolean => typed::Kind::Boolean,
            Self::Integer => typed::Kind::BigInt,
            Self::Real => typed::Kind::Float,
            Self::Float => typed::Kind::Double,
            Self::Numeric | Self::Money(_) => typed::Kind::ANY_DECIMAL,
            Self::Bytes => typed::Kind::Bytes,
            Self::Uuid => typed::Kind::Uuid,
            Self::Date => typed::Kind::Date,
            Self::TimeOfDay => typed::Kind::Time(6),
            Self::Timestamp => typed::Kind::Timestamp(6),
            Self::TimestampWithZone => typed::Kind::TimestampLtz(6),
            Self::Bits | Self::OtherTime | Self::Char | Self::Text => typed::Kind::String,
            Self::Array { element, .. } => element.typed(),
        }
    }

    /// Refuses a declared type that no value can become.
    pub fn check(&self, declared: &typed::Kind) -> Result<(), String> {
        match (self, declared) {
            (_, typed::Kind::String) => Ok(()),
            // The catalog does not say how many dimensions an array has.
            (Self::Array { .. }, typed::Kind::Array(item)) if matches!(item.kind, typed::Kind::Array(_)) => {
                self.check(&item.kind)
            }
            (Self::Array { element, .. }, typed::Kind::Array(item)) => element.check(&item.kind),
            (Self::Array { .. } | Self::Bits | Self::OtherTime, _) => {
                Err(format!("its values cannot become a {declared}"))
            }
            _ => check_pair(&self.typed(), declared),
        }
    }

    fn built_in(oid: u32, money: Money) -> Option<Self> {
        Some(match oid {
            oids::BOOLEAN => Self::Boolean,
            oids::BYTEA => Self::Bytes,
            oids::BIGINT | oids::SMALLINT | oids::INTEGER | oids::OID => Self::Integer,
            oids::TEXT | oids::VARCHAR => Self::Text,
            oids::CHARACTER => Self::Char,
            oids::REAL => Self::Real,
            oids::DOUBLE => Self::Float,
            oids::MONEY => Self::Money(money),
            oids::BIT | oids::VARBIT => Self::Bits,
            oids::NUMERIC => Self::Numeric,
            oids::UUID => Self::Uuid,
            oids::DATE => Self::Date,
            oids::TIME => Self::TimeOfDay,
            oids::INTERVAL | oids::TIMETZ => Self::OtherTime,
            oids::TIMESTAMP => Self::Timestamp,
            oids::TIMESTAMPTZ => Self::TimestampWithZone,
            _ => return None,
        })
    }
}

/// Returns the precision and the scale in the type modifier of a `numeric`, unless it is unconstrained.
pub fn numeric_digits(modifier: i32) -> Option<(i32, i32)> {
    const HEADER_BYTES: i32 = 4;

    // The scale is a signed number in the lowest 11 bits.
    (modifier >= 0).then(|| ((modifier - HEADER_BYTES) >> 16, (modifier - HEADER_BYTES) << 21 >> 21))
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
            if Kind::built_in(inner, connection.money).is_some() {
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
        let kind = delimiters.into_iter().rfold(Kind::built_in(inner, connection.money).unwrap_or(Kind::Text), around);
        if self.0.len() < KNOWN_MAX {
            self.0.insert(oid, kind.clone());
        }
        Ok(kind)
    }
}
