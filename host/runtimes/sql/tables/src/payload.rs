//! Says which columns a record, a key or a value has, and in which format.

use millrace::graph::Format;
use millrace_formats::typed::RowType;
use sql_scalar::{Field, Type};

use crate::csv::Csv;
use crate::dialect::{Decimals, Dialect, Times};
use crate::notation::Notation;
use crate::options::Options;
use crate::raw::Raw;
use crate::schema::{schema, to_row_type};
use crate::table::{ChangelogMode, Table, TableError};
use crate::{maps, text};

/// The formats that need nothing from the host.
pub const PLAIN_FORMATS: [&str; 4] = ["json", "csv", "raw", "debezium-json"];

#[derive(Clone)]
pub enum Codec {
    Json(Dialect),
    Debezium(Debezium),
    Csv(Csv),
    /// CSV that the host has split into fields.
    Fields(Csv),
    Raw(Raw),
}

#[derive(Clone, Copy)]
pub struct Debezium {
    pub dialect: Dialect,
    /// Whether old rows may be missing, or have only their key.
    pub is_upsert: bool,
    pub skips_truncates: bool,
    /// Whether something vouches that each old row is whole and was sent before: the user, or the host's own snapshot.
    pub has_old_rows: bool,
}

impl Debezium {
    pub fn from_options(options: &Options<'_>, dialect: Dialect) -> Result<Self, TableError> {
        let table = options.table;
        // An event has the metadata of the new row only. The old row's has to come from state.
        let metadata = table.columns.iter().find(|column| column.metadata.is_some());
        let mode = options.choice("changelog-mode", &["all", "upsert"])?;
        let is_upsert = mode == Some("upsert") || metadata.is_some();
        let skips_truncates = options.choice("debezium.skipped.operations", &["t", "none"])? == Some("t");
        Ok(Self {
            dialect: Dialect { refuses_placeholders: true, trims_char: trims_char(options)?, ..dialect },
            is_upsert,
            skips_truncates,
            has_old_rows: mode == Some("all"),
        })
    }
}

impl Codec {
    /// Reads the options of a format, whose keys begin with `scope` and its name.
    pub fn from_options(options: &Options<'_>, scope: &str, format: &str) -> Result<Self, TableError> {
        let prefix = format!("{scope}{format}.");
        Ok(match format {
            "csv" => Self::Csv(Csv::from_options(options, &prefix)?),
            "json" | "json-confluent" => Self::Json(json_dialect(options, &prefix)?),
            "debezium-json" => {
                // Each event shows whether it has a schema.
                options.flag(&format!("{prefix}schema-include"))?;
                Self::Debezium(Debezium::from_options(options, json_dialect(options, &prefix)?)?)
            }
            "raw" => {
                // Only the file source converts other encodings.
                if !options.text("connector").is_some_and(|name| name.eq_ignore_ascii_case("filesystem")) {
                    options.choice(&format!("{prefix}charset"), &["UTF-8"])?;
                }
                let order = options.choice(&format!("{prefix}endianness"), &["big-endian", "little-endian"])?;
                Self::Raw(Raw { is_little_endian: order == Some("little-endian") })
            }
            "debezium-avro-confluent" => Self::Debezium(Debezium::from_options(options, Dialect::TYPED)?),
            _ => Self::Json(Dialect::TYPED),
        })
    }

    fn dialect(&self) -> Option<&Dialect> {
        match self {
            Self::Json(dialect) | Self::Debezium(Debezium { dialect, .. }) => Some(dialect),
            Self::Csv(csv) | Self::Fields(csv) => Some(&csv.dialect),
            Self::Raw(_) => None,
        }
    }

    pub fn ignores_errors(&self) -> bool {
        self.dialect().is_some_and(|dialect| dialect.ignores_errors)
    }

    /// Returns whether the standard spelling of a value may mean something else, so that the fast decoder would misread it.
    pub fn has_custom_notation(&self) -> bool {
        // The fast decoder of CSV decides for each column. That of JSON cannot tell which values come from a file's path.
        matches!(self, Self::Json(Dialect { notation: Some(notation), .. }) if !notation.is_standard())
    }

    pub fn has_changes(&self) -> bool {
        matches!(self, Self::Debezium(_))
    }

    pub fn source_mode(&self) -> ChangelogMode {
        match self {
            Self::Debezium(Debezium { is_upsert: true, .. }) => ChangelogMode::Upsert,
            _ => self.sink_mode(),
        }
    }

    pub fn sink_mode(&self) -> ChangelogMode {
        if self.has_changes() { ChangelogMode::Retract } else { ChangelogMode::Append }
    }

    pub fn edge_format(&self) -> Format {
        match self {
            Self::Json(_) | Self::Debezium(_) => Format::Json,
            Self::Csv(_) | Self::Raw(_) => Format::Raw,
            Self::Fields(_) => Format::Fields,
        }
    }
}

pub fn trims_char(options: &Options<'_>) -> Result<bool, TableError> {
    Ok(options.flag("trim-char")? != Some(false))
}

/// Returns whether stored values travel as the JSON of their own types, which SQL then parses as the declared ones.
pub fn converts_via_text(options: &Options<'_>) -> Result<bool, TableError> {
    Ok(options.choice("type-conversion", &["direct", "text"])? == Some("text"))
}

