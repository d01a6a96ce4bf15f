//! Converts between Protobuf and JSON by Protobuf's own mapping, but with the field names of the schema.
//!
//! 64-bit integers are JSON numbers, and fields without a value get their default, so that a program finds all fields
//! that it declares. `docs/connect/kafka-formats.md` has the JSON form of each type.

mod built_in;
mod parse;
mod read;
mod scalar;
mod special;
mod write;

use std::collections::HashMap;

use bytes::Bytes;
use parse::Declared;
use prost_reflect::{DynamicMessage, FieldDescriptor};
use read::{Added, Reader};
use special::Special;
use write::Writer;

use super::form::{Form, TYPE_KEY, find_named, name_object};
use super::input::Input;
use super::json::{Json, shortened};
use super::limits::{Steps, check_length};
use crate::varint;

/// The messages of a file.
#[derive(Debug, Clone)]
pub struct Schema {
    /// In the order of their indexes, so the file's first message comes first.
    messages: Vec<Declared>,
    /// For each message: whether another one has the same field names.
    has_twin: Vec<bool>,
    /// The message that values without a type name are written as.
    written: usize,
    added: Added,
}

impl Schema {
    /// Parses files, each under its import name. A file must come after its imports. The last file defines the values.
    pub fn parse<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let messages = parse::parse(files)?;
        let shape = |declared: &Declared| {
            let mut names: Vec<_> = declared.message.fields().map(|field| field.name().to_owned()).collect();
            names.sort_unstable();
            (!declared.message.is_map_entry()).then_some(names)
        };
        let shapes: Vec<_> = messages.iter().map(shape).collect();
        let mut counts = HashMap::<_, usize>::new();
        for shape in &shapes {
            *counts.entry(shape).or_default() += 1;
        }
        let has_twin = shapes.iter().map(|shape| counts[&shape] > 1).collect();
        Ok(Self { messages, has_twin, written: 0, added: Added::new() })
    }

    /// Sets the message that values are written as.
    pub fn write_as(&mut self, name: &str) -> Result<(), String> {
        self.written = self.find(name)?;
        Ok(())
    }

    /// Gives the messages that are read the fields that a newer schema has added, as if they were read by it.
    pub fn add_fields_of(&mut self, newer: &Self) {
        let (Some(older), Some(newer)) = (self.messages.first(), newer.messages.first()) else { return };
        for message in older.message.parent_pool().all_messages() {
            let Some(successor) = newer.message.parent_pool().get_message_by_name(message.full_name()) else {
                continue;
            };
            let is_added = |field: &FieldDescriptor| {
                !field.supports_presence()
                    && message.get_field(field.number()).is_none()
                    && message.get_field_by_name(field.name()).is_none()
            };
            let added = read::defaults(successor.fields().filter(is_added));
            if !added.is_empty() {
                self.added.insert(message.full_name().to_owned(), added);
            }
        }
    }

    /// Reads a value, which begins with the indexes of its message in the schema, and appends it as JSON.
    pub fn read(&self, value: &[u8], form: Form, out: &mut Vec<u8>) -> Result<(), String> {
        check_length(value, "Protobuf")?;
        let mut input = Input(value);
        let at = self.indexed(&mut input)?;
        let descriptor = &self.messages[at].message;
        let message = read::decode(descriptor.clone(), Bytes::copy_from_slice(input.0))?;
        let start = out.len();
        Reader { added: &self.added, form, out, steps: Steps::for_bytes(value.len()) }.message(&message, 0)?;
        let is_named = if form.type_names { self.messages.len() > 1 } else { self.is_ambiguous(at, &message) };
        if is_named && Special::of(descriptor).is_none() {
            name_object(out, start, descriptor.full_name());
        }
        check_length(out, "JSON")
    }

    /// Returns whether a message could be taken for another one. JSON without a type name stands for the first message.
    fn is_ambiguous(&self, at: usize, message: &DynamicMessage) -> bool {
        let is_in_first = |field: FieldDescriptor| self.messages[0].message.get_field_by_name(field.name()).is_some();
        at > 0 && (self.has_twin[at] || read::shown_fields(&self.messages[at].message, message).all(is_in_first))
    }

    /// Encodes a JSON value, and appends it after the indexes of its message.
    pub fn write(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let value = Json::parse(json)?;
        let usual = self.messages.get(self.written).ok_or("its schema has no message")?;
        let name = value.text_at(TYPE_KEY).filter(|_| Special::of(&usual.message).is_none());
        let Declared { message, indexes } =
            name.map_or(Ok(usual), |name| self.find(name).map(|at| &self.messages[at]))?;
        if indexes[..] == [0] {
            out.push(0);
        } else {
            std::iter::once(&indexes.len()).chain(indexes).for_each(|number| varint::put(out, *number as i64));
        }
        Writer { out, steps: Steps::for_bytes(json.len()) }.root(message, &value)?;
        check_length(out, "Protobuf")
    }

    fn find(&self, name: &str) -> Result<usize, String> {
        let found = find_named(&self.messages, name, |declared| declared.message.full_name());
        found.ok_or_else(|| format!("the schema has no message \"{}\", or has several with that name", shortened(name)))
    }

    /// Reads the indexes of a message: their count, then one for each level. A single 0 means the first message.
    fn indexed(&self, input: &mut Input<'_>) -> Result<usize, String> {
        let undefined = || "its message type is not defined in its schema".to_owned();
        let mut next = || usize::try_from(input.long()?).map_err(|_| undefined());
        let mut indexes = [0; parse::NESTING_MAX];
        let count = next()?;
        for index in indexes.get_mut(..count).ok_or_else(undefined)? {
            *index = next()?;
        }
        let indexes = &indexes[..count.max(1)];
        self.messages.binary_search_by(|declared| declared.indexes[..].cmp(indexes)).map_err(|_| undefined())
    }
}

#[cfg(test)]
mod tests;
