//! Reads ordinary records with the vector scanner of [`crate::json_tokens`].
//!
//! Invariant: it returns either the value that `serde_json` would, or nothing. So it never reports an error: after any
//! failure, even one that the type's own code has ignored, the caller reads the record again with `serde_json`. Floats
//! and other less common values are passed to `serde_json` one at a time.

use std::cell::Cell;

use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::de::StrRead;
use serde_json::{Error, Result};

use crate::batch::{append, text, utf8};
use crate::json_tokens::{self as tokens, PADDING_BYTES, block, byte, skip_blanks, skip_bracket, skip_separator};

/// Together with the levels that the scanner skips, this is below the limit of `serde_json`.
const DEPTH_MAX: u32 = 64;
/// The buffer of a record is kept for the next one up to this size, in bytes.
const KEPT_BYTES_MAX: usize = 64 * 1024;
/// The names with which `serde_json`'s own types, such as `RawValue`, ask for special treatment begin like this.
const PRIVATE_NAME_PREFIX: &str = "$serde_json::";

thread_local! {
    /// Holds a copy of the record, because the scanner needs padding after it.
    static BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Reads a value, or returns `None` if only `serde_json` can tell the result.
#[inline]
pub(super) fn from_slice<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let mut json = BUFFER.take();
    json.clear();
    append(&mut json, bytes);
    json.extend_from_slice(&[0; PADDING_BYTES]);

    let mut reader = Reader { json: &json, at: skip_blanks(&json, 0), depth: 0, has_failed: false };
    let value = T::deserialize(&mut reader);
    let is_whole = reader.at == bytes.len() || skip_blanks(bytes, reader.at) == bytes.len();
    let is_valid = is_whole && !reader.has_failed;

    if json.capacity() <= KEPT_BYTES_MAX {
        BUFFER.set(json);
    }
    value.ok().filter(|_| is_valid)
}

struct Reader<'de> {
    json: &'de [u8],
    /// The start of the value that is read next, or the end of the one that was just read.
    at: usize,
    depth: u32,
    has_failed: bool,
}

impl<'de> Reader<'de> {
    #[inline(always)]
    fn peek(&self) -> u8 {
        byte(self.json, self.at)
    }

    #[cold]
    #[inline(never)]
    fn give_up(&mut self) -> Error {
        self.has_failed = true;
        Error::custom("")
    }

    /// Remembers a visitor's error, which the code around it might ignore.
    #[inline(always)]
    fn noting<T>(&mut self, result: Result<T>) -> Result<T> {
        self.has_failed |= result.is_err();
        result
    }

    #[inline(always)]
    fn move_to(&mut self, position: Option<usize>) -> Result<()> {
        self.at = position.ok_or_else(|| self.give_up())?;
        Ok(())
    }

    /// Skips a word if it is next, and returns whether it was.
    #[inline(always)]
    fn skip_word<const N: usize>(&mut self, word: &[u8; N]) -> bool {
        let is_next = block(self.json, self.at) == Some(*word);
        if is_next {
            self.at += N;
        }
        is_next
    }

