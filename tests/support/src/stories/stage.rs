//! Runs the steps of a story, through the command line where there is a command.

mod with_kafka;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::{Value, json};

use super::kafka::topics::{Reported, Topics};
use super::ledger::Ledger;
use super::patience;
use super::plan::{Begin, Input, Run, SLOTS, Step, Story};
use crate::clock::Clock;
use crate::cluster::Cluster;
use crate::jobs::all_tasks_started;
use crate::kafka_broker::KafkaBroker;
use crate::{repository, wait};

/// Keeps the adaptive scheduler from waiting for slots that do not exist, or for a checkpoint that may be an hour away.
/// The disk backend gets so little memory that it uses its files.
const CLUSTER: [&str; 10] = [
    "-D",
    "state.backend.disk.memory-per-task=4 kb",
    "-D",
    "jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout=100 ms",
    "-D",
    "jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout=100 ms",
    "-D",
    "jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling=0 ms",
    "-D",
    "jobmanager.adaptive-scheduler.rescale-trigger.max-delay=500 ms",
];

/// Retains the checkpoints of cancelled jobs.
const RETAIN: [&str; 2] = ["-D", "execution.checkpointing.externalized-checkpoint-retention=RETAIN_ON_CANCELLATION"];

/// Delay of a part after each row during the story, in milliseconds.
const WAIT_MS: u64 = 10;

/// Number of additional rows read at the end.
const LAST_ROWS: u64 = 50;

/// How often a user tries a command that fails because the job does, as after a timeout of its transaction.
const TRIES: u32 = 5;

/// Where the jobs write, and what they should have written.
enum Medium<'a> {
    Files(Ledger),
    Kafka(Box<Topics<'a>>),
}

/// A savepoint or checkpoint that a job can start from.
#[derive(Clone)]
struct Snapshot {
    path: String,
    /// The output branch in which it was taken.
    branch: usize,
}

/// A cluster and what its users know about it.
pub struct Stage<'a> {
    cluster: Cluster,
    folder: PathBuf,
    clock: Option<Clock>,
    input: Input,
    medium: Medium<'a>,
    savepoints: Vec<Snapshot>,
    /// The last job that was started, and its options.
    job: Option<(String, Run)>,
    /// The snapshot at the end of the current output branch, until a job resumes from it.
    end: Option<String>,
}

/// Length of a job's input: endless, or up to an end at full speed.
#[derive(Clone, Copy)]
enum Length {
    Endless,
    UpTo(u64),
    /// Up to the last record of the topic.
    UpToTheLatest,
}

impl<'a> Stage<'a> {
    /// Starts the cluster. A story with Kafka needs a broker.
    pub fn set(story: &Story, folder: &Path, broker: Option<&'a KafkaBroker>) -> Result<Self> {
        let medium = match story.kafka {
            Some(plan) => Medium::Kafka(Box::new(Topics::new(broker.context("a broker")?, plan)?)),
            None => Medium::Files(Ledger::new(folder, story.input.parts)),
        };
        let has_step = story.steps.iter().any(|step| matches!(step, Step::StepClock(_)));
        let clock = has_step.then(|| Clock::new(folder)).transpose()?;
        let slots = SLOTS.to_string();
        let arguments = [&["--slots", &slots], CLUSTER.as_slice()].concat();
        let environment = clock.as_ref().map(Clock::environment).unwrap_or_default();
        Ok(Self {
            cluster: Cluster::start_in(folder, &arguments, environment)?,
            folder: folder.to_owned(),
            clock,
            input: story.input,
            medium,
            savepoints: Vec::new(),
            job: None,
            end: None,
        })
    }

    /// Runs a step, and waits for its effect.
    pub async fn take(&mut self, step: &Step) -> Result<()> {
        if self.has_kafka() {
            self.feed().await?;
        }
        match step {
            Step::Run(run) => {
                let from = self.snapshot(run.begin)?;
                self.run(run, from, Length::Endless).await
            }
            Step::Watch if self.has_kafka() => self.until_rows("read_committed").await,
            Step::Watch => self.watch().await,
            Step::Checkpoint => {
                self.for_the_job("checkpoints", &["--trigger"]).await?;
                Ok(())
            }
            Step::Savepoint => self.savepoint().await,
            Step::Stop => self.stop().await,
            Step::Cancel => self.cancel().await,
            Step::Rescale(parallelism) => self.rescale(*parallelism).await,
            Step::Upgrade(release) => self.upgrade(*release).await,
            Step::Restart => {
                self.cluster.restart()?;
                self.until_running().await
            }
            Step::Kill => {
                self.cluster.kill_and_restart()?;
                self.until_running().await
            }
            Step::StepClock(seconds) => self.clock.as_mut().context("a clock")?.step(*seconds),
            Step::Owner(step) => self.as_owner(*step).await,
        }
    }

