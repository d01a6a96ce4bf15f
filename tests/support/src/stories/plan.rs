//! A story's input and steps, derived from its seed alone.
//!
//! A step is drawn at random and taken if it is possible after those before it: [`Sketch::take`] has the precondition
//! and the effect of each step.

use std::fmt;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::kafka::{KafkaPlan, OwnerStep};
use super::options::Options;

/// Slots of the cluster, and its maximum parallelism.
pub const SLOTS: u32 = 4;

/// Number of steps after the first run.
const STEPS: std::ops::RangeInclusive<usize> = 3..=6;

/// One in this many stories with Kafka lets the transaction of a savepoint time out. By chance, hardly any would.
const RISKY_EVERY: u64 = 8;

/// Releases of `tally` that can restore each other's state (see its README).
const RELEASES: std::ops::RangeInclusive<u32> = 1..=3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Story {
    pub seed: u64,
    pub input: Input,
    /// `None`: the jobs generate their input and write files.
    pub kafka: Option<KafkaPlan>,
    /// The steps, in order.
    pub steps: Vec<Step>,
}

/// Input of a source. The last split lasts until the story is over. The other splits may have a fixed number of rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Input {
    /// Number of splits.
    pub parts: u64,
    /// Number of rows in each split but the last; `None`: no end.
    pub rows: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Uploads the application and runs it.
    Run(Run),
    /// Waits until output of all parts has arrived.
    Watch,
    /// Triggers a checkpoint.
    Checkpoint,
    /// Takes a savepoint while the job continues.
    Savepoint,
    /// Stops the job with a savepoint.
    Stop,
    /// Cancels the job.
    Cancel,
    /// Rescales the job to another parallelism.
    Rescale(u32),
    /// Replaces the application with another release.
    Upgrade(u32),
    /// Stops the cluster and starts it again.
    Restart,
    /// Kills the cluster, as a power cut would, and starts it again.
    Kill,
    /// Moves the machine's clock forward by this many seconds, or back.
    StepClock(i64),
    /// Something happens to the topics or their broker.
    Owner(OwnerStep),
}

/// How to run the application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    pub begin: Begin,
    /// Number of subtasks per operator.
    pub parallelism: u32,
    /// Release of the application.
    pub release: u32,
    pub options: Options,
}

/// Where a job starts from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Begin {
    /// The start of the input.
    Fresh,
    /// A savepoint of this story, by its number.
    Savepoint(usize),
    /// The newest checkpoint of the last cancelled job.
    NewestCheckpoint,
    /// The oldest retained checkpoint of that job.
    OldestCheckpoint,
}

/// Expected state of the cluster while the steps are drawn.
#[derive(Default)]
struct Sketch {
    /// The running job.
    job: Option<Run>,
    /// Release of each savepoint.
    savepoints: Vec<u32>,
    /// Release of the last job's newest checkpoint, if there is one.
    checkpoint: Option<u32>,
}

impl Sketch {
    /// Takes a step if it is possible.
    fn take(&mut self, step: &Step) -> bool {
        if let Step::Run(run) = step {
            return self.run(run);
        }
        if matches!(step, Step::Restart | Step::Kill | Step::StepClock(_) | Step::Owner(_)) {
            return true;
        }
        let Some(job) = &mut self.job else { return false };
        let release = job.release;
        match step {
            Step::Watch if !job.options.has_checkpoints() => return false,
            // A cancelled job must leave something to resume from.
            Step::Cancel if self.savepoints.is_empty() && self.checkpoint.is_none() => return false,
            Step::Watch | Step::Checkpoint => self.checkpoint = Some(release),
            Step::Savepoint => self.savepoints.push(release),
            Step::Stop => {
                self.savepoints.push(release);
                (self.job, self.checkpoint) = (None, None);
            }
            Step::Cancel => self.job = None,
            Step::Rescale(parallelism) => {
                if !job.options.is_adaptive() || job.parallelism == *parallelism {
                    return false;
                }
                job.parallelism = *parallelism;
            }
            Step::Upgrade(next) => {
                if release == *next || !takes_over(release, *next) {
                    return false;
                }
                job.release = *next;
                // The upgrade may start a new job, which has no checkpoint.
                self.checkpoint = None;
            }
            Step::Run(_) | Step::Restart | Step::Kill | Step::StepClock(_) | Step::Owner(_) => {}
        }
        true
    }

