//! Reads a JSON object into a [`Row`] in one pass, and checks it against a schema.
//!
//! Invariant: the recursion follows the schema, so no input can make it deeper.

use std::borrow::Cow;
use std::collections::HashSet;

use super::row::{Cell, Row, Span};
use super::schema::{Field, Kind, RowType, Type};
use crate::form::NOT_FINITE;
use crate::json::{shortened, within};

/// Maximum number of values in a row, at all depths. Fields that are left out count, too.
const CELLS_MAX: usize = 4_000_000;

impl Row {
    /// Replaces the values by those of a JSON object. A field that is left out is null.
    ///
    /// # Errors
    /// What does not fit the schema, and in which field.
    pub fn read(&mut self, schema: &RowType, json: &[u8]) -> Result<(), String> {
        self.clear();
        let text = std::str::from_utf8(json).map_err(|_| "it is not UTF-8")?;
        let mut reader = Reader { text, at: 0, row: self };
        let fields = reader.fields(schema)?;
        if reader.peek().is_some() {
            return Err(reader.expected("the end"));
        }
        self.fields = fields;
        Ok(())
    }
}

/// Compares a label of the usual length as two words that may overlap, instead of calling `memcmp`.
#[inline]
fn starts_with(text: &[u8], label: &[u8]) -> bool {
    fn ends<const N: usize>(bytes: &[u8]) -> Option<(&[u8; N], &[u8; N])> {
        bytes.first_chunk().zip(bytes.last_chunk())
    }
    text.get(..label.len()).is_some_and(|start| match label.len() {
        4..8 => ends::<4>(start) == ends::<4>(label),
        8..16 => ends::<8>(start) == ends::<8>(label),
        16..=32 => ends::<16>(start) == ends::<16>(label),
        _ => start == label,
    })
}

/// Returns the integer at a place, and its end, if it has only digits and the type is one of integers that it fits.
#[inline(always)]
fn short_integer(text: &[u8], at: usize, kind: &Kind) -> Option<(i64, usize)> {
    let max = match kind {
        Kind::TinyInt => i8::MAX.into(),
        Kind::SmallInt => i16::MAX.into(),
        Kind::Int => i32::MAX.into(),
        Kind::BigInt => i64::MAX,
        _ => return None,
    };
    let start = at + usize::from(text.get(at) == Some(&b'-'));
    let (mut end, mut number) = (start, 0_i64);
    while let Some(digit @ b'0'..=b'9') = text.get(end) {
        (end, number) = (end + 1, number.checked_mul(10)?.checked_add(i64::from(digit - b'0'))?);
    }
    let is_whole = end > start && number <= max && !matches!(text.get(end), Some(b'.' | b'e' | b'E'));
    is_whole.then_some((if start > at { -number } else { number }, end))
}

/// Returns the number of bytes before the end of a string, an escape or a control character.
#[inline]
fn plain_length(text: &[u8]) -> Option<usize> {
    text.iter().position(|byte| matches!(byte, b'"' | b'\\' | ..b' '))
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    row: &'a mut Row,
}

impl<'a> Reader<'a> {
    fn fields(&mut self, schema: &RowType) -> Result<Span, String> {
        self.expect(b'{', "an object")?;
        let (fields, start) = (schema.fields(), self.row.cells.len());
        self.check_room(fields.len())?;
        self.row.cells.resize(start + fields.len(), Cell::Null);
        let (mut next, mut is_first) = (0, true);
        while self.has_more(b'}', &mut is_first)? {
            // Most programs write the fields in the order of the schema.
            let position = match fields.get(next).filter(|field| starts_with(self.rest(), &field.label)) {
                Some(field) => {
                    self.at += field.label.len();
                    next
                }
                None => {
                    let name = self.key()?;
                    schema.position(&name).ok_or_else(|| within(&name, "the schema has no such field"))?
                }
            };
            let field = &fields[position];
            let cell = self.value(&field.of).map_err(|error| within(&field.name, &error))?;
            if !matches!(std::mem::replace(&mut self.row.cells[start + position], cell), Cell::Null) {
                return Err(within(&field.name, "it is there twice"));
            }
            next = position + 1;
            next += self.compact(&fields[next..], start + next);
        }
        let mut cells = fields.iter().zip(&self.row.cells[start..]);
        match cells.find(|(field, cell)| !field.of.is_nullable && matches!(cell, Cell::Null)) {
            Some((field, _)) => Err(within(&field.name, "it is missing, but its type is NOT NULL")),
            None => Ok(Span { start, end: start + fields.len() }),
        }
    }

