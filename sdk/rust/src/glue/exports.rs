//! The functions that the component exports.

use std::cell::RefCell;
use std::marker::PhantomData;
use std::rc::Rc;

use super::bindings::exports::millrace::app::{operator, program};
use super::convert;
use super::imports::{Imports, report_panics};
use crate::args::Args;
use crate::environment::Environment;
use crate::error::{Error, Result};
use crate::host::{Host, Subtask};
use crate::opened::{Opened, Operator};
use crate::program::Program;
use crate::runtime::OpenContext;
use crate::variables::{Lookup, LookupScope};

/// The application's builder.
pub trait Builder: 'static {
    /// Builds the application.
    fn build(env: &Environment, args: &Args) -> Result<()>;
}

/// The functions that a component exports for a builder.
pub struct Exports<B>(PhantomData<B>);

thread_local! {
    pub(super) static PROGRAM: RefCell<Option<Program>> = const { RefCell::new(None) };
    static INSTANCE: RefCell<Option<Opened>> = const { RefCell::new(None) };
}

/// Runs a call of the opened instance.
pub(super) fn with_instance<T>(call: impl FnOnce(&mut Opened) -> Result<T>) -> Result<T, String> {
    INSTANCE.with_borrow_mut(|instance| match instance {
        Some(instance) => call(instance).map_err(|error| error.to_string()),
        None => Err("no operator was opened in this instance".to_owned()),
    })
}

impl<B: Builder> program::Guest for Exports<B> {
    fn build(context: program::BuildContext) -> Result<program::StreamGraph, String> {
        report_panics();
        let _scope = LookupScope::enter(Lookup::Forbidden);
        let program = Program::build(B::build, &context.args, context.parallelism);
        let program = program.map_err(|error| error.to_string())?;
        let graph = convert::graph(program.graph());
        PROGRAM.set(Some(program));
        Ok(graph)
    }

    fn splits(node: u32, parallelism: u32) -> Result<Vec<Vec<u8>>, String> {
        let _scope = LookupScope::enter(Lookup::Forbidden);
        PROGRAM
            .with_borrow(|program| {
                let program = program.as_ref().ok_or_else(|| Error::msg("build has to be called first"))?;
                program.splits(node, parallelism)
            })
            .map_err(|error: Error| error.to_string())
    }
}

impl<B: Builder> operator::Guest for Exports<B> {
    fn open(context: operator::OpenContext) -> Result<Vec<operator::StateDescriptor>, String> {
        report_panics();
        let Some(program) = PROGRAM.take() else {
            return Err("call build before each call of open".to_owned());
        };
        let operators: Vec<Operator<'_>> = context
            .operators
            .iter()
            .map(|operator| {
                let code = &operator.code;
                // The graph leaves the component and function empty for this component's own nodes.
                let is_own = code.component.is_none() && code.function.is_empty();
                let offered = (!is_own).then_some(code.function.as_str());
                Operator { node: operator.node, offered, watermark: operator.watermark }
            })
            .collect();
        let bounds = OpenContext {
            operators: Vec::new(),
            batch_bytes: context.batch_bytes,
            record_bytes_max: context.record_bytes_max,
            state_cache_bytes: context.state_cache_bytes,
        };
        let operator::OpenContext { subtask: index, parallelism, max_parallelism, .. } = context;
        let configured = context.operators.iter().filter(|operator| !operator.code.config.is_empty());
        let configs = configured.map(|operator| (operator.node, operator.code.config.clone())).collect();
        let option = |prefix: &str| context.args.iter().rev().find_map(|arg| arg.strip_prefix(prefix)?.parse().ok());
        let host: Rc<dyn Host> = Rc::new(Imports {
            subtask: Subtask { index, parallelism, max_parallelism },
            configs,
            future_ms_max: option("millrace.future-ms-max="),
            restored_watermark_max: option("millrace.restored-watermark-max="),
        });
        let instance = Opened::open(program, &host, &operators, bounds).map_err(|error| error.to_string())?;
        let states = instance.states().iter().map(convert::descriptor).collect();
        INSTANCE.set(Some(instance));
        Ok(states)
    }

    fn process(node: u32, port: u32, batch: Vec<u8>) -> Result<(), String> {
        with_instance(|instance| instance.process(node, port, &batch))
    }

    fn poll(node: u32, split: Vec<u8>, offset: Vec<u8>, max_bytes: u32) -> Result<operator::Polled, String> {
        with_instance(|instance| instance.poll(node, &split, &offset, max_bytes).map(convert::polled))
    }

    fn turn(node: u32, split: u32, watermark: i64) -> Result<(), String> {
        with_instance(|instance| instance.turn(node, split, watermark))
    }

    fn watermark(node: u32, timestamp: i64) -> Result<(), String> {
        with_instance(|instance| instance.watermark(node, timestamp))
    }

    fn timers(node: u32, clock: operator::Clock, watermark: i64, due: Vec<u8>) -> Result<(), String> {
        with_instance(|instance| instance.timers(node, convert::clock_of_call(clock), watermark, &due))
    }

    fn pre_barrier() -> Result<(), String> {
        with_instance(Opened::pre_barrier)
    }

    fn flush() -> Result<(), String> {
        with_instance(|instance| {
            instance.flush();
            Ok(())
        })
    }

    fn finish(node: u32) -> Result<(), String> {
        with_instance(|instance| instance.finish(node))
    }
}
