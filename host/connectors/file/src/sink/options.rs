//! The options of the `file` sink.

use millrace_connector_api::ConnectorError;
use millrace_connector_api::options::{ByteSize, Span, parse_options};
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::file_system::s3_options::{S3_SCHEME, S3Options};

/// Format of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SinkFormat {
    /// one record per line. JSON loses its line ends; any other record with line ends becomes several lines
    #[default]
    Lines,
    /// typed rows as CSV, with the names of the columns in the first line
    Csv,
    /// one JSON value per line, checked against `schema` if that is set
    JsonLines,
    /// typed rows as Apache Parquet
    Parquet,
    /// typed rows as Avro's container files
    Avro,
}

/// Compression of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SinkCompression {
    /// none
    None,
    /// gzip; in Avro, deflate
    Gzip,
    /// Zstandard
    Zstd,
    /// Snappy, for Parquet and Avro
    Snappy,
}

/// Writes part files into a folder. Readers see a part file when it is complete. If the job takes checkpoints, that is
/// after the next checkpoint, so that each record appears exactly once.
///
/// [object-storage.md](object-storage.md) is about S3, the formats of typed rows, partitions and rolling.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FileSinkOptions {
    /// Folder of the part files, local or `s3://BUCKET/PREFIX`. It is created if it does not exist.
    pub path: String,
    /// Format of the files.
    #[serde(default)]
    pub format: SinkFormat,
    /// The fields of the rows. Needed for CSV, Parquet and Avro, and to partition by fields.
    /// With `lines`, the first field is the `STRING` `@line`, and only that is written.
    pub schema: Option<RowType>,
    /// Compression of the files. Unless set: `snappy` for Parquet and Avro, otherwise `none`.
    pub compression: Option<SinkCompression>,
    /// Folders for the rows, outermost first: the name of a field, or `year`, `month`, `day` or `hour` with a field in
    /// parentheses. `day()` stands for the record's timestamp.
    #[serde(default)]
    pub partition_by: Vec<String>,
    /// The name of the folder for null, after `NAME=`.
    #[serde(default = "default_partition_null")]
    pub partition_null: String,
    /// With `schema`: whether records may be [chunks of columns](typed-rows.md#columns). The stream's format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// First line of each part file, such as the names of the columns.
    pub header: Option<String>,
    /// Beginning of the part files' names: 1 to 100 bytes without `/`, not starting with `.` or `_`.
    #[serde(default = "default_prefix")]
    pub prefix: String,
    /// End of the part files' names, such as `.csv`. If empty: the usual one of a format other than `lines`. The ending
    /// of compressed text is added.
    #[serde(default)]
    pub suffix: String,
    /// Size at which a part file is completed and the next one begins.
    #[serde(default = "default_roll_size")]
    pub roll_size: ByteSize,
    /// Time for which part files stay open across checkpoints. Unless set, each checkpoint completes them.
    pub roll_interval: Option<Span>,
    /// Name of an empty file, such as `_SUCCESS`, that a subtask puts into each folder in which it has published files.
    pub success_file: Option<String>,
    /// Access to a path that begins with `s3://`.
    pub s3: Option<S3Options>,
}

fn default_partition_null() -> String {
    "__HIVE_DEFAULT_PARTITION__".to_owned()
}

fn default_prefix() -> String {
    "part".to_owned()
}

fn default_roll_size() -> ByteSize {
    ByteSize(128 * 1024 * 1024)
}

impl FileSinkOptions {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let options: Self = parse_options("sink", "file", text)?;
        let refuse =
            |reason: &str| Err(ConnectorError::Options { kind: "sink", connector: "file", reason: reason.to_owned() });
        let named = |text: &str| text.len() <= 100 && !text.contains(['/', '\0']);
        if options.prefix.is_empty() || !named(&options.prefix) || options.prefix.starts_with(['.', '_']) {
            return refuse("option \"prefix\": use 1 to 100 bytes without \"/\" that do not begin with \".\" or \"_\"");
        }
        if !named(&options.suffix) {
            return refuse("option \"suffix\": at most 100 bytes without \"/\"");
        }
        if options.success_file.as_ref().is_some_and(|name| !named(name) || !name.starts_with('_')) {
            return refuse(
                "option \"success-file\": use up to 100 bytes without \"/\" that begin with \"_\", which readers skip",
            );
        }
        if options.header.as_ref().is_some_and(|header| header.contains('\n')) {
            return refuse("option \"header\": it must be a single line");
        }
        let is_text = !matches!(options.format, SinkFormat::Parquet | SinkFormat::Avro);
        match (options.format, &options.schema) {
            (SinkFormat::Csv | SinkFormat::Parquet | SinkFormat::Avro, None) => {
                refuse("option \"schema\": this format needs it, such as \"id BIGINT, name STRING\"")
            }
            (_, None) if options.chunks => refuse("option \"chunks\": it needs \"schema\""),
            _ if !named(&options.partition_null) => {
                refuse("option \"partition-null\": at most 100 bytes without \"/\"")
            }
            _ if options.header.is_some() && !is_text => refuse("option \"header\": it is for text"),
            _ if options.compression == Some(SinkCompression::Snappy) && is_text => {
                refuse("option \"compression\": text is compressed with \"gzip\" or \"zstd\"")
            }
            _ if options.s3.is_some() && !options.path.starts_with(S3_SCHEME) => {
                refuse("option \"s3\": the path does not begin with s3://")
            }
            _ => Ok(options),
        }
    }

    /// Returns whether the sink writes plain lines into one local folder, and completes its files at each checkpoint.
    /// Such files have shorter names, and the folder gets no other folder.
    pub fn is_plain(&self) -> bool {
        self.format == SinkFormat::Lines
            && !self.path.starts_with(S3_SCHEME)
            && self.compression.is_none_or(|compression| compression == SinkCompression::None)
            && self.schema.is_none()
            && self.partition_by.is_empty()
            && self.roll_interval.is_none()
            && self.success_file.is_none()
    }
}