    /// Takes the next fields as long as they are integers or plain strings, in the order of the schema and without blanks.
    /// Returns their number. Their values go straight into the cells, which is much faster than returning each.
    fn compact(&mut self, fields: &[Field], first_cell: usize) -> usize {
        let (text, mut at, mut count) = (self.text.as_bytes(), self.at, 0);
        let Row { cells, bytes, .. } = &mut *self.row;
        for (field, cell) in fields.iter().zip(&mut cells[first_cell..]) {
            let is_next = matches!(&text[at..], [b',', rest @ ..] if starts_with(rest, &field.label));
            if !is_next || !matches!(cell, Cell::Null) {
                break;
            }
            let value = at + 1 + field.label.len();
            if let Some((number, end)) = short_integer(text, value, &field.of.kind) {
                (*cell, at) = (Cell::Integer(number), end);
            } else if let (Kind::String, [b'"', rest @ ..]) = (&field.of.kind, &text[value..])
                && let Some(length) = plain_length(rest).filter(|length| rest[*length] == b'"')
            {
                let start = bytes.len();
                bytes.extend_from_slice(&rest[..length]);
                (*cell, at) = (Cell::Bytes(Span { start, end: start + length }), value + length + 2);
            } else {
                break;
            }
            count += 1;
        }
        self.at = at;
        count
    }

    #[inline(always)]
    fn value(&mut self, of: &Type) -> Result<Cell, String> {
        let kind = &of.kind;
        match (self.peek(), kind) {
            (Some(b'n'), _) if self.rest().starts_with(b"null") => {
                self.at += 4;
                if of.is_nullable { Ok(Cell::Null) } else { Err("it is null, but its type is NOT NULL".to_owned()) }
            }
            (Some(b'-' | b'0'..=b'9'), Kind::TinyInt | Kind::SmallInt | Kind::Int | Kind::BigInt) => {
                let Some((number, end)) = short_integer(self.text.as_bytes(), self.at, kind) else {
                    return self.bare(kind);
                };
                self.at = end;
                Ok(Cell::Integer(number))
            }
            (Some(b'-' | b'0'..=b'9'), Kind::Float | Kind::Double | Kind::Decimal { .. })
            | (Some(b't' | b'f'), Kind::Boolean) => self.bare(kind),
            (Some(b'"'), Kind::String) => self.string().map(|text| self.row.store(text.as_bytes())),
            (Some(b'"'), _) => self.in_quotes(kind),
            (Some(b'['), Kind::Array(item)) => self.array(item),
            (Some(b'{'), Kind::Map(key, value)) => self.map(key, value),
            (Some(b'{'), Kind::Row(schema)) => self.fields(schema).map(Cell::Nested),
            _ => Err(self.expected(&format!("a value of the type {kind}"))),
        }
    }

