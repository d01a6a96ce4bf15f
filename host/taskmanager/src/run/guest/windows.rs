//! Finds a bad record that waits in a window of `sdk/core`. It fails a later call than the one that brought it: that of
//! an innocent record, or of the window's timer. A checkpoint may have come between them.
//!
//! The search repeats the call with some of the records, and undoes it each time. The suspect is the record with which
//! the same failure first appears. It is blamed only if it also fails alone or with one other record: a window that
//! is too large has no bad record.

use millrace::inspect::{WindowContents, padded_to_fold};
use millrace_rest_api::RecordContent;
use millrace_state::{StateId, one_change, split_state_key};
use millrace_types::{Failure, FailureKind, NodeId};
use millrace_wire::{BatchBuilder, BatchView};

use super::call::Call;
use super::capturing::Culprit;
use super::trial::Undone;
use super::{GuestPlan, GuestSegment};
use crate::run::shared::TaskError;
use crate::run::state::Effort;

/// The name of the operator to which the core's windows hand their contents. Users cannot rename it.
const WINDOW_FUNCTION: &str = "Window Function";

/// Parts of the fingerprints of Rust's windows and window joins that keep all their records.
const COLLECTED: [&str; 4] = ["panes<list(", "panes<tuple<list(", "<>,list(", "<>,tuple<list("];

/// How many suspects one search may clear before it gives up.
const SUSPECTS_MAX: usize = 16;

/// A failed call, and the windows of the keys that it has read.
struct Windows<'a> {
    node: NodeId,
    call: &'a Call,
    /// How the call fails with all records.
    failure: Failure,
    state: StateId,
    format: WindowContents,
    /// State keys and values.
    entries: Vec<(Vec<u8>, Vec<u8>)>,
    /// The records that wait, each with the index of its entry. The call's own record comes last, without one.
    records: Vec<(Option<usize>, String)>,
}

impl Windows<'_> {
    /// Returns the changes after which only some records wait. `keeps` gets their indices.
    fn keeping(&self, recounts: bool, keeps: impl Fn(usize) -> bool) -> Vec<BatchView> {
        let mut indices = 0..;
        let changes = self.entries.iter().filter_map(|(key, value)| {
            let kept = self.format.retain(value, recounts, |_| indices.next().is_some_and(&keeps))?;
            (kept != *value).then(|| one_change(key, Some(&*kept).filter(|kept| !kept.is_empty())))
        });
        changes.collect()
    }

    /// Returns a call in which the function gets just these records, and the changes to make before it.
    fn trial(&self, sorted: &[usize]) -> (Call, Vec<BatchView>) {
        let waiting = |kept: &[usize]| self.keeping(false, |index| kept.binary_search(&index).is_ok());
        let (Call::Process { port, batch }, Some((last, others))) = (self.call, sorted.split_last()) else {
            return (self.call.clone(), waiting(sorted));
        };
        let mut padded = BatchBuilder::new(batch.flags());
        padded.push(batch.row(0).timestamp, batch.row(0).key, &padded_to_fold(&self.records[*last].1));
        (Call::Process { port: *port, batch: padded.finish_view() }, waiting(others))
    }
}

impl GuestPlan {
    /// Returns a node, and its function if it is a window of the core. A row between the two is a whole window, which
    /// must not be skipped like a record.
    pub(super) fn with_window_function(&self, node: NodeId) -> Vec<NodeId> {
        let functions =
            self.spec.operators.iter().filter(|operator| operator.name == WINDOW_FUNCTION && self.has_core());
        let follows = |later: &NodeId| self.edges.iter().any(|edge| edge.source == node && edge.target == *later);
        [node].into_iter().chain(functions.map(|operator| operator.node).filter(follows)).collect()
    }
}

/// With fewer records, a function may fail for another reason, such as a division by their number less one.
fn is_same(one: &Failure, other: &Failure) -> bool {
    let words = |failure: &Failure| failure.message.replace(|sign: char| sign.is_ascii_hexdigit(), "");
    let has_own_text = matches!(one.kind, FailureKind::Trap | FailureKind::GuestError);
    one.kind == other.kind && (!has_own_text || words(one) == words(other))
}

