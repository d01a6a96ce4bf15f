//! Finds a bad record that waits in a window. It fails a later call than the one that brought it: that of an innocent
//! record, or of the window's timer. A checkpoint may have come between them.
//!
//! The search repeats the call with some of the records, and undoes it each time. The suspects are the first and the last
//! record of a shortest run that fails.
//!
//! Invariants:
//! - A suspect is blamed only if it fails where another record passes, and also beside that record. So a window that is
//!   too large, or that lacks a record, has no bad one.
//! - It is taken out only if its window is then as if it had never come.

use std::ops::Range;

use bytes::Bytes;
use millrace_sandbox::{GuestError, GuestErrorKind, StoredStateName, WindowEdit};
use millrace_state::{Journal, one_change};
use millrace_types::{Failure, NodeId};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Row};

use super::GuestSegment;
use super::blame::Entry;
use super::call::Call;
use super::capturing::Suspect;
use super::examples::{EXAMPLES_MAX, Example};
use super::tentative::Undone;
use crate::run::failed_records::{Culprit, SHOWN_CHARS_MAX, Verdict};
use crate::run::rejected::Skippable;
use crate::run::shared::TaskError;
use crate::run::state::Effort;

/// How many failing runs one search may look at before it gives up.
const RUNS_MAX: usize = 4;

/// How many records a function may need at least.
const RECORDS_NEEDED_MAX: usize = 3;

/// A failed call, and the windows of one key.
struct Windows {
    node: NodeId,
    call: Call,
    failure: Failure,
    name: StoredStateName,
    entry: Entry,
    /// The records that wait. The call's own record comes last.
    records: Vec<Bytes>,
}

impl Windows {
    fn waiting(&self) -> usize {
        self.records.len() - self.call.rows()
    }
}

/// A bad record.
pub(super) struct Found {
    windows: Windows,
    index: usize,
    failure: Failure,
}

impl Found {
    /// Returns false if it is the call's own record.
    pub fn is_waiting(&self) -> bool {
        self.index < self.windows.waiting()
    }
}

fn payloads(batch: &BatchView) -> Vec<Bytes> {
    batch.rows().map(|row| batch.as_bytes().slice_ref(row.payload)).collect()
}

/// Leaves the timers of other keys out of a call.
fn of_keys(call: &Call, entries: &[Entry]) -> Call {
    let mut call = call.clone();
    if let Call::Timers { due, .. } = &mut call {
        let keys: std::collections::BTreeSet<_> = entries.iter().map(|entry| Some(entry.key())).collect();
        let mut own = BatchBuilder::new(due.flags());
        due.rows().filter(|timer| keys.contains(&timer.key)).for_each(|timer| own.push_encoded(timer.bytes));
        *due = own.finish_view();
    }
    call
}

impl GuestSegment {
    /// Looks for the bad record of a window's call. Adds the window's contents to `examples`.
    pub(super) async fn search_windows(
        &mut self,
        node: NodeId,
        call: &Call,
        undone: &Undone,
        examples: &mut Vec<Example>,
    ) -> Result<Option<Found>, TaskError> {
        if !self.plan.window_functions.contains_key(&node) || self.plan.has_opaque_core() {
            return Ok(None);
        }
        let entries = self.entries_read(call, undone).await?;
        let Some(entry) = self.failing_entry(node, call, undone, &entries).await? else { return Ok(None) };
        self.run_anew(vec![node]).await?;
        let (name, mut records, accumulators) = self.contents(&entry).await?;
        let mut others = accumulators;
        for other in entries.iter().filter(|other| other.state_key != entry.state_key).take(EXAMPLES_MAX) {
            others.extend(self.contents(other).await?.1.into_iter().take(1));
        }
        examples.extend(others.into_iter().take(2 * EXAMPLES_MAX).map(|payload| Example { key: None, payload }));
        if records.is_empty() {
            return Ok(None);
        }
        records.extend(call.batch().into_iter().flat_map(payloads));
        let call = of_keys(call, std::slice::from_ref(&entry));
        let windows = Windows { node, call, failure: undone.failure.clone(), name, entry, records };
        let found = self.find_bad_record(&windows, examples).await?;
        Ok(found.map(|(index, failure)| Found { windows, index, failure }))
    }

