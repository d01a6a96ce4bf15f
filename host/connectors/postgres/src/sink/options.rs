//! The options of the sink.

use std::sync::Arc;

pub use millrace_connector_api::change_events::RecordFormat;
use millrace_connector_api::options::{Span, parse_options};
use millrace_connector_api::{ConnectorError, SecretName};
use millrace_connector_net::tls_options::TlsOptions;
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::client::{Database, Url, default_timeout};
use crate::names::Names;

/// Appends, upserts and deletes rows in PostgreSQL tables. With checkpoints, each change is applied exactly once, when
/// its checkpoint completes. See the [reference](../reference/postgres.md#the-sink) for the record formats and the two
/// staging tables that the sink creates.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// Connection URL of the database. It may include libpq parameters, such as `?sslmode=verify-full`.
    pub url: Url,
    /// The user's password.
    pub password: Option<SecretName>,
    /// Target table, `SCHEMA.TABLE` or `TABLE`. If omitted, each change event goes to a table named after its source
    /// table.
    pub table: Option<String>,
    /// Key columns for upserts and deletes. They need a unique index. If omitted, JSON objects are appended, and change
    /// events use the primary key.
    #[serde(default)]
    pub key: Names,
    /// Format of the input records.
    #[serde(default)]
    pub format: RecordFormat,
    /// Input fields and their [declared types](../reference/postgres.md#declared-types), which the sink converts to the
    /// column types. Records in the format `raw` may then be [columnar chunks](typed-rows.md#columns).
    pub row_type: Option<Arc<RowType>>,
    /// Whether to ignore fields that have no matching column, instead of rejecting the record.
    #[serde(default)]
    pub ignore_unknown_fields: bool,
    /// Whether to enable schema evolution: the sink creates tables, adds columns and widens types to match the source.
    /// The source must have [`describe`](../reference/postgres.md#following-a-database) enabled.
    #[serde(default)]
    pub evolve: bool,
    /// Whether to [pause a table](../reference/postgres.md#table-states-in-the-sink) that cannot be written, instead of
    /// failing the job. Requires `evolve`, `owner` and checkpoints. A source with `mark-snapshots` or `fill-defaults`
    /// needs this.
    #[serde(default)]
    pub pause_tables: bool,
    /// With `pause-tables`: the name under which the sink owns its tables. It refuses the tables of other owners.
    pub owner: Option<String>,
    /// Whether a new snapshot may take a table from another owner, or one that may be the original of a table in `source`.
    #[serde(default)]
    pub take_over: bool,
    /// Whether a `TRUNCATE` event empties the target table.
    #[serde(default = "default_truncates")]
    pub truncates: bool,
    /// What to do with a record that cannot be written to its table.
    #[serde(default)]
    pub rejected: Rejected,
    /// Delivery guarantee.
    #[serde(default)]
    pub guarantee: Guarantee,
    /// Schema for the sink's staging tables. Defaults to the first schema in the user's `search_path`.
    pub staging_schema: Option<String>,
    /// How long to wait for a response from the server.
    #[serde(default = "default_timeout")]
    pub timeout: Span,
    /// Certificates for TLS.
    pub tls: Option<TlsOptions>,
    /// The database that the job reads. With this option, a job is refused if it would [overwrite tables with their own
    /// copies](mirror-reference.md#protection-against-swapped-urls).
    pub source: Option<SourceDatabase>,
}

/// Repeats options of the job's `postgres` source.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SourceDatabase {
    /// The source's `url`.
    url: Url,
    /// The source's `password`.
    password: Option<SecretName>,
    /// The source's `tls`.
    tls: Option<TlsOptions>,
    /// The source's `include`.
    pub include: Vec<String>,
    /// The source's `exclude`.
    #[serde(default)]
    pub exclude: Vec<String>,
    /// The source's `truncate-first`.
    #[serde(default)]
    pub truncate_first: bool,
}

impl SourceDatabase {
    pub(super) fn database(&self) -> Database {
        Database::new(&self.url, self.password.as_ref(), self.tls.as_ref(), default_timeout())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Rejected {
    /// fail the job
    #[default]
    Fail,
    /// skip the record, and write it to the task log with the reason
    Skip,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// changes are applied when their checkpoint completes
    #[default]
    ExactlyOnce,
    /// changes are applied immediately, and may be applied again after a failure
    AtLeastOnce,
}

fn default_truncates() -> bool {
    true
}

impl Options {
    pub(super) fn parse(text: &str) -> Result<Self, ConnectorError> {
        let options: Self = parse_options("sink", "postgres", text)?;
        if options.table.is_none() && options.format == RecordFormat::Json {
            let reason = "set \"table\", or format = \"debezium-json\" for events that name their tables".to_owned();
            return Err(ConnectorError::Options { kind: "sink", connector: "postgres", reason });
        }
        if options.evolve && options.guarantee == Guarantee::AtLeastOnce {
            // After a restart it would take rows that were there before for its own, and replace them.
            let reason = "\"evolve\" needs guarantee = \"exactly-once\"".to_owned();
            return Err(ConnectorError::Options { kind: "sink", connector: "postgres", reason });
        }
        let follows_source = options.evolve && options.table.is_none() && options.key.0.is_empty();
        if options.pause_tables != options.owner.is_some() || options.pause_tables && !follows_source {
            let reason =
                "\"pause-tables\" and \"owner\" need each other and \"evolve\", and exclude \"table\" and \"key\""
                    .to_owned();
            return Err(ConnectorError::Options { kind: "sink", connector: "postgres", reason });
        }
        Ok(options)
    }

    pub(super) fn database(&self) -> Database {
        Database::new(&self.url, self.password.as_ref(), self.tls.as_ref(), self.timeout)
    }
}
