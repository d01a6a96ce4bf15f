//! The table `millrace_sink_tables`, which stores the owner and the state of each target table.
//!
//! A state changes in the transaction that commits the table's changes, so it always matches the latest commit. A sink
//! also has rows for tables that it was refused, so that those stay paused after a restart.

use std::collections::HashMap;
use std::fmt;

use postgres_protocol::escape::escape_literal;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::options::Options;
use crate::catalog::TableName;
use crate::client::{Connection, identifier};
use crate::error::{Error, Result};

/// The names in the second parameter.
const LISTED: &str = "SELECT * FROM json_to_recordset($2) AS listed(schema text, \"table\" text)";

pub const TAKEN_OVER: &str = "another mirror has taken over the target table";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum State {
    #[default]
    Streaming,
    /// Changes go to this snapshot table.
    Snapshotting(TableName),
    /// Changes are dropped, for this reason.
    Paused(String),
}

/// What the user's privileges allow.
#[derive(PartialEq, Eq)]
pub enum Access {
    Granted,
    /// The table is missing, and the user may create it.
    MayCreate,
    Denied,
}

/// One owner's view of the table. Checkpoints store this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registry {
    pub schema: String,
    owner: String,
}

impl fmt::Display for Registry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the owner {:?} in the schema {:?}", self.owner, self.schema)
    }
}

impl Registry {
    /// Returns `None` unless the sink keeps a state for each table.
    pub async fn of(connection: &mut Connection, options: &Options) -> Result<Option<Self>> {
        let Some(owner) = options.owner.clone() else { return Ok(None) };
        let schema = match &options.staging_schema {
            Some(schema) => schema.clone(),
            None => connection.query_one("SELECT coalesce(current_schema(), 'public')", &[]).await?.get(0)?,
        };
        Ok(Some(Self { schema, owner }))
    }

    fn table(&self) -> String {
        format!("{}.millrace_sink_tables", identifier(&self.schema))
    }

    /// Returns a query for the ids of this owner's tables.
    pub fn owned_ids_sql(&self) -> String {
        format!(
            "SELECT c.oid FROM {} JOIN pg_namespace n ON nspname = table_schema::name
             JOIN pg_class c ON relnamespace = n.oid AND relname = table_name::name WHERE owns AND owner = {}",
            self.table(),
            escape_literal(&self.owner)
        )
    }

    /// Returns how the names of this owner's snapshot tables begin.
    pub fn snapshot_prefix(&self) -> String {
        format!("millrace_sink_{:016x}_", xxh3_64(self.owner.as_bytes()))
    }

    /// Creates the table if it is missing. Returns whether the user's privileges suffice for table states.
    pub async fn open(&self, connection: &mut Connection) -> Result<bool> {
        let access = self.access(connection).await?;
        if access == Access::MayCreate {
            self.create(connection).await?;
        }
        Ok(access != Access::Denied)
    }

    pub async fn exists(&self, connection: &mut Connection) -> Result<bool> {
        Ok(connection.query_one("SELECT to_regclass($1) IS NOT NULL", &[&self.table()]).await?.is(0))
    }

    /// Returns one of this owner's tables that is not streaming.
    pub async fn first_incomplete(&self, connection: &mut Connection) -> Result<Option<TableName>> {
        let select = format!(
            "SELECT table_schema, table_name FROM {}
             WHERE owner = $1 AND (NOT owns OR paused IS NOT NULL OR snapshot_table IS NOT NULL) ORDER BY 1, 2 LIMIT 1",
            self.table()
        );
        let Some(row) = connection.query(&select, &[&self.owner]).await?.pop() else { return Ok(None) };
        Ok(Some(TableName { schema: row.get(0)?, table: row.get(1)? }))
    }

    pub async fn access(&self, connection: &mut Connection) -> Result<Access> {
        const PRIVILEGES: &str = "\
            SELECT has_schema_privilege($1, 'CREATE'), to_regclass($2) IS NOT NULL, \
                bool_and(has_table_privilege(to_regclass($2), privilege)) \
            FROM unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) privilege";

        let row = connection.query_one(PRIVILEGES, &[&self.schema, &self.table()]).await?;
        let may_create = row.is(0);
        let exists = row.is(1);
        let may_write = row.is(2);
        if !exists && may_create {
            return Ok(Access::MayCreate);
        }
        if !may_write {
            return Ok(Access::Denied);
        }

        // Stored states must keep their effect, even if the privilege to create tables was revoked.
        let states = format!("SELECT FROM {} WHERE owner = $1 LIMIT 1", self.table());
        let is_granted = may_create || !connection.query(&states, &[&self.owner]).await?.is_empty();
        Ok(if is_granted { Access::Granted } else { Access::Denied })
    }

