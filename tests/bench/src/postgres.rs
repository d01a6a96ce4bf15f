//! PostgreSQL: changes per processor second beside Debezium's embedded engine, and the memory and rate of a mirror.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use millrace_test_servers::{PostgresServer, Psql};
use millrace_tests::native_bundle::Pipe;
use millrace_tests::repository;
use serde::Serialize;

use crate::peers::{maven_libraries, output_of};
use crate::process::Standalone;

/// Each transaction inserts 60 rows, updates 30 and deletes 10.
const TRANSACTIONS: u64 = 20_000;
const CHANGES: u64 = 100 * TRANSACTIONS;

/// The rows of the mirror's table, and of a transaction on it.
const SIZES: [u64; 2] = [100_000, 1_000_000];

const CHECKPOINTS: [(&str, &str); 1] = [("execution.checkpointing.interval", "1 s")];
const POLL: Duration = Duration::from_millis(200);
const TIME_MAX: Duration = Duration::from_secs(900);

const COLUMNS: &str = "(id bigint PRIMARY KEY, customer int, price numeric(10, 2), placed timestamptz, note text)";
const VALUES: &str = "n, n % 1000, n % 9999 / 100.0, now(), repeat(md5(n::text), 2)";

#[derive(Debug, Serialize)]
pub struct Measured {
    changes_per_cpu_s: f64,
    debezium_changes_per_cpu_s: f64,
    mirrors: Vec<Mirror>,
}

#[derive(Debug, Serialize)]
struct Mirror {
    rows: u64,
    /// Each for the snapshot, and for a transaction that updates all rows.
    peak_mb: [u64; 2],
    rows_per_s: [f64; 2],
}

pub async fn measure(folder: &Path) -> Result<Measured> {
    let server = PostgresServer::start(&["max_wal_size=4GB"])?;
    let mut psql = server.psql("postgres")?;
    psql.run(&format!("CREATE TABLE orders {COLUMNS}"))?;
    for name in ["millrace", "debezium"] {
        psql.run(&format!("CREATE PUBLICATION {name} FOR TABLE orders; SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')"))?;
    }
    let end = psql.run(&format!(
        "DO $$ BEGIN FOR t IN 1..{TRANSACTIONS} LOOP
             INSERT INTO orders SELECT {VALUES} FROM generate_series(t * 60, t * 60 + 59) n;
             UPDATE orders SET price = price + 1 WHERE id BETWEEN t * 60 AND t * 60 + 29;
             DELETE FROM orders WHERE id BETWEEN t * 60 + 50 AND t * 60 + 59;
             COMMIT;
         END LOOP; END $$; SELECT pg_current_wal_insert_lsn(); CHECKPOINT"
    ))?;

    let cluster = Standalone::start(&folder.join("postgres-cluster"))?;
    let named = "tables = [\"orders\"], snapshot = \"never\", slot = \"millrace\", publication = \"millrace\"";
    let before = cluster.cpu_seconds()?;
    start(&cluster, folder, &format!("url = {:?}, {named}", server.url("postgres")), ("discard", "")).await?;
    wait(
        &mut psql,
        &format!("SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots WHERE slot_name = 'millrace'"),
    )
    .await?;
    let changes_per_cpu_s = CHANGES as f64 / (cluster.cpu_seconds()? - before);
    drop(cluster);

    let source = repository::root().join("tests/bench/peers/debezium");
    let mut java = Command::new("java");
    java.args(["-XX:+UseParallelGC", "-cp", &maven_libraries(&source, "debezium")?]).arg(source.join("Peer.java"));
    let printed = output_of(java.args([&server.port().to_string(), "debezium", &CHANGES.to_string()]))?;
    let debezium_changes_per_cpu_s: f64 = printed.trim().parse()?;
    let ratio = changes_per_cpu_s / debezium_changes_per_cpu_s;
    println!(
        "\nchanges per CPU-second: {changes_per_cpu_s:.0}; Debezium: {debezium_changes_per_cpu_s:.0}; ratio {ratio:.1}"
    );

    let mut mirrors = Vec::new();
    for rows in SIZES {
        mirrors.push(mirror(&server, &mut psql, folder, rows).await?);
    }
    Ok(Measured { changes_per_cpu_s, debezium_changes_per_cpu_s, mirrors })
}

async fn mirror(server: &PostgresServer, psql: &mut Psql, folder: &Path, rows: u64) -> Result<Mirror> {
    let (from, to, url) = (format!("from_{rows}"), format!("to_{rows}"), server.url("postgres"));
    psql.run(&format!(
        "CREATE TABLE {from} {COLUMNS}; CREATE TABLE {to} {COLUMNS};
         INSERT INTO {from} SELECT {VALUES} FROM generate_series(1, {rows}) n"
    ))?;
    let cluster = Standalone::start(&folder.join(&from))?;
    let sink = format!("url = {url:?}, table = {to:?}, format = \"debezium-json\"");
    start(&cluster, folder, &format!("url = {url:?}, tables = [{from:?}]"), ("postgres", &sink)).await?;
    let copy_s = wait(psql, &format!("SELECT count(*) = 1 FROM {to} WHERE id = {rows}")).await?;
    let copy_mb = cluster.peak_memory_mb()?;
    cluster.forget_peak()?;
    psql.run(&format!("BEGIN; UPDATE {from} SET customer = -1; DELETE FROM {from} WHERE id = {rows}; COMMIT"))?;
    let update_s = wait(psql, &format!("SELECT count(*) = 0 FROM {to} WHERE id = {rows}")).await?;
    ensure!(psql.digest(&from)? == psql.digest(&to)?, "the mirror differs");
    let (peak_mb, rows_per_s) =
        ([copy_mb, cluster.peak_memory_mb()?], [copy_s, update_s].map(|seconds| rows as f64 / seconds));
    println!(
        "a mirror of {rows} rows, for the snapshot and for one transaction: {peak_mb:?} MB, {rows_per_s:.0?} rows a second"
    );
    Ok(Mirror { rows, peak_mb, rows_per_s })
}

async fn start(cluster: &Standalone, folder: &Path, source: &str, sink: (&str, &str)) -> Result<String> {
    let bundle = Pipe { format: "json", ..Pipe::new(("postgres", source), sink) }.write(folder)?;
    cluster.run_with(&cluster.client.upload(&bundle).await?, Vec::new(), 1, &CHECKPOINTS).await
}

/// Waits until a query is true. Returns the seconds that it took.
async fn wait(psql: &mut Psql, sql: &str) -> Result<f64> {
    let began = Instant::now();
    while psql.run(sql)? != "t" {
        ensure!(began.elapsed() < TIME_MAX, "it is never true: {sql}");
        tokio::time::sleep(POLL).await;
    }
    Ok(began.elapsed().as_secs_f64())
}
