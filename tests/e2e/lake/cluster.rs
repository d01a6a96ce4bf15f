//! `flights` goes from CSV in S3 to partitioned Parquet and to an Iceberg table, on real processes that are killed,
//! rescaled, stopped and restored. PyArrow, PyIceberg and DuckDB must see each row once.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use millrace_tests::jobs::{Run, all_tasks_started};
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, repository, wait};
use serde_json::{Value, json};

use super::harness::{Lake, is_long};

const SCHEMA: &str = "year INT, month INT, day INT, dep_time INT, sched_dep_time INT, dep_delay INT, arr_time INT, \
    sched_arr_time INT, arr_delay INT, carrier STRING, flight INT, tailnum STRING, origin STRING NOT NULL, dest STRING, \
    air_time INT, distance INT, hour INT, minute INT, time_hour TIMESTAMP_LTZ(0)";
const TABLE: &str = "nyc.flights";

#[derive(Debug, Clone, Copy)]
enum Fault {
    KillTaskManager,
    KillLeader,
    /// All TaskManagers die when they reach this point of a checkpoint.
    CrashAt(&'static str),
    Rescale(u32),
    /// Stops the job with a savepoint, and starts another with this parallelism.
    Restore(u32),
}

struct Round {
    lake: Lake,
    cluster: Processes,
    bundle: PathBuf,
    /// Whether barriers overtake records, and so the files that are on their way to the committer.
    is_unaligned: bool,
    job: String,
    flights: Vec<String>,
    /// Number of the flights that the source has got.
    given: usize,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flights_reach_the_lake_once_through_faults() -> Result<()> {
    use Fault::{CrashAt, KillLeader, KillTaskManager, Rescale, Restore};
    if !is_long() {
        return round(&[KillTaskManager, Rescale(3), KillLeader, Restore(1)], 3_000, false).await;
    }
    let crashes = ["prepared:2", "acknowledged:3", "completed:1", "renamed:2", "committed:2"].map(CrashAt);
    let others =
        [KillTaskManager, Rescale(3), KillLeader, Restore(1), KillTaskManager, Restore(4), Rescale(2), KillLeader];
    for is_unaligned in [false, true] {
        round(&[&crashes[..], &others].concat(), usize::MAX, is_unaligned).await?;
    }
    Ok(())
}

async fn round(faults: &[Fault], count: usize, is_unaligned: bool) -> Result<()> {
    let (lake, data) = (Lake::start()?, repository::data("flights.csv")?);
    let folder = lake.folder.path();
    let (secrets, endpoint, catalog) =
        (format!("secrets.dir={}/secrets", folder.display()), lake.server.endpoint(), lake.server.catalog());
    let root = folder.join("savepoints");
    std::fs::create_dir(&root)?;
    let arguments =
        ["--file-root", &root.to_string_lossy(), "-D", &secrets, "--http-origin", &endpoint, "--http-origin", &catalog];
    let cluster = Processes::start_group(folder, if is_long() { 3 } else { 1 }, 2, 2, &arguments).await?;
    let flights: Vec<_> =
        std::fs::read_to_string(&data)?.lines().take(count.saturating_add(1)).map(str::to_owned).collect();
    let (bundle, count) = (write_bundle(folder, &graph(&lake)?)?, flights.len() - 1);
    let mut round = Round { lake, cluster, bundle, is_unaligned, job: String::new(), flights, given: 0 };
    round.run(2, None).await?;
    let share = count / (2 * faults.len() + 1);
    for fault in faults {
        // Some rows are in a journal or in staged files when the fault comes, and others are in no checkpoint.
        round.give(share)?;
        round.checkpoints(2).await?;
        round.give(share)?;
        round.suffer(*fault).await.with_context(|| format!("{fault:?}"))?;
    }
    round.give(count - round.given)?;
    let is_complete = async || {
        Ok((round.lake.oracle.call("iceberg.total", json!([TABLE]))?.as_u64() >= Some(count as u64)).then_some(()))
    };
    wait::until("the table to have all rows", is_complete).await?;
    checkpoints::stop_at_last(
        &round.cluster,
        &round.job,
        &round.lake.folder.path().join("savepoints").join(&round.job),
    )
    .await?;
    let folder = round.lake.server.prefix("flights");
    round.lake.oracle.call("iceberg.check_flights", json!([data, count, folder, TABLE]))?;
    ensure!(!round.lake.oracle.call("servers.keys", json!([folder]))?.to_string().contains(".journal"));
    round.copy(count).await
}

fn graph(lake: &Lake) -> Result<String> {
    // Each file has a few splits. With thousands, the job would read most rows only after the last fault.
    let split = if is_long() { "256 KiB" } else { "16 KiB" };
    let source = json!({
        "paths": [lake.server.prefix("in")], "s3": lake.s3(), "monitor-interval": "100 ms", "split-size": split,
        "format": "csv", "schema": SCHEMA, "null-literal": "NA",
    });
    let folder = json!({
        "path": lake.server.prefix("flights"), "s3": lake.s3(), "format": "parquet", "schema": SCHEMA,
        "partition-by": ["origin", "month(time_hour)"], "roll-interval": "2 s",
    });
    let table = json!({ "schema": SCHEMA, "partition-by": ["origin", "month(time_hour)"], "commit-interval": "1 s" });
    let nodes = json!({
        "from": node("native-source", "file", &source),
        "folder": node("native-sink", "file", &folder),
        "table": node("native-sink", "iceberg", &lake.table(TABLE, &table)),
    });
    in_toml(&nodes, &json!([edge("folder", "forward"), edge("table", "rebalance")]))
}

fn node(kind: &str, connector: &str, options: &Value) -> Value {
    json!({ kind: { "connector": connector, "options": options } })
}

fn edge(to: &str, partitioning: &str) -> Value {
    json!({ "from": "from", "to": to, "partitioning": partitioning, "format": "json" })
}

fn in_toml(nodes: &Value, edges: &Value) -> Result<String> {
    Ok(format!("nodes = {}\nedges = {}\n", toml::Value::try_from(nodes)?, toml::Value::try_from(edges)?))
}

impl Round {
    async fn run(&mut self, parallelism: u32, from: Option<&str>) -> Result<()> {
        let options = vec![
            ("execution.checkpointing.interval", "200 ms"),
            ("execution.checkpointing.unaligned.enabled", if self.is_unaligned { "true" } else { "false" }),
            ("jobmanager.scheduler", "adaptive"),
            ("jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout", "300 ms"),
            ("jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling", "0 ms"),
            ("restart-strategy.type", "fixed-delay"),
            ("restart-strategy.fixed-delay.delay", "10 ms"),
            ("restart-strategy.fixed-delay.attempts", "100"),
        ];
        self.job = self.cluster.run(&self.bundle, Run { parallelism, options, from, ..Run::default() }).await?;
        Ok(())
    }

