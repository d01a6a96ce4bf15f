//! Decodes Avro into typed columns, and converts each value to its declared type.

use super::read::{Reader, index};
use super::types::{DecimalType, Field, Place, Record, Type, Types, Union};
use crate::connect::{debezium_time, time_of};
use crate::decimal::format_decimal;
use crate::form::{Form, unqualified};
use crate::input::Input;
use crate::json::within;
use crate::limits::{DEPTH_MAX, Steps, check_depth};
use crate::typed::{self, Cell, Column, Digits, IS_AMBIGUOUS, Kind, RowType, check_pair};

pub struct ColumnReader<'a> {
    types: &'a Types,
    pub input: Input<'a>,
    /// Items without bytes could go on for ever.
    steps: Steps,
    /// The length of the input at the start.
    length: usize,
}

/// Returns the position of the declared field that a stored one fills.
fn position_of(record: &Record, field: &Field, schema: &RowType) -> Option<usize> {
    let by_case = || schema.find(&field.name).filter(|at| !record.by_name.contains_key(&schema.fields()[*at].name));
    field
        .new_name
        .as_ref()
        .and_then(|name| schema.position(name))
        .or_else(|| schema.position(&field.name))
        .or_else(by_case)
}

fn is_by_case(field: &Field, declared: &str) -> bool {
    field.name != declared && field.name.eq_ignore_ascii_case(declared)
}

/// Returns the field of a row that takes a branch of a union. Kafka Connect and ksqlDB name it after the branch's type, and
/// Spark after its position.
fn member(types: &Types, union: &Union, branch: Place, schema: &RowType) -> Option<usize> {
    let branches = union.branches.iter().filter(|it| !matches!(types.get(**it), Type::Null));
    let position = branches.take_while(|it| **it != branch).count();
    let at = schema.find(unqualified(types.name(branch))).or_else(|| schema.find(&format!("member{position}")))?;
    let declared = &schema.fields()[at];
    match types.get(branch) {
        Type::Null => None,
        Type::Record(record) if declared.of.kind.is_scalar() && record.by_name.contains_key(&declared.name) => None,
        _ => Some(at),
    }
}

/// Returns whether the fields of a row stand for the branches of a union, and not for the fields of its records.
fn has_members(types: &Types, union: &Union, schema: &RowType) -> bool {
    let members: Vec<_> = union.branches.iter().filter_map(|branch| member(types, union, *branch, schema)).collect();
    let has = |branch: &Place, name| matches!(types.get(*branch), Type::Record(it) if it.by_name.contains_key(name));
    let mut others = schema.fields().iter().enumerate().filter(|(at, _)| !members.contains(at));
    !members.is_empty() && !others.any(|(_, field)| union.branches.iter().any(|branch| has(branch, &field.name)))
}

/// Refuses what no value could be converted from. The branches of a union are checked as values come.
pub fn check(types: &Types, place: Place, schema: &RowType) -> Result<(), String> {
    let Type::Record(record) = types.get(place) else { return Ok(()) };
    record.fields.iter().try_for_each(|field| {
        let Some(at) = position_of(record, field, schema) else { return Ok(()) };
        let declared = &schema.fields()[at].of.kind;
        let place = match types.get(field.of) {
            Type::Union(union) if !union.has_choice => {
                union.branches.iter().copied().find(|branch| !matches!(types.get(*branch), Type::Null))
            }
            _ => Some(field.of),
        };
        let checked = match (place.map(|place| (place, scalar_kind(types, place, declared))), declared) {
            (Some((_, Some(stored))), _) => check_pair(&stored, declared),
            (Some((place, None)), Kind::Row(inner)) => check(types, place, inner),
            _ => Ok(()),
        };
        checked.map_err(|reason| within(&field.name, &reason))
    })
}

/// Returns the type of a scalar. That of a decimal says only that it is one: its digits are in its text.
pub fn scalar_kind(types: &Types, place: Place, declared: &Kind) -> Option<Kind> {
    Some(match types.get(place) {
        Type::Boolean => Kind::Boolean,
        Type::Int | Type::Long => types.number(place, declared),
        Type::Float => Kind::Float,
        Type::Double => Kind::Double,
        Type::Fixed(16) if types.uuids.contains(&place) => Kind::Uuid,
        Type::Bytes | Type::Fixed(_) => Kind::Bytes,
        Type::String | Type::Enum(_) => Kind::String,
        Type::Decimal(_) => Kind::ANY_DECIMAL,
        Type::Record(record) if record.is_decimal && declared.is_scalar() => Kind::ANY_DECIMAL,
        _ => return None,
    })
}

