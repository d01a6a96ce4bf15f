//! Asks a database who it is and which mirrors read or write it, because URLs cannot tell that.
//!
//! Invariant: a survey changes nothing, takes no lock on a user's table, and needs no privileges.

use std::collections::{HashMap, HashSet};

use millrace_connector_api::change_events::MIRROR_SLOT_PREFIX;
use millrace_connector_api::{AccessPolicy, ConnectorError};

use crate::catalog::TableName;
use crate::client::{Connection, Database, Mode, Row};
use crate::error::{Error, Result};
use crate::standby;

/// Maximum number of the sinks' own tables that are read, and of the rows from each query.
const SINK_TABLES_MAX: usize = 32;
const ROWS_MAX: usize = 100_000;

const INSTANCE: &str = "\
    SELECT concat(extract(epoch FROM pg_postmaster_start_time()), '/', oid) FROM pg_database \
    WHERE datname = current_database()";

const SLOTS: &str = "\
    SELECT slot_name, active, slot_name IN (SELECT pubname FROM pg_publication), \
        greatest(0, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn) \
    FROM pg_replication_slots WHERE database = current_database() ORDER BY slot_name";

const OTHER_SLOTS: &str =
    "SELECT slot_name FROM pg_replication_slots WHERE database IS DISTINCT FROM current_database()";

/// Reading a view or a table with row security could run another user's code.
const SINK_TABLES: &str = "\
    SELECT oid::regclass, relname = 'millrace_sink_tables', \
        has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT') AND NOT relrowsecurity \
    FROM pg_class WHERE relname IN ('millrace_sink_writers', 'millrace_sink_tables') AND relkind = 'r' LIMIT $1";

/// A logical replication slot.
#[derive(Debug, Clone)]
pub struct Slot {
    /// Its name.
    pub name: String,
    /// Whether someone is reading it.
    pub is_active: bool,
    /// Whether a publication has the same name, as the one that a mirror creates does.
    pub has_publication: bool,
    /// The WAL that it retains.
    pub retained_bytes: u64,
}

/// What a database says about itself. It omits what the user may not read.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    /// Tells the database from all others, including clones, until its server restarts.
    pub(crate) instance: String,
    /// The database's replication slots.
    pub slots: Vec<Slot>,
    /// The names of the server's other slots, which this database cannot use.
    pub(crate) other_slots: HashSet<String>,
    pub(crate) publications: HashSet<String>,
    /// A warning if the server would count a mirror of this database as a synchronous standby.
    pub standby_warning: Option<String>,
    /// Whether a sink has created its staging tables here.
    pub has_sink_tables: bool,
    /// The mirror that owns each target table.
    pub(crate) owners: HashMap<TableName, String>,
}

impl Survey {
    /// Returns the replication slot with this name.
    #[must_use]
    pub fn slot(&self, name: &str) -> Option<&Slot> {
        self.slots.iter().find(|slot| slot.name == name)
    }

    /// Returns the names of the mirrors that read the database, except those with custom slot names.
    pub fn reading_mirrors(&self) -> impl Iterator<Item = &str> {
        self.slots.iter().filter_map(|slot| slot.name.strip_prefix(MIRROR_SLOT_PREFIX))
    }

    pub(crate) async fn of(database: &Database, policy: &AccessPolicy) -> Result<Self, ConnectorError> {
        Box::pin(database.probe(async { Self::read(&mut database.connect(policy, Mode::Sql).await?).await })).await
    }

    async fn read(connection: &mut Connection) -> Result<Self> {
        let instance = connection.query_one(INSTANCE, &[]).await?.get(0)?;
        let standby_warning = standby::warning(connection).await?;
        let mut survey = Self { instance, standby_warning, ..Self::default() };

        for row in query_if_allowed(connection, SLOTS).await? {
            survey.slots.push(Slot {
                name: row.get(0)?,
                is_active: row.is(1),
                has_publication: row.is(2),
                retained_bytes: row.get(3)?,
            });
        }

        survey.other_slots = names(connection, OTHER_SLOTS).await?;
        survey.publications = names(connection, "SELECT pubname FROM pg_publication").await?;

        for row in connection.query(SINK_TABLES, &[&SINK_TABLES_MAX.to_string()]).await? {
            let table: String = row.get(0)?;
            let lists_owners = row.is(1);
            let is_readable = row.is(2);

            survey.has_sink_tables = true;
            if is_readable && lists_owners {
                survey.read_owners(connection, &table).await?;
            }
        }
        Ok(survey)
    }

    async fn read_owners(&mut self, connection: &mut Connection, table: &str) -> Result<()> {
        let select = format!("SELECT owns, table_schema, table_name, owner FROM {table} LIMIT {ROWS_MAX}");
        for row in query_if_allowed(connection, &select).await? {
            if row.is(0) {
                self.owners.insert(TableName { schema: row.get(1)?, table: row.get(2)? }, row.get(3)?);
            }
        }
        Ok(())
    }
}

async fn names(connection: &mut Connection, select: &str) -> Result<HashSet<String>> {
    let rows = query_if_allowed(connection, &format!("{select} LIMIT {ROWS_MAX}")).await?;
    rows.iter().map(|row| row.get(0)).collect()
}

/// Returns no rows if a privilege, an object or a feature is missing. Hosted servers withhold some system functions.
async fn query_if_allowed(connection: &mut Connection, sql: &str) -> Result<Vec<Row>> {
    match connection.query(sql, &[]).await {
        Err(Error::Server(error)) if error.code.starts_with("42") || error.code.starts_with("0A") => Ok(Vec::new()),
        result => result,
    }
}
