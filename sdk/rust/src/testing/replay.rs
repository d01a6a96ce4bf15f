//! Makes a captured call again.

use std::path::Path;
use std::rc::Rc;

use super::replay_host::{ReplayHost, Replayed};
use crate::args::Args;
use crate::environment::Environment;
use crate::error::{Error, Result};
use crate::host::{Clock, Host};
use crate::opened::{Opened, Operator};
use crate::program::Program;
use crate::runtime::OpenContext;
use crate::variables::{Lookup, LookupScope};
use millrace_inspect::{Capture, CapturedCall};

/// The sizes that a cluster uses.
const CONTEXT: OpenContext = OpenContext {
    operators: Vec::new(),
    batch_bytes: 64 << 10,
    record_bytes_max: 16 << 20,
    state_cache_bytes: 32 << 20,
};

/// Gives an application the record in a file of `millrace capture`, with the state that its operator had. It fails or
/// panics as the job did, until the code is repaired. A test has no deadline and no limit on memory.
///
/// ```no_run
/// # use millrace::prelude::*;
/// # fn build(_: &Environment, _: &Args) -> Result<()> { Ok(()) }
/// let replayed = millrace::testing::replay(build, "tests/refund.capture").unwrap();
/// assert_eq!(replayed.output, ["ada,0"]);
/// ```
pub fn replay(builder: impl FnOnce(&Environment, &Args) -> Result<()>, file: impl AsRef<Path>) -> Result<Replayed> {
    let read = std::fs::read(&file).map_err(Error::from).and_then(|bytes| Ok(Capture::read(&bytes)?.0));
    let mut capture = read.map_err(|error| error.context(format_args!("cannot read {}", file.as_ref().display())))?;
    let program = Program::build(builder, &capture.args, capture.default_parallelism)?;
    let graph = program.graph().clone();
    capture.locate(&graph.nodes.iter().map(|node| (&*node.uid, &*node.name)).collect::<Vec<_>>())?;
    let operators = capture.operators.iter().map(|operator| Operator {
        node: operator.node,
        offered: operator.is_offered().then_some(&operator.function),
        watermark: operator.watermark,
    });
    let operators: Vec<_> = operators.collect();
    let _scope = LookupScope::enter(Lookup::Captured(capture.variables.clone()));
    let host = Rc::new(ReplayHost::new(capture.clone()));
    let mut opened = Opened::open(program, &(Rc::clone(&host) as Rc<dyn Host>), &operators, CONTEXT)?;
    host.restore(opened.states())?;
    let node = operators[0].node;
    match &capture.call {
        CapturedCall::Process { port, batch } => opened.process(node, *port, &batch.0)?,
        CapturedCall::Timers { is_event_time, watermark, due } => {
            let clock = if *is_event_time { Clock::EventTime } else { Clock::ProcessingTime };
            opened.timers(node, clock, *watermark, &due.0)?;
        }
    }
    opened.pre_barrier()?;
    opened.flush();
    let edge = |node, port| graph.edges.iter().find(|edge| edge.source == node && edge.source_port == port);
    host.outcome(|node, port| edge(node, port).map(|edge| edge.format))
}
