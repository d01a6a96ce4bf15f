//! Runs whole applications on rows in memory.

use std::collections::BTreeMap;
use std::rc::Rc;

use serde::Serialize;

use super::engine::{Bounds, Engine};
use super::stand_ins::StandIns;
use crate::accumulators::Accumulated;
use crate::args::Args;
use crate::batch::BatchWriter;
use crate::environment::Environment;
use crate::error::{Error, Result};
use crate::fields::Fields;
use crate::graph::NodeKind;
use crate::program::Program;

/// The settings and the input for running an application.
pub struct PipelineOptions {
    args: Vec<String>,
    inputs: BTreeMap<String, Vec<Vec<u8>>>,
    stand_ins: StandIns,
    bounds: Bounds,
    rows_per_batch: usize,
    seed: Option<u64>,
}

impl Default for PipelineOptions {
    fn default() -> Self {
        Self::new()
    }
}

impl PipelineOptions {
    /// Creates options without arguments and input, at parallelism 1.
    pub fn new() -> Self {
        let bounds = Bounds::default();
        let inputs = BTreeMap::new();
        let stand_ins = StandIns::default();
        Self { args: Vec::new(), inputs, stand_ins, bounds, rows_per_batch: 100, seed: None }
    }

    /// Sets the arguments of the run.
    #[must_use]
    pub fn args(mut self, args: impl IntoIterator<Item: Into<String>>) -> Self {
        self.args = args.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the default parallelism of operators.
    #[must_use]
    pub fn parallelism(mut self, parallelism: u32) -> Self {
        self.bounds.parallelism = parallelism.max(1);
        self
    }

    /// Sets the number of rows that a source emits at once, and of timers that fire at once. The results
    /// must not depend on it.
    #[must_use]
    pub fn rows_per_batch(mut self, rows: usize) -> Self {
        self.rows_per_batch = rows.max(1);
        self.bounds.timers_per_call = rows.max(1);
        self
    }

    /// Sets the rows of a native source, as bytes.
    #[must_use]
    pub fn input(mut self, source: &str, rows: impl IntoIterator<Item: Into<Vec<u8>>>) -> Self {
        self.inputs.insert(source.to_owned(), rows.into_iter().map(Into::into).collect());
        self
    }

    /// Sets the lines of a native source.
    #[must_use]
    pub fn lines(self, source: &str, lines: impl IntoIterator<Item: Into<String>>) -> Self {
        self.input(source, lines.into_iter().map(|line| line.into().into_bytes()))
    }

    /// Sets the rows of a native CSV source. Each row lists the columns that the application selects, in that order.
    #[must_use]
    pub fn csv<R: IntoIterator<Item: AsRef<str>>>(self, source: &str, rows: impl IntoIterator<Item = R>) -> Self {
        let rows = rows.into_iter().map(|row| {
            let mut bytes = Vec::new();
            Fields::new(row).write(&mut bytes);
            bytes
        });
        self.input(source, rows)
    }

    /// Sets the rows of a native source that reads JSON.
    #[must_use]
    pub fn json<T: Serialize>(self, source: &str, rows: impl IntoIterator<Item = T>) -> Self {
        // Values that cannot be JSON become empty rows, which the application rejects.
        self.input(source, rows.into_iter().map(|row| serde_json::to_vec(&row).unwrap_or_default()))
    }

    /// Replaces a component of another language by a function that returns the output rows for each input row.
    #[must_use]
    pub fn component(mut self, name: &str, rows: impl Fn(&[u8]) -> Vec<Vec<u8>> + 'static) -> Self {
        self.stand_ins.components.insert(name.to_owned(), Rc::new(rows));
        self
    }

    /// Mocks the table of the [`PostgresLookup`](crate::PostgresLookup) named `operator`. The function returns the rows
    /// for each record.
    #[must_use]
    pub fn rows(
        mut self,
        operator: &str,
        rows: impl Fn(&serde_json::Value) -> Vec<serde_json::Value> + 'static,
    ) -> Self {
        let answer = move |record: &[u8]| {
            let input = serde_json::from_slice(record).unwrap_or_default();
            vec![serde_json::json!({ "rows": rows(&input), "input": input }).to_string().into_bytes()]
        };
        self.stand_ins.tables.insert(operator.to_owned(), Rc::new(answer));
        self
    }

    /// Mocks the service of the lookup operator named `operator`. The function returns a status and a body for each
    /// record. Records that are not text are passed as JSON.
    #[must_use]
    pub fn service(mut self, operator: &str, answer: impl Fn(&str) -> (u16, String) + 'static) -> Self {
        self.stand_ins.services.insert(operator.to_owned(), Rc::new(answer));
        self
    }

    /// Flushes and discards instances at random. Also uses random segments, small batches and tiny caches. The same
    /// seed repeats the same run.
    #[must_use]
    pub fn discard_instances(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self.rows_per_batch = 1 + (seed % 7) as usize;
        self.bounds.batch_bytes = 64 + (seed % 5) as u32 * 100;
        self.bounds.state_cache_bytes = (seed % 4) as u32 * 500;
        self
    }

    /// Keeps each chain in one instance, for functions that pass each other objects which cannot be encoded.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_whole_chains(mut self) -> Self {
        self.bounds.divides_chains = false;
        self
    }
}

