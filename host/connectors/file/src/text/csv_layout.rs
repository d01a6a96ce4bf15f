//! The columns of a CSV file, and which of them to read.

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvRecord, NULL_FIELD, PATH_MARK, Uneven};
use millrace_formats::sample::column_names;

use crate::partition::{FolderValue, HIVE_NULL, folder_value};
use crate::source::options::FileSourceOptions;

/// Maximum number of column names in an error, or in the warnings about one file.
const NAMES_SHOWN_MAX: usize = 50;

const NO_NAME_HINT: &str = "if the header is not the first line, set \"skip-lines\" (SQL: 'csv.skip-lines'); if it has \
                            other names, set \"by-position\" (SQL: 'csv.ignore-first-line' instead of 'csv.header')";

/// The delimiters that spreadsheets and databases export.
pub const DELIMITERS: [u8; 4] = *b",;\t|";

/// Where the values of a column come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CsvColumn {
    Field(usize),
    /// The field that every row gets from the path.
    Folder(Vec<u8>),
    /// Neither the header nor the path has the column of this name.
    Missing(String),
}

/// Returns the field for a column, if the path has a directory for it.
fn path_field(path: &str, name: &str, options: &FileSourceOptions) -> Option<Vec<u8>> {
    let has_types = options.has_types();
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
    /// Number of skipped lines above the header that have several values.
    pub rows_above: u64,
    /// The names in the header that an inferred table has no column for.
    pub new_columns: Vec<String>,
    /// If a column is missing, the text for an error that lists the names in the header.
    shown_names: String,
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
            rows_above: 0,
            new_columns: Vec::new(),
            shown_names: String::new(),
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

    /// Derives the layout from the header, or else from the first record of the file. A header may lack some columns.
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
            let in_path = |column: &str| path_field(path, column, options);
            let generated = column_names(&names);
            layout.wanted =
                find_all(&with_generated_names(&names, &generated, columns), columns, in_path).map_err(refuse)?;
            if options.inferred {
                layout.new_columns = layout.unread_names(&names, in_path);
            }
            let Some(missing) = layout.missing().next().map(str::to_owned) else { return Ok(layout) };

            if !layout.wanted.iter().any(|column| matches!(column, CsvColumn::Field(_))) {
                return Err(refuse(format!("it has no column \"{missing}\"; {}; {NO_NAME_HINT}", shown(&names))));
            }
            layout.shown_names = shown(&names);
        } else if columns.len() != fields {
            let with_path = Self::around_path_columns(path, options);
            // A table compares each record with its columns itself.
            if with_path.fields == fields {
                layout.wanted = with_path.wanted;
            } else if !options.table
                && let Some(uneven) = Uneven::of(fields, columns.len(), |at| first.field(at))
            {
                let count = columns.len();
                if !options.widths().allow(uneven) {
                    let (purpose, option, value) = uneven.remedy();
                    return Err(refuse(format!(
                        "its first record has {fields} fields, but \"columns\" names {count}; {purpose}, {}",
                        setting(option, value)
                    )));
                }
                layout = Self::all(count, delimiter);
            }
        }
        Ok(layout)
    }

    /// Returns the names in a header whose values neither the fields nor the path supply.
    fn unread_names(&self, names: &[&[u8]], in_path: impl Fn(&str) -> Option<Vec<u8>>) -> Vec<String> {
        let mut is_read = vec![false; names.len()];
        for column in &self.wanted {
            if let CsvColumn::Field(at) = column {
                is_read[*at] = true;
            }
        }

        let unread = names.iter().zip(is_read).filter(|(_, is_read)| !is_read);
        let unread = unread.map(|(name, _)| String::from_utf8_lossy(name.trim_ascii()).into_owned());
        // A trailing delimiter adds an empty name.
        unread.filter(|name| !name.is_empty() && in_path(name).is_none()).take(NAMES_SHOWN_MAX).collect()
    }

    /// Returns whether a record that has all columns differs from the values of the path.
    pub fn differs_from_path(&self, record: &CsvRecord<'_>) -> bool {
        self.wanted.iter().enumerate().any(|(at, column)| match column {
            CsvColumn::Folder(field) => field.strip_prefix(PATH_MARK).is_some_and(|text| text != record.field(at)),
            CsvColumn::Field(_) | CsvColumn::Missing(_) => false,
        })
    }

    /// Returns whether a line would have the right number of fields if its quotes were ordinary text.
    pub fn fits(&self, line: &[u8]) -> bool {
        memchr::memchr_iter(self.delimiter, line).count() + 1 == self.fields
    }

    /// Returns the declared columns that the file lacks.
    pub fn missing(&self) -> impl Iterator<Item = &str> {
        self.wanted.iter().filter_map(|column| match column {
            CsvColumn::Missing(name) => Some(name.as_str()),
            CsvColumn::Field(_) | CsvColumn::Folder(_) => None,
        })
    }

    pub fn has_most_columns(&self) -> bool {
        self.missing().count() * 2 < self.wanted.len()
    }

    /// Fails if the file lacks a column, unless the options allow that.
    pub fn check_missing(&self, path: &str, options: &FileSourceOptions) -> Result<(), ConnectorError> {
        let Some(column) = self.missing().next().filter(|_| !options.allows_missing_columns()) else { return Ok(()) };

        let reason = format!(
            "it has no column \"{column}\"; {}; if the name is right and only some files have the column, {}",
            self.shown_names,
            setting("missing-columns", "null")
        );
        Err(ConnectorError::Header { path: path.to_owned(), reason })
    }
}

/// Returns the setting of a delimiter in SQL.
pub fn sql_delimiter(delimiter: char) -> String {
    format!("'csv.field-delimiter' = '{}'", delimiter.escape_default())
}

/// Returns the advice to set an option, for both SQL and the SDKs.
pub fn setting(option: &str, value: &str) -> String {
    format!("set \"{option}\" to {value:?} (SQL: 'csv.{option}' = '{}')", value.replace('\'', "''"))
}

/// Gives an empty or repeated name of a header the one that inference generates for it, if a column has that name.
fn with_generated_names<'a>(names: &[&'a [u8]], generated: &'a [String], columns: &[String]) -> Vec<&'a [u8]> {
    let mut names = names.to_vec();
    for (name, generated) in names.iter_mut().zip(generated) {
        if name.trim_ascii() != generated.as_bytes() && columns.contains(generated) {
            *name = generated.as_bytes();
        }
    }
    names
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
            wanted.push(in_path(column).map_or_else(|| CsvColumn::Missing(column.clone()), CsvColumn::Folder));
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
        format!(" (should \"delimiter\" be {:?}? In SQL, set {})", other.to_string(), sql_delimiter(other))
    });
    format!("its columns are {}{hint}", shown.join(", "))
}