impl<'a> ColumnReader<'a> {
    pub fn new(types: &'a Types, input: Input<'a>) -> Self {
        Self { types, steps: Steps::for_bytes(0), length: input.0.len(), input }
    }

    fn count(&mut self, steps: usize) -> Result<(), String> {
        self.steps.grow_to((self.length - self.input.0.len()) / 10);
        self.steps.take(steps)
    }

    fn branch(&mut self, place: Place) -> Result<Place, String> {
        let Type::Union(union) = self.types.get(place) else { return Ok(place) };
        Ok(union.branches[index(self.input.long()?, union.branches.len())?])
    }

    /// Appends a record as a row. The recursion follows the declared type.
    pub fn row(&mut self, place: Place, schema: &RowType, rows: &mut Column) -> Result<(), String> {
        let types = self.types;
        let Type::Record(record) = types.get(self.branch(place)?) else { return Err("it is not a record".to_owned()) };
        self.count(record.fields.len() + schema.fields().len())?;
        let mut next = 0;
        for field in &record.fields {
            let in_order = schema.fields().get(next).filter(|it| it.name == field.name && field.new_name.is_none());
            let at = in_order.map(|_| next).or_else(|| position_of(record, field, schema));
            let read = match at.filter(|at| rows.children[*at].len == rows.len) {
                Some(at) => {
                    next = at + 1;
                    // A table may have a renamed field under both names.
                    let former =
                        schema.position(&field.name).filter(|former| field.new_name.is_some() && *former != at);
                    let start = self.input.0;
                    former.into_iter().chain([at]).try_for_each(|at| {
                        self.input.0 = start;
                        self.value(field.of, &schema.fields()[at].of, &mut rows.children[at])
                    })
                }
                None if at.is_some_and(|at| is_by_case(field, &schema.fields()[at].name)) => {
                    Err(IS_AMBIGUOUS.to_owned())
                }
                None => self.skip(field.of, 0),
            };
            read.map_err(|reason| within(&field.name, &reason))?;
        }
        for (field, column) in
            schema.fields().iter().zip(&mut rows.children).filter(|(_, column)| column.len == rows.len)
        {
            self.null(&field.of, column).map_err(|reason| within(&field.name, &reason))?;
        }
        rows.end_row(true);
        Ok(())
    }

    fn null(&mut self, of: &typed::Type, column: &mut Column) -> Result<(), String> {
        self.count(column.slots())?;
        column.push_from(Cell::Null, &of.kind, of, Digits::Drop)
    }

    fn value(&mut self, place: Place, of: &typed::Type, column: &mut Column) -> Result<(), String> {
        let (types, whole, place) = (self.types, place, self.branch(place)?);
        match (types.get(place), &of.kind) {
            (Type::Null, _) => return self.null(of, column),
            (_, Kind::Row(schema))
                if let Type::Union(union @ Union { has_choice: true, .. }) = types.get(whole)
                    && has_members(types, union, schema) =>
            {
                let taken = member(types, union, place, schema);
                taken.map_or_else(|| self.skip(place, 0), |_| Ok(()))?;
                for (at, (field, child)) in schema.fields().iter().zip(&mut column.children).enumerate() {
                    if Some(at) == taken { self.value(place, &field.of, child) } else { self.null(&field.of, child) }?;
                }
            }
            _ if let Some(stored) = scalar_kind(types, place, &of.kind) => {
                return self.scalar(place, &stored, of, column);
            }
            (Type::Constant(it), _) => return ColumnReader::new(&it.types, Input(&it.value)).value(it.of, of, column),
            (Type::Record(_), Kind::Row(schema)) => return self.row(place, schema, column),
            (Type::Array(items), Kind::Array(item)) => {
                self.blocks(|it| it.value(*items, item, &mut column.children[0]))?
            }
            (Type::Map(values), Kind::Map(key, value)) => self.blocks(|reader| {
                column.children[0].push_from(
                    Cell::Bytes(reader.input.text()?.as_bytes()),
                    &Kind::String,
                    key,
                    Digits::Drop,
                )?;
                reader.value(*values, value, &mut column.children[1])
            })?,
            (Type::Record(record), Kind::Map(key, value)) => record.fields.iter().try_for_each(|field| {
                self.count(field.name.len() / 8)?;
                column.children[0].push_from(Cell::Bytes(field.name.as_bytes()), &Kind::String, key, Digits::Drop)?;
                self.value(field.of, value, &mut column.children[1])
            })?,
            (Type::Map(values), Kind::Row(schema)) => {
                let row = column.len;
                self.blocks(|reader| {
                    match schema.position(reader.input.text()?).filter(|at| column.children[*at].len == row) {
                        Some(at) => reader.value(*values, &schema.fields()[at].of, &mut column.children[at]),
                        None => reader.skip(*values, 0),
                    }
                })?;
                let mut missing = schema.fields().iter().zip(&mut column.children).filter(|(_, it)| it.len == row);
                missing.try_for_each(|(field, child)| self.null(&field.of, child))?;
            }
            (_, Kind::String) => {
                let (input, form) = (Input(self.input.0), Form { decimal_strings: true, ..Form::default() });
                let mut json = Reader { types, form, input, out: &mut column.values, steps: &mut self.steps };
                json.value(place, 0)?;
                self.input.0 = &self.input.0[self.input.0.len() - json.input.0.len()..];
            }
            _ => {
                return Err(format!(
                    "a value of the type {} cannot become one of the type {}",
                    types.name(place),
                    of.kind
                ));
            }
        }
        column.end_row(true);
        Ok(())
    }

