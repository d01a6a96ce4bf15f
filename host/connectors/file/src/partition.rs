//! Partitions as Hive has them: folders `NAME=VALUE`, in which all but letters, digits and `-._` is escaped as in a URL.

use std::io::Write;
use std::sync::Arc;

use millrace_connector_api::{ConnectorError, now_ms};
use millrace_formats::calendar::DAY_SECONDS;
use millrace_formats::time::put_date;
use millrace_formats::typed::{Cell, Chunk, Digits, Kind, RowType, convert_scalar, parse_text};

use crate::format::filter::Bounds;

pub const HIVE_NULL: &str = "__HIVE_DEFAULT_PARTITION__";

/// The values of the folder for null: of Hive and Spark, and of Flink.
const NULLS: [&str; 2] = [HIVE_NULL, "__DEFAULT_PARTITION__"];

/// Maximum length of a folder's name, in bytes: that of local file systems.
const NAME_BYTES_MAX: usize = 255;

const LEVELS_MAX: usize = 16;

/// Decides which rows may share a file.
pub trait Partitioner: Send + Sync {
    /// Returns whether all rows may.
    fn is_single(&self) -> bool;

    /// Appends the key of a record's partition. `row` is null unless the sink has a schema.
    fn put_key(&self, row: Cell<'_>, timestamp_ms: Option<i64>, key: &mut Vec<u8>) -> Result<(), String>;

    /// Returns the folder of a partition below the sink's: empty, or with a slash at its end.
    fn folder(&self, key: &[u8]) -> String;
}

/// Splits `FUNCTION(ARGUMENTS)`. Any other text is the name of a field.
pub fn call_of(text: &str) -> Option<(&str, &str)> {
    let (function, arguments) = text.strip_suffix(')')?.split_once('(')?;
    Some((function.trim(), arguments.trim()))
}

pub fn position_in(schema: Option<&RowType>, name: &str) -> Result<usize, String> {
    let schema = schema.ok_or("partitioning by a field requires \"schema\"")?;
    schema.position(name).ok_or_else(|| format!("the schema has no field {name:?}"))
}

/// The periods, each with how much of `2026-01-31-08` its folders lack.
const PERIODS: [(&str, &str); 4] = [("year", "-01-31-08"), ("month", "-31-08"), ("day", "-08"), ("hour", "")];

enum Level {
    Value(usize, Kind),
    /// Of a field, or else of the record's timestamp.
    Time(&'static str, Option<usize>),
}

/// The folders of a sink's rows. The key of a partition is its path, with a slash at its end.
pub struct Folders {
    /// Each with `NAME=`.
    levels: Vec<(Vec<u8>, Level)>,
    null: Vec<u8>,
}

impl Folders {
    pub fn parse(partition_by: &[String], schema: Option<&RowType>, null: &str) -> Result<Self, String> {
        if partition_by.len() > LEVELS_MAX {
            return Err(format!("it has more than {LEVELS_MAX} entries"));
        }
        let mut levels = Vec::new();
        for text in partition_by {
            let (name, level) = level_of(text, schema)?;
            if name.starts_with(['.', '_']) {
                return Err(format!(
                    "readers would skip the partition directories of {name:?} as hidden; rename the field"
                ));
            }
            let mut label = Vec::new();
            put_escaped(&mut label, name.as_bytes());
            label.push(b'=');
            let is_field = matches!(level, Level::Time(..)) && schema.is_some_and(|it| it.position(&name).is_some());
            if is_field || levels.iter().any(|(other, _)| *other == label) {
                return Err(format!(
                    "the partition directories of {text:?} would be named {name:?}, which conflicts with a field or \
                     another partition"
                ));
            }
            levels.push((label, level));
        }
        Ok(Self { levels, null: null.as_bytes().to_vec() })
    }

