//! Metrics, backpressure, flame graphs and the answer for Prometheus have Flink's shapes and names, and reflect what
//! the jobs do.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use millrace_tests::events::Events;
use millrace_tests::exposition;
use millrace_tests::jobs::Run;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::Value;

use crate::rest::shapes::compare;

/// Starts a JobManager and two TaskManagers, so that requests and records cross processes.
async fn cluster(folder: &std::path::Path) -> Result<Processes> {
    let options = [
        "-D",
        "rest.flamegraph.num-samples=40",
        "-D",
        "rest.flamegraph.delay-between-samples=10 ms",
        "-D",
        "rest.flamegraph.refresh-interval=1 s",
    ];
    Processes::start(folder, 2, 1, &options).await
}

async fn get(cluster: &Processes, path: &str) -> Result<Value> {
    let (status, text) = cluster.client.raw(Method::GET, path, None).await?;
    anyhow::ensure!(status.is_success(), "{path}: {status}: {text}");
    serde_json::from_str(&text).with_context(|| format!("{path}: {text}"))
}

/// Repeats a request until its answer satisfies a condition.
async fn until(cluster: &Processes, path: &str, condition: impl Fn(&Value) -> bool) -> Result<Value> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let answer = get(cluster, path).await?;
        if condition(&answer) {
            return Ok(answer);
        }
        if Instant::now() > deadline {
            bail!("{path} should have come to something else than {answer:#}");
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Returns the values of metrics by name.
fn values(answer: &Value) -> BTreeMap<String, f64> {
    let entry = |metric: &Value| {
        let value = metric["value"].as_str()?.parse().ok()?;
        Some((metric["id"].as_str()?.to_owned(), value))
    };
    answer.as_array().into_iter().flatten().filter_map(entry).collect()
}

/// Returns a statistic of the metric with this name.
fn statistic(answer: &Value, id: &str, statistic: &str) -> f64 {
    let found = answer.as_array().into_iter().flatten().find(|metric| metric["id"] == id);
    found.and_then(|metric| metric[statistic].as_f64()).unwrap_or(f64::NAN)
}

/// The job's second vertex is slow and backpressures the first.
#[tokio::test]
async fn figures_follow_a_job_that_is_held_up() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = cluster(folder.path()).await?;
    let options = vec![("execution.checkpointing.interval", "500 ms")];
    let run = Run { args: vec!["slow"], parallelism: 2, options, ..Run::default() };
    let job = cluster.run(&repository::bundle("faulty")?, run).await?;
    let details = cluster.wait_running(&job).await?;
    let [source, sink] = [0, 1].map(|vertex| format!("/jobs/{job}/vertices/{}", details.vertices[vertex].id));

    let is_held_up = |answer: &Value| {
        // The first sample can include the idle time while the job started.
        let is_idle = answer["subtasks"][0]["idleRatio"].as_f64() >= Some(0.2);
        answer["backpressureLevel"] == "high" && !is_idle
    };
    until(&cluster, &format!("{source}/backpressure"), is_held_up).await?;
    let is_busy = |answer: &Value| {
        // A subtask is missing if its TaskManager has not answered in time.
        (0..2_usize).all(|subtask| answer["subtasks"][subtask]["busyRatio"].as_f64() > Some(0.7))
    };
    let working = until(&cluster, &format!("{sink}/backpressure"), is_busy).await?;
    assert_eq!(working["backpressureLevel"], "ok", "{working:#}");

    // The second vertex reads the first one's records from both TaskManagers, and the guest's time counts for the task.
    let names = "numRecordsIn,numRecordsInPerSecond,numBuffersInLocal,numBuffersInRemote,busyTimeMsPerSecond,\
                 sandbox.cpuTimeMs,sandbox.cpuTimeMsPerSecond,sandbox.linearMemory,sandbox.calls,\
                 sandbox.instantiateTimeMs,sandbox.cacheHits,sandbox.cacheMisses,breaks.numRecordsIn";
    let read = format!("{sink}/subtasks/metrics?get={names}");
    let first = until(&cluster, &read, |answer| statistic(answer, "numBuffersInRemote", "sum") > 0.0).await?;
    let at_first = statistic(&first, "numRecordsIn", "sum");
    let has_read_more = |answer: &Value| {
        statistic(answer, "numRecordsIn", "sum") > at_first
            && statistic(answer, "numBuffersInLocal", "sum") > 0.0
            && statistic(answer, "breaks.numRecordsIn", "sum") >= at_first
    };
    let later = until(&cluster, &read, has_read_more).await?;
    assert!(statistic(&later, "sandbox.linearMemory", "min") > 60_000.0, "{later:#}");
    assert!(statistic(&later, "sandbox.cpuTimeMsPerSecond", "sum") > 20.0, "{later:#}");
    let components = ["sandbox.cacheHits", "sandbox.cacheMisses"].map(|name| statistic(&later, name, "sum"));
    assert!((2.0..=4.0).contains(&components.iter().sum()), "{later:#}");
    let written = get(&cluster, &format!("{source}/subtasks/metrics?get=numRecordsOut&agg=sum")).await?;
    assert!(statistic(&written, "numRecordsOut", "sum") >= at_first, "{written:#}");
    let one = get(&cluster, &format!("{sink}/subtasks/metrics?get=numRecordsIn&agg=sum&subtasks=1")).await?;
    let two = get(&cluster, &format!("{sink}/subtasks/metrics?get=numRecordsIn&agg=sum,max&subtasks=0-1")).await?;
    assert!(statistic(&one, "numRecordsIn", "sum") < statistic(&two, "numRecordsIn", "sum"), "{one} {two}");

    let checkpoints = format!(
        "/jobs/{job}/metrics?get=numberOfCompletedCheckpoints,lastCompletedCheckpointId,uptime,numRestarts,\
         lastCheckpointDuration"
    );
    let completed = |answer: &Value| values(answer).get("numberOfCompletedCheckpoints") > Some(&0.0);
    let reported = values(&until(&cluster, &checkpoints, completed).await?);
    assert!(
        reported["uptime"] > 0.0 && reported["numRestarts"] == 0.0 && reported["lastCheckpointDuration"] >= 0.0,
        "{reported:?}"
    );

    process_and_edge(&cluster, &job, [&details.vertices[0].id, &details.vertices[1].id]).await?;
    shapes(&cluster, &job, &source, &sink).await?;
    flame_graphs(&cluster, &source, &sink).await?;
    prometheus(&cluster, &job).await?;

    let wrong = [
        (format!("{sink}/subtasks/metrics?agg=median"), 400),
        (format!("{sink}/subtasks/metrics?subtasks=2-1"), 400),
        (format!("{sink}/subtasks/9/metrics"), 404),
        (format!("{sink}/flamegraph?type=half"), 400),
        ("/jobs/metrics?jobs=7".to_owned(), 400),
        (format!("/jobs/{}/metrics", "0".repeat(32)), 404),
    ];
    for (path, expected) in wrong {
        let (status, text) = cluster.client.raw(Method::GET, &path, None).await?;
        assert_eq!(status.as_u16(), expected, "{path}: {text}");
    }

    // An ended job keeps its totals, and its rates are zero.
    cluster.client.cancel(&job).await?;
    cluster.wait_for(&job, |details| details.state.is_terminal()).await?;
    let ended = values(&get(&cluster, &format!("{sink}/metrics?get=0.numRecordsIn,0.numRecordsInPerSecond")).await?);
    assert!(ended["0.numRecordsIn"] > 0.0 && ended["0.numRecordsInPerSecond"] == 0.0, "{ended:?}");
    assert_eq!(get(&cluster, &format!("{sink}/backpressure")).await?["status"], "deprecated");
    assert_eq!(get(&cluster, &format!("{sink}/flamegraph")).await?["endTimestamp"], -1);
    let (_, text) = raw(&cluster, "/metrics").await?;
    assert!(!text.contains(&job), "an ended job has series");
    Ok(())
}

