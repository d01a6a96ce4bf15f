//! The file sink with rows, checkpoints, commits, crashes and zombies in any order, compared with a model of the
//! JobMaster.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, RestoredSink, Sink, SinkContext};
use millrace_types::{CheckpointId, JobId, SnapshotKind};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::exactly_once::visible;
use super::harness::{seeds, sink, with};
use super::job::{batch, context};

#[derive(Debug, Clone)]
enum Step {
    /// A subtask writes some rows.
    Write { subtask: u32, rows: u8 },
    /// A checkpoint that only some subtasks prepare before it is aborted.
    Abort { preparing: u8 },
    /// A savepoint that does not stop the job.
    Savepoint,
    /// A completed checkpoint. Only some subtasks learn of it, and each commits at most `parts` parts.
    Complete { notified: u8, parts: u8 },
    /// All subtasks die or are suspended, and the job resumes from one of the last completed checkpoints.
    Restart { parallelism: u32, back: u8, stopped: u8 },
    /// A suspended attempt wakes.
    Wake { which: usize, act: u8 },
}

fn step(rng: &mut StdRng) -> Step {
    match rng.random_range(0..11) {
        0..4 => Step::Write { subtask: rng.random_range(0..3), rows: rng.random_range(0..4) },
        4 => Step::Abort { preparing: rng.random() },
        5 => Step::Savepoint,
        6..8 => Step::Complete { notified: rng.random(), parts: rng.random_range(0..4) },
        8 => Step::Restart { parallelism: rng.random_range(1..4), back: rng.random_range(0..4), stopped: rng.random() },
        _ => Step::Wake { which: rng.random_range(0..60), act: rng.random_range(0..6) },
    }
}

/// A completed checkpoint, as the JobMaster knows it.
#[derive(Debug, Clone)]
struct Completed {
    id: u64,
    committables: Vec<Bytes>,
    rows: BTreeSet<u64>,
}

/// A suspended attempt and its pending commits.
struct Zombie {
    sink: Box<dyn Sink>,
    to_commit: Vec<Bytes>,
}

#[derive(Default)]
struct Model {
    options: Value,
    /// The context of a first attempt.
    first: Option<SinkContext>,
    /// The newest checkpoint that was completed, even if it is lost.
    newest: u64,
    sinks: Vec<Box<dyn Sink>>,
    zombies: Vec<Zombie>,
    /// Attempts that were suspended before they opened their sinks.
    unopened: Vec<SinkContext>,
    /// The pending commits of each subtask.
    to_commit: Vec<Vec<Bytes>>,
    completed: Vec<Completed>,
    savepoints: Vec<Completed>,
    /// All rows that the job has written and not rolled back.
    rows: BTreeSet<u64>,
    next_row: u64,
    next_checkpoint: u64,
    attempt: u32,
}

fn record(id: u64) -> String {
    json!({ "id": id, "p": id % 2 }).to_string()
}

fn chosen(mask: u8, subtask: usize) -> bool {
    mask & (1 << subtask) != 0
}

impl Model {
    fn first(&self) -> SinkContext {
        self.first.clone().unwrap()
    }

    /// Returns the contexts for the subtasks of a new attempt.
    fn contexts(&mut self, parallelism: u32) -> Vec<SinkContext> {
        self.attempt += 1;
        let attempt = self.attempt;
        let restored = self.completed.last();
        let context = |subtask: u32| {
            // Distributes the committables independently of who prepared them.
            let share = |completed: &Completed| {
                let all = completed.committables.iter();
                all.skip(subtask as usize).step_by(parallelism as usize).cloned().collect()
            };
            let restored = restored.map(|completed| RestoredSink {
                is_fallback: completed.id < self.newest,
                checkpoint: CheckpointId(completed.id),
                committables: share(completed),
            });
            SinkContext { subtask, parallelism, attempt, restored, ..self.first() }
        };
        (0..parallelism).map(context).collect()
    }

    async fn open_sink(&self, context: SinkContext) -> Box<dyn Sink> {
        sink(&self.options).unwrap().open(context).await.unwrap()
    }

