//! The operators of a chain that generate watermarks, and the split whose records they see.
//!
//! A source task keeps a watermark for each split that its reader holds ([`SplitWatermarks`]). Any other task treats
//! its input as one endless split. That split counts as being read whenever the task reads input.

use millrace_graph::StreamNode;
use millrace_protocol::SplitId;
use millrace_task_core::{Input, SplitProgress, SplitWatermarks};
use millrace_types::{EventTime, MIN_EVENT_TIME, NodeId};
use tokio::time::{Duration, Instant};

/// The one split of a task without a source.
const WHOLE: u32 = 0;

/// A placeholder for unread splits that the reader does not have. It holds back the watermarks, which would otherwise
/// make the records of those splits late. No real split has this number.
pub(crate) const EXPECTED_SPLITS: SplitId = SplitId(u32::MAX);

/// The operators of a chain that generate watermarks.
#[derive(Debug)]
pub(crate) struct Generators {
    nodes: Vec<(NodeId, SplitWatermarks)>,
    /// Whether any operator has an idle timeout.
    may_idle: bool,
    /// The split that was read last, unless it has ended.
    current: Option<u32>,
    /// Operators with periodic watermarks.
    periodic: Vec<NodeId>,
    /// Time of the next request for periodic watermarks, and the interval; `None` if there are no requests.
    asked: Option<(Instant, Duration)>,
    began: Instant,
}

/// Converts an operator's split progress to events for `ChainProgress`.
fn inputs(node: NodeId, progress: SplitProgress) -> impl Iterator<Item = Input> {
    let active = (progress.idle == Some(false)).then_some(Input::NodeActive { node });
    let watermark = progress.watermark.map(|watermark| Input::Emitted { node, watermark });
    let idle = (progress.idle == Some(true)).then_some(Input::NodeIdle { node });
    [active, watermark, idle].into_iter().flatten()
}

impl Generators {
    /// Returns the generators among these operators, all of them active.
    pub(crate) fn new(nodes: &[(NodeId, StreamNode)], now: Instant) -> Self {
        let reads_splits = nodes.iter().any(|(_, node)| node.kind.is_source());
        // Native operators emit no watermarks, even if the graph says so.
        let generates = |node: &StreamNode| node.generates_watermarks && node.kind.guest_code().is_some();
        let generators = || nodes.iter().filter(|(_, node)| generates(node));
        let may_idle = generators().any(|(_, node)| node.idle_timeout_ms.is_some());
        let periodic = generators().filter(|(_, node)| node.periodic_watermarks).map(|(id, _)| *id).collect();
        let generators = generators().map(|(id, node)| {
            let mut watermarks = SplitWatermarks::new(node.idle_timeout_ms.map(|ms| ms.max(1)), 0);
            if !reads_splits {
                watermarks.add(WHOLE);
                watermarks.read_begins(WHOLE, 0);
            }
            (*id, watermarks)
        });
        let nodes = generators.collect();
        let current = (!reads_splits).then_some(WHOLE);
        Self { nodes, may_idle, current, periodic, asked: None, began: now }
    }

    /// Sets the interval at which periodic watermarks are requested; zero for never.
    pub(crate) fn asked_every(mut self, interval: Duration) -> Self {
        let is_needed = !interval.is_zero() && !self.periodic.is_empty();
        self.asked = is_needed.then(|| (self.began + interval, interval));
        self
    }

