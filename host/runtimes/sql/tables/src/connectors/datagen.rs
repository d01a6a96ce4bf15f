//! The connector `datagen`, which makes a row of each number of the host's sequence.
//!
//! Invariant: apart from the current time, a value depends only on its row's number and on the names of its table and
//! column. So a restart, another parallelism or another projection gives the same rows.

use std::collections::BTreeMap;
use std::rc::Rc;

use millrace::graph::Format;
use millrace::{Error, batch};
use sql_scalar::{Change, ChunkBuilder, Evaluator, Settings, Type, Value, call};

use super::access::Access;
use super::random::Random;
use crate::dialect::Dialect;
use crate::metadata::{self, Direction};
use crate::native::Native;
use crate::options::Options;
use crate::scanner::sequence_number;
use crate::table::{ChangelogMode, Decoder, Source, TableError};
use crate::{maps, text, times};

/// Flink's defaults.
const ROWS_PER_SECOND: u64 = 10_000;
const STRING_LENGTH: u64 = 100;
const COLLECTION_LENGTH: u64 = 3;
/// Maximum product of the lengths of a value and of the collections around it.
const LENGTH_MAX: u64 = 1 << 20;
const DAY_MS: i64 = 86_400_000;

enum Shape {
    Sequence {
        start: i64,
    },
    Boolean,
    /// Integers, or decimals without their point.
    Exact(i128, i128),
    Float(f64, f64),
    Text {
        length: u64,
        varies: bool,
    },
    Now {
        clock: Evaluator,
        past_ms_max: u64,
    },
    /// The parts, repeated `length` times.
    List {
        parts: Vec<Generator>,
        length: u64,
    },
}

struct Generator {
    ty: Type,
    shape: Shape,
    null_rate: f64,
}

pub fn open(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    let table = options.table;
    metadata::refuse_all(table, Direction::Read)?;
    let mut builder = Builder { options, settings, rows: options.number("number-of-rows")? };
    let mut columns = Vec::new();
    for column in &table.columns {
        let seed = Random::seed_of(&format!("{}.{}", table.name, column.name));
        columns.push((seed, builder.generator(&format!("fields.{}", column.name), &column.ty, LENGTH_MAX)?));
    }
    let mut native = Native::new("datagen");
    native.set("rows-per-second", options.number("rows-per-second")?.unwrap_or(ROWS_PER_SECOND));
    if let Some(rows) = builder.rows {
        native.set("rows", rows);
    }
    let columns: Rc<[_]> = columns.into();
    let decoder = move |needed: &[bool]| -> Box<dyn Decoder> { Box::new(Rows::new(Rc::clone(&columns), needed)) };
    let endpoint = native.endpoint(Format::Raw, ChangelogMode::Append, &table.name);
    let source = Source {
        endpoint,
        is_bounded: builder.rows.is_some(),
        decoder: Rc::new(decoder),
        projection: None,
        sharing: None,
    };
    Ok(Access { source: Ok(source), ..Access::none(options) })
}

struct Builder<'a> {
    options: &'a Options<'a>,
    settings: &'a Settings,
    /// The table ends with its shortest sequence.
    rows: Option<u64>,
}

