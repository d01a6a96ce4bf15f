//! What a segment does before it leaves its state to other code, and after it has taken over that of other code.
//!
//! Both concern only components that export `stored-state`.

use std::collections::BTreeMap;

use millrace_protocol::Note;
use millrace_sandbox::{Role, StateDescriptor};
use millrace_state::{StateId, split_state_key};
use millrace_types::{Failure, FailureKind, NodeId, StateKind};
use millrace_wire::{BatchBuilder, BatchView, Change};

use super::GuestSegment;
use crate::log::Level;
use crate::run::shared::TaskError;
use crate::run::snapshot::OperatorParts;
use crate::run::state::Effort;
use crate::run::state_check::{KEYED, Parts, readable, unreadable};

impl GuestSegment {
    fn keyed_states(&mut self, node: NodeId) -> Vec<(StateId, StateDescriptor)> {
        let own = self.host().declared.iter().filter(|(_, of)| of.node == node && of.kind == StateKind::Keyed);
        own.map(|(id, of)| (*id, of.clone())).collect()
    }

    /// Folds the records that wait in windows: they have come before the barrier, so they belong to this code. The
    /// instance must have flushed. Returns the operators that have such windows.
    ///
    /// A window whose fold fails keeps its records, for repaired code or for the search for the bad one.
    pub(crate) async fn fold_waiting_records(&mut self) -> Result<Vec<NodeId>, TaskError> {
        let mut folding = Vec::new();
        for node in self.plan.window_functions.keys().copied().collect::<Vec<_>>() {
            self.wake().await?;
            let operator = self.plan.operator(node).clone();
            let Some(mut stored) = self.instance().stored_state() else { break };
            if stored.role_of(&operator.uid).await.map_err(|error| self.failed(error))? != Role::FoldingWindow {
                continue;
            }
            self.run_only(self.plan.nodes()).await?;
            let mut failures = 0;
            for (id, of) in self.keyed_states(node) {
                let (mut parts, state) = (Parts::of(id), self.host().state.clone());
                while let Some(part) = parts.next(&state).await? {
                    failures += self.fold_part((id, &of), part).await?;
                }
            }
            if failures > 0 {
                let text =
                    format!("the fold fails in {failures} open windows, so their records are stored unaggregated");
                self.shared.line(Level::Warn, &operator.name, &text);
            }
            // The instance has the records in its cache, and would fold them again.
            self.run_anew(self.plan.nodes()).await?;
            folding.push(node);
        }
        Ok(folding)
    }

    /// Returns the number of windows whose fold has failed.
    async fn fold_part(&mut self, (id, of): (StateId, &StateDescriptor), part: BatchView) -> Result<usize, TaskError> {
        let (name, mut open, mut failures) = (self.plan.stored_name(of), vec![part], 0);
        while let Some(part) = open.pop()
            && let Some(mut stored) = self.instance().stored_state()
        {
            let folded = stored.fold_waiting(of.node, &name, &part).await;
            self.count(Some(of.node));
            match folded.map_err(|error| self.failed_in(error)) {
                Ok(entries) => {
                    failures += entries.rows().filter(|entry| entry.payload.is_empty()).count();
                    self.store_entries(id, &entries).await?;
                }
                // The guest has trapped or exceeded a limit.
                Err((_, true)) => {
                    failures += usize::from(part.len() == 1);
                    self.run_anew(self.plan.nodes()).await?;
                    open.extend(halves(&part));
                }
                Err((error, false)) => return Err(error),
            }
        }
        Ok(failures)
    }

    /// Stores the entries that have a value.
    async fn store_entries(&mut self, state: StateId, entries: &BatchView) -> Result<(), Failure> {
        let mut changes = BatchBuilder::new(KEYED);
        for entry in entries.rows().filter(|entry| !entry.payload.is_empty()) {
            changes.push_change(entry.key.unwrap_or_default(), Change::Set(entry.payload));
        }
        let changes = changes.finish_view();
        self.host().state.call(Effort::Much, move |all| Ok(all.put(state, &changes)?)).await
    }

