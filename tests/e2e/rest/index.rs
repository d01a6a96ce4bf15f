//! Replays every request that was recorded from a real Flink 2.3, in order, on a cluster of Millrace: status, fields
//! and types must match the recording, with and without `/v1`. Then sends the requests about one job for jobs in all
//! states (`rest_states`).

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use millrace_tests::checkpoints;
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::Jobs;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::repository;
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::{Value, json};

use crate::rest::shapes::compare;
use crate::rest::states::in_every_state;

/// Ids in the recorded session.
pub(crate) const JOB: &str = "eb653f9f42cca4aaa03bc8b43336b8ac";
pub(crate) const RESTORED: &str = "a06bede7dcaecf3cc0eb06c35268cfc5";
pub(crate) const SOURCE: &str = "cbc357ccb763df2852fee8c4fc7d55f2";
pub(crate) const SINK: &str = "90bea66de1c231edf33913ecd54406c1";
const TASK_MANAGER: &str = "127.0.0.1:38723-b78c29";
const JAR: &str = "a4a68ed0-757a-430c-9d76-3ba32bdabdcd_bench.jar";
pub(crate) const CHECKPOINT: &str = "/details/6";
const TRIGGERS: [(&str, &str); 4] = [
    ("checkpoint-trigger", "99619e6c6673378b19c30f152616635a"),
    ("savepoint-trigger", "7d4689a69a281745d2b5e3cffbc833ee"),
    ("stop-with-savepoint", "b1c109143e01bed6a6a5400cc581cd21"),
    ("savepoint-disposal", "eb9470e587a8a79de2c186d0dda734a4"),
];

/// Flink answers some client mistakes with 500; Millrace names the mistake.
const NO_SERVER_ERRORS: [(&str, u16); 5] = [
    ("err-tm-404", 404),
    ("err-jar-404", 404),
    ("err-jar-badclass", 400),
    ("err-unknown-field", 400),
    ("job-resource-requirements", 409),
];

/// A line of the index.
pub(crate) struct Recorded {
    pub name: String,
    pub method: Method,
    pub path: String,
    pub status: u16,
    content_type: String,
    body: Option<String>,
}

pub(crate) fn index() -> Result<Vec<Recorded>> {
    let text = std::fs::read_to_string(repository::root().join("tests/fixtures/flink-rest/INDEX.txt"))?;
    let line = |line: &str| {
        let mut columns = line.split('\t');
        let mut next = || columns.next().unwrap_or_default().to_owned();
        let file = next();
        let request = next();
        let status = next();
        let content_type = next();
        let body = next();
        let (method, path) = request.split_once(' ').context("a method and a path")?;
        Ok(Recorded {
            name: file.trim_end_matches(".json").to_owned(),
            method: method.parse()?,
            path: path.to_owned(),
            status: status.trim().parse()?,
            content_type,
            body: Some(body).filter(|body| !body.is_empty()),
        })
    };
    text.lines().map(line).collect()
}

/// Returns the recorded answer, if there is one, with this session's ids in place of the recorded ones.
pub(crate) fn recording(name: &str, ids: &BTreeMap<String, String>) -> Result<Option<Value>> {
    let path = repository::root().join(format!("tests/fixtures/flink-rest/{name}.json"));
    match std::fs::read_to_string(&path) {
        Ok(text) => Ok(Some(serde_json::from_str(&with_ids(&text, ids))?)),
        Err(_) => Ok(None),
    }
}

fn with_ids(text: &str, ids: &BTreeMap<String, String>) -> String {
    ids.iter().fold(text.to_owned(), |text, (recorded, own)| text.replace(recorded, own))
}

pub(crate) struct Session<C> {
    pub cluster: C,
    http: reqwest::Client,
    savepoints: String,
    /// This session's ids, by the recorded ids that they replace.
    pub ids: BTreeMap<String, String>,
    savepoint: Option<String>,
    pub wrong: Vec<String>,
}

