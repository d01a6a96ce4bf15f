//! Operators that work on the contract's batches and state calls themselves. They serve runtimes such as SQL, whose types,
//! uids and fingerprints are known only at run time.
//!
//! Raw operators are never fused: a forward edge between two of them must not have the format `Internal`.

use std::cell::RefCell;
use std::rc::Rc;

use crate::batch::BatchReader;
use crate::definition::NodeDef;
use crate::environment::Environment;
use crate::error::Result;
use crate::format::Raw;
use crate::graph::{Edge, Format, Node};
use crate::host::{Clock, Host};
use crate::runtime::assembly::{Assembly, Control, OperatorFactory};
use crate::runtime::care::{Care, care};
use crate::runtime::current::Label;
use crate::runtime::input::{BatchInput, plain_input};
use crate::runtime::{OpenContext, StateDescriptor};
use crate::stream::Stream;

/// The calls of the interface `operator` for one node. Each call emits all its output before it returns.
pub trait RawOperator {
    /// Processes a batch of an input port.
    fn process(&mut self, port: u32, batch: &BatchReader<'_>) -> Result<()>;
    /// Fires due timers.
    fn timers(&mut self, clock: Clock, due: &BatchReader<'_>) -> Result<()>;
    /// Advances the watermark, after its timers have fired.
    fn watermark(&mut self, timestamp: i64) -> Result<()>;
    /// Sets the watermark without any further effect: in a new instance, and before timers.
    fn set_watermark(&mut self, timestamp: i64);
    /// Announces the split that the next records come from, if the operator generates watermarks in a source's task.
    fn turn(&mut self, _split: u32) {}
    /// Prepares a flush.
    fn pre_barrier(&mut self) -> Result<()> {
        Ok(())
    }
    /// Writes changed state to the host.
    fn flush(&mut self);
}

/// What a raw operator is opened with.
pub struct RawContext<'a> {
    /// The host.
    pub host: Rc<dyn Host>,
    /// The operator's node.
    pub node: u32,
    /// The limits of the instance.
    pub limits: &'a OpenContext,
    /// The states of the instance, to which the operator adds its own. A state's id is its position.
    pub states: &'a mut Vec<StateDescriptor>,
}

/// Opens a raw operator.
pub type RawFactory = Box<dyn FnOnce(RawContext<'_>) -> Result<Box<dyn RawOperator>>>;

/// Adds a node after those that it reads, and returns its id. Only nodes of this component have a factory.
pub fn add_node(env: &Environment, node: Node, factory: Option<RawFactory>) -> u32 {
    let operator =
        factory.map(|factory| Box::new(|assembly: &mut Assembly<'_>| open(factory, assembly)) as OperatorFactory);
    env.definition.borrow_mut().add_node(NodeDef {
        uid: Some(node.uid),
        parallelism: node.parallelism,
        max_parallelism: node.max_parallelism,
        slot_sharing_group: node.slot_sharing_group,
        chaining: node.chaining,
        generates_watermarks: node.generates_watermarks,
        periodic_watermarks: node.periodic_watermarks,
        idle_timeout_ms: node.idle_timeout_ms,
        alignment: node.alignment,
        operator,
        ..NodeDef::new(node.kind, "raw", &node.name)
    })
}

/// Adds an edge.
pub fn add_edge(env: &Environment, edge: Edge) {
    let from = (edge.source, edge.source_port);
    let to = (edge.target, edge.target_port);
    env.definition.borrow_mut().add_edge(from, to, Some(edge.partitioning), edge.format);
}

/// Adds a raw operator between two streams of text.
pub fn operator(input: &Stream<String>, name: &str, factory: RawFactory) -> Stream<String> {
    let node = NodeDef::operator("raw", name, Box::new(|assembly| open(factory, assembly)));
    let node = input.definition.borrow_mut().add_node(node);

    input.feed_outside::<Raw>(node);
    Stream::of_outside(&input.definition, node, Format::Raw, plain_input::<String, Raw>)
}

/// Returns the number of nodes so far, which is the id of the next one.
pub fn node_count(env: &Environment) -> u32 {
    env.definition.borrow().nodes.len() as u32
}

/// Gives nodes the ids that they have in a larger graph. Each pair is an old and a new id. The builder must return next.
pub fn renumber(env: &Environment, ids: &[(u32, u32)]) {
    env.definition.borrow_mut().renumber(ids);
}

/// Sets the application's description, if the host has asked for that instead of a graph. Returns whether it has.
pub fn describe(env: &Environment, description: impl FnOnce() -> String) -> bool {
    let wants_description = env.definition.borrow().wants_description;
    env.definition.borrow_mut().description = wants_description.then(description);
    wants_description
}

/// Returns the bytes that the instance has allocated, or 0 without the SDK's allocator.
pub fn allocated_bytes() -> usize {
    crate::heap::live_bytes()
}

/// Returns the bytes that caches may take whose size is known exactly, or 0 if only `state_cache_bytes` holds.
pub fn cache_limit_bytes() -> usize {
    crate::heap::CACHE_LIMIT_BYTES.get()
}

/// Returns whether the host may skip a record on which a call fails. A record then must not stand for several.
pub fn may_skip_records() -> bool {
    care() != Care::None
}

/// Appends bytes. In Wasm, this is faster than `extend_from_slice` if they are few.
#[inline(always)]
pub fn append(out: &mut Vec<u8>, bytes: &[u8]) {
    crate::batch::append(out, bytes);
}

/// Like `copy_from_slice`, but faster for short slices.
#[inline]
pub fn overwrite(out: &mut [u8], bytes: &[u8]) {
    crate::batch::overwrite(out, bytes);
}

fn open(factory: RawFactory, assembly: &mut Assembly<'_>) -> Result<()> {
    let label = assembly.label();
    let context =
        RawContext { host: assembly.host(), node: label.node, limits: assembly.context, states: &mut assembly.states };
    let operator = factory(context).map_err(|error| label.error(error))?;
    let labelled = Rc::new(RefCell::new(Labelled { operator, label }));
    assembly.accept_all(|port| Box::new(Input { port, target: Rc::clone(&labelled) }));
    assembly.control(labelled);
    Ok(())
}

struct Labelled {
    operator: Box<dyn RawOperator>,
    label: Label,
}

impl Labelled {
    fn call(&mut self, call: impl FnOnce(&mut dyn RawOperator) -> Result<()>) -> Result<()> {
        self.label.enter();
        call(&mut *self.operator).map_err(|error| self.label.error(error))
    }
}

impl Control for Labelled {
    fn timers(&mut self, clock: Clock, due: &BatchReader<'_>) -> Result<()> {
        self.call(|operator| operator.timers(clock, due))
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.call(|operator| operator.watermark(timestamp))
    }

    fn set_watermark(&mut self, watermark: i64) {
        self.operator.set_watermark(watermark);
    }

    fn turn(&mut self, split: u32, _: i64) {
        self.operator.turn(split);
    }

    fn end_call(&mut self) {}

    fn pre_barrier(&mut self) -> Result<()> {
        self.call(|operator| operator.pre_barrier())
    }

    fn flush(&mut self) {
        self.operator.flush();
    }
}

struct Input {
    port: u32,
    target: Rc<RefCell<Labelled>>,
}

impl BatchInput for Input {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        self.target.borrow_mut().call(|operator| operator.process(self.port, batch))
    }
}
