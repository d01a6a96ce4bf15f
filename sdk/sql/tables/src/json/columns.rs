//! Reads objects straight into columns. It expects their names in the order of the last object.
//!
//! Invariant: it takes only strict JSON, and gives the values that [`ReadValues::object`] would. It leaves any other record, and
//! every error, to that function.

use sql_scalar::{Builder, Field, Span, Type};
use wide::i8x16;

use super::read::{ReadValues, Reader};
use crate::dialect::Dialect;
use crate::scanner::{Scanner, Shape, VECTOR_BYTES, equal_to, vector};

/// The number of undeclared names that a reader remembers, and their length.
const UNKNOWN_MAX: usize = 256;
const UNKNOWN_BYTES_MAX: usize = 256;
/// The levels of a value that is skipped.
const DEPTH_MAX: usize = 32;
const NONE: usize = usize::MAX;

struct Member {
    /// `"name":`, and its beginning as a vector with a bit for each byte that counts.
    label: Vec<u8>,
    front: i8x16,
    front_bits: u32,
    /// The member that followed it last.
    next: usize,
    /// `None` if it is not needed.
    column: Option<usize>,
    ty: Type,
    shape: Shape,
    fields: Option<ObjectReader>,
}

impl Member {
    fn new(name: &[u8], ty: &Type, column: Option<usize>, dialect: Dialect) -> Self {
        let mut label = Vec::new();
        super::write_string(name, &mut label);
        label.push(b':');
        let fields = match ty {
            Type::Row(fields) if column.is_some() => Some(ObjectReader::new(fields, &Some, dialect)),
            _ => None,
        };
        Self {
            front: vector(Span::of(&label).block(0)),
            front_bits: (1 << label.len().min(VECTOR_BYTES)) - 1,
            label,
            next: NONE,
            column,
            ty: ty.clone(),
            shape: Shape::of(ty),
            fields,
        }
    }

    #[inline(always)]
    fn is_at(&self, json: &Scanner<'_>) -> bool {
        vector(json.block()).simd_eq(self.front).to_bitmask() & self.front_bits == self.front_bits
            && (self.label.len() <= VECTOR_BYTES || has_long_label(*json, &self.label))
    }
}

#[inline(never)]
fn has_long_label(json: Scanner<'_>, label: &[u8]) -> bool {
    let end = json.at + label.len();
    end <= json.text.len() && json.text.part(json.at, end) == Span::of(label)
}

pub struct ObjectReader {
    /// The declared fields come first.
    members: Vec<Member>,
    declared: usize,
    first: usize,
    dialect: Dialect,
}

impl ObjectReader {
    /// `target` gives the column of each field that is needed.
    pub fn new(fields: &[Field], target: &dyn Fn(usize) -> Option<usize>, dialect: Dialect) -> Self {
        let member = |(at, field): (usize, &Field)| Member::new(field.name.as_bytes(), &field.ty, target(at), dialect);
        Self { members: fields.iter().enumerate().map(member).collect(), declared: fields.len(), first: 0, dialect }
    }

    pub fn takes(dialect: Dialect) -> bool {
        !dialect.requires_fields && !dialect.has_errors && !dialect.refuses_placeholders
    }

    /// Reads a record. If that fails, some of the row's columns may be set.
    #[inline(always)]
    pub fn read(&mut self, record: Span<'_>, columns: &mut [Builder], row: usize) -> Option<()> {
        let mut json = Scanner::new(record);
        skip_blanks(&mut json);
        json.at = self.object(json, columns, row)?;
        skip_blanks(&mut json);
        json.has_ended().then_some(())
    }

    /// Returns the position after the object. Scanners are passed by value, so that they stay in registers.
    fn object(&mut self, mut json: Scanner<'_>, columns: &mut [Builder], row: usize) -> Option<usize> {
        json.eat(b'{').then_some(())?;
        let mut previous = NONE;
        let mut expected = self.first;
        loop {
            skip_blanks(&mut json);
            if let Some(member) = self.members.get(expected).filter(|member| member.is_at(&json)) {
                json.at += member.label.len();
            } else if previous == NONE && json.eat(b'}') {
                return Some(json.at);
            } else {
                (expected, json.at) = self.find(json, previous)?;
            }
            skip_blanks(&mut json);
            match self.members.get_mut(expected) {
                Some(member @ Member { column: Some(_), .. }) => {
                    read_value(member, &mut json, &mut columns[member.column?], row, self.dialect)?;
                }
                _ if json.eat(b'"') => json.at = string_end(json)?.0 + 1,
                _ => json.at = skip_value(json, DEPTH_MAX)?,
            }
            if let Some(member) = self.members.get(expected) {
                previous = expected;
                expected = member.next;
            } else {
                previous = self.members.len();
            }
            if !json.eat(b',') {
                skip_blanks(&mut json);
                if !json.eat(b',') {
                    return json.eat(b'}').then_some(json.at);
                }
            }
        }
    }

    /// Reads a name that was not expected. Returns its member, if it has one, and the position after its colon.
    #[inline(never)]
    fn find(&mut self, mut json: Scanner<'_>, previous: usize) -> Option<(usize, usize)> {
        let start = json.at;
        json.eat(b'"').then_some(())?;
        let (end, false) = string_end(json)? else { return None };
        let quoted = json.text.part(start, end + 1);
        // A member that is left out is the most likely reason, so the search begins after the last one.
        let after = previous.wrapping_add(1).min(self.members.len());
        let is_it = |at: &usize| Span::new(&self.members[*at].label, self.members[*at].label.len() - 1) == quoted;
        let found = (after..self.members.len()).chain(0..after).find(is_it).unwrap_or_else(|| {
            if self.members.len() == self.declared + UNKNOWN_MAX || quoted.len() > UNKNOWN_BYTES_MAX {
                return NONE;
            }
            self.members.push(Member::new(json.text.part(start + 1, end).bytes(), &Type::Null, None, self.dialect));
            self.members.len() - 1
        });
        match self.members.get_mut(previous) {
            Some(member) => member.next = found,
            None if previous == NONE => self.first = found,
            None => {}
        }
        json.at = end + 1;
        skip_blanks(&mut json);
        json.eat(b':').then_some((found, json.at))
    }
}

