//! Sets aside the records that the task's source cannot read, and those that its sinks refuse.
//!
//! Invariant: the leader has them before the call that has met them returns to the task, and so before the next snapshot.

use std::sync::Arc;

use millrace_connectors::{BadRecord, BadRecords};
use millrace_graph::{DEAD_LETTER_PORT, StreamNode};
use millrace_inspect::{Format, show_record};
use millrace_rest_api::RecordContent;
use millrace_types::NodeId;

use super::Chain;
use crate::run::failed_records::{Culprit, Reporter, Skipped};
use crate::run::outlet::Outlet;
use crate::run::segment::Segment;
use crate::run::shared::{TaskError, TaskShared};

pub(super) struct Skipping {
    pub reporter: Reporter,
    /// The uid and name of each connector, and its records.
    connectors: Vec<(String, String, BadRecords)>,
    /// The number of input rows that the reporter has not counted yet.
    uncounted: u64,
    shared: Arc<TaskShared>,
}

impl Chain {
    /// Returns the way to the job's sink of failed records. Only guest segments have one.
    fn dead_letters(&mut self) -> Option<(NodeId, &mut Outlet)> {
        let Self { places, segments, .. } = self;
        let mut has_route =
            |node, place: usize| segments[place].outlet().is_some_and(|it| it.has_route(node, DEAD_LETTER_PORT));
        let (node, place) = places.iter().find(|(node, place)| has_route(**node, **place))?;
        Some((*node, segments[*place].outlet()?))
    }

    /// Lets the connectors skip records, unless the job's sink of failed records would then lack them.
    pub(crate) fn skip_bad_records(
        &mut self,
        nodes: &[(NodeId, StreamNode)],
        reporter: Reporter,
        shared: Arc<TaskShared>,
    ) {
        if reporter.settings.has_sink && self.dead_letters().is_none() {
            return;
        }
        let mut connectors = Vec::new();
        for (id, node) in nodes {
            let records = BadRecords::of(*id);
            match self.segment(*id) {
                Ok(Segment::Source(source)) => source.reader.skip_bad_records(records.clone()),
                Ok(Segment::Sink(sink)) => sink.sink.skip_bad_records(records.clone()),
                _ => continue,
            }
            connectors.push((node.uid.clone(), node.name.clone(), records));
        }
        self.skipping =
            (!connectors.is_empty()).then(|| Box::new(Skipping { reporter, connectors, uncounted: 0, shared }));
    }

    pub(super) fn count_input(&mut self, rows: usize) {
        self.skipping.iter_mut().for_each(|skipping| skipping.uncounted += rows as u64);
    }

    pub(super) async fn set_bad_records_aside(&mut self) -> Result<(), TaskError> {
        let Some(Skipping { reporter, connectors, uncounted, shared }) = self.skipping.as_deref_mut() else {
            return Ok(());
        };
        let mut letters = Vec::new();
        for (uid, name, records) in connectors.iter() {
            let records = records.take();
            for (left, BadRecord { node, bytes, origin, error }) in (1..=records.len() as u64).rev().zip(records) {
                // They have come among the other rows, not in a row.
                let share = *uncounted / left;
                (reporter.seen, *uncounted) = (reporter.seen + share.saturating_sub(1), *uncounted - share);
                let shown = show_record(&[], &bytes, Format::Raw, false);
                let content =
                    RecordContent { record: shown.text, format: shown.format.to_owned(), printable: shown.printable };
                let culprit = Culprit { content, key: None, timestamp: None, input: None, origin };
                let failure = millrace_types::Failure::from(error).in_operator(name);
                let skipped = Skipped { node, uid, name, culprit, failure, capture: None, is_to_blame: true };
                letters.push(reporter.set_aside(skipped, shared).await?);
            }
        }
        for letter in letters {
            if let Some((node, outlet)) = self.dead_letters() {
                outlet.emit(node, DEAD_LETTER_PORT, letter).await?;
            }
        }
        Ok(())
    }
}