    async fn open(&mut self, parallelism: u32) {
        self.rows = self.completed.last().map(|completed| completed.rows.clone()).unwrap_or_default();
        for context in self.contexts(parallelism) {
            let sink = self.open_sink(context).await;
            self.sinks.push(sink);
            self.to_commit.push(Vec::new());
        }
    }

    async fn restart(&mut self, parallelism: u32, back: u8, stopped: u8) {
        let to_commit = std::mem::take(&mut self.to_commit);
        for (subtask, (sink, to_commit)) in std::mem::take(&mut self.sinks).into_iter().zip(to_commit).enumerate() {
            if chosen(stopped, subtask) {
                self.zombies.push(Zombie { sink, to_commit });
            } else {
                std::mem::forget(sink);
            }
        }
        // This attempt is lost before it opens its sinks.
        let mut unopened = self.contexts(parallelism % 3 + 1);
        unopened.retain(|context| chosen(stopped >> 4, context.subtask as usize));
        self.unopened.extend(unopened);
        // Sometimes the last checkpoint cannot be read.
        if back == 3 {
            let lost = self.completed.pop();
            // Later savepoints do not include the rows that the lost checkpoint published.
            self.savepoints.retain(|savepoint| lost.as_ref().is_none_or(|lost| savepoint.id < lost.id));
        }
        self.open(parallelism).await;
    }

    async fn write(&mut self, subtask: u32, rows: u8) {
        let sinks = self.sinks.len();
        for _ in 0..rows {
            let row = self.next_row;
            self.next_row += 1;
            self.rows.insert(row);
            self.sinks[subtask as usize % sinks].write(&batch([record(row)])).await.unwrap();
        }
    }

    async fn checkpoint(&mut self, preparing: u8, notified: Option<(u8, u8)>) {
        let id = self.next_checkpoint;
        self.next_checkpoint += 1;
        let mut all = Vec::new();
        for subtask in 0..self.sinks.len() {
            if notified.is_some() || chosen(preparing, subtask) {
                let committables =
                    self.sinks[subtask].prepare(CheckpointId(id), SnapshotKind::Checkpoint).await.unwrap();
                if notified.is_some() {
                    self.to_commit[subtask].clone_from(&committables);
                }
                all.extend(committables);
            }
        }
        let Some((reached, parts)) = notified else { return };
        self.newest = id;
        self.completed.push(Completed { id, committables: all, rows: self.rows.clone() });
        for subtask in 0..self.sinks.len() {
            if chosen(reached, subtask) {
                let to_commit = &mut self.to_commit[subtask];
                let count = to_commit.len().min(usize::from(parts));
                self.sinks[subtask].commit(&to_commit[..count]).await.unwrap();
                if count == to_commit.len() {
                    to_commit.clear();
                }
            }
        }
    }

    async fn savepoint(&mut self) {
        let id = self.next_checkpoint;
        self.next_checkpoint += 1;
        let mut committables = Vec::new();
        for sink in &mut self.sinks {
            let kind = SnapshotKind::Savepoint { stop: false };
            committables.extend(sink.prepare(CheckpointId(id), kind).await.unwrap());
        }
        self.savepoints.push(Completed { id, committables, rows: self.rows.clone() });
    }

    /// Starts another job from a savepoint.
    async fn restore_savepoint(&self, job: u8, savepoint: &Completed) {
        let checkpoint = CheckpointId(savepoint.id);
        let committables = savepoint.committables.clone();
        let restored = Some(RestoredSink { is_fallback: false, checkpoint, committables });
        let job = JobId::from_bytes([job; 16]);
        let context = SinkContext { job, parallelism: 1, restored, ..self.first() };
        self.open_sink(context).await.abort().await;
    }

