//! Encodes JSON as Protobuf. A value that its field cannot hold is refused, with the path to it.

use std::borrow::Cow;

use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor, Syntax};
use serde::de::value::{Error, StrDeserializer};

use super::scalar::{put_scalar, put_sized};
use super::special::{MESSAGE_DEPTH_MAX, NULL_VALUE, Special, is_decimal, packed_type};
use crate::decimal::Decimal;
use crate::form::{TYPE_KEY, VALUE_KEY};
use crate::json::{Entry, Json, shortened, within};
use crate::limits::{Steps, check_depth};

/// What the encoding needs to know of a field or an extension.
struct Slot {
    number: u32,
    kind: Kind,
    shape: Shape,
    is_group: bool,
    /// The index of its oneof in the message.
    oneof: Option<i32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// Its default is not written.
    Implicit,
    Explicit,
    List,
    Packed,
    Map,
}

/// Implements `From` for the two descriptors, which have the same methods but no trait.
macro_rules! slot_from {
    ($($descriptor:ty),*) => {$(
        impl From<$descriptor> for Slot {
            fn from(field: $descriptor) -> Self {
                let shape = match () {
                    () if field.is_map() => Shape::Map,
                    () if field.is_packed() => Shape::Packed,
                    () if field.is_list() => Shape::List,
                    () if field.supports_presence() => Shape::Explicit,
                    () => Shape::Implicit,
                };
                let oneof = field.field_descriptor_proto().oneof_index;
                Self { number: field.number(), kind: field.kind(), shape, is_group: field.is_group(), oneof }
            }
        }
    )*};
}
slot_from!(FieldDescriptor, ExtensionDescriptor);

impl Slot {
    fn numbered(of: &MessageDescriptor, number: u32) -> Result<Self, String> {
        of.get_field(number).map(Self::from).ok_or_else(|| format!("{} has no field {number}", of.full_name()))
    }

    fn named(of: &MessageDescriptor, key: &str) -> Option<Self> {
        let field = of.get_field_by_name(key).or_else(|| of.get_field_by_json_name(key));
        field.map(Self::from).or_else(|| of.get_extension_by_json_name(key).map(Self::from))
    }

    /// Returns whether `null` is a value. For other fields it means that they are not set.
    fn holds_null(&self) -> bool {
        match &self.kind {
            _ if !matches!(self.shape, Shape::Implicit | Shape::Explicit) => false,
            Kind::Message(of) => Special::of(of) == Some(Special::Value),
            Kind::Enum(of) => of.full_name() == NULL_VALUE,
            _ => false,
        }
    }
}

pub struct Writer<'a> {
    pub out: &'a mut Vec<u8>,
    pub steps: Steps,
}

