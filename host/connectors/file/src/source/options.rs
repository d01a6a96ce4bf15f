//! The options of the `file` source.

use std::sync::Arc;

use encoding_rs::Encoding;
use millrace_connector_api::ConnectorError;
use millrace_connector_api::options::{ByteSize, Span, first_fault, parse_options};
use millrace_formats::csv::{CsvParser, DELIMITER, ExtraFields, ShortRows, Syntax, Widths, delimiter};
use millrace_formats::notation::OptionValues;
use millrace_formats::typed::{FIELDS_MAX, RowType};
use millrace_graph::Format;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::file_system::listing::Need;
use crate::file_system::s3_options::{S3_SCHEME, S3Options, check_options, with_s3_scheme};
use crate::format::filter::Filter;
use crate::text::compression::Codec;
use crate::text::csv_values::CsvValues;

/// Maximum number of paths of one source.
const PATHS_MAX: usize = 10_000;

/// Format of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FileFormat {
    /// each line is a record, including empty ones
    #[default]
    Lines,
    /// RFC 4180
    Csv,
    /// each line is a JSON value
    JsonLines,
    /// JSON Lines, pretty-printed values, or an array of records
    Json,
    /// Apache Parquet, as typed rows
    Parquet,
    /// Avro container files, as typed rows
    Avro,
}

impl FileFormat {
    pub fn is_text(self) -> bool {
        !matches!(self, Self::Parquet | Self::Avro)
    }

    pub fn is_json(self) -> bool {
        matches!(self, Self::JsonLines | Self::Json)
    }
}

/// Compression of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Compression {
    /// detect the codec from the file extension: `.gz`, `.gzip`, `.zst` or `.zstd`
    #[default]
    Auto,
    /// none
    None,
    /// all files are gzip
    Gzip,
    /// all files are Zstandard
    Zstd,
}

/// What to do about a lost file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LostFiles {
    /// fail the job
    Fail,
    /// log the file's name and continue
    Skip,
}

/// What to do about a malformed record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Undecodable {
    /// fail the job
    #[default]
    Fail,
    /// count the record and continue
    Skip,
}

/// What to do about a CSV header that lacks a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum MissingColumns {
    /// fail the job
    #[default]
    Fail,
    /// read them as null, or as empty without `schema`, and count the file
    Null,
}

