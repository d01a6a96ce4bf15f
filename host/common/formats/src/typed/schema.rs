//! The types of rows and of their fields.

use std::collections::HashMap;
use std::fmt;
use std::ops::RangeInclusive;

use crate::json::shortened;
use crate::text::label;

/// Maximum nesting depth of arrays, maps and rows.
pub const DEPTH_MAX: usize = 32;

/// Maximum number of fields at all depths, and of the columns of CSV.
pub const FIELDS_MAX: usize = 10_000;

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
    /// 64 bits without a sign. Only files have it; no schema can declare it.
    Unsigned,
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
    /// As a schema declares it.
    text: String,
}

impl Kind {
    /// Stands for a decimal whose values each have their own number of digits.
    pub const ANY_DECIMAL: Self = Self::Decimal { precision: PRECISION_MAX, scale: 0 };

    pub fn nullable(self) -> Type {
        Type { kind: self, is_nullable: true, id: None }
    }

    /// Returns the least and the greatest value of an integer type that can be declared.
    #[inline]
    pub fn integer_range(&self) -> Option<RangeInclusive<i64>> {
        Some(match self {
            Self::TinyInt => i8::MIN.into()..=i8::MAX.into(),
            Self::SmallInt => i16::MIN.into()..=i16::MAX.into(),
            Self::Int => i32::MIN.into()..=i32::MAX.into(),
            Self::BigInt => i64::MIN..=i64::MAX,
            _ => return None,
        })
    }

    /// Adds the paths of the fields inside this type that a stored type lacks. `path` leads to this type.
    pub fn add_missing_fields(&self, stored: &Self, path: &str, missing: &mut Vec<String>) {
        match (self, stored) {
            (Self::Array(declared), Self::Array(stored)) | (Self::Map(_, declared), Self::Map(_, stored)) => {
                declared.kind.add_missing_fields(&stored.kind, path, missing);
            }
            (Self::Row(declared), Self::Row(stored)) => {
                for field in declared.fields() {
                    let path = if path.is_empty() { field.name.clone() } else { format!("{path}.{}", field.name) };
                    match stored.find(&field.name) {
                        Some(at) => field.of.kind.add_missing_fields(&stored.fields()[at].of.kind, &path, missing),
                        None => missing.push(path),
                    }
                }
            }
            _ => {}
        }
    }

    pub fn is_numeric(&self) -> bool {
        self.integer_range().is_some()
            || matches!(self, Self::Unsigned | Self::Float | Self::Double | Self::Decimal { .. })
    }

    pub fn is_temporal(&self) -> bool {
        matches!(self, Self::Date | Self::Time(_) | Self::Timestamp(_) | Self::TimestampLtz(_))
    }

    /// Returns the types in it: of its items, of its keys and values, or of its fields.
    pub fn parts(&self) -> Vec<&Type> {
        match self {
            Self::Array(item) => vec![item],
            Self::Map(key, value) => vec![key, value],
            Self::Row(row) => row.fields.iter().map(|field| &field.of).collect(),
            _ => Vec::new(),
        }
    }

    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Map(..) | Self::Row(_))
    }
}

impl RowType {
    /// # Errors
    /// If there are no fields, or two have the same name.
    pub fn new(fields: impl IntoIterator<Item = (String, Type)>) -> Result<Self, String> {
        let mut row = Self { fields: Vec::new(), positions: HashMap::new(), text: String::new() };
        for (name, of) in fields {
            if row.positions.insert(name.clone(), row.fields.len()).is_some() {
                return Err(format!("a row has the field \"{}\" twice", shortened(&name)));
            }
            let comma = if row.fields.is_empty() { "" } else { ", " };
            row.text.push_str(&format!("{comma}`{}` {of}", name.replace('`', "``")));
            row.fields.push(Field { label: label(&name), name, of });
        }
        if row.fields.is_empty() { Err("a row has no fields".to_owned()) } else { Ok(row) }
    }

    #[inline]
    pub fn fields(&self) -> &[Field] {
        &self.fields
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(name).copied()
    }

    pub fn kind_of(&self, name: &str) -> Option<&Kind> {
        self.position(name).map(|at| &self.fields[at].of.kind)
    }

    /// Finds a stored field for a declared name. Hive and Impala store all names in lower case.
    pub fn find(&self, name: &str) -> Option<usize> {
        self.position(name).or_else(|| self.fields.iter().position(|field| field.name.eq_ignore_ascii_case(name)))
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
            Self::Unsigned => "BIGINT UNSIGNED",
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

/// Shows the type as a schema declares it.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.kind)?;
        match &self.kind {
            Kind::Array(item) => write!(f, "<{item}>")?,
            Kind::Map(key, value) => write!(f, "<{key}, {value}>")?,
            Kind::Row(row) => write!(f, "<{}>", row.text)?,
            _ => {}
        }
        f.write_str(if self.is_nullable { "" } else { " NOT NULL" })
    }
}