    fn run(&mut self, run: &Run) -> bool {
        let before = match run.begin {
            Begin::Fresh => Some(run.release),
            Begin::Savepoint(number) => self.savepoints.get(number).copied(),
            Begin::NewestCheckpoint | Begin::OldestCheckpoint => self.checkpoint,
        };
        if self.job.is_some() || !before.is_some_and(|before| takes_over(before, run.release)) {
            return false;
        }
        (self.job, self.checkpoint) = (Some(run.clone()), None);
        true
    }
}

/// Returns whether a release of `tally` can read the state of another one.
fn takes_over(before: u32, release: u32) -> bool {
    before == release || before == 1
}

/// Returns whether three steps cancel a job right after a savepoint, and start another one from a savepoint.
fn leaves_a_transaction_open(steps: &[Step]) -> bool {
    matches!(steps, [Step::Savepoint, Step::Cancel, Step::Run(Run { begin: Begin::Savepoint(_), .. })])
}

impl Story {
    /// Returns the story of a seed, with files.
    pub fn new(seed: u64) -> Self {
        Self::draw(seed, &mut StdRng::seed_from_u64(seed))
    }

    /// Returns the story of a seed, with Kafka: the owner of the topics acts between the users' steps.
    pub fn with_kafka(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut story = Self::draw(seed, &mut random);
        let risks_a_loss = seed % RISKY_EVERY == RISKY_EVERY - 1;
        while risks_a_loss && !story.steps.windows(3).any(leaves_a_transaction_open) {
            story = Self::draw(seed, &mut random);
        }
        let mut steps = Vec::new();
        for step in story.steps {
            let is_cancel = step == Step::Cancel;
            let is_quiet = risks_a_loss && step == Step::Savepoint;
            steps.push(step);
            if risks_a_loss && is_cancel {
                steps.push(Step::Owner(OwnerStep::TimeOut));
            } else if !is_quiet {
                steps.extend(OwnerStep::draw(&mut random, is_cancel).map(Step::Owner));
            }
        }
        story.kafka = Some(KafkaPlan::draw(&mut random, steps.contains(&Step::Owner(OwnerStep::TimeOut))));
        story.steps = steps;
        story
    }

    fn draw(seed: u64, random: &mut StdRng) -> Self {
        let parts = [1, 2, 4, 8, 16][random.random_range(0..5)];
        let rows = random.random_ratio(1, 3).then(|| random.random_range(50..200));
        let mut sketch = Sketch::default();
        let mut steps = Vec::new();
        let count = random.random_range(STEPS);
        // A story ends with a running job.
        while steps.len() <= count || sketch.job.is_none() {
            let step = match sketch.job {
                None if steps.is_empty() || random.random_ratio(3, 4) => Step::Run(run(random, &sketch)),
                _ => step(random),
            };
            // Repeating a step tests nothing new.
            if steps.last() != Some(&step) && sketch.take(&step) {
                steps.push(step);
            }
        }
        Self { seed, input: Input { parts, rows }, kafka: None, steps }
    }
}

fn run(random: &mut StdRng, sketch: &Sketch) -> Run {
    let is_first = sketch.savepoints.is_empty() && sketch.checkpoint.is_none();
    let begin = match random.random_range(0..8) {
        number if is_first || number == 0 => Begin::Fresh,
        1 => Begin::OldestCheckpoint,
        2 | 3 => Begin::NewestCheckpoint,
        _ => Begin::Savepoint(random.random_range(0..=sketch.savepoints.len())),
    };
    let parallelism = random.random_range(1..=SLOTS);
    Run { begin, parallelism, release: random.random_range(RELEASES), options: Options::new(random) }
}

