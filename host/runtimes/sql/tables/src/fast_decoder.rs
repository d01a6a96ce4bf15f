//! Reads the common payloads straight into columns. A payload that it does not take goes to [`crate::rows`], which knows all of
//! Flink's habits, and says what is wrong.

use millrace_formats::csv::{CsvParser, CsvRecord};
use sql_scalar::vectors::{VECTOR_BYTES, equal_to, vector};
use sql_scalar::{Builder, Span};

use crate::csv::Csv;
use crate::fields::Fields;
use crate::json::ObjectReader;
use crate::payload::{Codec, Payload};
use crate::scanner::{Scanner, Shape};

pub enum FastDecoder {
    Json(ObjectReader),
    Csv(Box<CsvReader>),
}

impl FastDecoder {
    pub fn new(payload: &Payload, needed: &[bool]) -> Option<Self> {
        let target = |index: usize| Some(payload.positions[index]).filter(|at| needed[*at]);
        match &payload.codec {
            Codec::Json(dialect) if ObjectReader::takes(*dialect) => {
                Some(Self::Json(ObjectReader::new(&payload.fields, &target, *dialect)))
            }
            Codec::Csv(csv) | Codec::Fields(csv) => {
                let used = payload.fields.iter().enumerate();
                let used = used.filter_map(|(index, field)| {
                    let dialect = csv.dialect.of_field(index, &field.name);
                    Some((index, target(index)?, Shape::of(&field.ty, dialect)))
                });
                Some(Self::Csv(Box::new(CsvReader {
                    parser: matches!(payload.codec, Codec::Csv(_)).then(|| csv.parser()),
                    csv: csv.clone(),
                    payload: payload.clone(),
                    used: used.collect(),
                    starts: Vec::new(),
                })))
            }
            _ => None,
        }
    }

    /// If it fails, some of the row's columns may be set.
    #[inline(always)]
    pub fn read(&mut self, payload: Span<'_>, columns: &mut [Builder], row: usize) -> Option<()> {
        match self {
            Self::Json(reader) => reader.read(payload, columns, row),
            Self::Csv(reader) => reader.read(payload, columns, row),
        }
    }
}

pub struct CsvReader {
    csv: Csv,
    payload: Payload,
    /// `None` if the host has split the records.
    parser: Option<CsvParser>,
    /// The fields that are needed, each with its column.
    used: Vec<(usize, usize, Shape)>,
    /// Where the fields of a line begin, and where one more would.
    starts: Vec<usize>,
}

impl CsvReader {
    #[inline(never)]
    fn read(&mut self, record: Span<'_>, columns: &mut [Builder], row: usize) -> Option<()> {
        let Self { csv, payload, parser, used, starts } = self;
        let width = payload.fields.len();
        let (count, split) = match parser {
            None => {
                let fields = Fields::within(record).ok()?;
                (fields.count().checked_sub(csv.partitions)?, Split::ByHost(fields))
            }
            Some(_) if csv.is_standard() && width > 1 && split_plain(record, csv.delimiter, starts) => {
                (starts.len() - 1, Split::Plain)
            }
            Some(parser) => parser.parse(record.bytes()).ok()?.map(|fields| (fields.len(), Split::Parsed(fields)))?,
        };
        (count == width).then_some(())?;
        for (index, column, shape) in used {
            let text = match &split {
                Split::ByHost(fields) => fields.span(*index)?,
                Split::Plain => record.part(starts[*index], starts[*index + 1] - 1),
                Split::Parsed(fields) => Span::of(fields.field(*index)),
            };
            if read_plain(csv, text, shape, &mut columns[*column], row).is_none() {
                let value = csv.read(text.bytes(), *index, &payload.fields[*index]).ok()?;
                columns[*column].set(row, &value);
            }
        }
        Some(())
    }
}

enum Split<'a> {
    ByHost(Fields<'a>),
    Plain,
    Parsed(CsvRecord<'a>),
}

/// Finds the fields of a line, and returns whether that is all: whether it has no quote and no line end.
#[inline(always)]
fn split_plain(line: Span<'_>, delimiter: u8, starts: &mut Vec<usize>) -> bool {
    starts.clear();
    starts.push(0);
    for at in (0..line.len()).step_by(VECTOR_BYTES) {
        let bytes = vector(line.block(at));
        let own = (1 << (line.len() - at).min(VECTOR_BYTES)) - 1;
        if (equal_to(bytes, b'"') | equal_to(bytes, b'\n') | equal_to(bytes, b'\r')).to_bitmask() & own != 0 {
            return false;
        }
        let mut delimiters = equal_to(bytes, delimiter).to_bitmask() & own;
        while delimiters != 0 {
            starts.push(at + delimiters.trailing_zeros() as usize + 1);
            delimiters &= delimiters - 1;
        }
    }
    starts.push(line.len() + 1);
    true
}

#[inline(always)]
fn read_plain(csv: &Csv, text: Span<'_>, shape: &mut Shape, column: &mut Builder, row: usize) -> Option<()> {
    if csv.may_change(text.bytes()) {
        return None;
    }
    if matches!(shape, Shape::Text) {
        return sql_scalar::utf8(text.bytes()).map(|_| column.set_text(row, text));
    }
    let mut scanner = Scanner::new(text);
    scanner.value(shape, column, row).filter(|()| scanner.has_ended())
}
