//! Propagates watermarks and the end of input through a chain.
//!
//! [`ChainProgress`] takes events ([`Input`]) and returns one [`Command`] at a time. It cannot plan ahead, because a
//! command may make a guest emit a watermark. It serves operators in topological order. So the rows that a watermark
//! triggers reach downstream operators before that watermark.
//!
//! Each operator handles a new watermark in three steps: its timers fire and see the watermark, it receives the
//! watermark, and the watermark is forwarded. The final watermark, [`MAX_EVENT_TIME`], is forwarded only after the
//! operator has finished, since the operator may emit rows until then. Flink forwards it earlier, which makes such rows
//! late.
//!
//! Idleness propagates with the watermarks, like Flink's `WatermarkStatus`: an operator is idle while all its open
//! inputs are idle. A watermark generator instead declares its own idleness. Idle inputs hold no watermark back. The
//! watermark that an input reached before it became idle still counts. While all open inputs are idle, the watermark is
//! at least the minimum of those that have had one.
//!
//! An asynchronous operator waits for external results. It receives watermarks like a guest, but forwards a watermark
//! only after the runner reports that all earlier rows were emitted. So it forwards the last watermark when no row is
//! left. Until then the operator is neither finished nor idle.

use millrace_graph::JobVertex;
use millrace_types::{EventTime, MAX_EVENT_TIME, MIN_EVENT_TIME, NodeId};

use crate::error::ProgressError;
use crate::topology::{self, Operator, Target};

/// An event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// The watermark of a gate has advanced.
    GateWatermark {
        /// The gate's position among those of the task.
        gate: usize,
        watermark: EventTime,
    },
    /// All channels of a gate have ended.
    GateEnded {
        /// The gate's position among those of the task.
        gate: usize,
    },
    /// All channels of a gate that have not ended are idle.
    GateIdle {
        /// The gate's position among those of the task.
        gate: usize,
    },
    /// A channel of a gate is active again.
    GateActive {
        /// The gate's position among those of the task.
        gate: usize,
    },
    /// An operator that generates watermarks had no records for its idle timeout.
    NodeIdle { node: NodeId },
    /// An operator that generates watermarks has records again. Emitting a watermark implies this.
    NodeActive { node: NodeId },
    /// All known splits of a watched source are read, or new ones were found.
    SourceStatus { node: NodeId, idle: bool },
    /// No input is queued, so held generators with idle inputs may forward their watermarks.
    Release,
    /// The job is drained, and the inputs are about to end one by one. The watermarks in between would make the unread
    /// records of the slower inputs late in a resumed job. So operators get only the final watermark from now on, and
    /// other tasks get none: the savepoint's barrier ends all their inputs.
    Drain,
    /// A source has read its last split.
    SourceFinished { node: NodeId },
    /// A guest called `emit-watermark`, or an asynchronous operator emitted all rows before a watermark that it
    /// received. A watermark that does not exceed the last one has no effect.
    Emitted { node: NodeId, watermark: EventTime },
    /// Reports whether an asynchronous operator has pending rows or watermarks.
    Pending {
        node: NodeId,
        /// `false` once the operator has emitted all of them.
        pending: bool,
    },
}

/// A command for the runner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    /// Fire the operator's event-time timers up to and including `upto`, including those that are set meanwhile.
    FireTimers {
        /// A guest operator.
        node: NodeId,
        /// The new watermark.
        upto: EventTime,
    },
    /// Call the operator's `watermark`. For an asynchronous operator, queue the watermark after the pending rows.
    DeliverWatermark {
        /// A guest operator or an asynchronous operator.
        node: NodeId,
        watermark: EventTime,
    },
    /// Call the operator's `finish` and fire the event-time timers that it sets, or close the native operator. None of
    /// its timers fires afterwards.
    Finish { node: NodeId },
    /// Send the watermark on all output channels of the operator, after the rows emitted so far.
    ForwardWatermark {
        /// An operator with outputs outside the chain.
        node: NodeId,
        watermark: EventTime,
    },
    /// Send the idle status on all output channels of the operator, after the rows emitted so far.
    ForwardStatus {
        /// An operator with outputs outside the chain.
        node: NodeId,
        /// Whether the operator is idle from now on.
        idle: bool,
    },
    /// End all channels of all outputs: the task is done. This is the last command.
    EndOutputs,
}

/// The progress of one subtask's chain.
#[derive(Debug)]
pub struct ChainProgress {
    operators: Vec<Operator>,
    gates: Vec<Target>,
    /// Index of the first operator that may need a command.
    first_changed: usize,
    outputs_ended: bool,
    is_draining: bool,
}

