//! Whatever record a fast decoder takes, the general one has to take too, with the same values.
#![allow(clippy::unwrap_used, reason = "a panic is how a fuzz target reports")]

#[cfg(test)]
mod tests;

use millrace::batch::{BatchReader, BatchWriter};
use millrace::graph::Format;
use sql_scalar::{ChunkBuilder, Field, Settings, Type};
use sql_tables::{Column, Decoder, Table};

/// A fast decoder reads whole vectors, and so sees the next record. Each of these could complete one that is cut off.
const FOLLOWERS: [&[u8]; 5] = [
    b"",
    b"1234567890123456789012345}              ",
    b"\"}                                      ",
    b"}                                       ",
    b"ull}rue}:00:00\"}                        ",
];

fn fields() -> Vec<Field> {
    let field = |name: &str, ty| Field { name: name.to_owned(), ty };
    let inner = [field("s", Type::STRING), field("n", Type::BigInt)];
    vec![
        field("s", Type::STRING),
        field("n", Type::BigInt),
        field("tiny", Type::TinyInt),
        field("price", Type::Decimal(6, 2)),
        field("wide", Type::Decimal(38, 18)),
        field("double", Type::Double),
        field("is", Type::Boolean),
        field("day", Type::Date),
        field("a_name_beyond_one_vector", Type::Timestamp(3)),
        field("instant", Type::TimestampLtz(9)),
        field("row", Type::Row(inner.into())),
        field("list", Type::Array(Type::Int.into())),
        field("größe/🍵", Type::Int),
        field("strings", Type::Array(Type::STRING.into())),
    ]
}

fn table(fields: &[Field], options: &str) -> Table {
    let column = |field: &Field| Column { name: field.name.clone(), ty: field.ty.clone(), metadata: None };
    let options = options.split_whitespace().filter_map(|option| option.split_once('='));
    Table {
        name: "t".into(),
        columns: fields.iter().map(column).collect(),
        primary_key: Vec::new(),
        partition_keys: Vec::new(),
        required: Vec::new(),
        with_required_parts: Vec::new(),
        options: options.map(|(key, value)| (key.into(), value.into())).collect(),
    }
}

struct Reader {
    options: &'static str,
    decoder: Box<dyn Decoder>,
    needed: Vec<bool>,
    /// Whether the host splits its lines into fields.
    takes_fields: bool,
}

/// Decoders of one format. They live on, since they learn from earlier records.
pub struct Readers {
    readers: Vec<Reader>,
    chunk: ChunkBuilder,
    turn: usize,
}

impl Readers {
    pub fn json() -> Self {
        Self::new(&[
            "connector=filesystem path=/in format=json",
            "connector=stream stream=s format=json json.timestamp-format.standard=ISO-8601",
            "connector=stream stream=s format=json json.ignore-parse-errors=true",
        ])
    }

    pub fn csv() -> Self {
        Self::new(&[
            "connector=filesystem path=/in format=csv",
            "connector=stream stream=s format=csv",
            "connector=stream stream=s format=csv csv.null-literal=0 csv.ignore-parse-errors=true",
            "connector=stream stream=s format=csv csv.allow-comments=true csv.escape-character=\\",
        ])
    }

    fn new(tables: &[&'static str]) -> Self {
        let fields = fields();
        let mut readers = Vec::new();
        for options in tables {
            let source = sql_tables::source(&table(&fields, options), &Settings::default()).unwrap();
            for step in [1, 3] {
                let needed: Vec<_> = (0..fields.len()).map(|column| column % step == 0).collect();
                let takes_fields = source.endpoint.format == Format::Fields;
                readers.push(Reader { options, decoder: (source.decoder)(&needed), needed, takes_fields });
            }
        }
        Self { readers, chunk: ChunkBuilder::default(), turn: 0 }
    }

    /// Returns the share of the fast decoders that have taken the record.
    pub fn compare(&mut self, record: &[u8]) -> f64 {
        let mut taken = 0;
        self.turn += 1;
        for (position, reader) in self.readers.iter_mut().enumerate() {
            let follower = FOLLOWERS[(self.turn + position) % FOLLOWERS.len()];
            let record = if reader.takes_fields { as_fields(record) } else { record.to_vec() };
            taken += u32::from(reader.compare(&record, follower, &mut self.chunk));
        }
        f64::from(taken) / self.readers.len() as f64
    }
}

impl Reader {
    fn compare(&mut self, record: &[u8], follower: &[u8], chunk: &mut ChunkBuilder) -> bool {
        let mut batch = BatchWriter::new(false, false);
        batch.row(0, &[], record);
        batch.row(0, &[], follower);
        self.decoder.fill(&mut BatchReader::new(batch.finish()).unwrap().rows(), chunk);
        let is_taken = chunk.rows > 0;
        let columns = chunk.finish().unwrap();
        if is_taken {
            let context = format!("{} with {}", record.escape_ascii(), self.options);
            let change = self.decoder.decode(0, record).unwrap_or_else(|error| panic!("{context}: {error}"));
            let row = change.after.unwrap_or_else(|| panic!("{context}: it has no row"));
            for column in (0..row.len()).filter(|column| self.needed[*column]) {
                // As text, 0 and -0 differ.
                assert_eq!(format!("{:?}", columns[column].value(0)), format!("{:?}", row[column]), "{context}");
            }
        }
        is_taken
    }
}

/// Splits a line at its commas, into the edge format `fields`.
fn as_fields(line: &[u8]) -> Vec<u8> {
    let fields: Vec<_> = line.split(|byte| *byte == b',').collect();
    let mut record = (fields.len() as u32).to_le_bytes().to_vec();
    let mut end = 0;
    for field in &fields {
        end += field.len() as u32;
        record.extend(end.to_le_bytes());
    }
    record.extend(fields.concat());
    record
}
