//! The options of the sink `iceberg`.

use millrace_connector_api::options::{ByteSize, Span, first_fault, parse_checked};
use millrace_connector_api::{ConnectorError, SecretName};
use millrace_connector_file::file_system::check_options;
use millrace_connector_file::file_system::s3_options::S3Options;
use millrace_connector_file::sink::options::SinkCompression;
use millrace_connector_net::tls_options::TlsOptions;
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::Deserialize;

use super::types::new_table;

/// Appends typed rows to a table of Apache Iceberg, exactly once, through a REST catalog. One committer commits the
/// files of all subtasks. [iceberg.md](iceberg.md) says when it does so, and what the table needs.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// The REST catalog.
    pub catalog: CatalogOptions,
    /// The table, as `NAMESPACE.NAME`.
    pub table: String,
    /// The fields with which the table is created if it does not exist. An existing table has its own.
    pub schema: Option<RowType>,
    /// Whether records may be [chunks of columns](typed-rows.md#columns). The stream's format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// The partitions of a table that is created: the name of a field, `year(FIELD)`, `month(FIELD)`, `day(FIELD)`,
    /// `hour(FIELD)`, `bucket(N, FIELD)` or `truncate(N, FIELD)`.
    #[serde(default)]
    pub partition_by: Vec<String>,
    /// Time between commits. A commit waits for the next checkpoint, and comes earlier if a file is full.
    #[serde(default = "Span::seconds::<60>")]
    pub commit_interval: Span,
    /// Size at which a file is full.
    #[serde(default = "ByteSize::mebibytes::<128>")]
    pub roll_size: ByteSize,
    /// Compression of the Parquet files.
    #[serde(default = "default_compression")]
    pub compression: SinkCompression,
    /// Access to the table's files, if they are in S3.
    pub s3: Option<S3Options>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CatalogOptions {
    /// Its address, without `/v1`. The cluster has to allow it.
    pub url: String,
    /// The warehouse, if the catalog has several.
    pub warehouse: Option<String>,
    /// A bearer token.
    pub token: Option<SecretName>,
    /// The id for OAuth's client credentials.
    pub client_id: Option<String>,
    /// Its secret.
    pub client_secret: Option<SecretName>,
    /// The scope of the tokens.
    #[serde(default = "default_scope")]
    pub scope: String,
    /// Where tokens come from; the catalog's `/v1/oauth/tokens` unless set.
    pub token_url: Option<String>,
    /// Certificates for `https://`.
    pub tls: Option<TlsOptions>,
}

fn default_compression() -> SinkCompression {
    SinkCompression::Zstd
}

fn default_scope() -> String {
    "catalog".to_owned()
}

impl Options {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        parse_checked("sink", "iceberg", text, |options: Self| options.check().map(|()| options))
    }

    fn check(&self) -> Result<(), String> {
        let CatalogOptions { url, token, client_id, client_secret, .. } = &self.catalog;
        let is_wrong = |name: &str| name.is_empty() || name.contains(char::is_control);
        let is_mixed = client_id.is_some() != client_secret.is_some() || (token.is_some() && client_id.is_some());
        let lacks_schema = self.schema.is_none() && !self.partition_by.is_empty();
        first_fault([
            (!self.table.contains('.') || self.table.split('.').any(is_wrong), "table", "write NAMESPACE.NAME"),
            (url.contains(['?', '#']), "catalog.url", "it cannot have a query or a fragment"),
            (is_mixed, "catalog", "set either \"token\", or \"client-id\" and \"client-secret\""),
            (lacks_schema, "partition-by", "it needs \"schema\"; an existing table has its own"),
        ])?;
        self.schema.iter().try_for_each(|schema| new_table(schema, &self.partition_by).map(drop))?;
        check_options(self.s3.as_ref())
    }
}
