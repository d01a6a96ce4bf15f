//! Encodes JSON as Avro. A value that its type cannot hold is refused, with the path to it.

use std::collections::HashMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::encode::put_bytes;
use super::types::{DecimalType, Field, Place, Record, Type, Types};
use crate::decimal::Decimal;
use crate::form::{NOT_FINITE, TYPE_KEY, VALUE_KEY, parse_float, unqualified};
use crate::json::{Entry, Json, shortened, within};
use crate::limits::{DEPTH_MAX, Steps, check_depth, check_length};
use crate::varint;

/// Maximum number of alternatives that an error lists.
pub const LISTED_MAX: usize = 10;

/// Where a value comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// From the application.
    Record,
    /// From a default in the schema. Avro defines their form: each character is a byte, also in decimals.
    Default,
}

impl Origin {
    pub fn bytes(self, text: &str) -> Result<Vec<u8>, String> {
        let bytes = match self {
            Self::Record => STANDARD.decode(text).map_err(|_| "bytes in base64"),
            Self::Default => {
                text.chars().map(u8::try_from).collect::<Result<_, _>>().map_err(|_| "a valid default for bytes")
            }
        };
        bytes.map_err(|expected| format!("{:?} is not {expected}", shortened(text)))
    }
}

pub struct Writer<'a> {
    pub types: &'a Types,
    pub out: &'a mut Vec<u8>,
    pub steps: &'a mut Steps,
    /// The outcome of trying the branches of a union with a list or an object, by the addresses of both. Without it,
    /// each level of nested unions would multiply the tries.
    pub tried: HashMap<(usize, usize), Result<usize, String>>,
    /// Whether the output will be discarded, because a branch is being tried.
    pub is_trying: bool,
}

impl<'a> Writer<'a> {
    pub fn new(types: &'a Types, out: &'a mut Vec<u8>, steps: &'a mut Steps) -> Self {
        Self { types, out, steps, tried: HashMap::new(), is_trying: false }
    }

    pub fn value(&mut self, place: Place, value: &Json<'_>, origin: Origin, depth: usize) -> Result<(), String> {
        check_depth(depth, DEPTH_MAX)?;
        check_length(self.out, "Avro")?;
        self.steps.take(1)?;
        let value = self.without_type_name(place, value)?;
        match (self.types.get(place), value) {
            (Type::Union(union), _) => self.union(union, value, origin, depth),
            (Type::Record(record), Json::Object(entries)) => self.record(record, entries, origin, depth),
            (Type::Array(items), Json::List(values)) => self.array(*items, values, origin, depth),
            (Type::Map(values), Json::Object(entries)) => self.map(*values, entries, origin, depth),
            (scalar, _) => self.scalar(scalar, value, origin),
        }
    }

    /// Checks the name that a value gives its type, if any. Returns the value itself.
    fn without_type_name<'v, 'j>(&self, place: Place, value: &'v Json<'j>) -> Result<&'v Json<'j>, String> {
        let Json::Object(_) = value else { return Ok(value) };
        match (self.types.get(place), value.text_at(TYPE_KEY)) {
            (_, None) | (Type::Union(_) | Type::Map(_) | Type::Constant(_), _) => Ok(value),
            (Type::Record(record), _) if record.by_name.contains_key(TYPE_KEY) => Ok(value),
            (_, Some(name)) if unqualified(name) != unqualified(self.types.name(place)) => {
                Err(format!("it has the type \"{}\" instead of \"{}\"", shortened(name), self.types.name(place)))
            }
            (Type::Record(record), _) => Ok(unwrapped(value).ok().filter(|_| record.is_decimal).unwrap_or(value)),
            _ => unwrapped(value),
        }
    }