    /// Returns the positions of the fields whose values are in the path.
    pub fn fields(&self) -> Vec<usize> {
        self.levels
            .iter()
            .filter_map(|(_, level)| if let Level::Value(at, _) = level { Some(*at) } else { None })
            .collect()
    }
}

fn level_of(text: &str, schema: Option<&RowType>) -> Result<(String, Level), String> {
    let field = |name| position_in(schema, name).map(|at| (at, schema.map(|schema| &schema.fields()[at].of.kind)));
    let Some((function, name)) = call_of(text) else {
        return match field(text)? {
            (at, Some(kind)) if kind.is_scalar() => Ok((text.to_owned(), Level::Value(at, kind.clone()))),
            _ => Err(format!("{text:?} is an array, a map or a row")),
        };
    };
    let period = PERIODS.iter().find(|(known, _)| *known == function);
    let (_, period) = period.ok_or_else(|| format!("{function:?} is not year, month, day or hour"))?;
    if name.is_empty() {
        return Ok((function.to_owned(), Level::Time(period, None)));
    }
    match field(name)? {
        (at, Some(Kind::Date | Kind::Timestamp(_) | Kind::TimestampLtz(_))) => {
            Ok((format!("{name}_{function}"), Level::Time(period, Some(at))))
        }
        _ => Err(format!("{name:?} is not a date or a timestamp")),
    }
}

/// Spark would decode each escaped byte of UTF-8 as a character of its own.
fn is_plain(byte: u8) -> bool {
    !byte.is_ascii() || byte.is_ascii_alphanumeric() || b"-._".contains(&byte)
}

fn put_escaped(out: &mut Vec<u8>, text: &[u8]) {
    for &byte in text {
        // Writing to memory cannot fail.
        let _ = if is_plain(byte) { out.write_all(&[byte]) } else { write!(out, "%{byte:02X}") };
    }
}

fn put_period(out: &mut Vec<u8>, lacking: &str, seconds: i64) {
    let hour = (seconds.rem_euclid(DAY_SECONDS) / 3_600) as u8;
    put_date(out, seconds.div_euclid(DAY_SECONDS));
    out.extend([b'-', b'0' + hour / 10, b'0' + hour % 10]);
    out.truncate(out.len() - lacking.len());
}

impl Partitioner for Folders {
    fn is_single(&self) -> bool {
        self.levels.is_empty()
    }

    fn put_key(&self, row: Cell<'_>, timestamp_ms: Option<i64>, key: &mut Vec<u8>) -> Result<(), String> {
        for (label, level) in &self.levels {
            key.extend_from_slice(label);
            let start = key.len();
            let cell = match level {
                Level::Value(at, _) | Level::Time(_, Some(at)) => row.field(*at),
                Level::Time(_, None) => Cell::Instant(timestamp_ms.unwrap_or_else(now_ms).div_euclid(1_000), 0),
            };
            match (level, cell) {
                (Level::Time(period, _), Cell::Instant(seconds, _)) => put_period(key, period, seconds),
                (Level::Time(period, _), Cell::Integer(days)) => put_period(key, period, days * DAY_SECONDS),
                (Level::Value(_, kind), cell) => cell.put_text(kind, key),
                _ => {}
            }
            if cell == Cell::Null {
                key.extend_from_slice(&self.null);
            } else if key[start..] == self.null || key[start..] == *NULLS[0].as_bytes() {
                let value = String::from_utf8_lossy(&key[start..]);
                return Err(format!("readers would interpret the partition value {value} as null"));
            } else if key[start..].eq_ignore_ascii_case(b"null") || key[start..] == *NULLS[1].as_bytes() {
                // DuckDB takes the first for null and our source the second, unless it is escaped.
                key.splice(start..=start, format!("%{:02X}", key[start]).into_bytes());
            } else if !key[start..].iter().copied().all(is_plain) {
                let text = key.split_off(start);
                put_escaped(key, &text);
            }
            if label.len() + key.len() - start > NAME_BYTES_MAX {
                let label = String::from_utf8_lossy(label);
                return Err(format!("the partition directory name {label}… would exceed {NAME_BYTES_MAX} bytes"));
            }
            key.push(b'/');
        }
        Ok(())
    }

    fn folder(&self, key: &[u8]) -> String {
        String::from_utf8_lossy(key).into_owned()
    }
}

fn unescaped(text: &str) -> Option<String> {
    percent_encoding::percent_decode_str(text).decode_utf8().ok().map(Into::into)
}

/// Returns the escaped value of the innermost folder `NAME=VALUE` in a path.
fn escaped_value<'a>(path: &'a str, name: &str) -> Option<&'a str> {
    let named = |is_same: fn(&str, &str) -> bool| {
        let mut folders = path.rsplit('/').skip(1).filter_map(|folder| folder.split_once('='));
        folders.find(|(own, _)| unescaped(own).is_some_and(|own| is_same(&own, name)))
    };
    // Hive writes names in lower case.
    named(str::eq).or_else(|| named(str::eq_ignore_ascii_case)).map(|(_, value)| value)
}