    async fn wake(&mut self, which: usize, act: u8) {
        if act == 5 && !self.unopened.is_empty() {
            let context = self.unopened.swap_remove(which % self.unopened.len());
            let sink = self.open_sink(context).await;
            self.zombies.push(Zombie { sink, to_commit: Vec::new() });
            return;
        }
        if self.zombies.is_empty() {
            return;
        }
        let at = which % self.zombies.len();
        let zombie = &mut self.zombies[at];
        // The zombie's calls may fail, but must do no harm.
        match act {
            0 => drop(zombie.sink.write(&batch([record(999_999)])).await),
            // A barrier in the zombie's queue belongs to an earlier checkpoint.
            1 => drop(zombie.sink.prepare(CheckpointId(self.next_checkpoint - 1), SnapshotKind::Checkpoint).await),
            2 => drop(zombie.sink.commit(&zombie.to_commit).await),
            3 => zombie.sink.abort().await,
            _ => drop(self.zombies.remove(at)),
        }
    }

    async fn visible(&self) -> Result<Vec<u64>> {
        visible(&self.options, &self.first().policy).await
    }

    async fn run(mut self, steps: Vec<Step>) -> Result<()> {
        self.open(2).await;
        for step in steps {
            let restarted = matches!(step, Step::Restart { .. });
            match step {
                Step::Write { subtask, rows } => self.write(subtask, rows).await,
                Step::Abort { preparing } => self.checkpoint(preparing, None).await,
                Step::Savepoint => self.savepoint().await,
                Step::Complete { notified, parts } => self.checkpoint(0, Some((notified, parts))).await,
                Step::Restart { parallelism, back, stopped } => self.restart(parallelism, back, stopped).await,
                Step::Wake { which, act } => self.wake(which, act).await,
            }
            let covered: Vec<u64> =
                self.completed.last().map(|completed| completed.rows.iter().copied().collect()).unwrap_or_default();
            let visible = self.visible().await?;
            if restarted {
                ensure!(visible == covered, "{visible:?} is not what the checkpoint covers, {covered:?}");
            }
            let once: BTreeSet<u64> = visible.iter().copied().collect();
            ensure!(once.len() == visible.len(), "a row is there twice: {:?}", visible);
            ensure!(once.iter().all(|row| covered.contains(row)), "{:?} beyond {:?}", visible, covered);
        }
        self.checkpoint(0, Some((u8::MAX, u8::MAX))).await;
        for sink in &mut self.sinks {
            sink.finish().await.unwrap();
        }
        ensure!(self.visible().await?.iter().eq(&self.rows));
        for savepoint in &self.savepoints {
            self.restore_savepoint(8, savepoint).await;
            let visible = self.visible().await?;
            let missing: Vec<_> = savepoint.rows.iter().filter(|row| visible.binary_search(row).is_err()).collect();
            ensure!(missing.is_empty(), "savepoint {} has lost {:?}", savepoint.id, missing);
            self.restore_savepoint(9, savepoint).await;
            ensure!(self.visible().await? == visible, "restoring it again has changed rows");
        }
        Ok(())
    }
}

/// Runs the steps of a seed. `place` has the sink's path and store.
pub async fn interleave(place: &Value, policy: &AccessPolicy, seed: u64) -> Result<()> {
    let schema = "id BIGINT, p INT";
    let format = match seed % 4 {
        0 => json!({ "format": "parquet", "schema": schema, "partition-by": ["p"] }),
        1 => json!({ "roll-size": 30 }),
        2 => json!({ "format": "json-lines", "schema": schema, "partition-by": ["p"], "compression": "gzip" }),
        _ => json!({ "format": "avro", "schema": schema, "roll-size": 30 }),
    };
    let first = Some(context(policy, &std::sync::Arc::default()));
    let model = Model { options: with(place, &format), first, next_checkpoint: 1, ..Model::default() };
    let rng = &mut StdRng::seed_from_u64(seed);
    model.run((0..30).map(|_| step(rng)).collect()).await.with_context(|| format!("seed {seed}"))
}

#[tokio::test]
async fn the_rows_of_completed_checkpoints_are_there_exactly_once() -> Result<()> {
    for seed in seeds(60) {
        let folder = tempfile::tempdir()?;
        interleave(&json!({ "path": folder.path() }), &AccessPolicy::unrestricted(), seed).await?;
    }
    Ok(())
}