#[inline(always)]
fn skip_blanks(json: &mut Scanner<'_>) {
    if json.peek() <= b' ' {
        while matches!(json.peek(), b' ' | b'\t' | b'\r' | b'\n') {
            json.at += 1;
        }
    }
}

#[inline(always)]
fn read_value(
    member: &mut Member,
    json: &mut Scanner<'_>,
    column: &mut Builder,
    row: usize,
    dialect: Dialect,
) -> Option<()> {
    let start = *json;
    let is_quoted = json.eat(b'"');
    if is_quoted && matches!(member.shape, Shape::Text) {
        if let (end, false) = string_end(*json)? {
            column.set_text(row, json.text.part(json.at, end));
            json.at = end + 1;
            return Some(());
        }
    } else if (is_quoted || !member.shape.is_temporal())
        && json.value(&mut member.shape, column, row).is_some()
        && (!is_quoted || json.eat(b'"'))
    {
        return Some(());
    }
    json.at = read_other(member, start, column, row, dialect)?;
    Some(())
}

/// Returns the position after the value.
#[inline(never)]
fn read_other(
    member: &mut Member,
    mut json: Scanner<'_>,
    column: &mut Builder,
    row: usize,
    dialect: Dialect,
) -> Option<usize> {
    // The name may come for the second time.
    column.clear(row);
    if json.eat_word(b"null") {
        return Some(json.at);
    }
    if let Some(fields) = member.fields.as_mut().filter(|_| json.peek() == b'{') {
        return fields.object(json, column.set_fields(row, fields.declared), row);
    }
    let end = skip_value(json, DEPTH_MAX)?;
    let mut reader = Reader::new(sql_scalar::utf8(json.text.bytes().get(json.at..end)?)?, dialect);
    column.set(row, &reader.value(&member.ty).ok()?);
    reader.end().ok().map(|()| end)
}

/// Returns a bit for each byte of a vector that ends a string, begins an escape, or is not printable ASCII.
#[inline(always)]
fn special_bytes(json: &Scanner<'_>) -> u32 {
    let bytes = vector(json.block());
    // With their sign, the bytes above 127 are below a blank too.
    (equal_to(bytes, b'"') | equal_to(bytes, b'\\') | bytes.simd_lt(i8x16::splat(b' ' as i8))).to_bitmask()
}

#[inline(always)]
fn skip_plain_bytes(json: &mut Scanner<'_>) {
    loop {
        let special = special_bytes(json);
        if special != 0 {
            json.at += special.trailing_zeros() as usize;
            return;
        }
        json.at += VECTOR_BYTES;
    }
}

/// Checks the rest of a string. Returns the position of its closing quote, and whether it has escapes.
#[inline(always)]
fn string_end(start: Scanner<'_>) -> Option<(usize, bool)> {
    let mut json = start;
    skip_plain_bytes(&mut json);
    if json.peek() == b'"' { Some((json.at, false)) } else { unusual_string_end(start) }
}

#[inline(never)]
fn unusual_string_end(mut json: Scanner<'_>) -> Option<(usize, bool)> {
    let start = json.at;
    let mut has_escapes = false;
    loop {
        skip_plain_bytes(&mut json);
        match json.peek() {
            b'"' => return sql_scalar::utf8(&json.text.bytes()[start..json.at]).map(|_| (json.at, has_escapes)),
            b'\\' => {
                has_escapes = true;
                json.at += 1 + millrace_formats::json::json_escape(&json.text.bytes()[json.at + 1..])?.1;
            }
            0x80.. => {
                while json.peek() >= 0x80 {
                    json.at += 1;
                }
            }
            _ => return None,
        }
    }
}

/// Checks a value, and returns the position after it.
#[inline(never)]
fn skip_value(mut json: Scanner<'_>, levels: usize) -> Option<usize> {
    let close = match json.peek() {
        b'"' => return Some(string_end(Scanner { at: json.at + 1, ..json })?.0 + 1),
        b'-' | b'0'..=b'9' => return skip_number(json),
        b'[' => b']',
        b'{' => b'}',
        _ => return (json.eat_word(b"null") || json.eat_word(b"true") || json.eat_word(b"false")).then_some(json.at),
    };
    json.at += 1;
    skip_blanks(&mut json);
    if json.eat(close) {
        return Some(json.at);
    }
    loop {
        if close == b'}' {
            json.eat(b'"').then_some(())?;
            json.at = string_end(json)?.0 + 1;
            skip_blanks(&mut json);
            json.eat(b':').then_some(())?;
            skip_blanks(&mut json);
        }
        json.at = skip_value(json, levels.checked_sub(1)?)?;
        skip_blanks(&mut json);
        if !json.eat(b',') {
            return json.eat(close).then_some(json.at);
        }
        skip_blanks(&mut json);
    }
}

#[inline(always)]
fn skip_number(mut json: Scanner<'_>) -> Option<usize> {
    json.eat(b'-');
    if !json.eat(b'0') {
        json.skip_digits()?;
    }
    if json.eat(b'.') {
        json.skip_digits()?;
    }
    if json.peek() | 0x20 == b'e' {
        json.at += 1;
        _ = json.eat(b'+') || json.eat(b'-');
        json.skip_digits()?;
    }
    Some(json.at)
}
