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

/// Appends, upserts and deletes rows of PostgreSQL tables. With checkpoints, each change is applied exactly once, when
/// its checkpoint completes. [postgres.md](postgres.md) explains the records, and the two tables that the sink creates.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// The database. It may end with libpq's parameters, such as `?sslmode=verify-full`.
    pub url: Url,
    /// The user's password.
    pub password: Option<SecretName>,
    /// The table, `SCHEMA.TABLE` or `TABLE`. Unless set, each change event goes to the table that has the name of its own.
    pub table: Option<String>,
    /// The columns by which rows are replaced and deleted; they need a unique index. Unless set, JSON objects are
    /// appended, and change events use the primary key.
    #[serde(default)]
    pub key: Names,
    /// What the records are.
    #[serde(default)]
    pub format: RecordFormat,
    /// Fields with their [declared types](postgres.md#declared-types), from which their values are converted. Records of the
    /// format `raw` may then be [chunks of columns](typed-rows.md#columns).
    pub row_type: Option<Arc<RowType>>,
    /// Whether fields without a column are left out. Otherwise the record does not fit.
    #[serde(default)]
    pub ignore_unknown_fields: bool,
    /// Whether the tables that the source [describes](postgres.md#following-a-database) are created, and get its new columns and wider types.
    #[serde(default)]
    pub evolve: bool,
    /// Whether the event of a `TRUNCATE` empties the table.
    #[serde(default = "default_truncates")]
    pub truncates: bool,
    /// What happens to a record that does not fit its table.
    #[serde(default)]
    pub rejected: Rejected,
    /// What a failure may do to the output.
    #[serde(default)]
    pub guarantee: Guarantee,
    /// The schema of the sink's own tables; the first of the user's `search_path` unless set.
    pub staging_schema: Option<String>,
    /// How long the server may be silent while an answer is due.
    #[serde(default = "default_timeout")]
    pub timeout: Span,
    /// Certificates for TLS.
    pub tls: Option<TlsOptions>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Rejected {
    /// the job fails
    #[default]
    Fail,
    /// the task's log has the record and the reason
    Skip,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// changes wait for their checkpoint
    #[default]
    ExactlyOnce,
    /// changes are applied at once, and again after a failure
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
        Ok(options)
    }

    pub(super) fn database(&self) -> Database {
        Database::new(&self.url, self.password.as_ref(), self.tls.as_ref(), self.timeout)
    }
}