impl ChainProgress {
    /// Creates the progress of a chain. `gates` lists the target operator of each gate, in the task's order. `outputs`
    /// lists the operators with outputs outside the chain.
    pub fn new(vertex: &JobVertex, gates: &[NodeId], outputs: &[NodeId]) -> Result<Self, ProgressError> {
        let mut operators = topology::operators(vertex, outputs);
        let gates = gates
            .iter()
            .map(|&node| topology::add_gate(&mut operators, node).ok_or(ProgressError::UnknownNode { node }))
            .collect::<Result<_, _>>()?;
        Ok(Self { operators, gates, first_changed: 0, outputs_ended: false, is_draining: false })
    }

    /// Holds back the watermarks of these generators until an [`Input::Release`], or until they finish.
    #[must_use]
    pub fn holding(mut self, generators: &[NodeId]) -> Self {
        for operator in &mut self.operators {
            if operator.generates_watermarks && generators.contains(&operator.id) {
                operator.allowed = MIN_EVENT_TIME;
            }
        }
        self
    }

    /// Returns whether an [`Input::Release`] would have an effect.
    pub fn can_release(&self) -> bool {
        self.operators.iter().any(Operator::can_release)
    }

    /// Applies an event. [`Self::next_command`] returns the resulting commands.
    pub fn apply(&mut self, input: Input) -> Result<(), ProgressError> {
        match input {
            Input::GateWatermark { gate, watermark } => self.raise(self.gate(gate)?, watermark, false),
            Input::GateEnded { gate } => self.raise(self.gate(gate)?, MAX_EVENT_TIME, true),
            Input::GateIdle { gate } => self.set_idle(self.gate(gate)?, true),
            Input::GateActive { gate } => self.set_idle(self.gate(gate)?, false),
            Input::NodeIdle { node } => self.set_generates_none(node, true)?,
            Input::NodeActive { node } => self.set_generates_none(node, false)?,
            Input::SourceStatus { node, idle } => {
                self.set_idle(Target { operator: self.position(node)?, slot: 0 }, idle)
            }
            Input::Release => {
                for operator in self.operators.iter_mut().filter(|operator| operator.can_release()) {
                    operator.allowed = operator.emitted;
                }
                self.mark_changed(0);
            }
            Input::Drain => self.is_draining = true,
            Input::SourceFinished { node } => {
                let operator = self.position(node)?;
                if !self.operators[operator].source {
                    return Err(ProgressError::NotASource { uid: self.operators[operator].uid.clone() });
                }
                self.raise(Target { operator, slot: 0 }, MAX_EVENT_TIME, true);
            }
            Input::Pending { node, pending } => {
                let at = self.position(node)?;
                self.operators[at].pending = pending;
                self.mark_changed(at);
            }
            Input::Emitted { node, watermark } => {
                let at = self.emitter(node, Operator::emits_watermarks)?;
                let operator = &mut self.operators[at];
                if watermark > operator.emitted {
                    (operator.emitted, operator.generates_none) = (watermark, false);
                    self.mark_changed(at);
                }
            }
        }
        Ok(())
    }

    /// Returns the next command; `None` if there is nothing to do until another event.
    ///
    /// Call this only after the previous command is complete. Downstream operators in the chain must have processed its
    /// output, and the emitted watermarks must have been [applied](Self::apply).
    pub fn next_command(&mut self) -> Option<Command> {
        while let Some(operator) = self.operators.get_mut(self.first_changed) {
            if let Some(idle) = operator.pass_status() {
                let node = operator.id;
                let feeds_outputs = operator.feeds_outputs;
                for at in 0..operator.targets.len() {
                    let target = self.operators[self.first_changed].targets[at];
                    self.set_idle(target, idle);
                }
                if feeds_outputs && !(idle && self.is_draining) {
                    return Some(Command::ForwardStatus { node, idle });
                }
                continue;
            }
            if let Some(command) = operator.serve(self.is_draining) {
                return Some(command);
            }
            let Some(watermark) = operator.pass() else {
                self.first_changed += 1;
                continue;
            };
            let node = operator.id;
            let feeds_outputs = operator.feeds_outputs;
            let finished = operator.finished;
            for at in 0..operator.targets.len() {
                let target = self.operators[self.first_changed].targets[at];
                self.raise(target, watermark, finished);
            }
            if feeds_outputs && !self.is_draining {
                return Some(Command::ForwardWatermark { node, watermark });
            }
        }
        let done = self.operators.iter().all(|operator| operator.finished);
        if done && !std::mem::replace(&mut self.outputs_ended, true) {
            return Some(Command::EndOutputs);
        }
        None
    }

