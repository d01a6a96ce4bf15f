//! Writes decoded Protobuf messages as JSON.

use std::collections::HashMap;

use bytes::Bytes;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage, Value};

use super::special::{MESSAGE_DEPTH_MAX, NULL_VALUE, Special, is_decimal, packed_type};
use crate::decimal::format_decimal;
use crate::form::{Form, TYPE_KEY, VALUE_KEY, put_bytes, put_float};
use crate::json::{put, put_key, separate, within};
use crate::limits::{Steps, check_depth, check_length};

/// The fields that only a newer schema has, with their defaults, by the full name of their message.
pub type Added = HashMap<String, Vec<(FieldDescriptor, Value)>>;

/// Pairs fields with their defaults.
pub fn defaults(fields: impl Iterator<Item = FieldDescriptor>) -> Vec<(FieldDescriptor, Value)> {
    fields.map(|field| (field.clone(), field.default_value())).collect()
}

/// Decodes a message. `prost` limits its depth, and the `bytes` fields share `value`.
pub fn decode(message: MessageDescriptor, value: Bytes) -> Result<DynamicMessage, String> {
    DynamicMessage::decode(message, value).map_err(|error| error.to_string())
}

/// Returns the fields that the JSON has: those that are set, and those for which "not set" means their default.
pub fn shown_fields(of: &MessageDescriptor, message: &DynamicMessage) -> impl Iterator<Item = FieldDescriptor> {
    of.fields().filter(|field| !field.supports_presence() || message.has_field(field))
}

pub struct Reader<'a> {
    pub added: &'a Added,
    pub form: Form,
    pub out: &'a mut Vec<u8>,
    pub steps: Steps,
}

impl Reader<'_> {
    /// The depth counts on inside an `Any`, where `prost` would begin again.
    pub fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<(), String> {
        check_depth(depth, MESSAGE_DEPTH_MAX)?;
        let of = message.descriptor();
        match Special::of(&of) {
            Some(Special::Any) => self.any(message, depth),
            Some(Special::Text) => serde_json::to_writer(&mut *self.out, message).map_err(|error| error.to_string()),
            Some(Special::Wrapper) => {
                of.fields().try_for_each(|field| self.value(&field.kind(), &message.get_field(&field), depth))
            }
            Some(Special::Value) => match message.fields().next() {
                Some((_, Value::F64(number))) if !number.is_finite() => Err(format!(
                    "a google.protobuf.Value holds {number}, which cannot be distinguished from a string in JSON"
                )),
                Some((field, value)) => self.value(&field.kind(), value, depth),
                None => {
                    self.out.extend_from_slice(b"null");
                    Ok(())
                }
            },
            None if self.form.decimal_strings && is_decimal(&of) => self.decimal(message),
            Some(Special::Empty) | None => {
                self.out.push(b'{');
                self.fields(message, depth)?;
                self.out.push(b'}');
                Ok(())
            }
        }
    }

    fn fields(&mut self, message: &DynamicMessage, depth: usize) -> Result<(), String> {
        let of = message.descriptor();
        // Fields that are not set take time without adding to the output.
        self.steps.take(of.fields().len() / 16)?;
        for field in shown_fields(&of, message) {
            self.entry(field.name(), &field.kind(), &message.get_field(&field), depth)?;
        }
        for (extension, value) in message.extensions() {
            self.entry(extension.json_name(), &extension.kind(), value, depth)?;
        }
        for (field, value) in self.added.get(of.full_name()).into_iter().flatten() {
            self.entry(field.name(), &field.kind(), value, depth)?;
        }
        Ok(())
    }

    fn entry(&mut self, key: &str, kind: &Kind, value: &Value, depth: usize) -> Result<(), String> {
        put_key(self.out, key);
        self.value(kind, value, depth).map_err(|error| within(key, &error))
    }

    fn value(&mut self, kind: &Kind, value: &Value, depth: usize) -> Result<(), String> {
        match value {
            Value::Message(message) => self.message(message, depth + 1)?,
            Value::List(items) => {
                self.out.push(b'[');
                for item in items {
                    separate(self.out);
                    self.value(kind, item, depth)?;
                }
                self.out.push(b']');
            }
            Value::Map(entries) => self.map(kind, entries, depth)?,
            scalar => put_scalar(self.out, kind, scalar),
        }
        check_length(self.out, "JSON")
    }

    fn map(&mut self, entry: &Kind, entries: &HashMap<MapKey, Value>, depth: usize) -> Result<(), String> {
        let kind = entry.as_message().and_then(|entry| entry.get_field(2)).ok_or("a map lacks its values")?.kind();
        // The same value has to give the same JSON, also when a job reads it again after a failure.
        let mut entries: Vec<_> = entries.iter().collect();
        entries.sort_unstable_by_key(|(key, _)| *key);
        self.out.push(b'{');
        for (key, value) in entries {
            self.entry(&key_text(key), &kind, value, depth)?;
        }
        self.out.push(b'}');
        Ok(())
    }

    fn any(&mut self, any: &DynamicMessage, depth: usize) -> Result<(), String> {
        let (url, value) = (any.get_field_by_number(1), any.get_field_by_number(2));
        let url = url.as_deref().and_then(Value::as_str).unwrap_or_default();
        let value = value.as_deref().and_then(Value::as_bytes).cloned().unwrap_or_default();
        self.out.push(b'{');
        if !url.is_empty() || !value.is_empty() {
            let packed = decode(packed_type(&any.descriptor(), url)?, value)?;
            put_key(self.out, TYPE_KEY);
            put(self.out, url);
            if Special::of(&packed.descriptor()).is_some() {
                put_key(self.out, VALUE_KEY);
                self.message(&packed, depth + 1)?;
            } else {
                self.fields(&packed, depth + 1)?;
            }
        }
        self.out.push(b'}');
        Ok(())
    }

    fn decimal(&mut self, decimal: &DynamicMessage) -> Result<(), String> {
        let (bytes, scale) = (decimal.get_field_by_number(1), decimal.get_field_by_number(3));
        let bytes = bytes.as_deref().and_then(Value::as_bytes).map_or(&[][..], |bytes| &bytes[..]);
        let scale = scale.as_deref().and_then(Value::as_i32).unwrap_or_default();
        put(self.out, &format_decimal(bytes, scale.into())?);
        Ok(())
    }
}

fn put_scalar(out: &mut Vec<u8>, kind: &Kind, scalar: &Value) {
    match scalar {
        Value::Bool(value) => put(out, value),
        Value::I32(number) => put(out, number),
        Value::I64(number) => put(out, number),
        Value::U32(number) => put(out, number),
        Value::U64(number) => put(out, number),
        Value::F32(number) => put_float(out, *number),
        Value::F64(number) => put_float(out, *number),
        Value::String(text) => put(out, text),
        Value::Bytes(bytes) => put_bytes(out, bytes),
        Value::EnumNumber(number) if kind.as_enum().is_none_or(|of| of.full_name() != NULL_VALUE) => {
            match kind.as_enum().and_then(|of| of.get_value(*number)) {
                Some(symbol) => put(out, symbol.name()),
                None => put(out, number),
            }
        }
        Value::EnumNumber(_) | Value::Message(_) | Value::List(_) | Value::Map(_) => out.extend_from_slice(b"null"),
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    }
}
