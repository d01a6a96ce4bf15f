//! The chain of one task: passes records, watermarks, timers and the end of input from operator to operator.
//!
//! Invariants:
//! - The output of a call passes down the whole chain before anything else happens ([`Chain::settle`]).
//! - Commands of [`ChainProgress`] are executed one at a time, each to completion.
//! - Before a split is read, the operators are told which split their records come from ([`Chain::turn`]).

mod answers;
mod bad_records;
mod delivery;
mod demand;
mod periodic;
mod previews;
mod restored;
mod splits;

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_protocol::{Note, SnapshotStats, SplitId, TaskGauge};
use millrace_task_core::{ChainProgress, Command, Input};
use millrace_types::{
    Barrier, CheckpointId, CrashPoints, EventTime, Failure, FailureKind, MIN_EVENT_TIME, NodeId, SnapshotKind,
    TimerClock,
};
use millrace_wire::BatchView;
use tokio::time::Instant;

use crate::metrics::TaskMetrics;
use crate::metrics::rows_in;
use crate::run::gathering::join;
use crate::run::generators::Generators;
use crate::run::outlet::ChainTarget;
use crate::run::segment::Segment;
use crate::run::shared::{TaskError, wall_clock};
use crate::run::slow_start::SlowStart;
use crate::run::snapshot::{OperatorParts, OvertakenRecords};

/// A chain at run time.
pub(crate) struct Chain {
    segments: Vec<Segment>,
    /// Index of the segment that runs each operator.
    places: BTreeMap<NodeId, usize>,
    progress: ChainProgress,
    generators: Generators,
    /// Whether any operator is asynchronous.
    is_asynchronous: bool,
    /// Set if the task's connectors leave out bad records.
    skipping: Option<Box<bad_records::Skipping>>,
    ended: bool,
    metrics: Arc<TaskMetrics>,
    /// Whether a watermark may have advanced since the metrics were updated.
    watermarks_changed: bool,
    /// The split that the metrics name as the slowest.
    slowest_split: Option<SplitId>,
    slow_start: Option<SlowStart>,
    /// The input since generated watermarks have been held back; `None` if they are not.
    held_bytes: Option<u64>,
}

impl Chain {
    /// Returns a chain without segments. They are added as they open.
    pub(crate) fn new(
        places: BTreeMap<NodeId, usize>,
        progress: ChainProgress,
        generators: Generators,
        metrics: Arc<TaskMetrics>,
    ) -> Self {
        Self {
            segments: Vec::new(),
            places,
            progress,
            generators,
            is_asynchronous: false,
            skipping: None,
            ended: false,
            metrics,
            watermarks_changed: false,
            slowest_split: None,
            slow_start: None,
            held_bytes: None,
        }
    }

    /// Adds the next segment, in topological order.
    pub(crate) fn push(&mut self, mut segment: Segment) {
        if self.generators.may_idle()
            && let Some(outlet) = segment.outlet()
        {
            outlet.note_emitters();
        }
        self.is_asynchronous |= matches!(segment, Segment::Async(_));
        self.segments.push(segment);
    }

    /// Returns the segments, in topological order.
    pub(crate) fn segments_in_order(&mut self) -> impl Iterator<Item = &mut Segment> {
        self.segments.iter_mut()
    }

    /// Returns the last watermark that an operator forwarded.
    pub(crate) fn output_watermark(&self, node: NodeId) -> EventTime {
        self.progress.output_watermark(node).unwrap_or(MIN_EVENT_TIME)
    }