impl<C: Deref<Target = Jobs>> Session<C> {
    /// Creates a session that writes its savepoints to this folder.
    pub(crate) fn new(cluster: C, savepoints: &Path) -> Self {
        let savepoints = savepoints.to_string_lossy().into_owned();
        let http = reqwest::Client::new();
        let ids = BTreeMap::new();
        Self { cluster, http, savepoints, ids, savepoint: None, wrong: Vec::new() }
    }

    /// Returns the run request of the session's job, which runs until it is stopped.
    fn run(&self) -> Value {
        let folder = Path::new(&self.savepoints).with_file_name("rows");
        json!({
            "parallelism": 2,
            "programArgsList": ["--query", "wc", "--events", "100000000", "--rate", "2000", "--output", folder],
            "flinkConfiguration": {
                "execution.checkpointing.interval": "200 ms",
                "restart-strategy.type": "fixed-delay",
                "restart-strategy.fixed-delay.attempts": "5",
                "pipeline.name": "WordCount (REST capture)",
            },
        })
    }

    pub(crate) async fn ask(&self, method: &Method, path: &str, body: Option<String>) -> Result<(u16, String, String)> {
        let mut request = self.http.request(method.clone(), format!("{}{path}", self.cluster.client.base_url()));
        if let Some(body) = body {
            request = request.header("content-type", "application/json").body(body);
        }
        let answer = request.send().await?;
        let kind = answer.headers().get("content-type").and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        Ok((answer.status().as_u16(), kind.to_owned(), answer.text().await?))
    }

    /// Returns a recorded path with this session's ids. Looks up the newest checkpoint for each request, because a
    /// checkpoint leaves the history of a running job within seconds.
    pub(crate) async fn path(&self, recorded: &Recorded) -> Result<String> {
        let path = with_ids(&recorded.path, &self.ids);
        if !path.contains(CHECKPOINT) {
            return Ok(path);
        }
        let job = self.ids.get(JOB).context("a job")?;
        let newest = checkpoints::stats(&self.cluster.client, job).await?.latest.context("a checkpoint")?;
        Ok(path.replace(CHECKPOINT, &format!("/details/{newest}")))
    }

    /// Returns the body that this session sends in place of the recorded one.
    fn body(&self, recorded: &Recorded) -> Option<String> {
        let body = match recorded.name.as_str() {
            "jars-plan" => {
                let mut run = self.run();
                run.as_object_mut()?.remove("savepointPath");
                run
            }
            "jars-run" => self.run(),
            "jars-run-from-savepoint" => {
                let mut run = self.run();
                run["savepointPath"] = json!(self.savepoint);
                run
            }
            "savepoint-trigger" => json!({"target-directory": self.savepoints, "cancel-job": false}),
            "stop-with-savepoint" => json!({"targetDirectory": self.savepoints, "drain": false}),
            "savepoint-disposal" => json!({"savepoint-path": self.savepoint}),
            // The recorded body was not JSON at all.
            "err-badjson" => return Some("{".to_owned()),
            _ => return recorded.body.clone(),
        };
        Some(body.to_string())
    }

    /// Waits until the cluster is ready for a request.
    async fn prepare(&mut self, name: &str) -> Result<()> {
        let job = |recorded: &str| self.ids.get(recorded).cloned().unwrap_or_default();
        let first = job(JOB);
        let restored = job(RESTORED);
        match name {
            "jobs" => {
                let details = self.cluster.wait_running(&first).await?;
                checkpoints::wait_for(&self.cluster, &first, |stats| stats.completed >= 1).await?;
                self.ids.insert(SOURCE.to_owned(), details.vertices[0].id.clone());
                self.ids.insert(SINK.to_owned(), details.vertices[1].id.clone());
            }
            "job-finished-after-stop" => {
                self.cluster.wait_for(&first, |details| details.state == JobStatus::Finished).await?;
            }
            "job-checkpoints-restored" => {
                checkpoints::wait_for(&self.cluster, &restored, |stats| stats.completed >= 1).await?;
            }
            "job-canceled" => {
                self.cluster.wait_for(&restored, |details| details.state == JobStatus::Canceled).await?;
            }
            _ => (),
        }
        Ok(())
    }

