//! Encodes JSON as Avro: the reverse of [`Schema::read`].

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use millrace_kafka::varint;
use serde_json::{Map, Value};

use super::{DEPTH_MAX, Field, Place, Schema, Type};

/// Maximum number of characters of a value in an error.
const SHOWN_MAX: usize = 50;

impl Schema {
    /// Encodes a JSON value as Avro, and appends it.
    pub fn write(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let value: Value = serde_json::from_slice(json).map_err(|error| format!("it is not JSON: {error}"))?;
        self.write_type(self.root, &value, out, 0)
    }

    fn write_type(&self, place: Place, value: &Value, out: &mut Vec<u8>, depth: usize) -> Result<(), String> {
        // The JSON input cannot nest this deeply, but default values can expand recursively.
        if depth > DEPTH_MAX {
            return Err(format!("its schema is nested more than {DEPTH_MAX} deep"));
        }
        match (&self.types[place], value) {
            (Type::Null, Value::Null) => {}
            (Type::Boolean, Value::Bool(value)) => out.push(u8::from(*value)),
            (Type::Int | Type::Long | Type::Float | Type::Double, Value::Number(_)) if self.fits(place, value) => {
                match self.types[place] {
                    Type::Float => out.extend((value.as_f64().unwrap_or(f64::NAN) as f32).to_le_bytes()),
                    Type::Double => out.extend(value.as_f64().unwrap_or(f64::NAN).to_le_bytes()),
                    _ => varint::put(out, value.as_i64().unwrap_or_default()),
                }
            }
            (Type::String, Value::String(text)) => put_sized(out, text.as_bytes()),
            (Type::Bytes, Value::String(text)) => put_sized(out, &bytes(text)?),
            (Type::Fixed(length), Value::String(text)) => {
                let bytes = bytes(text)?;
                if bytes.len() != *length {
                    return Err(format!("it has {} bytes instead of {length}", bytes.len()));
                }
                out.extend(bytes);
            }
            (Type::Decimal { length, scale }, Value::String(_) | Value::Number(_)) => {
                let text = value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned);
                let number = unscaled(&text, *scale)?.to_be_bytes();
                match length {
                    None => put_sized(out, shortest(&number)),
                    Some(length) => {
                        let short = shortest(&number);
                        let sign = if number[0] & 0x80 == 0 { 0 } else { 0xff };
                        let missing =
                            length.checked_sub(short.len()).ok_or("it has more digits than its type allows")?;
                        out.extend(std::iter::repeat_n(sign, missing));
                        out.extend(short);
                    }
                }
            }
            (Type::Enum(symbols), Value::String(_)) => {
                let text = value.to_string();
                let symbol = symbols.iter().position(|symbol| *symbol == text);
                varint::put(out, symbol.ok_or_else(|| format!("{text} is not one of {}", symbols.join(", ")))? as i64);
            }
            (Type::Array(items), Value::Array(values)) => {
                if !values.is_empty() {
                    varint::put(out, values.len() as i64);
                }
                for (at, value) in values.iter().enumerate() {
                    self.write_type(*items, value, out, depth + 1).map_err(|error| format!("item {at}: {error}"))?;
                }
                out.push(0);
            }
            (Type::Map(values), Value::Object(entries)) => {
                if !entries.is_empty() {
                    varint::put(out, entries.len() as i64);
                }
                for (key, value) in entries {
                    put_sized(out, key.as_bytes());
                    self.write_type(*values, value, out, depth + 1).map_err(|error| format!("\"{key}\": {error}"))?;
                }
                out.push(0);
            }
            (Type::Union(branches), value) => {
                let branch =
                    self.branch(branches, value).ok_or_else(|| wrong(value, "none of the types of its union"))?;
                varint::put(out, branch as i64);
                self.write_type(branches[branch], value, out, depth + 1)?;
            }
            (Type::Record(fields), Value::Object(entries)) => self.write_record(fields, entries, out, depth)?,
            (expected, value) => return Err(wrong(value, &format!("not {}", name(expected)))),
        }
        Ok(())
    }

    fn write_record(
        &self,
        fields: &[Field],
        entries: &Map<String, Value>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), String> {
        let mut found = 0;
        for Field { name, of, default, .. } in fields {
            let value = entries.get(name);
            found += usize::from(value.is_some());
            let or_null = matches!(self.types[*of], Type::Null | Type::Union(_)).then_some(&Value::Null);
            let value = value.or(default.as_ref()).or(or_null).ok_or_else(|| format!("it lacks \"{name}\""))?;
            self.write_type(*of, value, out, depth + 1).map_err(|error| format!("\"{name}\": {error}"))?;
        }
        if found < entries.len() {
            let unknown = entries.keys().find(|key| fields.iter().all(|field| field.name != **key));
            return Err(format!("its schema has no field \"{}\"", unknown.map_or("", String::as_str)));
        }
        Ok(())
    }

    /// Returns the first union branch that a value fits. Prefers `string` to `bytes`, since both are strings in JSON.
    fn branch(&self, branches: &[Place], value: &Value) -> Option<usize> {
        let is_binary = |place: Place| matches!(self.types[place], Type::Bytes | Type::Fixed(_) | Type::Decimal { .. });
        let first =
            |binary: bool| branches.iter().position(|place| is_binary(*place) == binary && self.fits(*place, value));
        first(false).or_else(|| first(true))
    }

    /// Returns whether `value` matches the type at `place`. Nested values are not checked.
    fn fits(&self, place: Place, value: &Value) -> bool {
        match (&self.types[place], value) {
            (Type::Null, Value::Null)
            | (Type::Boolean, Value::Bool(_))
            | (Type::Float | Type::Double, Value::Number(_))
            | (Type::Decimal { .. }, Value::Number(_) | Value::String(_))
            | (Type::String | Type::Bytes | Type::Fixed(_), Value::String(_))
            | (Type::Array(_), Value::Array(_))
            | (Type::Map(_), Value::Object(_)) => true,
            (Type::Int, Value::Number(number)) => number.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
            (Type::Long, Value::Number(number)) => number.is_i64(),
            (Type::Enum(symbols), Value::String(_)) => symbols.contains(&value.to_string()),
            (Type::Record(fields), Value::Object(entries)) => {
                entries.keys().all(|key| fields.iter().any(|field| field.name == *key))
            }
            _ => false,
        }
    }
}

