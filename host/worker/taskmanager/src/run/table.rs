//! The store of a table: applies the changes that its sink sends to keyed state.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_connector_api::table::{ROWS_STATE, Table, split_value, value_of};
use millrace_protocol::Note;
use millrace_sandbox::{HostError, OperatorHost, StateDescriptor};
use millrace_state::state_key;
use millrace_types::{Failure, FailureKind, NodeId, StateKind};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change, read_values};

use crate::run::host::SegmentHost;
use crate::run::shared::{TaskError, TaskShared};
use crate::run::snapshot::OperatorParts;

/// The number of the only state.
const ROWS: u32 = 0;

pub(crate) struct TableStore {
    pub host: SegmentHost,
    is_keyed: bool,
    /// The table with each set of columns that it has had, from the original to the current one.
    layouts: Vec<Table>,
    shared: Arc<TaskShared>,
}

/// A change to a table without a key, as it applies to the rows of one layout.
struct Target<'a> {
    state_key: Vec<u8>,
    change: Cow<'a, [u8]>,
}

/// Returns the entries that a change may apply to, in order of preference. An insert has the current layout. A delete may
/// mean an older row, and then has values for columns that the row lacks.
fn targets<'a>(layouts: &[Table], key: &[u8], change: &'a [u8]) -> Result<Vec<Target<'a>>, HostError> {
    if layouts.len() == 1 {
        return Ok(vec![Target { state_key: state_key(key, &[]), change: Cow::Borrowed(change) }]);
    }

    let mut targets = Vec::new();
    for (number, layout) in layouts.iter().enumerate().rev() {
        let narrowed = layout.with_all_columns(change).ok_or_else(malformed)?;
        let identity = layout.row_identity(&narrowed).ok_or_else(malformed)?;
        let sub_key = if number == 0 { &[][..] } else { &identity };
        targets.push(Target { state_key: state_key(key, sub_key), change: Cow::Owned(narrowed) });
    }
    Ok(targets)
}

fn push_row(changes: &mut BatchBuilder, state_key: &[u8], count: i64, row: &[u8]) {
    let value = value_of(count, row);
    changes.push_change(state_key, if count > 0 { Change::Set(&value) } else { Change::Delete });
}

fn malformed() -> HostError {
    HostError::Contract("a row of the table cannot be read".to_owned())
}

impl TableStore {
    /// `restored` has the fingerprints of the state that the store starts from.
    pub(crate) async fn open(
        table: &Table,
        restored: &BTreeMap<String, String>,
        node: NodeId,
        mut host: SegmentHost,
        shared: Arc<TaskShared>,
    ) -> Result<Self, Failure> {
        let current = table.fingerprint();
        let first = restored.get(ROWS_STATE).unwrap_or(&current).clone();
        let previous = Note::Columns.read(restored).unwrap_or(&first);
        table.check_continues(previous).map_err(|why| Failure::new(FailureKind::InvalidApplication, why))?;

        let mut fingerprints = vec![&first];
        fingerprints.extend((1..restored.len()).map_while(|number| Note::EarlierColumns(number).read(restored)));
        fingerprints.extend([previous, &current]);
        fingerprints.dedup();
        let layouts: Option<_> = fingerprints.into_iter().map(|fingerprint| table.as_of(fingerprint)).collect();
        let layouts = layouts
            .ok_or_else(|| Failure::new(FailureKind::Internal, "the earlier columns of the table cannot be read"))?;

        let rows = StateDescriptor {
            node,
            name: ROWS_STATE.to_owned(),
            fingerprint: first,
            kind: StateKind::Keyed,
            expires: false,
        };
        host.bind_states(&[rows]).await?;
        host.account_for_state().await?;
        Ok(Self { host, is_keyed: !table.key().is_empty(), layouts, shared })
    }

    pub(crate) async fn snapshot(&mut self) -> Result<BTreeMap<String, OperatorParts>, TaskError> {
        let mut parts = self.host.seal().await?;
        if let [_, between @ .., current] = self.layouts.as_slice() {
            for part in parts.values_mut() {
                Note::Columns.write(&mut part.fingerprints, current.fingerprint());
                for (layout, number) in between.iter().zip(1..) {
                    Note::EarlierColumns(number).write(&mut part.fingerprints, layout.fingerprint());
                }
            }
        }
        Ok(parts)
    }

    pub(crate) async fn process(&mut self, batch: &BatchView) -> Result<(), TaskError> {
        let applied = if self.is_keyed { self.upsert(batch).await } else { self.count_rows(batch).await };
        applied.map_err(|error| self.shared.guest_failed(Failure::new(FailureKind::Internal, error.to_string())))
    }

    async fn upsert(&mut self, batch: &BatchView) -> Result<(), HostError> {
        let mut rows = BTreeMap::new();
        for change in batch.rows() {
            rows.insert(change.key.unwrap_or_default(), split_value(change.payload).ok_or_else(malformed)?);
        }

        let mut changes = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        for (key, (count, row)) in rows {
            push_row(&mut changes, &state_key(key, &[]), count, row);
        }
        self.host.put(ROWS, changes.finish()).await
    }

    async fn count_rows(&mut self, batch: &BatchView) -> Result<(), HostError> {
        let mut choices = Vec::new();
        for change in batch.rows() {
            choices.push(targets(&self.layouts, change.key.unwrap_or_default(), change.payload)?);
        }
        let mut counts = self.counts(&choices).await?;

        let mut rows = BTreeMap::new();
        for targets in &choices {
            for Target { state_key, change } in targets {
                let (added, row) = split_value(change).ok_or_else(malformed)?;
                let count = counts.entry(state_key).or_default();
                // A delete of a row that is not there must not cancel a later insert.
                if added > 0 || *count > 0 {
                    *count = count.saturating_add(added);
                    rows.insert(state_key, (*count, row));
                    break;
                }
            }
        }

        let mut changes = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        for (state_key, (count, row)) in rows {
            push_row(&mut changes, state_key, count, row);
        }
        self.host.put(ROWS, changes.finish()).await
    }

    /// Returns how many rows each of these entries stands for, by state key.
    async fn counts<'a>(&mut self, choices: &'a [Vec<Target<'_>>]) -> Result<BTreeMap<&'a [u8], i64>, HostError> {
        let mut counts: BTreeMap<_, _> =
            choices.iter().flatten().map(|target| (target.state_key.as_slice(), 0)).collect();
        let mut unknown: Vec<_> = counts.iter_mut().collect();
        // An answer may stop early, but has at least one value.
        while !unknown.is_empty() {
            let mut keys = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
            for (key, _) in &unknown {
                keys.push(None, Some(key), &[]);
            }
            let answer = BatchView::parse(self.host.get(ROWS, keys.finish()).await?.into()).map_err(|_| malformed())?;
            let values = read_values(&answer).map_err(|_| malformed())?;
            for ((_, count), value) in unknown.drain(..answer.len()).zip(values) {
                if let Some(value) = value.map_err(|_| malformed())? {
                    *count = split_value(value).ok_or_else(malformed)?.0;
                }
            }
        }
        Ok(counts)
    }
}
