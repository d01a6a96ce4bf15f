//! The messages whose JSON is not an object of their fields.

use prost_reflect::{Kind, MessageDescriptor};

use crate::json::shortened;

/// Maximum nesting depth of messages in a value, as in Google's libraries.
pub const MESSAGE_DEPTH_MAX: usize = 100;

/// The enum whose only value is JSON's `null`.
pub const NULL_VALUE: &str = "google.protobuf.NullValue";

/// One of Google's well-known types. A schema cannot redefine them, so their fields are as Google declares them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Special {
    /// A message of another type, with that type's name.
    Any,
    /// A time, a duration or a field mask.
    Text,
    /// The JSON of its only field.
    Wrapper,
    /// The JSON of the field that is set.
    Value,
    /// An empty object. It is special only inside an `Any`.
    Empty,
}

impl Special {
    pub fn of(message: &MessageDescriptor) -> Option<Self> {
        Some(match message.full_name().strip_prefix("google.protobuf.")? {
            "Any" => Self::Any,
            "Timestamp" | "Duration" | "FieldMask" => Self::Text,
            "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value" | "Int32Value" | "UInt32Value"
            | "BoolValue" | "StringValue" | "BytesValue" | "Struct" | "ListValue" => Self::Wrapper,
            "Value" => Self::Value,
            "Empty" => Self::Empty,
            _ => return None,
        })
    }
}

/// Returns whether a message is Confluent's decimal: the bytes of an integer, a precision and a scale.
pub fn is_decimal(message: &MessageDescriptor) -> bool {
    // The registry may have its own version of it.
    message.full_name() == "confluent.type.Decimal"
        && message.fields().map(|field| (field.number(), field.kind(), field.is_list())).eq([
            (1, Kind::Bytes, false),
            (2, Kind::Uint32, false),
            (3, Kind::Int32, false),
        ])
}

/// Returns the type that the URL in an `Any` names.
pub fn packed_type(any: &MessageDescriptor, url: &str) -> Result<MessageDescriptor, String> {
    let name = url.rsplit_once('/').map_or(url, |(_, name)| name);
    any.parent_pool().get_message_by_name(name).ok_or_else(|| {
        format!("an Any holds the type \"{}\", which its schema neither defines nor imports", shortened(name))
    })
}
