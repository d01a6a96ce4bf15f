//! Copies one database into another, with either of the source's stream loops.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use bytes::Bytes;
use millrace_test_servers::{PostgresServer, Psql};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::cases::{CASES, CONSTANT_DEFAULT, Case, PARTED, TEMPORARY_PARENT};
use crate::postgres::drivers::{PATIENCE, Reading, Writing};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// The source has no `table-states`, and the sink writes into existing tables.
    ExactlyOnce,
    AtLeastOnce,
    /// The options of `millrace mirror`, with a publication of all tables.
    TableStates,
    /// The same with the source's own publication, which is the default.
    OwnPublication,
}

impl Setup {
    pub fn has_table_states(self) -> bool {
        matches!(self, Self::TableStates | Self::OwnPublication)
    }

    pub fn cases(self) -> Vec<Case> {
        // PostgreSQL refuses this for a table that is published by name.
        let unlogs_table = |(table, statements, _): &Case| {
            *table != PARTED && statements.iter().any(|sql| sql.contains("SET UNLOGGED"))
        };
        CASES.iter().copied().filter(|case| self != Self::OwnPublication || !unlogs_table(case)).collect()
    }

    /// Returns whether a case needs a new snapshot of its table, or `None` if that depends on timing.
    pub fn copies_again(self, (_, statements, is_gap): Case) -> Option<bool> {
        // With `fill-defaults`, the sink gives the value to the existing rows.
        if self.has_table_states() && statements == CONSTANT_DEFAULT {
            return Some(false);
        }
        // Until the source has published the parent, the server sends the changes as those of the table itself.
        if self == Self::OwnPublication && statements == TEMPORARY_PARENT {
            return None;
        }
        Some(is_gap)
    }

    /// Returns what has to be equal in the end. Only with table states does the copy follow the table's columns.
    pub fn compared(self) -> &'static str {
        if self.has_table_states() { "it::text" } else { COMMON_COLUMNS }
    }
}

/// The columns that every table and its copy have at all times.
pub const COMMON_COLUMNS: &str = "k, v";

pub struct Mirror {
    pub reading: Reading,
    writing: Writing,
    sink: Value,
    checkpoint: (Vec<u8>, Vec<Bytes>),
}

impl Mirror {
    pub async fn copy(&mut self) -> Result<()> {
        let events = self.reading.next_texts().await?;
        self.writing.write(&events).await
    }

    pub async fn checkpoint(&mut self) -> Result<()> {
        let committables = self.writing.prepare().await?;
        self.writing.sink.commit(&committables).await?;
        self.checkpoint = (self.reading.checkpoint(), committables);
        Ok(())
    }

    pub async fn fail(&mut self) -> Result<()> {
        self.reading.context.attempt += 1;
        self.reading.restore(&self.checkpoint.0)?;
        self.writing = Writing::open(&self.sink, &self.checkpoint.1).await?;
        Ok(())
    }

    /// Copies until a condition holds.
    pub async fn until(
        &mut self,
        from: &mut Psql,
        mut holds: impl FnMut(&Self, &mut Psql) -> Result<bool>,
    ) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        while !holds(self, from)? {
            ensure!(
                Instant::now() < deadline,
                "the mirror does not catch up:\n{}{}",
                self.reading.log.text(),
                self.writing.log.text()
            );
            // The log has to move, or the source would have nothing to say.
            from.run("SELECT pg_logical_emit_message(true, '', ''), pg_sleep(0.01)")?;
            self.copy().await?;
            self.checkpoint().await?;
        }
        Ok(())
    }
}

/// Creates both databases with a table for each definition, and returns sessions, the mirror and the tables' names.
pub async fn start(
    server: &PostgresServer,
    seed: u64,
    tables: &[&str],
    setup: Setup,
) -> Result<([Psql; 2], Mirror, Vec<String>)> {
    let from = format!("from_{seed}");
    let to = format!("to_{seed}");
    server.psql("postgres")?.run(&format!(
        "CREATE DATABASE {from}; CREATE DATABASE {to}; CREATE USER {from} REPLICATION; CREATE USER {to}"
    ))?;
    let [mut source, mut copy] = [server.psql(&from)?, server.psql(&to)?];
    let mut names: Vec<_> = (0..tables.len()).map(|number| format!("t{number}")).collect();
    for (name, table) in names.iter().zip(tables) {
        source.run(&table.replace('@', name))?;
    }
    source.run("CREATE TABLE last (k int PRIMARY KEY, v int); INSERT INTO last VALUES (1, 1)")?;
    names.push("last".to_owned());

    // These users have only the rights that the manual lists.
    source.run(&format!("GRANT SELECT ON {} TO {from}", names.join(", ")))?;
    copy.run(&format!("GRANT CREATE ON SCHEMA public TO {to}"))?;
    let login = |name: &str| server.url(name).replace("://test@", &format!("://{name}@"));
    ensure!(login(&from) != server.url(&from));

    let mut options = json!({ "url": login(&from), "gaps": "copy" });
    let mut sink = json!({ "url": login(&to), "format": "debezium-json" });
    if setup == Setup::OwnPublication {
        // This user owns the tables, including those that the cases create.
        options["url"] = json!(server.url(&from));
    } else {
        source.run("CREATE PUBLICATION everything FOR ALL TABLES WITH (publish_via_partition_root = true)")?;
        options["publication"] = json!("everything");
    }

    if setup.has_table_states() {
        options["include"] = json!(["*"]);
        for option in ["describe", "table-states", "mark-snapshots", "fill-defaults"] {
            options[option] = json!(true);
        }
        sink["evolve"] = json!(true);
        sink["pause-tables"] = json!(true);
        sink["owner"] = json!("mirror");
    } else {
        options["tables"] = json!(names);
        for name in &names {
            copy.run(&format!("CREATE TABLE {name} (k int PRIMARY KEY, v int, t text)"))?;
        }
        copy.run(&format!("GRANT SELECT, INSERT, UPDATE, DELETE ON {} TO {to}", names.join(", ")))?;
    }

    let mut reading = Reading::start(options)?;
    if setup == Setup::AtLeastOnce {
        sink["guarantee"] = json!("at-least-once");
        reading.context.has_at_least_once_sink = true;
        reading.restore(&[])?;
    }
    let mirror = Mirror { reading, writing: Writing::open(&sink, &[]).await?, sink, checkpoint: Default::default() };
    Ok(([source, copy], mirror, names))
}

/// Returns the rows that only the source has, and those that only the copy has.
pub fn differences(from: &mut Psql, to: &mut Psql, tables: &[String], columns: &str) -> Result<[Vec<String>; 2]> {
    let [source, copy] = [rows(from, tables, columns)?, rows(to, tables, columns)?];
    Ok([&source - &copy, &copy - &source].map(Vec::from_iter))
}

pub fn are_equal(from: &mut Psql, to: &mut Psql, tables: &[String], columns: &str) -> Result<bool> {
    Ok(differences(from, to, tables, columns)?.iter().all(Vec::is_empty))
}

fn rows(psql: &mut Psql, tables: &[String], columns: &str) -> Result<BTreeSet<String>> {
    // The sink may not have created all tables yet.
    let existing =
        psql.run(&format!("SELECT relname FROM pg_class WHERE relname = ANY ('{{{}}}')", tables.join(",")))?;
    let queries: Vec<_> =
        existing.lines().map(|table| format!("SELECT '{table}', {columns} FROM {table} it")).collect();
    if queries.is_empty() {
        return Ok(BTreeSet::new());
    }
    Ok(psql.run(&queries.join(" UNION ALL "))?.lines().map(str::to_owned).collect())
}
