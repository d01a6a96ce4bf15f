//! The options of the source.

use std::collections::BTreeMap;
use std::num::NonZeroU16;

use millrace_connector_api::options::{ByteSize, Span, parse_options};
use millrace_connector_api::{ConnectorError, SecretName};
use millrace_connector_net::tls_options::TlsOptions;
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::catalog::TableName;
use crate::client::{Database, Url, default_timeout};

/// Each offset describes all tables.
pub const TABLES_MAX: usize = 1_000;

/// PostgreSQL's limit.
const NAME_BYTES_MAX: usize = 63;

/// Reads the rows of PostgreSQL tables and then their changes, each exactly once, as Debezium's change events in JSON.
/// [postgres.md](postgres.md) explains the setup, and who drops the replication slot.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// The database. It may end with libpq's parameters, such as `?sslmode=verify-full`.
    pub url: Url,
    /// The user's password.
    pub password: Option<SecretName>,
    /// The tables, each `SCHEMA.TABLE` or `TABLE`.
    #[serde(default)]
    pub tables: Vec<String>,
    /// Instead of `tables`: patterns such as `*` or `sales.order_*`. The source [follows](postgres.md#following-a-database) the tables that match.
    #[serde(default)]
    pub include: Vec<String>,
    /// Patterns of tables that `include` leaves out.
    #[serde(default)]
    pub exclude: Vec<String>,
    /// Whether events [describe](postgres.md#following-a-database) each table ahead of its rows, so that a sink can create it.
    #[serde(default)]
    pub describe: bool,
    /// With `describe`: whether values are those of typed rows, and always whole, as the sink `iceberg` needs them.
    #[serde(default)]
    pub typed: bool,
    /// With `describe`: whether a truncate precedes a table's first snapshot. Otherwise its copy has to be empty.
    #[serde(default)]
    pub truncate_first: bool,
    /// Whether the rows that exist already are read.
    #[serde(default)]
    pub snapshot: SnapshotMode,
    /// The replication slot, which is created if there is none. Unless set, each job creates one that has its id.
    pub slot: Option<String>,
    /// A publication that has all the tables. Unless set, the source creates one.
    pub publication: Option<String>,
    /// Whether to refuse tables without `REPLICA IDENTITY FULL`, so that `before` and `after` are always whole rows.
    #[serde(default)]
    pub full_rows: bool,
    /// Columns with their [declared types](postgres.md#declared-types), to which their values are converted.
    pub row_type: Option<RowType>,
    /// Instead of `row-type`: one for each table, by its exact `SCHEMA.TABLE`.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, String>")]
    pub row_types: BTreeMap<String, Option<RowType>>,
    /// With `initial-only`: whether records are rows instead of events, and may be [chunks](typed-rows.md#columns) of the
    /// columns in `row-type`. The stream's format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// What happens when the columns of a table have changed.
    #[serde(default)]
    pub schema_changes: SchemaChanges,
    /// What happens when a table has changed [without sending rows](postgres.md#gaps).
    #[serde(default)]
    pub gaps: OnGap,
    /// A checkpoint waits for the end of a transaction whose events take at most this size.
    #[serde(default = "default_transaction_size")]
    pub transaction_size: ByteSize,
    /// The number of the newest checkpoints whose changes the server keeps.
    #[serde(default = "default_retained")]
    pub retained_checkpoints: NonZeroU16,
    /// How long the server may be silent while an answer is due.
    #[serde(default = "default_timeout")]
    pub timeout: Span,
    /// Certificates for TLS.
    pub tls: Option<TlsOptions>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SnapshotMode {
    /// the rows, then the changes
    #[default]
    Initial,
    /// only the changes, from the slot's position on
    Never,
    /// only the rows, and then the source ends; it needs no slot
    InitialOnly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SchemaChanges {
    /// later events have the new columns, and the task's log says so
    #[default]
    Follow,
    /// the job fails before the first such event
    Fail,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OnGap {
    /// the job fails, and names the table
    #[default]
    Fail,
    /// the source emits a truncate, and copies the table again
    Copy,
    /// the task's log warns
    Ignore,
}

fn default_transaction_size() -> ByteSize {
    ByteSize(64 * 1024 * 1024)
}

fn default_retained() -> NonZeroU16 {
    NonZeroU16::MIN.saturating_add(2)
}

impl Options {
    pub(super) fn parse(text: &str) -> Result<Self, ConnectorError> {
        let options: Self = parse_options("source", "postgres", text)?;
        let is_slot = |name: &String| {
            let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
            is_plain && (1..=NAME_BYTES_MAX).contains(&name.len())
        };
        let is_declared = options.row_type.is_some() || !options.row_types.is_empty();
        let reason = if options.tables.len() > TABLES_MAX || options.tables.is_empty() != options.discovers() {
            format!("\"tables\" must name 1 to {TABLES_MAX} tables, unless \"include\" takes its place")
        } else if !options.exclude.is_empty() && !options.discovers() {
            "\"exclude\" needs \"include\"".to_owned()
        } else if options.discovers() && options.snapshot == SnapshotMode::Never {
            "\"include\" takes snapshots of new tables: set \"snapshot\" to \"initial\"".to_owned()
        } else if (options.typed || options.truncate_first) && !options.describe {
            "\"typed\" and \"truncate-first\" need describe = true".to_owned()
        } else if options.describe && (is_declared || options.chunks) {
            "\"describe\" replaces declared types".to_owned()
        } else if !options.slot.iter().all(is_slot) {
            format!("\"slot\" must have 1 to {NAME_BYTES_MAX} lower-case letters, digits and underscores")
        } else if options.chunks && options.snapshot != SnapshotMode::InitialOnly {
            "\"chunks\" cannot have changes: set \"snapshot\" to \"initial-only\"".to_owned()
        } else if options.gaps == OnGap::Copy && options.snapshot == SnapshotMode::Never {
            "gaps = \"copy\" takes snapshots: set \"snapshot\" to \"initial\"".to_owned()
        } else {
            return Ok(options);
        };
        Err(ConnectorError::Options { kind: "source", connector: "postgres", reason })
    }

    pub(super) fn discovers(&self) -> bool {
        !self.include.is_empty()
    }

    pub(super) fn row_type_of(&self, table: &TableName) -> Option<&RowType> {
        self.row_types.get(&table.to_string()).map_or(self.row_type.as_ref(), Option::as_ref)
    }

    pub(super) fn database(&self) -> Database {
        Database::new(&self.url, self.password.as_ref(), self.tls.as_ref(), self.timeout)
    }
}