    /// Runs the job to the end of a bounded input, and checks the output.
    pub async fn finish(&mut self) -> Result<()> {
        if self.has_kafka() {
            return self.finish_with_kafka().await;
        }
        let (_, run) = self.job.clone().context("a job")?;
        if run.options.has_checkpoints() {
            self.watch().await?;
        }
        self.stop().await?;
        let end = self.ledger()?.end()? + LAST_ROWS;
        let from = self.savepoints.last().cloned();
        self.run(&run, from, Length::UpTo(end)).await?;
        self.until("the job to finish", async |stage| Ok((stage.status().await? == JobStatus::Finished).then_some(())))
            .await?;
        let Input { parts, rows } = self.input;
        self.ledger()?.check_whole(|part| rows.filter(|_| part + 1 < parts).unwrap_or(end))
    }

    fn has_kafka(&self) -> bool {
        matches!(self.medium, Medium::Kafka(_))
    }

    fn ledger(&self) -> Result<&Ledger> {
        match &self.medium {
            Medium::Files(ledger) => Ok(ledger),
            Medium::Kafka(_) => bail!("the story writes no files"),
        }
    }

    /// Returns the branch that is being written.
    fn branch(&self) -> usize {
        match &self.medium {
            Medium::Files(ledger) => ledger.current(),
            Medium::Kafka(topics) => topics.current(),
        }
    }

    fn job(&self) -> Result<&str> {
        Ok(&self.job.as_ref().context("a job")?.0)
    }

    /// Returns the snapshot to start from.
    fn snapshot(&self, begin: Begin) -> Result<Option<Snapshot>> {
        let retained = || self.retained().context("no checkpoint is left");
        let path = match begin {
            Begin::Fresh => return Ok(None),
            Begin::Savepoint(number) => return Ok(Some(self.savepoints.get(number).context("a savepoint")?.clone())),
            Begin::NewestCheckpoint => retained()?.pop(),
            Begin::OldestCheckpoint => retained()?.into_iter().next(),
        };
        Ok(Some(Snapshot { path: path.context("a checkpoint")?, branch: self.branch() }))
    }

    /// Returns the retained checkpoints of the last job, oldest first.
    fn retained(&self) -> Result<Vec<String>> {
        let folder = self.folder.join("data/checkpoints").join(self.job()?);
        let mut found = Vec::new();
        for entry in fs::read_dir(&folder).with_context(|| folder.display().to_string())? {
            let path = entry?.path();
            let id = path.file_name().and_then(|name| name.to_str()?.strip_prefix("chk-")?.parse::<u64>().ok());
            found.extend(id.filter(|_| path.join("_metadata").exists()).map(|id| (id, path)));
        }
        found.sort();
        Ok(found.into_iter().map(|(_, path)| path.to_string_lossy().into_owned()).collect())
    }

    async fn run(&mut self, run: &Run, from: Option<Snapshot>, length: Length) -> Result<()> {
        let continues = from.as_ref().is_some_and(|from| self.end.as_ref() == Some(&from.path));
        let parent = from.as_ref().map(|from| from.branch);
        match &mut self.medium {
            _ if continues => {}
            Medium::Files(ledger) => ledger.branch_off(parent)?,
            Medium::Kafka(topics) => {
                // The transactions of an older savepoint are aborted if its job went back to a checkpoint.
                topics.may_lose |= matches!(run.begin, Begin::Savepoint(_));
                topics.branch_off(parent)?;
            }
        }
        let parallelism = run.parallelism.to_string();
        let mut arguments = vec!["-d", "-p", &parallelism];
        if let Some(from) = &from {
            arguments.extend(["-s", &from.path]);
        }
        let options = run.options.arguments();
        let application = self.application(run.release, length)?;
        arguments.extend(RETAIN.into_iter().chain(options.iter().chain(&application).map(String::as_str)));
        let started = self.millrace("run", &arguments).await?;
        let id = started["jobid"].as_str().context("no job")?.to_owned();
        (self.job, self.end) = (Some((id, run.clone())), None);
        self.until_running().await
    }

