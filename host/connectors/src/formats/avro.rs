//! Converts between Avro and JSON. Reading takes one pass: a schema is compiled once, and no tree of values is built.
//!
//! Numbers, strings, arrays and records become their JSON counterparts. A union becomes the value of its branch. Bytes
//! become base64 strings, and decimals become strings such as `-12.30`. Dates and times stay numbers.

mod write;

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use millrace_types::RECORD_BYTES_MAX;
use serde_json::{Map, Value};

use super::input::Input;

/// Maximum nesting depth of values.
const DEPTH_MAX: usize = 200;

/// Maximum length of a decimal, in bytes.
const DECIMAL_BYTES_MAX: usize = 16;

/// Maximum number of digits after a decimal's point.
const SCALE_MAX: usize = 1_000;

/// Maximum number of zero-length items, such as `null`, in a list. Without a limit, a few bytes could expand to any
/// number of items.
const EMPTY_ITEMS_MAX: u64 = 1_000;

/// The index of a type in its schema.
type Place = usize;

#[derive(Debug, Clone, PartialEq)]
enum Type {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    /// `length` is `None` if each value has a length prefix.
    Decimal {
        length: Option<usize>,
        scale: usize,
    },
    /// The symbols, as JSON.
    Enum(Vec<String>),
    Array(Place),
    Map(Place),
    Union(Vec<Place>),
    Record(Vec<Field>),
    /// A type that is named but not defined yet.
    Open,
}

/// A field of a record.
#[derive(Debug, Clone, PartialEq)]
struct Field {
    name: String,
    /// `"NAME":`
    label: String,
    of: Place,
    default: Option<Value>,
}

/// A schema, and those that it refers to.
#[derive(Debug, Clone, Default)]
pub struct Schema {
    types: Vec<Type>,
    names: BTreeMap<String, Place>,
    root: Place,
}

