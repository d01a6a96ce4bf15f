//! Parses JSON into Python objects. Tuples and unchanged dataclasses are built directly from their tags.
//!
//! The bridge has validated the text. Anything unexpected is left to the general codec.

use std::borrow::Cow;

use crate::layout::{Form, form_of};
use crate::object::{Object, Result, Stop};
use crate::strings::{self, name};
use crate::syntax::{DEPTH_MAX, MARKER, plain_length};

const TUPLE_TAG: &[u8] = "\"\u{fdd0}\":[\"tuple\",[".as_bytes();
const DATACLASS_TAG: &[u8] = "\"\u{fdd0}\":[\"dataclass\",{".as_bytes();

/// An `i64` holds every number with this many digits.
const SHORT_DIGITS_MAX: usize = 18;

/// The names of the array that ends the input of a chain (`sdk/core/PROTOCOL.md`).
const BATCH_NAMES: [&[u8]; 3] = [b"records", b"events", b"windows"];

/// The objects of this much JSON fit into the processor's cache.
const PART_BYTES: usize = 4 * 1024;

/// Parses a text. `classes` finds a dataclass by its name, and `thaw` converts the other tags.
pub fn read(text: &[u8], classes: &Object, thaw: &Object) -> Result<Object> {
    let mut reader = Reader::new(text, classes, thaw);
    let value = reader.value(0)?;

    if !reader.rest.trim_ascii().is_empty() {
        return Err(Stop::Unusual);
    }
    Ok(value)
}

/// Parses the input of a chain up to its batch. Returns the other fields, the batch's name and its offset.
pub fn read_head(text: &[u8], classes: &Object, thaw: &Object) -> Result<Vec<Object>> {
    let mut reader = Reader::new(text, classes, thaw);
    let fields = Object::dict(&[])?;

    reader.require(b'{')?;
    loop {
        reader.require(b'"')?;
        let field = reader.string()?;
        reader.require(b':')?;

        if BATCH_NAMES.contains(&&*field) {
            reader.require(b'[')?;
            return Ok(vec![fields, name(&field)?, reader.offset_in(text)?]);
        }

        fields.insert(&name(&field)?, &reader.value(1)?)?;
        reader.require(b',')?;
    }
}

/// Parses the next items of a batch. Returns their list, which is empty at the end, and the offset after them.
pub fn read_part(text: &[u8], offset: usize, classes: &Object, thaw: &Object) -> Result<Vec<Object>> {
    let unread = text.get(offset..).ok_or(Stop::Unusual)?;
    let mut reader = Reader::new(unread, classes, thaw);

    while unread.len() - reader.rest.len() < PART_BYTES && reader.peek()? != b']' {
        let item = reader.value(2)?;
        reader.stack.push(item);
        if reader.peek()? != b']' {
            reader.require(b',')?;
        }
    }
    Ok(vec![Object::list(reader.stack.drain(..))?, reader.offset_in(text)?])
}

struct Reader<'a> {
    rest: &'a [u8],
    /// The items of all unfinished containers. The names and values of an object alternate.
    stack: Vec<Object>,
    classes: &'a Object,
    thaw: &'a Object,
}

impl<'a> Reader<'a> {
    fn new(text: &'a [u8], classes: &'a Object, thaw: &'a Object) -> Self {
        Self { rest: text, stack: Vec::with_capacity(64), classes, thaw }
    }

    fn offset_in(&self, text: &[u8]) -> Result<Object> {
        let offset = text.len() - self.rest.len();
        Object::from_i64(offset.try_into().map_err(|_| Stop::Unusual)?)
    }

    fn value(&mut self, depth: usize) -> Result<Object> {
        if depth > DEPTH_MAX {
            return Err(Stop::Unusual);
        }
        if matches!(self.peek()?, b'-' | b'0'..=b'9') {
            return self.number();
        }

        match self.byte()? {
            b'"' => strings::value(&self.string()?),
            b'{' => self.object(depth),
            b'[' => {
                let start = self.items(depth)?;
                Object::list(self.stack.drain(start..))
            }
            b'n' if self.skip(b"ull") => Object::none(),
            b't' if self.skip(b"rue") => Object::from_bool(true),
            b'f' if self.skip(b"alse") => Object::from_bool(false),
            _ => Err(Stop::Unusual),
        }
    }

    /// Skips white space, and returns the next byte without consuming it.
    fn peek(&mut self) -> Result<u8> {
        if let [next @ b'!'..=u8::MAX, ..] = self.rest {
            return Ok(*next);
        }
        self.rest = self.rest.trim_ascii_start();
        self.rest.first().copied().ok_or(Stop::Unusual)
    }

    fn byte(&mut self) -> Result<u8> {
        self.rest.split_off_first().copied().ok_or(Stop::Unusual)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        self.rest.split_off(..length).ok_or(Stop::Unusual)
    }

    /// Consumes a text if it comes next.
    #[inline]
    fn skip(&mut self, text: &[u8]) -> bool {
        let Some(rest) = self.rest.strip_prefix(text) else { return false };
        self.rest = rest;
        true
    }

    #[inline]
    fn require(&mut self, byte: u8) -> Result<()> {
        if self.peek()? != byte {
            return Err(Stop::Unusual);
        }
        self.byte().map(drop)
    }

    /// Pushes the remaining items of an array, and returns their position on the stack.
    fn items(&mut self, depth: usize) -> Result<usize> {
        let start = self.stack.len();
        while self.peek()? != b']' {
            if self.stack.len() > start {
                self.require(b',')?;
            }
            let item = self.value(depth + 1)?;
            self.stack.push(item);
        }
        self.byte()?;
        Ok(start)
    }