pub fn json_dialect(options: &Options<'_>, prefix: &str) -> Result<Dialect, TableError> {
    let key = |name: &str| format!("{prefix}{name}");
    options.ignore(&[&key("decode.json-parser.enabled")]);
    options.choice(&key("map-null-key.mode"), &["FAIL"])?;
    let is_iso = options.choice(&key("timestamp-format.standard"), &["SQL", "ISO-8601"])? == Some("ISO-8601");
    let is_plain = options.is_on(&key("encode.decimal-as-plain-number"))?;
    let dialect = Dialect {
        times: if is_iso { Times::Iso } else { Times::Sql },
        decimals: if is_plain { Decimals::Plain } else { Decimals::Scientific },
        ignores_errors: options.is_on(&key("ignore-parse-errors"))?,
        is_exact: options.is_on(&key("exact-values"))?,
        requires_fields: options.is_on(&key("fail-on-missing-field"))?,
        counts_new_fields: options.is_on(&key("inferred"))?,
        omits_nulls: options.is_on(&key("encode.ignore-null-fields"))?,
        notation: Some(Notation::from_options(options, prefix)?),
        ..Dialect::FLINK
    };
    if dialect.ignores_errors && dialect.requires_fields {
        options.refuse(&key("fail-on-missing-field"), "contradicts 'ignore-parse-errors'; remove one of them")?;
    }
    Ok(dialect)
}

#[derive(Clone)]
pub struct Payload {
    pub codec: Codec,
    pub fields: Vec<Field>,
    /// The column of each field.
    pub positions: Vec<usize>,
    /// See [`converts_via_text`]. The host then gets no schema.
    pub is_via_text: bool,
}

impl Payload {
    pub fn new(table: &Table, codec: Codec, positions: Vec<usize>) -> Result<Self, TableError> {
        let fields = fields_at(table, &positions);
        let (holds, rule): (fn(&Type) -> bool, _) = match codec {
            Codec::Raw(_) if fields.len() != 1 => {
                let message =
                    format!("the format 'raw' needs exactly one column, not {}; use 'json' or 'csv'", fields.len());
                return Err(TableError::at("format", message));
            }
            Codec::Raw(_) => {
                (Raw::holds, "the format 'raw' supports only strings, bytes, booleans, integers and floats")
            }
            Codec::Csv(_) | Codec::Fields(_) => {
                (Csv::holds, "CSV supports no maps, and only one level of arrays and rows")
            }
            Codec::Json(_) | Codec::Debezium(_) => (has_plain_keys, "JSON does not support maps with nested keys"),
        };
        match fields.iter().find(|field| !holds(&field.ty)) {
            Some(Field { name, ty }) => Err(TableError::at(name, format!("the column `{name}` is {ty}, but {rule}"))),
            None => Ok(Self { codec, fields, positions, is_via_text: converts_via_text(&Options::new(table))? }),
        }
    }

    /// Creates a payload of all columns but metadata and those in `excluded`.
    pub fn without(table: &Table, codec: Codec, excluded: &[usize]) -> Result<Self, TableError> {
        let is_included = |at: &usize| table.columns[*at].metadata.is_none() && !excluded.contains(at);
        Self::new(table, codec, (0..table.columns.len()).filter(is_included).collect())
    }

    /// Returns the needed fields, unless there are none or they are read as text. Columns beyond the list are needed.
    fn typed_fields(&self, needed: &[bool]) -> Option<Vec<Field>> {
        let fields = self.fields.iter().zip(&self.positions).filter(|(_, at)| needed.get(**at) != Some(&false));
        let fields: Vec<_> = fields.map(|(field, _)| field.clone()).collect();
        if fields.is_empty() || self.is_via_text { None } else { Some(fields) }
    }

    /// Returns the host's schema of the fields that are needed, if any is.
    pub fn schema(&self, needed: &[bool]) -> Option<String> {
        self.typed_fields(needed).map(|fields| schema(&fields))
    }

    /// Returns the type of a Debezium event whose rows have the needed fields.
    pub fn event_type(&self, needed: &[bool]) -> Result<RowType, String> {
        let field = |name: &str, ty| Field { name: name.to_owned(), ty };
        let operation = field("op", Type::STRING);
        let Some(fields) = self.typed_fields(needed) else { return to_row_type([&operation]) };

        let row = Type::Row(fields.into());
        to_row_type(&[field("before", row.clone()), field("after", row), operation])
    }

    /// As `schema`, for whole records, which may be Debezium's events.
    pub fn row_type(&self, needed: &[bool]) -> Option<String> {
        let row = self.schema(needed)?;
        Some(if self.codec.has_changes() { format!("before ROW<{row}>, after ROW<{row}>, op STRING") } else { row })
    }

    pub fn names(&self) -> Vec<&str> {
        self.fields.iter().map(|field| field.name.as_str()).collect()
    }
}

pub fn fields_at(table: &Table, positions: &[usize]) -> Vec<Field> {
    let columns = positions.iter().map(|at| &table.columns[*at]);
    columns.map(|column| Field { name: column.name.clone(), ty: column.ty.clone() }).collect()
}

pub fn names_at<'a>(table: &'a Table, positions: &[usize]) -> Vec<&'a str> {
    positions.iter().map(|at| table.columns[*at].name.as_str()).collect()
}

fn has_plain_keys(ty: &Type) -> bool {
    match ty {
        Type::Array(element) => has_plain_keys(element),
        Type::Row(fields) => fields.iter().all(|field| has_plain_keys(&field.ty)),
        _ => maps::entry_types(ty).is_none_or(|(key, value)| !text::is_nested(key) && has_plain_keys(value)),
    }
}
