//! The autoscaler on real processes, and the backlog that sources report.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use axum::Router;
use axum::routing::post;
use millrace_client::api::{AutoscalerInfo, RescaleDetails};
use millrace_tests::hosted::{Hosted, grant};
use millrace_tests::jobs::Run;
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::user::User;
use millrace_tests::wait;
use serde_json::{Value, json};
use tokio::sync::watch;

/// How long the service takes for a request. A subtask is busy by waiting, so more of them help on any machine.
const SERVICE_TIME: Duration = Duration::from_millis(20);

/// Records are long, so that the buffers between tasks hold few of them.
const RECORD_BYTES: usize = 4_000;

const OPTIONS: [(&str, &str); 7] = [
    ("job.autoscaler.enabled", "true"),
    ("job.autoscaler.stabilization.interval", "0 s"),
    ("job.autoscaler.metrics.window", "2 s"),
    ("job.autoscaler.scale-down.interval", "1 s"),
    ("job.autoscaler.scale-down.max-factor", "1"),
    ("job.autoscaler.backlog-processing.lag-threshold", "1 s"),
    ("execution.checkpointing.interval", "200 ms"),
];

/// Starts a service that answers `/slow` after a while, and `/never` not at all. Returns its origin.
async fn start_service() -> Result<String> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let origin = format!("http://{}", listener.local_addr()?);
    let slow = post(async |_: String| tokio::time::sleep(SERVICE_TIME).await);
    let app = Router::new().route("/slow", slow).route("/never", post(std::future::pending::<()>));
    tokio::spawn(async move { axum::serve(listener, app).await });
    Ok(origin)
}

/// Writes a job that posts each record of a source to a URL, one at a time, and appends the answers to `out`.
fn bundle(folder: &Path, (source, options): (&str, &str), partitioning: &str, url: &str) -> Result<PathBuf> {
    let graph = format!(
        "[graph.nodes.in]\nnative-source = {{ connector = {source:?}, options = {{ {options} }} }}\n\
         [graph.nodes.lookup]\nnative-operator = {{ connector = \"http-lookup\", options = \
         {{ url = {url:?}, method = \"POST\", capacity = 1, timeout-ms = 600000 }} }}\n\
         [graph.nodes.out]\nnative-sink = {{ connector = \"stream\", options = {{ name = \"out\" }} }}\n\
         [[graph.edges]]\nfrom = \"in\"\nto = \"lookup\"\npartitioning = {partitioning:?}\nformat = \"raw\"\n\
         [[graph.edges]]\nfrom = \"lookup\"\nto = \"out\"\npartitioning = \"forward\"\nformat = \"json\"\n"
    );
    write_bundle(folder, &graph)
}

fn records(numbers: std::ops::Range<usize>) -> Vec<String> {
    numbers.map(|number| format!("{number:<RECORD_BYTES$}")).collect()
}

/// Appends records ten times a second, as many as `each` says, until it says none. Returns their number.
async fn feed(user: &User, each: watch::Receiver<usize>) -> Result<usize> {
    let (mut count, mut ticks) = (0, tokio::time::interval(Duration::from_millis(100)));
    loop {
        ticks.tick().await;
        let more = *each.borrow();
        if more == 0 {
            return Ok(count);
        }
        user.append("in", records(count..count + more).join("\n")).await?;
        count += more;
    }
}

#[tokio::test]
async fn a_job_grows_to_its_quota_under_load_and_shrinks_under_the_next_leader() -> Result<()> {
    let origin = start_service().await?;
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.limited("busy", json!({ "parallelism": 3 })).await?;
    grant(&hosted.admin, "busy", json!({ "http": [origin] })).await?;
    let bundle = bundle(hosted.folder.path(), ("stream", "name = \"in\""), "rebalance", &format!("{origin}/slow"))?;
    let job = user.run(&bundle, Run { options: OPTIONS.to_vec(), ..Run::default() }).await?;
    user.wait_running(&job).await?;
    let (each, told) = watch::channel(12);
    let grown = async {
        user.wait_for(&job, |details| details.vertices[1].parallelism == 3).await?;
        Ok(each.send(0)?)
    };
    let (count, ()) = tokio::try_join!(feed(&user, told), grown)?;
    let history: Vec<RescaleDetails> = user.get(&format!("/jobs/{job}/rescales/history")).await?.parsed()?;
    let reason = history[0].reason.as_deref().context("no reason")?;
    ensure!(reason.contains("to 3: the input needs") && reason.contains("quota"), "{reason}");

    let user = hosted.kill_and_restart(&user)?;
    ensure!(user.wait_running(&job).await?.vertices[1].parallelism == 3);
    user.wait_for(&job, |details| details.vertices[1].parallelism == 1).await?;
    let info: AutoscalerInfo = user.get(&format!("/jobs/{job}/autoscaler")).await?.parsed()?;
    ensure!(info.enabled && info.refusal.is_none(), "{info:?}");

    let rows = user.follow("out").await?.lines(count).await?;
    let number =
        |row: &String| Ok(serde_json::from_str::<Value>(row)?["input"].as_str().context("input")?.trim().parse()?);
    ensure!(rows.iter().map(number).collect::<Result<BTreeSet<usize>>>()?.into_iter().eq(0..count));
    user.stop(&job).await?;
    ensure!(user.stream("out").await?.map(|out| out.next) == Some(count as u64));
    Ok(())
}