/// Reads local files and S3 objects. By default, the source reads the files that exist when the job starts, up to their
/// length at that time, and then finishes. See the [reference](../reference/files.md) for S3, Parquet, Avro and
/// partitioning.
///
/// Lines end with LF or CRLF, or with CR in a file that contains no LF. Large text files are split among subtasks if
/// they are uncompressed UTF-8 with one record on each line. See [text formats](../reference/files.md#text-formats) for
/// CSV, JSON and encodings.
///
/// When `follow` is enabled, other programs may append to a file while the job reads it. Without `monitor-interval`,
/// the job ignores the appended data, except for the rest of an unfinished last line. If a file is replaced, truncated
/// or otherwise modified, `lost-files` decides what happens.
///
/// With `monitor-interval`, the source is unbounded: it also reads new files and data appended to followed files. It
/// supports log rotation by renaming or copying, including compression of rotated files. See
/// [followed files](../reference/files.md#followed-files) for details.
///
/// A quote inside a quoted CSV field must be doubled. An undoubled quote is kept as text if it clearly does not end the
/// field, like the middle one in `"5" pipe"`. Ambiguous records are rejected.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FileSourceOptions {
    /// Files, directories and globs, local or `s3://BUCKET/KEY`. Directory listings and wildcards skip names that begin
    /// with `.` or `_`.
    pub paths: Vec<String>,
    /// Format of the files.
    #[serde(default)]
    pub format: FileFormat,
    /// CSV and Parquet: the columns to read. CSV columns are emitted in this order, and may differ in case from the
    /// header; by default, all columns are read in each file's own order. For CSV without a header, list every column.
    /// For `json`: the fields that the job uses, so that it can warn about one that no record has. A CSV or JSON column
    /// that a file lacks is taken from a `NAME=VALUE` directory in its path.
    pub columns: Option<Vec<String>>,
    /// Alternative to `columns` that also declares types, so that records are typed rows. Parquet and Avro values are
    /// converted to the declared types, and a column missing from a file is taken from its path or read as null.
    pub schema: Option<RowType>,
    /// CSV with `schema`: the text that represents null. An empty field is also null, unless its type is
    /// `STRING`. With `escape`, a field equal to this text, such as `\N`, is not unescaped.
    pub null_literal: Option<String>,
    /// CSV with `schema`: whether an empty `STRING` field is null.
    #[serde(default)]
    empty_string_as_null: bool,
    /// CSV with `schema`: the [formats](../sql/values.md#date-and-time-formats) of dates, separated by `;`.
    date_format: Option<String>,
    /// CSV with `schema`: the formats of times of day.
    time_format: Option<String>,
    /// CSV with `schema`: the formats of whole timestamps.
    timestamp_format: Option<String>,
    /// CSV with `schema`: the zone of a `TIMESTAMP_LTZ` value that has none, such as `UTC` or `Europe/Berlin`.
    time_zone: Option<String>,
    /// CSV with `schema`: `.` or `,`.
    decimal_separator: Option<String>,
    /// CSV with `schema`: a comma, point, space, apostrophe or underscore.
    thousands_separator: Option<String>,
    /// CSV with `schema`: texts to ignore before or after a number, such as `$;kg`.
    number_units: Option<String>,
    /// CSV with `schema`: texts that represent null in columns other than strings, such as `NA;-`.
    null_values: Option<String>,
    /// CSV with `schema`: `words` also reads `yes`, `1` and the like. `only-true` reads all but `true` as false.
    boolean_format: Option<String>,
    /// CSV with `schema`: the nine options above for single columns, as in `{ "paid.date-format" = "d/M/yy" }`.
    fields: Option<OptionValues>,
    /// Converts CSV to the `schema` as the options above say.
    #[serde(skip)]
    pub csv_values: Option<Arc<CsvValues>>,
    /// Partition fields to add to each row, taken from the `NAME=VALUE` directories in the file's path. With the format
    /// `lines`, each record becomes a JSON object with the line in `@line`.
    pub partitions: Option<RowType>,
    /// A partition value that represents null, in addition to the Hive and Flink defaults.
    pub partition_null: Option<String>,
    /// A predicate on the fields of `partitions` and `schema`. The source skips partitions and row groups that cannot
    /// contain a matching row.
    pub filter: Option<Filter>,
    /// Whether records may be [columnar chunks](typed-rows.md#columns) of many rows. Requires `schema`. The stream's
    /// format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// JSON: whether to skip validation, for use when the downstream operator validates each record itself. With the
    /// format `json` and `partitions`, the record's text is then in `@line`.
    #[serde(default)]
    pub unchecked: bool,
    /// Format `json`: whether the records are Debezium events, whose rows contain the `columns`.
    #[serde(default)]
    pub change_events: bool,
    /// Text formats: what to do about a malformed record.
    #[serde(default)]
    undecodable: Undecodable,
    /// Text formats: the encoding of files without a byte order mark, such as `windows-1252` or `Shift_JIS`.
    #[schemars(extend("default" = "UTF-8"))]
    charset: Option<String>,
    /// Format `lines`: whether to replace invalid bytes with U+FFFD where they would fail the job.
    #[serde(default)]
    pub replace_invalid: bool,
    /// Whether files may grow and be rotated, as logs do. If `false`, files are treated as immutable. Defaults to
    /// `true` for local text files without `partitions`.
    follow: Option<bool>,
    /// CSV: the field delimiter, one ASCII character. If it is not set, a header that contains the `columns` may also
    /// use semicolons, tabs or `|`.
    #[schemars(extend("default" = char::from(DELIMITER)))]
    pub delimiter: Option<String>,
    /// CSV: the quote character (ASCII), or an empty string to disable quoting.
    #[schemars(extend("default" = "\""))]
    quote: Option<String>,
    /// CSV: the escape character (ASCII). The character after it is read literally, except that `0`, `n`, `r` and `t`
    /// stand for control characters.
    escape: Option<char>,
    /// CSV: whether to skip lines that begin with `#`.
    #[serde(default)]
    comments: bool,
    /// CSV: whether the first record contains the column names.
    #[schemars(extend("default" = HEADER))]
    header: Option<bool>,
    /// CSV: whether quoted fields may contain line breaks. Format `json`: whether records may span or share lines,
    /// which by default is detected from each file's first record.
    #[schemars(extend("default" = MULTILINE))]
    pub multiline: Option<bool>,
    /// CSV: the number of lines to skip at the top of each file, such as a title.
    #[serde(default)]
    pub skip_lines: u16,
    /// CSV with a header: the number of lines to skip below it, such as a row of units.
    #[serde(default)]
    pub skip_lines_after_header: u16,
    /// CSV: skips the lines that begin with this text, such as `Total,`.
    pub skip_prefix: Option<String>,
    /// CSV: whether to remove the spaces around each field. If it is not set, the job keeps them, and warns if a header
    /// has a space after each delimiter.
    pub trim_spaces: Option<bool>,
    /// CSV: whether `columns` are matched by position even if there is a header.
    #[serde(default)]
    by_position: bool,
    /// CSV, set by SQL: whether `columns` are those of a table. Null is then the byte 0xFF, and records without a header
    /// follow Flink's rules for a trailing delimiter and for missing fields.
    #[serde(default)]
    pub table: bool,
    /// CSV, set by SQL: whether `columns` were inferred. The job then warns if a header has further ones.
    #[serde(default)]
    pub inferred: bool,
    /// CSV: whether to skip lines that contain only delimiters, which is how spreadsheets save empty rows. Such lines
    /// are kept in files named `part-…`, because sinks write a row of nulls that way.
    #[serde(default)]
    pub skip_empty_rows: bool,
    /// CSV: what to do about a record with too few fields.
    #[serde(default)]
    short_rows: ShortRows,
    /// CSV: what to do about a record with too many fields.
    #[serde(default)]
    extra_fields: ExtraFields,
    /// CSV: what to do about a file whose header lacks some of the columns.
    #[serde(default)]
    missing_columns: MissingColumns,
    /// Whether to treat a directory or glob with no files as empty input instead of an error. Empty input is always
    /// allowed with `monitor-interval`.
    #[serde(default)]
    pub may_be_empty: bool,
    /// Compression of the files.
    #[serde(default)]
    pub compression: Compression,
    /// How often to check for new files and appended lines. By default, the source does not monitor its paths.
    pub monitor_interval: Option<Span>,
    /// With `monitor-interval`: how long a file must be idle before the source reads a last line that has no line
    /// ending. By default, that line is read only when the job stops with `--drain`. For files that are
    /// [usually delivered whole](../reference/files.md#incomplete-lines), the default is 5 s.
    pub last_line_timeout: Option<Span>,
    /// What to do if a file is removed or rewritten before the job has read it. Defaults to `skip` with
    /// `monitor-interval`, and to `fail` otherwise.
    pub lost_files: Option<LostFiles>,
    /// Maximum size of a split, the part of a file that one subtask reads at a time. Splits may be smaller to keep all
    /// subtasks busy.
    #[serde(default = "ByteSize::mebibytes::<64>")]
    pub split_size: ByteSize,
    /// Endpoint and credentials for `s3://` paths.
    pub s3: Option<S3Options>,
}