    /// Remembers the parts of an answer that later requests need.
    fn learn(&mut self, name: &str, answer: &Value) {
        let text = |pointer: &str| answer.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
        let job = match name {
            "jars-run" => Some(JOB),
            "jars-run-from-savepoint" => Some(RESTORED),
            _ => None,
        };
        if let (Some(recorded), Some(id)) = (job, text("/jobid")) {
            self.ids.insert(recorded.to_owned(), id);
        }
        let trigger = TRIGGERS.iter().find(|(begins, _)| *begins == name);
        if let (Some((_, recorded)), Some(id)) = (trigger, text("/request-id")) {
            self.ids.insert((*recorded).to_owned(), id);
        }
        if name == "stop-status-completed" {
            self.savepoint = text("/operation/location");
        }
    }

    /// Sends a request. If the recording shows a completed operation, repeats the request until the operation has
    /// ended.
    async fn answer(&self, recorded: &Recorded, path: &str) -> Result<(u16, String, String)> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let answer = self.ask(&recorded.method, path, self.body(recorded)).await?;
            let continues = recorded.name.ends_with("completed") || recorded.name == "savepoint-disposal-status";
            if !continues || !answer.2.contains("IN_PROGRESS") {
                return Ok(answer);
            }
            ensure!(Instant::now() < deadline, "{}: {answer:?}", recorded.name);
            tokio::time::sleep(POLL).await;
        }
    }

    async fn replay(&mut self, recorded: &Recorded) -> Result<()> {
        let name = &recorded.name;
        self.prepare(name).await?;
        if name == "jars-upload" {
            let id = self.cluster.client.upload(&repository::bundle("nexmark")?).await?;
            self.ids.insert(JAR.to_owned(), id);
            return Ok(());
        }
        let mut path = self.path(recorded).await?;
        if name == "jars-plan-get" {
            let folder = Path::new(&self.savepoints).with_file_name("rows");
            path = path.split('?').next().unwrap_or_default().to_owned();
            path.push_str(&format!("?programArg=--query,wc,--events,10,--output,{}", folder.display()));
        }
        let (status, kind, text) = self.answer(recorded, &path).await?;
        let deviation = NO_SERVER_ERRORS.iter().find(|(known, _)| known == name).map(|(_, status)| *status);
        let expected = deviation.unwrap_or(recorded.status);
        if status != expected {
            self.wrong.push(format!("{name}: {path} is answered by {status} and not {expected}: {text}"));
            return Ok(());
        }
        self.check_kind(recorded, &kind, &path);
        if kind.starts_with("application/json") {
            let mut answer: Value = serde_json::from_str(&text).with_context(|| format!("{path}: {text}"))?;
            self.learn(name, &answer);
            // A checkpoint in progress has no end time yet.
            if let Some(history) = answer.get_mut("history").and_then(Value::as_array_mut) {
                history.retain(|entry| entry["status"] != "IN_PROGRESS");
            }
            let found = if deviation.is_some() { Some(json!({"errors": [""]})) } else { recording(name, &self.ids)? };
            // Operations that were recorded in progress may already have ended here.
            let over = |found: &Value| found["status"]["id"] != answer["status"]["id"];
            if let Some(found) = found.filter(|found| !over(found)) {
                compare(name, &found, &answer, &mut self.wrong);
            }
        }
        if recorded.method == Method::GET {
            let bare = path.strip_prefix("/v1").unwrap_or(&path);
            let again = self.ask(&Method::GET, bare, None).await?.0;
            if again != expected {
                self.wrong.push(format!("{bare} is answered by {again} and not {expected}"));
            }
        }
        Ok(())
    }

    fn check_kind(&mut self, recorded: &Recorded, kind: &str, path: &str) {
        let wanted = recorded.content_type.split(';').next().unwrap_or_default();
        if !wanted.is_empty() && !kind.starts_with(wanted) {
            self.wrong.push(format!("{path} is {kind} and not {wanted}"));
        }
    }
}

