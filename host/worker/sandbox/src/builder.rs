//! Calls `program.build` and `program.splits`.

use bytes::Bytes;
use millrace_graph::StreamGraph;
use millrace_types::{Digest, NodeId};
use wasmtime::component::Instance;

use crate::bindings::exports::millrace::app::program;
use crate::component::CompiledComponent;
use crate::error::{GuestError, GuestErrorKind};
use crate::graph;
use crate::guest::Guest;
use crate::options::BuilderLimits;

/// The input of `build`. It is recorded with the run, so every call gets the same input.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BuildInput<'a> {
    pub args: &'a [String],
    pub parallelism: u32,
}

/// What a builder has produced.
#[derive(Debug, Clone)]
pub struct BuiltJob {
    pub graph: StreamGraph,
    /// For the user who submits the job.
    pub warnings: Vec<String>,
}

/// Returns the builder of an instance.
pub(crate) fn program(
    guest: &mut Guest,
    instance: &Instance,
    component: &CompiledComponent,
) -> Result<program::Guest, GuestError> {
    let Some(indices) = &component.linked().program else {
        let message = "the component has no builder: it exports no `millrace:app/program`".to_owned();
        return Err(guest.reject(GuestErrorKind::Contract, message));
    };
    indices
        .load(&mut guest.store, instance)
        .map_err(|error| guest.reject(GuestErrorKind::Contract, format!("{error:#}")))
}

/// Runs the builder.
pub(crate) async fn build(
    guest: &mut Guest,
    program: &program::Guest,
    input: BuildInput<'_>,
    limits: &BuilderLimits,
) -> Result<StreamGraph, GuestError> {
    let context = program::BuildContext { args: input.args.to_vec(), parallelism: input.parallelism };
    let started = guest.begin("build", None)?;
    let outcome = started.run_boxed(Box::pin(program.call_build(&mut guest.store, &context))).await;
    let built = guest.end(outcome)?;
    graph::from_guest(built, limits).map_err(|message| guest.reject(GuestErrorKind::TooMuch, message))
}

/// Runs the builder, if the component has one, and checks that its graph has the digest that the job was submitted with.
pub(crate) async fn build_again(
    guest: &mut Guest,
    instance: &Instance,
    component: &CompiledComponent,
    input: BuildInput<'_>,
    expected: Option<Digest>,
    limits: &BuilderLimits,
) -> Result<(), GuestError> {
    if !component.info().exports_program {
        return Ok(());
    }
    let program = program(guest, instance, component)?;
    let graph = build(guest, &program, input, limits).await?;
    if expected.is_some_and(|expected| graph.digest() != expected) {
        let message = "the builder returned a different graph in this instance than when the job was submitted";
        return Err(guest.reject(GuestErrorKind::NonDeterministicGraph, message.to_owned()));
    }
    Ok(())
}

/// Asks a component to describe its application.
pub(crate) async fn describe(
    guest: &mut Guest,
    instance: &Instance,
    component: &CompiledComponent,
    args: &[String],
    limits: &BuilderLimits,
) -> Result<String, GuestError> {
    let loaded = component.linked().description.as_ref().map(|indices| indices.load(&mut guest.store, instance));
    let Some(description) = guest.loaded(loaded)? else {
        return Err(
            guest.reject(GuestErrorKind::Contract, "the component does not export the `describe` function".to_owned())
        );
    };
    let started = guest.begin("describe", None)?;
    let outcome = started.run_boxed(Box::pin(description.call_describe(&mut guest.store, args))).await;
    let text = guest.end(outcome)?;
    if text.len() > limits.text_bytes_max {
        let message = format!("the description has {} bytes, limit {}", text.len(), limits.text_bytes_max);
        return Err(guest.reject(GuestErrorKind::TooMuch, message));
    }
    Ok(text)
}

/// Returns the splits of a source in the graph that `build` has returned in this instance.
pub(crate) async fn splits(
    guest: &mut Guest,
    program: &program::Guest,
    node: NodeId,
    parallelism: u32,
    limits: &BuilderLimits,
) -> Result<Vec<Bytes>, GuestError> {
    let started = guest.begin("splits", Some(node))?;
    let outcome = started.run_boxed(Box::pin(program.call_splits(&mut guest.store, node.0, parallelism))).await;
    let splits = guest.end(outcome)?;
    let bytes: usize = splits.iter().map(Vec::len).sum();
    if splits.len() > limits.splits_max || bytes > limits.split_bytes_max {
        let message = format!(
            "{} splits of {bytes} bytes altogether, limit {} splits and {} bytes",
            splits.len(),
            limits.splits_max,
            limits.split_bytes_max
        );
        return Err(guest.reject(GuestErrorKind::TooMuch, message));
    }
    Ok(splits.into_iter().map(Bytes::from).collect())
}
