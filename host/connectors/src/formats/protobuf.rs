//! Converts between Protobuf and JSON by Protobuf's own mapping, but with the field names of the schema.
//!
//! 64-bit integers are JSON numbers, and fields without a value get their default, so that a program finds all fields
//! that it declares.

use std::borrow::Cow;
use std::io::{self, Write};

use millrace_types::RECORD_BYTES_MAX;
use prost_reflect::prost::Message;
use prost_reflect::{DescriptorPool, DeserializeOptions, DynamicMessage, MessageDescriptor, SerializeOptions};

use super::input::Input;

/// Maximum nesting depth of a message type's declaration in a `.proto` file.
const DEPTH_MAX: i64 = 20;

/// Files that schemas may import even if the registry lacks them, since Confluent's serializers include them.
const BUILT_IN: [(&str, &str); 2] = [
    (
        "confluent/meta.proto",
        r#"syntax = "proto3";
        package confluent;
        import "google/protobuf/descriptor.proto";
        message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }"#,
    ),
    (
        "confluent/type/decimal.proto",
        r#"syntax = "proto3";
        package confluent.type;
        message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }"#,
    ),
];

/// The messages of a file.
#[derive(Debug, Clone)]
pub struct Schema {
    messages: Vec<MessageDescriptor>,
}

impl Schema {
    /// Parses files, each under its import name. A file must come after its imports. The last file defines the values.
    pub fn parse<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let mut pool = DescriptorPool::global();
        let mut last = None;
        let files: Vec<_> = files.into_iter().collect();
        // The registry may have its own version of these files.
        let built_in = BUILT_IN.into_iter().filter(|(name, _)| files.iter().all(|(file, _)| file != name));
        for (name, text) in built_in.chain(files.iter().copied()) {
            let parsed = protox_parse::parse(name, text);
            let file = parsed.map_err(|error| format!("the file \"{name}\" cannot be read: {error}"))?;
            pool.add_file_descriptor_proto(file).map_err(|error| format!("the file \"{name}\": {error}"))?;
            last = Some(name);
        }
        let file = last.and_then(|name| pool.get_file_by_name(name)).ok_or("it has no file")?;
        Ok(Self { messages: file.messages().collect() })
    }

    /// Reads a value, which begins with the path of its message in the schema, and appends it as JSON.
    pub fn read(&self, value: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let mut input = Input(value);
        let message = self.message(&mut input)?;
        let message = DynamicMessage::decode(message, input.0).map_err(|error| error.to_string())?;
        let options = SerializeOptions::new()
            .use_proto_field_name(true)
            .stringify_64_bit_integers(false)
            .skip_default_fields(false);
        let mut json = serde_json::Serializer::new(Limited(out));
        message.serialize_with_options(&mut json, &options).map_err(|error| error.to_string())
    }

    /// Encodes a JSON value as the first message of the schema, and appends it.
    pub fn write(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let message = self.messages.first().cloned().ok_or("its schema has no message")?;
        let mut json = serde_json::Deserializer::from_slice(json);
        let options = DeserializeOptions::new().deny_unknown_fields(true);
        let message = DynamicMessage::deserialize_with_options(message, &mut json, &options);
        let message = message.and_then(|message| json.end().map(|()| message)).map_err(|error| error.to_string())?;
        out.push(0);
        message.encode(out).map_err(|error| error.to_string())
    }

    /// Reads the path of a message: its depth, then its index at each level. A single 0 means the first message of the
    /// file.
    fn message(&self, input: &mut Input<'_>) -> Result<MessageDescriptor, String> {
        let depth = input.long()?;
        let mut level = Cow::Borrowed(self.messages.as_slice());
        let mut found = level.first().cloned();
        for _ in 0..depth.min(DEPTH_MAX) {
            let number = input.long()?;
            found = usize::try_from(number).ok().and_then(|number| level.get(number).cloned());
            // Map entries are generated messages, which do not count.
            let children = found.iter().flat_map(MessageDescriptor::child_messages);
            level = Cow::Owned(children.filter(|message| !message.is_map_entry()).collect());
        }
        found
            .filter(|_| (0..=DEPTH_MAX).contains(&depth))
            .ok_or_else(|| "its message type is not defined in its schema".to_owned())
    }
}

/// Limits the output to the maximum length of a record. Even an empty two-byte message can be long in JSON, because the
/// JSON lists every field.
struct Limited<'a>(&'a mut Vec<u8>);

impl Write for Limited<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > RECORD_BYTES_MAX as usize {
            return Err(io::Error::other(format!("as JSON it has more than {RECORD_BYTES_MAX} bytes")));
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
#[path = "protobuf_tests.rs"]
mod tests;
