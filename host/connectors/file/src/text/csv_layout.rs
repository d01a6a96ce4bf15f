//! The columns of a CSV file, and which of them to read.

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvRecord, NULL_FIELD, bad_field_count};

use crate::partition::{FolderValue, HIVE_NULL, folder_value};
use crate::source::options::FileSourceOptions;

/// Maximum number of column names in an error.
const NAMES_SHOWN_MAX: usize = 50;

/// The delimiters that spreadsheets and databases export.
pub const DELIMITERS: [u8; 4] = *b",;\t|";

/// Precedes a value from the path if fields get types, because the file's notation and null literal do not apply to it.
/// It is not UTF-8, so no text begins with it. SQL's CSV decoder has the same constant.
pub const PATH_MARK: &[u8] = b"\xfe";

/// Where the values of a column come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CsvColumn {
    Field(usize),
    /// The field that every row gets from the path.
    Folder(Vec<u8>),
}

/// Returns the field for a column, if the path has a directory for it.
fn path_field(path: &str, name: &str, options: &FileSourceOptions) -> Option<Vec<u8>> {
    let has_types = options.table || options.schema.is_some();
    let mark = if has_types { PATH_MARK } else { &[] };
    Some(match folder_value(path, name, options.partition_null.as_deref())? {
        FolderValue::Null if has_types => NULL_FIELD.to_vec(),
        FolderValue::Null => HIVE_NULL.into(),
        FolderValue::NullWord => [mark, b"NULL"].concat(),
        FolderValue::Text(text) => [mark, text.as_bytes()].concat(),
    })
}

/// Which fields of each record become columns of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CsvLayout {
    /// Number of fields that every record must have.
    pub fields: usize,
    /// The columns, in the order of the row.
    pub wanted: Vec<CsvColumn>,
    pub delimiter: u8,
    /// Whether the header has a space after each delimiter.
    pub is_padded: bool,
    /// Whether a field was taken for a column of the path only by its position, and has another value.
    pub contradicts_path: bool,
}

impl CsvLayout {
    /// Returns the layout that reads all fields in their own order.
    pub fn all(fields: usize, delimiter: u8) -> Self {
        Self {
            fields,
            wanted: (0..fields).map(CsvColumn::Field).collect(),
            delimiter,
            is_padded: false,
            contradicts_path: false,
        }
    }

    /// Returns the layout of a file that has the declared columns in order, except for those that its path names.
    pub fn around_path_columns(path: &str, options: &FileSourceOptions) -> Self {
        let mut layout = Self::all(0, options.syntax().delimiter);
        for name in options.columns.iter().flatten() {
            if let Some(value) = path_field(path, name, options) {
                layout.wanted.push(CsvColumn::Folder(value));
            } else {
                layout.wanted.push(CsvColumn::Field(layout.fields));
                layout.fields += 1;
            }
        }
        layout
    }

    /// Derives the layout from the header, or else from the first record of the file.
    pub fn of(
        path: &str,
        first: &CsvRecord<'_>,
        delimiter: u8,
        options: &FileSourceOptions,
    ) -> Result<Self, ConnectorError> {
        let fields = first.len();
        let names: Vec<&[u8]> = (0..fields).map(|at| first.field(at)).collect();
        let refuse = |reason| ConnectorError::Header { path: path.to_owned(), reason };
        let has_return = |name: &&[u8]| name.split(|byte| *byte == b'\r').skip(1).any(|rest| !rest.starts_with(b"\n"));
        if options.header() && names.iter().any(has_return) {
            return Err(refuse(
                "some lines end with carriage returns and others with line feeds; use one kind of line ending"
                    .to_owned(),
            ));
        }

        let mut layout = Self::all(fields, delimiter);
        layout.is_padded = options.header() && fields > 1 && names[1..].iter().all(|name| name.starts_with(b" "));
        let Some(columns) = &options.columns else { return Ok(layout) };

        if options.matches_names() {
            let is_title = !columns.iter().any(|column| matches!(find(&names, column), Ok(Some(_))));
            let hint = if is_title {
                "; if the header is not the first line, set \"skip-lines\" (SQL: 'csv.skip-lines')"
            } else {
                ""
            };
            let in_path = |column: &str| path_field(path, column, options);
            layout.wanted = find_all(&names, columns, in_path).map_err(|reason| refuse(reason + hint))?;
        } else if columns.len() != fields {
            let with_path = Self::around_path_columns(path, options);
            // A table compares each record with its columns itself.
            if with_path.fields == fields {
                layout.wanted = with_path.wanted;
            } else if !options.table {
                let count = columns.len();
                return Err(refuse(format!("its first record has {fields} fields, but \"columns\" names {count}")));
            }
        }
        Ok(layout)
    }

