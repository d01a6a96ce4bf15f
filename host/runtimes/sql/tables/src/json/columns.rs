//! Reads objects straight into columns.
//!
//! Invariant: it takes only strict JSON, and gives the values that [`ReadValues::object`] would. It leaves any other record, and
//! every error, to that function.

use millrace::json_tokens::{self as tokens, PADDING_BYTES, block, byte, skip_blanks, skip_bracket, skip_separator};
use sql_scalar::{Builder, Field, Span, Type, Value};

use super::names::{Names, START};
use super::read::{ReadValues, Reader};
use crate::dialect::Dialect;
use crate::scanner::{Scanner, Shape};

/// The capacity that a member's buffer keeps between two strings.
const KEPT_BYTES_MAX: usize = 4096;

pub struct ObjectReader {
    names: Names,
    members: Vec<Member>,
}

impl ObjectReader {
    /// `target` gives the column of each field that is needed.
    pub fn new(fields: &[Field], target: &dyn Fn(usize) -> Option<usize>, dialect: Dialect) -> Self {
        let mut names = Vec::new();
        let mut members = Vec::new();
        for (index, field) in fields.iter().enumerate() {
            if let Some(column) = target(index) {
                names.push(field.name.clone());
                members.push(Member::new(&field.ty, column, dialect.of_field(index, &field.name)));
            }
        }

        let mut names = Names::new(names, fields.len() - members.len());
        if dialect.counts_new_fields {
            let unneeded = fields.iter().enumerate().filter(|(index, _)| target(*index).is_none());
            names.close(unneeded.map(|(_, field)| field.name.as_str()));
        }
        Self { names, members }
    }

    pub fn takes(dialect: Dialect) -> bool {
        !dialect.requires_fields && !dialect.has_errors && !dialect.refuses_placeholders
    }

    /// Reads a record. If that fails, some of the row's columns may be set.
    #[inline(always)]
    pub fn read(&mut self, record: Span<'_>, columns: &mut [Builder], row: usize) -> Option<()> {
        // The next record serves as padding. An object that reaches into it is rejected below.
        let json = record.with_padding(PADDING_BYTES);
        let end = self.object(&json, skip_blanks(&json, 0), columns, row)?;
        (end == record.len() || skip_blanks(record.bytes(), end) == record.len()).then_some(())
    }

    /// Returns the position after the object.
    #[inline(never)]
    fn object(&mut self, json: &[u8], mut at: usize, columns: &mut [Builder], row: usize) -> Option<usize> {
        if byte(json, at) != b'{' {
            return None;
        }
        at = skip_blanks(json, at + 1);
        if byte(json, at) == b'}' {
            return Some(at + 1);
        }

        let mut name = START;
        loop {
            (name, at) = self.names.read(json, at, name)?;
            at = skip_separator(json, at, b':')?;
            at = match self.names.field(name) {
                Some(field) => {
                    let member = &mut self.members[field];
                    member.read(json, at, &mut columns[member.column], row)?
                }
                None => tokens::skip_value(json, at)?,
            };

            let Some(next) = skip_separator(json, at, b',') else { return skip_bracket(json, at, b'}') };
            at = next;
        }
    }
}

/// Reads the values of one field. Its functions return the position after the value.
struct Member {
    column: usize,
    ty: Type,
    shape: Shape,
    dialect: Dialect,
    /// The reader of a `ROW`.
    fields: Option<ObjectReader>,
    unescaped: Vec<u8>,
}

impl Member {
    fn new(ty: &Type, column: usize, dialect: Dialect) -> Self {
        let fields = match ty {
            Type::Row(fields) => Some(ObjectReader::new(fields, &Some, dialect)),
            _ => None,
        };
        Self { column, ty: ty.clone(), shape: Shape::of(ty, dialect), dialect, fields, unescaped: Vec::new() }
    }

    #[inline(always)]
    fn read(&mut self, json: &[u8], at: usize, column: &mut Builder, row: usize) -> Option<usize> {
        let is_quoted = byte(json, at) == b'"';
        if is_quoted && matches!(self.shape, Shape::Text) {
            let end = tokens::skip_ascii(json, at + 1)?;
            if byte(json, end) != b'"' {
                return self.read_text(json, at, column, row);
            }
            column.set_text(row, Span::of(json).part(at + 1, end));
            return Some(end + 1);
        }

        if is_quoted || !self.shape.is_temporal() {
            let mut scanner = Scanner { text: Span::of(json), at: at + usize::from(is_quoted) };
            if scanner.value(&mut self.shape, column, row).is_some() && (!is_quoted || scanner.eat(b'"')) {
                return Some(scanner.at);
            }
        }
        self.read_other(json, at, column, row)
    }

    #[inline(never)]
    fn read_text(&mut self, json: &[u8], at: usize, column: &mut Builder, row: usize) -> Option<usize> {
        let end = tokens::read_string(json, at, &mut self.unescaped)?;
        column.set_text(row, Span::of(&self.unescaped));
        self.release_long_text();
        Some(end)
    }

    fn release_long_text(&mut self) {
        if self.unescaped.capacity() > KEPT_BYTES_MAX {
            self.unescaped = Vec::new();
        }
    }

    #[inline(never)]
    fn read_other(&mut self, json: &[u8], at: usize, column: &mut Builder, row: usize) -> Option<usize> {
        // The name may come for the second time.
        column.clear(row);
        if block(json, at)? == *b"null" {
            return Some(at + "null".len());
        }
        if let Some(fields) = &mut self.fields
            && byte(json, at) == b'{'
        {
            return fields.object(json, at, column.set_fields(row, fields.members.len()), row);
        }
        if matches!(&self.ty, Type::Array(element) if element.is_string())
            && let Some((strings, end)) = self.read_strings(json, at)
        {
            column.set(row, &Value::List(strings.into()));
            return Some(end);
        }

        let end = tokens::skip_value(json, at)?;
        let mut reader = Reader::new(sql_scalar::utf8(&json[at..end])?, self.dialect);
        column.set(row, &reader.value(&self.ty).ok()?);
        reader.end().ok().map(|()| end)
    }

    /// Reads an array that has only strings.
    fn read_strings(&mut self, json: &[u8], mut at: usize) -> Option<(Vec<Value>, usize)> {
        let mut strings = Vec::new();
        at = skip_separator(json, at, b'[')?;
        if byte(json, at) == b']' {
            return Some((strings, at + 1));
        }

        while byte(json, at) == b'"' {
            let end = tokens::read_string(json, at, &mut self.unescaped)?;
            strings.push(Value::Str(sql_scalar::utf8(&self.unescaped)?.into()));
            self.release_long_text();

            match skip_separator(json, end, b',') {
                Some(next) => at = next,
                None => return Some((strings, skip_bracket(json, end, b']')?)),
            }
        }
        None
    }
}
