//! The options of the source.

use std::collections::BTreeMap;
use std::num::NonZeroU16;

use millrace_connector_api::options::{ByteSize, Span, parse_options};
use millrace_connector_api::{ConnectorError, SecretName};
use millrace_connector_net::tls_options::TlsOptions;
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::patterns;
use crate::catalog::TableName;
use crate::client::{Database, Url, default_timeout};

/// Each offset describes all tables.
pub const TABLES_MAX: usize = 1_000;

/// PostgreSQL's limit.
const NAME_BYTES_MAX: usize = 63;

/// Change data capture (CDC) for PostgreSQL. Takes a snapshot of the tables, then streams their changes from the
/// write-ahead log (WAL). Each row and change is emitted exactly once, as a Debezium change event in JSON. See
/// [postgres.md](postgres.md) for the setup and for when to drop the replication slot.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// Connection URL of the database. It may include libpq parameters, such as `?sslmode=verify-full`.
    pub url: Url,
    /// The user's password.
    pub password: Option<SecretName>,
    /// The tables, each `SCHEMA.TABLE` or `TABLE`.
    #[serde(default)]
    pub tables: Vec<String>,
    /// Table name patterns such as `*` or `sales.order_*`, as an alternative to `tables`. The source reads
    /// [all matching tables](../reference/postgres.md#following-a-database), including those created later.
    #[serde(default)]
    pub include: Vec<String>,
    /// Table name patterns to exclude from `include`.
    #[serde(default)]
    pub exclude: Vec<String>,
    /// Whether to emit a [schema event](../reference/postgres.md#following-a-database) before each table's rows, so
    /// that a sink can create the table.
    #[serde(default)]
    pub describe: bool,
    /// With `describe`: whether to emit typed rows, as the `iceberg` sink requires. They have no placeholders for
    /// unchanged TOAST values, unless `table-states` is set.
    #[serde(default)]
    pub typed: bool,
    /// With `describe`: whether to emit a truncate event before a table's initial snapshot. If `false`, the target
    /// table must be empty.
    #[serde(default)]
    pub truncate_first: bool,
    /// Whether [each table has its own state](../reference/postgres.md#independent-tables), so that its snapshot or
    /// failure holds up no other table, and snapshots give way to migrations. Requires `include` and `describe`.
    #[serde(default)]
    pub table_states: bool,
    /// With `table-states`: whether to mark the start and end of each snapshot instead of emitting a truncate event, so
    /// that the sink can replace the table's rows atomically.
    #[serde(default)]
    pub mark_snapshots: bool,
    /// With `table-states`: whether to send the constant default of a new column in the schema event, instead of taking
    /// a new snapshot.
    #[serde(default)]
    pub fill_defaults: bool,
    /// With `table-states`: whether to [emit the deletes](../reference/postgres.md#deletes-before-a-new-snapshot) that
    /// a new snapshot would replace, as a compacted Kafka topic requires.
    #[serde(default)]
    pub keep_deletes: bool,
    /// With `table-states`: [columns to leave out](../reference/postgres.md#excluding-columns), each `TABLE.COLUMN` or
    /// `SCHEMA.TABLE.COLUMN`, with `*` as a wildcard.
    #[serde(default)]
    pub exclude_columns: Vec<String>,
    /// With `table-states`: table name patterns. A restored job takes a new snapshot of these tables, once for each
    /// value of `resync-id`.
    #[serde(default)]
    pub resync: Vec<String>,
    /// Any text that differs from that of the previous `resync`.
    #[serde(default)]
    pub resync_id: String,
    /// Whether to backfill existing rows with an initial snapshot.
    #[serde(default)]
    pub snapshot: SnapshotMode,
    /// Name of the replication slot, which is created if it does not exist. By default, each job creates a slot named
    /// after its job id.
    pub slot: Option<String>,
    /// Gives the source a private replication slot and publication, named after `slot` and this suffix. Without a
    /// snapshot, it starts at the position of `slot` if that exists. Materialized tables set this option.
    pub owner: Option<String>,
    /// With `owner`: `slot` as it was given.
    #[serde(skip)]
    pub declared_slot: Option<String>,
    /// An existing publication that contains all the tables. By default, the source creates one.
    pub publication: Option<String>,
    /// Whether to reject tables without `REPLICA IDENTITY FULL`, so that `before` and `after` are always complete rows.
    #[serde(default)]
    pub full_rows: bool,
    /// Columns with their [declared types](../reference/postgres.md#declared-types), to which their values are
    /// converted.
    pub row_type: Option<RowType>,
    /// A separate row type for each table, keyed by its exact `SCHEMA.TABLE`, as an alternative to `row-type`.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, String>")]
    pub row_types: BTreeMap<String, Option<RowType>>,
    /// Whether to remove the trailing spaces of [`char(n)` values](../reference/postgres.md#fixed-length-strings).
    #[serde(default)]
    pub trim_char: bool,
    /// With `initial-only`: whether to emit plain rows instead of change events, possibly as
    /// [columnar chunks](typed-rows.md#columns) of the columns in `row-type`. The stream's format is then `raw`.
    #[serde(default)]
    pub chunks: bool,
    /// With `initial-only`: whether a table includes the rows of the tables that inherit from it.
    #[serde(default)]
    pub inherited: bool,
    /// What to do when a table's columns change.
    #[serde(default)]
    pub schema_changes: SchemaChanges,
    /// What to do when a table's contents change [without change events](../reference/postgres.md#gaps), for example
    /// when a partition is dropped.
    #[serde(default)]
    pub gaps: OnGap,
    /// Size of the largest transaction, measured by its events, that a checkpoint waits for. Larger transactions may be
    /// split across checkpoints.
    #[serde(default = "default_transaction_size")]
    pub transaction_size: ByteSize,
    /// Number of recent checkpoints for which the replication slot retains WAL, so that the job can be restored from
    /// them.
    #[serde(default = "default_retained")]
    pub retained_checkpoints: NonZeroU16,
    /// How long to wait for a response from the server.
    #[serde(default = "default_timeout")]
    pub timeout: Span,
    /// Certificates for TLS.
    pub tls: Option<TlsOptions>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SnapshotMode {
    /// take a snapshot, then stream changes
    #[default]
    Initial,
    /// stream only changes, starting at the slot's position
    Never,
    /// take a snapshot and finish, without a replication slot
    InitialOnly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SchemaChanges {
    /// log the change, and emit later events with the new columns
    #[default]
    Follow,
    /// fail the job before the first event with the new columns
    Fail,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OnGap {
    /// fail the job and report the table
    #[default]
    Fail,
    /// emit a truncate event, and take a new snapshot of the table
    Copy,
    /// log a warning and continue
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
        let mut options: Self = parse_options("source", "postgres", text)?;
        if let Some(owner) = &options.owner {
            let prefix = options.slot.as_deref().unwrap_or("millrace");
            let room = NAME_BYTES_MAX.saturating_sub(owner.len() + 1);
            let own = format!("{prefix:.room$}_{owner}");
            options.declared_slot = options.slot.replace(own);
        }

        let is_slot = |name: &String| {
            let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
            is_plain && (1..=NAME_BYTES_MAX).contains(&name.len())
        };
        let is_declared = options.row_type.is_some() || !options.row_types.is_empty();
        let needs_table_states = options.mark_snapshots
            || options.fill_defaults
            || !options.exclude_columns.is_empty()
            || !options.resync.is_empty();
        let reason = if options.tables.len() > TABLES_MAX || options.tables.is_empty() != options.discovers() {
            format!("set either \"include\", or \"tables\" with 1 to {TABLES_MAX} tables")
        } else if !options.exclude.is_empty() && !options.discovers() {
            "\"exclude\" needs \"include\"".to_owned()
        } else if options.discovers() && options.snapshot == SnapshotMode::Never {
            "\"include\" requires snapshots of new tables; set \"snapshot\" to \"initial\"".to_owned()
        } else if (options.typed || options.truncate_first) && !options.describe {
            "\"typed\" and \"truncate-first\" need describe = true".to_owned()
        } else if options.describe && (is_declared || options.chunks) {
            "\"describe\" cannot be combined with \"row-type\", \"row-types\" or \"chunks\"".to_owned()
        } else if !options.slot.iter().all(is_slot) {
            format!("\"slot\" must have 1 to {NAME_BYTES_MAX} lower-case letters, digits and underscores")
        } else if options.chunks && options.snapshot != SnapshotMode::InitialOnly {
            "\"chunks\" cannot carry change events; set \"snapshot\" to \"initial-only\"".to_owned()
        } else if options.inherited && options.snapshot != SnapshotMode::InitialOnly {
            "\"inherited\" needs snapshot = \"initial-only\"; to read changes, list each child table".to_owned()
        } else if options.gaps == OnGap::Copy && options.snapshot == SnapshotMode::Never {
            "gaps = \"copy\" takes snapshots: set \"snapshot\" to \"initial\"".to_owned()
        } else if needs_table_states && !options.table_states {
            "\"mark-snapshots\", \"fill-defaults\", \"exclude-columns\" and \"resync\" need table-states = true"
                .to_owned()
        } else if options.keep_deletes && (!options.table_states || options.mark_snapshots) {
            "\"keep-deletes\" needs table-states = true, and cannot be combined with \"mark-snapshots\"".to_owned()
        } else if options.has_independent_tables() && !(options.discovers() && options.describe) {
            "\"table-states\" needs \"include\" and describe = true".to_owned()
        } else if !options.resync.is_empty() && options.resync_id.is_empty() {
            "\"resync\" needs a \"resync-id\"".to_owned()
        } else {
            return Ok(options);
        };
        Err(ConnectorError::Options { kind: "source", connector: "postgres", reason })
    }

    pub(super) fn discovers(&self) -> bool {
        !self.include.is_empty()
    }

    /// Returns whether the source maintains a publication of the tables that match its patterns.
    pub(super) fn owns_publication(&self) -> bool {
        self.publication.is_none() && self.discovers()
    }

    pub(super) fn has_independent_tables(&self) -> bool {
        self.table_states && self.snapshot != SnapshotMode::InitialOnly
    }

    pub(super) fn excludes(&self, table: &TableName, column: &str) -> bool {
        self.exclude_columns.iter().any(|pattern| patterns::matches_column(pattern, table, column))
    }

    pub(super) fn row_type_of(&self, table: &TableName) -> Option<&RowType> {
        self.row_types.get(&table.to_string()).map_or(self.row_type.as_ref(), Option::as_ref)
    }

    pub(super) fn database(&self) -> Database {
        Database::new(&self.url, self.password.as_ref(), self.tls.as_ref(), self.timeout)
    }
}
