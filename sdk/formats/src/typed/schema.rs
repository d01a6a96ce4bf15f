//! The types of rows and of their fields.

use std::collections::HashMap;
use std::fmt;

use super::text::label;
use crate::json::shortened;

/// Maximum nesting depth of arrays, maps and rows.
pub const DEPTH_MAX: usize = 32;

/// Maximum number of digits of a decimal.
pub const PRECISION_MAX: u8 = 38;

/// A type, apart from whether it allows null. Times have the number of digits of their fractions, from 0 to 9.
#[derive(Debug, Clone, PartialEq)]
pub enum Kind {
    Boolean,
    TinyInt,
    SmallInt,
    Int,
    BigInt,
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: u8,
    },
    String,
    Bytes,
    /// Exactly this many bytes.
    Binary(u32),
    Uuid,
    Date,
    Time(u8),
    /// A date and a time on some clock.
    Timestamp(u8),
    /// An instant.
    TimestampLtz(u8),
    Array(Box<Type>),
    /// Keys are scalar and never null.
    Map(Box<Type>, Box<Type>),
    Row(RowType),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Type {
    pub kind: Kind,
    pub is_nullable: bool,
    /// The number by which a table knows this field, element, key or value under any name.
    pub id: Option<i32>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Field {
    pub name: String,
    pub of: Type,
    /// `"NAME":`
    pub label: Vec<u8>,
}

/// At least one field, each with a name of its own.
#[derive(Debug, Clone, PartialEq)]
pub struct RowType {
    fields: Vec<Field>,
    positions: HashMap<String, usize>,
}

impl Kind {
    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Map(..) | Self::Row(_))
    }
}

impl RowType {
    /// # Errors
    /// If there are no fields, or two have the same name.
    pub fn new(fields: impl IntoIterator<Item = (String, Type)>) -> Result<Self, String> {
        let mut row = Self { fields: Vec::new(), positions: HashMap::new() };
        for (name, of) in fields {
            if row.positions.insert(name.clone(), row.fields.len()).is_some() {
                return Err(format!("a row has the field \"{}\" twice", shortened(&name)));
            }
            row.fields.push(Field { label: label(&name), name, of });
        }
        if row.fields.is_empty() { Err("a row has no fields".to_owned()) } else { Ok(row) }
    }

    #[inline]
    pub fn fields(&self) -> &[Field] {
        &self.fields
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(name).copied()
    }
}

/// Shows the name of the type, without the types in it.
impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Decimal { precision, scale } => return write!(f, "DECIMAL({precision}, {scale})"),
            Self::Binary(length) => return write!(f, "BINARY({length})"),
            Self::Time(digits) => return write!(f, "TIME({digits})"),
            Self::Timestamp(digits) => return write!(f, "TIMESTAMP({digits})"),
            Self::TimestampLtz(digits) => return write!(f, "TIMESTAMP_LTZ({digits})"),
            Self::Boolean => "BOOLEAN",
            Self::TinyInt => "TINYINT",
            Self::SmallInt => "SMALLINT",
            Self::Int => "INT",
            Self::BigInt => "BIGINT",
            Self::Float => "FLOAT",
            Self::Double => "DOUBLE",
            Self::String => "STRING",
            Self::Bytes => "BYTES",
            Self::Uuid => "UUID",
            Self::Date => "DATE",
            Self::Array(_) => "ARRAY",
            Self::Map(..) => "MAP",
            Self::Row(_) => "ROW",
        })
    }
}
