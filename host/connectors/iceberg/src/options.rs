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

/// Appends, upserts and deletes typed rows in tables of Apache Iceberg, exactly once, through a REST catalog. One committer commits the
/// files of all subtasks. [iceberg.md](iceberg.md) says when it does so, and what the table needs.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// The REST catalog.
    pub catalog: CatalogOptions,
    /// The table, as `NAMESPACE.NAME`. Unless set, each change event goes to the table that has the name of its own.
    pub table: Option<String>,
    /// The namespace for the tables of the schema `public`; those of another go to `NAMESPACE_SCHEMA`. Unless set, a
    /// namespace has the name of the schema.
    pub namespace: Option<String>,
    /// What the records are.
    #[serde(default)]
    pub format: RecordFormat,
    /// The fields by which rows are [replaced and deleted](iceberg.md#changes). Unless set, rows are appended, and change
    /// events use the key of their table.
    #[serde(default)]
    pub key: Vec<String>,
    /// Whether the table gets the [new fields and wider types](iceberg.md#new-columns) of `schema`, or of the source's table.
    #[serde(default)]
    pub evolve: bool,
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
    /// The service of AWS for which requests are signed with the key and the region in `s3`: `glue` or `s3tables`.
    pub signing_name: Option<String>,
    /// Certificates for `https://`.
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

    /// Returns the table for the events of a source's table.
    pub fn table_of(&self, Source { schema, table, .. }: &Source<'_>) -> Result<String, String> {
        if let Some(table) = &self.table {
            return Ok(table.clone());
        }
        if is_wrong(table) || table.contains('.') || schema.contains('.') {
            return Err(format!(
                "{table:?} in {schema:?} cannot be the name of a table: leave it out, or set \"table\""
            ));
        }
        match (&self.namespace, &**schema) {
            (Some(namespace), "" | "public") => Ok(format!("{namespace}.{table}")),
            (_, schema) if is_wrong(schema) => Err("the event names no schema: set \"namespace\"".to_owned()),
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
            (!self.namespace.iter().all(is_namespace), "namespace", "write a name, and leave \"table\" out"),
            (!has_table && self.schema.is_some(), "schema", "it needs \"table\""),
            (self.key.iter().any(lacks), "key", "it names a field that \"schema\" lacks"),
            (self.chunks && has_events, "chunks", "change events are JSON"),
            (self.evolve && self.schema.is_none() && !has_events, "evolve", "it needs \"schema\", or change events"),
            (
                !signing_name.iter().all(can_sign),
                "catalog.signing-name",
                "write a name such as glue, give \"s3\" a key or a role, and set no token or client",
            ),
            (url.contains(['?', '#']), "catalog.url", "it cannot have a query or a fragment"),
            (is_mixed, "catalog", "set either \"token\", or \"client-id\" and \"client-secret\""),
            (lacks_schema, "partition-by", "it needs \"schema\"; an existing table has its own"),
        ])?;
        self.schema.iter().try_for_each(|schema| new_table(schema, &self.partition_by, &self.key).map(drop))?;
        check_options(self.s3.as_ref())
    }
}