impl Builder<'_> {
    fn generator(&mut self, path: &str, ty: &Type, length_max: u64) -> Result<Generator, TableError> {
        let rate = |text: &str| text.parse().ok().filter(|rate| (0.0..=1.0).contains(rate));
        let null_rate = self.options.parsed(&format!("{path}.null-rate"), "from 0 to 1", rate)?.unwrap_or(0.0);
        let shape = match self.options.choice(&format!("{path}.kind"), &["random", "sequence"])? {
            Some("sequence") => self.sequence(path, ty)?,
            _ => self.random(path, ty, length_max)?,
        };
        Ok(Generator { ty: ty.clone(), shape, null_rate })
    }

    fn sequence(&mut self, path: &str, ty: &Type) -> Result<Shape, TableError> {
        if !ty.is_numeric() && !ty.is_string() {
            return Err(self.options.invalid(&format!("{path}.kind"), &format!("'random' for a {ty}")));
        }
        let bound = |key: &str| {
            self.value(key, ty)?;
            self.options
                .number::<i64>(key)?
                .ok_or_else(|| TableError::at(&format!("{path}.kind"), format!("a sequence needs '{key}'")))
        };
        let start = bound(&format!("{path}.start"))?;
        let end = bound(&format!("{path}.end"))?;
        if end < start {
            return Err(self.options.invalid(&format!("{path}.end"), &format!("at least {start}")));
        }
        self.rows = Some(end.abs_diff(start).saturating_add(1).min(self.rows.unwrap_or(u64::MAX)));
        Ok(Shape::Sequence { start })
    }

    fn value(&self, key: &str, ty: &Type) -> Result<Option<Value>, TableError> {
        self.options.parsed(key, &format!("a valid {ty}"), |given| text::parse(given, ty, Dialect::TYPED).ok())
    }

    fn length(&self, path: &str, default: u64, most: u64) -> Result<u64, TableError> {
        let parse = |text: &str| text.parse().ok().filter(|length| *length <= most);
        let length = self.options.parsed(&format!("{path}.length"), &format!("from 0 to {most}"), parse)?;
        Ok(length.unwrap_or(default.min(most)))
    }

    fn random(&mut self, path: &str, ty: &Type, length_max: u64) -> Result<Shape, TableError> {
        let parts = match ty {
            Type::Boolean => return Ok(Shape::Boolean),
            Type::Char(declared) | Type::Varchar(declared) | Type::Binary(declared) | Type::Varbinary(declared) => {
                let default = if *declared == Type::LENGTH_MAX { STRING_LENGTH } else { u64::from(*declared) };
                let length = self.length(path, default, length_max.min((*declared).into()))?;
                return Ok(Shape::Text { length, varies: self.options.is_on(&format!("{path}.var-len"))? });
            }
            _ if times::is_temporal(ty) => {
                let function = if matches!(ty, Type::TimestampLtz(_)) { "CURRENT_TIMESTAMP" } else { "LOCALTIMESTAMP" };
                let clock =
                    call(function, Vec::new()).map_err(Error::msg).and_then(|now| Evaluator::new(&now, self.settings));
                let clock = clock.map_err(|error| TableError::at(path, error.to_string()))?;
                let past_ms_max = self.options.duration_ms(&format!("{path}.max-past"))?.unwrap_or(0);
                return Ok(Shape::Now { clock, past_ms_max });
            }
            Type::Array(element) | Type::Multiset(element) => vec![("element", &**element)],
            Type::Map(key, value) => vec![("key", &**key), ("value", &**value)],
            Type::Row(fields) => fields.iter().map(|field| (field.name.as_str(), &field.ty)).collect(),
            _ => return self.range(path, ty),
        };
        let length = if matches!(ty, Type::Row(_)) { 1 } else { self.length(path, COLLECTION_LENGTH, length_max)? };
        let parts = parts
            .into_iter()
            .map(|(name, ty)| self.generator(&format!("{path}.{name}"), ty, length_max / length.max(1)));
        Ok(Shape::List { parts: parts.collect::<Result<_, _>>()?, length })
    }

    fn range(&self, path: &str, ty: &Type) -> Result<Shape, TableError> {
        let [least, greatest] = match ty {
            Type::Float => [0.0, f32::MAX.into()].map(Value::Float),
            Type::Double => [0.0, f64::MAX].map(Value::Float),
            Type::Decimal(precision, _) => [0, 10i128.saturating_pow((*precision).into()) - 1].map(Value::decimal),
            _ if ty.is_integer() => <[i64; 2]>::from(text::integer_range(ty).into_inner()).map(Value::Int),
            _ => [0, 120_000].map(Value::Int),
        };
        let key = format!("{path}.max");
        match (self.value(&format!("{path}.min"), ty)?.unwrap_or(least), self.value(&key, ty)?.unwrap_or(greatest)) {
            (least, greatest) if least > greatest => Err(self.options.invalid(&key, &format!("at least '{path}.min'"))),
            (Value::Float(least), Value::Float(greatest)) => Ok(Shape::Float(least, greatest)),
            (least, greatest) => Ok(Shape::Exact(least.unscaled().unwrap_or(0), greatest.unscaled().unwrap_or(0))),
        }
    }
}

impl Generator {
    fn value(&self, row: u64, random: &mut Random) -> millrace::Result<Value> {
        if self.null_rate > 0.0 && random.fraction() < self.null_rate {
            return Ok(Value::Null);
        }
        Ok(match &self.shape {
            Shape::Sequence { start } if self.ty.is_integer() => Value::Int(start.wrapping_add_unsigned(row)),
            Shape::Sequence { start } => {
                text::parse(&start.wrapping_add_unsigned(row).to_string(), &self.ty, Dialect::TYPED)
                    .map_err(Error::msg)?
            }
            Shape::Boolean => Value::Bool(random.bits() & 1 == 1),
            Shape::Exact(least, greatest) => Value::decimal(random.between(*least, *greatest)),
            Shape::Float(least, greatest) => {
                let share = random.fraction();
                let number = (least * (1.0 - share) + greatest * share).max(*least).min(*greatest);
                Value::Float(if self.ty == Type::Float { (number as f32).into() } else { number })
            }
            Shape::Text { length, varies } => {
                let length = if *varies && *length > 0 { 1 + random.bits() % length } else { *length };
                let bytes = (0..length).map(|_| random.bits() as u8);
                if self.ty.is_string() {
                    let digits = bytes.map(|byte| char::from(b"0123456789abcdef"[usize::from(byte & 15)]));
                    Value::Str(digits.collect::<String>().into())
                } else {
                    Value::Bytes(bytes.collect())
                }
            }
            Shape::Now { clock, past_ms_max } => {
                let Value::Timestamp(now, _) = clock.eval(&[])? else { return Ok(Value::Null) };
                let millis = now.saturating_sub_unsigned(random.bits() % (past_ms_max + 1));
                let millis = millis - millis % 10i64.pow(3u32.saturating_sub(times::precision(&self.ty).into()));
                match self.ty {
                    Type::Date => Value::Int(millis.div_euclid(DAY_MS)),
                    Type::Time(_) => Value::Int(millis.rem_euclid(DAY_MS)),
                    _ => Value::Timestamp(millis, 0),
                }
            }
            Shape::List { parts, length } => {
                let values = (0..*length).flat_map(|_| parts).map(|part| part.value(row, random));
                collection(values.collect::<millrace::Result<_>>()?, &self.ty)
            }
        })
    }
}