#[tokio::test]
async fn the_recorded_session_gives_the_recorded_answers() -> Result<()> {
    let folder = tempfile::tempdir()?;
    // Two slots for the job that waits for its restart, three for the one that is scaled up.
    let cluster = Cluster::start(folder.path(), &["--slots", "5", "--file-root", "/"])?;
    let task_manager = cluster.client.task_managers().await?.taskmanagers[0].id.clone();
    let mut session = Session::new(cluster, &folder.path().join("savepoints"));
    session.ids.insert(TASK_MANAGER.to_owned(), task_manager);
    let index = index()?;
    assert!(index.len() > 110, "the index is read");
    for recorded in &index {
        session.replay(recorded).await.with_context(|| recorded.name.clone())?;
    }
    let running = in_every_state(&mut session, &index).await?;
    rescaled(&session, &running).await?;
    assert!(session.wrong.is_empty(), "{}", session.wrong.join("\n"));
    Ok(())
}

/// Changes the parallelism of a running job.
async fn rescaled(session: &Session<Cluster>, job: &str) -> Result<()> {
    let path = format!("/v1/jobs/{job}/resource-requirements");
    let (_, _, text) = session.ask(&Method::GET, &path, None).await?;
    let mut wanted: Value = serde_json::from_str(&text)?;
    let vertices = wanted.as_object_mut().with_context(|| text.clone())?;
    ensure!(
        vertices.len() == 2
            && vertices.values().all(|one| one["parallelism"] == json!({"lowerBound": 1, "upperBound": 2}))
    );
    vertices.values_mut().for_each(|vertex| vertex["parallelism"]["upperBound"] = json!(3));
    for (wrong, part) in [(json!({}), "missing"), (json!({"f": {}}), "parallelism")] {
        let (status, _, text) = session.ask(&Method::PUT, &path, Some(wrong.to_string())).await?;
        ensure!(status == 400 && text.contains(part), "{status}: {text}");
    }
    let (status, _, text) = session.ask(&Method::PUT, &path, Some(wanted.to_string())).await?;
    ensure!((status, text.as_str()) == (200, "{}"), "{status}: {text}");
    let runs_wider = |details: &millrace_client::api::JobDetails| {
        details.state == JobStatus::Running && details.vertices.iter().all(|vertex| vertex.parallelism == 3)
    };
    session.cluster.wait_for(job, runs_wider).await?;
    let mut answers = BTreeMap::new();
    for part in ["overview", "history", "summary", "config"] {
        let (status, _, text) = session.ask(&Method::GET, &format!("/v1/jobs/{job}/rescales/{part}"), None).await?;
        ensure!(status == 200, "{part}: {status}: {text}");
        answers.insert(part, serde_json::from_str::<Value>(&text)?);
    }
    let newest = answers["history"][0].clone();
    ensure!(newest["triggerCause"] == "UPDATE_REQUIREMENT" && newest["terminalState"] == "COMPLETED", "{newest}");
    ensure!(answers["overview"]["rescalesCounts"]["completed"] == 2, "{}", answers["overview"]);
    ensure!(answers["overview"]["latest"]["completed"] == newest, "{}", answers["overview"]);
    ensure!(answers["summary"]["rescalesDurationStatsInMillis"]["max"].is_u64(), "{}", answers["summary"]);
    ensure!(answers["config"]["rescaleHistoryMax"] == 16, "{}", answers["config"]);
    let (_, _, text) = session.ask(&Method::GET, &format!("/v1/jobs/{job}/metrics?get=numRescales"), None).await?;
    ensure!(serde_json::from_str::<Value>(&text)? == json!([{"id": "numRescales", "value": "1"}]), "{text}");
    let uuid = newest["rescaleUuid"].as_str().context("an id")?;
    let (_, _, text) = session.ask(&Method::GET, &format!("/jobs/{job}/rescales/details/{uuid}"), None).await?;
    let details: Value = serde_json::from_str(&text)?;
    let Some((_, vertex)) = details["vertices"].as_object().and_then(|vertices| vertices.iter().next()) else {
        bail!("{text}");
    };
    let parallelism = ["preRescaleParallelism", "desiredParallelism", "postRescaleParallelism"];
    ensure!(parallelism.map(|name| vertex[name].as_u64()) == [Some(2), Some(3), Some(3)], "{text}");
    Ok(())
}
