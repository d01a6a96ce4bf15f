//! Writes Python objects as JSON, byte for byte as the general codec does.

use crate::layout::{Form, Seen, form_of};
use crate::object::{Kind, Object, Result, Stop};
use crate::syntax::{DEPTH_MAX, MARKER, write_string};

/// Enough for most records, and small enough for the allocator's cache.
const INITIAL_BYTES: usize = 496;

/// Returns the JSON of an application's value. `layouts` describes each class that JSON lacks.
pub fn value(value: &Object, layouts: &Object, has_lists: bool) -> Result<Vec<u8>> {
    let mut writer = Writer { out: Vec::with_capacity(INITIAL_BYTES), layouts, has_lists, seen: Seen::default() };
    writer.value(value, 0)?;
    Ok(writer.out)
}

/// Returns the JSON of frozen values, in which `bytes` are JSON already. `general` writes the unusual parts.
pub fn frozen(frozen: &Object, general: &Object) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(INITIAL_BYTES);
    frozen_part(frozen, general, 0, &mut out)?;
    Ok(out)
}

/// Like [`frozen`] for each item of a list, with line feeds between them.
pub fn frozen_lines(items: &Object, general: &Object) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(INITIAL_BYTES);
    for item in items.items() {
        frozen_part(&item?, general, 0, &mut out)?;
        out.push(b'\n');
    }
    out.pop();
    Ok(out)
}

fn frozen_part(part: &Object, general: &Object, depth: usize, out: &mut Vec<u8>) -> Result<()> {
    let start = out.len();

    match usual_frozen_part(part, general, depth, out) {
        Err(Stop::Unusual) => {
            out.truncate(start);
            out.extend_from_slice(general.call(part)?.utf8()?);
            Ok(())
        }
        result => result,
    }
}

fn usual_frozen_part(part: &Object, general: &Object, depth: usize, out: &mut Vec<u8>) -> Result<()> {
    match part.kind() {
        Kind::Bytes => out.extend_from_slice(part.bytes()?),
        Kind::List | Kind::Tuple if depth < DEPTH_MAX => {
            out.push(b'[');
            for item in part.items() {
                frozen_part(&item?, general, depth + 1, out)?;
                out.push(b',');
            }
            close(b']', out);
        }
        Kind::Dict if depth < DEPTH_MAX => {
            out.push(b'{');
            for (name, item) in part.entries() {
                write_string(name.utf8()?, out);
                out.push(b':');
                frozen_part(&item, general, depth + 1, out)?;
                out.push(b',');
            }
            close(b'}', out);
        }
        kind => atom(part, kind, out)?,
    }
    Ok(())
}

struct Writer<'a> {
    out: Vec<u8>,
    layouts: &'a Object,
    /// Whether lists are allowed. An exact key cannot have any.
    has_lists: bool,
    seen: Seen,
}

impl Writer<'_> {
    fn value(&mut self, value: &Object, depth: usize) -> Result<()> {
        if depth > DEPTH_MAX {
            return Err(Stop::Unusual);
        }

        match value.kind() {
            Kind::Dict => self.dict(value, depth),
            Kind::List if self.has_lists => {
                self.seen.note(value, depth)?;
                self.items(value, depth)
            }
            Kind::Tuple | Kind::Bytes | Kind::Other => self.instance(value, depth),
            kind => atom(value, kind, &mut self.out),
        }
    }

    fn items(&mut self, sequence: &Object, depth: usize) -> Result<()> {
        self.out.push(b'[');
        for item in sequence.items() {
            self.value(&item?, depth + 1)?;
            self.out.push(b',');
        }
        close(b']', &mut self.out);
        Ok(())
    }

    fn dict(&mut self, dict: &Object, depth: usize) -> Result<()> {
        self.seen.note(dict, depth)?;

        self.out.push(b'{');
        for (name, item) in dict.entries() {
            self.field(&name, &item, depth)?;
        }
        close(b'}', &mut self.out);
        Ok(())
    }

    fn field(&mut self, name: &Object, value: &Object, depth: usize) -> Result<()> {
        if name.kind() != Kind::Str {
            return Err(Stop::Unusual);
        }
        let name = name.utf8()?;
        if name == MARKER {
            return Err(Stop::Unusual);
        }

        write_string(name, &mut self.out);
        self.out.push(b':');
        self.value(value, depth + 1)?;
        self.out.push(b',');
        Ok(())
    }

    fn instance(&mut self, value: &Object, depth: usize) -> Result<()> {
        match &*form_of(&value.class()?, self.layouts)? {
            Form::General => return Err(Stop::Unusual),
            Form::Leaf(parts_of) => self.leaf(&parts_of.call(value)?)?,
            Form::Collection { parts_of, .. } => {
                self.seen.note(value, depth)?;
                self.out.extend_from_slice("{\"\u{fdd0}\":".as_bytes());
                self.items(&parts_of.call(value)?, depth)?;
                self.out.push(b'}');
            }
            Form::Sequence(layout) => {
                self.out.extend_from_slice(&layout.opening);
                self.items(value, depth)?;
                self.out.extend_from_slice(&layout.closing);
            }
            Form::Dataclass(layout) => {
                if layout.is_mutable {
                    self.seen.note(value, depth)?;
                }

                self.out.extend_from_slice(&layout.opening);
                self.out.push(b'{');
                layout.each_field(value, |field, item| {
                    self.out.extend_from_slice(&field.label);
                    self.value(&item, depth + 1)?;
                    self.out.push(b',');
                    Ok(())
                })?;
                close(b'}', &mut self.out);
                self.out.extend_from_slice(&layout.closing);
            }
        }
        Ok(())
    }

    /// Writes the tag of a value such as a `datetime`, given the tag's parts.
    fn leaf(&mut self, parts: &Object) -> Result<()> {
        if parts.kind() != Kind::List {
            return Err(Stop::Unusual);
        }

        self.out.extend_from_slice("{\"\u{fdd0}\":[".as_bytes());
        for part in parts.items() {
            let part = part?;
            atom(&part, part.kind(), &mut self.out)?;
            self.out.push(b',');
        }
        close(b']', &mut self.out);
        self.out.push(b'}');
        Ok(())
    }
}

/// Ends a container whose items are each followed by a comma.
fn close(bracket: u8, out: &mut Vec<u8>) {
    out.pop_if(|last| *last == b',');
    out.push(bracket);
}

fn atom(value: &Object, kind: Kind, out: &mut Vec<u8>) -> Result<()> {
    match kind {
        Kind::Str => write_string(value.utf8()?, out),
        Kind::Int if let Some(number) = value.to_i64() => integer(number, out),
        Kind::Int | Kind::Float => {
            let text = value.repr()?;
            match text.utf8()? {
                b"nan" | b"inf" | b"-inf" => return Err(Stop::Unusual),
                digits => out.extend_from_slice(digits),
            }
        }
        Kind::Bool if value.is_true() => out.extend_from_slice(b"true"),
        Kind::Bool => out.extend_from_slice(b"false"),
        Kind::None => out.extend_from_slice(b"null"),
        _ => return Err(Stop::Unusual),
    }
    Ok(())
}

fn integer(number: i64, out: &mut Vec<u8>) {
    if number < 0 {
        out.push(b'-');
    }

    let mut digits = [0; 20];
    let mut start = digits.len();
    let mut rest = number.unsigned_abs();
    loop {
        start -= 1;
        digits[start] = b'0' + (rest % 10) as u8;
        rest /= 10;
        if rest == 0 {
            break;
        }
    }
    out.extend_from_slice(&digits[start..]);
}
