//! The sink's own tables, in which parts wait for their checkpoint.
//!
//! Each attempt of a subtask is a *writer*, and numbers its parts from 0. Its row counts the parts that are committed,
//! which tells a repeated commit from one whose parts are lost.

use millrace_connector_api::SinkContext;
use millrace_types::JobId;
use serde::{Deserialize, Serialize};

use super::applying::{Prepared, Rules, adopt_key};
use super::cascades::Cascades;
use super::part::Stored;
use super::replacing;
use super::routing::Router;
use crate::client::{Connection, Encoding, fields, identifier};
use crate::error::{Error, Result};
use crate::types::Kinds;

const WRITERS: &str = "millrace_sink_writers";
const PARTS: &str = "millrace_sink_parts";

/// The parts of one writer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staging {
    schema: String,
    /// A UUID, so that no other database has it.
    writer: String,
}

impl Staging {
    /// Registers a new writer. Creates the tables if they are missing.
    pub async fn open(connection: &mut Connection, schema: Option<&str>, context: &SinkContext) -> Result<Self> {
        let schema = match schema {
            Some(schema) => schema.to_owned(),
            None => connection.query_one("SELECT coalesce(current_schema(), 'public')", &[]).await?.get(0)?,
        };
        let mut staging = Self { schema, writer: String::new() };
        let (writers, parts) = staging.tables();
        // A user who may not create tables can use those that another has created.
        if !staging.has_tables(connection).await? {
            // The server takes longer to compress a part than to write it.
            let create = format!(
                "SELECT pg_advisory_xact_lock(hashtext('millrace staging'));
                 CREATE TABLE IF NOT EXISTS {writers} (
                     id uuid PRIMARY KEY DEFAULT gen_random_uuid(), started timestamptz NOT NULL DEFAULT clock_timestamp(),
                     job text NOT NULL, sink text NOT NULL, subtask bigint NOT NULL,
                     committed bigint NOT NULL DEFAULT 0, kept bigint NOT NULL DEFAULT 0);
                 CREATE TABLE IF NOT EXISTS {parts} (
                     writer uuid REFERENCES {writers} ON DELETE CASCADE, number bigint, changes bytea NOT NULL,
                     PRIMARY KEY (writer, number));
                 ALTER TABLE {parts} ALTER changes SET STORAGE EXTERNAL"
            );
            let remedy = "grant CREATE on the schema so that the sink can create its two staging tables, or choose \
                          another \"staging-schema\" (SQL: 'sink.staging-schema'; mirror: --sink staging-schema=NAME)";
            connection.execute(&create).await.map_err(|error| error.if_denied(remedy))?;
        }

        // A UUID of version 8 may have any layout. This one begins with the attempt, which the table has no column for.
        let id = "overlay(overlay(gen_random_uuid()::text PLACING $4::text FROM 1) PLACING '8' FROM 15)::uuid";
        let register = format!("INSERT INTO {writers} (id, job, sink, subtask) VALUES ({id}, $1, $2, $3) RETURNING id");
        let (job, sink) = (context.job.to_string(), format!("{}-{}", context.submitted_at.0, context.node));
        let (subtask, attempt) = (context.subtask.to_string(), format!("{:08x}", context.attempt));
        staging.writer = connection.query_one(&register, &[&job, &sink, &subtask, &attempt]).await?.get(0)?;
        Ok(staging)
    }

    fn tables(&self) -> (String, String) {
        let schema = identifier(&self.schema);
        (format!("{schema}.{WRITERS}"), format!("{schema}.{PARTS}"))
    }

    async fn has_tables(&self, connection: &mut Connection) -> Result<bool> {
        Ok(connection.query_one("SELECT to_regclass($1) IS NOT NULL", &[&self.tables().1]).await?.is(0))
    }

    pub async fn store(&self, connection: &mut Connection, number: u64, part: &[u8]) -> Result<()> {
        let insert = format!("INSERT INTO {} VALUES ($1::text::uuid, $2, $3)", self.tables().1);
        connection
            .start(&insert, &[self.writer.as_bytes(), &number.to_be_bytes(), part].map(Some), Encoding::Binary)
            .await?;
        connection.next_row().await.map(drop)
    }

    /// Keeps the parts before this number for a savepoint, even if the job goes back to an earlier checkpoint.
    pub async fn keep(&self, connection: &mut Connection, end: u64) -> Result<()> {
        let keep = format!("UPDATE {} SET kept = $2 WHERE id = $1", self.tables().0);
        connection.query(&keep, &[&self.writer, &end.to_string()]).await.map(drop)
    }

    /// Returns the first uncommitted part before this number, if the writer's own job takes care of its rows: that job
    /// is still running, or a later attempt of it has committed.
    pub async fn part_left_to_its_job(
        &self,
        connection: &mut Connection,
        end: u64,
        running_jobs: &[JobId],
    ) -> Result<Option<Vec<u8>>> {
        if !self.has_tables(connection).await? {
            return Ok(None);
        }

        // Releases up to 0.4 gave writers random ids, so only a writer of the same subtask proves a later attempt.
        let (writers, parts) = self.tables();
        let find = format!(
            "SELECT own.job, EXISTS (
                 SELECT FROM {writers} w
                 WHERE (w.job, w.sink) = (own.job, own.sink) AND w.committed > 0 AND w.started > own.started
                   AND (w.subtask = own.subtask
                        OR substr(own.id::text, 15, 1) = '8' AND substr(w.id::text, 15, 1) = '8'
                           AND left(w.id::text, 8) <> left(own.id::text, 8)))
             FROM {writers} own WHERE own.id = $1 AND own.committed < $2"
        );
        let Some(writer) = connection.query(&find, &[&self.writer, &end.to_string()]).await?.pop() else {
            return Ok(None);
        };
        let job: String = writer.get(0)?;
        let is_rewritten = writer.is(1);
        if !is_rewritten && !running_jobs.iter().any(|running| running.to_string() == job) {
            return Ok(None);
        }

