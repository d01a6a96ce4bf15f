//! Passes the rows of a native source to the operators that are chained to it, and tells the source which of them the
//! application cannot decode.
//!
//! Invariant: the source has dealt with the rejected rows before its read returns, and so before the next snapshot.

use std::collections::BTreeMap;

use millrace_types::NodeId;

use super::Chain;
use crate::metrics::rows_in;
use crate::run::segment::Segment;
use crate::run::shared::{TaskError, connector_failed};

impl Chain {
    /// Passes the output of a source's read down the whole chain.
    pub(super) async fn deliver(&mut self, node: NodeId) -> Result<(), TaskError> {
        let Segment::Source(source) = self.segment(node)? else { return self.settle().await };
        let is_skipping = source.reader.skips_rejected();
        let deliveries: Vec<_> = std::iter::from_fn(|| source.outlet.pop_chained()).collect();
        // All operators get the same batch, so a row that several of them reject counts once.
        let mut rejected = BTreeMap::new();
        for (target, batch) in deliveries {
            self.metrics.operator_in(target.node, rows_in(&batch), batch.byte_len());
            let mut first_row = 0;
            while first_row < batch.len() {
                // A source is the head of its chain.
                let processed = match self.segments.get_disjoint_mut([0, target.segment]) {
                    Ok([Segment::Source(source), Segment::Guest(guest)]) => {
                        if is_skipping {
                            guest.host().rejected.allow(batch.len() - first_row);
                        }
                        let reader = Some(&mut source.reader);
                        let processed = guest.process(target.node, target.port, &batch, first_row, reader).await;
                        if processed.is_ok() {
                            let in_part = guest.host().rejected.take().into_iter();
                            rejected.extend(in_part.map(|(row, reason)| (first_row as u32 + row, reason)));
                        }
                        processed
                    }
                    _ => self.segments[target.segment].process(target.node, target.port, &batch, first_row).await,
                };

                first_row = match processed {
                    Ok(next_row) => next_row,
                    Err(error) => return Err(Box::pin(self.with_origin(node, target.segment, first_row, error)).await),
                };
                self.metrics.count_call();
                self.settle().await?;
            }
        }
        // The poll may have had nothing but a bad record.
        self.settle().await?;
        if let Segment::Source(source) = self.segment(node)? {
            source.reader.delivered(&rejected).await.map_err(|error| connector_failed(&source.name, error))?;
            source.outlet.count_errors(node, source.reader.take_errors());
            for (name, count) in source.reader.take_counts() {
                self.metrics.add_count(node, &name, count);
            }
        }
        Ok(())
    }

    /// Replaces the failure of a guest that has stopped at a row by one that names the row's record.
    async fn with_origin(&mut self, node: NodeId, segment: usize, first_row: usize, error: TaskError) -> TaskError {
        if matches!(error, TaskError::Failed(_))
            && let Segment::Guest(guest) = &mut self.segments[segment]
            && let Some((row, reason)) = guest.stopped_at()
            && let Ok(Segment::Source(source)) = self.segment(node)
            && let Some(named) = source.reader.explain_rejected(row.saturating_add(first_row as u32), &reason).await
        {
            return connector_failed(&source.name, named);
        }
        error
    }
}