    /// Copies the folder to further tables, with jobs that end: one with checkpoints, and one without.
    async fn copy(&mut self, count: usize) -> Result<()> {
        let Self { lake, cluster, .. } = self;
        let folder = lake.server.prefix("flights");
        let source = json!({ "paths": [folder], "s3": lake.s3(), "format": "parquet", "partitions": "origin STRING" });
        for (table, options) in [("nyc.a", vec![("execution.checkpointing.interval", "1 h")]), ("nyc.b", Vec::new())] {
            let sink = lake.table(table, &json!({ "schema": SCHEMA, "commit-interval": "100000 h" }));
            let nodes =
                json!({ "from": node("native-source", "file", &source), "to": node("native-sink", "iceberg", &sink) });
            let bundle = write_bundle(lake.folder.path(), &in_toml(&nodes, &json!([edge("to", "forward")]))?)?;
            cluster
                .wait_finished(&cluster.run(&bundle, Run { parallelism: 2, options, ..Run::default() }).await?)
                .await?;
            ensure!(lake.oracle.call("iceberg.total", json!([table]))? == count, "{table}");
            ensure!(lake.oracle.call("iceberg.snapshots", json!([table]))? == 1, "{table}");
        }
        Ok(())
    }

    fn give(&mut self, count: usize) -> Result<()> {
        let text = format!("{}\n{}\n", self.flights[0], self.flights[1 + self.given..][..count].join("\n"));
        self.lake.put(&format!("in/{}.csv", self.given), text)?;
        self.given += count;
        Ok(())
    }

    async fn checkpoints(&self, more: u64) -> Result<()> {
        let before = checkpoints::wait_for(&self.cluster, &self.job, |_| true).await?.completed;
        checkpoints::wait_for(&self.cluster, &self.job, |stats| stats.completed >= before + more).await.map(drop)
    }

    async fn suffer(&mut self, fault: Fault) -> Result<()> {
        let Self { cluster, job, .. } = self;
        match fault {
            Fault::KillTaskManager => {
                cluster.kill_task_manager(cluster.running(job).await?)?;
                cluster.add_task_manager()
            }
            Fault::KillLeader => cluster.restart_job_manager().await,
            Fault::CrashAt(point) => {
                (0..2).try_for_each(|_| cluster.kill_task_manager(0))?;
                (0..2).try_for_each(|_| cluster.add_task_manager_with(&["--crash-at", point]))?;
                wait::until("a crash", async || Ok((cluster.replace_dead_task_managers()? > 0).then_some(()))).await?;
                cluster.kill_task_manager(0)?;
                cluster.add_task_manager()
            }
            Fault::Rescale(parallelism) => {
                let vertices = cluster.client.job(job).await?.vertices;
                ensure!(vertices.len() == 3 && vertices[2].name == "Sink: table: Committer", "{vertices:?}");
                let wanted = [parallelism, parallelism, 1];
                let bounds = vertices.iter().zip(wanted).map(|(vertex, upper)| {
                    (vertex.id.clone(), json!({ "parallelism": { "lowerBound": 1, "upperBound": upper } }))
                });
                let (path, body) =
                    (format!("/jobs/{job}/resource-requirements"), bounds.collect::<Value>().to_string());
                let (status, answer) = cluster.client.raw(reqwest::Method::PUT, &path, Some(body)).await?;
                ensure!(status.is_success(), "{answer}");
                let is_rescaled =
                    |job: &_| all_tasks_started(job) && job.vertices.iter().map(|it| it.parallelism).eq(wanted);
                cluster.wait_for(job, is_rescaled).await.map(drop)
            }
            Fault::Restore(parallelism) => {
                let savepoint =
                    checkpoints::stop_at_last(cluster, job, &self.lake.folder.path().join("savepoints").join(&*job))
                        .await?;
                self.run(parallelism, Some(&savepoint)).await
            }
        }
    }
}
