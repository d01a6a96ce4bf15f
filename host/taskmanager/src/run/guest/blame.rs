//! Decides whether a record has made its call fail, or the state that earlier records have left.
//!
//! A record is to blame if it also fails without that state. The first record of a `reduce` passes no function, so it is
//! also to blame if it fails when it comes twice, while another record that comes twice does not.
//!
//! Invariant: in every other case nothing is skipped. A wrong skip loses data, and a missed one only fails the job.

use bytes::Bytes;
use millrace_state::{Journal, StateId, split_state_key};
use millrace_types::{Failure, NodeId};
use millrace_wire::BatchBuilder;

use super::GuestSegment;
use super::call::Call;
use super::examples::{EXAMPLES_MAX, Example};
use super::tentative::Undone;
use crate::run::shared::TaskError;
use crate::run::state::Effort;
use crate::run::state_check;

/// An entry of a state.
#[derive(Clone)]
pub(super) struct Entry {
    pub state: StateId,
    pub state_key: Vec<u8>,
    pub value: Vec<u8>,
}

impl Entry {
    pub fn key(&self) -> &[u8] {
        split_state_key(&self.state_key).map_or(&[], |(key, _)| key)
    }
}

impl GuestSegment {
    /// Returns the stored entries that a failed call has read.
    pub(super) async fn entries_read(&mut self, call: &Call, undone: &Undone) -> Result<Vec<Entry>, Failure> {
        let mut read = undone.read.clone();
        // A new instance also looks at other keys.
        if let Some(own) = call.row(0).and_then(|row| row.key) {
            read.retain(|(_, entry)| split_state_key(entry).is_some_and(|(key, _)| key == own || key.is_empty()));
        }
        let reading = self.host().state.call(Effort::Much, move |all| {
            let mut entries = Vec::new();
            for (state, state_key) in read {
                entries.extend(all.backend.value(state, &state_key)?.map(|value| Entry { state, state_key, value }));
            }
            Ok(entries)
        });
        reading.await
    }

    /// Fails if the code cannot read the entries. No record is to blame for that.
    async fn check_readable(&mut self, node: NodeId, entries: &[Entry]) -> Result<(), TaskError> {
        if !self.plan.component.reads_stored_state() {
            return Ok(());
        }
        self.run_anew(vec![node]).await?;
        for entries in entries.chunk_by(|one, other| one.state == other.state) {
            let Some(state) = self.host().declared.get(&entries[0].state).cloned() else { continue };
            let name = self.plan.stored_name(&state);
            let rows = state_check::readable(entries.iter().map(|it| (&*it.state_key, &*it.value)), state.expires);
            if let Some(mut stored) = self.instance().stored_state() {
                stored.check_entries(&name, &rows).await.map_err(|error| state_check::unreadable(&name, error))?;
            }
        }
        Ok(())
    }

    /// Returns whether the only record of a call is to blame for its failure. `examples` are other records of its input.
    pub(super) async fn is_to_blame(
        &mut self,
        node: NodeId,
        call: &Call,
        undone: &Undone,
        mut examples: Vec<Example>,
    ) -> Result<bool, TaskError> {
        let stored = self.entries_read(call, undone).await?;
        self.check_readable(node, &stored).await?;
        let Some(own) = call.row(0).map(|row| Example::of(&row)) else { return Ok(false) };
        if stored.is_empty() || self.fails_without_state(node, call, (&own, 1), undone).await? {
            return Ok(true);
        }
        if !self.fails_without_state(node, call, (&own, 2), undone).await? {
            return Ok(false);
        }
        // The state of a `reduce` is a record. Any other value merely fails the experiment.
        let values = stored.into_iter().take(EXAMPLES_MAX);
        examples.extend(values.map(|entry| Example { key: None, payload: Bytes::from(entry.value) }));
        for other in examples.iter().filter(|other| **other != own) {
            if !self.fails_without_state(node, call, (other, 2), undone).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns a call that delivers a record so many times, with the timestamp of the call's own.
    pub(super) fn delivering(&self, node: NodeId, call: &Call, record: &Example, times: usize) -> Call {
        let Some((batch, own)) = call.batch().zip(call.row(0)) else { return call.clone() };
        let (mut rows, payload) = (BatchBuilder::new(batch.flags()), self.plan.seen_at_once(node, &record.payload));
        (0..times)
            .for_each(|_| rows.push(own.timestamp, own.key.map(|key| record.key.as_deref().unwrap_or(key)), &payload));
        call.with(rows.finish_view())
    }

    async fn fails_without_state(
        &mut self,
        node: NodeId,
        call: &Call,
        (record, times): (&Example, usize),
        undone: &Undone,
    ) -> Result<bool, TaskError> {
        let call = self.delivering(node, call, record, times);
        self.run_anew(self.plan.with_window_function(node)).await?;
        self.host().hold(Journal::hiding_state());
        Ok(self.experiment(node, &call, &undone.failure).await?.is_some())
    }
}