    /// Returns the bundle with its arguments.
    fn application(&self, release: u32, length: Length) -> Result<Vec<String>> {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let mut arguments = vec![text(&repository::bundle("tally")?), "--".to_owned()];
        let mut add = |name: &str, value: String| arguments.extend([format!("--{name}"), value]);
        add("release", release.to_string());
        if let Medium::Kafka(topics) = &self.medium {
            let is_bounded = matches!(length, Length::UpToTheLatest);
            topics.arguments(is_bounded)?.into_iter().for_each(|(name, value)| add(name, value));
            return Ok(arguments);
        }
        add("output", text(self.ledger()?.folder()));
        add("parts", self.input.parts.to_string());
        if let Some(rows) = self.input.rows {
            add("rows", rows.to_string());
        }
        match length {
            Length::UpTo(end) => add("end", end.to_string()),
            Length::Endless | Length::UpToTheLatest => add("wait-ms", WAIT_MS.to_string()),
        }
        Ok(arguments)
    }

    /// Waits for more rows: from every split if all are endless, otherwise from at least one.
    async fn watch(&mut self) -> Result<()> {
        let before = self.ledger()?.counts()?;
        let parts = if self.input.rows.is_none() { self.input.parts } else { 1 };
        self.until(&format!("rows of {parts} splits"), async |stage| {
            let now = stage.ledger()?.counts()?;
            let came = now.iter().zip(&before).filter(|(now, before)| now > before).count();
            Ok((came as u64 >= parts).then_some(()))
        })
        .await
    }

    async fn savepoint(&mut self) -> Result<()> {
        let folder = self.folder.join("savepoints");
        let taken = self.for_the_job("savepoint", &[&folder.to_string_lossy()]).await?;
        self.keep(&taken)?;
        Ok(())
    }

    async fn stop(&mut self) -> Result<()> {
        let folder = self.folder.join("savepoints");
        let stopped = self.for_the_job("stop", &["-p", &folder.to_string_lossy()]).await?;
        ensure!(stopped["status"] == "FINISHED", "{stopped}");
        self.end = Some(self.keep(&stopped)?);
        Ok(())
    }

    /// Records a savepoint, and returns its location.
    fn keep(&mut self, answer: &Value) -> Result<String> {
        let path = answer["location"].as_str().context("no location")?.trim_start_matches("file:").to_owned();
        self.savepoints.push(Snapshot { path: path.clone(), branch: self.branch() });
        Ok(path)
    }

    async fn cancel(&mut self) -> Result<()> {
        let cancelled = self.for_the_job("cancel", &[]).await?;
        ensure!(cancelled["status"] == "CANCELED", "{cancelled}");
        // The job may have no checkpoint.
        self.end = self.retained().ok().and_then(|mut retained| retained.pop());
        Ok(())
    }

    async fn rescale(&mut self, parallelism: u32) -> Result<()> {
        let job = self.job()?.to_owned();
        let bounds = json!({ "parallelism": { "lowerBound": 1, "upperBound": parallelism } });
        let vertices = self.cluster.client.job(&job).await?.vertices;
        let wanted: serde_json::Map<_, _> = vertices.iter().map(|vertex| (vertex.id.clone(), bounds.clone())).collect();
        let path = format!("/jobs/{job}/resource-requirements");
        let (status, text) =
            self.cluster.client.raw(Method::PUT, &path, Some(Value::Object(wanted).to_string())).await?;
        ensure!(status.is_success(), "{status}: {text}");
        self.until("the job to run at its new parallelism", async |stage| {
            let vertices = stage.cluster.client.job(&job).await?.vertices;
            Ok(vertices.iter().all(|vertex| vertex.parallelism == parallelism).then_some(()))
        })
        .await?;
        self.until_running().await
    }