    fn scalar(&mut self, place: Place, stored: &Kind, of: &typed::Type, column: &mut Column) -> Result<(), String> {
        let input = &mut self.input;
        let cell = match self.types.get(place) {
            Type::Boolean => Cell::Boolean(index(input.array::<1>()?[0].into(), 2)? == 1),
            Type::Long if stored.is_temporal() && self.types.connect_times.contains_key(&place) => {
                debezium_time(input.long()?, stored)?
            }
            Type::Int | Type::Long if stored.is_temporal() => time_of(input.long()?, stored)?,
            Type::Int | Type::Long => Cell::Integer(input.long()?),
            Type::Float => Cell::Float(f32::from_le_bytes(input.array()?)),
            Type::Double => Cell::Double(f64::from_le_bytes(input.array()?)),
            Type::Fixed(length) => Cell::Bytes(input.take(*length)?),
            Type::Bytes => Cell::Bytes(input.sized()?),
            Type::String => Cell::Bytes(input.text()?.as_bytes()),
            Type::Enum(symbols) => {
                let symbol = symbols[index(input.long()?, symbols.len())?].as_bytes();
                // One byte of the value may stand for a long name of the schema.
                self.count(symbol.len() / 8).map(|()| Cell::Bytes(symbol))?
            }
            decimal => {
                let (scale, length) = match decimal {
                    Type::Decimal(DecimalType { scale, length, .. }) => (*scale, *length),
                    _ => (input.long()?, None),
                };
                let text = format_decimal(
                    if let Some(length) = length { input.take(length)? } else { input.sized()? },
                    scale,
                )?;
                check_pair(stored, &of.kind)?;
                self.count(text.len() / 8)?;
                return column.push_from(Cell::Bytes(text.as_bytes()), &Kind::String, of, Digits::Drop);
            }
        };
        column.push_from(cell, stored, of, Digits::Drop)
    }

    /// Calls `item` for each item of an array or a map.
    fn blocks(&mut self, mut item: impl FnMut(&mut Self) -> Result<(), String>) -> Result<(), String> {
        while let Some(count) = self.input.block()? {
            (0..count).try_for_each(|_| self.count(1).and_then(|()| item(self)))?;
        }
        Ok(())
    }

    fn skip(&mut self, place: Place, depth: usize) -> Result<(), String> {
        check_depth(depth, DEPTH_MAX)?;
        let types = self.types;
        match types.get(self.branch(place)?) {
            Type::Null | Type::Constant(_) => Ok(()),
            Type::Boolean | Type::Int | Type::Long | Type::Enum(_) => self.input.long().map(drop),
            Type::Float => self.input.take(4).map(drop),
            Type::Double => self.input.take(8).map(drop),
            Type::Fixed(length) | Type::Decimal(DecimalType { length: Some(length), .. }) => {
                self.input.take(*length).map(drop)
            }
            Type::Bytes | Type::String | Type::Decimal(_) => self.input.sized().map(drop),
            Type::Array(items) => self.blocks(|reader| reader.skip(*items, depth + 1)),
            Type::Map(values) => {
                self.blocks(|reader| reader.input.sized().and_then(|_| reader.skip(*values, depth + 1)))
            }
            Type::Record(record) => {
                self.count(record.fields.len())?;
                record.fields.iter().try_for_each(|field| self.skip(field.of, depth + 1))
            }
            Type::Union(_) => Err("a union directly contains another union".to_owned()),
        }
    }
}
