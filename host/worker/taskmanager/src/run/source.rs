//! Feeds a chain from a source: requests splits, reads them in turn, and reports them.

use std::sync::Arc;
use std::time::Duration;

use crate::log::Level;
use futures::FutureExt;
use millrace_connector_api::{Arrived, SplitOrder};
use millrace_graph::{NodeKind, StreamNode};
use millrace_protocol::{
    ReadReport, SplitAssignment, SplitId, SplitRequest, TaskSettings, ToJobManager, UpgradeOrder, WatermarkHolds,
};
use millrace_task_core::catching_up::CatchUpReports;
use millrace_task_core::lookahead::LookaheadSchedule;
use millrace_task_core::split_queue::{ReadStatus, Reading, SplitQueue, Step};
use millrace_task_core::{self as task_core, Input, Orders, SourceBody, TaskBody};
use millrace_types::{Barrier, CheckpointId, EventTime, Failure, FailureKind, NodeId};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::run::chain::Chain;
use crate::run::checkpoints::{Operators, Participation, SnapshotExtras, Snapshots, end};
use crate::run::generators::EXPECTED_SPLITS;
use crate::run::input::sleep_until;
use crate::run::poll_size::PollSize;
use crate::run::polling::poll;
use crate::run::shared::{TaskError, TaskShared};
use crate::time_account::Activity;

/// Capacity of the queue of split assignments for a source task. Each request gets one answer, and only a few are
/// pending at a time.
pub(crate) const ASSIGNMENTS_MAX: usize = 16;

/// Minimum time between two reports of a watermark, in milliseconds.
const ALIGNMENT_INTERVAL_MS_MIN: u64 = 10;

/// How long a checkpoint waits for the end of a transaction. With a slow sink, it would otherwise time out again and again.
const POSTPONEMENT_MAX: Duration = Duration::from_secs(120);

/// The source of a task, and the channel that its splits arrive on.
pub(crate) struct SourceDriver {
    reader: Reader,
    assignments: mpsc::Receiver<SplitAssignment>,
    outbound: mpsc::Sender<ToJobManager>,
    alignment: Option<Alignment>,
    /// Signals that idle splits may have more records, if the reader supports it.
    arrived: Option<Arrived>,
    postponed: Postponed,
    /// The report in the last request.
    reported: Option<ReadReport>,
}

/// The orders that wait for the end of the reader's transaction, and since when.
#[derive(Default)]
struct Postponed(Option<(Orders, Instant)>);

impl Postponed {
    /// Returns the orders that can be executed now.
    fn due(&mut self, new: Option<Orders>, is_within_transaction: bool, shared: &TaskShared) -> Option<Orders> {
        let (mut orders, since) = match self.0.take() {
            Some(waiting) => waiting,
            None if is_within_transaction => (Orders::default(), Instant::now()),
            None => return new,
        };
        orders.join(new.unwrap_or_default());
        if is_within_transaction && since.elapsed() < POSTPONEMENT_MAX {
            self.0 = Some((orders.take_barriers(), since)).filter(|(barriers, _)| !barriers.is_empty());
        } else if is_within_transaction {
            let text = format!(
                "a checkpoint waited {POSTPONEMENT_MAX:?} for a source transaction to end, and is now taken in the \
                 middle of that transaction"
            );
            shared.line(Level::Warn, "source", &text);
        }
        Some(orders).filter(|orders| !orders.is_empty())
    }
}

/// The reading state of a source.
struct Reader {
    node: NodeId,
    uid: String,
    queue: SplitQueue,
    poll_size: PollSize,
    began: Instant,
    /// The chain was told that all splits were read.
    is_finished: bool,
    /// A drain has ended the source before the end of its input.
    is_drained: bool,
    status: Status,
    holds: WatermarkHolds,
    lookahead: LookaheadSchedule,
    /// Set if the JobMaster wants to know when the reader has caught up.
    catch_up: Option<CatchUpReports>,
}

/// What a reader's watermark waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Status {
    OwnSplits,
    /// Its own splits, and unread ones that it does not have.
    AllSplits,
    /// Nothing: the reader is idle until new splits are found.
    Idle,
}

/// A task that reads a source.
struct SourceTask<'a> {
    reader: &'a mut Reader,
    operators: Operators<'a>,
}