fn name(expected: &Type) -> &'static str {
    match expected {
        Type::Null | Type::Open => "null",
        Type::Boolean => "a boolean",
        Type::Int => "a 32-bit integer",
        Type::Long => "a 64-bit integer",
        Type::Float | Type::Double => "a number",
        Type::Bytes | Type::Fixed(_) => "bytes in base64",
        Type::String => "text",
        Type::Decimal { .. } => "a decimal",
        Type::Enum(_) => "a symbol",
        Type::Array(_) => "a list",
        Type::Map(_) | Type::Record(_) => "an object",
        Type::Union(_) => "of its union",
    }
}

fn wrong(value: &Value, what: &str) -> String {
    let text = value.to_string();
    match text.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{}… is {what}", &text[..end]),
        None => format!("{text} is {what}"),
    }
}

fn put_sized(out: &mut Vec<u8>, bytes: &[u8]) {
    varint::put(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

fn bytes(text: &str) -> Result<Vec<u8>, String> {
    STANDARD.decode(text).map_err(|_| "it is not bytes in base64".to_owned())
}

/// Parses a decimal into its unscaled integer: `12.3` with scale 2 gives 1230.
fn unscaled(text: &str, scale: usize) -> Result<i128, String> {
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    let digits = part.trim_end_matches('0');
    let is_plain = !whole.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    if !is_plain || digits.len() > scale {
        return Err(format!("{text} is not a decimal with at most {scale} digits after the point"));
    }
    format!("{whole}{digits:0<scale$}").parse().map_err(|_| format!("{text} is not a decimal, or has too many digits"))
}

/// Strips redundant sign-extension bytes from a two's complement integer.
fn shortest(number: &[u8; 16]) -> &[u8] {
    let repeats = |pair: &[u8]| matches!((pair[0], pair[1] & 0x80), (0, 0) | (0xff, 0x80));
    let begin = number.windows(2).take_while(|pair| repeats(pair)).count();
    &number[begin..]
}
