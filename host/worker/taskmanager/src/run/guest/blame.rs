//! Runs the experiments that show whether a record has made its call fail, or the state that earlier records have left.
//! `verdict.rs` has the rules.

use bytes::Bytes;
use millrace_state::{Journal, StateId, split_state_key};
use millrace_types::{Failure, NodeId};
use millrace_wire::BatchBuilder;

use super::GuestSegment;
use super::call::Call;
use super::examples::{EXAMPLES_MAX, Example};
use super::tentative::Undone;
use super::verdict::{Case, Experiments};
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

/// A failed call with one record, which is repeated with other records and without state.
struct Trial<'a> {
    segment: &'a mut GuestSegment,
    node: NodeId,
    call: &'a Call,
    failure: &'a Failure,
}

impl Experiments for Trial<'_> {
    async fn failure_of(&mut self, records: &[&Example]) -> Result<Option<Failure>, TaskError> {
        let segment = &mut *self.segment;
        let call = GuestSegment::delivering(self.call, records);

        segment.run_anew(segment.isolated.clone()).await?;
        segment.host().hold(Journal::hiding_state());
        segment.experiment(self.node, &call, self.failure).await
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
                stored
                    .check_entries(&name, &rows, false)
                    .await
                    .map_err(|error| state_check::unreadable(&name, error))?;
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
        let is_in_window_function = self.fails_in_window_function(node, call, &undone.failure).await?;
        if stored.is_empty() && !is_in_window_function {
            return Ok(true);
        }
        // The state of a `reduce` is a record. Any other value merely fails the experiment.
        let values = stored.into_iter().take(EXAMPLES_MAX);
        examples.extend(values.map(|entry| Example { key: None, payload: Bytes::from(entry.value) }));
        let mut others: Vec<Example> = Vec::new();
        for example in examples {
            if ![&own].into_iter().chain(&others).any(|known| known.payload == example.payload) {
                others.push(example);
            }
        }

        let failure = &undone.failure;
        let case = Case { own, others, failure, is_in_window_function, is_program: self.plan.is_program() };
        case.is_to_blame(&mut Trial { segment: self, node, call, failure }).await
    }

    async fn fails_in_window_function(
        &mut self,
        node: NodeId,
        call: &Call,
        first: &Failure,
    ) -> Result<bool, TaskError> {
        if !self.plan.window_functions.contains_key(&node) {
            return Ok(false);
        }
        self.run_anew(vec![node]).await?;
        self.host().hold(Journal::new(false));
        Ok(self.experiment(node, call, first).await?.is_none())
    }

    /// Returns a call that delivers records with the timestamp of the call's own.
    pub(super) fn delivering(call: &Call, records: &[&Example]) -> Call {
        let Some((batch, own)) = call.batch().zip(call.row(0)) else { return call.clone() };
        let mut rows = BatchBuilder::new(batch.flags());
        for record in records {
            let key = own.key.map(|key| record.key.as_deref().unwrap_or(key));
            rows.push(own.timestamp, key, &record.payload);
        }
        call.with(rows.finish_view())
    }
}
