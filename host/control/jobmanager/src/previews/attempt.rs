//! Runs code once on some records, in new instances, from empty state to the end of its input.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_registry::environment::without_secrets;
use millrace_graph::{JobGraph, NodeKind};
use millrace_sandbox::{Care, Sandbox};
use millrace_types::{BATCH_BYTES, EventTime, Failure, FailureKind, TimerClock};
use millrace_wire::{BatchBuilder, BatchFlags};
use tokio::time::{Instant, timeout_at};

use super::answers::PreparedAnswers;
use super::output::Output;
use super::records::Record;
use crate::dispatcher::previewing::LoadedCode;
use crate::error::DispatcherError;
use crate::in_memory::graph::GraphRun;
use crate::in_memory::host::MemoryHost;
use crate::in_memory::memory::RunMemory;
use crate::in_memory::specs::{operators_of, without_grants};
use crate::job::starved_timers::{source_without_watermarks, starved_timers};
use crate::statements::service::TenantStatements;

/// How many times in a row an operator's timers fire.
pub(super) const TIMER_ROUNDS_MAX: usize = 100;

type Run<'a> = GraphRun<'a, Output>;

/// How the records are delivered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// In full batches, before the first watermark.
    Together,
    /// One at a time, so that a failure shows its record.
    Singly,
    /// One at a time, each followed by its watermark.
    WithWatermarks,
}

pub(super) enum End {
    Finished,
    /// `record` is the position of the record that was being delivered alone.
    Failed {
        failure: Box<Failure>,
        record: Option<usize>,
    },
    OutOfTime,
}

pub(super) struct Attempt {
    pub end: End,
    pub output: Output,
    pub log: Vec<String>,
    /// How many of those lines precede the last record that was delivered alone.
    pub earlier_lines: usize,
    pub cpu_time: Duration,
    pub has_dropped_timers: bool,
    /// Whether the code has tried to send an HTTP request.
    pub has_sent_requests: bool,
    /// Warnings about timers that fire here, at the end of the input, but would not in a job.
    pub starved_timers: Vec<String>,
}

#[derive(Default)]
struct Progress {
    record: Option<usize>,
    earlier_lines: usize,
    starved_timers: Vec<String>,
}

#[derive(Clone)]
pub(super) struct Tester {
    pub sandbox: Sandbox,
    pub accounts: TenantStatements,
    /// All attempts begin at one time, so that their processing-time windows and timers are comparable.
    pub now_ms: i64,
    pub answers: PreparedAnswers,
}

impl Tester {
    /// Fails only if the code is not at fault, as when the tenant has reached a quota.
    pub async fn attempt(
        &self,
        loaded: &LoadedCode,
        records: &[Record],
        pace: Pace,
        deadline: Instant,
    ) -> Result<Attempt, DispatcherError> {
        let graph = &loaded.code.graph;
        let memory = self.accounts.run_memory();
        let mut run = Run::new(graph, Arc::clone(&memory), Output::of(graph, self.answers.clone()));
        run.timer_calls_max = TIMER_ROUNDS_MAX;

        let mut progress = Progress::default();
        let running = Box::pin(async {
            self.open(&mut run, loaded, &memory).await?;
            match pace {
                Pace::Together => deliver(&mut run, records).await?,
                Pace::Singly | Pace::WithWatermarks => deliver_singly(&mut run, records, pace, &mut progress).await?,
            }
            progress.starved_timers = find_starved_timers(&mut run, graph);
            end_input(&mut run, graph).await
        });
        let outcome = timeout_at(deadline, running).await;

        if let Some(limit) = memory.exceeded_limit() {
            return Err(DispatcherError::Invalid(format!("the test needs more than {limit}: send fewer records")));
        }
        let end = match outcome {
            Ok(Ok(())) => End::Finished,
            Ok(Err(DispatcherError::Application(failure))) if failure.kind == FailureKind::NoResources => {
                return Err(DispatcherError::OverQuota(failure.to_string()));
            }
            Ok(Err(DispatcherError::Application(failure))) => End::Failed { failure, record: progress.record },
            Ok(Err(error)) => return Err(error),
            Err(_) => End::OutOfTime,
        };

        Ok(Attempt {
            end,
            cpu_time: run.cpu_time(),
            has_sent_requests: run.has_unserved_requests(),
            starved_timers: progress.starved_timers,
            output: run.sinks,
            log: run.log,
            earlier_lines: progress.earlier_lines,
            has_dropped_timers: run.has_dropped_timers,
        })
    }

