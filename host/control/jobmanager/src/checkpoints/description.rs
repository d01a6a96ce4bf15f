//! The content of a checkpoint's `_metadata`. Users keep savepoints, so it is untrusted input.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_connector_api::Saved;
use millrace_job_core::{CompletedCheckpoint, OperatorState};
use millrace_types::{JobId, MAX_PARALLELISM_LIMIT, TenantId};
use postcard::de_flavors::{Flavor, Slice};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

/// The content of a `_metadata` file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Description {
    /// The tenant that wrote it.
    pub(crate) tenant: TenantId,
    pub(crate) job: JobId,
    pub(crate) checkpoint: CompletedCheckpoint,
}

/// The inputs that growing sources have listed, by operator uid. The description's format has no field for these
/// inputs, so they follow it in the file. Files of earlier releases end after the description.
type SeenInput = BTreeMap<String, Bytes>;

/// Maximum number of bytes of numbers and lengths in metadata that a client names. An empty element of a list has one
/// such byte, and takes 32 in memory. Texts and state do not count.
const FOREIGN_FIELDS_MAX: usize = 8 * 1024 * 1024;

static FOREIGN_DECODERS: Semaphore = Semaphore::const_new(2);

/// Input of which only so many bytes can be taken one by one.
struct Budgeted<'de> {
    bytes: Slice<'de>,
    left: usize,
}

impl<'de> Flavor<'de> for Budgeted<'de> {
    type Remainder = &'de [u8];
    type Source = &'de [u8];

    fn pop(&mut self) -> postcard::Result<u8> {
        // Decoding has no other use for this error.
        self.left = self.left.checked_sub(1).ok_or(postcard::Error::CollectStrError)?;
        self.bytes.pop()
    }

    fn try_take_n(&mut self, count: usize) -> postcard::Result<&'de [u8]> {
        self.bytes.try_take_n(count)
    }

    fn finalize(self) -> postcard::Result<&'de [u8]> {
        self.bytes.finalize()
    }
}

impl Description {
    pub(crate) fn encode(&self) -> Result<Vec<u8>, postcard::Error> {
        let operators = self.checkpoint.operators.iter();
        let seen = operators.filter_map(|(uid, state)| Some((uid.clone(), state.source.as_ref()?.seen.clone()?)));
        postcard::to_extend(&seen.collect::<SeenInput>(), postcard::to_stdvec(self)?)
    }

    /// Decodes what the cluster itself has written.
    pub(crate) fn decode(payload: &[u8]) -> Result<Self, String> {
        Self::decode_within(payload, usize::MAX)
    }

    /// Decodes what a client may have written, within limits on memory and on the threads that it keeps busy.
    pub(crate) async fn decode_foreign(payload: Bytes) -> Result<Self, String> {
        let turn = FOREIGN_DECODERS.acquire().await;
        let decoded = tokio::task::spawn_blocking(move || (Self::decode_within(&payload, FOREIGN_FIELDS_MAX), turn).0);
        decoded.await.map_err(|error| error.to_string())?
    }

    fn decode_within(payload: &[u8], fields_max: usize) -> Result<Self, String> {
        let unreadable = |error| match error {
            postcard::Error::CollectStrError => format!("its lists have more than {fields_max} bytes of numbers"),
            error => error.to_string(),
        };
        let mut decoder =
            postcard::Deserializer::from_flavor(Budgeted { bytes: Slice::new(payload), left: fields_max });
        let mut description = Self::deserialize(&mut decoder).map_err(unreadable)?;
        let rest = decoder.finalize().map_err(unreadable)?;
        let mut decoder = postcard::Deserializer::from_flavor(Budgeted { bytes: Slice::new(rest), left: fields_max });
        let seen = if rest.is_empty() {
            SeenInput::new()
        } else {
            SeenInput::deserialize(&mut decoder).map_err(unreadable)?
        };
        for (uid, seen) in seen {
            let state = description.checkpoint.operators.get_mut(&uid).and_then(|state| state.source.as_mut());
            state.ok_or("it lists input of an operator that is not a source")?.seen = Some(seen);
        }
        // A job takes these numbers over, and allocates by them.
        let CompletedCheckpoint { operators, stats, .. } = &description.checkpoint;
        let of_operators = operators.values().flat_map(|state| [state.parallelism, state.max_parallelism]);
        match of_operators.chain(stats.values().map(|vertex| vertex.parallelism)).max() {
            Some(highest) if highest > MAX_PARALLELISM_LIMIT => {
                Err(format!("it has {highest} subtasks or key groups, but the limit is {MAX_PARALLELISM_LIMIT}"))
            }
            _ => Ok(description),
        }
    }
}

/// Returns the state of a source; `None` for any other operator.
pub(crate) fn saved_source(operator: &OperatorState) -> Option<Saved> {
    let state = operator.source.as_ref()?;
    let splits = state.splits.iter().map(|split| (split.split.to_vec(), split.offset.to_vec()));
    Some(Saved { splits: splits.collect(), seen: state.seen.as_deref().map(Vec::from) })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_protocol::OperatorSnapshot;
    use millrace_types::{CheckpointId, SnapshotKind, Timestamp};

    use super::*;

    #[test]
    fn empty_elements_count_against_the_limit_and_long_ones_do_not() {
        let decoded = |committables| {
            let subtasks = BTreeMap::from([(0, OperatorSnapshot { committables, ..OperatorSnapshot::default() })]);
            let checkpoint = CompletedCheckpoint {
                id: CheckpointId(1),
                kind: SnapshotKind::Savepoint { stop: true },
                triggered_at: Timestamp(0),
                completed_at: Timestamp(0),
                folder: None,
                operators: BTreeMap::from([(
                    "sink".to_owned(),
                    OperatorState { subtasks, ..OperatorState::default() },
                )]),
                in_flight: Vec::new(),
                stats: BTreeMap::new(),
            };
            let description =
                Description { tenant: TenantId::default_tenant(), job: JobId::from_bytes([1; 16]), checkpoint };
            Description::decode_within(&description.encode().unwrap(), 1_000)
        };
        assert!(decoded(vec![vec![0; 100_000].into()]).is_ok());
        assert!(decoded(vec![Bytes::new(); 1_000]).unwrap_err().contains("more than 1000"));
    }
}