/// Checks that a TaskManager reports its own memory use, and that events carry the rates of the job and its edge.
async fn process_and_edge(cluster: &Processes, job: &str, [source, sink]: [&String; 2]) -> Result<()> {
    let id = cluster.client.task_managers().await?.taskmanagers[0].id.clone();
    let details = get(cluster, &format!("/taskmanagers/{id}")).await?;
    let figure = |name: &str| details["metrics"][name].as_u64().unwrap_or_default();
    let machine = details["hardware"]["physicalMemory"].as_u64().unwrap_or_default();
    assert!(figure("heapUsed") > 1 << 20 && figure("heapUsed") < machine / 2, "{details:#}");
    for (used, available, total) in [
        ("nettyShuffleMemoryUsed", "nettyShuffleMemoryAvailable", "nettyShuffleMemoryTotal"),
        ("nettyShuffleMemorySegmentsUsed", "nettyShuffleMemorySegmentsAvailable", "nettyShuffleMemorySegmentsTotal"),
    ] {
        assert!(figure(total) > 0 && figure(used).abs_diff(figure(total) - figure(available)) <= 1, "{details:#}");
    }
    let address = &cluster.job_managers[0].rest;
    let mut of_job = Events::listen(address, &format!("/jobs/{job}/events")).await?;
    let flows = |reported: &Value| reported["vertices"][sink]["recordsInPerSecondFrom"][source].as_f64() > Some(0.0);
    of_job.wait_for("figures", flows).await?;
    let mut of_cluster = Events::listen(address, "/events").await?;
    let reads = |reported: &Value| reported["jobs"][0]["records-per-second"].as_f64() > Some(0.0);
    of_cluster.wait_for("jobs", reads).await?;
    Ok(())
}

