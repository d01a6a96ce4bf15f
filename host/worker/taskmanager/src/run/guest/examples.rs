//! Remembers a few records that each operator has accepted.
//!
//! They show how a good record behaves in an experiment (`blame.rs`), and whether new code keeps their keys.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use millrace_types::NodeId;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Row};

use super::call::Call;

/// Maximum number of examples from each place that has some.
pub(super) const EXAMPLES_MAX: usize = 4;

/// Longer rows are not remembered, in bytes.
const ROW_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Example {
    /// `None` if it has none, or if it has that of the failed call.
    pub key: Option<Bytes>,
    pub payload: Bytes,
}

impl Example {
    pub fn of(row: &Row<'_>) -> Self {
        Self { key: row.key.map(Bytes::copy_from_slice), payload: Bytes::copy_from_slice(row.payload) }
    }
}

/// By node and input port, the newest first.
#[derive(Default)]
pub(super) struct Examples(BTreeMap<(NodeId, u32), VecDeque<Example>>);

impl Examples {
    pub fn note(&mut self, node: NodeId, call: &Call) {
        if let Call::Process { port, batch } = call
            && let Some(last) = batch.len().checked_sub(1).map(|at| batch.row(at))
            && last.bytes.len() <= ROW_BYTES_MAX
        {
            let known = self.0.entry((node, *port)).or_default();
            known.truncate(EXAMPLES_MAX - 1);
            known.push_front(Example::of(&last));
        }
    }

    /// Returns those that a call could have had. For timers, they are of the first input.
    pub fn of(&self, node: NodeId, call: &Call) -> impl Iterator<Item = Example> + use<> {
        let port = if let Call::Process { port, .. } = call { *port } else { 0 };
        self.0.get(&(node, port)).cloned().into_iter().flatten()
    }

    /// Returns those with keys, by node and port.
    pub fn keyed(&self) -> impl Iterator<Item = (NodeId, u32, BatchView)> {
        self.0.iter().map(|((node, port), examples)| {
            let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
            examples
                .iter()
                .filter(|it| it.key.is_some())
                .for_each(|it| batch.push(None, it.key.as_deref(), &it.payload));
            (*node, *port, batch.finish_view())
        })
    }
}