/// Watermark alignment: the source waits for other sources with lower watermarks.
struct Alignment {
    /// The operator that generates the watermarks.
    node: NodeId,
    interval: Duration,
    next_report: Instant,
    /// Splits whose watermark exceeds this one are not read.
    watermark_max: EventTime,
}

impl SourceDriver {
    pub(crate) fn new(
        node: NodeId,
        nodes: &[(NodeId, StreamNode)],
        settings: &TaskSettings,
        assignments: mpsc::Receiver<SplitAssignment>,
        outbound: mpsc::Sender<ToJobManager>,
    ) -> Self {
        let began = Instant::now();
        let uid = nodes.iter().find(|(id, _)| *id == node).map(|(_, node)| node.uid.clone()).unwrap_or_default();
        let kind = nodes.iter().find(|(id, _)| *id == node).map(|(_, node)| &node.kind);
        let aligned = nodes.iter().find_map(|(id, node)| Some((*id, node.alignment.as_ref()?)));
        let alignment = aligned.map(|(node, alignment)| Alignment {
            node,
            interval: Duration::from_millis(alignment.update_interval_ms.max(ALIGNMENT_INTERVAL_MS_MIN)),
            next_report: began,
            watermark_max: EventTime::MAX,
        });
        let poll_size = PollSize::new(matches!(kind, Some(NodeKind::NativeSource(_))));
        let reader = Reader {
            node,
            uid,
            queue: queue_of(kind),
            poll_size,
            began,
            is_finished: false,
            is_drained: false,
            status: Status::OwnSplits,
            holds: settings.watermark_holds.clone(),
            lookahead: LookaheadSchedule::default(),
            catch_up: settings.reports_catching_up.then(CatchUpReports::default),
        };
        Self {
            reader,
            assignments,
            outbound,
            alignment,
            arrived: None,
            postponed: Postponed::default(),
            reported: None,
        }
    }

    /// Reports the watermark if a report is due.
    async fn align(&mut self, chain: &mut Chain, shared: &TaskShared) -> Result<(), TaskError> {
        if let Some(alignment) = &mut self.alignment
            && alignment.next_report <= Instant::now()
        {
            alignment.next_report = Instant::now() + alignment.interval;
            let attempt = shared.attempt;
            let node = alignment.node;
            // As in Flink, a source that is idle or has no watermark does not hold back other sources.
            let without_splits = if self.reader.queue.has_answer() { EventTime::MAX } else { EventTime::MIN };
            let watermark = chain.alignment_watermark(node).unwrap_or(without_splits);
            if watermark > EventTime::MIN {
                let message = ToJobManager::WatermarkReached { attempt, node, watermark };
                self.outbound.send(message).await.map_err(|_| gone())?;
            }
        }
        Ok(())
    }

    async fn request(
        &mut self,
        finished: Vec<SplitId>,
        chain: &mut Chain,
        shared: &TaskShared,
    ) -> Result<(), TaskError> {
        self.reported = self.reader.report(chain);
        let request = SplitRequest {
            attempt: shared.attempt,
            node: self.reader.node,
            finished,
            report: self.reported.clone(),
            lookahead: None,
        };
        self.outbound.send(ToJobManager::SplitRequest(request)).await.map_err(|_| gone())
    }

    /// Previews one split, or asks how far the watermark may advance if that is due. Returns whether it has previewed.
    async fn look_ahead(&mut self, chain: &mut Chain, shared: &TaskShared) -> Result<bool, TaskError> {
        let reader = &mut self.reader;
        if let Some(preview) = reader.lookahead.next_preview() {
            let start = Box::pin(chain.preview(&preview)).await;
            reader.lookahead.previewed(preview.0, start);
            return Ok(true);
        }

        if let Some(starts) = reader.lookahead.ask(reader.now_ms()) {
            let lookahead = Some(chain.lookahead(&reader.holds.looking_ahead, starts));
            let request = SplitRequest {
                attempt: shared.attempt,
                node: reader.node,
                finished: Vec::new(),
                report: None,
                lookahead,
            };
            self.outbound.send(ToJobManager::SplitRequest(request)).await.map_err(|_| gone())?;
        }
        Ok(false)
    }

