//! The options of the `file` sink.

use millrace_connector_api::ConnectorError;
use millrace_connector_api::options::{ByteSize, Span, first_fault, parse_options};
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
/// after the checkpoint that follows its last row, so that each record appears exactly once.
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
    #[serde(default = "ByteSize::mebibytes::<128>")]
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

impl FileSinkOptions {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let options: Self = parse_options("sink", "file", text)?;
        let Self { format, schema, prefix, header, compression, .. } = &options;
        let is_long = |text: &str| text.len() > 100 || text.contains(['/', '\0']);
        let is_text = !matches!(format, SinkFormat::Parquet | SinkFormat::Avro);
        let is_misnamed = prefix.is_empty() || is_long(prefix) || prefix.starts_with(['.', '_']);
        let is_visible = options.success_file.as_ref().is_some_and(|name| is_long(name) || !name.starts_with('_'));
        let lacks_schema = schema.is_none() && (!is_text || *format == SinkFormat::Csv);
        first_fault([
            (is_misnamed, "prefix", "use 1 to 100 bytes without \"/\" that do not begin with \".\" or \"_\""),
            (is_long(&options.suffix), "suffix", "at most 100 bytes without \"/\""),
            (is_visible, "success-file", "use up to 100 bytes without \"/\" that begin with \"_\", which readers skip"),
            (header.as_ref().is_some_and(|header| header.contains('\n')), "header", "it must be a single line"),
            (lacks_schema, "schema", "this format needs it, such as \"id BIGINT, name STRING\""),
            (schema.is_none() && options.chunks, "chunks", "it needs \"schema\""),
            (is_long(&options.partition_null), "partition-null", "at most 100 bytes without \"/\""),
            (header.is_some() && !is_text, "header", "it is for text"),
            (
                *compression == Some(SinkCompression::Snappy) && is_text,
                "compression",
                "text takes \"gzip\" or \"zstd\"",
            ),
            (options.s3.is_some() && !options.path.starts_with(S3_SCHEME), "s3", "the path does not begin with s3://"),
        ])
        .map_err(|reason| ConnectorError::Options { kind: "sink", connector: "file", reason })?;
        Ok(options)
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
