//! A model of a job as a fluid, with an autoscaler: a source, a keyed operator and a sink, in steps of 30 seconds.

use std::sync::Arc;

use millrace_graph::{JobGraph, Partitioning, StreamNode};
use millrace_job_core::{
    Autoscaler, AutoscalerOptions, Observation, ParallelismBounds, ScalingQuota, SplitProgress, TaskSample,
    VertexSample,
};
use millrace_types::Timestamp;

use crate::graphs::{edge, guest_source, job_graph, operator, sink};

pub const MINUTE: u64 = 60;
pub const HOUR: u64 = 60 * MINUTE;
pub const DAY: u64 = 24 * HOUR;
const STEP: u64 = 30;

pub const SOURCE: usize = 0;
pub const WORK: usize = 1;
pub const SINK: usize = 2;

const KEY_GROUPS: u32 = 128;

/// The records that the operator emits for each that it receives.
const SELECTIVITY: f64 = 0.5;

/// Seconds for which a restart stops the job, and seconds of input that it then reads again.
const PAUSE: u64 = 30;
const REPLAYED: f64 = 60.0;

#[derive(Debug, Clone)]
pub struct Change {
    pub at: u64,
    pub to: Vec<u32>,
    pub reason: String,
}

pub struct Pipeline {
    pub graph: Arc<JobGraph>,
    /// Records per second that one subtask of each vertex can process.
    pub speed: [f64; 3],
    pub splits: u32,
    /// The share of the records that have one key.
    pub hot_key: f64,
    /// Records per second that a service allows all subtasks of the operator together.
    pub service: f64,
    /// Whether the operator seems idle until it is overloaded.
    pub hides_load: bool,
    pub reports_backlog: bool,
    /// By what share input and speeds vary.
    pub noise: f64,
    pub slots: u32,
    pub quota: ScalingQuota,
    pub now: u64,
    pub backlog: f64,
    pub changes: Vec<Change>,
    pub autoscaler: Autoscaler,
    options: AutoscalerOptions,
    desired: Vec<u32>,
    tasks: Vec<Vec<TaskSample>>,
    attempt: u32,
    paused_until: u64,
    throughput: f64,
    random: u64,
}

/// Returns the shares of subtasks among which equal parts are dealt.
fn dealt(parts: u32, subtasks: u32) -> Vec<f64> {
    let of = |subtask| f64::from(parts / subtasks + u32::from(subtask < parts % subtasks)) / f64::from(parts);
    (0..subtasks).map(of).collect()
}

impl Pipeline {
    /// The options are those of the autoscaler, without `job.autoscaler.`.
    pub fn new(seed: u64, parallelism: u32, stated: &[(&str, &str)]) -> Self {
        let nodes = [guest_source("in", 1), operator("work", 1, "main"), sink("out", 1)];
        let free = |node| StreamNode { parallelism: None, max_parallelism: Some(KEY_GROUPS), ..node };
        let edges = vec![edge(0, 1, Partitioning::Hash), edge(1, 2, Partitioning::Rebalance)];
        let mut options = AutoscalerOptions::default();
        stated.iter().for_each(|(key, value)| options.set(&format!("job.autoscaler.{key}"), value).unwrap());
        let mut pipeline = Self {
            graph: Arc::new(job_graph(nodes.map(free).into(), edges)),
            speed: [20_000.0, 1_000.0, 5_000.0],
            splits: 24,
            hot_key: 0.0,
            service: f64::INFINITY,
            hides_load: false,
            reports_backlog: true,
            noise: 0.1,
            slots: u32::MAX,
            quota: ScalingQuota::default(),
            now: 0,
            backlog: 0.0,
            changes: Vec::new(),
            autoscaler: Autoscaler::new(options.clone()),
            options,
            desired: vec![parallelism; 3],
            tasks: Vec::new(),
            attempt: 0,
            paused_until: 0,
            throughput: 0.0,
            random: seed,
        };
        pipeline.restart();
        pipeline
    }