    /// Takes a number or a boolean.
    fn bare(&mut self, kind: &Kind) -> Result<Cell, String> {
        let (start, is_part) = (self.at, |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte));
        self.at += self.rest().iter().take_while(is_part).count();
        self.row.parse_text(kind, &self.text[start..self.at])
    }

    fn in_quotes(&mut self, kind: &Kind) -> Result<Cell, String> {
        let text = self.string()?;
        let fits = match kind {
            Kind::Float | Kind::Double => NOT_FINITE.contains(&&*text),
            Kind::Boolean | Kind::TinyInt | Kind::SmallInt | Kind::Int | Kind::BigInt => false,
            other => other.is_scalar(),
        };
        if !fits {
            return Err(format!("the string {:?} does not fit the type {kind}", shortened(&text)));
        }
        self.row.parse_text(kind, &text)
    }

    fn array(&mut self, item: &Type) -> Result<Cell, String> {
        self.at += 1;
        let (first, mut is_first) = (self.row.open.len(), true);
        while self.has_more(b']', &mut is_first)? {
            let position = self.row.open.len() - first;
            let cell = self.value(item).map_err(|error| format!("item {position}: {error}"))?;
            self.check_room(1)?;
            self.row.open.push(cell);
        }
        Ok(self.close(first))
    }

    fn map(&mut self, key: &Type, value: &Type) -> Result<Cell, String> {
        self.at += 1;
        let (first, mut is_first) = (self.row.open.len(), true);
        // Some readers refuse a whole file for a key that is there twice, in whichever spelling.
        let mut keys = HashSet::new();
        while self.has_more(b'}', &mut is_first)? {
            let name = self.key()?;
            let (parsed, mut canonical) = (self.row.parse_text(&key.kind, &name)?, Vec::new());
            self.row.put_text(&key.kind, parsed, &mut canonical);
            if !keys.insert(canonical) {
                return Err(within(&name, "it is there twice"));
            }
            let cell = self.value(value).map_err(|error| within(&name, &error))?;
            self.check_room(2)?;
            self.row.open.extend([parsed, cell]);
        }
        Ok(self.close(first))
    }

    /// Stores the items of an array or a map after the values that are nested in them.
    fn close(&mut self, first: usize) -> Cell {
        let Row { cells, open, .. } = &mut *self.row;
        let start = cells.len();
        cells.extend(open.drain(first..));
        Cell::Nested(Span { start, end: cells.len() })
    }

    fn check_room(&self, more: usize) -> Result<(), String> {
        let is_full = self.row.cells.len() + self.row.open.len() + more > CELLS_MAX;
        if is_full { Err(format!("the row has more than {CELLS_MAX} values")) } else { Ok(()) }
    }

    fn key(&mut self) -> Result<Cow<'a, str>, String> {
        let name = self.string()?;
        self.expect(b':', "a colon").map(|()| name)
    }

    #[inline]
    fn string(&mut self) -> Result<Cow<'a, str>, String> {
        self.expect(b'"', "a string")?;
        let (start, mut is_escaped) = (self.at, false);
        loop {
            self.at += plain_length(self.rest()).ok_or("it is not JSON: a string is not closed")? + 1;
            if self.text.as_bytes()[self.at - 1] == b'"' {
                break;
            }
            (self.at, is_escaped) = (self.text.len().min(self.at + 1), true);
        }
        if !is_escaped {
            return Ok(Cow::Borrowed(&self.text[start..self.at - 1]));
        }
        let unescaped = serde_json::from_str::<String>(&self.text[start - 1..self.at]);
        unescaped.map(Cow::Owned).map_err(|error| format!("a string is not JSON: {error}"))
    }

    /// Takes the comma before the next member, or else the closing bracket.
    #[inline]
    fn has_more(&mut self, close: u8, is_first: &mut bool) -> Result<bool, String> {
        if self.peek() == Some(close) {
            self.at += 1;
            return Ok(false);
        }
        if !std::mem::take(is_first) {
            self.expect(b',', "a comma")?;
        }
        Ok(true)
    }

    #[inline]
    fn expect(&mut self, sign: u8, what: &str) -> Result<(), String> {
        if self.peek() != Some(sign) {
            return Err(self.expected(what));
        }
        self.at += 1;
        Ok(())
    }

    /// Skips blanks, and returns the next byte.
    #[inline]
    fn peek(&mut self) -> Option<u8> {
        loop {
            match self.text.as_bytes().get(self.at) {
                Some(b' ' | b'\t' | b'\r' | b'\n') => self.at += 1,
                next => return next.copied(),
            }
        }
    }

    #[inline]
    fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.at..]
    }

    #[cold]
    fn expected(&self, what: &str) -> String {
        match self.text.get(self.at..).unwrap_or_default() {
            "" => format!("{what} is missing at the end"),
            rest => format!("{what} is expected at {}", shortened(rest)),
        }
    }
}