impl Writer<'_> {
    /// Writes a whole value, which may name its own type.
    pub fn root(&mut self, of: &MessageDescriptor, value: &Json<'_>) -> Result<(), String> {
        match (Special::of(of), value.entries()) {
            (None, Some(entries)) => self.fields(of, entries, true, 0),
            _ => self.message(of, value, 0),
        }
    }

    fn message(&mut self, of: &MessageDescriptor, value: &Json<'_>, depth: usize) -> Result<(), String> {
        check_depth(depth, MESSAGE_DEPTH_MAX)?;
        match (Special::of(of), value) {
            (Some(Special::Any), Json::Object(entries)) if entries.is_empty() => Ok(()),
            (Some(Special::Any), Json::Object(entries)) => self.any(of, value, entries, depth),
            (Some(Special::Text), _) => put_text(self.out, of, value),
            (Some(Special::Wrapper), _) => self.field(&Slot::numbered(of, 1)?, value, depth),
            (Some(Special::Value), _) => self.field(&Slot::numbered(of, value_field(value))?, value, depth),
            (_, Json::Object(entries)) => self.fields(of, entries, false, depth),
            (_, Json::String(text) | Json::Number(text)) if is_decimal(of) => put_decimal(self.out, text),
            _ => Err(format!("{value} is not an object")),
        }
    }

    fn fields(
        &mut self,
        of: &MessageDescriptor,
        entries: &[Entry<'_>],
        is_named: bool,
        depth: usize,
    ) -> Result<(), String> {
        let set = set_fields(of, entries, is_named)?;
        if of.parent_file().syntax() == Syntax::Proto2 {
            self.steps.take(of.fields().len() / 16)?;
            let is_set =
                |field: &FieldDescriptor| set.binary_search_by_key(&field.number(), |(slot, _)| slot.number).is_ok();
            if let Some(missing) = of.fields().find(|field| field.is_required() && !is_set(field)) {
                return Err(format!("it lacks \"{}\"", missing.name()));
            }
        }
        set.iter()
            .try_for_each(|(slot, (key, value))| self.field(slot, value, depth).map_err(|error| within(key, &error)))
    }

    fn field(&mut self, slot: &Slot, value: &Json<'_>, depth: usize) -> Result<(), String> {
        let in_item = |at: usize, error: String| format!("item {at}: {error}");
        match (slot.shape, value, &slot.kind) {
            (Shape::Implicit | Shape::Explicit, _, _) => self.single(slot, value, depth),
            (Shape::List | Shape::Packed, Json::List(items), _) if items.is_empty() => Ok(()),
            (Shape::List, Json::List(items), _) => {
                let mut items = items.iter().enumerate();
                items.try_for_each(|(at, item)| self.single(slot, item, depth).map_err(|error| in_item(at, error)))
            }
            (Shape::Packed, Json::List(items), kind) => self.delimited(slot.number, |writer| {
                let mut items = items.iter().enumerate();
                items.try_for_each(|(at, item)| put_scalar(writer.out, kind, item).map_err(|error| in_item(at, error)))
            }),
            (Shape::Map, Json::Object(entries), Kind::Message(entry)) => self.map(slot.number, entry, entries, depth),
            (Shape::List | Shape::Packed, _, _) => Err(format!("{value} is not a list")),
            (Shape::Map, _, _) => Err(format!("{value} is not an object")),
        }
    }

    /// Writes one value with the key of its field.
    fn single(&mut self, slot: &Slot, value: &Json<'_>, depth: usize) -> Result<(), String> {
        match &slot.kind {
            Kind::Message(of) if slot.is_group => {
                encode_key(slot.number, WireType::StartGroup, self.out);
                self.message(of, value, depth + 1)?;
                encode_key(slot.number, WireType::EndGroup, self.out);
            }
            Kind::Message(of) => self.delimited(slot.number, |writer| writer.message(of, value, depth + 1))?,
            kind => {
                let start = self.out.len();
                encode_key(slot.number, kind.wire_type(), self.out);
                let payload = self.out.len();
                put_scalar(self.out, kind, value)?;
                // Only a default consists of zeros. -0.0 does not, so it is kept.
                if slot.shape == Shape::Implicit && self.out[payload..].iter().all(|byte| *byte == 0) {
                    self.out.truncate(start);
                }
            }
        }
        Ok(())
    }

    fn map(
        &mut self,
        number: u32,
        entry: &MessageDescriptor,
        entries: &[Entry<'_>],
        depth: usize,
    ) -> Result<(), String> {
        let explicit = |number| Slot::numbered(entry, number).map(|slot| Slot { shape: Shape::Explicit, ..slot });
        let (keys, values) = (explicit(1)?, explicit(2)?);
        for (text, value) in entries {
            let key = match (&keys.kind, text.parse()) {
                (Kind::Bool, Ok(key)) => Json::Bool(key),
                _ => Json::String(Cow::Borrowed(&**text)),
            };
            // An entry is a message, so it counts as a level for those who read it.
            let written = self.delimited(number, |writer| {
                writer.single(&keys, &key, depth + 1)?;
                writer.single(&values, value, depth + 1)
            });
            written.map_err(|error| within(text, &error))?;
        }
        Ok(())
    }

    fn any(
        &mut self,
        any: &MessageDescriptor,
        value: &Json<'_>,
        entries: &[Entry<'_>],
        depth: usize,
    ) -> Result<(), String> {
        let url = value.text_at(TYPE_KEY).ok_or_else(|| format!("an Any lacks \"{TYPE_KEY}\""))?;
        let packed = packed_type(any, url)?;
        encode_key(1, WireType::LengthDelimited, self.out);
        put_sized(self.out, url.as_bytes());
        self.delimited(2, |writer| match (Special::of(&packed), value.get(VALUE_KEY)) {
            (None, _) | (Some(Special::Empty), None) => writer.fields(&packed, entries, true, depth + 1),
            (Some(_), Some(inner)) if entries.len() == 2 => writer.message(&packed, inner, depth + 1),
            (Some(_), _) => Err(format!("an object with \"{TYPE_KEY}\" must have \"{VALUE_KEY}\" and no other field")),
        })
    }

    /// Writes a field whose length comes before its content.
    fn delimited(&mut self, number: u32, content: impl FnOnce(&mut Self) -> Result<(), String>) -> Result<(), String> {
        encode_key(number, WireType::LengthDelimited, self.out);
        let start = self.out.len();
        content(self)?;
        let length = self.out.len() - start;
        encode_varint(length as u64, self.out);
        self.out[start..].rotate_left(length);
        Ok(())
    }
}

/// Returns the fields that an object sets, ordered by their numbers.
fn set_fields<'v, 'j>(
    of: &MessageDescriptor,
    entries: &'v [Entry<'j>],
    is_named: bool,
) -> Result<Vec<(Slot, &'v Entry<'j>)>, String> {
    let mut set = Vec::with_capacity(entries.len());
    // Of two entries for a field the last one counts.
    for entry @ (key, value) in entries.iter().rev() {
        match Slot::named(of, key) {
            Some(slot) if *value == Json::Null && !slot.holds_null() => {}
            Some(slot) => set.push((slot, entry)),
            None if is_named && key == TYPE_KEY && value.text().is_some() => {}
            None => return Err(format!("its schema has no field \"{}\"", shortened(key))),
        }
    }
    set.sort_by_key(|(slot, _)| slot.number);
    set.dedup_by_key(|(slot, _)| slot.number);
    let mut oneofs: Vec<_> = set.iter().filter_map(|(slot, (key, _))| Some((slot.oneof?, key))).collect();
    oneofs.sort_unstable();
    match oneofs.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        Some(pair) => Err(format!("it sets both \"{}\" and \"{}\" of a oneof", pair[0].1, pair[1].1)),
        None => Ok(set),
    }
}