/// All answers have the recorded fields and types.
async fn shapes(cluster: &Processes, job: &str, source: &str, sink: &str) -> Result<()> {
    let task_manager = cluster.client.task_managers().await?.taskmanagers[0].id.clone();
    let cases = [
        ("job-metrics", format!("/jobs/{job}/metrics")),
        ("job-metrics-values", format!("/jobs/{job}/metrics?get=numRestarts,lastCheckpointExternalPath")),
        ("jobs-metrics", "/jobs/metrics".to_owned()),
        ("jobmanager-metrics", "/jobmanager/metrics".to_owned()),
        ("taskmanager-metrics-values", format!("/taskmanagers/{task_manager}/metrics?get=Status.JVM.CPU.Load")),
        ("taskmanagers-metrics", "/taskmanagers/metrics".to_owned()),
        ("vertex1-metrics", format!("{sink}/metrics")),
        ("vertex1-metrics-values", format!("{sink}/metrics?get=0.busyTimeMsPerSecond")),
        ("vertex1-subtasks-metrics", format!("{sink}/subtasks/metrics")),
        ("vertex1-subtasks-metrics-values", format!("{sink}/subtasks/metrics?get=idleTimeMsPerSecond")),
        ("vertex1-subtasks-metrics-agg", format!("{sink}/subtasks/metrics?get=numRecordsIn&agg=min,max,sum,avg")),
        ("vertex1-subtask0-metrics", format!("{sink}/subtasks/0/metrics")),
        ("vertex0-backpressure", format!("{source}/backpressure")),
        ("vertex0-watermarks", format!("{source}/watermarks")),
        ("vertex1-watermarks", format!("{sink}/watermarks")),
        ("vertex0-jm-operator-metrics", format!("{source}/jm-operator-metrics")),
        ("vertex1-jm-operator-metrics", format!("{sink}/jm-operator-metrics")),
        ("job-accumulators", format!("/jobs/{job}/accumulators")),
        ("vertex0-accumulators", format!("{source}/accumulators")),
        ("vertex0-subtasks-accumulators", format!("{source}/subtasks/accumulators")),
        ("vertex0-flamegraph", format!("{source}/flamegraph")),
    ];
    let mut wrong = Vec::new();
    for (name, path) in cases {
        let recording = repository::root().join(format!("tests/fixtures/flink-rest/{name}.json"));
        let recorded: Value = serde_json::from_str(&std::fs::read_to_string(&recording)?)?;
        let found = get(cluster, &path).await?;
        let is_empty = |value: &Value| value.as_array().is_some_and(Vec::is_empty);
        assert_eq!(is_empty(&recorded), is_empty(&found), "{name}: {found}");
        compare(name, &recorded, &found, &mut wrong);
        let bare = reqwest::get(format!("{}{path}", cluster.client.base_url())).await?;
        assert!(bare.status().is_success(), "{path} without /v1");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    // All recorded names that apply to Millrace exist.
    let names = |answer: &Value| -> BTreeSet<String> {
        answer.as_array().into_iter().flatten().filter_map(|metric| metric["id"].as_str().map(str::to_owned)).collect()
    };
    let without = ["lastCheckpointMetadataSize"];
    let recorded = std::fs::read_to_string(repository::root().join("tests/fixtures/flink-rest/job-metrics.json"))?;
    let missing: Vec<String> = names(&serde_json::from_str(&recorded)?)
        .difference(&names(&get(cluster, &format!("/jobs/{job}/metrics")).await?))
        .cloned()
        .collect();
    assert!(missing.iter().all(|name| without.contains(&name.as_str())), "{missing:?}");
    let recorded =
        std::fs::read_to_string(repository::root().join("tests/fixtures/flink-rest/vertex1-subtasks-metrics.json"))?;
    let here = names(&get(cluster, &format!("{sink}/subtasks/metrics")).await?);
    let missing = names(&serde_json::from_str(&recorded)?).difference(&here).cloned().collect::<Vec<_>>();
    // These do not apply: there is no mailbox and no memory segment, maximum waits are not recorded, and operators have
    // other names.
    let meaningless = [
        "mailbox",
        "count-reduce",
        "discard__Writer",
        "max",
        "inputExclusiveBuffersUsage",
        "inputQueueSize",
        "outputQueueSize",
    ];
    let missing: Vec<_> = missing.iter().filter(|name| !meaningless.iter().any(|part| name.contains(part))).collect();
    assert!(missing.is_empty(), "{missing:?}");
    Ok(())
}

/// Returns the samples of the nodes whose names contain a text.
fn samples_of(node: &Value, part: &str) -> u64 {
    if node["name"].as_str().is_some_and(|name| name.contains(part)) {
        return node["value"].as_u64().unwrap_or(0);
    }
    node["children"].as_array().into_iter().flatten().map(|child| samples_of(child, part)).sum()
}

async fn flame_graphs(cluster: &Processes, source: &str, sink: &str) -> Result<()> {
    let taken = |answer: &Value| answer["endTimestamp"].as_i64() > Some(0);
    let working = until(cluster, &format!("{sink}/flamegraph?type=on_cpu"), taken).await?["data"].clone();
    // On a busy machine a task also waits for a processor, which is outside the guest's functions.
    let of_operator = samples_of(&working, "breaks");
    let hot = samples_of(&working, "work_for_ms");
    assert!(hot * 2 > of_operator && of_operator >= hot, "{hot} of {of_operator}: {working:#}");
    let one = until(cluster, &format!("{sink}/flamegraph?type=on_cpu&subtaskindex=1"), taken).await?["data"].clone();
    assert!(samples_of(&one, "root") < samples_of(&working, "root"), "{one:#}");
    let waiting = until(cluster, &format!("{source}/flamegraph?type=off_cpu"), taken).await?["data"].clone();
    let all = samples_of(&waiting, "root");
    let held_up = samples_of(&waiting, "output buffers");
    assert!(held_up * 2 > all && held_up > 0, "{held_up} of {all}: {waiting:#}");
    Ok(())
}

async fn raw(cluster: &Processes, path: &str) -> Result<(String, String)> {
    let answer = reqwest::get(format!("{}{path}", cluster.client.base_url())).await?;
    let kind = answer.headers()["content-type"].to_str()?.to_owned();
    Ok((kind, answer.error_for_status()?.text().await?))
}

/// Checks that the Prometheus output parses, uses Flink's names and labels, and has all metrics that the dashboard
/// uses.
async fn prometheus(cluster: &Processes, job: &str) -> Result<()> {
    let (kind, text) = raw(cluster, "/metrics").await?;
    assert!(kind.starts_with("text/plain; version=0.0.4"), "{kind}");
    let samples = exposition::parse(&text)?;
    let distinct: BTreeSet<&str> = samples.iter().map(|sample| sample.name.as_str()).collect();
    let sample = |metric: &str| {
        let found = samples.iter().find(|sample| sample.name == metric);
        found.with_context(|| format!("{metric} is missing"))
    };
    assert!((sample("flink_jobmanager_numRunningJobs")?.value - 1.0).abs() < f64::EPSILON);
    let records = sample("flink_taskmanager_job_task_numRecordsIn")?;
    assert_eq!(records.labels.get("job_id").map(String::as_str), Some(job));
    let labels =
        ["host", "tm_id", "job_name", "task_id", "task_name", "task_attempt_id", "task_attempt_num", "subtask_index"];
    assert!(labels.iter().all(|label| records.labels.contains_key(*label)), "{records:?}");
    let operator = sample("flink_taskmanager_job_task_operator_sandbox_cpuTimeMs")?;
    assert_eq!(operator.labels.get("operator_name").map(String::as_str), Some("breaks"));
    for metric in dashboard_metrics()? {
        assert!(distinct.contains(metric.as_str()), "the dashboard asks for {metric}, which there is none of");
    }
    Ok(())
}

/// Returns the metrics that the dashboard's queries name.
fn dashboard_metrics() -> Result<BTreeSet<String>> {
    let text = std::fs::read_to_string(repository::root().join("deploy/grafana/millrace.json"))?;
    let dashboard: Value = serde_json::from_str(&text)?;
    let panels = dashboard["panels"].as_array().context("no panels")?;
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let queries: Vec<&str> = targets.filter_map(|target| target["expr"].as_str()).collect();
    assert!(queries.len() > 20, "{queries:?}");
    let words = |query: &&str| -> Vec<String> {
        let parts = query.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        parts.filter(|word| word.starts_with("flink_") || word.starts_with("millrace_")).map(str::to_owned).collect()
    };
    assert!(queries.iter().all(|query| !words(query).is_empty()), "a query names no metric");
    Ok(queries.iter().flat_map(words).collect())
}

/// A failure in an operator is counted for that operator, even while the job waits for its restart.
#[tokio::test]
async fn a_trap_and_a_deadline_count_for_the_operator_that_they_are_of() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 1, 2, &["-D", "taskmanager.sandbox.call-deadline=1 s"]).await?;
    // After a quiet period the first failure restarts the job at once; the second one waits for the delay.
    let options = vec![
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "9"),
        ("restart-strategy.fixed-delay.delay", "1 h"),
    ];
    for (fault, expected) in [("panic-at-1000", [2.0, 0.0]), ("never-returns", [0.0, 2.0])] {
        let run = Run { args: vec![fault], options: options.clone(), ..Run::default() };
        let job = cluster.run(&repository::bundle("faulty")?, run).await?;
        let rests = |details: &millrace_client::api::JobDetails| {
            details.state == JobStatus::Restarting && details.vertices.iter().all(|vertex| vertex.status.is_terminal())
        };
        let details = cluster.wait_for(&job, rests).await?;
        let (_, text) = raw(&cluster, "/metrics").await?;
        let samples = exposition::parse(&text)?;
        let names = ["sandbox_traps", "sandbox_deadlinesExceeded"];
        let counted = names.map(|name| {
            let name = format!("flink_taskmanager_job_task_operator_{name}");
            let is_it = |sample: &&exposition::Sample| sample.name == name && sample.labels["job_id"] == job;
            let found = samples.iter().filter(is_it);
            found.map(|sample| (sample.labels["operator_name"].clone(), sample.value)).collect::<Vec<_>>()
        });
        assert_eq!(counted, expected.map(|count| vec![("breaks".to_owned(), count)]), "{fault}");
        let names = "0.breaks.sandbox.traps,0.breaks.sandbox.deadlinesExceeded";
        let path = format!("/jobs/{job}/vertices/{}/metrics?get={names}", details.vertices[0].id);
        let reported = values(&get(&cluster, &path).await?);
        assert_eq!(names.split(',').map(|name| reported[name]).collect::<Vec<_>>(), expected, "{fault}");
    }
    Ok(())
}