    /// Lets `serde_json` read the next value.
    #[inline(never)]
    fn delegate<T>(
        &mut self,
        read: impl FnOnce(&mut serde_json::Deserializer<StrRead<'de>>) -> Result<T>,
    ) -> Result<T> {
        let (json, start) = (self.json, self.at);
        self.move_to(tokens::skip_value(json, start))?;
        let Some(token) = utf8(&json[start..self.at]) else { return Err(self.give_up()) };

        let mut reader = serde_json::Deserializer::from_str(token);
        let value = read(&mut reader).and_then(|value| reader.end().map(|()| value));
        self.noting(value)
    }

    /// Reads a short integer itself, and lets `other` read anything else with `serde_json`.
    #[inline(always)]
    fn number<V: Visitor<'de>>(
        &mut self,
        visitor: V,
        other: impl FnOnce(&mut serde_json::Deserializer<StrRead<'de>>, V) -> Result<V::Value>,
    ) -> Result<V::Value> {
        let is_negative = self.peek() == b'-';
        let (value, end) = match tokens::short_integer(self.json, self.at + usize::from(is_negative)) {
            Some((value, end)) if !is_negative => (visitor.visit_u64(value), end),
            // Negative zero is a float.
            Some((value, end)) if value > 0 => (visitor.visit_i64(-value.cast_signed()), end),
            _ => return self.delegate(|reader| other(reader, visitor)),
        };
        self.at = end;
        self.noting(value)
    }

    #[inline(always)]
    fn string<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value> {
        let Some((value, end)) = tokens::ascii_string(self.json, self.at) else { return self.other_string(visitor) };
        self.at = end;
        self.noting(visitor.visit_borrowed_str(value))
    }

    /// Reads a string that has escapes, or that is not ASCII.
    #[inline(never)]
    fn other_string<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value> {
        let value = self.owned_string()?;
        self.noting(visitor.visit_string(value))
    }

    fn owned_string(&mut self) -> Result<String> {
        let (value, end) = tokens::owned_string(self.json, self.at).ok_or_else(|| self.give_up())?;
        self.at = end;
        Ok(value)
    }

    /// Reads an array or an object.
    #[inline(always)]
    fn nested<T>(&mut self, [open, close]: [u8; 2], visit: impl FnOnce(Items<'_, 'de>) -> Result<T>) -> Result<T> {
        if self.peek() != open || self.depth == DEPTH_MAX {
            return Err(self.give_up());
        }
        self.at = skip_blanks(self.json, self.at + 1);

        self.depth += 1;
        let value = visit(Items { reader: self, is_first: true });
        self.depth -= 1;

        match skip_bracket(self.json, self.at, close) {
            Some(end) => self.at = end,
            None => self.has_failed = true,
        }
        self.noting(value)
    }
}

/// Defines methods that read a short integer themselves.
macro_rules! read_as_number {
    ($($method:ident)*) => {$(
        #[inline(always)]
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            self.number(visitor, |reader, visitor| reader.$method(visitor))
        }
    )*};
}

/// Defines methods that leave the value to `serde_json`.
macro_rules! delegate {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            self.delegate(|reader| reader.$method(visitor))
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    read_as_number!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_f64);
    read_as_number!(deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    delegate!(deserialize_f32 deserialize_i128 deserialize_u128 deserialize_char deserialize_bytes deserialize_byte_buf);

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.peek() {
            b'"' => self.string(visitor),
            b'{' => self.deserialize_map(visitor),
            b'[' => self.deserialize_seq(visitor),
            b'n' => self.deserialize_unit(visitor),
            b't' | b'f' => self.deserialize_bool(visitor),
            _ => self.number(visitor, |reader, visitor| reader.deserialize_any(visitor)),
        }
    }

    #[inline(always)]
    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let is_true = self.skip_word(b"true");
        if !is_true && !self.skip_word(b"false") {
            return Err(self.give_up());
        }
        self.noting(visitor.visit_bool(is_true))
    }

    #[inline(always)]
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.string(visitor)
    }

    /// Copies the string here, since `to_owned` would call the host for it.
    #[inline]
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let Some((value, end)) = tokens::ascii_string(self.json, self.at) else { return self.other_string(visitor) };
        let Some(value) = text(value.as_bytes()) else { return Err(self.give_up()) };
        self.at = end;
        self.noting(visitor.visit_string(value))
    }

    #[inline(always)]
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.string(visitor)
    }

    #[inline(always)]
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.skip_word(b"null") { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if !self.skip_word(b"null") {
            return Err(self.give_up());
        }
        self.noting(visitor.visit_unit())
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value> {
        self.deserialize_unit(visitor)
    }

    #[inline(always)]
    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value> {
        if name.starts_with(PRIVATE_NAME_PREFIX) {
            return self.delegate(|reader| reader.deserialize_newtype_struct(name, visitor));
        }
        visitor.visit_newtype_struct(self)
    }

    #[inline]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.nested(*b"[]", |items| visitor.visit_seq(items))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &'static str, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    #[inline]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.nested(*b"{}", |items| visitor.visit_map(items))
    }

    /// A struct that is written as an array is rare, so it is not worth its own code for every type.
    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(self, _: &'static str, _: &[&str], visitor: V) -> Result<V::Value> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &'static str, _: &[&str], visitor: V) -> Result<V::Value> {
        if self.peek() == b'{' {
            return self.nested(*b"{}", |items| visitor.visit_enum(MapAccessDeserializer::new(items)));
        }

        let Some((name, end)) = tokens::ascii_string(self.json, self.at) else {
            let name = self.owned_string()?;
            return self.noting(visitor.visit_enum(StrDeserializer::new(&name)));
        };
        self.at = end;
        self.noting(visitor.visit_enum(StrDeserializer::new(name)))
    }

    #[inline]
    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.move_to(tokens::skip_value(self.json, self.at))?;
        visitor.visit_unit()
    }
}