/// The value that a path has for a column of unknown type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FolderValue {
    Null,
    /// `NULL`, which is DuckDB's null, but also a valid string.
    NullWord,
    Text(String),
}

/// Returns the value of a column that was not declared as a partition field, if the path has a folder for it.
pub fn folder_value(path: &str, name: &str, null: Option<&str>) -> Option<FolderValue> {
    let value = escaped_value(path, name)?;
    if value == "NULL" && null != Some(value) {
        return Some(FolderValue::NullWord);
    }
    if NULLS.contains(&value) || null == Some(value) {
        return Some(FolderValue::Null);
    }
    unescaped(value).map(FolderValue::Text)
}

/// The field that has a line of text, beside the fields of its partition.
pub const LINE_FIELD: &str = "@line";

/// The fields that all rows of a file get from its path.
#[derive(Clone, Default)]
pub struct Partition {
    /// One row, unless there are no such fields.
    pub row: Option<Chunk>,
    /// For each field: its name, its text, and `"NAME":VALUE`.
    members: Vec<(String, Vec<u8>, Vec<u8>)>,
}

impl Partition {
    /// Takes each field from the innermost folder with its name.
    pub fn of(path: &str, fields: Option<&RowType>, null: Option<&str>) -> Result<Self, ConnectorError> {
        let Some(fields) = fields else { return Ok(Self::default()) };
        let (mut row, mut members) = (Chunk::new(Arc::new(fields.clone())), Vec::new());
        for (field, column) in fields.fields().iter().zip(&mut row.rows.children) {
            let (kind, mut bytes, mut more) = (&field.of.kind, Vec::new(), Vec::new());
            let value = escaped_value(path, &field.name).map(|value| (value, unescaped(value)));
            let cell = match &value {
                Some((value, _)) if NULLS.contains(value) || null == Some(value) => Ok(Cell::Null),
                // DuckDB's null.
                Some(("NULL", _)) if !matches!(kind, Kind::String | Kind::Bytes) => Ok(Cell::Null),
                Some((_, Some(text))) => {
                    parse_text(kind, text, &mut bytes).or_else(|reason| match kind.is_temporal() {
                        true => {
                            convert_scalar(Cell::Bytes(text.as_bytes()), (&Kind::String, kind), Digits::Drop, &mut more)
                        }
                        false => Err(reason),
                    })
                }
                _ => Err("the path has no directory for this partition field".to_owned()),
            };
            cell.and_then(|cell| column.push_from(cell, kind, &field.of, Digits::Drop)).map_err(|reason| {
                ConnectorError::Service {
                    message: format!("the path \"{path}\" does not fit \"partitions\": {:?}: {reason}", field.name),
                    remedy: "correct \"partitions\" (SQL: PARTITIONED BY), or exclude the file from \"paths\" (SQL: \
                             'path')",
                }
            })?;
            let (mut text, mut member) = (Vec::new(), field.label.clone());
            match column.get(0) {
                Cell::Null => text.extend_from_slice(NULLS[0].as_bytes()),
                cell => cell.put_text(kind, &mut text),
            }
            column.get(0).put_json(kind, &mut member);
            members.push((field.name.clone(), text, member));
        }
        row.rows.end_row(true);
        Ok(Self { row: Some(row), members })
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub fn has(&self, name: &str) -> bool {
        self.members.iter().any(|(own, ..)| own == name)
    }

    /// Returns the values as fields of CSV. Null has Hive's name for it.
    pub fn texts(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.members.iter().map(|(_, text, _)| &text[..])
    }

    /// Adds the fields to the JSON object at the end of `json`, apart from those that it has.
    #[inline]
    pub fn add_to(&self, json: &mut Vec<u8>, has: impl Fn(&str) -> bool) {
        for (_, _, member) in self.members.iter().filter(|(name, ..)| !has(name)) {
            json.pop();
            json.extend((json.last() != Some(&b'{')).then_some(b','));
            json.extend_from_slice(member);
            json.push(b'}');
        }
    }

    pub fn bounds(&self, name: &str) -> Option<Bounds> {
        let row = self.row.as_ref()?;
        let (at, column) = row.schema.position(name).map(|at| (at, &row.rows.children[at]))?;
        Some(Bounds {
            kind: row.schema.fields()[at].of.kind.clone(),
            ends: column.clone(),
            has_nulls: column.is_null(0),
        })
    }
}