/// Waits until the records that a job's source has read and its backlog satisfy a condition, in Prometheus' format.
async fn wait_for_backlog(hosted: &Hosted, job: &str, holds: impl Fn(f64, f64) -> bool) -> Result<()> {
    wait::until("the backlog", async || {
        let samples = hosted.samples().await?;
        let of = |name: &str| {
            let name = format!("flink_taskmanager_job_task_operator_{name}");
            let is_source = |labels: &std::collections::BTreeMap<String, String>| {
                labels["job_id"] == job && labels["operator_name"].ends_with("in")
            };
            samples.iter().find(|sample| sample.name == name && is_source(&sample.labels)).map(|sample| sample.value)
        };
        Ok(of("numRecordsIn").zip(of("pendingRecords")).filter(|(read, pending)| holds(*read, *pending)).map(drop))
    })
    .await
}

#[tokio::test]
async fn sources_report_their_backlog_while_their_task_is_stuck() -> Result<()> {
    let (origin, hosted) = (start_service().await?, Hosted::start(&[])?);
    let user = hosted.tenant("stuck").await?;
    grant(&hosted.admin, "stuck", json!({ "http": [origin] })).await?;
    let url = format!("{origin}/never");
    let start = async |source| user.run(&bundle(hosted.folder.path(), source, "forward", &url)?, Run::default()).await;
    user.append("in", records(0..100).join("\n")).await?;
    for file in ["a", "b", "c"] {
        user.put(&format!("/files/in/{file}"), records(0..100).join("\n") + "\n").await?.bytes()?;
    }
    let stream = start(("stream", "name = \"in\"")).await?;
    let files = start(("file", "paths = [\"files://in\"]")).await?;
    let generator = start(("datagen", "rows = 1500, rows-per-second = 1000")).await?;
    wait_for_backlog(&hosted, &stream, |read, pending| read > 0.0 && read + pending == 100.0).await?;
    user.append("in", records(100..150).join("\n")).await?;
    wait_for_backlog(&hosted, &stream, |read, pending| read < 100.0 && read + pending == 150.0).await?;
    wait_for_backlog(&hosted, &files, |read, pending| read < 100.0 && read + pending == 300.0).await?;
    wait_for_backlog(&hosted, &generator, |read, pending| pending > 0.0 && read + pending == 1500.0).await
}

#[tokio::test]
async fn a_kafka_source_reports_its_backlog_while_its_task_is_stuck() -> Result<()> {
    let (origin, hosted, broker) = (start_service().await?, Hosted::start(&[])?, KafkaBroker::shared().await?);
    let user = hosted.tenant("stuck").await?;
    grant(&hosted.admin, "stuck", json!({ "http": [origin], "kafka": [broker.address()] })).await?;
    let topic = broker.topic("backlog");
    broker.write(&topic, records(0..200).iter().map(String::as_str)).await?;
    let servers = format!("properties = {{ \"bootstrap.servers\" = {:?} }}", broker.address());
    let options = format!("topics = [{topic:?}], start = \"earliest\", {servers}");
    let bundle = bundle(hosted.folder.path(), ("kafka", &options), "forward", &format!("{origin}/never"))?;
    let job = user.run(&bundle, Run::default()).await?;
    // The task may get stuck before it has asked for all four partitions.
    let counts =
        |each: f64| move |read: f64, pending: f64| read > 0.0 && pending > 0.0 && (read + pending) % each == 0.0;
    wait_for_backlog(&hosted, &job, counts(50.0)).await?;
    broker.write(&topic, records(200..204).iter().map(String::as_str)).await?;
    wait_for_backlog(&hosted, &job, counts(51.0)).await
}