    /// Returns whether any operator may become idle.
    pub(crate) fn may_idle(&self) -> bool {
        self.may_idle
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Returns the split whose records the operators see.
    pub(crate) fn current(&self) -> Option<SplitId> {
        self.current.map(SplitId)
    }

    /// Switches to a split. Returns each operator's watermark for it, which the caller passes to the operator.
    pub(crate) fn turn(&mut self, split: SplitId) -> Vec<(NodeId, EventTime)> {
        self.current = Some(split.0);
        self.nodes.iter().map(|(node, watermarks)| (*node, watermarks.of_split(split.0))).collect()
    }

    /// Returns an operator's watermark for a split.
    pub(crate) fn of_split(&self, node: NodeId, split: SplitId) -> EventTime {
        let found = self.nodes.iter().find(|(id, _)| *id == node);
        found.map_or(MIN_EVENT_TIME, |(_, watermarks)| watermarks.of_split(split.0))
    }

    /// Returns the split with the lowest watermark among those that are not idle.
    pub(crate) fn slowest(&self) -> Option<SplitId> {
        let (_, watermarks) = self.nodes.first()?;
        watermarks.slowest().map(SplitId)
    }

    /// Returns an operator's lowest watermark among the reader's own splits that are not idle.
    pub(crate) fn lowest_of_own(&self, node: NodeId) -> Option<EventTime> {
        let (_, watermarks) = self.nodes.iter().find(|(id, _)| *id == node)?;
        watermarks.active().filter(|split| *split != EXPECTED_SPLITS.0).map(|split| watermarks.of_split(split)).min()
    }

    /// Returns each operator's highest watermark among the splits that have ended.
    pub(crate) fn highest_ended(&self) -> Vec<(NodeId, EventTime)> {
        self.nodes.iter().map(|(node, watermarks)| (*node, watermarks.highest_ended())).collect()
    }

    /// Returns the highest watermark of any split, for each of these operators.
    pub(crate) fn highest(&self, nodes: &[NodeId]) -> Vec<(NodeId, EventTime)> {
        let wanted = self.nodes.iter().filter(|(node, _)| nodes.contains(node));
        wanted.map(|(node, watermarks)| (*node, watermarks.highest())).collect()
    }

    /// Raises an operator's watermark for [`EXPECTED_SPLITS`].
    pub(crate) fn release(&mut self, node: NodeId, watermark: EventTime) -> Vec<Input> {
        let Some((_, watermarks)) = self.nodes.iter_mut().find(|(id, _)| *id == node) else { return Vec::new() };
        inputs(node, watermarks.emitted(Some(EXPECTED_SPLITS.0), watermark)).collect()
    }

    /// Adds a split that the reader got.
    pub(crate) fn add(&mut self, split: SplitId) -> Vec<Input> {
        self.each(|watermarks| watermarks.add(split.0))
    }

    /// Removes a split that has ended.
    pub(crate) fn remove(&mut self, split: SplitId, now: Instant) -> Vec<Input> {
        self.current = self.current.filter(|current| *current != split.0);
        let now_ms = self.since_ms(now);
        self.each(|watermarks| watermarks.remove(split.0, now_ms))
    }

    /// Marks the operators as idle if they have no splits. A new split reactivates them.
    pub(crate) fn mark_idle(&mut self) -> Vec<Input> {
        self.each(SplitWatermarks::rest)
    }

    /// Resumes the current split's idle timeout, because reading begins.
    pub(crate) fn read_begins(&mut self, now: Instant) {
        let now_ms = self.since_ms(now);
        if let Some(current) = self.current.filter(|_| self.may_idle) {
            self.nodes.iter_mut().for_each(|(_, watermarks)| watermarks.read_begins(current, now_ms));
        }
    }

    /// Notes that the current split was read, and whether its source is ready.
    pub(crate) fn polled(&mut self, is_ready: bool, now: Instant) {
        let now_ms = self.since_ms(now);
        if let Some(current) = self.current {
            self.nodes.iter_mut().for_each(|(_, watermarks)| watermarks.polled(current, is_ready, now_ms));
        }
    }

    /// Pauses the current split's idle timeout, because reading stops although the split has more records.
    pub(crate) fn read_ends(&mut self, now: Instant) {
        let now_ms = self.since_ms(now);
        if let Some(current) = self.current.filter(|_| self.may_idle) {
            self.nodes.iter_mut().for_each(|(_, watermarks)| watermarks.read_ends(current, now_ms));
        }
    }

    /// Notes that an operator called `emit-watermark`.
    pub(crate) fn note_activity(&mut self, node: NodeId, now: Instant) -> Vec<Input> {
        let current = self.current;
        let now_ms = self.since_ms(now);
        let found = self.nodes.iter_mut().find(|(id, _)| *id == node);
        found
            .map(|(_, watermarks)| inputs(node, watermarks.note_activity(current, now_ms)).collect())
            .unwrap_or_default()
    }

    /// Applies a watermark that an operator emitted while the current split was read.
    pub(crate) fn emitted(&mut self, node: NodeId, watermark: EventTime) -> Vec<Input> {
        let current = self.current;
        match self.nodes.iter_mut().find(|(id, _)| *id == node) {
            Some((_, watermarks)) => inputs(node, watermarks.emitted(current, watermark)).collect(),
            // The operator is not a generator, so `ChainProgress` refuses this watermark.
            None => vec![Input::Emitted { node, watermark }],
        }
    }

    /// Returns when the next operator or split becomes idle.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let next_ms = self.nodes.iter().filter_map(|(_, watermarks)| watermarks.next_deadline_ms()).min();
        Some(self.began + Duration::from_millis(next_ms?))
    }

