//! Parses schemas that are written as the columns of a table in Flink SQL: `id BIGINT NOT NULL, tags ARRAY<STRING>`.

use std::str::FromStr;

#[cfg(feature = "registry")]
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, de};

use super::schema::{DEPTH_MAX, FIELDS_MAX, Kind, PRECISION_MAX, RowType, Type};
use crate::json::shortened;

/// The digits of a second's fraction: the most, and the default of timestamps.
const DIGITS_MAX: u32 = 9;
const TIMESTAMP_DIGITS: u32 = 6;

/// Maximum length of a `BINARY`, in bytes.
const BINARY_BYTES_MAX: u32 = 64 * 1024;

impl FromStr for RowType {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parser = Parser { rest: text, fields: 0 };
        let row = parser.row(0)?;
        if parser.rest.trim().is_empty() { Ok(row) } else { Err(parser.expected("a comma")) }
    }
}

impl<'de> Deserialize<'de> for RowType {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

#[cfg(feature = "registry")]
impl JsonSchema for RowType {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "schema".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "title": "[fields](typed-rows.md), such as `id BIGINT, name STRING`" })
    }
}

struct Parser<'a> {
    rest: &'a str,
    /// Number of fields so far, at all depths.
    fields: usize,
}

impl<'a> Parser<'a> {
    fn row(&mut self, depth: usize) -> Result<RowType, String> {
        let mut fields = Vec::new();
        while fields.is_empty() || self.skip(',') {
            self.fields += 1;
            if self.fields > FIELDS_MAX {
                return Err(format!("it has more than {FIELDS_MAX} fields"));
            }
            fields.push((self.name()?, self.of(depth)?));
        }
        RowType::new(fields)
    }

    fn name(&mut self) -> Result<String, String> {
        if !self.skip('`') {
            let word = self.word();
            return if word.is_empty() { Err(self.expected("a field's name")) } else { Ok(word.to_owned()) };
        }
        let mut name = String::new();
        loop {
            let (part, rest) = self.rest.split_once('`').ok_or("a backtick is not closed")?;
            name.push_str(part);
            self.rest = rest.strip_prefix('`').unwrap_or(rest);
            if self.rest.len() == rest.len() {
                return if name.is_empty() { Err("a field's name is empty".to_owned()) } else { Ok(name) };
            }
            name.push('`');
        }
    }

    fn of(&mut self, depth: usize) -> Result<Type, String> {
        if depth > DEPTH_MAX {
            return Err(format!("it is nested more than {DEPTH_MAX} deep"));
        }
        let kind = self.kind(depth)?;
        let is_nullable = self.keywords("NULL") || !self.keywords("NOT NULL");
        Ok(Type { kind, is_nullable, id: None })
    }

