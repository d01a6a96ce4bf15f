//! The options of the sink `iceberg`.

pub use millrace_connector_api::change_events::RecordFormat;
use millrace_connector_api::change_events::Source;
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

/// Appends, upserts and deletes typed rows in Apache Iceberg tables, exactly once, through a REST catalog. A single
/// committer commits the files of all subtasks. See the [reference](../reference/iceberg.md) for commit timing and
/// table requirements.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// The REST catalog.
    pub catalog: CatalogOptions,
    /// Target table, as `NAMESPACE.NAME`. If omitted, each change event goes to a table named after its source table.
    pub table: Option<String>,
    /// Target namespace for source tables in the schema `public`. Tables in other schemas go to `NAMESPACE_SCHEMA`. By
    /// default, each namespace is named after the source schema.
    pub namespace: Option<String>,
    /// Format of the input records.
    #[serde(default)]
    pub format: RecordFormat,
    /// Key fields for [upserts and deletes](../reference/iceberg.md#changes). If omitted, plain rows are appended, and
    /// change events use the source table's key.
    #[serde(default)]
    pub key: Vec<String>,
    /// Whether to enable [schema evolution](../reference/iceberg.md#new-columns): the sink adds columns and widens
    /// types to match `schema` or the source table.
    #[serde(default)]
    pub evolve: bool,
    /// Schema used to create the table if it does not exist. An existing table keeps its schema unless `evolve` is set.
    pub schema: Option<RowType>,
    /// Whether records may be [columnar chunks](typed-rows.md#columns) of many rows. The stream's format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// Partition spec used when the sink creates the table. Each entry is a field name, `year(FIELD)`, `month(FIELD)`,
    /// `day(FIELD)`, `hour(FIELD)`, `bucket(N, FIELD)` or `truncate(N, FIELD)`.
    #[serde(default)]
    pub partition_by: Vec<String>,
    /// Base directory for the tables that the sink creates, which are stored in `LOCATION/NAMESPACE/NAME`. By default,
    /// the catalog or the namespace determines a table's location.
    pub location: Option<String>,
    /// Name of the [owner](../reference/iceberg.md#table-ownership) of the target tables. The sink records it in each
    /// table, and refuses a table that has another owner.
    pub owner: Option<String>,
    /// Whether a new snapshot may take over a table that has another `owner`.
    #[serde(default)]
    pub take_over: bool,
    /// Whether to [pause a table](../reference/iceberg.md#paused-tables) that cannot take its change events, instead of
    /// failing the job.
    #[serde(default)]
    pub pause_tables: bool,
    /// Time between commits. The sink commits at the first checkpoint after this interval, or at an earlier checkpoint
    /// if a file reaches `roll-size`.
    #[serde(default = "Span::seconds::<60>")]
    pub commit_interval: Span,
    /// Target size of a data file.
    #[serde(default = "ByteSize::mebibytes::<128>")]
    pub roll_size: ByteSize,
    /// Compression of the Parquet files.
    #[serde(default = "default_compression")]
    pub compression: SinkCompression,
    /// Endpoint and credentials for tables stored in S3.
    pub s3: Option<S3Options>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CatalogOptions {
    /// URL of the catalog, without `/v1`. The cluster must allow access to it.
    pub url: String,
    /// The warehouse, if the catalog has several.
    pub warehouse: Option<String>,
    /// A bearer token.
    pub token: Option<SecretName>,
    /// Client id for the OAuth client credentials flow.
    pub client_id: Option<String>,
    /// OAuth client secret.
    pub client_secret: Option<SecretName>,
    /// OAuth scope to request.
    #[serde(default = "default_scope")]
    pub scope: String,
    /// OAuth token endpoint. Defaults to the catalog's `/v1/oauth/tokens`.
    pub token_url: Option<String>,
    /// AWS service name for SigV4 request signing: `glue` or `s3tables`. Requests are signed with the credentials and
    /// region in `s3`.
    pub signing_name: Option<String>,
    /// TLS settings for `https://` URLs.
    pub tls: Option<TlsOptions>,
}

