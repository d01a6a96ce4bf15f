//! An instance, through which the host's calls reach a segment's operators.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::assembly::{Assembly, Control, NodeRuntime};
use super::current;
use super::port::PortHandle;
use crate::accumulators::InstanceAccumulators;
use crate::batch::BatchReader;
use crate::definition::NodeDef;
use crate::error::{Error, Result};
use crate::graph::StreamGraph;
use crate::host::{Clock, Host};

/// The operators that an instance runs, and its limits.
#[derive(Debug, Clone)]
pub struct OpenContext {
    /// The nodes to run here.
    pub operators: Vec<u32>,
    /// Target size of a batch, in bytes.
    pub batch_bytes: u32,
    /// Maximum size of a row, in bytes.
    pub record_bytes_max: u32,
    /// Approximate maximum size of the state cache, in bytes.
    pub state_cache_bytes: u32,
}

/// A state that an operator uses; its id in the host is its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateDescriptor {
    /// The operator's node.
    pub node: u32,
    /// Unique within the node.
    pub name: String,
    /// Identifies the types of key and value.
    pub fingerprint: String,
    /// The owner of the state.
    pub kind: StateKind,
    /// Whether each value begins with an expiry time, at which the host may drop the value.
    pub expires: bool,
}

/// The owner of a state, which determines how it is restored at another parallelism.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StateKind {
    /// Each key has its own state.
    #[default]
    Keyed,
    /// Each subtask has a list, whose elements are redistributed among the new subtasks.
    List,
    /// Each subtask has a list; each new subtask gets the elements of all.
    Union,
    /// The same in each subtask.
    Broadcast,
}

/// The state of a split after a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollStatus {
    /// More records can be read at once.
    More,
    /// No records are available for now.
    Idle {
        /// Time until the next poll, in milliseconds.
        wait_ms: u32,
    },
    /// The split was read to its end.
    Finished,
}

/// The outcome of a poll.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Polled {
    /// The offset to continue from.
    pub offset: Vec<u8>,
    /// The state of the split.
    pub status: PollStatus,
}

/// The running operators of a segment. After an error the instance cannot be used any more.
pub struct Instance {
    nodes: BTreeMap<u32, NodeRuntime>,
    /// All nodes with state, timers or watermarks of their own.
    controls: Vec<Rc<RefCell<dyn Control>>>,
    ports: Vec<PortHandle>,
    states: Vec<StateDescriptor>,
    accumulators: InstanceAccumulators,
    host: Rc<dyn Host>,
}

impl Instance {
    pub(crate) fn open(
        definitions: Vec<NodeDef>,
        graph: &StreamGraph,
        host: Rc<dyn Host>,
        context: &OpenContext,
    ) -> Result<Self> {
        let assembly = Assembly::run(definitions, &graph.edges, Rc::clone(&host), context)?;
        let controls = assembly.nodes.values().filter_map(|node| node.control.clone()).collect();
        let nodes = assembly.nodes;
        let ports = assembly.ports;
        let states = assembly.states;
        let accumulators = assembly.accumulators;
        // Reports declared accumulators before the first record.
        accumulators.hand_over(&*host);
        current::leave();
        Ok(Self { nodes, controls, ports, states, accumulators, host })
    }

    /// Returns the states of the operators, in the order of their ids.
    pub fn states(&self) -> &[StateDescriptor] {
        &self.states
    }

    fn node(&mut self, node: u32) -> Result<&mut NodeRuntime> {
        self.nodes.get_mut(&node).ok_or_else(|| Error::msg(format_args!("node {node} is not opened in this instance")))
    }

    fn control(&mut self, node: u32) -> Result<Option<Rc<RefCell<dyn Control>>>> {
        Ok(self.node(node)?.control.clone())
    }

    /// Sends all output of the call, and brings the caches back within their limits.
    fn end_call(&mut self) -> Result<()> {
        // Go in topological order, so that no records remain held in a downstream operator.
        for control in &self.controls {
            control.borrow_mut().emit_held()?;
        }
        for port in &self.ports {
            port.borrow_mut().emit();
        }
        for control in &self.controls {
            control.borrow_mut().end_call();
        }
        self.accumulators.hand_over(&*self.host);
        current::leave();
        Ok(())
    }

    /// Processes a batch for a node.
    pub fn process(&mut self, node: u32, port: u32, batch: &[u8]) -> Result<()> {
        let batch = BatchReader::checked(batch)?;
        let input = self.node(node)?.inputs.get_mut(&port);
        let input = input.ok_or_else(|| Error::msg(format_args!("node {node} has no open input port {port}")))?;
        input.process(&batch)?;
        self.end_call()
    }

    /// Reads from a split of a source.
    pub fn poll(&mut self, node: u32, split: &[u8], offset: &[u8], bytes_max: u32) -> Result<Polled> {
        let source = self.node(node)?.source.as_mut();
        let source = source.ok_or_else(|| Error::msg(format_args!("node {node} is not a source")))?;
        let polled = source.poll(split, offset, bytes_max)?;
        self.end_call()?;
        Ok(polled)
    }

    /// Restores the watermark that the node had before this instance was opened.
    pub fn resume(&mut self, node: u32, watermark: i64) -> Result<()> {
        if let Some(control) = self.control(node)? {
            control.borrow_mut().set_watermark(watermark);
        }
        Ok(())
    }

    /// Tells a node which source split its next records come from. `watermark` is that split's current watermark.
    pub fn turn(&mut self, node: u32, split: u32, watermark: i64) -> Result<()> {
        if let Some(control) = self.control(node)? {
            control.borrow_mut().turn(split, watermark);
        }
        Ok(())
    }

    /// Advances the node's watermark.
    pub fn watermark(&mut self, node: u32, timestamp: i64) -> Result<()> {
        if let Some(control) = self.control(node)? {
            control.borrow_mut().watermark(timestamp)?;
            self.end_call()?;
        }
        Ok(())
    }

    /// Fires a node's due timers. `watermark` is the node's watermark, which made the event-time timers due.
    pub fn timers(&mut self, node: u32, clock: Clock, watermark: i64, due: &[u8]) -> Result<()> {
        let due = BatchReader::checked(due)?;
        let control = self.control(node)?;
        let control = control.ok_or_else(|| Error::msg(format_args!("node {node} has no timers")))?;
        control.borrow_mut().set_watermark(watermark);
        control.borrow_mut().timers(clock, &due)?;
        self.end_call()
    }

    /// Prepares a flush. Operators hold no records between two calls, so there is nothing to emit.
    pub fn pre_barrier(&mut self) -> Result<()> {
        self.end_call()
    }

    /// Writes all changed state to the host, after `pre_barrier`. Emits nothing.
    pub fn flush(&mut self) {
        for control in &self.controls {
            control.borrow_mut().flush();
        }
    }
}