impl GuestSegment {
    /// Sets the waiting record aside that has made a call fail. Returns false if it is the call's own record.
    /// `passed` is the number of good records that earlier searches of this call have counted.
    pub(super) async fn skip_waiting_record(
        &mut self,
        node: NodeId,
        call: &Call,
        undone: &Undone,
        passed: &mut usize,
    ) -> Result<bool, TaskError> {
        if self.plan.with_window_function(node).len() == 1 {
            return self.check_collected(node, call, undone).await.map(|()| false);
        }
        let unexplained = || undone.failure.clone();
        // A window join keeps its records in another form. Any of them may be the bad one.
        let mut windows = self.read_windows(node, call, undone).await?.ok_or_else(unexplained)?;
        if windows.records.len() == call.rows() {
            return Ok(false);
        } else if call.rows() > 0 {
            // A trial folds early, so the same error may come as another kind of failure.
            let all = Vec::from_iter(0..windows.records.len());
            windows.failure = self.try_with(&windows, &all).await?.ok_or_else(unexplained)?;
        }
        let (index, failure) = self.find_culprit(&windows).await?.ok_or_else(unexplained)?;
        let (Some(entry), record) = windows.records[index].clone() else { return Ok(false) };
        let state_key = &windows.entries[entry].0;
        let key = split_state_key(state_key).map(|(key, _)| key);
        let read = [(windows.state, state_key.clone())].into();
        let own = Undone { failure, has_met_outage: false, read };
        let content = RecordContent { record, format: "json".to_owned(), printable: None };
        // Windows that end together have their bad records found in a row, however rare these were in the input.
        self.reporter.seen += index.saturating_sub(*passed) as u64;
        *passed = index.max(*passed);
        let culprit = Culprit { content, key, timestamp: None, input: None, origin: None };
        self.set_aside(node, &of_key(call, key), &own, culprit).await?;
        self.change(windows.state, windows.keeping(true, |other| other != index)).await.map(|()| true)
    }

    /// A record may fire a Rust window, whose function then fails on an earlier one. The host cannot read these, so
    /// this fails unless the record also fails without them.
    async fn check_collected(&mut self, node: NodeId, call: &Call, undone: &Undone) -> Result<(), TaskError> {
        let mut states = self.host().declared.iter().filter(|(_, it)| it.node == node && it.name == "window-contents");
        let collects = |of: &str| COLLECTED.iter().any(|part| of.contains(part));
        let Some((&state, _)) = states.find(|(_, it)| call.rows() > 0 && collects(&it.fingerprint)) else {
            return Ok(());
        };
        let emptied = undone.read.iter().filter(|(of, _)| *of == state).map(|(_, key)| one_change(key, None));
        let alone = self.try_changed(node, call, (state, emptied.collect()), &undone.failure).await?;
        alone.map(drop).ok_or_else(|| undone.failure.clone().into())
    }

