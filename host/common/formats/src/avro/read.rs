//! Decodes Avro to JSON in one pass, without a tree of values.

use super::types::{DecimalType, Place, Record, Type, Types, Union};
use super::write::{Origin, Writer};
use crate::connect::time_of;
use crate::decimal::format_decimal;
use crate::form::{Form, TYPE_KEY, name_object, name_value, put_bytes, put_float};
use crate::input::Input;
use crate::json::{Json, put, put_key, separate, within};
use crate::limits::{DEPTH_MAX, Steps, check_depth, check_length};

/// Every value adds to the output, whose length is limited. That also ends a huge count of items without bytes.
pub struct Reader<'a> {
    pub types: &'a Types,
    pub form: Form,
    pub input: Input<'a>,
    pub out: &'a mut Vec<u8>,
    pub steps: &'a mut Steps,
}

impl Reader<'_> {
    /// Reads the whole input as one value.
    pub fn whole(mut self, place: Place) -> Result<(), String> {
        self.value(place, 0)?;
        match self.input.0.len() {
            0 => Ok(()),
            left => Err(format!("it has {left} trailing bytes")),
        }
    }

    pub fn value(&mut self, place: Place, depth: usize) -> Result<(), String> {
        check_depth(depth, DEPTH_MAX)?;
        match self.types.get(place) {
            _ if let Some(time) = self.types.time(place) => {
                time_of(self.input.long()?, time).map(|cell| cell.put_json(time, self.out))
            }
            Type::Union(union) => self.union(union, depth),
            Type::Record(record) if !self.is_string(record) => self.record(record, depth),
            Type::Array(items) => self.blocks(*items, false, depth),
            Type::Map(values) => self.blocks(*values, true, depth),
            scalar => self.scalar(scalar),
        }?;
        check_length(self.out, "JSON")
    }

    fn is_string(&self, record: &Record) -> bool {
        record.is_decimal && self.form.decimal_strings
    }

    fn scalar(&mut self, scalar: &Type) -> Result<(), String> {
        let Self { input, out, .. } = self;
        match scalar {
            Type::Boolean => match input.array::<1>()? {
                [byte @ (0 | 1)] => put(out, &(byte == 1)),
                [other] => return Err(format!("{other} is not a boolean")),
            },
            Type::Int | Type::Long => put(out, &input.long()?),
            Type::Float => put_float(out, f32::from_le_bytes(input.array()?)),
            Type::Double => put_float(out, f64::from_le_bytes(input.array()?)),
            Type::Bytes => put_bytes(out, input.sized()?),
            Type::Fixed(length) => put_bytes(out, input.take(*length)?),
            Type::String => put(out, input.text()?),
            Type::Decimal(DecimalType { length, scale, .. }) => {
                let bytes = match length {
                    Some(length) => input.take(*length)?,
                    None => input.sized()?,
                };
                put(out, &format_decimal(bytes, *scale)?);
            }
            Type::Record(_) => {
                let scale = input.long()?;
                put(out, &format_decimal(input.sized()?, scale)?);
            }
            Type::Enum(symbols) => put(out, &symbols[index(input.long()?, symbols.len())?]),
            Type::Constant(constant) => out.extend_from_slice(&constant.json),
            Type::Null | Type::Array(_) | Type::Map(_) | Type::Union(_) => out.extend_from_slice(b"null"),
        }
        Ok(())
    }

    fn record(&mut self, record: &Record, depth: usize) -> Result<(), String> {
        self.out.push(b'{');
        for field in &record.fields {
            separate(self.out);
            self.out.extend_from_slice(field.label.as_bytes());
            let start = self.out.len();
            self.value(field.of, depth + 1).map_err(|error| within(&field.name, &error))?;
            if let Some(name) = &field.new_name {
                let end = self.out.len();
                put_key(self.out, name);
                self.out.extend_from_within(start..end);
            }
        }
        self.out.push(b'}');
        Ok(())
    }

    /// Reads blocks of items until an empty block. Each block begins with its item count.
    fn blocks(&mut self, items: Place, has_keys: bool, depth: usize) -> Result<(), String> {
        self.out.push(if has_keys { b'{' } else { b'[' });
        while let Some(count) = self.input.block()? {
            for _ in 0..count {
                if has_keys {
                    put_key(self.out, self.input.text()?);
                } else {
                    separate(self.out);
                }
                self.value(items, depth + 1)?;
            }
        }
        self.out.push(if has_keys { b'}' } else { b']' });
        Ok(())
    }

    fn union(&mut self, union: &Union, depth: usize) -> Result<(), String> {
        let at = index(self.input.long()?, union.branches.len())?;
        let (branch, start) = (union.branches[at], self.out.len());
        self.value(branch, depth + 1)?;
        let is_named = if self.form.type_names {
            union.has_choice && !matches!(self.types.get(branch), Type::Null)
        } else {
            union.is_contested[at] && self.is_ambiguous(union, at, start, depth)?
        };
        match self.types.get(branch) {
            _ if !is_named => {}
            Type::Record(record) if !self.is_string(record) => name_object(self.out, start, self.types.name(branch)),
            _ => name_value(self.out, start, self.types.name(branch)),
        }
        Ok(())
    }

    /// Returns whether the writer would fail to find the branch of the JSON that begins at `start`.
    fn is_ambiguous(&mut self, union: &Union, at: usize, start: usize, depth: usize) -> Result<bool, String> {
        let json = &self.out[start..];
        self.steps.grow_to(self.out.len());
        self.steps.take(json.len() / 4)?;
        let value = Json::parse(json)?;
        let mut unused = Vec::new();
        let chosen =
            Writer::new(self.types, &mut unused, self.steps).fitting_branch(union, &value, Origin::Record, depth);
        self.steps.take(0)?;
        // A map can have any key.
        Ok(chosen != Ok(at) || value.get(TYPE_KEY).is_some())
    }
}

pub fn index(index: i64, count: usize) -> Result<usize, String> {
    let found = usize::try_from(index).ok().filter(|index| *index < count);
    found.ok_or_else(|| format!("index {index} is out of range for {count} alternatives"))
}
