//! Decides whether a record has made its call fail, or the state that earlier records have left.
//!
//! A record is to blame if it fails in the same way without that state, or after each of several other records. The first
//! record of a `reduce` passes no function, so it is also to blame if it fails when it comes twice, while another record
//! that comes twice does not. A window's function sees many records, so there another record has to pass in its place.
//!
//! Invariant: in every other case nothing is skipped. A wrong skip loses data, and a missed one only fails the job.

use bytes::Bytes;
use millrace_state::{Journal, StateId, split_state_key};
use millrace_types::{Failure, FailureKind, NodeId};
use millrace_wire::BatchBuilder;

use super::GuestSegment;
use super::call::Call;
use super::examples::{EXAMPLES_MAX, Example};
use super::tentative::Undone;
use crate::run::shared::TaskError;
use crate::run::state::Effort;
use crate::run::state_check;

/// One other record may have left the same bad state.
const CONTROLS_MIN: usize = 2;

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
    node: NodeId,
    call: &'a Call,
    failure: &'a Failure,
}

impl GuestSegment {
    /// The code's own errors are told apart only by their texts. Those of limits have measurements in them.
    fn is_same(&self, one: &Failure, other: &Failure) -> bool {
        // Further lines quote a program's stderr or answer, which may show its state or addresses.
        let lines = if self.plan.component.program().is_some() { 1 } else { usize::MAX };
        let has_same_text = one.message.lines().take(lines).eq(other.message.lines().take(lines));

        one.kind == other.kind && (!matches!(one.kind, FailureKind::Trap | FailureKind::GuestError) || has_same_text)
    }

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
        let trial = Trial { node, call, failure: &undone.failure };
        let Some(alone) = self.without_state(&trial, &[&own]).await? else {
            return Ok(!is_in_window_function && self.only_it_fails_twice(&trial, &own, &others).await?);
        };
        Ok(match (self.is_same(&alone, trial.failure), is_in_window_function) {
            (true, false) => true,
            (true, true) => !self.failures_after(&trial, &own, &others).await?.is_empty(),
            // A record that leaves the failure as it was has not made the state that this one needs.
            (false, false) => {
                let failures = self.failures_after(&trial, &own, &others).await?;
                failures.iter().filter(|failure| !self.is_same(failure, &alone)).count() >= CONTROLS_MIN
            }
            (false, true) => false,
        })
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

    /// Returns how a record fails after each of the others that pass. Returns nothing if it passes after one.
    async fn failures_after(
        &mut self,
        trial: &Trial<'_>,
        own: &Example,
        others: &[Example],
    ) -> Result<Vec<Failure>, TaskError> {
        let mut failures = Vec::new();
        for other in others.iter().map(|other| Example { key: None, payload: other.payload.clone() }) {
            if self.without_state(trial, &[&other]).await?.is_none() {
                let Some(failure) = self.without_state(trial, &[&other, own]).await? else { return Ok(Vec::new()) };
                failures.push(failure);
            }
        }
        Ok(failures)
    }

    /// Returns whether a record fails when it comes twice, and another one does not.
    async fn only_it_fails_twice(
        &mut self,
        trial: &Trial<'_>,
        own: &Example,
        others: &[Example],
    ) -> Result<bool, TaskError> {
        if self.without_state(trial, &[own, own]).await?.is_none() {
            return Ok(false);
        }
        for other in others {
            if self.without_state(trial, &[other, other]).await?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns a call that delivers records with the timestamp of the call's own.
    pub(super) fn delivering(&self, node: NodeId, call: &Call, records: &[&Example]) -> Call {
        let Some((batch, own)) = call.batch().zip(call.row(0)) else { return call.clone() };
        let mut rows = BatchBuilder::new(batch.flags());
        for record in records {
            let key = own.key.map(|key| record.key.as_deref().unwrap_or(key));
            rows.push(own.timestamp, key, &self.plan.seen_at_once(node, &record.payload));
        }
        call.with(rows.finish_view())
    }

    /// Returns how these records fail if they are the first.
    async fn without_state(&mut self, trial: &Trial<'_>, records: &[&Example]) -> Result<Option<Failure>, TaskError> {
        let call = self.delivering(trial.node, trial.call, records);
        self.run_anew(self.plan.with_window_function(trial.node)).await?;
        self.host().hold(Journal::hiding_state());
        self.experiment(trial.node, &call, trial.failure).await
    }
}
