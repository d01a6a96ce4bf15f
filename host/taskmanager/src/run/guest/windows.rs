//! Finds a bad record that waits in a window of `sdk/core`. It fails a later call than the one that brought it: that of
//! an innocent record, or of the window's timer. A checkpoint may have come between them.
//!
//! The search repeats the call with some of the records, and undoes it each time. The suspect is the record with which
//! the same failure first appears. It is blamed only if it also fails alone or with one other record: a window that
//! is too large has no bad record.

use std::ops::Range;

use millrace::inspect::{WindowContents, padded_to_fold};
use millrace_rest_api::RecordContent;
use millrace_state::{StateId, one_change, split_state_key};
use millrace_types::{Failure, FailureKind, NodeId};
use millrace_wire::{BatchBuilder, BatchView};

use super::call::Call;
use super::capturing::Culprit;
use super::tentative::Undone;
use super::{GuestPlan, GuestSegment};
use crate::run::shared::TaskError;
use crate::run::state::Effort;

/// The name of the operator to which the core's windows hand their contents. Users cannot rename it.
const WINDOW_FUNCTION: &str = "Window Function";

/// Parts of the fingerprints of Rust's windows and window joins that keep all their records.
const COLLECTED: [&str; 4] = ["panes<list(", "panes<tuple<list(", "<>,list(", "<>,tuple<list("];

/// How many suspects one search may clear before it gives up.
const SUSPECTS_MAX: usize = 16;

/// How many other records are tried with each of two suspects.
const WITNESSES_MAX: usize = 8;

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
    fn tentative_call(&self, sorted: &[usize]) -> (Call, Vec<BatchView>) {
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
    let words = |failure: &Failure| {
        // The SDKs quote the record at hand, which is the last one if they check the state only after a batch.
        let error = failure.message.split("The record: ").next().unwrap_or_default();
        error.replace(|sign: char| sign.is_ascii_hexdigit(), "")
    };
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
            // A tentative call folds early, so the same error may come as another kind of failure.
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
        // A function may fail on a part of a sound window, so the key is found first, with whole windows.
        let is_first_of_key =
            |at: &usize| windows.call.rows() == 0 && windows.records[at - 1].0 != windows.records[*at].0;
        let bounds: Vec<_> = [0].into_iter().chain((1..=last).filter(is_first_of_key)).chain([last + 1]).collect();
        let key = self.first_to_fail(windows, &bounds[1..]).await?;
        let (mut from, end) = (bounds[key], bounds[key + 1]);
        if windows.call.rows() == 0 && self.same_failure(windows, &[]).await?.is_some() {
            return Ok(None);
        }
        'suspects: for _ in 0..SUSPECTS_MAX {
            let suspect = from + self.first_to_fail(windows, &Vec::from_iter(from + 1..=end)).await?;
            let Some(failure) = self.own_failure(windows, &[suspect]).await? else {
                return self.culprit_of_pair(windows, suspect, bounds[key]..end).await;
            };
            // It may fail only because it is alone, or because the search has taken it out of its own window.
            for later in (suspect + 1..end).take(2) {
                if self.try_with(windows, &[suspect, later]).await?.is_none() {
                    from = suspect + 1;
                    continue 'suspects;
                }
            }
            // The search lends the timestamp of the call's own record to others. If that is wrong, all of them fail.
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

    /// Tries prefixes of the records, of ascending counts. Returns the index of the first count with the failure,
    /// which the last one is known to have.
    async fn first_to_fail(&mut self, windows: &Windows<'_>, counts: &[usize]) -> Result<usize, TaskError> {
        let mut open = 0..counts.len() - 1;
        while !open.is_empty() {
            let middle = open.start.midpoint(open.end);
            match self.same_failure(windows, &Vec::from_iter(0..counts[middle])).await? {
                Some(_) => open.end = middle,
                None => open.start = middle + 1,
            }
        }
        Ok(open.end)
    }

    /// Returns the failure of a few records. Its text may differ, as in the type of a sum, if those before them pass.
    async fn own_failure(&mut self, windows: &Windows<'_>, records: &[usize]) -> Result<Option<Failure>, TaskError> {
        let Some(failure) = self.try_with(windows, records).await? else { return Ok(None) };
        let earlier: Vec<_> = records.iter().filter_map(|index| index.checked_sub(1)).collect();
        let is_own = is_same(&failure, &windows.failure)
            || (records[0] > 0 && self.try_with(windows, &earlier).await?.is_none());
        Ok(is_own.then_some(failure))
    }

    /// A function that reduces or compares needs two records to fail. The bad one fails with more of the key's others.
    /// In a tie it is the later, as for a function that gets them one at a time.
    async fn culprit_of_pair(
        &mut self,
        windows: &Windows<'_>,
        suspect: usize,
        of_key: Range<usize>,
    ) -> Result<Option<(usize, Failure)>, TaskError> {
        let Some(before) = (of_key.start..suspect).next_back() else { return Ok(None) };
        let Some(failure) = self.own_failure(windows, &[before, suspect]).await? else { return Ok(None) };
        let mut failures = [0usize; 2];
        for other in (of_key.start..before).rev().chain(suspect + 1..of_key.end).take(WITNESSES_MAX) {
            for (one, count) in [before, suspect].into_iter().zip(&mut failures) {
                *count += usize::from(self.try_with(windows, &[one.min(other), one.max(other)]).await?.is_some());
            }
            if failures[1] > failures[0] + 1 {
                break;
            }
        }
        Ok(Some((if failures[0] > failures[1] { before } else { suspect }, failure)))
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
        let (call, changes) = windows.tentative_call(records);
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