    /// Pushes the names and values of an object. Returns whether one name is the marker of tags.
    fn fields(&mut self, depth: usize) -> Result<bool> {
        let start = self.stack.len();
        let mut has_marker = false;
        while self.peek()? != b'}' {
            if self.stack.len() > start {
                self.require(b',')?;
            }
            self.require(b'"')?;
            let text = self.string()?;
            has_marker |= *text == *MARKER;
            self.stack.push(name(&text)?);

            self.require(b':')?;
            let value = self.value(depth + 1)?;
            self.stack.push(value);
        }
        self.byte()?;
        Ok(has_marker)
    }

    fn object(&mut self, depth: usize) -> Result<Object> {
        if self.rest.get(1) == MARKER.first() {
            if self.skip(DATACLASS_TAG) {
                return self.dataclass(depth);
            }
            if self.skip(TUPLE_TAG) {
                let start = self.items(depth)?;
                self.require(b']')?;
                self.require(b'}')?;
                return Object::tuple(self.stack.drain(start..));
            }
        }

        let start = self.stack.len();
        let has_marker = self.fields(depth)?;
        let dict = Object::dict(&self.stack[start..])?;
        self.stack.truncate(start);

        if has_marker { self.thaw.call(&dict) } else { Ok(dict) }
    }

    /// Reads the rest of a tag: the fields, the name of the class, other attributes, and optionally a stamp.
    fn dataclass(&mut self, depth: usize) -> Result<Object> {
        let start = self.stack.len();
        self.fields(depth)?;
        self.require(b',')?;
        self.require(b'"')?;
        let class_name = name(&self.string()?)?;
        self.require(b',')?;
        let others = if self.skip(b"{}") { None } else { Some(self.value(depth + 1)?) };
        if self.skip(b",") {
            // Only the compatibility check needs the stamp.
            self.take(self.rest.iter().take_while(|byte| byte.is_ascii_digit()).count())?;
        }

        // Data from outside may begin like a tag, so the class is not looked up until the object has ended.
        self.require(b']')?;
        self.require(b'}')?;

        // A value from a savepoint may have other fields than its class has now.
        let fields = &self.stack[start..];
        let instance = if others.is_none()
            && let Form::Dataclass(layout) = &*form_of(&class_name, self.classes)?
            && layout.fields.iter().map(|field| &field.name).eq(fields.iter().step_by(2))
        {
            // SAFETY: `layouts.dataclass_named` returns only classes without their own `__new__`.
            unsafe { Object::instance(&layout.make, fields) }
        } else {
            let others = others.map_or_else(|| Object::dict(&[]), Ok)?;
            let mut parts = vec![name(b"dataclass")?, Object::dict(fields)?, class_name, others];
            self.thaw.call(&Object::dict(&[name(MARKER)?, Object::list(parts.drain(..))?])?)
        };

        self.stack.truncate(start);
        instance
    }

    fn number(&mut self) -> Result<Object> {
        let whole = self.rest;
        let sign = if self.skip(b"-") { -1 } else { 1 };

        let (mut magnitude, mut digits) = (0_i64, 0);
        while let [digit @ b'0'..=b'9', rest @ ..] = self.rest {
            magnitude = magnitude.wrapping_mul(10).wrapping_add(i64::from(digit - b'0'));
            digits += 1;
            self.rest = rest;
        }

        if !matches!(self.rest, [b'.' | b'e' | b'E', ..]) {
            return match digits {
                1..=SHORT_DIGITS_MAX => Object::from_i64(sign * magnitude),
                _ => Object::from_digits(&whole[..whole.len() - self.rest.len()]),
            };
        }

        while let [b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-', rest @ ..] = self.rest {
            self.rest = rest;
        }
        let text = str::from_utf8(&whole[..whole.len() - self.rest.len()]).map_err(|_| Stop::Unusual)?;
        Object::from_f64(text.parse().map_err(|_| Stop::Unusual)?)
    }

    /// Reads a string after its opening quote.
    #[inline]
    fn string(&mut self) -> Result<Cow<'a, [u8]>> {
        let plain = self.take(plain_length(self.rest))?;
        if self.skip(b"\"") {
            return Ok(Cow::Borrowed(plain));
        }
        self.escaped_string(plain.to_vec()).map(Cow::Owned)
    }

    #[cold]
    fn escaped_string(&mut self, mut text: Vec<u8>) -> Result<Vec<u8>> {
        while self.skip(b"\\") {
            let character = match self.byte()? {
                same @ (b'"' | b'\\' | b'/') => char::from(same),
                b'n' => '\n',
                b'r' => '\r',
                b't' => '\t',
                b'b' => '\u{8}',
                b'f' => '\u{c}',
                b'u' => self.code_point()?,
                _ => return Err(Stop::Unusual),
            };
            text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            text.extend_from_slice(self.take(plain_length(self.rest))?);
        }

        if self.skip(b"\"") { Ok(text) } else { Err(Stop::Unusual) }
    }

    /// Reads what follows `\u`. Half a surrogate pair is unusual.
    fn code_point(&mut self) -> Result<char> {
        let first = self.code_unit()?;
        let is_pair = (0xd800..0xdc00).contains(&first) && self.skip(b"\\u");
        let second = if is_pair { self.code_unit()? } else { 0 };

        match char::decode_utf16([first, second]).next() {
            Some(Ok(character)) => Ok(character),
            _ => Err(Stop::Unusual),
        }
    }

    fn code_unit(&mut self) -> Result<u16> {
        let digits = str::from_utf8(self.take(4)?).map_err(|_| Stop::Unusual)?;
        u16::from_str_radix(digits, 16).map_err(|_| Stop::Unusual)
    }
}
