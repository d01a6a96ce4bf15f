//! The columns of a CSV file, and which of them to read.

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvRecord, bad_field_count};

use crate::source::options::FileSourceOptions;

/// Maximum number of column names in an error.
const NAMES_SHOWN_MAX: usize = 50;

/// Which fields of each record become columns of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CsvLayout {
    /// Number of fields that every record must have.
    pub fields: usize,
    /// The fields to read, in the order of the row.
    pub wanted: Vec<usize>,
}

impl CsvLayout {
    /// Derives the layout from the first record of the file.
    pub fn of(path: &str, first: &CsvRecord<'_>, options: &FileSourceOptions) -> Result<Self, ConnectorError> {
        let fields = first.len();
        let refuse = |reason| ConnectorError::Header { path: path.to_owned(), reason };
        let has_return = |name: &[u8]| name.split(|byte| *byte == b'\r').skip(1).any(|rest| !rest.starts_with(b"\n"));
        if options.header() && (0..fields).any(|at| has_return(first.field(at))) {
            return Err(refuse(
                "some lines end with carriage returns and others with line feeds; use one kind of line ending"
                    .to_owned(),
            ));
        }
        let wanted = match &options.columns {
            None => (0..fields).collect(),
            Some(columns) if options.header() => {
                let names: Vec<&[u8]> = (0..fields).map(|at| first.field(at)).collect();
                let is_title = !columns.iter().any(|column| find(&names, column).is_ok());
                let hint = if is_title {
                    "; if the header is not the first line, set \"skip-lines\" (SQL: 'csv.skip-lines')"
                } else {
                    ""
                };
                find_all(&names, columns).map_err(|reason| refuse(reason + hint))?
            }
            Some(columns) if columns.len() == fields => (0..fields).collect(),
            Some(columns) => {
                let count = columns.len();
                return Err(refuse(format!("its first record has {fields} fields, but \"columns\" names {count}")));
            }
        };
        Ok(Self { fields, wanted })
    }

    /// Returns the error for a record whose number of fields differs from the others.
    pub fn mismatch(&self, path: &str, record: &CsvRecord<'_>) -> ConnectorError {
        let found = format!("{} fields instead of the {}", record.len(), self.fields);
        ConnectorError::malformed(path, bad_field_count(record.position, &found))
    }
}

/// Returns the indices of columns. Two columns that differ in letter case must not both mean the same field.
fn find_all(names: &[&[u8]], columns: &[String]) -> Result<Vec<usize>, String> {
    let wanted: Vec<usize> = columns.iter().map(|column| find(names, column)).collect::<Result<_, _>>()?;
    let mut meant: Vec<Option<&str>> = vec![None; names.len()];
    for (&at, column) in wanted.iter().zip(columns) {
        if let Some(other) = meant[at].replace(column).filter(|other| other.trim_ascii() != column.trim_ascii()) {
            return Err(format!("it has only one of the columns \"{other}\" and \"{column}\"; {}", shown(names)));
        }
    }
    Ok(wanted)
}

/// Returns the index of a column. Unless a name matches exactly, blanks around it are ignored, and then letter case.
fn find(names: &[&[u8]], column: &str) -> Result<usize, String> {
    let places = |is_it: &dyn Fn(&[u8]) -> bool| -> Vec<usize> {
        names.iter().enumerate().filter(|(_, name)| is_it(name)).map(|(at, _)| at).collect()
    };
    let mut found = places(&|name| name == column.as_bytes());
    if found.is_empty() {
        found = places(&|name| name.trim_ascii() == column.as_bytes());
    }
    if found.is_empty() {
        let lower = column.to_lowercase();
        found = places(&|name| String::from_utf8_lossy(name.trim_ascii()).to_lowercase() == lower);
    }
    match found[..] {
        [at] => Ok(at),
        [] => Err(format!("it has no column \"{column}\"; {}", shown(names))),
        _ => Err(format!("it has several columns \"{column}\"; {}", shown(names))),
    }
}

/// Lists the names of a header for an error, quoted so that blanks and strange characters are visible.
fn shown(names: &[&[u8]]) -> String {
    let quoted = |name: &&[u8]| format!("{:?}", String::from_utf8_lossy(name));
    let mut shown: Vec<_> = names.iter().take(NAMES_SHOWN_MAX).map(quoted).collect();
    if shown.len() < names.len() {
        shown.push(format!("… ({} columns)", names.len()));
    }
    let other = [';', '\t', '|', ','].into_iter().find(|other| names.len() == 1 && names[0].contains(&(*other as u8)));
    let hint = other.map_or_else(String::new, |other| {
        format!(" (should \"delimiter\" be {:?}? In SQL it is 'csv.field-delimiter')", other.to_string())
    });
    format!("its columns are {}{hint}", shown.join(", "))
}
