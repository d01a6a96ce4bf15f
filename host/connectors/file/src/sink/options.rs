//! The options of the `file` sink.

use millrace_connector_api::ConnectorError;
use millrace_connector_api::options::{ByteSize, Span, first_fault, parse_options};
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::file_system::s3_options::{S3_SCHEME, S3Options, with_s3_scheme};

/// Format of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SinkFormat {
    /// one record per line. Line breaks are removed from JSON; any other record with line breaks becomes several lines
    #[default]
    Lines,
    /// typed rows as CSV, with a header line of column names
    Csv,
    /// one JSON value per line, checked against `schema` if that is set
    JsonLines,
    /// typed rows as Apache Parquet
    Parquet,
    /// typed rows as Avro container files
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

/// Writes part files to a local directory or to S3. A part file becomes visible only when it is complete. With
/// checkpoints, it is published after the checkpoint that covers its last row, so each record appears exactly once.
///
/// See the [reference](../reference/files.md#writing) for S3, typed formats, partitioning and file rolling.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FileSinkOptions {
    /// Output directory, local or `s3://BUCKET/PREFIX`. It is created if it does not exist.
    pub path: String,
    /// Format of the files.
    #[serde(default)]
    pub format: SinkFormat,
    /// Field names and types of the rows. Required for CSV, Parquet and Avro, and for partitioning by fields. With the
    /// format `lines`, the first field must be a `STRING` named `@line`, and only that field is written.
    pub schema: Option<RowType>,
    /// Compression codec. Defaults to `snappy` for Parquet and Avro, and to `none` for other formats.
    pub compression: Option<SinkCompression>,
    /// Partition directories, outermost first. Each entry is a field name, or `year(FIELD)`, `month(FIELD)`,
    /// `day(FIELD)` or `hour(FIELD)`. Omit the field, as in `day()`, to use the record's timestamp.
    #[serde(default)]
    pub partition_by: Vec<String>,
    /// The `VALUE` that represents null in a partition directory `NAME=VALUE`.
    #[serde(default = "default_partition_null")]
    pub partition_null: String,
    /// Whether records may be [columnar chunks](typed-rows.md#columns) of many rows. Requires `schema`. The stream's
    /// format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// First line of each part file, such as the names of the columns.
    pub header: Option<String>,
    /// Prefix of part file names: 1 to 100 bytes without `/`, not starting with `.` or `_`.
    #[serde(default = "default_prefix")]
    pub prefix: String,
    /// Suffix of part file names, such as `.csv`. If empty, formats other than `lines` use their usual extension.
    /// Compressed text files also get the codec's extension.
    #[serde(default)]
    pub suffix: String,
    /// Size at which the sink closes a part file and starts the next.
    #[serde(default = "ByteSize::mebibytes::<128>")]
    pub roll_size: ByteSize,
    /// How long a part file may stay open across checkpoints. By default, files roll at every checkpoint.
    pub roll_interval: Option<Span>,
    /// Name of an empty marker file, such as `_SUCCESS`, that a subtask writes to each directory where it has published
    /// files.
    pub success_file: Option<String>,
    /// Endpoint and credentials for an `s3://` path.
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
        let mut options: Self = parse_options("sink", "file", text)?;
        options.path = with_s3_scheme(&options.path);

        let Self { format, schema, prefix, header, compression, .. } = &options;
        let is_long = |text: &str| text.len() > 100 || text.contains(['/', '\0']);
        let is_text = !matches!(format, SinkFormat::Parquet | SinkFormat::Avro);
        let is_misnamed = prefix.is_empty() || is_long(prefix) || prefix.starts_with(['.', '_']);
        let is_visible = options.success_file.as_ref().is_some_and(|name| is_long(name) || !name.starts_with('_'));
        let lacks_schema = schema.is_none() && (!is_text || *format == SinkFormat::Csv);
        first_fault([
            (is_misnamed, "prefix", "use 1 to 100 bytes without \"/\" that do not begin with \".\" or \"_\""),
            (is_long(&options.suffix), "suffix", "use at most 100 bytes, without \"/\""),
            (is_visible, "success-file", "use up to 100 bytes without \"/\" that begin with \"_\", which readers skip"),
            (header.as_ref().is_some_and(|header| header.contains('\n')), "header", "it must be a single line"),
            (lacks_schema, "schema", "this format needs it, such as \"id BIGINT, name STRING\""),
            (schema.is_none() && options.chunks, "chunks", "it needs \"schema\""),
            (is_long(&options.partition_null), "partition-null", "use at most 100 bytes, without \"/\""),
            (header.is_some() && !is_text, "header", "it applies only to text formats"),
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
