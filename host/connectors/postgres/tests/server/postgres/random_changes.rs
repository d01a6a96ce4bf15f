//! Random transactions while the source and the sink fail at random places. `MILLRACE_SEED=N` repeats the plan.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use bytes::Bytes;
use millrace_test_servers::{PostgresServer, Psql};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::drivers::{Reading, Writing, first_seed, until};

const ROWS: u32 = 60;

/// The keys of `words` sort in another order than their bytes, and `heap` has equal rows.
const TABLES: [&str; 4] = ["numbers", "words", "heap", "parted"];
const CREATE: &str = r#"
    CREATE TABLE numbers (k int PRIMARY KEY, v int);
    CREATE SCHEMA apart; CREATE EXTENSION citext SCHEMA apart;
    CREATE TABLE words (c apart.citext, w text COLLATE "und-x-icu", k numeric, v int, PRIMARY KEY (c, w, k));
    CREATE TABLE heap (k int, v int);
    CREATE TABLE parted (k int PRIMARY KEY, v int) PARTITION BY HASH (k);
    CREATE TABLE parted_0 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 0);
    CREATE TABLE parted_1 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    ALTER TABLE heap REPLICA IDENTITY FULL;
    ALTER TABLE words REPLICA IDENTITY FULL;
    CREATE TABLE done (k int PRIMARY KEY)"#;

/// The tables as the events describe them. Refuses an event that repeats or skips a change.
#[derive(Clone, Default)]
struct Model(BTreeMap<String, Vec<Value>>);

impl Model {
    fn apply(&mut self, event: &Value) -> Result<()> {
        let table = event["source"]["table"].as_str().unwrap();
        let rows = self.0.entry(table.to_owned()).or_default();
        let (op, before, after) = (event["op"].as_str().unwrap(), &event["before"], &event["after"]);
        if op == "t" {
            rows.clear();
        }
        if matches!(op, "u" | "d") {
            let old = if before.is_null() { json!({ "k": after["k"] }) } else { before.clone() };
            let found =
                rows.iter().position(|row| old.as_object().unwrap().iter().all(|(name, value)| row[name] == *value));
            ensure!(found.is_some(), "there is no such row: {event}");
            rows.swap_remove(found.unwrap());
        }
        if !after.is_null() {
            ensure!(
                table == "heap" || rows.iter().all(|row| ["c", "w", "k"].iter().any(|name| row[name] != after[name])),
                "twice: {event}"
            );
            rows.push(after.clone());
        }
        Ok(())
    }
}

fn insert(table: &str, keys: &str, value: u32) -> String {
    let row = match table {
        "words" => format!("(ARRAY['a', 'B', 'c'])[k % 3 + 1], (ARRAY['a', 'B', 'é', 'Z'])[k % 4 + 1], k, {value}"),
        "heap" => format!("k % 9, nullif({value} % 3, 0)"),
        _ => format!("k, {value}"),
    };
    format!("INSERT INTO {table} SELECT {row} FROM {keys} k ON CONFLICT DO NOTHING")
}

fn change(rng: &mut StdRng, table: &str) -> String {
    let (key, other, value) = (rng.random_range(0..ROWS), rng.random_range(0..ROWS), rng.random_range(0..1_000));
    let change = match rng.random_range(0..100) {
        0 => format!("TRUNCATE {table}; {}", insert(table, &format!("generate_series(0, {ROWS}, 2)"), value)),
        1..30 => insert(table, &format!("generate_series({key}, {key} + 3)"), value),
        30..60 => format!("UPDATE {table} SET v = {value} WHERE k % 13 = {key} % 13"),
        60..80 => format!("UPDATE {table} SET k = {other} WHERE k = {key}"),
        _ => format!("DELETE FROM {table} WHERE k = {key}"),
    };
    // This makes a subtransaction. A change that would wait for another session is left out.
    format!("DO $$ BEGIN {change}; EXCEPTION WHEN unique_violation OR lock_not_available THEN NULL; END $$")
}

#[derive(Clone, Default)]
struct Checkpoint {
    offset: Vec<u8>,
    committables: Vec<Bytes>,
    model: Model,
}

struct Mirror {
    reading: Reading,
    writing: Writing,
    sink: Value,
    model: Model,
    checkpoint: Checkpoint,
}

impl Mirror {
    async fn copy(&mut self) -> Result<usize> {
        let events = self.reading.next_texts().await?;
        events.iter().try_for_each(|event| self.model.apply(&serde_json::from_str(event)?))?;
        self.writing.write(&events).await.map(|()| events.len())
    }

