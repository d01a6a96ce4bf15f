//! Records as MessagePack, between components.

use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Decode, Encode, ForeignFormat};
use crate::data::{Data, DecodeError};
use crate::error::{Error, Result};
use crate::graph::Format;

/// The record is one MessagePack value, in which structs are maps; `U` is the type that another component sends back.
/// Needs the feature `message-pack`.
#[derive(Debug, Clone, Copy)]
pub struct MessagePack<U = ()>(PhantomData<fn() -> U>);

impl<U> MessagePack<U> {
    /// Creates the format, which reads and writes MessagePack.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

impl<U> Default for MessagePack<U> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Serialize, U: 'static> Encode<T> for MessagePack<U> {
    const FORMAT: Format = Format::Msgpack;

    fn encode(value: &T, out: &mut Vec<u8>) -> Result<()> {
        rmp_serde::encode::write_named(out, value)
            .map_err(|error| Error::msg(format_args!("cannot encode a record as MessagePack: {error}")))
    }
}

impl<U: DeserializeOwned + 'static> Decode<U> for MessagePack<U> {
    const FORMAT: Format = Format::Msgpack;

    fn decode(bytes: &[u8]) -> Result<U, DecodeError> {
        let refused = |reason: String| DecodeError::Refused(format!("it is not a MessagePack value: {reason}"));
        let mut reader = rmp_serde::Deserializer::new(bytes);
        let value = U::deserialize(&mut reader).map_err(|error| refused(error.to_string()))?;
        match reader.get_ref().len() {
            0 => Ok(value),
            more => Err(refused(format!("it has {more} trailing bytes"))),
        }
    }
}

impl<T: Serialize, U: Data + DeserializeOwned> ForeignFormat<T> for MessagePack<U> {
    type Output = U;
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_record_is_one_value() {
        let record = BTreeMap::from([("a".to_owned(), 1.5), ("b".to_owned(), -2.0)]);
        let mut bytes = Vec::new();
        MessagePack::<()>::encode(&record, &mut bytes).unwrap();
        assert_eq!(MessagePack::<BTreeMap<String, f64>>::decode(&bytes).unwrap(), record);
        assert!(MessagePack::<BTreeMap<String, f64>>::decode(&bytes[1..]).is_err());
        bytes.push(0);
        let error = MessagePack::<BTreeMap<String, f64>>::decode(&bytes).unwrap_err();
        assert!(error.to_string().contains("it has 1 trailing bytes"), "{error}");
    }
}