    /// Returns the entry of a key whose windows fail the call.
    async fn failing_entry(
        &mut self,
        node: NodeId,
        call: &Call,
        undone: &Undone,
        mut entries: &[Entry],
    ) -> Result<Option<Entry>, TaskError> {
        while call.rows() == 0 && entries.len() > 1 {
            let (first, second) = entries.split_at(entries.len() / 2);
            self.run_anew(self.isolated.clone()).await?;
            self.host().hold(Journal::new(false));
            let has_failed = self.experiment(node, &of_keys(call, first), &undone.failure).await?.is_some();
            entries = if has_failed { first } else { second };
        }
        Ok(entries.first().cloned())
    }

    async fn find_bad_record(
        &mut self,
        windows: &Windows,
        examples: &[Example],
    ) -> Result<Option<(usize, Failure)>, TaskError> {
        let count = windows.records.len();
        let mut from = 0;
        for _ in 0..RUNS_MAX {
            // Most often it is the last one.
            let mut open = from..count - 1;
            let mut middle = count.saturating_sub(2);
            while !open.is_empty() {
                open = if self.fails_with(windows, 0..middle + 1).await? {
                    open.start..middle
                } else {
                    middle + 1..open.end
                };
                middle = open.start.midpoint(open.end);
            }
            let last = open.end;
            if let Some(failure) = self.own_failure(windows, last, examples).await? {
                return Ok(Some((last, failure)));
            }
            let mut open = 0..last;
            while !open.is_empty() {
                let middle = open.start.midpoint(open.end);
                open = if self.fails_with(windows, middle + 1..last + 1).await? {
                    middle + 1..open.end
                } else {
                    open.start..middle
                };
            }
            let first = open.start;
            if first < last
                && let Some(failure) = self.own_failure(windows, first, examples).await?
            {
                return Ok(Some((first, failure)));
            }
            from = last + 1;
            if from == count {
                break;
            }
        }
        Ok(None)
    }

    /// Returns the failure of a record, if it is to blame.
    async fn own_failure(
        &mut self,
        windows: &Windows,
        index: usize,
        examples: &[Example],
    ) -> Result<Option<Failure>, TaskError> {
        let suspect = &windows.records[index];
        let mut neighbours: Vec<_> = (0..windows.records.len()).filter(|at| windows.records[*at] != *suspect).collect();
        neighbours.sort_by_key(|at| at.abs_diff(index));
        let neighbours = neighbours.into_iter().take(EXAMPLES_MAX).map(|at| (&windows.records[at], at > index));
        let others: Vec<_> = neighbours.chain(examples.iter().map(|it| (&it.payload, false))).collect();
        for times in 1..=RECORDS_NEEDED_MAX {
            let Some(failure) = self.failure_of(windows, &vec![suspect; times]).await? else { continue };
            for (other, is_later) in others.iter().filter(|(other, _)| *other != suspect) {
                let mut records = vec![*other; times];
                if self.failure_of(windows, &records).await?.is_none() {
                    records.insert(if *is_later { 0 } else { times }, suspect);
                    return Ok(self.failure_of(windows, &records).await?.map(|_| failure));
                }
            }
        }
        Ok(None)
    }

    /// Returns whether the call fails if only a run of the records is there, beside what is folded.
    async fn fails_with(&mut self, windows: &Windows, run: Range<usize>) -> Result<bool, TaskError> {
        let waiting = run.start..run.end - windows.call.rows();
        let kept: Vec<_> = (0..windows.waiting()).map(|at| waiting.contains(&at)).collect();
        Ok(self.try_edited(windows, WindowEdit::Keep(&kept), &windows.records[run.end - 1]).await?.is_some())
    }

    /// Returns how the call fails if its windows have nothing but these records.
    async fn failure_of(&mut self, windows: &Windows, records: &[&Bytes]) -> Result<Option<Failure>, TaskError> {
        let mut waiting = BatchBuilder::new(BatchFlags::default());
        records[..records.len() - windows.call.rows()].iter().for_each(|record| waiting.push(None, None, record));
        self.try_edited(windows, WindowEdit::Replace(&waiting.finish_view()), records[records.len() - 1]).await
    }

