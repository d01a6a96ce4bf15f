//! What the source does with its slot, and when the slot no longer has its changes.

use anyhow::Result;
use millrace_connector_api::{AccessPolicy, Saved};
use millrace_wire::{BatchBuilder, BatchFlags};
use serde_json::json;

use super::drivers::{Reading, error, on, server, source, until};

const TABLES: &str = "CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (0); CREATE TABLE other (k int)";

const IS_RELEASED: &str = "SELECT count(*) FILTER (WHERE active) = 0 FROM pg_replication_slots";

/// Returns the errors of a submission with this offset, and of a task.
async fn errors(reading: &mut Reading, offset: &[u8]) -> Result<String> {
    let connector = source(&reading.options)?;
    let split = connector.splits(None, 1, &AccessPolicy::none()).await?.splits.remove(0);
    let saved = Saved { splits: vec![(split, offset.to_vec())], seen: None };
    let submitted = error(connector.revise(&saved, &AccessPolicy::unrestricted()).await);
    reading.restore(offset)?;
    assert_eq!(error(reading.events(1).await), submitted);
    Ok(submitted)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_slot_follows_the_checkpoints_and_a_position_that_it_has_passed_is_refused() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "slot": "mine" })))?;
    reading.events(1).await?;
    let first = reading.checkpoint();
    for key in 1..3 {
        psql.run(&format!("INSERT INTO t VALUES ({key})"))?;
        reading.events(1).await?;
        reading.checkpoint();
    }
    // Of three checkpoints, the oldest can still be restored.
    until(&mut psql, "SELECT now() - min(backend_start) > '1.5s' FROM pg_stat_replication", async || Ok(())).await?;
    reading.restore(&first)?;
    assert_eq!(reading.events(2).await?, json!([["c", null, { "k": 1 }], ["c", null, { "k": 2 }]]));

    // Changes of other tables must not pile up.
    let end = psql.run("INSERT INTO other SELECT generate_series(1, 10000); SELECT pg_current_wal_lsn()")?;
    until(&mut psql, &format!("SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots"), async || {
        let mut rows = BatchBuilder::new(BatchFlags::default());
        reading.offset = reading.reader.poll(b"", &reading.offset, &mut rows, 1).await?.offset;
        reading.checkpoint();
        Ok(())
    })
    .await?;
    let gauges = reading.reader.backlog().unwrap().gauges();
    assert!(matches!(gauges[..], [("slotLagBytes", lag), ("slotRetainedBytes", retained), ..] if lag <= retained));
    let last = reading.checkpoint();
    assert!(errors(&mut reading, &first).await?.contains("no longer has the changes"));

    until(&mut psql, IS_RELEASED, async || Ok(())).await?;
    psql.run("SELECT pg_drop_replication_slot('mine'); INSERT INTO t VALUES (3)")?;
    assert!(errors(&mut reading, &last).await?.contains("\"mine\" is gone"));
    psql.run("SELECT pg_create_logical_replication_slot('mine', 'pgoutput')")?;
    assert!(errors(&mut reading, &last).await?.contains("no longer has the changes"));

    let (other, _) = super::drivers::server(&[], TABLES)?;
    reading.options = on(&other, reading.options.clone());
    assert!(errors(&mut reading, &last).await?.contains("another server"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_server_shuts_down_without_a_checkpoint_of_the_job_and_may_come_back_on_a_new_timeline() -> Result<()> {
    let (mut server, mut psql) = server(&[], TABLES)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "retained-checkpoints": 1 })))?;
    reading.events(1).await?;
    psql.run("INSERT INTO t VALUES (1)")?;
    reading.events(1).await?;
    let offset = reading.checkpoint();
    psql.run("INSERT INTO t VALUES (2)")?;
    let stopping = tokio::task::spawn_blocking(move || server.shut_down().map(|()| server));
    assert!(reading.events(2).await.is_err());
    let mut server = stopping.await??;

    server.write("recovery.signal", "")?;
    server.write("postgresql.auto.conf", "restore_command = 'false'")?;
    server.start_again()?;
    let mut psql = server.psql("postgres")?;
    assert_eq!(
        psql.run("INSERT INTO t VALUES (3); SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)")?,
        "00000002"
    );
    reading.restore(&offset)?;
    assert_eq!(reading.events(2).await?, json!([["c", null, { "k": 2 }], ["c", null, { "k": 3 }]]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_slot_that_the_server_has_given_up_is_refused_and_a_job_without_checkpoints_leaves_none() -> Result<()> {
    let (server, mut psql) = server(&["max_slot_wal_keep_size=0"], TABLES)?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    reading.events(1).await?;
    let offset = reading.checkpoint();
    reading.restore(&offset)?;
    until(&mut psql, IS_RELEASED, async || Ok(())).await?;
    psql.run(&"INSERT INTO other VALUES (1); SELECT pg_switch_wal(); CHECKPOINT;".repeat(3))?;
    assert!(errors(&mut reading, &offset).await?.contains("has lost changes"));
    psql.run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")?;

    reading.context.checkpointed = false;
    reading.restore(&offset)?;
    assert!(error(reading.events(1).await).contains("a job without checkpoints cannot resume"));
    reading.restore(&[])?;
    reading.events(1).await?;
    psql.run("INSERT INTO t VALUES (1)")?;
    assert_eq!(reading.events(1).await?, json!([["c", null, { "k": 1 }]]));
    drop(reading);
    until(&mut psql, "SELECT count(*) = 0 FROM pg_replication_slots", async || Ok(())).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_failover_that_undoes_rows_of_the_snapshot_is_refused() -> Result<()> {
    let (mut server, _) = server(&[], &format!("{TABLES}; INSERT INTO t VALUES (1), (2)"))?;
    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    reading.bytes = 1;
    reading.events(1).await?;
    reading.restore(&reading.offset.clone())?;
    server.shut_down()?;
    let lagging = server.back_up()?;
    server.start_again()?;
    server.psql("postgres")?.run("UPDATE t SET k = k + 10 WHERE k > 0")?;
    assert_eq!(reading.events(1).await?, json!([["r", null, { "k": 11 }]]));

    server.crash()?;
    server.restore(&lagging)?;
    server.write("recovery.signal", "")?;
    server.write("postgresql.auto.conf", "restore_command = 'false'")?;
    server.start_again()?;
    let offset = reading.offset.clone();
    assert!(errors(&mut reading, &offset).await?.contains("has undone changes that the job has seen"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "acceptance"]
async fn a_slot_that_was_idle_for_too_long_names_the_timeout() -> Result<()> {
    let (server, mut psql) = server(&[], TABLES)?;
    if psql.run("SELECT current_setting('idle_replication_slot_timeout', true)")?.is_empty() {
        println!("skipped: the setting needs PostgreSQL 18");
        return Ok(());
    }

    let mut reading = Reading::start(on(&server, json!({ "tables": ["t"] })))?;
    reading.events(1).await?;
    let offset = reading.checkpoint();
    reading.restore(&offset)?;

    psql.run("ALTER SYSTEM SET idle_replication_slot_timeout = '1s'; SELECT pg_reload_conf()")?;
    until(&mut psql, "CHECKPOINT; SELECT wal_status = 'lost' FROM pg_replication_slots", async || Ok(())).await?;
    assert!(errors(&mut reading, &offset).await?.contains("idle_replication_slot_timeout"));
    Ok(())
}
