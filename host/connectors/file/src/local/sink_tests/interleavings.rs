//! The file sink with rows, checkpoints, commits, crashes and zombies in any order, compared with a model of the
//! JobMaster.

use std::collections::BTreeSet;

use bytes::Bytes;
use millrace_connector_api::RestoredSink;
use millrace_types::{CheckpointId, SnapshotKind};
use proptest::prelude::*;

use super::*;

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
    Wake { which: prop::sample::Index, act: u8 },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => (0u32..3, 0u8..4).prop_map(|(subtask, rows)| Step::Write { subtask, rows }),
        1 => any::<u8>().prop_map(|preparing| Step::Abort { preparing }),
        1 => Just(Step::Savepoint),
        2 => (any::<u8>(), 0u8..4).prop_map(|(notified, parts)| Step::Complete { notified, parts }),
        1 => (1u32..4, 0u8..4, any::<u8>())
            .prop_map(|(parallelism, back, stopped)| Step::Restart { parallelism, back, stopped }),
        2 => (any::<prop::sample::Index>(), 0u8..6).prop_map(|(which, act)| Step::Wake { which, act }),
    ];
    prop::collection::vec(step, 1..40)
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
    sink: FileSink,
    to_commit: Vec<Bytes>,
}

struct Model<'a> {
    folder: &'a Path,
    sinks: Vec<FileSink>,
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

fn chosen(mask: u8, subtask: usize) -> bool {
    mask & (1 << subtask) != 0
}

impl Model<'_> {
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
                checkpoint: CheckpointId(completed.id),
                committables: share(completed),
            });
            SinkContext { subtask, parallelism, attempt, checkpointed: true, restored, ..context() }
        };
        (0..parallelism).map(context).collect()
    }

    async fn open_sink(&self, context: SinkContext) -> FileSink {
        open_with(self.folder, r#", "roll-size": 8"#, context).await.unwrap()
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
            self.sinks[subtask as usize % sinks].write(&batch(&[&row.to_string()])).await.unwrap();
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
        let restored = Some(RestoredSink { checkpoint, committables });
        let job = JobId::from_bytes([job; 16]);
        let context = SinkContext { job, parallelism: 1, checkpointed: true, restored, ..context() };
        self.open_sink(context).await.abort().await;
    }

    async fn wake(&mut self, which: prop::sample::Index, act: u8) {
        if act == 5 && !self.unopened.is_empty() {
            let context = self.unopened.swap_remove(which.index(self.unopened.len()));
            let sink = self.open_sink(context).await;
            self.zombies.push(Zombie { sink, to_commit: Vec::new() });
            return;
        }
        if self.zombies.is_empty() {
            return;
        }
        let at = which.index(self.zombies.len());
        let zombie = &mut self.zombies[at];
        // The zombie's calls may fail, but must do no harm.
        match act {
            0 => drop(zombie.sink.write(&batch(&["zombie"])).await),
            // A barrier in the zombie's queue belongs to an earlier checkpoint.
            1 => drop(zombie.sink.prepare(CheckpointId(self.next_checkpoint - 1), SnapshotKind::Checkpoint).await),
            2 => drop(zombie.sink.commit(&zombie.to_commit).await),
            3 => zombie.sink.abort().await,
            _ => drop(self.zombies.remove(at)),
        }
    }

    fn visible(&self) -> Vec<u64> {
        let seen = contents(self.folder).into_iter().filter(|(name, _)| !name.starts_with('.'));
        let rows =
            seen.flat_map(|(_, text)| text.lines().map(|row| row.parse().unwrap_or(u64::MAX)).collect::<Vec<_>>());
        let mut rows: Vec<_> = rows.collect();
        rows.sort_unstable();
        rows
    }

    async fn run(mut self, steps: Vec<Step>) -> Result<(), TestCaseError> {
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
            let visible = self.visible();
            if restarted {
                prop_assert_eq!(&visible, &covered, "exactly what the checkpoint covers");
            }
            let once: BTreeSet<u64> = visible.iter().copied().collect();
            prop_assert_eq!(once.len(), visible.len(), "a row is there twice: {:?}", visible);
            prop_assert!(once.iter().all(|row| covered.contains(row)), "{:?} beyond {:?}", visible, covered);
        }
        self.checkpoint(0, Some((u8::MAX, u8::MAX))).await;
        for sink in &mut self.sinks {
            sink.finish().await.unwrap();
        }
        prop_assert_eq!(self.visible(), self.rows.iter().copied().collect::<Vec<_>>());
        for savepoint in &self.savepoints {
            self.restore_savepoint(8, savepoint).await;
            let visible = self.visible();
            let missing: Vec<_> = savepoint.rows.iter().filter(|row| visible.binary_search(row).is_err()).collect();
            prop_assert!(missing.is_empty(), "savepoint {} has lost {:?}", savepoint.id, missing);
            self.restore_savepoint(9, savepoint).await;
            prop_assert_eq!(self.visible(), visible, "restoring it again changes nothing");
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(80))]

    #[test]
    fn the_rows_of_completed_checkpoints_are_there_exactly_once(steps in steps()) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let temp = tempfile::tempdir().unwrap();
        let model = Model {
            folder: temp.path(),
            sinks: Vec::new(),
            zombies: Vec::new(),
            unopened: Vec::new(),
            to_commit: Vec::new(),
            completed: Vec::new(),
            savepoints: Vec::new(),
            rows: BTreeSet::new(),
            next_row: 0,
            next_checkpoint: 1,
            attempt: 0,
        };
        runtime.block_on(model.run(steps))?;
    }
}