    /// Returns when [`Self::take_asked`] has operators to ask.
    pub(crate) fn next_asked(&self) -> Option<Instant> {
        self.asked.map(|(at, _)| at)
    }

    /// Returns the operators to ask for a watermark now, and for which split: Flink's `onPeriodicEmit`. Idle splits are
    /// left out: they have no new watermarks.
    pub(crate) fn take_asked(&mut self, now: Instant) -> Vec<(SplitId, NodeId)> {
        let Some((at, interval)) = self.asked.as_mut().filter(|(at, _)| *at <= now) else { return Vec::new() };
        *at = now + *interval;
        let periodic = self.nodes.iter().filter(|(node, _)| self.periodic.contains(node));
        let asked = periodic.flat_map(|(node, watermarks)| watermarks.active().map(|split| (SplitId(split), *node)));
        let mut asked: Vec<_> = asked.filter(|(split, _)| *split != EXPECTED_SPLITS).collect();
        // Sorted, so that each split is switched to only once: a switch costs a call.
        asked.sort_unstable();
        asked
    }

    /// Marks each split as idle if its timeout has passed.
    pub(crate) fn on_time(&mut self, now: Instant) -> Vec<Input> {
        let now_ms = self.since_ms(now);
        self.each(|watermarks| watermarks.on_time(now_ms))
    }

    fn each(&mut self, act: impl Fn(&mut SplitWatermarks) -> SplitProgress) -> Vec<Input> {
        self.nodes.iter_mut().flat_map(|(node, watermarks)| inputs(*node, act(watermarks))).collect()
    }