    fn array(&mut self, items: Place, values: &[Json<'_>], origin: Origin, depth: usize) -> Result<(), String> {
        if !values.is_empty() {
            varint::put(self.out, values.len() as i64);
        }
        for (at, value) in values.iter().enumerate() {
            self.value(items, value, origin, depth + 1).map_err(|error| format!("item {at}: {error}"))?;
        }
        self.out.push(0);
        Ok(())
    }

    fn map(&mut self, values: Place, entries: &[Entry<'_>], origin: Origin, depth: usize) -> Result<(), String> {
        if !entries.is_empty() {
            varint::put(self.out, entries.len() as i64);
        }
        for (key, value) in entries {
            put_bytes(self.out, key.as_bytes());
            self.value(values, value, origin, depth + 1).map_err(|error| within(key, &error))?;
        }
        self.out.push(0);
        Ok(())
    }

    fn record(&mut self, record: &Record, entries: &[Entry<'_>], origin: Origin, depth: usize) -> Result<(), String> {
        self.steps.take(record.fields.len() + entries.len())?;
        for (field, entry) in record.fields.iter().zip(by_field(record, entries)?) {
            let (value, origin) = match (entry, &field.default) {
                (Some((_, value)), _) => (value, origin),
                (None, Some(default)) => (default, Origin::Default),
                (None, None) => (self.null_for(field)?, origin),
            };
            self.value(field.of, value, origin, depth + 1).map_err(|error| within(&field.name, &error))?;
        }
        Ok(())
    }

    /// A field that may be null may be left out, even if it has no default.
    fn null_for(&self, field: &Field) -> Result<&'static Json<'static>, String> {
        let is_null = |place: &Place| matches!(self.types.get(*place), Type::Null | Type::Constant(_));
        match self.types.get(field.of) {
            Type::Union(union) if union.branches.iter().any(is_null) => Ok(&Json::Null),
            _ if is_null(&field.of) => Ok(&Json::Null),
            _ => Err(format!("it lacks \"{}\"", shortened(&field.name))),
        }
    }

    fn scalar(&mut self, scalar: &Type, value: &Json<'_>, origin: Origin) -> Result<(), String> {
        let wrong = || format!("{value} is not {}", described(scalar));
        if let Json::String(text) | Json::Number(text) = value {
            self.steps.take(text.len() / 16)?;
        }
        let out = &mut *self.out;
        match (scalar, value) {
            (Type::Null, Json::Null) | (Type::Constant(_), _) => {}
            (Type::Boolean, Json::Bool(value)) => out.push(u8::from(*value)),
            (Type::Int, Json::Number(text)) => varint::put(out, text.parse::<i32>().map_err(|_| wrong())?.into()),
            (Type::Long, Json::Number(text)) => varint::put(out, text.parse().map_err(|_| wrong())?),
            (Type::Float | Type::Double, Json::String(text)) if !NOT_FINITE.contains(&&**text) => {
                return Err(wrong());
            }
            (Type::Float, Json::Number(text) | Json::String(text)) => {
                out.extend(parse_float::<f32>(text)?.to_le_bytes())
            }
            (Type::Double, Json::Number(text) | Json::String(text)) => {
                out.extend(parse_float::<f64>(text)?.to_le_bytes())
            }
            (Type::String, Json::String(text)) => put_bytes(out, text.as_bytes()),
            (Type::Bytes, Json::String(text)) => put_bytes(out, &origin.bytes(text)?),
            (Type::Fixed(length), Json::String(text)) => match origin.bytes(text)? {
                bytes if bytes.len() == *length => out.extend(bytes),
                bytes => return Err(format!("it has {} bytes instead of {length}", bytes.len())),
            },
            (Type::Decimal(of), Json::String(text)) if origin == Origin::Default => {
                put_integer(out, &origin.bytes(text)?, of.length)?;
            }
            (Type::Decimal(of), Json::String(text) | Json::Number(text)) => self.decimal(of, text)?,
            (Type::Record(record), Json::String(text) | Json::Number(text)) if record.is_decimal => {
                let number = Decimal::parse(text)?;
                varint::put(out, number.scale());
                put_bytes(out, &number.to_bytes()?);
            }
            (Type::Enum(symbols), Json::String(text)) => {
                self.steps.take(symbols.len() / 16)?;
                let listed = || symbols.iter().take(LISTED_MAX).map(|symbol| format!("{:?}", shortened(symbol)));
                let at = symbols.iter().position(|symbol| symbol == text);
                let at = at.ok_or_else(|| format!("{value} is not one of {}", list(listed(), symbols.len())))?;
                varint::put(out, at as i64);
            }
            _ => return Err(wrong()),
        }
        Ok(())
    }

    fn decimal(&mut self, of: &DecimalType, text: &str) -> Result<(), String> {
        let (scale, shown) = (of.scale, shortened(text));
        let number = Decimal::parse(text)?.with_scale(scale).ok_or_else(|| match scale {
            0.. => format!("{shown} is not a decimal with at most {scale} digits after the point"),
            _ => format!("{shown} is not a multiple of 1e{}", -scale),
        })?;
        self.steps.take(number.precision() + of.length.unwrap_or_default() / 16)?;
        if let Some(precision) = of.precision.filter(|precision| number.precision() > *precision) {
            return Err(format!("{shown} has more digits than its type's precision of {precision}"));
        }
        put_integer(self.out, &number.to_bytes()?, of.length)
    }
}

/// Returns the value inside `{"@type": …, "value": …}`.
pub fn unwrapped<'v, 'j>(value: &'v Json<'j>) -> Result<&'v Json<'j>, String> {
    let inner = value.get(VALUE_KEY).filter(|_| value.entries().is_some_and(|entries| entries.len() == 2));
    inner.ok_or_else(|| format!("an object with \"{TYPE_KEY}\" must have \"{VALUE_KEY}\" and no other field"))
}

/// Joins the first of `count` alternatives.
pub fn list(first: impl Iterator<Item = String>, count: usize) -> String {
    first.chain((count > LISTED_MAX).then(|| "…".to_owned())).collect::<Vec<_>>().join(", ")
}

/// Returns the entry for each field of a record.
fn by_field<'v, 'j>(record: &Record, entries: &'v [Entry<'j>]) -> Result<Vec<Option<&'v Entry<'j>>>, String> {
    let mut found = vec![None; record.fields.len()];
    for (position, entry @ (key, value)) in entries.iter().enumerate() {
        // Most applications keep the order of the fields.
        let in_order = record.fields.get(position).filter(|field| field.name == *key).map(|_| position);
        let at = match in_order.or_else(|| record.by_name.get(&**key).copied()) {
            Some(at) => at,
            None if key == TYPE_KEY && value.text().is_some() => continue,
            None => return Err(format!("its schema has no field \"{}\"", shortened(key))),
        };
        if let Some((other_key, other)) = found[at].replace(entry)
            && other_key != key
            && other != value
        {
            return Err(format!("\"{other_key}\" and \"{key}\" name the same field, but their values differ"));
        }
    }
    Ok(found)
}

fn described(expected: &Type) -> &'static str {
    match expected {
        Type::Null | Type::Constant(_) => "null",
        Type::Boolean => "a boolean",
        Type::Int => "a 32-bit integer",
        Type::Long => "a 64-bit integer",
        Type::Float | Type::Double => "a number",
        Type::Bytes | Type::Fixed(_) => "bytes in base64",
        Type::String => "text",
        Type::Decimal(_) => "a decimal",
        Type::Enum(_) => "a symbol",
        Type::Array(_) => "a list",
        Type::Map(_) | Type::Record(_) => "an object",
        Type::Union(_) => "of its union",
    }
}

/// Appends a two's complement integer with its length, or extends it to a fixed length.
fn put_integer(out: &mut Vec<u8>, bytes: &[u8], length: Option<usize>) -> Result<(), String> {
    match length {
        None => put_bytes(out, bytes),
        Some(length) => {
            let missing = length.checked_sub(bytes.len()).ok_or("it has more digits than its type allows")?;
            let is_negative = bytes.first().is_some_and(|first| first & 0x80 != 0);
            out.extend(std::iter::repeat_n(if is_negative { 0xff } else { 0 }, missing));
            out.extend_from_slice(bytes);
        }
    }
    Ok(())
}