impl Schema {
    /// Parses a schema and its dependencies. Each schema must come after the schemas that it refers to.
    pub fn parse<'a>(schemas: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let mut schema = Self::default();
        for text in schemas {
            let value: Value = serde_json::from_str(text).or_else(|error| {
                // A primitive type may be written without quotes.
                let is_name = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
                if is_name { Ok(Value::from(text)) } else { Err(format!("it is not JSON: {error}")) }
            })?;
            schema.root = schema.add(&value, "", 0)?;
        }
        if schema.types.contains(&Type::Open) || schema.types.is_empty() {
            return Err("it has no complete type".to_owned());
        }
        Ok(schema)
    }

    fn push(&mut self, found: Type) -> Place {
        self.types.push(found);
        self.types.len() - 1
    }

    fn add(&mut self, schema: &Value, namespace: &str, depth: usize) -> Result<Place, String> {
        if depth > DEPTH_MAX {
            return Err(format!("its types are nested more than {DEPTH_MAX} deep"));
        }
        match schema {
            Value::String(name) => self.named(name, namespace),
            Value::Array(branches) => {
                let branches = branches.iter().map(|branch| self.add(branch, namespace, depth + 1));
                let union = Type::Union(branches.collect::<Result<_, _>>()?);
                Ok(self.push(union))
            }
            Value::Object(schema) => self.complex(schema, namespace, depth),
            other => Err(format!("{other} is not a type")),
        }
    }

    fn named(&mut self, name: &str, namespace: &str) -> Result<Place, String> {
        let primitive = match name {
            "null" => Type::Null,
            "boolean" => Type::Boolean,
            "int" => Type::Int,
            "long" => Type::Long,
            "float" => Type::Float,
            "double" => Type::Double,
            "bytes" => Type::Bytes,
            "string" => Type::String,
            _ => {
                let found = self.names.get(&full_name(name, namespace)).or_else(|| self.names.get(name));
                return found.copied().ok_or_else(|| format!("there is no type \"{name}\""));
            }
        };
        Ok(self.push(primitive))
    }

    fn complex(&mut self, schema: &Map<String, Value>, namespace: &str, depth: usize) -> Result<Place, String> {
        let text = |key: &str| schema.get(key).and_then(Value::as_str);
        let part = |key: &str| schema.get(key).ok_or_else(|| format!("a type lacks \"{key}\""));
        let size = |key: &str| schema.get(key).and_then(Value::as_u64).and_then(|size| usize::try_from(size).ok());
        let Some(kind) = text("type") else { return self.add(part("type")?, namespace, depth + 1) };
        let decimal = |length| Type::Decimal { length, scale: size("scale").unwrap_or(0) };
        let is_decimal = text("logicalType") == Some("decimal");
        if is_decimal && size("scale").is_some_and(|scale| scale > SCALE_MAX) {
            return Err(format!("a decimal has a scale of more than {SCALE_MAX}"));
        }
        match kind {
            "array" | "map" => {
                let items = self.add(part(if kind == "array" { "items" } else { "values" })?, namespace, depth + 1)?;
                Ok(self.push(if kind == "array" { Type::Array(items) } else { Type::Map(items) }))
            }
            "record" | "error" | "enum" | "fixed" => {
                let name = text("name").ok_or("a named type lacks its name")?;
                let full = full_name(name, text("namespace").unwrap_or(namespace));
                let place = self.push(Type::Open);
                self.names.insert(full.clone(), place);
                let found = match kind {
                    "fixed" => {
                        let length = size("size").ok_or("a type \"fixed\" lacks its size")?;
                        if is_decimal { decimal(Some(length)) } else { Type::Fixed(length) }
                    }
                    "enum" => {
                        let symbols = part("symbols")?.as_array().ok_or("\"symbols\" is not a list")?;
                        Type::Enum(symbols.iter().map(Value::to_string).collect())
                    }
                    _ => {
                        let inner = full.rsplit_once('.').map_or("", |(namespace, _)| namespace);
                        let fields = part("fields")?.as_array().ok_or("\"fields\" is not a list")?.iter();
                        let fields = fields.map(|field| {
                            let name = field.get("name").and_then(Value::as_str).ok_or("a field lacks its name")?;
                            let of = field.get("type").ok_or_else(|| format!("the field \"{name}\" lacks its type"))?;
                            let of = self.add(of, inner, depth + 1)?;
                            let label = format!("{}:", Value::from(name));
                            Ok(Field { name: name.to_owned(), label, of, default: field.get("default").cloned() })
                        });
                        Type::Record(fields.collect::<Result<_, String>>()?)
                    }
                };
                self.types[place] = found;
                Ok(place)
            }
            "bytes" if is_decimal => Ok(self.push(decimal(None))),
            name => self.named(name, namespace),
        }
    }

    /// Reads a complete value, and appends it as JSON.
    pub fn read(&self, value: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let mut input = Input(value);
        self.read_type(self.root, &mut input, out, 0)?;
        match input.0.len() {
            0 => Ok(()),
            left => Err(format!("it has {left} trailing bytes")),
        }
    }

    fn read_type(&self, place: Place, input: &mut Input<'_>, out: &mut Vec<u8>, depth: usize) -> Result<(), String> {
        if depth > DEPTH_MAX {
            return Err(format!("it is nested more than {DEPTH_MAX} deep"));
        }
        if out.len() > RECORD_BYTES_MAX as usize {
            return Err(format!("as JSON it has more than {RECORD_BYTES_MAX} bytes"));
        }
        match &self.types[place] {
            Type::Null | Type::Open => out.extend_from_slice(b"null"),
            Type::Boolean => out.extend_from_slice(if input.take(1)? == [0] { b"false" } else { b"true" }),
            Type::Int | Type::Long => json(out, &input.long()?),
            Type::Float => json(out, &f32::from_le_bytes(input.array()?)),
            Type::Double => json(out, &f64::from_le_bytes(input.array()?)),
            Type::Bytes => json(out, &STANDARD.encode(input.sized()?)),
            Type::Fixed(length) => json(out, &STANDARD.encode(input.take(*length)?)),
            Type::String => json(out, input.text()?),
            Type::Decimal { length, scale } => {
                let bytes = match length {
                    Some(length) => input.take(*length)?,
                    None => input.sized()?,
                };
                json(out, &decimal(bytes, *scale)?);
            }
            Type::Enum(symbols) => out.extend_from_slice(chosen(symbols, input.long()?)?.as_bytes()),
            Type::Union(branches) => {
                let branch = *chosen(branches, input.long()?)?;
                self.read_type(branch, input, out, depth + 1)?;
            }
            Type::Array(items) => {
                out.push(b'[');
                self.read_blocks(b']', input, out, |input, out| self.read_type(*items, input, out, depth + 1))?;
            }
            Type::Map(values) => {
                out.push(b'{');
                self.read_blocks(b'}', input, out, |input, out| {
                    json(out, input.text()?);
                    out.push(b':');
                    self.read_type(*values, input, out, depth + 1)
                })?;
            }
            Type::Record(fields) => {
                out.push(b'{');
                for (at, Field { label, of, .. }) in fields.iter().enumerate() {
                    if at > 0 {
                        out.push(b',');
                    }
                    out.extend_from_slice(label.as_bytes());
                    self.read_type(*of, input, out, depth + 1)?;
                }
                out.push(b'}');
            }
        }
        Ok(())
    }

    /// Reads blocks of items until an empty block. Each block begins with its item count.
    fn read_blocks(
        &self,
        end: u8,
        input: &mut Input<'_>,
        out: &mut Vec<u8>,
        mut item: impl FnMut(&mut Input<'_>, &mut Vec<u8>) -> Result<(), String>,
    ) -> Result<(), String> {
        let mut is_first = true;
        loop {
            let count = input.long()?;
            if count < 0 {
                // The length of the block follows, for readers that skip it.
                input.long()?;
            }
            if count == 0 {
                out.push(end);
                return Ok(());
            }
            let left = input.0.len();
            for number in 0..count.unsigned_abs() {
                if !std::mem::take(&mut is_first) {
                    out.push(b',');
                }
                item(input, out)?;
                if number > EMPTY_ITEMS_MAX && input.0.len() == left {
                    return Err(format!("an array declares too many zero-length items ({count})"));
                }
            }
        }
    }
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}