    fn since_ms(&self, now: Instant) -> u64 {
        u64::try_from(now.saturating_duration_since(self.began).as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use millrace_graph::{GuestCode, NativeConnector, NodeKind};

    fn node(id: u32, source: bool, idle_timeout_ms: Option<u64>) -> (NodeId, StreamNode) {
        let connector = NativeConnector { connector: String::new(), options: String::new() };
        let kind = if source { NodeKind::NativeSource(connector) } else { NodeKind::Operator(GuestCode::default()) };
        let node = StreamNode::new(id.to_string(), kind);
        (NodeId(id), StreamNode { generates_watermarks: !source, idle_timeout_ms, ..node })
    }

    const NONE: Vec<Input> = Vec::new();
    const A: NodeId = NodeId(1);

    #[tokio::test(start_paused = true)]
    async fn who_is_silent_for_long_enough_is_idle_until_the_next_word() {
        let began = Instant::now();
        let ms = Duration::from_millis;
        let mut generators = Generators::new(&[node(1, false, Some(100)), node(2, false, None)], began);
        assert_eq!(generators.next_deadline(), Some(began + ms(100)));
        assert_eq!(generators.note_activity(A, began + ms(50)), NONE);
        assert_eq!(generators.on_time(began + ms(149)), NONE);
        assert_eq!(generators.on_time(began + ms(150)), [Input::NodeIdle { node: A }]);
        assert_eq!((generators.on_time(began + ms(999)), generators.next_deadline()), (NONE, None));
        assert_eq!(generators.note_activity(A, began + ms(999)), [Input::NodeActive { node: A }]);
        assert_eq!(generators.note_activity(NodeId(2), began), NONE);
        assert_eq!(generators.emitted(NodeId(2), 7), [Input::Emitted { node: NodeId(2), watermark: 7 }]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_native_operator_that_is_said_to_generate_watermarks_is_not_idle() {
        let began = Instant::now();
        let ms = Duration::from_millis;
        let (id, source) = node(1, true, Some(100));
        let sink = match source.kind.clone() {
            NodeKind::NativeSource(connector) => NodeKind::NativeSink(connector),
            other => other,
        };
        let mut generators =
            Generators::new(&[(id, StreamNode { kind: sink, generates_watermarks: true, ..source })], began);
        assert!(!generators.may_idle());
        assert_eq!((generators.next_deadline(), generators.on_time(began + ms(999))), (None, NONE));
    }

    #[tokio::test(start_paused = true)]
    async fn what_is_emitted_is_of_the_split_that_is_read() {
        let now = Instant::now();
        let mut generators = Generators::new(&[node(0, true, None), node(1, false, Some(100))], now);
        let slow = SplitId(3);
        let fast = SplitId(9);
        assert_eq!((generators.add(slow), generators.add(fast), generators.current()), (NONE, NONE, None));
        assert_eq!(generators.turn(fast), [(A, MIN_EVENT_TIME)]);
        assert_eq!(generators.emitted(A, 1_000), NONE);
        assert_eq!(generators.turn(slow), [(A, MIN_EVENT_TIME)]);
        assert_eq!(generators.emitted(A, 5), [Input::Emitted { node: A, watermark: 5 }]);
        assert_eq!(generators.turn(fast), [(A, 1_000)]);
        assert_eq!((generators.of_split(A, slow), generators.of_split(NodeId(7), slow)), (5, MIN_EVENT_TIME));
        assert_eq!(generators.remove(slow, now), [Input::Emitted { node: A, watermark: 1_000 }]);
        assert_eq!(generators.current(), Some(fast));
        assert_eq!((generators.remove(fast, now), generators.current()), (NONE, None));
        let end = Input::Emitted { node: A, watermark: EventTime::MAX };
        assert_eq!(generators.emitted(A, EventTime::MAX), [end]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_that_takes_no_input_has_nobody_idle() {
        let began = Instant::now();
        let ms = Duration::from_millis;
        let mut generators = Generators::new(&[node(1, false, Some(100))], began);
        generators.read_begins(began + ms(10));
        generators.read_ends(began + ms(60));
        generators.read_ends(began + ms(500));
        assert_eq!((generators.next_deadline(), generators.on_time(began + ms(999))), (None, NONE));
        generators.read_begins(began + ms(1_000));
        assert_eq!(generators.on_time(began + ms(1_039)), NONE);
        assert_eq!(generators.on_time(began + ms(1_040)), [Input::NodeIdle { node: A }]);
    }

    #[tokio::test(start_paused = true)]
    async fn who_depends_on_the_time_is_asked_for_each_split_that_is_not_idle() {
        let began = Instant::now();
        let ms = Duration::from_millis;
        let periodic = |id| {
            let (id, node) = node(id, false, Some(300));
            (id, StreamNode { periodic_watermarks: true, ..node })
        };
        let nodes = [node(0, true, None), periodic(1), node(2, false, None), periodic(3)];
        assert_eq!(Generators::new(&nodes, began).asked_every(Duration::ZERO).next_asked(), None);
        assert_eq!(Generators::new(&[node(1, false, None)], began).asked_every(ms(200)).next_asked(), None);
        let mut generators = Generators::new(&nodes, began).asked_every(ms(200));
        generators.add(SplitId(7));
        generators.add(SplitId(4));
        assert_eq!(
            (generators.next_asked(), generators.take_asked(began + ms(199))),
            (Some(began + ms(200)), Vec::new())
        );
        let asked = |splits: &[u32]| -> Vec<_> {
            splits.iter().flat_map(|split| [(SplitId(*split), A), (SplitId(*split), NodeId(3))]).collect()
        };
        // This call is late, so the next interval starts now.
        assert_eq!(generators.take_asked(began + ms(250)), asked(&[4, 7]));
        assert_eq!(
            (generators.next_asked(), generators.take_asked(began + ms(251))),
            (Some(began + ms(450)), Vec::new())
        );
        generators.turn(SplitId(4));
        generators.read_begins(began);
        generators.on_time(began + ms(300));
        assert_eq!(generators.take_asked(began + ms(450)), asked(&[7]));
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_time_of_reading_makes_a_split_idle() {
        let began = Instant::now();
        let ms = Duration::from_millis;
        let mut generators = Generators::new(&[node(0, true, None), node(1, false, Some(100))], began);
        generators.add(SplitId(0));
        generators.turn(SplitId(0));
        generators.read_begins(began);
        generators.read_ends(began + ms(40));
        assert_eq!(generators.next_deadline(), None);
        generators.read_begins(began + ms(1_000));
        assert_eq!(generators.next_deadline(), Some(began + ms(1_060)));
        assert_eq!(generators.on_time(began + ms(1_060)), [Input::NodeIdle { node: A }]);
    }
}