        let read = format!("SELECT changes FROM {parts} WHERE writer = $1::text::uuid ORDER BY number LIMIT 1");
        connection.start(&read, &[Some(self.writer.as_bytes())], Encoding::Binary).await?;
        let Some(row) = connection.next_row().await? else { return Ok(None) };
        Ok(fields(&row)?.first().copied().flatten().map(<[u8]>::to_vec))
    }

    /// Applies the parts before this number that are not committed yet, within the connection's transaction.
    pub async fn commit(
        &self,
        connection: &mut Connection,
        end: u64,
        kinds: &mut Kinds,
        rules: Rules<'_>,
        mut router: Option<&mut Router>,
    ) -> Result<()> {
        let (writers, parts) = self.tables();
        // The lock makes another attempt that commits the same parts wait, and then find nothing to do. A plain
        // `FOR UPDATE` would also block the foreign key check of each part that is staged meanwhile.
        let lock = format!("SELECT committed FROM {writers} WHERE id = $1 FOR NO KEY UPDATE");
        let committed: u64 = match connection.query(&lock, &[&self.writer]).await.map(|mut rows| rows.pop()) {
            Ok(Some(row)) => row.get(0)?,
            Err(error) if !error.has_code("42P01") => return Err(error),
            _ => return Err(self.lost("this database does not know whether it was committed")),
        };
        if committed > end {
            rules.log.line(
                "the target tables already contain changes made after the restored savepoint or checkpoint; these \
                 changes are applied again",
            );
        }
        let take = format!("DELETE FROM {parts} WHERE writer = $1::text::uuid AND number = $2 RETURNING changes");
        let mut cascades = Cascades::default();
        for number in committed..end {
            connection
                .start(&take, &[Some(self.writer.as_bytes()), Some(&number.to_be_bytes())], Encoding::Binary)
                .await?;
            let row = connection
                .next_row()
                .await?
                .ok_or_else(|| self.lost("it was deleted before its commit, or a failover has undone it"))?;
            let bytes = fields(&row)?.first().copied().flatten().unwrap_or_default();
            match (&mut router, Stored::decode(bytes)?) {
                (Some(router), stored) => router.apply(connection, kinds, stored, rules).await?,
                (None, Stored::V1(mut part)) => {
                    Box::pin(adopt_key(connection, kinds, &mut part, rules.key)).await?;
                    cascades.apply(&mut Prepared::new(connection, kinds, &part).await?, kinds, rules).await?;
                }
                (None, Stored::Steps(steps)) => {
                    for (table, step) in steps {
                        replacing::change_column(connection, kinds, &table, step).await?;
                    }
                }
            }
        }
        cascades.check()?;

        let count = format!("UPDATE {writers} SET committed = $2 WHERE id = $1 AND committed < $2");
        connection.query(&count, &[&self.writer, &end.to_string()]).await.map(drop)
    }

    /// Fails if the database has lost commits of this writer, as it does when it is restored from a backup.
    pub async fn check_committed(&self, connection: &mut Connection, committed: u64) -> Result<()> {
        let select = format!("SELECT FROM {} WHERE id = $1 AND committed >= $2", self.tables().0);
        match connection.query(&select, &[&self.writer, &committed.to_string()]).await {
            Ok(rows) if !rows.is_empty() => Ok(()),
            Err(error) if !error.has_code("42P01") => Err(error),
            _ => Err(self.lost("the database has gone back to a state before its commit")),
        }
    }

    pub fn lost(&self, fault: &str) -> Error {
        Error::unusable(
            format!(
                "a checkpoint refers to output that writer {} staged in {}, but {fault}",
                self.writer,
                self.tables().0
            ),
            "correct the database URL, or restore the sink's staging tables. To continue without that output, give \
             the sink a new uid and run with --allow-non-restored-state. In SQL, start a new job; with `millrace \
             mirror`, use --overwrite",
        )
    }

    /// Deletes what the earlier attempts of this subtask have left. Call this once a checkpoint of this attempt is
    /// complete: by then all subtasks have committed what they have restored.
    pub async fn delete_leftovers(&self, connection: &mut Connection, parallelism: u32) -> Result<()> {
        let (writers, parts) = self.tables();
        let delete = format!(
            "WITH earlier AS (
                 SELECT w.* FROM {writers} w JOIN {writers} own USING (job, sink)
                 WHERE own.id = $1 AND w.started < own.started AND w.subtask % $2 = own.subtask),
             unused AS (DELETE FROM {writers} WHERE id IN (SELECT id FROM earlier WHERE committed = 0 AND kept = 0))
             DELETE FROM {parts} p USING earlier WHERE p.writer = earlier.id AND p.number >= earlier.kept"
        );
        connection.query(&delete, &[&self.writer, &parallelism.to_string()]).await.map(drop)
    }

    /// Deletes the parts from this number on.
    pub async fn discard(&self, connection: &mut Connection, first: u64) -> Result<()> {
        let delete = format!("DELETE FROM {} WHERE writer = $1 AND number >= $2", self.tables().1);
        connection.query(&delete, &[&self.writer, &first.to_string()]).await.map(drop)
    }
}
