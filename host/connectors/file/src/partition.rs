//! Partitions as Hive has them: folders `NAME=VALUE`, in which all but letters, digits and `-._` is escaped as in a URL.

use std::io::Write;

use millrace_connector_api::{ConnectorError, now_ms};
use millrace_formats::typed::{Cell, Kind, Row, RowType, SECONDS_PER_DAY, put_date, split_instant};

use crate::sink::Partitioner;

/// The value of the folder for null.
const NULL: &str = "__HIVE_DEFAULT_PARTITION__";

/// Maximum length of a folder's name, in bytes: that of local file systems.
const NAME_BYTES_MAX: usize = 255;

const LEVELS_MAX: usize = 16;

/// Splits `FUNCTION(ARGUMENTS)`. Any other text is the name of a field.
pub fn call_of(text: &str) -> Option<(&str, &str)> {
    let (function, arguments) = text.strip_suffix(')')?.split_once('(')?;
    Some((function.trim(), arguments.trim()))
}

pub fn position_in(schema: Option<&RowType>, name: &str) -> Result<usize, String> {
    let schema = schema.ok_or("a partition by a field needs \"schema\"")?;
    schema.position(name).ok_or_else(|| format!("the schema has no field {name:?}"))
}

#[derive(Clone, Copy)]
enum Period {
    Year,
    Month,
    Day,
    Hour,
}

enum Level {
    Value(usize, Kind),
    /// Of a field, or else of the record's timestamp.
    Time(Period, Option<usize>),
}

/// The folders of a sink's rows. The key of a partition is its path, with a slash at its end.
pub struct Folders {
    /// Each with `NAME=`.
    levels: Vec<(Vec<u8>, Level)>,
}

impl Folders {
    pub fn parse(partition_by: &[String], schema: Option<&RowType>) -> Result<Self, String> {
        if partition_by.len() > LEVELS_MAX {
            return Err(format!("it has more than {LEVELS_MAX} entries"));
        }
        let mut levels = Vec::new();
        for text in partition_by {
            let (name, level) = level_of(text, schema)?;
            if name.starts_with(['.', '_']) {
                return Err(format!("readers would skip the folders of {name:?}: rename the field"));
            }
            let mut label = Vec::new();
            put_escaped(&mut label, name.as_bytes());
            label.push(b'=');
            let is_field = matches!(level, Level::Time(..)) && schema.is_some_and(|it| it.position(&name).is_some());
            if is_field || levels.iter().any(|(other, _)| *other == label) {
                return Err(format!(
                    "the folders of {text:?} would be named {name:?}, as a field or other folders are"
                ));
            }
            levels.push((label, level));
        }
        Ok(Self { levels })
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
    let period = match function {
        "year" => Period::Year,
        "month" => Period::Month,
        "day" => Period::Day,
        "hour" => Period::Hour,
        _ => return Err(format!("{function:?} is not year, month, day or hour")),
    };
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

fn put_period(out: &mut Vec<u8>, period: Period, seconds: i64) {
    let days = seconds.div_euclid(SECONDS_PER_DAY);
    put_date(out, days);
    match period {
        Period::Year => out.truncate(out.len() - "-01-31".len()),
        Period::Month => out.truncate(out.len() - "-31".len()),
        Period::Day => {}
        Period::Hour => {
            let hour = (seconds.rem_euclid(SECONDS_PER_DAY) / 3_600) as u8;
            out.extend([b'-', b'0' + hour / 10, b'0' + hour % 10]);
        }
    }
}

impl Partitioner for Folders {
    fn put_key(&self, row: &Row, timestamp_ms: Option<i64>, key: &mut Vec<u8>) -> Result<(), String> {
        for (label, level) in &self.levels {
            key.extend_from_slice(label);
            let start = key.len();
            let cell = match level {
                Level::Value(at, _) | Level::Time(_, Some(at)) => row.fields()[*at],
                Level::Time(_, None) => Cell::Instant(split_instant(timestamp_ms.unwrap_or_else(now_ms), 3).0, 0),
            };
            match (level, cell) {
                (Level::Time(period, _), Cell::Instant(seconds, _)) => put_period(key, *period, seconds),
                (Level::Time(period, _), Cell::Integer(days)) => put_period(key, *period, days * SECONDS_PER_DAY),
                (Level::Value(_, kind), cell) => row.put_text(kind, cell, key),
                _ => {}
            }
            if cell == Cell::Null {
                key.extend_from_slice(NULL.as_bytes());
            } else if key[start..] == *NULL.as_bytes() {
                return Err(format!("readers would take the partition {NULL} for null"));
            } else if key[start..].eq_ignore_ascii_case(b"null") {
                // DuckDB takes this word for null, unless it is escaped.
                key.splice(start..=start, format!("%{:02X}", key[start]).into_bytes());
            } else if !key[start..].iter().copied().all(is_plain) {
                let text = key.split_off(start);
                put_escaped(key, &text);
            }
            if label.len() + key.len() - start > NAME_BYTES_MAX {
                let label = String::from_utf8_lossy(label);
                return Err(format!("the name of its folder {label}… would have more than {NAME_BYTES_MAX} bytes"));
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
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    while let Some((&first, after)) = rest.split_first() {
        let escaped = after.first_chunk().filter(|_| first == b'%').and_then(|[a, b]| Some(digit(a)? << 4 | digit(b)?));
        bytes.push(escaped.map_or(first, |byte| byte as u8));
        rest = &after[if escaped.is_some() { 2 } else { 0 }..];
    }
    String::from_utf8(bytes).ok()
}

/// The field that has a line of text, beside the fields of its partition.
pub const LINE_FIELD: &str = "@line";

/// Returns the name and `"NAME":VALUE` of each of these fields, from the innermost folder with its name.
pub fn constants_of(path: &str, fields: &RowType) -> Result<Vec<(String, Vec<u8>)>, ConnectorError> {
    let mut row = Row::default();
    let constants = fields.fields().iter().map(|field| {
        let mut folders = path.rsplit('/').skip(1).filter_map(|folder| folder.split_once('='));
        let found = folders.find(|(name, _)| unescaped(name).as_ref() == Some(&field.name));
        let cell = match found.and_then(|(_, value)| unescaped(value)) {
            Some(text) if text == NULL && field.of.is_nullable => Ok(Cell::Null),
            Some(text) if text == NULL => Err("it is null, but its type is NOT NULL".to_owned()),
            Some(text) => row.parse_text(&field.of.kind, &text),
            None => Err("no folder has its value".to_owned()),
        };
        let mut member = field.label.clone();
        row.put_json(&field.of.kind, cell.map_err(|reason| format!("{:?}: {reason}", field.name))?, &mut member);
        Ok((field.name.clone(), member))
    });
    constants.collect::<Result<_, String>>().map_err(|reason| ConnectorError::Service {
        message: format!("the path \"{path}\" does not fit \"partitions\": {reason}"),
        remedy: "correct \"partitions\", or leave the file out of \"paths\"",
    })
}