    async fn find_culprit(&mut self, windows: &Windows<'_>) -> Result<Option<(usize, Failure)>, TaskError> {
        let last = windows.records.len() - 1;
        let mut from = 0;
        'suspects: for _ in 0..SUSPECTS_MAX {
            let Some(suspect) = self.first_to_fail(windows, from).await? else { break };
            let Some(failure) = self.same_failure(windows, &[suspect]).await? else {
                return self.culprit_of_pair(windows, suspect).await;
            };
            // It may fail only because it is alone, or because the trial has taken it out of its own window.
            for later in (suspect + 1..=last).take(2) {
                if self.try_with(windows, &[suspect, later]).await?.is_none() {
                    from = suspect + 1;
                    continue 'suspects;
                }
            }
            // Trials lend the timestamp of the call's own record to others. If that is wrong, all of them fail.
            if suspect == 0
                && windows.call.rows() > 0
                && let Some(own) = self.same_failure(windows, &[last]).await?
                && self.same_failure(windows, &[last - 1, last]).await?.is_some()
            {
                return Ok(Some((last, own)));
            }
            return Ok(Some((suspect, failure)));
        }
        Ok(None)
    }

    /// Returns the record with which the failure first appears, among those from an index on; `None` if it needs none.
    async fn first_to_fail(&mut self, windows: &Windows<'_>, from: usize) -> Result<Option<usize>, TaskError> {
        let mut fewest = from + windows.call.rows().max(usize::from(from > 0))..windows.records.len();
        while !fewest.is_empty() {
            let middle = fewest.start.midpoint(fewest.end);
            match self.same_failure(windows, &Vec::from_iter(0..middle)).await? {
                Some(_) => fewest.end = middle,
                None => fewest.start = middle + 1,
            }
        }
        Ok(fewest.end.checked_sub(1))
    }

    /// A function that reduces or compares needs two records to fail. A third one tells which of them is bad.
    /// Without one, the later is blamed, as it would be by a function that gets them one at a time.
    async fn culprit_of_pair(
        &mut self,
        windows: &Windows<'_>,
        suspect: usize,
    ) -> Result<Option<(usize, Failure)>, TaskError> {
        let (Some(before), after) = (suspect.checked_sub(1), suspect + 1) else { return Ok(None) };
        let Some(failure) = self.same_failure(windows, &[before, suspect]).await? else { return Ok(None) };
        let is_bad = after == windows.records.len()
            || self.try_with(windows, &[before, after]).await?.is_none()
            || (before > 0 && self.same_failure(windows, &[before - 1, suspect]).await?.is_some());
        if is_bad {
            return Ok(Some((suspect, failure)));
        }
        Ok(self.try_with(windows, &[suspect, after]).await?.is_none().then_some((before, failure)))
    }

    async fn read_windows<'a>(
        &mut self,
        node: NodeId,
        call: &'a Call,
        undone: &Undone,
    ) -> Result<Option<Windows<'a>>, Failure> {
        let mut states = self.host().declared.iter().filter(|(_, state)| state.node == node);
        let Some((state, format)) = states.find_map(|(id, state)| Some((*id, WindowContents::of(&state.fingerprint)?)))
        else {
            return Ok(None);
        };
        let mut read = undone.read.clone();
        // A new instance also looks at other keys.
        if let Some((_, row)) = call.row(0) {
            read.retain(|(_, entry)| split_state_key(entry).map(|(key, _)| key) == row.key);
        }
        let reading = self.host().state.call(Effort::Much, move |all| {
            let mut entries = Vec::new();
            for (_, key) in read.into_iter().filter(|(of, _)| *of == state) {
                entries.extend(all.backend.value(state, &key)?.map(|value| (key, value)));
            }
            Ok(entries)
        });
        let entries = reading.await?;
        let mut records = Vec::new();
        for (entry, (_, value)) in entries.iter().enumerate() {
            format.retain(value, false, |record| {
                records.push((Some(entry), record.to_owned()));
                false
            });
        }
        records.extend(call.row(0).map(|(port, row)| (None, self.plan.show(node, port, &row).record)));
        Ok(Some(Windows { node, call, failure: undone.failure.clone(), state, format, entries, records }))
    }

    async fn change(&mut self, state: StateId, changes: Vec<BatchView>) -> Result<(), TaskError> {
        let changing = self
            .host()
            .state
            .call(Effort::Much, move |all| Ok(changes.iter().try_for_each(|it| all.put(state, it))?));
        Ok(changing.await?)
    }

    async fn same_failure(&mut self, windows: &Windows<'_>, records: &[usize]) -> Result<Option<Failure>, TaskError> {
        Ok(self.try_with(windows, records).await?.filter(|failure| is_same(failure, &windows.failure)))
    }

    /// Returns how the call fails with only these records. Leaves everything as it was.
    async fn try_with(&mut self, windows: &Windows<'_>, records: &[usize]) -> Result<Option<Failure>, TaskError> {
        let (call, changes) = windows.trial(records);
        self.try_changed(windows.node, &call, (windows.state, changes), &windows.failure).await
    }

    async fn try_changed(
        &mut self,
        node: NodeId,
        call: &Call,
        (state, changes): (StateId, Vec<BatchView>),
        first: &Failure,
    ) -> Result<Option<Failure>, TaskError> {
        self.run_anew(self.plan.with_window_function(node)).await?;
        self.host().hold(false);
        self.change(state, changes).await?;
        match self.try_call(node, call).await? {
            Ok(_) => self.undo(first).await.map(|_| None),
            Err(undone) if undone.has_met_outage => Err(undone.failure.into()),
            Err(undone) => Ok(Some(undone.failure)),
        }
    }
}

/// Leaves the timers of other keys out of a call.
fn of_key(call: &Call, key: Option<&[u8]>) -> Call {
    let mut call = call.clone();
    if let Call::Timers { due, .. } = &mut call {
        let mut own = BatchBuilder::new(due.flags());
        due.rows().filter(|timer| timer.key == key).for_each(|timer| own.push_encoded(timer.bytes));
        *due = own.finish_view();
    }
    call
}