    async fn create(&self, connection: &mut Connection) -> Result<()> {
        let create = format!(
            "SELECT pg_advisory_xact_lock(hashtext('millrace staging'));
             CREATE TABLE IF NOT EXISTS {} (
                 owner text, table_schema text, table_name text, owns boolean NOT NULL,
                 snapshot_schema text, snapshot_table text, paused text,
                 PRIMARY KEY (owner, table_schema, table_name),
                 EXCLUDE (table_schema WITH =, table_name WITH =) WHERE (owns))",
            self.table()
        );
        connection.execute(&create).await.map(drop)
    }

    /// Returns the committed state of each of these tables.
    pub async fn states(&self, connection: &mut Connection, names: &[TableName]) -> Result<HashMap<TableName, State>> {
        let select = format!(
            "SELECT table_schema, table_name, owns, snapshot_schema, snapshot_table, paused FROM {}
             WHERE owner = $1 AND (table_schema, table_name) IN ({LISTED})",
            self.table()
        );

        let mut states: HashMap<_, _> = names.iter().map(|name| (name.clone(), State::Streaming)).collect();
        for row in connection.query(&select, &[&self.owner, &list(names)?]).await? {
            let state = if let Some(reason) = row.optional(5)? {
                State::Paused(reason)
            } else if !row.is(2) {
                State::Paused(TAKEN_OVER.to_owned())
            } else if let Some(table) = row.optional(4)? {
                State::Snapshotting(TableName { schema: row.get(3)?, table })
            } else {
                State::Streaming
            };
            states.insert(TableName { schema: row.get(0)?, table: row.get(1)? }, state);
        }
        Ok(states)
    }

    /// Stores a table's state. Returns the state that holds, which is paused if the table was taken over.
    pub async fn store(&self, connection: &mut Connection, name: &TableName, state: State) -> Result<State> {
        let upsert = format!(
            "INSERT INTO {} VALUES ($1, $2, $3, false, nullif($4, ''), nullif($5, ''), nullif($6, ''))
             ON CONFLICT (owner, table_schema, table_name) DO UPDATE SET snapshot_schema = excluded.snapshot_schema,
                 snapshot_table = excluded.snapshot_table, paused = excluded.paused
             RETURNING owns OR paused IS NOT NULL",
            self.table()
        );
        let [schema, table, reason] = match &state {
            State::Streaming => ["", "", ""],
            State::Snapshotting(snapshot) => [snapshot.schema.as_str(), snapshot.table.as_str(), ""],
            State::Paused(reason) => ["", "", reason.as_str()],
        };

        let row =
            connection.query_one(&upsert, &[&self.owner, &name.schema, &name.table, schema, table, reason]).await?;
        Ok(if row.is(0) { state } else { State::Paused(TAKEN_OVER.to_owned()) })
    }

    /// Returns the other owners of these tables. Dropping a table ends its ownership.
    pub async fn other_owners(
        &self,
        connection: &mut Connection,
        names: &[TableName],
    ) -> Result<HashMap<TableName, String>> {
        let select = format!(
            "SELECT table_schema, table_name, owner FROM {}
             WHERE owns AND owner <> $1 AND (table_schema, table_name) IN ({LISTED})
               AND (snapshot_table IS NOT NULL
                    OR EXISTS (SELECT FROM pg_tables WHERE schemaname = table_schema::name AND tablename = table_name::name))",
            self.table()
        );
        let rows = connection.query(&select, &[&self.owner, &list(names)?]).await?;
        rows.iter().map(|row| Ok((TableName { schema: row.get(0)?, table: row.get(1)? }, row.get(2)?))).collect()
    }

    /// Returns the tables that this owner was refused, or has lost to another one.
    pub async fn refused(&self, connection: &mut Connection) -> Result<Vec<TableName>> {
        let select = format!("SELECT table_schema, table_name FROM {} WHERE owner = $1 AND NOT owns", self.table());
        let rows = connection.query(&select, &[&self.owner]).await?;
        rows.iter().map(|row| Ok(TableName { schema: row.get(0)?, table: row.get(1)? })).collect()
    }

