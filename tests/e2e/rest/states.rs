//! Sends the requests about one job for jobs in all states: answers have the recorded shapes, report what the job did,
//! and contain no number that is 0 in every state.
//!
//! Two states are not tested, because they cannot be held: INITIALIZING lasts only while a JobMaster is created, and
//! SUSPENDED is only used by a leader that has lost its leadership and no longer answers.

use std::collections::BTreeMap;
use std::ops::Deref;

use anyhow::{Context, Result, ensure};
use millrace_client::api::JobDetails;
use millrace_tests::checkpoints;
use millrace_tests::jobs::{Jobs, Run, all_tasks};
use millrace_tests::processes::Processes;
use millrace_tests::{repository, wait};
use millrace_types::{ExecutionState, JobStatus};
use reqwest::Method;
use serde_json::Value;

use crate::rest::index::{CHECKPOINT, JOB, RESTORED, Recorded, SINK, SOURCE, Session, index, recording};
use crate::rest::shapes::compare;

/// Answers, by the names of their recordings.
type Answers = BTreeMap<String, Value>;

/// Numbers that may be 0 in every state: a part of the number's path, and the reason.
const MAY_BE_ZERO: [(&str, &str); 12] = [
    ("processed", "whether records come between the first barrier and the snapshot is a matter of moments"),
    ("alignment", "barriers may come at one moment"),
    ("start_delay", "and reach a task at once"),
    (".min", "the least of several"),
    ("buffered", "Flink keeps the field and buffers nothing either"),
    ("counts.failed", "no checkpoint fails here"),
    ("latest.failed", "but one may end with its job, before anything of it is there"),
    ("savepoint.persisted_data", "a savepoint overtakes nothing"),
    ("pending-operators", "there are none, in Flink too"),
    ("inputs[].num", "the first input of an operator"),
    (".attempt", "the first attempt"),
    (".subtask", "the first subtask"),
];

/// Returns whether a number may be 0: for a listed reason, or because it counts a state that may not have occurred.
fn may_be_zero(path: &str) -> bool {
    let is_state = |part: &str| part.len() > 3 && part.bytes().all(|byte| byte.is_ascii_uppercase());
    path.split('.').any(is_state) || MAY_BE_ZERO.iter().any(|(part, _)| path.contains(part))
}

fn run(args: &'static str, options: &[(&'static str, &'static str)]) -> Run<'static> {
    Run { args: vec![args], parallelism: 2, options: options.to_vec(), ..Run::default() }
}

/// Checks a job in every state, and returns the running job. Reuses the session's finished and cancelled jobs, and
/// starts the others.
pub(crate) async fn in_every_state<C: Deref<Target = Jobs>>(
    session: &mut Session<C>,
    index: &[Recorded],
) -> Result<String> {
    let cluster = &session.cluster;
    let bundle = repository::bundle("faulty")?;
    let failed = cluster.run(&bundle, run("panic-at-1000", &[])).await?;
    cluster.wait_failed(&failed).await?;
    // After a quiet period the first failure restarts the job at once; the second one waits for the delay.
    let later = [
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "9"),
        ("restart-strategy.fixed-delay.delay", "1 h"),
    ];
    let restarting = cluster.run(&bundle, run("panic-at-1000", &later)).await?;
    // A vertex is FAILED as soon as one subtask is, even during the first restart. So each task is checked.
    let rests = |details: &JobDetails| {
        details.state == JobStatus::Restarting && all_tasks(details, ExecutionState::is_terminal)
    };
    cluster.wait_for(&restarting, rests).await?;
    // Its second vertex causes backpressure: barriers wait for a while, and then overtake records.
    let running = [
        ("jobmanager.scheduler", "adaptive"),
        ("execution.checkpointing.interval", "100 ms"),
        ("execution.checkpointing.unaligned.enabled", "true"),
        ("execution.checkpointing.aligned-checkpoint-timeout", "200 ms"),
    ];
    // With one slot each vertex would have one subtask, and no barrier would wait for another.
    wait::until("two slots to be free", async || {
        Ok((cluster.client.overview().await?.slots_available >= 2).then_some(()))
    })
    .await?;
    let running = cluster.run(&bundle, run("slow", &running)).await?;
    cluster.wait_running(&running).await?;
    wait_for_alignment(cluster, &running).await?;
    // Metrics arrive a little later than the events that they count.
    cluster.wait_for(&running, |details| details.vertices[0].metrics.write_records > 0).await?;
    let ended = |recorded: &str| session.ids.get(recorded).cloned().context("a job");
    let jobs = [
        (ended(JOB)?, JobStatus::Finished),
        (ended(RESTORED)?, JobStatus::Canceled),
        (failed, JobStatus::Failed),
        (restarting, JobStatus::Restarting),
        (running.clone(), JobStatus::Running),
    ];
    let mut numbers = BTreeMap::new();
    for (job, status) in &jobs {
        let answers = walk_job(session, index, job, *status).await.with_context(|| format!("the {status} job"))?;
        answers.iter().for_each(|(name, answer)| note_numbers(&name.replace(['0', '1'], "N"), answer, &mut numbers));
    }
    let zeros: Vec<_> =
        numbers.iter().filter(|(path, is_nonzero)| !**is_nonzero && !may_be_zero(path)).map(|(path, _)| path).collect();
    ensure!(zeros.is_empty(), "these are 0 in all states: {zeros:#?}");
    Ok(running)
}