fn json<T: serde::Serialize + ?Sized>(out: &mut Vec<u8>, value: &T) {
    // Serializing a string or number cannot fail. NaN and infinity become null.
    let _ = serde_json::to_writer(out, value);
}

fn chosen<T>(list: &[T], at: i64) -> Result<&T, String> {
    let found = usize::try_from(at).ok().and_then(|at| list.get(at));
    found.ok_or_else(|| format!("index {at} is out of range for {} alternatives", list.len()))
}

/// Formats a big-endian two's complement integer as a decimal.
fn decimal(bytes: &[u8], scale: usize) -> Result<String, String> {
    if bytes.len() > DECIMAL_BYTES_MAX {
        return Err(format!("a decimal has {} bytes, but the limit is {DECIMAL_BYTES_MAX}", bytes.len()));
    }
    let is_negative = bytes.first().is_some_and(|first| first & 0x80 != 0);
    let begin = if is_negative { -1_i128 } else { 0 };
    let number = bytes.iter().fold(begin, |number, byte| number << 8 | i128::from(*byte));
    let digits = format!("{:0>1$}", number.unsigned_abs(), scale + 1);
    let (whole, part) = digits.split_at(digits.len() - scale);
    let point = if scale > 0 { "." } else { "" };
    Ok(format!("{}{whole}{point}{part}", if is_negative { "-" } else { "" }))
}

#[cfg(test)]
#[path = "avro_tests.rs"]
mod tests;