    /// Reports that a reader with nothing to poll has caught up, or returns when to check that again.
    async fn report_catching_up(
        &mut self,
        chain: &mut Chain,
        shared: &TaskShared,
    ) -> Result<Option<Instant>, TaskError> {
        let Reader { node, queue, catch_up: Some(reports), .. } = &mut self.reader else { return Ok(None) };
        if !reports.is_wanted(chain.bytes_read()) || queue.expects_more() {
            return Ok(None);
        }

        if chain.has_backlog(*node) || !queue.splits().all(|split| chain.is_ready(*node, split)) {
            return Ok(Some(Instant::now() + reports.next_check()));
        }

        // The last records may have arrived since the last poll. The next wait then ends at once.
        if let Some(arrived) = &self.arrived
            && arrived.notified().now_or_never().is_some()
        {
            arrived.notify_one();
            return Ok(None);
        }

        reports.reported(chain.bytes_read());
        self.outbound.send(ToJobManager::CaughtUp { attempt: shared.attempt }).await.map_err(|_| gone())?;
        Ok(None)
    }

    fn next_step(&mut self, chain: &Chain) -> Step {
        let now_ms = self.reader.now_ms();
        // A checkpoint must not wait for other sources.
        let alignment = self.alignment.as_ref().filter(|_| self.postponed.0.is_none());
        self.reader.queue.next_step(now_ms, |split| {
            alignment.is_some_and(|alignment| chain.split_watermark(alignment.node, split) > alignment.watermark_max)
        })
    }

    /// Reads all splits to their end.
    pub(crate) async fn run(
        &mut self,
        chain: &mut Chain,
        snapshots: &mut Snapshots,
        participation: &mut Participation,
    ) -> Result<(), TaskError> {
        let shared = Arc::clone(&participation.shared);
        self.arrived = chain.arrivals(self.reader.node);
        chain.watch_backlog(self.reader.node);
        self.reader.update_status(chain).await?;
        loop {
            let operators = Operators { chain, snapshots, shared: &shared };
            let mut task = SourceTask { reader: &mut self.reader, operators };
            participation.wait_while_paused(&mut task).await?;
            if task.has_ended() {
                participation.await_last_checkpoint(&mut task).await?;
                break;
            }
            let is_within_transaction = task.operators.chain.is_within_transaction(task.reader.node);
            if let Some(orders) = self.postponed.due(participation.orders.take(), is_within_transaction, &shared) {
                if let Some(alignment) = &mut self.alignment
                    && let Some(limit) = orders.limits.get(&alignment.node)
                {
                    alignment.watermark_max = *limit;
                }
                participation.protocol.handle_orders_reading(orders, &mut task).await?;
                continue;
            }
            chain.forward_results().await?;
            if chain.has_ended() {
                continue;
            }
            while let Ok(assignment) = self.assignments.try_recv() {
                self.reader.assign(assignment, chain).await?;
            }
            if !chain.has_room() {
                self.wait(None, chain, participation).await?;
                on_time(chain).await?;
                continue;
            }
            self.reader.update_status(chain).await?;
            if self.reader.queue.has_requested() && self.reader.report(chain) != self.reported {
                self.request(Vec::new(), chain, &shared).await?;
            }
            self.align(chain, &shared).await?;
            if self.look_ahead(chain, &shared).await? {
                on_time(chain).await?;
                shared.take_turns().await;
                continue;
            }
            match self.next_step(chain) {
                Step::Read => self.reader.read(chain).await?,
                Step::Request(finished) => self.request(finished, chain, &shared).await?,
                // A source reports its watermark even if it has nothing to read: others may wait for its last report.
                step @ (Step::Wait(until_ms) | Step::HeldBack(until_ms)) => {
                    chain.release_watermarks().await?;
                    let is_held_back = matches!(step, Step::HeldBack(_));
                    let check = if is_held_back { None } else { self.report_catching_up(chain, &shared).await? };
                    let report = self.alignment.as_ref().map(|alignment| alignment.next_report);
                    let until = [self.reader.instant(until_ms), report, check].into_iter().flatten().min();
                    self.wait(until, chain, participation).await?;
                }
                Step::Done => {
                    self.reader.finish(chain).await?;
                    if chain.awaits_answers() {
                        self.wait(None, chain, participation).await?;
                    } else if !chain.has_ended() {
                        let message = "the source has ended, but the operators have not finished";
                        return Err(Failure::new(FailureKind::Internal, message).into());
                    }
                }
            }
            on_time(chain).await?;
            shared.take_turns().await;
        }
        end(chain, snapshots).await
    }