    /// Repeats the call on other contents, and leaves everything as it was. A call with a record delivers `last`.
    async fn try_edited(
        &mut self,
        windows: &Windows,
        edit: WindowEdit<'_>,
        last: &Bytes,
    ) -> Result<Option<Failure>, TaskError> {
        let Windows { node, call, failure, .. } = windows;
        self.run_anew(self.isolated.clone()).await?;
        let value = self.edited(windows, edit).await?;
        self.host().hold(Journal::new(false));
        self.store(&windows.entry, value).await?;
        let call = Self::delivering(call, &[&Example { key: None, payload: last.clone() }]);
        self.experiment(*node, &call, failure).await
    }

    /// Sets a waiting record aside. `passed` is the number of good records that earlier searches of this call have counted.
    pub(super) async fn take_out(&mut self, found: Found, passed: &mut usize) -> Result<(), TaskError> {
        let Found { mut windows, index, failure } = found;
        let (node, record) = (windows.node, windows.records[index].clone());
        let row = Row { timestamp: None, key: None, payload: &record, bytes: &record };
        let content = self.plan.show(node, &Call::Finish, &row);
        // Redaction relies on this mark to find a secret that is cut short.
        let cut = if content.record.chars().nth(SHOWN_CHARS_MAX).is_some() { "…" } else { "" };
        windows.failure = Failure {
            message: format!("{}\nThe record: {:.SHOWN_CHARS_MAX$}{cut}", failure.message, content.record),
            ..failure.clone()
        };
        self.run_anew(vec![node]).await?;
        let skips = self.reporter.settings.skips;
        let value = if skips { self.edited(&windows, WindowEdit::Remove(index)).await? } else { Vec::new() };
        let Windows { call, entry, .. } = &windows;
        let read = [(entry.state, entry.state_key.clone())].into();
        let own = Undone { failure, has_met_outage: false, is_too_large: false, read, skippable: Skippable::Record };
        // Windows that end together have their bad records found in a row, however rare these were in the input.
        self.reporter.seen += index.saturating_sub(*passed) as u64;
        *passed = index.max(*passed);
        let culprit = Culprit { content, key: None, timestamp: None, input: None, origin: None };
        self.set_aside(node, call, &own, Suspect { culprit, key: Some(entry.key()), verdict: Verdict::Skippable })
            .await?;
        // The instance may have read the entry.
        self.opened.clear();
        self.store(entry, value).await
    }

    /// Returns the name of an entry's state, its waiting records, and its accumulators.
    async fn contents(&mut self, entry: &Entry) -> Result<(StoredStateName, Vec<Bytes>, Vec<Bytes>), TaskError> {
        let state = self.host().declared[&entry.state].clone();
        let name = self.plan.stored_name(&state);
        let Some(mut stored) = self.instance().stored_state() else { return Ok((name, Vec::new(), Vec::new())) };
        let asking = async {
            let records = stored.waiting_records(&name, &entry.value).await?;
            Ok::<_, GuestError>((records, stored.accumulators(&name, &entry.value).await?))
        };
        let (records, accumulators) = asking.await.map_err(|error| self.failed(error))?;
        Ok((name, payloads(&records), payloads(&accumulators)))
    }

    async fn edited(&mut self, windows: &Windows, edit: WindowEdit<'_>) -> Result<Vec<u8>, TaskError> {
        let Windows { name, entry, failure, .. } = windows;
        let Some(mut stored) = self.instance().stored_state() else { return Err(failure.clone().into()) };
        let why = match stored.edit(name, &entry.value, edit).await {
            Ok(value) => return Ok(value),
            Err(error) if error.kind == GuestErrorKind::Returned => error.message,
            Err(error) => return Err(self.failed(error)),
        };
        let remedy = format!(
            "fix the function, and upgrade the job with --from-checkpoint: the record cannot be skipped any more, \
             since {why}"
        );
        Err(failure.clone().with_remedy(remedy).into())
    }

    async fn store(&mut self, entry: &Entry, value: Vec<u8>) -> Result<(), TaskError> {
        let (state, change) =
            (entry.state, one_change(&entry.state_key, Some(&*value).filter(|value| !value.is_empty())));
        Ok(self.host().state.call(Effort::Much, move |all| Ok(all.put(state, &change)?)).await?)
    }
}