const HEADER: bool = true;
const MULTILINE: bool = false;

impl FileSourceOptions {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let mut options: Self = parse_options("source", "file", text)?;
        options.paths = options.paths.iter().map(|path| with_s3_scheme(path)).collect();
        let invalid = |reason| ConnectorError::Options { kind: "source", connector: "file", reason };
        options.check().map_err(invalid)?;
        options.csv_values = options.build_csv_values().map_err(invalid)?.map(Arc::new);
        if let (Some(schema), FileFormat::Csv) = (&options.schema, options.format) {
            options.columns = Some(schema.fields().iter().map(|field| field.name.clone()).collect());
        }
        Ok(options)
    }

    fn build_csv_values(&self) -> Result<Option<CsvValues>, String> {
        let notation = [
            ("date-format", &self.date_format),
            ("time-format", &self.time_format),
            ("timestamp-format", &self.timestamp_format),
            ("time-zone", &self.time_zone),
            ("decimal-separator", &self.decimal_separator),
            ("thousands-separator", &self.thousands_separator),
            ("number-units", &self.number_units),
            ("null-values", &self.null_values),
            ("boolean-format", &self.boolean_format),
        ];
        let mut for_all: OptionValues =
            notation.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value.clone()?))).collect();

        let (Some(schema), FileFormat::Csv) = (&self.schema, self.format) else {
            let reason = "it needs \"schema\" and \"format\": \"csv\"";
            first_fault([
                (!for_all.is_empty(), for_all.keys().next().map_or("", String::as_str), reason),
                (self.fields.is_some(), "fields", reason),
                (self.empty_string_as_null, "empty-string-as-null", reason),
            ])?;
            return Ok(None);
        };

        if let Some(literal) = &self.null_literal {
            for_all.insert("null-literal".to_owned(), literal.clone());
        }
        CsvValues::new(schema, &for_all, &self.fields.clone().unwrap_or_default(), self.empty_string_as_null).map(Some)
    }

    /// Returns whether the files are local text, which may grow and be rotated.
    pub fn is_local_text(&self) -> bool {
        self.format.is_text() && !self.paths.iter().any(|path| path.starts_with(S3_SCHEME))
    }

    pub fn follows(&self) -> bool {
        self.follow.unwrap_or(self.is_local_text() && self.partitions.is_none())
    }

    /// Returns what has to exist when a source starts that reads its files once.
    pub fn need(&self) -> Need {
        if self.may_be_empty { Need::Paths } else { Need::Files }
    }

    /// Returns whether a line of CSV above the header is left out. If columns go by position, it may be a header without names.
    pub fn is_empty_row(&self, line: &[u8]) -> bool {
        self.skip_empty_rows
            && self.columns.is_some()
            && !self.by_position
            && line.iter().all(|byte| *byte == self.syntax().delimiter)
    }

    /// Returns the format of the rows' payloads.
    pub fn emitted(&self) -> Format {
        match self.format {
            _ if self.chunks => Format::Raw,
            FileFormat::Lines if self.partitions.is_some() => Format::Json,
            FileFormat::Lines => Format::Raw,
            FileFormat::Csv if self.schema.is_none() => Format::Fields,
            _ => Format::Json,
        }
    }

    fn check(&self) -> Result<(), String> {
        let is_monitored = self.monitor_interval.is_some();
        first_fault([
            (self.paths.is_empty(), "paths", "at least one path is required"),
            (
                self.paths.len() > PATHS_MAX,
                "paths",
                &format!("it has {} paths, but the limit is {PATHS_MAX}", self.paths.len()),
            ),
            (
                self.monitor_interval.is_some_and(|interval| interval.0.is_zero()),
                "monitor-interval",
                "it must not be 0",
            ),
            (self.last_line_timeout.is_some() && !is_monitored, "last-line-timeout", "it needs \"monitor-interval\""),
        ])?;
        if self.format != FileFormat::Csv {
            let csv_only = [
                ("columns", self.columns.is_some() && !matches!(self.format, FileFormat::Parquet | FileFormat::Json)),
                ("schema", self.schema.is_some() && self.format.is_text()),
                ("null-literal", self.null_literal.is_some()),
                ("quote", self.quote.is_some()),
                ("escape", self.escape.is_some()),
                ("comments", self.comments),
                ("delimiter", self.delimiter.is_some()),
                ("header", self.header.is_some()),
                ("multiline", self.multiline.is_some() && self.format != FileFormat::Json),
                ("skip-lines-after-header", self.skip_lines_after_header > 0),
                ("skip-prefix", self.skip_prefix.is_some()),
                ("trim-spaces", self.trim_spaces.is_some()),
                ("by-position", self.by_position),
                ("table", self.table),
                ("inferred", self.inferred),
                ("skip-lines", self.skip_lines > 0),
                ("skip-empty-rows", self.skip_empty_rows),
                ("short-rows", self.short_rows != ShortRows::Fail),
                ("extra-fields", self.extra_fields != ExtraFields::Fail),
            ];
            if let Some((name, _)) = csv_only.iter().find(|(_, given)| *given) {
                return Err(format!("option \"{name}\": it needs \"format\": \"csv\""));
            }
        }
        if self.columns.as_ref().is_some_and(|columns| columns.is_empty() || columns.len() > FIELDS_MAX) {
            return Err(format!("option \"columns\": specify 1 to {FIELDS_MAX} columns"));
        }
        let delimiter = delimiter(self.delimiter.as_deref())?;
        let is_sign = |sign: char| sign.is_ascii() && ![char::from(delimiter), '\r', '\n'].contains(&sign);
        if self.quote.as_ref().is_some_and(|quote| quote.len() > 1 || !quote.chars().all(is_sign))
            || !self.escape.is_none_or(is_sign)
        {
            return Err(
                "options \"quote\" and \"escape\": use one ASCII character, other than the delimiter".to_owned()
            );
        }
        check_options(self.s3.as_ref())?;
        self.check_combinations()
    }

    fn check_combinations(&self) -> Result<(), String> {
        let is_text = self.format.is_text();
        let in_s3 = self.paths.iter().filter(|path| path.starts_with(S3_SCHEME)).count();
        let is_nested =
            |fields: &Option<RowType>| fields.iter().flat_map(RowType::fields).any(|it| !it.of.kind.is_scalar());
        let is_useless = self.null_literal.is_some() && self.schema.is_none() && self.escape.is_none();
        first_fault([
            (self.follows() && !self.is_local_text(), "follow", "only local text files can be followed"),
            (self.unchecked && !self.format.is_json(), "unchecked", "it applies only to JSON"),
            (self.change_events && self.format != FileFormat::Json, "change-events", "it needs the format \"json\""),
            (
                self.replace_invalid && self.format != FileFormat::Lines,
                "replace-invalid",
                "it needs the format \"lines\"",
            ),
            (self.skips_undecodable() && !is_text, "undecodable", "it applies only to text"),
            (self.charset.is_some() && !is_text, "charset", "it applies only to text"),
            (
                self.charset.is_some() && self.named_encoding().is_none(),
                "charset",
                "the encoding is unknown; use a name such as UTF-8, windows-1252, ISO-8859-2, Shift_JIS or UTF-16LE",
            ),
            (self.skip_prefix.as_deref() == Some(""), "skip-prefix", "it must not be empty"),
            (self.table && self.columns.is_none(), "table", "it needs \"columns\""),
            (self.chunks && self.schema.is_none(), "chunks", "it needs \"schema\""),
            (self.s3.is_some() && in_s3 == 0, "s3", "no path begins with s3://"),
            (
                self.schema.is_some() && self.columns.is_some(),
                "columns",
                "it cannot be combined with \"schema\", which already lists the columns",
            ),
            (
                self.skip_lines_after_header > 0 && !self.header(),
                "skip-lines-after-header",
                "it requires a header line",
            ),
            (
                self.allows_missing_columns() && (self.format != FileFormat::Csv || !self.header() || self.by_position),
                "missing-columns",
                "it needs CSV columns that are matched by name; otherwise use \"short-rows\"",
            ),
            (is_useless, "null-literal", "it needs \"schema\" or \"escape\""),
            (
                self.compression != Compression::Auto && !is_text,
                "compression",
                "Parquet and Avro files specify their own compression",
            ),
            (
                self.last_line_timeout.is_some() && !self.follows(),
                "last-line-timeout",
                "it applies only when \"follow\" is enabled",
            ),
            (is_text && is_nested(&self.schema), "schema", "it cannot have arrays, maps or rows"),
            (is_nested(&self.partitions), "partitions", "it cannot have arrays, maps or rows"),
        ])
    }

    /// Returns the compression of a file whose name implies `named`.
    pub fn codec(&self, named: Codec) -> Codec {
        match self.compression {
            Compression::Auto => named,
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip,
            Compression::Zstd => Codec::Zstd,
        }
    }

    pub fn syntax(&self) -> Syntax {
        let standard = Syntax::standard(delimiter(self.delimiter.as_deref()).unwrap_or(DELIMITER));
        Syntax {
            quote: self.quote.as_ref().map_or(standard.quote, |quote| quote.bytes().next()),
            escape: self.escape.map(|escape| escape as u8),
            null_literal: self.null_literal.clone().filter(|_| self.escape.is_some()),
            has_comments: self.comments,
            ..standard
        }
    }

    pub fn header(&self) -> bool {
        self.header.unwrap_or(HEADER)
    }

    pub fn multiline(&self) -> bool {
        self.multiline.unwrap_or(MULTILINE)
    }

    pub fn csv_parser(&self, delimiter: u8) -> CsvParser {
        let mut parser = CsvParser::new(Syntax { delimiter, ..self.syntax() }, self.multiline(), FIELDS_MAX);
        parser.skips_spaces = self.trim_spaces == Some(true);
        parser
    }

    /// Returns whether CSV columns are looked up in the header.
    pub fn matches_names(&self) -> bool {
        self.header() && self.columns.is_some() && !self.by_position
    }

    pub fn widths(&self) -> Widths {
        Widths { short_rows: self.short_rows, extra_fields: self.extra_fields }
    }

    pub fn allows_missing_columns(&self) -> bool {
        self.missing_columns == MissingColumns::Null
    }

    /// Returns whether CSV fields get types, here or in SQL, and can therefore be null.
    pub fn has_types(&self) -> bool {
        self.table || self.schema.is_some()
    }

    pub fn skips_undecodable(&self) -> bool {
        self.undecodable == Undecodable::Skip
    }

    fn named_encoding(&self) -> Option<&'static Encoding> {
        Encoding::for_label_no_replacement(self.charset.as_ref()?.as_bytes())
    }

    /// Returns the configured encoding, unless it is UTF-8.
    pub fn encoding(&self) -> Option<&'static Encoding> {
        self.named_encoding().filter(|encoding| *encoding != encoding_rs::UTF_8)
    }

    /// Returns whether a text file with this compression can be read only from its beginning, whatever it contains.
    pub fn is_sequential(&self, codec: Codec) -> bool {
        codec != Codec::None || self.multiline() || self.encoding().is_some()
    }

    /// Returns whether the first bytes of each file decide if it is read line by line.
    pub fn detects_documents(&self) -> bool {
        self.format == FileFormat::Json && self.multiline.is_none()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::sink::options::{FileSinkOptions, SinkFormat};

    #[test]
    fn defaults_are_those_of_the_documentation() {
        let options = FileSourceOptions::parse(r#"{"paths": ["/a"], "format": "csv"}"#).unwrap();
        assert_eq!((options.syntax().delimiter, options.header(), options.multiline()), (b',', true, false));
        assert_eq!((options.split_size, options.compression), (ByteSize(64 << 20), Compression::Auto));
        let options = FileSinkOptions::parse(r#"{"path": "/a", "roll-size": "2 mb"}"#).unwrap();
        assert_eq!((options.prefix.as_str(), options.suffix.as_str(), options.roll_size.0), ("part", "", 2 << 20));
        assert_eq!(options.format, SinkFormat::Lines);
    }

    #[test]
    fn what_is_wrong_with_the_options_is_named() {
        for (text, named) in [
            ("", "missing field `paths`"),
            (r#"{"paths": [], "format": "lines"}"#, "\"paths\""),
            (
                r#"{"path": "/a"}"#,
                "no option \"path\" (did you mean \"paths\"?); the options are \"paths\", \"format\"",
            ),
            (r#"{"paths": ["/a"], "Split_Size": 1}"#, "did you mean \"split-size\"?"),
            (r#"{"paths": ["/a"], "zone": 1}"#, "no option \"zone\"; the options are"),
            (r#"{"paths": "/a"}"#, "option \"paths\": invalid type"),
            (r#"{"paths": ["/a", 3]}"#, "option \"paths[1]\": invalid type"),
            (r#"{"paths": ["/a"], "format": "xml"}"#, "option \"format\": unknown variant `xml`"),
            (r#"{"paths": ["/a"], "split-size": "many"}"#, "option \"split-size\": \"many\" is not an amount"),
            (r#"{"paths": ["/a"], "split-size": 0}"#, "option \"split-size\""),
            (r#"{"paths": ["/a"], "multiline": true}"#, "\"multiline\": it needs \"format\": \"csv\""),
            (r#"{"paths": ["/a"], "format": "csv", "delimiter": "\""}"#, "\"delimiter\""),
            (r#"{"paths": ["/a"], "format": "csv", "delimiter": "::"}"#, "\"delimiter\""),
            (r#"{"paths": ["/a"], "format": "csv", "columns": []}"#, "\"columns\""),
            (r#"{"paths": ["/a"], "last-line-timeout": "1 s"}"#, "it needs \"monitor-interval\""),
            (r#"{"paths": ["/a"]} x"#, "trailing"),
            ("[[\"/a\"]]", "not a JSON object"),
        ] {
            let message = FileSourceOptions::parse(text).unwrap_err().to_string();
            assert!(message.contains(named), "{text}: {message}");
        }
        for (text, named) in [
            (r#"{"path": "/a", "prefix": "a/b"}"#, "\"prefix\""),
            (r#"{"path": "/a", "prefix": ".a"}"#, "\"prefix\""),
            (r#"{"path": "/a", "suffix": "/../x"}"#, "\"suffix\""),
            (r#"{"path": 7}"#, "option \"path\""),
        ] {
            let message = FileSinkOptions::parse(text).unwrap_err().to_string();
            assert!(message.contains(named), "{text}: {message}");
        }
    }
}
