//! Reads JSON as values of given types.

use std::collections::BTreeMap;

use millrace_formats::json::PATH_VALUE_MARK;
use millrace_formats::numbers;
use sql_scalar::{Field, Type, Value};

use crate::dialect::Dialect;
use crate::{lost_changes, maps, nulled, text};

pub type Reader<'a> = millrace_formats::json::Reader<'a, Dialect>;

/// What Debezium sends for a large value that an update has not changed: as text, as bytes, in arrays and in maps.
const PLACEHOLDERS: [&[u8]; 7] = [
    b"[95.0,95.0,100.0,101.0,98.0,101.0,122.0,105.0,117.0,109.0,95.0,117.0,110.0,97.0,118.0,",
    br#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#,
    br#""{\"__debezium_unavailable_value\":\"__debezium_unavailable_value\"}""#,
    b"[95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,",
    b"\"__debezium_unavailable_value\"",
    b"\"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==\"",
    b"[\"__debezium_unavailable_value\"]",
];

/// Returns the JSON of an object's member, unless that is missing or null.
pub fn member<'a>(object: &'a str, name: &str) -> Result<Option<&'a str>, String> {
    let mut found = None;
    Reader::new(object, Dialect::TYPED).members(|reader, given| {
        let json = reader.skip()?;
        if given == name && json != "null" {
            found = Some(json);
        }
        Ok(())
    })?;
    Ok(found)
}

pub trait ReadValues {
    fn value(&mut self, ty: &Type) -> Result<Value, String>;

    /// Reads an object into a row of nulls. `target` gives the place of each field that is needed.
    fn object(&mut self, fields: &[Field], target: &Target<'_>, row: &mut [Value]) -> Result<(), String>;
}

type Target<'a> = dyn Fn(usize) -> Option<usize> + 'a;

impl ReadValues for Reader<'_> {
    fn value(&mut self, ty: &Type) -> Result<Value, String> {
        if self.rest().starts_with(PATH_VALUE_MARK) {
            let start = self.position;
            match self.string().and_then(|given| text::parse_path_value(&given, ty)) {
                Ok(value) => return Ok(value),
                Err(_) => self.position = start,
            }
        }

        if self.eat_null() {
            return Ok(Value::Null);
        }
        if self.dialect.refuses_placeholders && PLACEHOLDERS.iter().any(|text| self.rest().starts_with(text)) {
            // Neither the enclosing values nor the event may be ignored: that would lose a change.
            self.dialect.ignores_errors = false;
            self.dialect.refuses_placeholders = false;
            return Err(lost_changes::UNSENT_VALUE.to_owned());
        }
        if self.dialect.has_errors && self.rest().starts_with(b"{\"@error\":") {
            let reason = Reader::new(member(self.skip()?, "@error")?.unwrap_or(""), self.dialect).string()?;
            return Err(format!("{reason}; declare a type that holds it, such as STRING, and CAST it in the query"));
        }
        let start = self.position;
        match present(self, ty) {
            Err(_) if self.dialect.ignores_errors => {
                self.position = start;
                self.skip().map(|_| nulled::null())
            }
            result => result,
        }
    }

    fn object(&mut self, fields: &[Field], target: &Target<'_>, row: &mut [Value]) -> Result<(), String> {
        let start = self.position;
        let mut next = 0;
        // Counts the fields that have come in their order, so a repeated member cannot stand in for a missing one.
        let mut found = 0;
        self.members(|reader, name| {
            // Members mostly come in the order of the fields.
            let Some(index) = (next..fields.len()).chain(0..next).find(|index| fields[*index].name == name) else {
                if reader.dialect.counts_new_fields {
                    sql_scalar::count(sql_scalar::Counter::TruncatedRecords, name);
                }
                return reader.skip().map(drop);
            };
            next = index + 1;
            found += usize::from(index == found);
            let Some(position) = target(index) else { return reader.skip().map(drop) };

            let outer = reader.dialect.notation;
            reader.dialect = reader.dialect.of_field(index, &fields[index].name);
            let value = reader.value(&fields[index].ty);
            reader.dialect.notation = outer;
            row[position] = value.map_err(|reason| format!("`{name}`: {reason}"))?;
            Ok(())
        })?;
        if self.dialect.requires_fields && found < fields.len() {
            self.position = start;
            let mut names = Vec::new();
            self.members(|reader, name| reader.skip().map(|_| names.push(name.to_owned())))?;
            let mut needed = fields.iter().enumerate().filter(|(index, _)| target(*index).is_some());
            if let Some((_, Field { name, .. })) = needed.find(|(_, field)| !names.contains(&field.name)) {
                return Err(format!("it has no field `{name}`, only {}", text::shown(&names.join(", "))));
            }
        }
        Ok(())
    }
}

fn present(json: &mut Reader<'_>, ty: &Type) -> Result<Value, String> {
    match (json.peek(), ty) {
        (Some(b'"'), _) => text::parse(&json.string()?, ty, json.dialect),
        (Some(b'['), Type::Array(element)) => {
            let mut values = Vec::new();
            json.elements(&mut |reader| reader.value(element).map(|value| values.push(value)))?;
            Ok(Value::List(values.into()))
        }
        (Some(b'{'), Type::Row(fields)) => {
            let mut values = vec![Value::Null; fields.len()];
            json.object(fields, &Some, &mut values)?;
            Ok(Value::List(values.into()))
        }
        (Some(b'[' | b'{'), _) => match maps::entry_types(ty) {
            Some((key, value)) => map(json, key, value),
            None if ty.is_string() => Ok(Value::Str(compact(json.skip()?).into())),
            None => Err(text::misfit(json.skip()?, ty)),
        },
        _ => unquoted(json.word()?, ty, json.dialect),
    }
}

fn map(json: &mut Reader<'_>, key: &Type, value: &Type) -> Result<Value, String> {
    let mut entries = BTreeMap::new();
    json.members(|reader, name| {
        entries.insert(text::parse(name, key, reader.dialect)?, reader.value(value)?);
        Ok(())
    })?;
    Ok(maps::from_entries(entries))
}

fn unquoted(word: &str, ty: &Type, dialect: Dialect) -> Result<Value, String> {
    if dialect.notation.is_some_and(|notation| notation.values.is_null(word)) && !ty.is_string() {
        return Ok(Value::Null);
    }

    let value = match ty {
        _ if ty.is_integer() => {
            let with_fraction = || {
                let truncates = dialect.coerces && !dialect.is_exact;
                let scaled = numbers::parse_scaled(word, 0).filter(|scaled| scaled.is_exact || truncates)?;
                let value = text::integer(i64::try_from(scaled.truncated).ok()?, ty)?;
                if !scaled.is_exact {
                    sql_scalar::count(sql_scalar::Counter::RoundedValues, dialect.column());
                }
                Some(value)
            };
            word.parse().ok().map_or_else(with_fraction, |number| text::integer(number, ty))
        }
        Type::Binary(_) | Type::Varbinary(_) => None,
        // A table's separators apply only to numbers in strings.
        _ if ty.is_numeric() => text::parse_standard(word, ty, dialect),
        _ => return text::parse(word, ty, dialect),
    };
    let hint = if dialect.is_exact { "; declare the column with a type that holds it" } else { "" };
    value.ok_or_else(|| text::misfit(word, ty) + hint)
}

/// Removes the white space between tokens.
fn compact(json: &str) -> String {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let keeps = |letter: &char| {
        is_in_string ^= *letter == '"' && !is_escaped;
        is_escaped = *letter == '\\' && !is_escaped;
        is_in_string || !letter.is_ascii_whitespace()
    };
    json.chars().filter(keeps).collect()
}