/// Returns the number of the field of `google.protobuf.Value` for this kind of JSON.
fn value_field(value: &Json<'_>) -> u32 {
    match value {
        Json::Null => 1,
        Json::Number(_) => 2,
        Json::String(_) => 3,
        Json::Bool(_) => 4,
        Json::Object(_) => 5,
        Json::List(_) => 6,
    }
}

fn put_text(out: &mut Vec<u8>, of: &MessageDescriptor, value: &Json<'_>) -> Result<(), String> {
    let text = value.text().ok_or_else(|| format!("{value} is not a string"))?;
    let message = DynamicMessage::deserialize(of.clone(), StrDeserializer::<Error>::new(text));
    let message = message.map_err(|error| format!("{value} is not a {}: {error}", of.name()))?;
    message.encode(out).map_err(|error| error.to_string())
}

fn put_decimal(out: &mut Vec<u8>, text: &str) -> Result<(), String> {
    let number = Decimal::parse(text)?;
    encode_key(1, WireType::LengthDelimited, out);
    put_sized(out, &number.to_bytes()?);
    encode_key(2, WireType::Varint, out);
    encode_varint(number.precision() as u64, out);
    if number.scale() != 0 {
        encode_key(3, WireType::Varint, out);
        encode_varint(number.scale() as u64, out);
    }
    Ok(())
}