/// The rows that reached the sinks.
pub struct PipelineOutput {
    sinks: BTreeMap<String, Vec<Vec<u8>>>,
    engine: Engine,
}

impl PipelineOutput {
    /// Returns the value of an accumulator over all subtasks, or `None` if no operator has one of this name.
    pub fn accumulated(&self, name: &str) -> Option<Accumulated> {
        self.engine.accumulated(name)
    }

    /// Returns the rows of a sink, as bytes, in the order of their arrival.
    pub fn rows(&self, sink: &str) -> Result<&[Vec<u8>]> {
        self.sinks.get(sink).map(Vec::as_slice).ok_or_else(|| Error::msg(format_args!("there is no sink '{sink}'")))
    }

    /// Returns the rows of a sink as text.
    pub fn lines(&self, sink: &str) -> Result<Vec<String>> {
        self.rows(sink)?.iter().map(|row| String::from_utf8(row.clone()).map_err(Error::from)).collect()
    }

    /// Returns the rows of a sink as text, sorted, because their order depends on the parallelism.
    pub fn sorted_lines(&self, sink: &str) -> Result<Vec<String>> {
        let mut lines = self.lines(sink)?;
        lines.sort_unstable();
        Ok(lines)
    }
}

/// Runs an application until all its sources have ended.
pub fn run_pipeline(
    builder: impl Fn(&Environment, &Args) -> Result<()> + 'static,
    options: &PipelineOptions,
) -> Result<PipelineOutput> {
    run(engine_of(builder, options)?, options)
}

pub(super) fn engine_of(
    builder: impl Fn(&Environment, &Args) -> Result<()> + 'static,
    options: &PipelineOptions,
) -> Result<Engine> {
    let args = options.args.clone();
    let parallelism = options.bounds.parallelism;
    let build = Rc::new(move || Program::build(&builder, &args, parallelism));
    Engine::new(build, options.bounds.clone(), options.stand_ins.clone(), options.seed)
}

fn run(mut engine: Engine, options: &PipelineOptions) -> Result<PipelineOutput> {
    for name in options.inputs.keys() {
        if engine.find(name, |kind| matches!(kind, NodeKind::NativeSource(_))).is_none() {
            return Err(Error::msg(format_args!("the application has no native source '{name}'")));
        }
    }
    let nodes: Vec<(u32, NodeKind, String)> =
        (0..).zip(&engine.graph.nodes).map(|(id, node)| (id, node.kind.clone(), node.name.clone())).collect();
    for (node, kind, name) in &nodes {
        match kind {
            NodeKind::Source(_) => engine.read_source(*node)?,
            NodeKind::NativeSource(_) => {
                let rows = options.inputs.get(name);
                let rows = rows.ok_or_else(|| Error::msg(format_args!("the source '{name}' has no input")))?;
                feed(&mut engine, *node, rows, options)?;
            }
            NodeKind::Operator(_) | NodeKind::NativeSink(_) | NodeKind::NativeOperator(_) => {}
        }
    }
    for (node, kind, _) in &nodes {
        if matches!(kind, NodeKind::Source(_) | NodeKind::NativeSource(_)) {
            for subtask in 0..engine.parallelism(*node) {
                engine.emit_watermark((*node, subtask), i64::MAX)?;
            }
        }
    }
    engine.run()?;
    let mut sinks = BTreeMap::new();
    for (node, kind, name) in nodes {
        if matches!(kind, NodeKind::NativeSink(_)) {
            let rows = engine.take_sink(node).into_iter().map(|row| row.payload);
            sinks.entry(name).or_insert_with(Vec::new).extend(rows);
        }
    }
    Ok(PipelineOutput { sinks, engine })
}

fn feed(engine: &mut Engine, node: u32, rows: &[Vec<u8>], options: &PipelineOptions) -> Result<()> {
    let subtasks = (0..engine.parallelism(node)).cycle();
    for (subtask, rows) in subtasks.zip(rows.chunks(options.rows_per_batch)) {
        let mut batch = BatchWriter::new(false, false);
        for row in rows {
            batch.row(0, &[], row);
        }
        engine.emit((node, subtask), 0, batch.finish())?;
        engine.run()?;
    }
    Ok(())
}
