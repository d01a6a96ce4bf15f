//! The topology of a chain: which operator follows which.

use millrace_graph::{JobVertex, NodeKind};
use millrace_types::{EventTime, MAX_EVENT_TIME, MIN_EVENT_TIME, NodeId};

/// One input of an operator: a gate, another operator of the chain, or a source's splits.
#[derive(Debug, Clone)]
pub(crate) struct InputSlot {
    pub(crate) watermark: EventTime,
    pub(crate) idle: bool,
    pub(crate) ended: bool,
}

impl InputSlot {
    fn new() -> Self {
        Self { watermark: MIN_EVENT_TIME, idle: false, ended: false }
    }
}

/// The destination of an input: the operator's position in the chain, and its input slot.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target {
    pub(crate) operator: usize,
    pub(crate) slot: usize,
}

/// One operator of the chain and its progress.
#[derive(Debug, Clone)]
pub(crate) struct Operator {
    pub(crate) id: NodeId,
    pub(crate) uid: String,
    /// Guests have timers and receive watermarks. Of the native operators, only asynchronous ones receive watermarks.
    pub(crate) guest: bool,
    /// The operator emits rows and watermarks with a delay. The runner reports when they are emitted.
    pub(crate) asynchronous: bool,
    /// It has pending rows or watermarks.
    pub(crate) pending: bool,
    pub(crate) source: bool,
    pub(crate) generates_watermarks: bool,
    /// Whether the operator has outputs outside the chain.
    pub(crate) feeds_outputs: bool,
    pub(crate) inputs: Vec<InputSlot>,
    pub(crate) targets: Vec<Target>,
    /// The combined watermark of its inputs. It never decreases.
    pub(crate) reached: EventTime,
    /// The operator generates watermarks and has declared itself idle.
    pub(crate) generates_none: bool,
    /// Downstream operators were told that it is idle.
    pub(crate) known_idle: bool,
    /// Its timers up to this watermark were fired.
    pub(crate) fired: EventTime,
    /// The last watermark delivered to the operator.
    pub(crate) delivered: EventTime,
    /// The highest watermark that it emitted itself.
    pub(crate) emitted: EventTime,
    /// The highest watermark that it may forward before it finishes. Below the maximum only for a held generator.
    pub(crate) allowed: EventTime,
    /// The last watermark forwarded to downstream operators.
    pub(crate) output: EventTime,
    pub(crate) finished: bool,
}

impl Operator {
    /// Returns the combined watermark of the inputs, or `MAX_EVENT_TIME` if there are no inputs.
    pub(crate) fn input_watermark(&self) -> EventTime {
        if self.inputs.is_empty() { MAX_EVENT_TIME } else { self.reached }
    }

    /// Updates the combined watermark: the minimum of the active inputs. Flink's `CombinedWatermarkStatus`.
    pub(crate) fn combine(&mut self) {
        let open = self.inputs.iter().filter(|slot| !slot.ended);
        let least = if self.input_ended() {
            Some(MAX_EVENT_TIME)
        } else if self.inputs_idle() {
            // An empty input may be the last one to become idle, and would then hold the others back for good.
            // Only the end of all inputs gives the final watermark.
            let is_ordinary = |watermark: &EventTime| MIN_EVENT_TIME < *watermark && *watermark < MAX_EVENT_TIME;
            open.map(|slot| slot.watermark).filter(is_ordinary).min()
        } else {
            open.filter(|slot| !slot.idle).map(|slot| slot.watermark).min()
        };
        self.reached = self.reached.max(least.unwrap_or(self.reached));
    }

    /// Returns whether the operator forwards its own watermarks instead of its input watermarks.
    pub(crate) fn emits_watermarks(&self) -> bool {
        self.generates_watermarks || self.asynchronous
    }

    /// Returns whether the operator is idle. Downstream operators do not wait for an idle operator.
    pub(crate) fn is_idle(&self) -> bool {
        if !self.generates_watermarks {
            return !self.finished && self.inputs_idle();
        }

        // A held generator waits for unread splits, however long they take.
        let is_waiting = self.allowed < MAX_EVENT_TIME && (!self.inputs_idle() || self.emitted > self.allowed);
        !self.finished && self.generates_none && !is_waiting
    }

    pub(crate) fn inputs_idle(&self) -> bool {
        !self.input_ended() && self.inputs.iter().all(|slot| slot.idle || slot.ended)
    }

    /// Returns whether a held generator has a watermark that no unread split can contradict.
    pub(crate) fn can_release(&self) -> bool {
        self.emitted > self.allowed && self.inputs_idle()
    }

    pub(crate) fn input_ended(&self) -> bool {
        self.inputs.iter().all(|slot| slot.ended)
    }

    fn add_input(&mut self) -> usize {
        self.inputs.push(InputSlot::new());
        self.inputs.len() - 1
    }
}

/// Returns the operators of a vertex in their order, connected by its edges.
pub(crate) fn operators(vertex: &JobVertex, outputs: &[NodeId]) -> Vec<Operator> {
    let mut operators: Vec<Operator> = vertex
        .nodes
        .iter()
        .map(|(id, node)| Operator {
            id: *id,
            uid: node.uid.clone(),
            guest: node.kind.guest_code().is_some(),
            asynchronous: matches!(node.kind, NodeKind::NativeOperator(_)),
            pending: false,
            source: node.kind.is_source(),
            generates_watermarks: node.generates_watermarks && node.kind.guest_code().is_some(),
            feeds_outputs: outputs.contains(id),
            inputs: if node.kind.is_source() { vec![InputSlot::new()] } else { Vec::new() },
            targets: Vec::new(),
            reached: MIN_EVENT_TIME,
            generates_none: false,
            known_idle: false,
            fired: MIN_EVENT_TIME,
            delivered: MIN_EVENT_TIME,
            emitted: MIN_EVENT_TIME,
            allowed: MAX_EVENT_TIME,
            output: MIN_EVENT_TIME,
            finished: false,
        })
        .collect();
    for edge in &vertex.chained_edges {
        let (Some(from), Some(to)) = (position(&operators, edge.source), position(&operators, edge.target)) else {
            debug_assert!(false, "a chained edge joins operators of the chain");
            continue;
        };
        debug_assert!(from < to, "the operators of a chain are in topological order");
        let slot = operators[to].add_input();
        operators[from].targets.push(Target { operator: to, slot });
    }
    operators
}

/// Adds a gate as an input of an operator.
pub(crate) fn add_gate(operators: &mut [Operator], node: NodeId) -> Option<Target> {
    let operator = position(operators, node)?;
    Some(Target { operator, slot: operators[operator].add_input() })
}

pub(crate) fn position(operators: &[Operator], node: NodeId) -> Option<usize> {
    operators.iter().position(|operator| operator.id == node)
}
