//! A whole application, which a test moves on step by step.

use super::engine::Engine;
use super::pipeline::{self, PipelineOptions};
use super::stored::{self, StoredEntry, StoredTimer};
use crate::batch::{BatchWriter, NO_TIMESTAMP};
use crate::error::{Error, Result};
use crate::graph::NodeKind;
use crate::{Args, Environment};

/// Runs an application on the rows, watermarks and times that a test gives it.
pub struct PipelineHarness(Engine);

impl PipelineHarness {
    /// Opens an application. The inputs of the options are not used.
    pub fn new(
        builder: impl Fn(&Environment, &Args) -> Result<()> + 'static,
        options: &PipelineOptions,
    ) -> Result<Self> {
        pipeline::engine_of(builder, options).map(Self)
    }

    /// Lets a native source emit a row, with a timestamp in milliseconds since 1970 or without one.
    pub fn push(&mut self, source: &str, row: impl AsRef<[u8]>, timestamp_ms: Option<i64>) -> Result<()> {
        let node = self.0.find(source, |kind| matches!(kind, NodeKind::NativeSource(_)));
        let node = node.ok_or_else(|| Error::msg(format_args!("the application has no native source '{source}'")))?;
        let mut batch = BatchWriter::new(timestamp_ms.is_some(), false);
        batch.row(timestamp_ms.unwrap_or(NO_TIMESTAMP), &[], row.as_ref());
        self.0.emit((node, 0), 0, batch.finish())?;
        self.0.run()
    }

    /// Advances the watermark of all sources, and of all operators that generate watermarks. `i64::MAX` ends all input.
    pub fn watermark(&mut self, timestamp_ms: i64) -> Result<()> {
        for (node, described) in (0..).zip(self.0.graph.nodes.clone()) {
            if described.generates_watermarks
                || matches!(described.kind, NodeKind::Source(_) | NodeKind::NativeSource(_))
            {
                for subtask in 0..self.0.parallelism(node) {
                    self.0.emit_watermark((node, subtask), timestamp_ms)?;
                }
                self.0.run()?;
            }
        }
        Ok(())
    }

    /// Sets the wall clock, which begins at 0, and fires the timers that are due.
    pub fn set_processing_time(&mut self, now_ms: i64) -> Result<()> {
        self.0.set_processing_time(now_ms)
    }

    /// Returns the rows that have reached a sink since the last call, as text.
    pub fn take_lines(&mut self, sink: &str) -> Result<Vec<String>> {
        let nodes = (0..).zip(&self.0.graph.nodes);
        let is_meant = |kind: &NodeKind, name: &str| matches!(kind, NodeKind::NativeSink(_)) && name == sink;
        let sinks: Vec<u32> = nodes.filter(|(_, node)| is_meant(&node.kind, &node.name)).map(|(id, _)| id).collect();
        if sinks.is_empty() {
            return Err(Error::msg(format_args!("there is no sink '{sink}'")));
        }
        let rows = sinks.into_iter().flat_map(|node| self.0.take_sink(node));
        rows.map(|row| Ok(String::from_utf8(row.payload)?)).collect()
    }

    /// Returns the entries of all states.
    pub fn state(&mut self) -> Result<Vec<StoredEntry>> {
        stored::entries(&mut self.0)
    }

    /// Returns all timers that are set.
    pub fn timers(&mut self) -> Result<Vec<StoredTimer>> {
        stored::timers(&mut self.0)
    }
}