    /// Keeps the records that wait in windows from being skipped: other code may fail on them only for their form. The
    /// instance must be new, or be replaced before its next call.
    pub(crate) async fn mark_inherited_records(&mut self) -> Result<(), TaskError> {
        if !self.reporter.settings.skips {
            return Ok(());
        }
        let state = self.host().state.clone();
        for node in self.plan.window_functions.keys().copied().collect::<Vec<_>>() {
            self.wake().await?;
            for (id, of) in self.keyed_states(node) {
                let (mut parts, name) = (Parts::of(id), self.plan.stored_name(&of));
                while let Some(part) = parts.next(&state).await?
                    && let Some(mut stored) = self.instance().stored_state()
                {
                    let marked = stored.mark_inherited(&name, &part).await.map_err(|error| self.failed(error))?;
                    self.store_entries(id, &marked).await?;
                }
            }
        }
        Ok(())
    }

    /// Names this code as the writer of its operators' states, and marks those whose keys a restore has to check.
    pub(crate) fn sign(&self, snapshot: &mut BTreeMap<String, OperatorParts>) {
        for operator in &self.plan.spec.operators {
            if self.plan.component.reads_stored_state()
                && let Some(parts) = snapshot.get_mut(&operator.uid).filter(|parts| !parts.fingerprints.is_empty())
            {
                Note::WrittenBy.write(&mut parts.fingerprints, self.plan.state_writer.clone());
                if self.unchecked_keys.iter().any(|(node, _)| *node == operator.node) {
                    Note::UncheckedKeys.mark(&mut parts.fingerprints);
                }
            }
        }
    }

    /// Makes each operator with keyed state compare its keys with those of the next batch of each input.
    pub(crate) fn expect_same_keys(&mut self) {
        // The keys of a WASI program come from the data, so new code cannot change their type.
        if self.plan.component.program().is_some() {
            return;
        }

        for (node, port) in self.plan.formats.keys().copied().collect::<Vec<_>>() {
            if self.plan.component.reads_stored_state() && !self.keyed_states(node).is_empty() {
                self.unchecked_keys.insert((node, port));
            }
        }
    }

    /// Reads a part of each state. The check before an upgrade has seen nothing of a state that was still empty.
    pub(super) async fn read_samples(&mut self) -> Result<(), TaskError> {
        let state = self.host().state.clone();
        for (id, of) in self.host().declared.clone() {
            let name = self.plan.stored_name(&of);
            if let Some(part) = Parts::of(id).next(&state).await?
                && let Some(mut stored) = self.instance().stored_state()
                && stored.role_of(&name.uid).await.map_err(|error| unreadable(&name, error))? != Role::None
            {
                let entries = readable(part.rows().map(|row| (row.key.unwrap_or_default(), row.payload)), of.expires);
                stored.check_entries(&name, &entries, false).await.map_err(|error| unreadable(&name, error))?;
            }
        }
        Ok(())
    }

    /// Fails if the keys of a batch are of another type than those of a node's state. The types of a record may have
    /// changed anywhere before the key selector, so only real input shows this.
    pub(super) async fn check_keys(&mut self, node: NodeId, batch: &BatchView) -> Result<(), TaskError> {
        self.run_only(self.plan.nodes()).await?;
        let (uid, state) = (self.plan.operator(node).uid.clone(), self.host().state.clone());
        let mut difference = None;
        for (id, of) in self.keyed_states(node) {
            let mut parts = Parts::of(id);
            while let Some(part) = parts.next(&state).await? {
                let keys = part.rows().filter_map(|entry| Some((split_state_key(entry.key?)?.0, entry.payload)));
                let keys = readable(keys, of.expires);
                let Some(mut stored) = self.instance().stored_state().filter(|_| !keys.is_empty()) else { continue };
                difference = stored.compare_keys(&uid, &keys, batch).await.map_err(|error| self.failed(error))?;
                if difference.is_none() {
                    return Ok(());
                }
            }
        }
        let Some(difference) = difference else { return Ok(()) };
        let message = format!("the code would no longer find the state of the operator \"{uid}\": {difference}");
        let remedy = "keep the key type, and start again from the checkpoint or savepoint. To abandon the state of \
             the existing keys, add --allow-non-restored-state";
        Err(Failure::new(FailureKind::InvalidApplication, message).with_remedy(remedy).into())
    }
}

/// Returns nothing for a single row.
fn halves(part: &BatchView) -> Vec<BatchView> {
    let half = |rows: std::ops::Range<usize>| {
        let mut half = BatchBuilder::new(part.flags());
        rows.for_each(|row| half.push_encoded(part.row(row).bytes));
        half.finish_view()
    };
    let middle = part.len() / 2;
    if middle == 0 { Vec::new() } else { vec![half(middle..part.len()), half(0..middle)] }
}