fn step(random: &mut StdRng) -> Step {
    match random.random_range(0..20) {
        0..3 => Step::Watch,
        3 => Step::Checkpoint,
        4..7 => Step::Savepoint,
        7 | 8 => Step::Stop,
        9..12 => Step::Cancel,
        12 | 13 => Step::Rescale(random.random_range(1..=SLOTS)),
        14 => Step::Upgrade(random.random_range(RELEASES)),
        15 => Step::Restart,
        16..19 => Step::Kill,
        _ => Step::StepClock([-3600, -5, 5, 3600][random.random_range(0..4)]),
    }
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Input { parts, rows } = self.input;
        let splits = format!("{parts} split{}", if parts == 1 { "" } else { "s" });
        write!(f, "seed {}: ", self.seed)?;
        match (self.kafka, rows) {
            (Some(kafka), _) => write!(f, "{kafka}")?,
            (None, None) => write!(f, "{splits} without end")?,
            (None, Some(rows)) => write!(f, "{splits} of {rows} rows, the last one without end")?,
        }
        (1..).zip(&self.steps).try_for_each(|(number, step)| write!(f, "\n    {number}. {step}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Run(run) => write!(f, "{run}"),
            Self::Watch => write!(f, "wait for rows"),
            Self::Checkpoint => write!(f, "take a checkpoint"),
            Self::Savepoint => write!(f, "take a savepoint"),
            Self::Stop => write!(f, "stop with a savepoint"),
            Self::Cancel => write!(f, "cancel"),
            Self::Rescale(parallelism) => write!(f, "rescale to {parallelism}"),
            Self::Upgrade(release) => write!(f, "upgrade to release {release}"),
            Self::Restart => write!(f, "restart the cluster"),
            Self::Kill => write!(f, "kill the cluster and start it again"),
            Self::StepClock(seconds) => write!(f, "set the clock by {seconds:+} s"),
            Self::Owner(step) => write!(f, "{step}"),
        }
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { begin, parallelism, release, options } = self;
        write!(f, "run release {release} at parallelism {parallelism} from {begin}, {options}")
    }
}

impl fmt::Display for Begin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fresh => write!(f, "the beginning"),
            Self::Savepoint(number) => write!(f, "savepoint {}", number + 1),
            Self::NewestCheckpoint => write!(f, "the newest checkpoint"),
            Self::OldestCheckpoint => write!(f, "the oldest checkpoint"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_gives_the_same_story_again_and_all_of_them_use_every_verb() {
        assert_eq!(Story::new(7), Story::new(7));
        let stories: Vec<String> = (0..300).map(|seed| Story::new(seed).to_string()).collect();
        let verbs = [
            "from the beginning",
            "from savepoint 2",
            "from the newest",
            "from the oldest",
            "wait for",
            "take a checkpoint",
            "take a savepoint",
            "stop",
            "cancel",
            "rescale to 1",
            "upgrade to release 3",
            "restart",
            "kill",
            "by -5 s",
            " 1 split ",
            "16 splits without end",
            " rows, the last one without end",
        ];
        for verb in verbs {
            assert!(stories.iter().any(|story| story.contains(verb)), "{verb}");
        }
    }

    #[test]
    fn a_hundred_stories_with_kafka_use_every_verb_of_the_owner() {
        let steps: Vec<Step> = (0..100).flat_map(|seed| Story::with_kafka(seed).steps).collect();
        for (step, _) in OwnerStep::WEIGHTS {
            assert!(steps.iter().filter(|taken| **taken == Step::Owner(step)).count() >= 3, "{step}");
        }
    }
}