/// Waits until a barrier of a job has overtaken records.
async fn wait_for_alignment(cluster: &Jobs, job: &str) -> Result<()> {
    wait::until("a checkpoint that has records in it", async || {
        let statistics = cluster.client.checkpoints(job).await?;
        Ok(statistics.latest.completed.is_some_and(|found| found.persisted_data > 0).then_some(()))
    })
    .await
}

/// Records for each number whether it was ever different from 0. Ignores ids and positions in paths.
fn note_numbers(path: &str, value: &Value, numbers: &mut BTreeMap<String, bool>) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                let is_id = key.len() == 32 && key.bytes().all(|byte| byte.is_ascii_hexdigit());
                note_numbers(&format!("{path}.{}", if is_id { "*" } else { key }), value, numbers);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| note_numbers(&format!("{path}[]"), item, numbers)),
        Value::Number(number) => *numbers.entry(path.to_owned()).or_default() |= number.as_f64() != Some(0.0),
        _ => (),
    }
}

/// Sends all indexed requests about a job, and checks that the answers report what the job did.
async fn walk_job<C: Deref<Target = Jobs>>(
    session: &mut Session<C>,
    index: &[Recorded],
    job: &str,
    status: JobStatus,
) -> Result<Answers> {
    let details = session.cluster.client.job(job).await?;
    ensure!(details.state == status, "{}", details.state);
    session.ids.insert(JOB.to_owned(), job.to_owned());
    session.ids.insert(SOURCE.to_owned(), details.vertices[0].id.clone());
    session.ids.insert(SINK.to_owned(), details.vertices.last().context("a vertex")?.id.clone());
    let newest = checkpoints::stats(&session.cluster.client, job).await?.latest;
    let mut answers = BTreeMap::new();
    let of_job = |recorded: &&Recorded| {
        // A new leader does not know yet which attempts run.
        let is_known = status != JobStatus::Reconciling || !recorded.path.contains("/attempts/");
        let asks = is_known && recorded.method == Method::GET && recorded.path.contains(&format!("/jobs/{JOB}"));
        asks && recorded.status == 200 && !recorded.path.contains("points/")
            || (recorded.path.contains(CHECKPOINT) && newest.is_some())
    };
    for recorded in index.iter().filter(of_job) {
        let path = session.path(recorded).await?;
        let (code, _, text) = session.ask(&Method::GET, &path, None).await?;
        ensure!(code == 200, "{path}: {code}: {text}");
        let answer: Value = serde_json::from_str(&text)?;
        if let Some(found) = recording(&recorded.name, &session.ids)? {
            let mut wrong = Vec::new();
            compare(&recorded.name, &found, &answer, &mut wrong);
            wrong.retain(|wrong| !is_exempt(wrong, &answer, &details));
            session.wrong.extend(wrong.into_iter().map(|wrong| format!("the {status} job: {wrong}")));
        }
        answers.insert(recorded.name.clone(), answer);
    }
    check_reported_activity(&answers, &details)?;
    Ok(answers)
}

/// Returns whether a difference is expected: tasks that do not run have no current metrics, a single chain has no
/// inputs, and a job may lack some kinds of checkpoints.
fn is_exempt(wrong: &str, answer: &Value, details: &JobDetails) -> bool {
    let is_over = answer["status"] == "deprecated" && details.vertices[0].status != ExecutionState::Running;
    let is_one = details.vertices.len() == 1;
    let of_checkpoint = wrong.contains("checkpoint") && (wrong.contains(".latest.") || wrong.contains(".tasks."));
    // Without checkpoints there is no median, which Flink reports as "NaN"; and an incomplete checkpoint has no
    // location.
    let has_none = answer["counts"]["completed"] == 0 && wrong.contains(".summary.");
    let is_pending = answer["history"][0]["status"] != "COMPLETED" && wrong.contains(".history[0].");
    is_over || has_none || is_pending || of_checkpoint || is_one && wrong.ends_with("plan.nodes[0].inputs is missing")
}

/// Returns the possible states of the subtasks of a job in this state.
fn expected(status: JobStatus) -> &'static [&'static str] {
    match status {
        JobStatus::Finished => &["FINISHED"],
        JobStatus::Canceled => &["CANCELED"],
        JobStatus::Running => &["RUNNING"],
        JobStatus::Created => &["CREATED", "SCHEDULED"],
        JobStatus::Cancelling => &["CANCELING"],
        JobStatus::Reconciling => &["CREATED", "RECONCILING"],
        _ => &["FAILED"],
    }
}