    async fn open(&self, run: &mut Run<'_>, loaded: &LoadedCode, memory: &Arc<RunMemory>) -> Result<(), Failure> {
        let code = &loaded.code;
        for vertex in &code.graph.vertices {
            for segment in &vertex.segments {
                let Some(name) = &segment.component else { continue };
                let mut operators = operators_of(vertex, segment);
                operators.retain(|operator| code.graph.sources().all(|(_, source, _)| source != operator.node));
                if operators.is_empty() {
                    continue;
                }

                // The planner has checked that the graph names only components of its bundle.
                let spec = without_grants(code, &code.components[name], operators, vertex.max_parallelism);
                let mut host = MemoryHost::new(vertex.max_parallelism, Arc::clone(memory));
                host.environment = without_secrets(&code.env);
                host.frozen_ms = Some(self.now_ms);
                run.add(host.open(&self.sandbox, &loaded.compiled[name], spec).await?);
            }
        }
        Ok(())
    }
}

async fn deliver(run: &mut Run<'_>, records: &[Record]) -> Result<(), DispatcherError> {
    let is_alike =
        |one: &Record, next: &Record| one.source == next.source && one.timestamp.is_some() == next.timestamp.is_some();

    for alike in records.chunk_by(is_alike) {
        let source = alike[0].source;
        let mut batch = BatchBuilder::new(BatchFlags { timestamped: alike[0].timestamp.is_some(), keyed: false });
        for record in alike {
            if batch.byte_len() >= BATCH_BYTES as usize {
                run.push(source, &batch.finish_view()).await?;
            }
            batch.push(record.timestamp, None, &record.payload);
        }
        run.push(source, &batch.finish_view()).await?;
    }
    run.flush().await
}

async fn deliver_singly(
    run: &mut Run<'_>,
    records: &[Record],
    pace: Pace,
    progress: &mut Progress,
) -> Result<(), DispatcherError> {
    // Otherwise a window would put off its fold.
    run.set_care(Care::Careful).await?;

    for (position, record) in records.chunks(1).enumerate() {
        progress.record = Some(position);
        progress.earlier_lines = run.log.len();
        deliver(run, record).await?;
        progress.record = None;

        if pace == Pace::WithWatermarks {
            run.advance_watermarks().await?;
        }
    }
    Ok(())
}

fn find_starved_timers(run: &mut Run<'_>, graph: &JobGraph) -> Vec<String> {
    let mut warnings = Vec::new();
    for (id, node) in graph.vertices.iter().flat_map(|vertex| &vertex.nodes) {
        if run.awaits_watermark(*id)
            && let Some(source) = source_without_watermarks(graph, *id)
        {
            warnings.push(starved_timers(&node.name, source));
        }
    }
    warnings
}

/// Lets time pass until all windows and timers have fired.
async fn end_input(run: &mut Run<'_>, graph: &JobGraph) -> Result<(), DispatcherError> {
    for (id, node) in graph.vertices.iter().flat_map(|vertex| &vertex.nodes) {
        if matches!(node.kind, NodeKind::Operator(_)) {
            run.fire(*id, TimerClock::ProcessingTime, EventTime::MAX).await?;
            run.finish(*id).await?;
            run.flush().await?;
        }
    }
    Ok(())
}