    async fn checkpoint(&mut self, is_notified: bool) -> Result<()> {
        let committables = self.writing.prepare().await?;
        if is_notified {
            self.writing.sink.commit(&committables).await?;
            self.reading.checkpoint();
        }
        self.checkpoint = Checkpoint { offset: self.reading.offset.clone(), committables, model: self.model.clone() };
        Ok(())
    }

    async fn fail(&mut self) -> Result<()> {
        self.reading.restore(&self.checkpoint.offset)?;
        self.writing = Writing::open(&self.sink, &self.checkpoint.committables).await?;
        self.model = self.checkpoint.model.clone();
        Ok(())
    }
}

async fn round(server: &PostgresServer, admin: &mut Psql, seed: u64) -> Result<usize> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let (from, to) = (format!("from_{seed}"), format!("to_{seed}"));
    admin.run(&format!("CREATE DATABASE {from}; CREATE DATABASE {to}"))?;
    let (mut psql, mut slow, mut copy) = (server.psql(&from)?, server.psql(&from)?, server.psql(&to)?);
    [&mut psql, &mut slow].into_iter().try_for_each(|session| session.run("SET lock_timeout = 1").map(drop))?;
    [&mut psql, &mut copy].into_iter().try_for_each(|session| session.run(CREATE).map(drop))?;
    TABLES
        .iter()
        .try_for_each(|table| psql.run(&insert(table, &format!("generate_series(0, {ROWS})"), 1)).map(drop))?;

    let tables = [&TABLES[..], &["done"]].concat();
    let mut reading = Reading::start(json!({ "url": server.url(&from), "tables": tables, "retained-checkpoints": 1 }))?;
    reading.bytes = rng.random_range(1..3_000);
    let sink = json!({ "url": server.url(&to), "format": "debezium-json" });
    let writing = Writing::open(&sink, &[]).await?;
    let mut mirror = Mirror { reading, writing, sink, model: Model::default(), checkpoint: Checkpoint::default() };

    // A start waits for open transactions, so none stays open until the first events after it have come.
    let (mut is_open, mut is_starting) = (false, true);
    for _ in 0..80 {
        let table = TABLES[rng.random_range(0..TABLES.len())];
        match rng.random_range(0..10) {
            0..3 if !is_starting => {
                slow.run(&format!("{}; {}", if is_open { "" } else { "BEGIN" }, change(rng, table)))?;
                is_open = true;
            }
            3..5 if is_open => {
                is_open = slow.run(if rng.random_bool(0.8) { "COMMIT" } else { "ROLLBACK" }).map(|_| false)?
            }
            _ => drop(psql.run(&format!("BEGIN; {}; {}; COMMIT", change(rng, table), change(rng, table)))?),
        }
        // The log has to move, or the source would have nothing to say.
        psql.run("SELECT pg_logical_emit_message(true, '', '')")?;
        is_starting &= mirror.copy().await? == 0;
        if rng.random_bool(0.4) {
            mirror.checkpoint(rng.random_bool(0.7)).await?;
        }
        if rng.random_bool(0.12) {
            (is_open, is_starting) = slow.run("COMMIT").map(|_| (false, true))?;
            mirror.fail().await?;
        }
    }
    slow.run("COMMIT; INSERT INTO done VALUES (1)")?;
    while !mirror.model.0.contains_key("done") {
        mirror.copy().await?;
    }
    // The row of `done` may be part of the snapshot.
    slow.run("INSERT INTO done VALUES (2)")?;
    while mirror.model.0["done"].len() < 2 {
        mirror.copy().await?;
    }
    mirror.checkpoint(true).await?;
    for table in TABLES {
        ensure!(psql.digest(table)? == copy.digest(table)?, "{table} differs");
        ensure!(
            psql.run(&format!("SELECT count(*) FROM {table}"))? == mirror.model.0[table].len().to_string(),
            "{table}"
        );
    }
    let resumed = mirror.reading.log.text().matches("resumes").count();
    drop(mirror);
    until(admin, "SELECT bool_and(NOT active) FROM pg_replication_slots", async || Ok(())).await?;
    admin.run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")?;
    Ok(resumed)
}

#[tokio::test]
async fn each_change_arrives_once_however_the_snapshot_and_the_stream_are_interrupted() -> Result<()> {
    let server = PostgresServer::start(&[])?;
    let mut admin = server.psql("postgres")?;
    let first = first_seed();
    let rounds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 100 } else { 3 };
    let mut resumed = 0;
    for seed in first.. {
        resumed +=
            round(&server, &mut admin, seed).await.map_err(|error| error.context(format!("MILLRACE_SEED={seed}")))?;
        if seed + 1 >= first + rounds && resumed > 0 {
            break;
        }
    }
    Ok(())
}
