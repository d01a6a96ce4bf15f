//! A job mirrors the tables of `pgbench` to another database, while `pgbench` writes and everything fails in turn.

use std::process::{Child, Stdio};

use anyhow::{Result, ensure};
use millrace_test_servers::PostgresServer;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, wait};
use reqwest::Method;
use serde_json::{Map, json};

const TABLES: [&str; 4] = ["pgbench_accounts", "pgbench_branches", "pgbench_tellers", "pgbench_history"];
const COUNT_ROWS: &str = "SELECT (SELECT count(*) FROM pgbench_accounts) + count(*) FROM pgbench_history";

const CLUSTER: [&str; 10] = [
    "--file-root",
    "/",
    "-D",
    "jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout=100 ms",
    "-D",
    "jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout=100 ms",
    "-D",
    "jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling=0 ms",
    "-D",
    "jobmanager.adaptive-scheduler.rescale-trigger.max-delay=500 ms",
];

const JOB: [(&str, &str); 5] = [
    ("execution.checkpointing.interval", "200 ms"),
    ("jobmanager.scheduler", "adaptive"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "10000"),
    ("restart-strategy.fixed-delay.delay", "200 ms"),
];

/// Runs until it is dropped, or its server stops.
struct Load(Child);

impl Load {
    fn start(server: &PostgresServer, rate: u32) -> Result<Self> {
        let mut pgbench = server.client("pgbench", "postgres");
        pgbench.args(["--no-vacuum", "--client=3", "--time=900", &format!("--rate={rate}")]);
        Ok(Self(pgbench.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?))
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        let _has_ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Waits until the copy has more rows than now.
async fn progress(server: &PostgresServer) -> Result<()> {
    let mut psql = server.psql("copy")?;
    let before = psql.run(COUNT_ROWS)?;
    wait::until("more rows in the copy", async || Ok((psql.run(COUNT_ROWS)? != before).then_some(()))).await
}

/// Waits until the copy has all rows. The rest of the snapshot can take minutes, so only a stall is a failure.
async fn catch_up(server: &PostgresServer) -> Result<()> {
    let (mut original, mut copy) = (server.psql("postgres")?, server.psql("copy")?);
    let writers = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'";
    wait::until("pgbench to disconnect", async || Ok((original.run(writers)? == "0").then_some(()))).await?;

    // Each of pgbench's transactions adds a row to the history.
    let total: u64 = original.run(COUNT_ROWS)?.parse()?;
    let mut copied = 0;
    while copied < total {
        let what = format!("more than {copied} of {total} rows in the copy");
        let grown = wait::until(&what, async || {
            let rows: u64 = copy.run(COUNT_ROWS)?.parse()?;
            Ok((rows > copied).then_some(rows))
        });
        copied = grown.await?;
    }
    Ok(())
}

async fn rescale(cluster: &Processes, job: &str, parallelism: u32) -> Result<()> {
    let bounds = json!({ "parallelism": { "lowerBound": 1, "upperBound": parallelism } });
    let wanted: Map<_, _> =
        cluster.client.job(job).await?.vertices.into_iter().map(|vertex| (vertex.id, bounds.clone())).collect();
    let path = format!("/jobs/{job}/resource-requirements");
    let (status, text) = cluster.client.raw(Method::PUT, &path, Some(json!(wanted).to_string())).await?;
    ensure!(status.is_success(), "{text}");
    cluster.wait_for(job, |job| job.vertices.iter().all(|vertex| vertex.parallelism == parallelism)).await.map(drop)
}

#[tokio::test]
async fn a_mirror_equals_its_tables_after_kills_a_rescale_and_a_savepoint() -> Result<()> {
    let (scale, rate, rounds) =
        if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { (5, 300, 5) } else { (1, 50, 1) };
    let (mut server, folder) = (PostgresServer::start(&[])?, tempfile::tempdir()?);
    server.psql("postgres")?.run("CREATE DATABASE copy")?;
    for (database, steps) in [("postgres", "dtgp"), ("copy", "dtp")] {
        let made = server.client("pgbench", database).args(["-i", "-I", steps, "-s", &scale.to_string()]).output()?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
    // The history has no key.
    server.psql("postgres")?.run("ALTER TABLE pgbench_history REPLICA IDENTITY FULL")?;
    let mut load = Load::start(&server, rate)?;

    let mut cluster = Processes::start(folder.path(), 2, 2, &CLUSTER).await?;
    let from = format!("url = {:?}, tables = {TABLES:?}", server.url("postgres"));
    let to = format!("url = {:?}, format = \"debezium-json\"", server.url("copy"));
    let bundle = Pipe { format: "json", ..Pipe::new(("postgres", &from), ("postgres", &to)) }.write(folder.path())?;
    let run = || Run { parallelism: 1, options: JOB.into(), ..Run::default() };
    assert!(format!("{:#}", cluster.run(&bundle, run()).await.unwrap_err()).contains("is not allowed"));
    let grant = format!("postgres=127.0.0.1:{}", server.port());
    let (is_granted, text) = run_to_end(&["tenant", "allow", "default", &grant, "-m", &cluster.address()])?;
    ensure!(is_granted, "{text}");
    let mut job = cluster.run(&bundle, run()).await?;

    for _ in 0..rounds {
        progress(&server).await?;
        cluster.kill_task_manager(cluster.running(&job).await?)?;
        cluster.add_task_manager()?;
        progress(&server).await?;
        server.crash()?;
        server.start_again()?;
        load = Load::start(&server, rate)?;
        progress(&server).await?;
        cluster.restart_job_manager().await?;
        progress(&server).await?;
        cluster.wait_running(&job).await?;
        rescale(&cluster, &job, 3).await?;
        progress(&server).await?;
        let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join(&job)).await?;
        job = cluster.run(&bundle, Run { parallelism: 2, from: Some(&savepoint), ..run() }).await?;
    }
    progress(&server).await?;
    drop(load);
    catch_up(&server).await?;

    let (mut original, mut copy) = (server.psql("postgres")?, server.psql("copy")?);
    for table in TABLES {
        assert_eq!(copy.digest(table)?, original.digest(table)?, "{table}");
    }
    // Several checkpoints are due while this transaction is read.
    original.run("UPDATE pgbench_accounts SET bid = 0 WHERE aid <= 10000")?;
    let changed = wait::until("a large transaction", async || {
        Ok(Some(copy.run("SELECT count(*) FROM pgbench_accounts WHERE aid <= 10000 AND bid = 0")?)
            .filter(|count| count != "0"))
    });
    assert_eq!(changed.await?, "10000");
    assert_eq!(original.run("SELECT count(*) FROM pg_replication_slots")?, "1");
    wait::until("the slot's lag", async || {
        Ok(json!(cluster.client.accumulators(&job).await?).to_string().contains("slotLagBytes").then_some(()))
    })
    .await?;

    let spread =
        Pipe { partitioning: "rebalance", format: "json", ..Pipe::new(("postgres", &from), ("postgres", &to)) };
    cluster.client.cancel(&job).await?;
    let (_, text) = run_to_end(&[
        "run",
        "-d",
        "-p",
        "2",
        "-m",
        &cluster.address(),
        &spread.write(folder.path())?.to_string_lossy(),
    ])?;
    assert!(text.contains("an older change of a row can overwrite a newer one"), "{text}");
    Ok(())
}