    async fn upgrade(&mut self, release: u32) -> Result<()> {
        let folder = self.folder.join("savepoints");
        let application = self.application(release, Length::Endless)?;
        let folder = folder.to_string_lossy();
        let mut arguments = vec!["--savepoint-path", &folder];
        arguments.extend(application.iter().map(String::as_str));
        let upgraded = self.for_the_job("upgrade", &arguments).await?;
        let id = upgraded["jobid"].as_str().context("no job")?.to_owned();
        let (job, run) = self.job.as_mut().context("a job")?;
        (*job, run.release) = (id, release);
        self.until_running().await
    }

    async fn status(&mut self) -> Result<JobStatus> {
        let job = self.job()?.to_owned();
        let status = self.cluster.client.status(&job).await?.status;
        if let Medium::Kafka(topics) = &mut self.medium {
            topics.judge(&self.cluster.failure(&job).await?)?;
        }
        ensure!(status != JobStatus::Failed, "the job failed: {}", self.cluster.failure(self.job()?).await?);
        Ok(status)
    }

    /// Waits until all tasks of the job run, or it has ended.
    async fn until_running(&mut self) -> Result<()> {
        if self.job.is_none() {
            return Ok(());
        }
        self.until("the job to run", async |stage| {
            let is_over = stage.status().await?.is_terminal();
            let details = stage.cluster.client.job(stage.job()?).await?;
            // An adaptive job that started before it had all its slots is about to restart.
            let is_scaled = details
                .vertices
                .iter()
                .all(|vertex| vertex.desired_parallelism.is_none_or(|desired| desired == vertex.parallelism));
            let runs = details.state == JobStatus::Running && is_scaled && all_tasks_started(&details);
            Ok((is_over || runs).then_some(()))
        })
        .await
    }

    async fn until<T>(&mut self, what: &str, mut look: impl AsyncFnMut(&mut Self) -> Result<Option<T>>) -> Result<T> {
        let processes = [self.cluster.process_id()];
        let has_kafka = self.has_kafka();
        let waited = wait_for(has_kafka, &processes, what, async || look(self).await).await;
        let Ok(job) = self.job() else { return waited };
        match waited {
            Err(error) => {
                Err(error.context(format!("the job's last failure: {:?}", self.cluster.failure(job).await.ok())))
            }
            found => found,
        }
    }

    /// Runs a command whose first argument is the job. With Kafka, tries again if the job has failed.
    async fn for_the_job(&mut self, command: &str, arguments: &[&str]) -> Result<Value> {
        let job = self.job()?.to_owned();
        let arguments = [&[job.as_str()], arguments].concat();
        for _ in 1..TRIES {
            match self.millrace(command, &arguments).await {
                Err(error)
                    if self.has_kafka() && !error.is::<Reported>() && !self.cluster.failure(&job).await?.is_empty() =>
                {
                    self.until_running().await?;
                }
                outcome => return outcome,
            }
        }
        self.millrace(command, &arguments).await
    }

    /// Returns the machine-readable output of a command.
    async fn millrace(&mut self, command: &str, arguments: &[&str]) -> Result<Value> {
        let output = self.folder.join("command.out");
        let errors = self.folder.join("command.err");
        let mut child = Command::new(repository::millrace()?)
            .args([command, "--json", "-m", &self.cluster.address()])
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(File::create(&output)?)
            .stderr(File::create(&errors)?)
            .spawn()?;
        let processes = [self.cluster.process_id(), child.id()];
        let what = format!("`millrace {command}`");
        let ended = wait_for(self.has_kafka(), &processes, &what, async || Ok(child.try_wait()?)).await;
        if ended.is_err() {
            child.kill()?;
            child.wait()?;
        }
        if !ended?.success() {
            let refusal = fs::read_to_string(&errors)?;
            if let Medium::Kafka(topics) = &mut self.medium {
                topics.judge(&refusal)?;
            }
            bail!("{what}: {}", refusal.trim());
        }
        let text = fs::read_to_string(&output)?;
        serde_json::from_str(&text).with_context(|| format!("`millrace {command}` printed {text}"))
    }
}

/// Polls until there is a value. A cluster that sleeps has stalled, unless it may be waiting for a broker.
async fn wait_for<T>(
    has_kafka: bool,
    processes: &[u32],
    what: &str,
    look: impl AsyncFnMut() -> Result<Option<T>>,
) -> Result<T> {
    if has_kafka { wait::until(what, look).await } else { patience::until(processes, what, look).await }
}