/// The elements of an array, or the members of an object.
struct Items<'a, 'de> {
    reader: &'a mut Reader<'de>,
    is_first: bool,
}

impl Items<'_, '_> {
    /// Moves to the next item, if there is one. [`Reader::nested`] checks what follows the last.
    #[inline(always)]
    fn advance(&mut self, close: u8) -> bool {
        if std::mem::take(&mut self.is_first) {
            return self.reader.peek() != close;
        }

        let Some(next) = skip_separator(self.reader.json, self.reader.at, b',') else { return false };
        self.reader.at = next;
        true
    }
}

impl<'de> SeqAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    #[inline(always)]
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.advance(b']') { seed.deserialize(&mut *self.reader).map(Some) } else { Ok(None) }
    }
}

impl<'de> MapAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    #[inline(always)]
    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.advance(b'}') { seed.deserialize(Name(self.reader)).map(Some) } else { Ok(None) }
    }

    #[inline(always)]
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        let reader = &mut *self.reader;
        reader.move_to(skip_separator(reader.json, reader.at, b':'))?;
        seed.deserialize(reader)
    }

    // The trait's own versions of these two are not inlined, and they run for every field.
    #[inline(always)]
    fn next_key<K: serde::Deserialize<'de>>(&mut self) -> Result<Option<K>> {
        self.next_key_seed(std::marker::PhantomData)
    }

    #[inline(always)]
    fn next_value<V: serde::Deserialize<'de>>(&mut self) -> Result<V> {
        self.next_value_seed(std::marker::PhantomData)
    }
}

/// The name of an object's member.
struct Name<'a, 'de>(&'a mut Reader<'de>);

/// Defines methods for the kinds of map keys that `serde_json` reads in a way of its own.
macro_rules! give_up {
    ($($method:ident($($argument:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $(_: $argument,)* _: V) -> Result<V::Value> {
            Err(self.0.give_up())
        }
    )*};
}

impl<'de> Deserializer<'de> for Name<'_, 'de> {
    type Error = Error;

    #[inline(always)]
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.0.string(visitor)
    }

    #[inline(always)]
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.0.deserialize_string(visitor)
    }

    serde::forward_to_deserialize_any!(char str identifier ignored_any unit unit_struct seq tuple tuple_struct map struct);

    give_up!(deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128());
    give_up!(deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128());
    give_up!(deserialize_f32() deserialize_f64() deserialize_bool() deserialize_bytes() deserialize_byte_buf());
    give_up!(deserialize_option() deserialize_newtype_struct(&str) deserialize_enum(&str, &[&str]));
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::Value;

    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    enum Kind {
        View,
        Buy { cents: u32 },
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Event {
        id: i64,
        user: Option<String>,
        share: f32,
        kinds: Vec<Kind>,
        more: Value,
    }

    /// The comparison with `serde_json` in `tests/support` would also pass if every record fell back to it.
    #[test]
    fn ordinary_records_need_no_second_reading() {
        let records = [
            r#"{"id":-7,"user":"ann","share":0.5,"kinds":["View",{"Buy":{"cents":3}}],"more":[true,null,1e3]}"#,
            r#" { "other": [{"a": 1.5}], "id": 1767225600000000000, "share": 1, "kinds": [ ], "more": {"a": ""} } "#,
            r#"{"id":0,"user":"Köln \"\u00e9\ud83d\ude00\"","share":-0,"kinds":[],"more":"\n"}"#,
        ];
        for record in records {
            let expected: Event = serde_json::from_str(record).expect("a valid record");
            assert_eq!(from_slice(record.as_bytes()), Some(expected), "{record}");
        }
    }
}
