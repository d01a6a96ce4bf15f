//! The names of types.

use std::ops::RangeInclusive;

use sql_scalar::{Field, Type, suggestion};

use crate::dialects::replacement_type;
use crate::error::Result;
use crate::lexer::Kind;
use crate::parser::Parser;

const NAMES: &str = "BOOLEAN TINYINT SMALLINT INT BIGINT FLOAT DOUBLE DECIMAL CHAR VARCHAR STRING BINARY VARBINARY BYTES DATE TIME \
    TIMESTAMP TIMESTAMP_LTZ ARRAY MULTISET MAP ROW";

/// What `DECIMAL` means without a precision, as in Flink.
pub const BARE_DECIMAL: Type = Type::Decimal(10, 0);

impl Parser {
    pub fn data_type(&mut self) -> Result<Type> {
        self.nested(|parser| {
            let mut ty = parser.plain_type()?;
            while let Some(collection) = parser.eat_any(&["ARRAY", "MULTISET"]) {
                parser.descend()?;
                ty = if collection == "ARRAY" { Type::Array(ty.into()) } else { Type::Multiset(ty.into()) };
            }
            Ok(ty)
        })
    }

    fn inner_type(&mut self) -> Result<Type> {
        let ty = self.data_type()?;
        self.required_parts += usize::from(self.eat_any(&["NOT NULL", "NULL"]) == Some("NOT NULL"));
        Ok(ty)
    }

    pub fn field(&mut self) -> Result<Field> {
        let field = Field { name: self.name()?.text, ty: self.inner_type()? };
        if self.peek(0).kind == Kind::String {
            self.take();
        }
        Ok(field)
    }

    fn plain_type(&mut self) -> Result<Type> {
        if self.peek(0).kind != Kind::Word {
            return self.expected("a type");
        }
        let word = self.take();
        let lengths = 1..=Type::LENGTH_MAX;
        Ok(match word.text.to_uppercase().as_str() {
            "BOOLEAN" => Type::Boolean,
            "TINYINT" => Type::TinyInt,
            "SMALLINT" => Type::SmallInt,
            "INT" | "INTEGER" => Type::Int,
            "BIGINT" => Type::BigInt,
            "FLOAT" | "REAL" => Type::Float,
            "DOUBLE" => {
                self.eat("PRECISION");
                Type::Double
            }
            "DECIMAL" | "DEC" | "NUMERIC" => self.decimal()?,
            "CHAR" | "CHARACTER" if !self.eat("VARYING") => Type::Char(self.size(lengths, 1)?),
            "CHAR" | "CHARACTER" | "VARCHAR" => Type::Varchar(self.size(lengths, Type::LENGTH_MAX)?),
            "STRING" => Type::STRING,
            "BINARY" => Type::Binary(self.size(lengths, 1)?),
            "VARBINARY" => Type::Varbinary(self.size(lengths, Type::LENGTH_MAX)?),
            "BYTES" => Type::BYTES,
            "DATE" => Type::Date,
            "TIME" => {
                let digits = self.size(0..=9, 0)? as u8;
                self.eat("WITHOUT TIME ZONE");
                Type::Time(digits.min(3))
            }
            "TIMESTAMP" => {
                let digits = self.size(0..=9, 6)? as u8;
                self.refuse("WITH TIME ZONE", "use TIMESTAMP_LTZ")?;
                self.eat("WITHOUT TIME ZONE");
                if self.eat("WITH LOCAL TIME ZONE") { Type::TimestampLtz(digits) } else { Type::Timestamp(digits) }
            }
            "TIMESTAMP_LTZ" => Type::TimestampLtz(self.size(0..=9, 6)? as u8),
            "ROW" => {
                let fields = if self.sees("(") { self.enclosed(Self::field)? } else { self.angled(Self::field)? };
                let mut names = std::collections::BTreeSet::new();
                if let Some(field) = fields.iter().find(|field| !names.insert(&field.name)) {
                    return word.at.fail(format!("this row has two fields '{}'; rename one", field.name));
                }
                Type::Row(fields.into())
            }
            name @ ("ARRAY" | "MULTISET" | "MAP") => {
                match (name, &self.angled(Self::inner_type)?[..]) {
                    ("ARRAY", [element]) => Type::Array(element.clone().into()),
                    ("MULTISET", [element]) => Type::Multiset(element.clone().into()),
                    ("MAP", [key, value]) => Type::Map(key.clone().into(), value.clone().into()),
                    _ => return word.at.fail(
                        "wrong number of type parameters; write ARRAY<element>, MULTISET<element> or MAP<key, value>",
                    ),
                }
            }
            other => {
                let meant = replacement_type(other).or_else(|| suggestion(other, NAMES.split(' ')));
                let advice = meant.map_or(format!("use one of {NAMES}"), |meant| format!("did you mean {meant}?"));
                return word.at.fail(format!("there is no type {other}; {advice}"));
            }
        })
    }

    fn angled<T>(&mut self, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.expect("<")?;
        let items = self.list(item)?;
        self.expect(">")?;
        Ok(items)
    }

    fn decimal(&mut self) -> Result<Type> {
        if !self.eat("(") {
            self.bare_decimals += 1;
            return Ok(BARE_DECIMAL);
        }
        let precision = self.count_in(1..=38)?;
        let scale = if self.eat(",") { self.count_in(0..=precision)? } else { 0 };
        self.expect(")")?;
        Ok(Type::Decimal(precision as u8, scale as u8))
    }

    fn size(&mut self, range: RangeInclusive<u32>, default: u32) -> Result<u32> {
        if !self.eat("(") {
            return Ok(default);
        }
        let size = self.count_in(range)?;
        self.expect(")")?;
        Ok(size)
    }

    fn count_in(&mut self, range: RangeInclusive<u32>) -> Result<u32> {
        let at = self.at();
        let count = u32::try_from(self.count()?).ok().filter(|count| range.contains(count));
        count.ok_or_else(|| {
            at.error(format!(
                "the length, precision or scale must be a number from {} to {}",
                range.start(),
                range.end()
            ))
        })
    }
}