    /// Returns a number from 0 to 1, by SplitMix64.
    pub fn random(&mut self) -> f64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) as f64 / u64::MAX as f64
    }

    fn noisy(&mut self, value: f64) -> f64 {
        value * (1.0 + self.noise * (2.0 * self.random() - 1.0))
    }

    pub fn parallelism(&self) -> Vec<u32> {
        self.graph.vertices.iter().map(|vertex| vertex.parallelism).collect()
    }

    fn fitting(&self) -> Vec<u32> {
        self.desired.iter().map(|desired| self.slots.min(*desired)).collect()
    }

    pub fn restart(&mut self) {
        let fitting = self.fitting();
        self.graph = Arc::new(self.graph.resized(|vertex| fitting[vertex]));
        let new = TaskSample { received: vec![0], ..TaskSample::default() };
        self.tasks = fitting.iter().map(|subtasks| vec![new.clone(); *subtasks as usize]).collect();
        self.attempt += 1;
        self.paused_until = self.now + PAUSE;
        self.backlog += self.throughput * REPLAYED;
    }

    pub fn change_leader(&mut self) {
        self.autoscaler = Autoscaler::new(self.options.clone());
    }

    /// Runs for this many seconds. `input` gives the records per second at each time.
    pub fn run(&mut self, seconds: u64, input: impl Fn(u64) -> f64) {
        for _ in 0..seconds / STEP {
            self.now += STEP;
            self.backlog += self.noisy(input(self.now)) * STEP as f64;
            let runs = self.now > self.paused_until;
            if runs {
                self.flow();
            }
            let now = Timestamp(self.now * 1_000);
            let seen = (runs && now >= self.autoscaler.next_deadline()).then(|| self.observation());
            if let Some(decision) = self.autoscaler.step(now, seen) {
                self.desired = decision.bounds.iter().map(|bounds| bounds.upper).collect();
                self.changes.push(Change { at: self.now, to: self.desired.clone(), reason: decision.reason });
            }
            if self.fitting() != self.parallelism() {
                self.restart();
            }
        }
    }

    fn flow(&mut self) {
        let subtasks = self.parallelism();
        let mut keyed: Vec<_> =
            dealt(KEY_GROUPS, subtasks[WORK]).iter().map(|share| share * (1.0 - self.hot_key)).collect();
        keyed[0] += self.hot_key;
        let emitted = vec![SELECTIVITY / f64::from(subtasks[SINK]); subtasks[SINK] as usize];
        let shares = [dealt(self.splits, subtasks[SOURCE]), keyed, emitted];
        let mut speed = self.speed;
        speed[WORK] = speed[WORK].min(self.service / f64::from(subtasks[WORK]));
        let speed = speed.map(|speed| self.noisy(speed));
        let limits = shares.iter().zip(speed).flat_map(|(shares, speed)| shares.iter().map(move |share| speed / share));
        self.throughput = limits.fold(self.backlog / STEP as f64, f64::min);
        self.backlog = (self.backlog - self.throughput * STEP as f64).max(0.0);
        let is_behind = self.backlog > 1.0;
        for (vertex, tasks) in self.tasks.iter_mut().enumerate() {
            for (task, share) in tasks.iter_mut().zip(&shares[vertex]) {
                let records = self.throughput * share * STEP as f64;
                let is_hidden = vertex == WORK && self.hides_load && !is_behind;
                let busy_ms = (records / speed[vertex] * if is_hidden { 20.0 } else { 1_000.0 }) as u64;
                task.running_ms += STEP * 1_000;
                task.busy_ms += busy_ms;
                if vertex == SOURCE {
                    task.read += records.round() as u64;
                    task.pending = self.reports_backlog.then_some((self.backlog * share) as u64);
                    task.backpressured_ms += if is_behind { (STEP * 1_000).saturating_sub(busy_ms) } else { 0 };
                } else {
                    task.received[0] += records.round() as u64;
                }
            }
        }
    }

    fn observation(&self) -> Observation {
        let vertices = self.tasks.iter().enumerate().map(|(vertex, tasks)| VertexSample {
            attempt: self.attempt,
            tasks: tasks.iter().cloned().map(Some).collect(),
            splits: (vertex == SOURCE).then_some(SplitProgress { waiting: 0, assigned: self.splits, finished: 0 }),
        });
        Observation {
            graph: Arc::clone(&self.graph),
            bounds: self.desired.iter().map(|upper| ParallelismBounds { lower: 1, upper: *upper }).collect(),
            vertices: vertices.collect(),
            quota: self.quota,
        }
    }

    /// Returns how often a vertex has turned from growing to shrinking, or back.
    pub fn turns(&self, vertex: usize) -> usize {
        let mut sizes: Vec<_> = self.changes.iter().map(|change| change.to[vertex]).collect();
        sizes.dedup();
        sizes.windows(3).filter(|sizes| (sizes[0] < sizes[1]) != (sizes[1] < sizes[2])).count()
    }

    pub fn reason(&self, vertex: usize) -> &str {
        &self.autoscaler.view().vertices[vertex].reason
    }
}