    /// Waits for splits, orders or results, or until an idle split or the chain is due.
    async fn wait(
        &mut self,
        until: Option<Instant>,
        chain: &mut Chain,
        participation: &Participation,
    ) -> Result<(), TaskError> {
        let deadline = [until, chain.next_deadline()].into_iter().flatten().min();
        let metrics = &participation.shared.metrics;
        // A task without room for requests is not idle.
        metrics.switch(if chain.has_room() { Activity::Idle } else { Activity::Busy });
        let assignment = tokio::select! {
            assignment = self.assignments.recv() => Some(assignment),
            () = participation.orders.arrived() => None,
            () = participation.shared.asked_to_rest.notified() => None,
            () = chain.answered() => None,
            () = arrived(self.arrived.as_ref()) => {
                let now_ms = self.reader.now_ms();
                self.reader.queue.wake(now_ms);
                None
            }
            () = sleep_until(deadline) => None,
        };
        metrics.switch(Activity::Busy);
        match assignment {
            Some(Some(assignment)) => self.reader.assign(assignment, chain).await,
            Some(None) => Err(gone()),
            None => Ok(()),
        }
    }
}

impl Reader {
    fn instant(&self, at_ms: Option<u64>) -> Option<Instant> {
        at_ms.map(|at_ms| self.began + Duration::from_millis(at_ms))
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Returns what the JobMaster has to know about a reader of a watched source.
    fn report(&self, chain: &Chain) -> Option<ReadReport> {
        let report = || self.queue.report(chain.highest_ended(), |split| !chain.is_ready(self.node, split));
        self.queue.is_watched().then(report)
    }

    async fn update_status(&mut self, chain: &mut Chain) -> Result<(), TaskError> {
        let status = if self.queue.expects_more() {
            Status::AllSplits
        } else if self.queue.awaits_discovery() {
            Status::Idle
        } else {
            Status::OwnSplits
        };
        self.set_status(status, chain).await
    }

    async fn set_status(&mut self, status: Status, chain: &mut Chain) -> Result<(), TaskError> {
        if std::mem::replace(&mut self.status, status) == status {
            return Ok(());
        }

        if status == Status::AllSplits {
            chain.add_splits([EXPECTED_SPLITS]).await?;
        } else {
            self.lookahead.reset();
            chain.drop_splits([EXPECTED_SPLITS]).await?;
        }

        let idle = status == Status::Idle;
        if idle {
            chain.mark_source_idle().await?;
        }
        if self.holds.announces_idleness {
            chain.apply(Input::SourceStatus { node: self.node, idle }).await?;
        }
        Ok(())
    }

    /// Tells the chain, once, that all splits were read.
    async fn finish(&mut self, chain: &mut Chain) -> Result<(), TaskError> {
        if std::mem::replace(&mut self.is_finished, true) {
            return Ok(());
        }
        chain.apply(Input::SourceFinished { node: self.node }).await
    }

    async fn read(&mut self, chain: &mut Chain) -> Result<(), TaskError> {
        if let Some(split) = self.queue.front() {
            let (offset, status) = poll(chain, self.node, split, &mut self.poll_size).await?;
            if chain.holds_watermarks() && !split.is_parked {
                // Turning to another split would release them.
                self.queue.read_part(offset);
                return Ok(());
            }

            if self.queue.parks(status) && chain.is_ready(self.node, split) {
                chain.drop_splits([split.id]).await?;
            } else if split.is_parked && status == ReadStatus::More {
                chain.add_splits([split.id]).await?;
            }
            let now_ms = self.now_ms();
            self.queue.read(offset, status, now_ms);
            if self.status == Status::AllSplits && !self.holds.looking_ahead.is_empty() {
                self.lookahead.read(chain.bytes_read(), now_ms);
            }
        }
        Ok(())
    }

    /// Reads the last records that parked splits wait for.
    async fn read_parked(&mut self, chain: &mut Chain) -> Result<(), TaskError> {
        let splits = self.queue.may_be_parked();
        chain.drain_reader(self.node);
        if !splits.is_empty() {
            self.set_status(Status::AllSplits, chain).await?;
        }
        // All at once, so that the record of one split does not make that of the next one late.
        let ids: Vec<_> = splits.iter().map(|split| split.id).collect();
        chain.add_splits(ids).await?;
        for mut split in splits {
            // A split that was just assigned or restored gets one poll: it may have nothing but such a record.
            loop {
                let (offset, status) = chain.read(self.node, &split, self.poll_size.bytes()).await?;
                split.offset = offset;
                if status != ReadStatus::More || !split.is_parked {
                    self.queue.read_last(split.id, split.offset, status);
                    break;
                }
            }
        }
        Ok(())
    }

    async fn assign(&mut self, assignment: SplitAssignment, chain: &mut Chain) -> Result<(), TaskError> {
        if let Some(answer) = assignment.lookahead {
            if answer.previews.is_empty() {
                chain.end_previews();
            }
            self.lookahead.answered(answer.previews);
            return if self.status == Status::AllSplits { chain.release(&answer.watermarks).await } else { Ok(()) };
        }

        let now_ms = self.now_ms();
        chain.add_splits(assignment.splits.iter().map(|(id, _, _)| *id)).await?;
        assignment.splits.iter().for_each(|(_, split, offset)| chain.announce_split(self.node, split, offset));
        self.queue.assign(assignment.splits, assignment.no_more, now_ms);

        if self.queue.is_watched()
            && let Some(release) = assignment.release
        {
            self.queue.set_all_read(release.is_all_read);
            // Downstream operators ignore the watermarks of an idle reader.
            self.set_status(Status::AllSplits, chain).await?;
            chain.release(&release.watermarks).await?;
        }
        Ok(())
    }
}

impl TaskBody for SourceTask<'_> {
    type Error = TaskError;