    /// Returns the last watermark that an operator received, like Flink's `currentInputWatermark`.
    pub fn input_watermark(&self, node: NodeId) -> Option<EventTime> {
        topology::position(&self.operators, node).map(|at| self.operators[at].delivered)
    }

    /// Returns the last watermark that an operator forwarded.
    pub fn output_watermark(&self, node: NodeId) -> Option<EventTime> {
        topology::position(&self.operators, node).map(|at| self.operators[at].output)
    }

    fn gate(&self, gate: usize) -> Result<Target, ProgressError> {
        self.gates.get(gate).copied().ok_or(ProgressError::UnknownGate { gate, count: self.gates.len() })
    }

    fn position(&self, node: NodeId) -> Result<usize, ProgressError> {
        topology::position(&self.operators, node).ok_or(ProgressError::UnknownNode { node })
    }

    fn raise(&mut self, target: Target, watermark: EventTime, ended: bool) {
        let slot = &mut self.operators[target.operator].inputs[target.slot];
        slot.watermark = slot.watermark.max(watermark);
        slot.ended |= ended;
        self.operators[target.operator].combine();
        self.mark_changed(target.operator);
    }

    fn set_idle(&mut self, target: Target, idle: bool) {
        self.operators[target.operator].inputs[target.slot].idle = idle;
        self.operators[target.operator].combine();
        self.mark_changed(target.operator);
    }

    fn set_generates_none(&mut self, node: NodeId, none: bool) -> Result<(), ProgressError> {
        let at = self.emitter(node, |operator| operator.generates_watermarks)?;
        self.operators[at].generates_none = none;
        self.mark_changed(at);
        Ok(())
    }

    /// Returns the position of an operator. Fails unless the predicate `is` allows the operator to emit watermarks.
    fn emitter(&self, node: NodeId, is: impl Fn(&Operator) -> bool) -> Result<usize, ProgressError> {
        let at = self.position(node)?;
        match &self.operators[at] {
            operator if is(operator) => Ok(at),
            operator => Err(ProgressError::NotGenerating { uid: operator.uid.clone() }),
        }
    }

    fn mark_changed(&mut self, operator: usize) {
        self.first_changed = self.first_changed.min(operator);
    }
}

impl Operator {
    /// Returns the next command that the operator must execute before its watermark may be forwarded.
    fn serve(&mut self, is_draining: bool) -> Option<Command> {
        let node = self.id;
        let watermark = self.input_watermark();
        if watermark > self.fired && (watermark == MAX_EVENT_TIME || !is_draining) {
            self.fired = watermark;
            if self.guest {
                return Some(Command::FireTimers { node, upto: watermark });
            }
        }
        // Another watermark may have arrived while the timers fired. One delivery covers both watermarks.
        if self.fired > self.delivered {
            self.delivered = self.fired;
            self.pending |= self.asynchronous;
            if self.guest || self.asynchronous {
                return Some(Command::DeliverWatermark { node, watermark: self.delivered });
            }
        }
        let drained = !self.asynchronous || self.emitted == MAX_EVENT_TIME;
        if !self.finished && drained && self.delivered == MAX_EVENT_TIME && self.input_ended() {
            self.finished = true;
            return Some(Command::Finish { node });
        }
        None
    }

    /// Returns the new idle status if it must be forwarded now. "Active" precedes the output that a watermark causes;
    /// "idle" follows that output.
    fn pass_status(&mut self) -> Option<bool> {
        let idle = self.is_idle();
        let has_more = self.pending || self.input_watermark() > self.delivered || self.has_watermark_to_pass();
        let passes = idle != self.known_idle && !(idle && has_more);
        passes.then(|| {
            self.known_idle = idle;
            idle
        })
    }

    fn watermark_to_pass(&self) -> EventTime {
        match self {
            _ if self.finished => MAX_EVENT_TIME,
            _ if self.emits_watermarks() => self.emitted.min(self.allowed),
            _ => self.delivered,
        }
    }

    fn has_watermark_to_pass(&self) -> bool {
        let watermark = self.watermark_to_pass();
        watermark > self.output && (watermark < MAX_EVENT_TIME || self.finished)
    }

    /// Returns the watermark to forward now, if it is a new one.
    fn pass(&mut self) -> Option<EventTime> {
        let watermark = self.watermark_to_pass();
        self.has_watermark_to_pass().then(|| {
            self.output = watermark;
            watermark
        })
    }
}