    /// Returns whether all input was processed.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    fn segment(&mut self, node: NodeId) -> Result<&mut Segment, TaskError> {
        let place = self.places.get(&node).and_then(|place| self.segments.get_mut(*place));
        place.ok_or_else(|| {
            Failure::new(FailureKind::Internal, format!("node {node} is not part of the task that it was sent to"))
                .into()
        })
    }

    /// Processes input for an operator.
    pub(crate) async fn process(&mut self, node: NodeId, port: u32, batch: &BatchView) -> Result<(), TaskError> {
        self.metrics.operator_in(node, rows_in(batch), batch.byte_len());
        let mut next_row = 0;
        while next_row < batch.len() {
            next_row = self.segment(node)?.process(node, port, batch, next_row).await?;
            self.metrics.count_call();
            self.settle().await?;
        }

        self.note_watermarks(false)?;
        self.advance().await
    }

    fn note(&mut self, act: impl FnOnce(&mut Generators) -> Vec<Input>) -> Result<(), TaskError> {
        for input in act(&mut self.generators) {
            self.watermarks_changed = true;
            self.progress.apply(input).map_err(Failure::from)?;
        }
        Ok(())
    }

    /// Applies a change of the inputs' watermarks, idleness or ends.
    pub(crate) async fn apply(&mut self, input: Input) -> Result<(), TaskError> {
        // The end of an input must not overtake watermarks that were emitted earlier.
        if self.holds_watermarks() {
            self.set_held_bytes(None);
        }
        self.note_watermarks(true)?;
        self.progress.apply(input).map_err(Failure::from)?;
        self.watermarks_changed = true;
        self.advance().await
    }

    /// Processes the batches queued between segments, starting with the last segment. So each batch passes down the
    /// whole chain before the next one, and the queues stay short.
    async fn settle(&mut self) -> Result<(), TaskError> {
        // The batches that guests take in parts, each with its next row. A part's output comes before the next part.
        let mut unfinished: Vec<(ChainTarget, BatchView, usize)> = Vec::new();
        loop {
            let first_segment = unfinished.last().map_or(0, |(target, ..)| target.segment);
            let queued = self.pop_queued(first_segment).map(|(target, batch)| (target, batch, 0));
            let Some((target, batch, first_row)) = queued.or_else(|| unfinished.pop()) else { break };

            let next_row = self.segments[target.segment].process(target.node, target.port, &batch, first_row).await?;
            self.metrics.count_call();
            if next_row < batch.len() {
                unfinished.push((target, batch, next_row));
            }
        }

        if self.skipping.is_some() { Box::pin(self.set_bad_records_aside()).await } else { Ok(()) }
    }

    /// Takes the next batch that a segment from `first_segment` on has emitted.
    fn pop_queued(&mut self, first_segment: usize) -> Option<(ChainTarget, BatchView)> {
        let mut emitters = (first_segment..self.segments.len()).rev();
        let (emitter, (target, first)) =
            emitters.find_map(|at| Some((at, self.segments[at].outlet()?.pop_chained()?)))?;

        let wanted_bytes = self.segments[target.segment].demand().wanted_bytes;
        let more = self.segments[emitter].outlet().map(|outlet| outlet.pop_alike(target, &first, wanted_bytes));
        let batch = join(&first, more.unwrap_or_default().iter());

        self.metrics.operator_in(target.node, rows_in(&batch), batch.byte_len());
        Some((target, batch))
    }

    /// Reports emitted watermarks to [`ChainProgress`]. Unless `all` is set, reports only those that are due.
    fn note_watermarks(&mut self, all: bool) -> Result<(), TaskError> {
        for segment in &mut self.segments {
            let Some(outlet) = segment.outlet() else { continue };
            if self.generators.may_idle() {
                let now = Instant::now();
                for input in
                    outlet.take_emitters().into_iter().flat_map(|node| self.generators.note_activity(node, now))
                {
                    self.progress.apply(input).map_err(Failure::from)?;
                }
            }
            for (node, watermark) in outlet.take_watermarks(all) {
                self.watermarks_changed = true;
                for input in self.generators.emitted(node, watermark) {
                    self.progress.apply(input).map_err(Failure::from)?;
                }
            }
        }
        Ok(())
    }

    /// Executes the commands that follow from the applied changes.
    async fn advance(&mut self) -> Result<(), TaskError> {
        if self.is_asynchronous {
            self.note_pending()?;
        }
        while let Some(command) = self.progress.next_command() {
            match command {
                Command::FireTimers { node, upto } => self.fire(node, TimerClock::EventTime, upto).await?,
                Command::DeliverWatermark { node, watermark } => {
                    self.segment(node)?.watermark(node, watermark).await?;
                }
                Command::Finish { node } => Box::pin(self.finish(node)).await?,
                Command::ForwardWatermark { node, watermark } => {
                    if let Some(outlet) = self.segment(node)?.outlet() {
                        outlet.forward_watermark(node, watermark).await?;
                    }
                }
                Command::ForwardStatus { node, idle } => {
                    if let Some(operator) = self.metrics.operator(node) {
                        operator.set_idle(idle);
                    }
                    if let Some(outlet) = self.segment(node)?.outlet() {
                        outlet.forward_status(node, idle).await?;
                    }
                }
                // The outputs stay open until the task ends: a task that waits for a last checkpoint has to forward its
                // barrier.
                Command::EndOutputs => self.ended = true,
            }
            self.settle().await?;
            self.note_watermarks(false)?;
        }
        if std::mem::take(&mut self.watermarks_changed) {
            let progress = &self.progress;
            self.metrics.watermarks(|node| (progress.input_watermark(node), progress.output_watermark(node)));
        }
        Ok(())
    }

    /// Ends an operator. A guest may set event-time timers in `finish`, to spread its last output over several calls.
    async fn finish(&mut self, node: NodeId) -> Result<(), TaskError> {
        self.segment(node)?.finish(node).await?;
        if !matches!(self.segment(node)?, Segment::Guest(_)) {
            return Ok(());
        }

        self.settle().await?;
        self.fire(node, TimerClock::EventTime, EventTime::MAX).await?;
        self.segment(node)?.guest()?.host().state.lock().close_timers(node);
        Ok(())
    }

    /// Fires all due timers, including those that are set meanwhile.
    async fn fire(&mut self, node: NodeId, clock: TimerClock, upto: EventTime) -> Result<(), TaskError> {
        // Timers may fire without end, and their output must not pile up in front of asynchronous operators.
        self.room().await?;
        while self.fire_chunk(node, clock, upto).await? {
            self.room().await?;
        }
        Ok(())
    }

    /// Fires some of the due timers. Returns whether there were any.
    async fn fire_chunk(&mut self, node: NodeId, clock: TimerClock, upto: EventTime) -> Result<bool, TaskError> {
        let guest = self.segment(node)?.guest()?;
        if clock == TimerClock::EventTime {
            guest.collect_timers(node, upto).await?;
        }

        let count_max = guest.timers_per_call(node);
        let due = guest.host().due_timers(node, clock, upto, count_max).await?;
        if due.is_empty() {
            return Ok(false);
        }
        let watermark = match clock {
            // Timers already see the watermark that made them due. The operator receives it afterwards.
            TimerClock::EventTime => upto,
            TimerClock::ProcessingTime => self.progress.input_watermark(node).unwrap_or(MIN_EVENT_TIME),
        };
        let guest = self.segment(node)?.guest()?;
        guest.timers(node, clock, watermark, &due).await?;
        self.metrics.count_call();
        self.settle().await?;
        Ok(true)
    }

    /// Takes a snapshot of all operators, and sends the barrier after their earlier output.
    pub(crate) async fn snapshot(
        &mut self,
        barrier: &Arc<Barrier>,
    ) -> Result<BTreeMap<String, OperatorParts>, TaskError> {
        self.note_watermarks(!self.holds_watermarks())?;
        self.advance().await?;
        if self.is_asynchronous && barrier.kind == (SnapshotKind::Savepoint { stop: true }) {
            Box::pin(self.pause_requests()).await?;
        }

        // Goes in topological order, so that each operator processes upstream output before it is called itself.
        for at in 0..self.segments.len() {
            if let Segment::Guest(guest) = &mut self.segments[at] {
                guest.pre_barrier().await?;
                self.settle().await?;
            }
        }
        self.skipping.iter_mut().for_each(|skipping| skipping.note_barrier(barrier.checkpoint));
        let mut parts = BTreeMap::new();
        for segment in &mut self.segments {
            match segment {
                Segment::Guest(guest) => {
                    guest.flush().await?;
                    if matches!(barrier.kind, SnapshotKind::Savepoint { .. } | SnapshotKind::Upgrade) {
                        Box::pin(guest.fold_waiting_records()).await?;
                    }
                    if barrier.kind == SnapshotKind::Upgrade {
                        Box::pin(guest.mark_inherited_records()).await?;
                    }
                    guest.passed(barrier.checkpoint);
                    guest.host().outlet.push_barrier(barrier)?;
                    parts.append(&mut guest.host().seal().await?);
                }
                Segment::Source(source) => {
                    source.snapshot(barrier.checkpoint);
                    source.outlet.push_barrier(barrier)?;
                }
                Segment::Async(operator) => {
                    operator.outlet.push_barrier(barrier)?;
                    parts.insert(operator.uid.clone(), operator.snapshot()?);
                }
                Segment::Table(store) => parts.append(&mut store.snapshot().await?),
                Segment::Sink(sink) => {
                    let committables = sink.prepare(barrier).await?;
                    if let Some((_, outlet)) = sink.to_stage.as_deref_mut() {
                        outlet.push_barrier(barrier)?;
                    }
                    let mut part = OperatorParts::of_sink(committables, sink.sink.lineage());
                    if let Some((subtask, counter)) = sink.sink.counter() {
                        Note::SinkCounter(subtask).write(&mut part.fingerprints, counter.to_string());
                    }
                    parts.insert(sink.uid.clone(), part);
                }
            }
        }

        for (uid, notes) in self.watermark_notes(barrier.alignment) {
            parts.entry(uid).or_default().fingerprints.extend(notes);
        }

        self.metrics.barrier_passed(barrier.checkpoint);
        // The savepoint may still be aborted.
        self.resume_requests();
        if barrier.kind == SnapshotKind::Upgrade {
            self.start_slowly_again();
        }
        Ok(parts)
    }

    /// Lets a barrier overtake unsent output, whether or not the barrier was already pushed. Returns the overtaken
    /// records.
    pub(crate) fn overtake(&mut self, barrier: &Arc<Barrier>) -> Result<Vec<OvertakenRecords>, TaskError> {
        let mut records = Vec::new();
        for segment in &mut self.segments {
            if let Some(outlet) = segment.outlet() {
                records.append(&mut outlet.overtake(barrier)?);
            }
        }
        Ok(records)
    }

    /// Updates the metrics of the task's last checkpoint.
    pub(crate) fn note_checkpoint(&self, stats: &SnapshotStats) {
        self.metrics.set(TaskGauge::AlignmentNs, stats.alignment_ms.saturating_mul(1_000_000));
        self.metrics.set(TaskGauge::StartDelayNs, stats.start_delay_ms.saturating_mul(1_000_000));
    }

    /// Sets whether the task is reading input from other tasks. Idle timeouts are paused while the task is not reading.
    pub(crate) fn takes_input(&mut self, takes: bool) {
        if self.is_asynchronous {
            let now = Instant::now();
            if takes { self.generators.read_begins(now) } else { self.generators.read_ends(now) }
        }
    }

    /// Waits until all output, including barriers, has been sent.
    pub(crate) async fn drained(&mut self) -> Result<(), TaskError> {
        for segment in &mut self.segments {
            if let Some(outlet) = segment.outlet() {
                outlet.drained().await?;
            }
        }
        Ok(())
    }

    /// Commits the output that was prepared for a completed checkpoint, which makes the output visible.
    pub(crate) async fn commit(
        &mut self,
        completed: CheckpointId,
        crash_points: &CrashPoints,
    ) -> Result<(), TaskError> {
        for segment in &mut self.segments {
            match segment {
                Segment::Sink(sink) => sink.commit(completed, crash_points).await?,
                Segment::Source(source) => source.checkpointed(completed),
                Segment::Guest(guest) => guest.relax(),
                Segment::Async(_) | Segment::Table(_) => {}
            }
        }
        Ok(())
    }

    /// Returns the oldest checkpoint for which a sink has output that is not committed.
    pub(crate) fn uncommitted(&self) -> Option<CheckpointId> {
        let oldest = |segment: &Segment| match segment {
            Segment::Sink(sink) => sink.prepared.keys().next().copied(),
            Segment::Source(_) | Segment::Guest(_) | Segment::Async(_) | Segment::Table(_) => None,
        };
        self.segments.iter().filter_map(oldest).min()
    }

    /// Returns whether there are sinks whose output waits for checkpoints, or sources that commit their offsets.
    pub(crate) fn ends_by_checkpoint(&self) -> bool {
        self.segments.iter().any(|segment| match segment {
            Segment::Sink(sink) => sink.sink.transactional(),
            Segment::Source(source) => source.ends_by_checkpoint,
            Segment::Table(_) => true,
            Segment::Guest(_) | Segment::Async(_) => false,
        })
    }

    /// Finishes the sinks that stayed open after the end of their input.
    pub(crate) async fn publish(&mut self) -> Result<(), TaskError> {
        for segment in &mut self.segments {
            if let Segment::Sink(sink) = segment {
                sink.publish().await?;
            }
        }
        Ok(())
    }

    /// Marks the chain as ended after a savepoint that stops the job: nothing more is processed.
    pub(crate) fn stop(&mut self) {
        self.ended = true;
    }

    /// Ends the outputs. Nothing is sent afterwards.
    pub(crate) async fn end_outputs(&mut self) -> Result<(), TaskError> {
        debug_assert!(self.ended, "the outputs end after the input");
        for segment in &mut self.segments {
            if let Some(outlet) = segment.outlet() {
                outlet.end().await?;
            }
        }
        Ok(())
    }

    /// Returns when to call [`Self::on_time`] next; `None` if there is nothing to do until another event.
    pub(crate) fn next_deadline(&mut self) -> Option<Instant> {
        let mut deadline: Option<Instant> = None;
        let mut timer: Option<EventTime> = None;
        let has_room = self.has_room();
        for segment in &mut self.segments {
            if let Segment::Guest(guest) = segment
                && has_room
            {
                let next = guest.host().state.lock().next_processing_time().map(|(_, at)| at);
                timer = [timer, next].into_iter().flatten().min();
            }
            if let Segment::Guest(guest) = segment {
                deadline = [deadline, guest.rest_deadline()].into_iter().flatten().min();
            }
            if let Some(outlet) = segment.outlet() {
                deadline = [deadline, outlet.next_deadline()].into_iter().flatten().min();
            }
        }
        let timer = timer.map(|at| Instant::now() + wall_clock_until(at));
        let asked = self.generators.next_asked().filter(|_| has_room && !self.holds_watermarks());
        [deadline, timer, asked, self.generators.next_deadline()].into_iter().flatten().min()
    }

    /// Sends rows that have waited long enough, fires due processing-time timers, and lets idle guests rest.
    pub(crate) async fn on_time(&mut self) -> Result<(), TaskError> {
        let now = Instant::now();
        for segment in &mut self.segments {
            if let Some(outlet) = segment.outlet() {
                outlet.flush_due(now).await?;
            }
        }
        let now_ms = EventTime::try_from(wall_clock().0).unwrap_or(EventTime::MAX);
        // Fires only one chunk: a callback that keeps setting timers in the past must not keep the task from its input.
        if self.has_room()
            && let Some(node) = self.timer_due(now_ms)
        {
            self.fire_chunk(node, TimerClock::ProcessingTime, now_ms).await?;
            // Record activity now: the periodic watermarks below must not count as activity.
            self.note_watermarks(false)?;
        }
        if self.has_room() && !self.holds_watermarks() {
            self.ask_for_watermarks(now).await?;
        }
        self.rest_idle_guests(now).await?;
        self.note_watermarks(false)?;
        for input in self.generators.on_time(now) {
            self.progress.apply(input).map_err(Failure::from)?;
        }
        self.advance().await
    }

    async fn rest_idle_guests(&mut self, now: Instant) -> Result<(), TaskError> {
        for at in 0..self.segments.len() {
            if let Segment::Guest(guest) = &mut self.segments[at]
                && guest.rest_deadline().is_some_and(|deadline| deadline <= now)
            {
                Box::pin(guest.rest()).await?;
                self.settle().await?;
            }
        }
        Ok(())
    }

    /// Returns an operator with a due processing-time timer.
    fn timer_due(&mut self, now_ms: EventTime) -> Option<NodeId> {
        for segment in &mut self.segments {
            if let Segment::Guest(guest) = segment
                && let Some((node, at)) = guest.host().state.lock().next_processing_time()
                && at <= now_ms
            {
                return Some(node);
            }
        }
        None
    }

    /// Removes unfinished output of a task that failed or was stopped.
    pub(crate) async fn abort(&mut self) {
        for segment in &mut self.segments {
            segment.abort().await;
        }
    }
}

/// Returns the time until the wall clock shows `at`, capped at `LOOK_AGAIN_MS`.
fn wall_clock_until(at: EventTime) -> std::time::Duration {
    /// Maximum wait before a timer is checked again: the wall clock may be adjusted.
    const LOOK_AGAIN_MS: u64 = 60_000;
    let now = EventTime::try_from(wall_clock().0).unwrap_or(EventTime::MAX);
    let ms = u64::try_from(at.saturating_sub(now)).unwrap_or(0);
    std::time::Duration::from_millis(ms.min(LOOK_AGAIN_MS))
}