fn is_wrong(name: &str) -> bool {
    name.is_empty() || name.contains(char::is_control)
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

    pub fn takes_changes(&self) -> bool {
        self.format == RecordFormat::DebeziumJson || !self.key.is_empty()
    }

    /// Returns whether the tables take their columns and keys from the source's descriptions.
    pub fn follows_source(&self) -> bool {
        self.evolve && self.schema.is_none()
    }

    /// Returns the sink's table, or else a name in its namespace.
    pub fn any_table(&self) -> String {
        self.table.clone().unwrap_or_else(|| format!("{}.millrace", self.namespace.as_deref().unwrap_or("public")))
    }

    /// Returns whether the sink can write to a table.
    pub fn may_write(&self, name: &str) -> bool {
        match (&self.table, &self.namespace) {
            (Some(table), _) => table == name,
            (None, Some(namespace)) => name.strip_prefix(namespace).is_some_and(|rest| rest.starts_with(['.', '_'])),
            (None, None) => true,
        }
    }

    /// Returns the table for the events of a source's table.
    pub fn table_of(&self, Source { schema, table, .. }: &Source<'_>) -> Result<String, String> {
        if let Some(table) = &self.table {
            return Ok(table.clone());
        }
        if is_wrong(table) || table.contains('.') || schema.contains('.') {
            return Err(format!(
                "{table:?} in {schema:?} is not a valid Iceberg table name; exclude the table (mirror: --exclude), or \
                 set \"table\""
            ));
        }
        match (&self.namespace, &**schema) {
            (Some(namespace), "" | "public") => Ok(format!("{namespace}.{table}")),
            (_, schema) if is_wrong(schema) => {
                Err("the change event has no source schema name; set \"namespace\"".to_owned())
            }
            (Some(namespace), _) => Ok(format!("{namespace}_{schema}.{table}")),
            (None, _) => Ok(format!("{schema}.{table}")),
        }
    }

    fn check(&self) -> Result<(), String> {
        let CatalogOptions { url, token, client_id, client_secret, signing_name, .. } = &self.catalog;
        let has_table = self.table.is_some();
        let has_events = self.format == RecordFormat::DebeziumJson;
        let is_table = |name: &String| name.contains('.') && !name.split('.').any(is_wrong);
        let is_namespace = |name: &String| !has_table && !name.split('.').any(is_wrong);
        let has_key = self.s3.as_ref().is_some_and(|s3| s3.role || s3.access_key.is_some());
        let can_sign = |name: &String| {
            let is_name = !name.is_empty()
                && name.bytes().all(|byte| byte.is_ascii_lowercase() || b"0123456789-".contains(&byte));
            is_name && has_key && token.is_none() && client_id.is_none()
        };
        let lacks = |name: &String| self.schema.as_ref().is_some_and(|schema| schema.position(name).is_none());
        let is_mixed = client_id.is_some() != client_secret.is_some() || (token.is_some() && client_id.is_some());
        let lacks_schema = self.schema.is_none() && !self.partition_by.is_empty();
        first_fault([
            (!self.table.iter().all(is_table) || !has_table && !has_events, "table", "write NAMESPACE.NAME"),
            (
                !self.namespace.iter().all(is_namespace),
                "namespace",
                "it must be a valid namespace name, and cannot be combined with \"table\"",
            ),
            (!has_table && self.schema.is_some(), "schema", "it needs \"table\""),
            (self.key.iter().any(lacks), "key", "it names a field that \"schema\" lacks"),
            (self.chunks && has_events, "chunks", "it cannot be used with change events, which are always JSON"),
            (self.evolve && self.schema.is_none() && !has_events, "evolve", "it needs \"schema\", or change events"),
            (
                !signing_name.iter().all(can_sign),
                "catalog.signing-name",
                "it must be a service name such as glue, requires an access key or role in \"s3\", and cannot be \
                 combined with a token or OAuth client",
            ),
            (self.owner.is_some() && !has_events, "owner", "it needs change events"),
            (self.pause_tables && !has_events, "pause-tables", "it needs change events"),
            (self.take_over && self.owner.is_none(), "take-over", "it needs \"owner\""),
            (url.contains(['?', '#']), "catalog.url", "it cannot have a query or a fragment"),
            (is_mixed, "catalog", "set either \"token\", or \"client-id\" and \"client-secret\""),
            (lacks_schema, "partition-by", "it requires \"schema\", and applies only when the sink creates the table"),
        ])?;
        self.schema.iter().try_for_each(|schema| new_table(schema, &self.partition_by, &self.key).map(drop))?;
        check_options(self.s3.as_ref())
    }
}
