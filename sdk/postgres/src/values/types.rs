//! Types, and which of them turn into others without a cast.

use std::fmt;

use millrace_formats::typed::Kind;

use crate::error::{MISMATCH, Result, fail, unsupported};
use crate::syntax::ast::TypeName;

/// A type has no length or precision. PostgreSQL adds four to those that it has.
pub const NO_MODIFIER: i32 = -1;
const MODIFIER_OFFSET: i32 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Type {
    /// Of a string literal, `NULL` or a parameter, until its context decides.
    Unknown,
    Bool,
    Int2,
    Int4,
    Int8,
    Numeric,
    Float4,
    Float8,
    Text,
    Varchar,
    Name,
    Char,
    Bytea,
    Uuid,
    Json,
    Date,
    Time,
    Timestamp,
    Timestamptz,
    Interval,
    Oid,
    Regclass,
    Regtype,
    Regnamespace,
    /// An array that counts from 0.
    Int2Vector,
    Void,
    /// An element of an `int2vector` and its position.
    Record,
    /// Only in signatures.
    AnyArray,
    AnyElement,
    Array(&'static Self),
}

pub struct Info {
    pub of: Type,
    pub id: u32,
    pub array_id: u32,
    pub name: &'static str,
    pub sql_name: &'static str,
    pub bytes: i16,
    pub category: char,
}

const fn info(
    of: Type,
    [id, array_id]: [u32; 2],
    [name, sql_name]: [&'static str; 2],
    bytes: i16,
    category: char,
) -> Info {
    Info { of, id, array_id, name, sql_name, bytes, category }
}

pub static TYPES: [Info; 27] = [
    info(Type::Unknown, [705, 0], ["unknown"; 2], -2, 'X'),
    info(Type::Bool, [16, 1000], ["bool", "boolean"], 1, 'B'),
    info(Type::Int2, [21, 1005], ["int2", "smallint"], 2, 'N'),
    info(Type::Int4, [23, 1007], ["int4", "integer"], 4, 'N'),
    info(Type::Int8, [20, 1016], ["int8", "bigint"], 8, 'N'),
    info(Type::Numeric, [1700, 1231], ["numeric"; 2], -1, 'N'),
    info(Type::Float4, [700, 1021], ["float4", "real"], 4, 'N'),
    info(Type::Float8, [701, 1022], ["float8", "double precision"], 8, 'N'),
    info(Type::Text, [25, 1009], ["text"; 2], -1, 'S'),
    info(Type::Varchar, [1043, 1015], ["varchar", "character varying"], -1, 'S'),
    info(Type::Name, [19, 1003], ["name"; 2], 64, 'S'),
    info(Type::Char, [18, 1002], ["char", "\"char\""], 1, 'S'),
    info(Type::Bytea, [17, 1001], ["bytea"; 2], -1, 'U'),
    info(Type::Uuid, [2950, 2951], ["uuid"; 2], 16, 'U'),
    info(Type::Json, [114, 199], ["json"; 2], -1, 'U'),
    info(Type::Date, [1082, 1182], ["date"; 2], 4, 'D'),
    info(Type::Time, [1083, 1183], ["time", "time without time zone"], 8, 'D'),
    info(Type::Timestamp, [1114, 1115], ["timestamp", "timestamp without time zone"], 8, 'D'),
    info(Type::Timestamptz, [1184, 1185], ["timestamptz", "timestamp with time zone"], 8, 'D'),
    info(Type::Interval, [1186, 1187], ["interval"; 2], 16, 'T'),
    info(Type::Oid, [26, 1028], ["oid"; 2], 4, 'N'),
    info(Type::Regclass, [2205, 2210], ["regclass"; 2], 4, 'N'),
    info(Type::Regtype, [2206, 2211], ["regtype"; 2], 4, 'N'),
    info(Type::Regnamespace, [4089, 4090], ["regnamespace"; 2], 4, 'N'),
    info(Type::Int2Vector, [22, 0], ["int2vector"; 2], -1, 'A'),
    info(Type::Void, [2278, 0], ["void"; 2], 4, 'P'),
    info(Type::Record, [2249, 0], ["record"; 2], -1, 'P'),
];

/// In each, a type turns into any later one.
const WIDENINGS: [&[Type]; 3] = [
    &[Type::Int2, Type::Int4, Type::Int8, Type::Numeric, Type::Float4, Type::Float8],
    &[Type::Date, Type::Timestamp, Type::Timestamptz],
    &[Type::Char, Type::Text],
];

pub fn numeric_modifier(precision: i32, scale: i32) -> i32 {
    (precision << 16 | scale) + MODIFIER_OFFSET
}

/// Returns the precision and the scale in a modifier. A length is in the place of the scale.
pub fn modifier_parts(modifier: i32) -> Option<[i32; 2]> {
    (modifier >= MODIFIER_OFFSET).then(|| [(modifier - MODIFIER_OFFSET) >> 16, (modifier - MODIFIER_OFFSET) & 0xffff])
}

impl Type {
    pub fn all() -> impl Iterator<Item = Self> {
        TYPES.iter().flat_map(|info| [Some(info.of), (info.array_id != 0).then_some(Self::Array(&info.of))]).flatten()
    }

    pub fn with_id(id: u32) -> Option<Self> {
        Self::all().find(|of| of.id() == id)
    }

    /// Returns a type with its modifier.
    pub fn named(TypeName { name, modifiers, is_array }: &TypeName) -> Result<(Self, i32)> {
        let Some(info) = TYPES[1..].iter().find(|info| info.name == name && info.category != 'P') else {
            return unsupported(format_args!("the type {name}"));
        };
        let modifier = match (info.of, modifiers.as_slice()) {
            (_, []) => NO_MODIFIER,
            (Self::Numeric, [precision @ 1..=1000]) => numeric_modifier(*precision, 0),
            (Self::Numeric, [precision @ 1..=1000, scale @ 0..=1000]) => numeric_modifier(*precision, *scale),
            (Self::Varchar, [length @ 1..=0xffff]) => length + MODIFIER_OFFSET,
            _ => return unsupported(format_args!("this length or precision of {name}")),
        };
        Ok((if *is_array { info.of.array()? } else { info.of }, modifier))
    }

    /// Returns the type and the modifier of a stored column.
    pub fn of_stored(kind: &Kind) -> (Self, i32) {
        let of = match kind {
            Kind::Decimal { precision, scale } => {
                return (Self::Numeric, numeric_modifier((*precision).into(), (*scale).into()));
            }
            Kind::Array(item) if item.kind.is_scalar() => {
                let (element, modifier) = Self::of_stored(&item.kind);
                return (Self::Array(&element.info().of), modifier);
            }
            Kind::Boolean => Self::Bool,
            Kind::TinyInt | Kind::SmallInt => Self::Int2,
            Kind::Int => Self::Int4,
            Kind::BigInt => Self::Int8,
            Kind::Unsigned => Self::Numeric,
            Kind::Float => Self::Float4,
            Kind::Double => Self::Float8,
            Kind::String => Self::Text,
            Kind::Bytes | Kind::Binary(_) => Self::Bytea,
            Kind::Uuid => Self::Uuid,
            Kind::Date => Self::Date,
            Kind::Time(_) => Self::Time,
            Kind::Timestamp(_) => Self::Timestamp,
            Kind::TimestampLtz(_) => Self::Timestamptz,
            Kind::Array(_) | Kind::Map(..) | Kind::Row(_) => Self::Json,
        };
        (of, NO_MODIFIER)
    }

    /// For an array, that of its elements.
    pub fn info(self) -> &'static Info {
        let of = if let Self::Array(element) = self { *element } else { self };
        TYPES.iter().find(|info| info.of == of).unwrap_or(&TYPES[0])
    }

    pub fn is_array(self) -> bool {
        matches!(self, Self::Array(_))
    }

    pub fn id(self) -> u32 {
        if self.is_array() { self.info().array_id } else { self.info().id }
    }

    pub fn bytes(self) -> i16 {
        if self.is_array() { -1 } else { self.info().bytes }
    }

    pub fn category(self) -> char {
        if self.is_array() { 'A' } else { self.info().category }
    }

    pub fn catalog_name(self) -> String {
        [if self.is_array() { "_" } else { "" }, self.info().name].concat()
    }

    pub fn with_modifier(self, modifier: i32) -> String {
        let size = match (self.info().of, modifier_parts(modifier)) {
            (Self::Numeric, Some([precision, scale])) => format!("({precision},{scale})"),
            (Self::Varchar, Some([_, length])) => format!("({length})"),
            _ => String::new(),
        };
        [self.info().sql_name, &size, if self.is_array() { "[]" } else { "" }].concat()
    }

    pub fn array(self) -> Result<Self> {
        if self.is_array() || self.info().array_id == 0 {
            return unsupported(format_args!("arrays of {self}"));
        }
        Ok(Self::Array(&self.info().of))
    }

    pub fn element(self) -> Option<Self> {
        match self {
            Self::Array(element) => Some(*element),
            Self::Int2Vector => Some(Self::Int2),
            _ => None,
        }
    }

    pub fn is_integer(self) -> bool {
        matches!(self, Self::Int2 | Self::Int4 | Self::Int8)
    }

    pub fn is_number(self) -> bool {
        WIDENINGS[0].contains(&self)
    }

    pub fn is_id(self) -> bool {
        matches!(self, Self::Oid | Self::Regclass | Self::Regtype | Self::Regnamespace)
    }

    pub fn is_string(self) -> bool {
        matches!(self, Self::Text | Self::Varchar | Self::Name)
    }

    pub fn is_preferred(self) -> bool {
        matches!(self, Self::Bool | Self::Float8 | Self::Oid | Self::Text | Self::Timestamptz | Self::Interval)
    }

    pub fn check_comparable(self) -> Result<()> {
        if self.info().of == Self::Json || self.category() == 'P' {
            return fail("42883", format!("values of type {self} cannot be compared or sorted"));
        }
        Ok(())
    }

    pub fn turns_into(self, other: Self) -> bool {
        match (self, other) {
            (_, Self::AnyArray) => self.element().is_some(),
            (Self::Unknown, _) => true,
            (Self::Array(from), Self::Array(to)) => from.turns_into(*to),
            _ if other.is_id() => self.is_id() || self.is_integer() || (other == Self::Regclass && self.is_string()),
            (Self::Text | Self::Varchar, _) => other.is_string(),
            (Self::Name, Self::Text) => true,
            _ => {
                self == other
                    || WIDENINGS.iter().any(|chain| chain.iter().skip_while(|of| **of != self).any(|of| *of == other))
            }
        }
    }

    /// Returns the type of the branches of `CASE`, `UNION` and their like.
    pub fn common(types: impl Iterator<Item = Self>) -> Result<Self> {
        let mut known = types.filter(|of| *of != Self::Unknown);
        let first = known.next().unwrap_or(Self::Text);
        known.try_fold(first, |so_far, next| match (so_far.category() == next.category(), next.turns_into(so_far)) {
            (true, true) => Ok(so_far),
            (true, false) if so_far.turns_into(next) => Ok(next),
            _ => fail(MISMATCH, format!("types {so_far} and {next} cannot be matched: add a cast")),
        })
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.with_modifier(NO_MODIFIER))
    }
}
