//! Shows the state in a checkpoint or savepoint as JSON. It reads the files in place, one subtask after the other, so
//! its memory does not grow with the state.

mod export;
mod operator;
mod report;

use millrace_job_core::CompletedCheckpoint;
use millrace_rest_api::{StateReport, StatefulOperator};
use millrace_sandbox::{MemoryBudget, Purpose, Reservation};
use millrace_storage::StorageAccess;
use millrace_types::{TenantId, suggestion};

use crate::checkpoints::checkpoint_files;
use crate::error::{DispatcherError, blocking};
use operator::{StoredOperator, fingerprints};

/// A snapshot, with the files of one operator open.
pub struct Inspection {
    /// The report without an operator.
    overview: StateReport,
    operator: Option<StoredOperator>,
    _memory: Option<Reservation>,
}

fn stateful_operators(checkpoint: &CompletedCheckpoint) -> Vec<StatefulOperator> {
    let operators = checkpoint.operators.iter().map(|(uid, state)| {
        let blobs = state.subtasks.values().flat_map(|it| it.keyed.iter().map(|it| &it.blob).chain(&it.operator_state));
        let bytes = blobs.fold(0, |sum: u64, blob| sum.saturating_add(blob.byte_len()));
        StatefulOperator { uid: uid.clone(), states: fingerprints(state).into_keys().cloned().collect(), bytes }
    });
    operators.filter(|operator| operator.bytes > 0 || !operator.states.is_empty()).collect()
}

impl Inspection {
    /// Opens the savepoint or checkpoint in a folder, without a cluster.
    pub async fn of_folder(storage: &StorageAccess, folder: &str, uid: Option<&str>) -> Result<Self, DispatcherError> {
        let description = checkpoint_files::read_foreign(storage, &checkpoint_files::parse(folder)?).await?;
        Self::open(storage, description.checkpoint, uid).await
    }

    pub(crate) async fn open(
        storage: &StorageAccess,
        mut checkpoint: CompletedCheckpoint,
        uid: Option<&str>,
    ) -> Result<Self, DispatcherError> {
        let operators = stateful_operators(&checkpoint);
        let mut operator = None;
        if let Some(uid) = uid {
            let state = checkpoint.operators.remove(uid).ok_or_else(|| {
                let uids = || operators.iter().map(|operator| operator.uid.as_str());
                let hint = match suggestion(uid, uids()) {
                    Some(meant) => format!("did you mean \"{meant}\"?"),
                    None => format!("these operators have state: {:?}", uids().collect::<Vec<_>>()),
                };
                DispatcherError::NotFound(format!("no operator has the uid \"{uid:.256}\"; {hint}"))
            })?;
            let storage = storage.clone();
            let folder = checkpoint.folder.unwrap_or_default();
            operator = Some(
                blocking(move || StoredOperator::open(&storage.open_at(&folder)?, state, checkpoint.triggered_at))
                    .await?,
            );
        }
        let overview = StateReport {
            checkpoint: checkpoint.id.0,
            taken_at: checkpoint.triggered_at.0,
            operators: uid.is_none().then_some(operators),
            ..StateReport::default()
        };
        Ok(Self { overview, operator, _memory: None })
    }

    /// Waits until the budget has the memory that reading takes, and holds it until the inspection is dropped.
    pub(crate) async fn within(self, budget: &MemoryBudget, tenant: &TenantId) -> Result<Self, DispatcherError> {
        let bytes = self.operator.as_ref().map_or(0, StoredOperator::reading_bytes);
        // An estimate is no reason to refuse a request.
        let memory = budget.reserve(tenant, Purpose::Answer, bytes.min(budget.bytes_max())).await?;
        Ok(Self { _memory: Some(memory), ..self })
    }

    fn operator(&self) -> Result<&StoredOperator, DispatcherError> {
        self.operator.as_ref().ok_or_else(|| DispatcherError::Invalid("specify an operator by its uid".to_owned()))
    }

    /// Returns the state of a key. Without one, returns the largest keys, or the operators. Blocks.
    pub fn report(&self, key: Option<&str>, keys_max: usize) -> Result<StateReport, DispatcherError> {
        let mut found = self.overview.clone();
        match (key, &self.operator) {
            (Some(key), _) => report::of_key(self.operator()?, key, &mut found)?,
            (None, Some(operator)) => report::largest_keys(operator, keys_max, &mut found)?,
            (None, None) => {}
        }
        Ok(found)
    }

    /// Passes each entry and timer of the operator to `write` as a line of JSON, until that returns false. Blocks.
    pub fn export(&self, mut write: impl FnMut(String) -> bool) -> Result<(), DispatcherError> {
        export::all(self.operator()?, &mut write)
    }
}