    fn kind(&mut self, depth: usize) -> Result<Kind, String> {
        let before = self.rest;
        Ok(match self.word().to_ascii_uppercase().as_str() {
            "BOOLEAN" => Kind::Boolean,
            "TINYINT" => Kind::TinyInt,
            "SMALLINT" => Kind::SmallInt,
            "INT" | "INTEGER" => Kind::Int,
            "BIGINT" => Kind::BigInt,
            "FLOAT" => Kind::Float,
            "DOUBLE" => {
                self.keywords("PRECISION");
                Kind::Double
            }
            "DECIMAL" | "DEC" | "NUMERIC" => self.decimal()?,
            "STRING" => Kind::String,
            "BYTES" => Kind::Bytes,
            "CHAR" | "VARCHAR" => self.parameter(1, 1, u32::MAX).map(|_| Kind::String)?,
            "VARBINARY" => self.parameter(1, 1, u32::MAX).map(|_| Kind::Bytes)?,
            "BINARY" => Kind::Binary(self.parameter(1, 1, BINARY_BYTES_MAX)?),
            "UUID" => Kind::Uuid,
            "DATE" => Kind::Date,
            "TIME" => Kind::Time(self.parameter(0, 0, DIGITS_MAX)? as u8),
            "TIMESTAMP_LTZ" => Kind::TimestampLtz(self.parameter(TIMESTAMP_DIGITS, 0, DIGITS_MAX)? as u8),
            "TIMESTAMP" => {
                let digits = self.parameter(TIMESTAMP_DIGITS, 0, DIGITS_MAX)? as u8;
                let is_local = self.keywords("WITHOUT TIME ZONE") || !self.keywords("WITH LOCAL TIME ZONE");
                if is_local { Kind::Timestamp(digits) } else { Kind::TimestampLtz(digits) }
            }
            "ARRAY" => self.between('<', '>', |inner| Ok(Kind::Array(Box::new(inner.of(depth + 1)?))))?,
            "MAP" => self.between('<', '>', |inner| inner.map(depth + 1))?,
            "ROW" => {
                let (open, close) = if self.rest.trim_start().starts_with('(') { ('(', ')') } else { ('<', '>') };
                Kind::Row(self.between(open, close, |inner| inner.row(depth + 1))?)
            }
            _ => {
                self.rest = before;
                return Err(self.expected("a type such as STRING, BIGINT or TIMESTAMP(3)"));
            }
        })
    }

    fn map(&mut self, depth: usize) -> Result<Kind, String> {
        let key = Type { is_nullable: false, ..self.of(depth)? };
        if !key.kind.is_scalar() {
            return Err(format!("the key of a map cannot be of the type {}", key.kind));
        }
        self.expect(',')?;
        Ok(Kind::Map(Box::new(key), Box::new(self.of(depth)?)))
    }

    fn decimal(&mut self) -> Result<Kind, String> {
        if !self.skip('(') {
            return Ok(Kind::Decimal { precision: 10, scale: 0 });
        }
        let precision = self.number(1, PRECISION_MAX.into())?;
        let scale = if self.skip(',') { self.number(0, precision)? } else { 0 };
        self.expect(')').map(|()| Kind::Decimal { precision: precision as u8, scale: scale as u8 })
    }

    /// Takes an optional number in parentheses.
    fn parameter(&mut self, default: u32, min: u32, max: u32) -> Result<u32, String> {
        let is_given = self.rest.trim_start().starts_with('(');
        if is_given { self.between('(', ')', |inner| inner.number(min, max)) } else { Ok(default) }
    }

    fn number(&mut self, min: u32, max: u32) -> Result<u32, String> {
        let expected = self.expected(&format!("a number from {min} to {max}"));
        self.word().parse().ok().filter(|number| (min..=max).contains(number)).ok_or(expected)
    }

    fn between<T>(
        &mut self,
        open: char,
        close: char,
        inner: impl FnOnce(&mut Self) -> Result<T, String>,
    ) -> Result<T, String> {
        self.expect(open)?;
        let found = inner(self)?;
        self.expect(close).map(|()| found)
    }

    /// Takes all of these words, or none.
    fn keywords(&mut self, words: &str) -> bool {
        let before = self.rest;
        let is_found = words.split(' ').all(|word| self.word().eq_ignore_ascii_case(word));
        if !is_found {
            self.rest = before;
        }
        is_found
    }

    fn word(&mut self) -> &'a str {
        let rest = self.rest.trim_start();
        let word;
        (word, self.rest) = rest.split_at(rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len()));
        word
    }

    fn skip(&mut self, sign: char) -> bool {
        self.rest.trim_start().strip_prefix(sign).map(|rest| self.rest = rest).is_some()
    }

    fn expect(&mut self, sign: char) -> Result<(), String> {
        if self.skip(sign) { Ok(()) } else { Err(self.expected(&format!("\"{sign}\""))) }
    }

    fn expected(&self, what: &str) -> String {
        match self.rest.trim() {
            "" => format!("{what} is missing at the end"),
            rest => format!("{what} is expected at \"{}\"", shortened(rest)),
        }
    }
}