fn collection(values: Vec<Value>, ty: &Type) -> Value {
    let mut entries = BTreeMap::new();
    match ty {
        Type::Map(..) => entries.extend(values.as_chunks().0.iter().cloned().map(|[key, value]| (key, value))),
        Type::Multiset(_) => {
            for value in values {
                if let Value::Int(count) = entries.entry(value).or_insert(Value::Int(0)) {
                    *count += 1;
                }
            }
        }
        _ => return Value::List(values.into()),
    }
    maps::from_entries(entries)
}

struct Rows {
    /// The seed and the generator of each column.
    columns: Rc<[(u64, Generator)]>,
    /// The position and the start of each needed column that is a sequence of integers without nulls.
    sequences: Vec<(usize, i64)>,
    /// The positions of the other needed columns.
    others: Vec<usize>,
    row: Vec<Value>,
}

impl Rows {
    fn new(columns: Rc<[(u64, Generator)]>, needed: &[bool]) -> Self {
        let mut sequences = Vec::new();
        let mut others = Vec::new();
        for (at, (_, generator)) in columns.iter().enumerate() {
            match generator.shape {
                _ if needed.get(at) == Some(&false) => {}
                Shape::Sequence { start } if generator.null_rate == 0.0 && generator.ty.is_integer() => {
                    sequences.push((at, start));
                }
                _ => others.push(at),
            }
        }
        Self { row: vec![Value::Null; columns.len()], columns, sequences, others }
    }

    fn value(&self, column: usize, number: u64) -> millrace::Result<Value> {
        let (seed, generator) = &self.columns[column];
        generator.value(number, &mut Random::new(number, *seed))
    }

    /// Adds rows without their sequences. Stops early if large values have filled the chunk, or if a value fails.
    fn add_rows(&self, numbers: &[u64], chunk: &mut ChunkBuilder) {
        chunk.columns(self.columns.len());
        if self.others.is_empty() {
            chunk.rows += numbers.len();
            return;
        }

        for &number in numbers {
            let row = chunk.rows;
            for &at in &self.others {
                match self.value(at, number) {
                    Ok(value) => chunk.column(at).set(row, &value),
                    Err(_) => return chunk.abandon_row(),
                }
            }
            chunk.rows += 1;
            if chunk.room() == 0 {
                return;
            }
        }
    }
}

/// Reads up to `count` records, and stops after one that is not a number.
#[inline(never)]
fn read_numbers(records: &mut batch::Rows<'_>, count: usize) -> Vec<u64> {
    // Unlike the caller's iterator and a growing vector, these stay in registers.
    let mut rest = records.clone();
    let mut numbers = vec![0; count];
    let mut length = 0;
    while length < count
        && let Some(record) = rest.next()
        && let Some(number) = sequence_number(&record)
    {
        numbers[length] = number;
        length += 1;
    }

    *records = rest;
    numbers.truncate(length);
    numbers
}

impl Decoder for Rows {
    fn fill(&mut self, records: &mut batch::Rows<'_>, chunk: &mut ChunkBuilder) {
        let mut rest = records.clone();
        let numbers = read_numbers(&mut rest, chunk.room());

        let first_row = chunk.rows;
        self.add_rows(&numbers, chunk);
        let added = first_row..chunk.rows;
        for &(at, start) in &self.sequences {
            for (value, number) in chunk.column(at).ints_mut(added.clone()).iter_mut().zip(&numbers) {
                *value = start.wrapping_add_unsigned(*number);
            }
        }

        // Records that were read but have not become rows stay for the caller.
        if added.len() == records.len() - rest.len() {
            *records = rest;
        } else if !added.is_empty() {
            records.nth(added.len() - 1);
        }
    }

    fn decode(&mut self, _: i64, payload: &[u8]) -> millrace::Result<Change<'_>> {
        let number = std::str::from_utf8(payload)?.parse()?;
        for &at in self.sequences.iter().map(|(at, _)| at).chain(&self.others) {
            self.row[at] = self.value(at, number)?;
        }
        Ok(Change::insert(&self.row))
    }
}