    pub async fn forget_refused(&self, connection: &mut Connection) -> Result<()> {
        let delete = format!("DELETE FROM {} WHERE owner = $1 AND NOT owns", self.table());
        connection.query(&delete, &[&self.owner]).await.map(drop)
    }

    /// Becomes the owner of these tables. An earlier owner pauses them at its next commit.
    pub async fn claim(&self, connection: &mut Connection, names: &[TableName]) -> Result<()> {
        let table = self.table();
        let names = list(names)?;
        let revoke = format!(
            "UPDATE {table} SET owns = false WHERE owns AND owner <> $1 AND (table_schema, table_name) IN ({LISTED})"
        );
        connection.query(&revoke, &[&self.owner, &names]).await?;

        let claim = format!(
            "INSERT INTO {table} AS known SELECT $1::text, names.*, true FROM ({LISTED}) names
             ON CONFLICT (owner, table_schema, table_name) DO UPDATE SET owns = true WHERE NOT known.owns"
        );
        connection.query(&claim, &[&self.owner, &names]).await.map(drop)
    }

    /// Becomes the owner of a table, unless it has one or was refused.
    pub async fn adopt(&self, connection: &mut Connection, name: &TableName) -> Result<()> {
        let insert = format!("INSERT INTO {} VALUES ($1, $2, $3, true) ON CONFLICT DO NOTHING", self.table());
        connection.query(&insert, &[&self.owner, &name.schema, &name.table]).await.map(drop)
    }

    /// Returns for each of this owner's tables whether it still owns it, and its id if it exists.
    pub async fn copies(&self, connection: &mut Connection) -> Result<Vec<(TableName, bool, Option<u32>)>> {
        let select = format!(
            "SELECT table_schema, table_name, owns, c.oid FROM {} LEFT JOIN pg_namespace n ON nspname = table_schema::name
             LEFT JOIN pg_class c ON relnamespace = n.oid AND relname = table_name::name WHERE owner = $1",
            self.table()
        );

        let mut copies = Vec::new();
        for row in connection.query(&select, &[&self.owner]).await? {
            copies.push((TableName { schema: row.get(0)?, table: row.get(1)? }, row.is(2), row.optional(3)?));
        }
        Ok(copies)
    }

    /// Drops the snapshot tables that no state refers to, except those whose names begin with `spared`.
    pub async fn drop_leftovers(&self, connection: &mut Connection, spared: Option<&str>) -> Result<()> {
        let select = format!(
            "SELECT schemaname, tablename FROM pg_tables WHERE starts_with(tablename, $1) AND pg_has_role(tableowner, 'USAGE')
             AND NOT EXISTS (SELECT FROM {} WHERE snapshot_table = tablename AND owns)",
            self.table()
        );
        for row in connection.query(&select, &[&self.snapshot_prefix()]).await? {
            let snapshot = TableName { schema: row.get(0)?, table: row.get(1)? };
            if !spared.is_some_and(|prefix| snapshot.table.starts_with(prefix)) {
                self.drop_snapshot(connection, &snapshot).await?;
            }
        }
        Ok(())
    }

    /// Whoever can write to the sink's own tables must not be able to have any other table dropped or renamed.
    pub fn check_snapshot(&self, snapshot: &TableName) -> Result<()> {
        if snapshot.table.starts_with(&self.snapshot_prefix()) {
            return Ok(());
        }
        Err(Error::unusable(
            format!("{snapshot} is not a snapshot table of the owner {:?}", self.owner),
            "run the job with its original \"owner\" (mirror: its original name)",
        ))
    }

    pub async fn drop_snapshot(&self, connection: &mut Connection, snapshot: &TableName) -> Result<()> {
        self.check_snapshot(snapshot)?;
        connection.execute(&format!("DROP TABLE IF EXISTS {}", snapshot.quoted())).await.map(drop)
    }

    /// Forgets all tables of this owner, and drops its unfinished snapshots. Returns whether it has owned a table.
    pub async fn release(&self, connection: &mut Connection) -> Result<bool> {
        let delete = format!("DELETE FROM {} WHERE owner = $1 RETURNING owns", self.table());
        match connection.query(&delete, &[&self.owner]).await {
            Ok(rows) => {
                self.drop_leftovers(connection, None).await?;
                Ok(rows.iter().any(|row| row.is(0)))
            }
            Err(error) if error.has_code("42P01") => Ok(false),
            Err(error) => Err(error),
        }
    }
}

fn list(names: &[TableName]) -> Result<String> {
    Ok(serde_json::to_string(names).map_err(std::io::Error::from)?)
}