    /// Returns whether a record that has all columns differs from the values of the path.
    pub fn differs_from_path(&self, record: &CsvRecord<'_>) -> bool {
        self.wanted.iter().enumerate().any(|(at, column)| match column {
            CsvColumn::Folder(field) => field.strip_prefix(PATH_MARK).is_some_and(|text| text != record.field(at)),
            CsvColumn::Field(_) => false,
        })
    }

    /// Returns whether a line would have the right number of fields if its quotes were ordinary text.
    pub fn fits(&self, line: &[u8]) -> bool {
        memchr::memchr_iter(self.delimiter, line).count() + 1 == self.fields
    }

    /// Fails for a record with an unexpected number of fields, unless Flink would read it into a table.
    pub fn check_field_count(
        &self,
        path: &str,
        record: &CsvRecord<'_>,
        options: &FileSourceOptions,
    ) -> Result<(), ConnectorError> {
        let (found, expected) = (record.len(), self.fields);
        let reason = if options.table && !options.header() {
            let ends_with_delimiter = found == expected + 1 && record.field(expected).is_empty();
            if ends_with_delimiter || found < expected && options.skips_undecodable() {
                return Ok(());
            }
            format!("it has {found} fields, but the table has {expected}")
        } else {
            format!("it has {found} fields instead of the {expected} expected from the first record of the file")
        };
        Err(ConnectorError::malformed(path, bad_field_count(record.position, reason)))
    }
}

/// Finds each column in the header, or else in the path. Two columns that differ in letter case must not both mean the
/// same field.
fn find_all(
    names: &[&[u8]],
    columns: &[String],
    in_path: impl Fn(&str) -> Option<Vec<u8>>,
) -> Result<Vec<CsvColumn>, String> {
    let mut wanted = Vec::new();
    let mut meant: Vec<Option<&str>> = vec![None; names.len()];

    for column in columns {
        let Some(at) = find(names, column)? else {
            let value = in_path(column).ok_or_else(|| format!("it has no column \"{column}\"; {}", shown(names)))?;
            wanted.push(CsvColumn::Folder(value));
            continue;
        };
        if let Some(other) = meant[at].replace(column).filter(|other| other.trim_ascii() != column.trim_ascii()) {
            return Err(format!("it has only one of the columns \"{other}\" and \"{column}\"; {}", shown(names)));
        }
        wanted.push(CsvColumn::Field(at));
    }
    Ok(wanted)
}

/// Returns the index of a column. Unless a name matches exactly, blanks around it are ignored, and then letter case.
fn find(names: &[&[u8]], column: &str) -> Result<Option<usize>, String> {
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
        [at] => Ok(Some(at)),
        [] => Ok(None),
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
    let other = DELIMITERS.into_iter().find(|other| names.len() == 1 && names[0].contains(other)).map(char::from);
    let hint = other.map_or_else(String::new, |other| {
        format!(" (should \"delimiter\" be {:?}? In SQL it is 'csv.field-delimiter')", other.to_string())
    });
    format!("its columns are {}{hint}", shown.join(", "))
}
