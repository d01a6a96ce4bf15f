//! The option `execution.runtime-mode`, and which sources of a job end.

use std::str::FromStr;

use millrace_connector_api::SplitOrder;
use millrace_graph::{JobGraph, NodeKind};
use millrace_job_core::Boundedness;

use crate::error::DispatcherError;

pub(crate) const RUNTIME_MODE: &str = "execution.runtime-mode";

/// Whether event time advances while the input is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum RuntimeMode {
    #[default]
    Streaming,
    /// Watermarks wait for the end of the input, so that no record is late.
    Batch,
    /// `Batch` if all sources are known to end.
    Automatic,
}

impl FromStr for RuntimeMode {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim().to_ascii_lowercase().as_str() {
            "streaming" => Ok(Self::Streaming),
            "batch" => Ok(Self::Batch),
            "automatic" => Ok(Self::Automatic),
            _ => Err("write streaming, batch or automatic"),
        }
    }
}

impl RuntimeMode {
    /// Classifies the sources of a job that runs in this mode.
    ///
    /// # Errors
    /// If a batch job has an unbounded source.
    pub(crate) fn boundedness(self, graph: &JobGraph) -> Result<Boundedness, DispatcherError> {
        let mut boundedness = Boundedness::default();
        let mut all_end = true;
        for (_, id, node) in graph.sources() {
            // A guest's source does not declare whether it ends.
            let NodeKind::NativeSource(connector) = &node.kind else {
                all_end = false;
                continue;
            };
            // A source with invalid options fails when its splits are listed.
            let Ok(source) = millrace_connector_registry::source(connector) else { continue };

            if !source.is_endless() {
                // Generated splits all advance at the same rate, so none has to wait for another.
                if connector.connector != "datagen" {
                    boundedness.bounded.insert(id);
                }
                continue;
            }

            if self == Self::Batch {
                return Err(DispatcherError::Invalid(format!(
                    "{RUNTIME_MODE} is batch, but the source \"{}\" is unbounded: give the source an end, or set \
                     {RUNTIME_MODE} to streaming",
                    node.name
                )));
            }
            all_end = false;
            if source.discovery_interval().is_some() && source.order() != SplitOrder::Together {
                boundedness.watched.insert(id);
            }
        }

        boundedness.is_batch = self == Self::Batch || (self == Self::Automatic && all_end);
        Ok(boundedness)
    }
}