fn check_reported_activity(answers: &Answers, details: &JobDetails) -> Result<()> {
    let answer = |name: &str| answers.get(name).cloned().unwrap_or_default();
    let job_answer = answer("job");
    let status = details.state;
    ensure!(answer("job-status")["status"] == status.as_str() && job_answer["jid"] == *details.jid, "{job_answer}");
    ensure!(job_answer["timestamps"][status.as_str()].as_i64() > Some(0), "{job_answer}");
    ensure!((job_answer["end-time"] == -1) != status.is_terminal(), "{job_answer}");
    let failures = answer("job-exceptions")["exceptionHistory"]["entries"].as_array().map_or(0, Vec::len);
    let fails = matches!(status, JobStatus::Failed | JobStatus::Restarting);
    ensure!((failures > 0) == fails, "{failures} failures");
    let attempt = answer("vertex1-subtask0-attempt0");
    let present = answer("vertex1-subtask0");
    let is_it = present["attempt"] != 0 || attempt == same_but_for_time(&present, &attempt);
    ensure!(status == JobStatus::Reconciling || attempt["attempt"] == 0 && is_it, "{attempt}\n{present}");
    // Any subtask of a vertex may be the one that fails; the others are cancelled with it.
    let states: Vec<Value> = if fails {
        job_answer["vertices"].as_array().into_iter().flatten().map(|vertex| vertex["status"].clone()).collect()
    } else {
        ["vertex1-subtask0", "vertex0-subtask0"].iter().map(|name| answer(name)["status"].clone()).collect()
    };
    ensure!(states.iter().any(|state| expected(status).iter().any(|expected| state == expected)), "{states:?}");
    let written = job_answer["vertices"][0]["metrics"]["write-records"].as_u64();
    // A single chain sends no records to others, and a new leader has no metrics yet.
    let has_run = !matches!(status, JobStatus::Created | JobStatus::Reconciling);
    ensure!((written > Some(0)) == (has_run && details.vertices.len() > 1), "{job_answer}");
    Ok(())
}

/// Returns `answer` with the durations and metrics of `other`.
fn same_but_for_time(answer: &Value, other: &Value) -> Value {
    let mut answer = answer.clone();
    for name in ["duration", "status-duration", "metrics"] {
        answer[name] = other[name].clone();
    }
    answer
}

/// Suspends a TaskManager to keep jobs in states that are normally brief.
#[tokio::test]
async fn jobs_that_wait_for_others_say_so() -> Result<()> {
    let folder = tempfile::tempdir()?;
    // Long timeouts, so that the cluster waits for a suspended process.
    let options = ["heartbeat.timeout", "taskmanager.leader-loss.timeout", "jobmanager.adoption.timeout"];
    let options: Vec<String> =
        options.iter().flat_map(|option| ["-D".to_owned(), format!("{option}=10 min")]).collect();
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let cluster = Processes::start(folder.path(), 1, 2, &options).await?;
    let bundle = repository::bundle("faulty")?;
    let index = index()?;
    let job = cluster.run(&bundle, run("passes", &[("execution.checkpointing.interval", "200 ms")])).await?;
    cluster.wait_running(&job).await?;
    checkpoints::wait_for(&cluster, &job, |stats| stats.completed >= 1).await?;
    cluster.wait_for(&job, |details| details.vertices[0].metrics.write_records > 0).await?;
    let waiting = cluster.run(&bundle, run("passes", &[])).await?;
    cluster.wait_for(&waiting, |details| details.state == JobStatus::Created).await?;
    let mut session = Session::new(cluster, &folder.path().join("savepoints"));
    walk_job(&mut session, &index, &waiting, JobStatus::Created).await.context("too few slots")?;
    let found = session.cluster.client.job(&waiting).await?.waiting_for;
    ensure!(found.as_ref().is_some_and(|found| found.contains("slot")), "{found:?}");
    session.cluster.client.cancel(&waiting).await?;

    session.cluster.task_managers[0].freeze()?;
    session.cluster.restart_job_manager().await?;
    session.cluster.wait_for(&job, |details| details.state == JobStatus::Reconciling).await?;
    walk_job(&mut session, &index, &job, JobStatus::Reconciling).await.context("a new leader")?;
    session.cluster.task_managers[0].thaw()?;
    session.cluster.wait_running(&job).await?;
    session.cluster.wait_for(&job, |details| details.vertices[0].metrics.write_records > 0).await?;

    session.cluster.task_managers[0].freeze()?;
    session.cluster.client.cancel(&job).await?;
    walk_job(&mut session, &index, &job, JobStatus::Cancelling).await.context("a cancellation")?;
    session.cluster.task_managers[0].thaw()?;
    session.cluster.wait_for(&job, |details| details.state == JobStatus::Canceled).await?;
    ensure!(session.wrong.is_empty(), "{}", session.wrong.join("\n"));
    Ok(())
}