    fn has_ended(&self) -> bool {
        self.operators.chain.has_ended()
    }

    fn ends_by_checkpoint(&self) -> bool {
        self.operators.chain.ends_by_checkpoint()
    }

    async fn upgrade(&mut self, order: &UpgradeOrder) -> Result<(), TaskError> {
        self.operators.upgrade(order).await
    }

    async fn commit(&mut self, completed: CheckpointId) -> Result<(), TaskError> {
        self.operators.commit(completed).await
    }

    async fn stop(&mut self, _: CheckpointId) -> Result<(), TaskError> {
        self.operators.chain.stop();
        Ok(())
    }

    async fn snapshot(&mut self, barrier: &Arc<Barrier>, _: task_core::Alignment) -> Result<(), TaskError> {
        if let Some(reports) = &mut self.reader.catch_up {
            reports.barrier_passed(self.operators.chain.bytes_read());
        }

        let reader = Some((self.reader.uid.clone(), self.reader.queue.snapshot()));
        let extras = SnapshotExtras { reader, is_drained: self.reader.is_drained, ..SnapshotExtras::default() };
        self.operators.snapshot(barrier, extras).await
    }
}

impl SourceBody for SourceTask<'_> {
    async fn drain(&mut self) -> Result<(), TaskError> {
        let chain = &mut *self.operators.chain;
        self.reader.is_drained = !self.reader.is_finished;
        chain.apply(Input::Drain).await?;
        self.reader.read_parked(chain).await?;

        let splits: Vec<_> = self.reader.queue.snapshot().held.iter().map(|split| split.id).collect();
        chain.drop_splits(splits.into_iter().chain([EXPECTED_SPLITS])).await?;
        self.reader.finish(chain).await?;
        // The task stops after the next savepoint, so it must emit its asynchronous results first.
        chain.finish_answers().await
    }
}

async fn on_time(chain: &mut Chain) -> Result<(), TaskError> {
    match chain.next_deadline() {
        Some(deadline) if deadline <= Instant::now() => chain.on_time().await,
        _ => Ok(()),
    }
}

async fn arrived(arrivals: Option<&Arrived>) {
    match arrivals {
        Some(arrivals) => arrivals.notified().await,
        None => std::future::pending().await,
    }
}

/// Returns the split queue of a source. For a guest's source, the host does not know whether the splits are bounded.
fn queue_of(kind: Option<&NodeKind>) -> SplitQueue {
    let Some(NodeKind::NativeSource(connector)) = kind else { return SplitQueue::new(Reading::InTurns) };
    // A source with invalid options fails when it is opened.
    let Ok(source) = millrace_connector_registry::source(connector) else { return SplitQueue::new(Reading::InTurns) };
    let reading = match source.order() {
        SplitOrder::Whole => Reading::Whole,
        SplitOrder::Together => Reading::Together,
        SplitOrder::InTurns => Reading::InTurns,
    };
    SplitQueue::new(reading).growing(source.discovery_interval().is_some())
}

fn gone() -> TaskError {
    Failure::new(FailureKind::Internal, "the source requested splits, but no split assigner is available").into()
}
