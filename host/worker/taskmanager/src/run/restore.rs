//! Restores the operators of a task: the state and timers of a checkpoint or savepoint.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::blocking;
use millrace_connector_api::table::ROWS_STATE;
use millrace_graph::StreamNode;
use millrace_protocol::{Note, OperatorRestore, StateBlob, StateSegment, TaskDeployment, TaskRestore};
use millrace_state::{KeyedRestore, OperatorState, SegmentInput, SegmentSource};
use millrace_storage::{CheckpointStoreError, StorageAccess};
use millrace_task_core::{ChainSegment, SegmentChain, SegmentHandle};
use millrace_types::{Failure, FailureKind, KeyGroupRange, NodeId};
use tokio::runtime::Handle;

use crate::run::shared::wall_clock_ms;
use crate::run::state::GuestState;
use crate::run::uploads::{Chains, TaskCopies};

/// Maximum number of segments that are opened at a time.
const OPENED_AT_ONCE_MAX: usize = 8;

/// Returns the base folder for the paths in a restored checkpoint.
pub(crate) fn folder(restore: &TaskRestore, task: &TaskDeployment) -> String {
    restore.folder.clone().unwrap_or_else(|| task.settings.checkpoints.folder.clone())
}

/// Converts an error from reading a checkpoint. The job falls back to the previous checkpoint, unless the error may be
/// temporary.
fn unreadable(error: &CheckpointStoreError) -> Failure {
    let kind = if error.is_state_lost() { FailureKind::StateUnreadable } else { FailureKind::Checkpoint };
    let failure = Failure::new(kind, error.to_string());
    match error.remedy() {
        Some(remedy) => failure.with_remedy(remedy),
        None => failure,
    }
}

/// Reads a blob of a restored checkpoint, whose paths are relative to `folder`.
pub(crate) async fn read_blob(storage: &StorageAccess, folder: &str, blob: &StateBlob) -> Result<Bytes, Failure> {
    match blob {
        StateBlob::Inline(bytes) => Ok(bytes.clone()),
        file @ StateBlob::File { .. } => {
            let store = storage.open_at(folder).map_err(|error| unreadable(&error))?;
            store.read_blob(file).await.map_err(|error| unreadable(&error))
        }
    }
}

fn decode_operator_state(uid: &str, bytes: &[u8]) -> Result<OperatorState, Failure> {
    OperatorState::decode(bytes).map_err(|error| {
        let message = format!("the state of the operator \"{uid}\" cannot be read: {error}");
        Failure::new(FailureKind::StateUnreadable, message)
    })
}

/// A subtask's share of an operator's non-keyed state in a checkpoint.
pub(crate) struct RestoredState {
    pub state: OperatorState,
    pub fingerprints: BTreeMap<String, String>,
}

/// Returns the state of a native operator, which is not keyed; `None` if the checkpoint has none.
pub(crate) async fn operator_state(
    task: &TaskDeployment,
    storage: &StorageAccess,
    uid: &str,
) -> Result<Option<RestoredState>, Failure> {
    let Some(restore) = &task.restore else { return Ok(None) };
    let Some(operator) = restore.operators.get(uid) else { return Ok(None) };
    let folder = folder(restore, task);
    let mut earlier = BTreeMap::new();
    for (subtask, blob) in &operator.operator_state {
        earlier.insert(*subtask, decode_operator_state(uid, &read_blob(storage, &folder, blob).await?)?);
    }
    let subtask = task.attempt.subtask;
    let parallelism = task.vertex.parallelism;
    let state = OperatorState::redistribute(&earlier, operator.parallelism, subtask, parallelism);
    Ok(Some(RestoredState { state, fingerprints: operator.fingerprints.clone() }))
}

/// Restores the operators of an empty state. Also returns the segments that it has loaded into memory.
pub(crate) async fn restore(
    task: &TaskDeployment,
    storage: &StorageAccess,
    copies: &TaskCopies,
    state: GuestState,
) -> Result<(GuestState, Chains), Failure> {
    let Some(restore) = &task.restore else { return Ok((state, Chains::new())) };
    let mut found = Vec::new();
    for (node, uid) in state.uids.clone() {
        if let Some(operator) = restore.operators.get(&uid) {
            found.push((node, uid, operator.clone()));
        }
    }
    let vertex = &task.vertex;
    let restorer = Restorer {
        storage: storage.clone(),
        job_folder: task.settings.checkpoints.folder.clone(),
        foreign: restore.folder.as_deref().map(Arc::from),
        is_checkpointed: task.settings.checkpoints.periodic,
        key_groups: KeyGroupRange::of_subtask(task.attempt.subtask, vertex.parallelism, vertex.max_parallelism),
        subtask: task.attempt.subtask,
        parallelism: vertex.parallelism,
        runtime: Handle::current(),
        copies: copies.clone(),
        state,
        chains: Chains::new(),
    };
    blocking(move || Ok(restorer.restore_all(found))).await?
}

struct Restorer {
    storage: StorageAccess,
    job_folder: String,
    foreign: Option<Arc<str>>,
    /// Whether the job takes periodic checkpoints.
    is_checkpointed: bool,
    key_groups: KeyGroupRange,
    subtask: u32,
    parallelism: u32,
    runtime: Handle,
    copies: TaskCopies,
    state: GuestState,
    chains: Chains,
}

impl Restorer {
    fn restore_all(
        mut self,
        operators: Vec<(NodeId, String, OperatorRestore)>,
    ) -> Result<(GuestState, Chains), Failure> {
        let segments = operators.iter().flat_map(|(.., operator)| operator.keyed.iter().flatten());
        if self.state.is_large(segments.map(|segment| segment.blob.byte_len()).fold(0, u64::saturating_add)) {
            self.state.spill()?;
        }
        for (node, uid, operator) in operators {
            self.restore_keyed(node, &uid, &operator)?;
            self.restore_operator_state(&uid, &operator)?;
        }
        if let Some(disk) = self.state.backend.disk() {
            disk.warm();
        }
        Ok((self.state, self.chains))
    }

    /// Opens segments, several at a time: each is either read in full to check it, or waits for S3.
    fn open_all(&mut self, handles: &[SegmentHandle]) -> Result<Vec<Arc<dyn SegmentSource>>, CheckpointStoreError> {
        let in_place = self.state.backend.disk().and(self.state.disk.as_deref());
        let Self { storage, job_folder, runtime, copies, is_checkpointed, .. } = self;
        let open = |handle: &SegmentHandle| -> Result<Arc<dyn SegmentSource>, _> {
            let _context = runtime.enter();
            let Some(disk) = in_place else { return Ok(Arc::new(copies.restore(storage, handle)?)) };
            let store = storage.open_at(handle.folder.as_deref().unwrap_or(job_folder))?;
            // Without checkpoints the job never copies its savepoint, whose owner may delete it. An open file outlives
            // that, but an object does not.
            if handle.folder.is_some() && !*is_checkpointed && !store.is_local() {
                return disk.download(&store, &handle.blob);
            }
            disk.open(store, &handle.blob)
        };
        let open_some = |some: &[SegmentHandle]| -> Vec<_> {
            if some.iter().filter(|handle| handle.blob.path().is_some()).count() < 2 {
                return some.iter().map(open).collect();
            }
            std::thread::scope(|scope| {
                let threads: Vec<_> = some.iter().map(|handle| scope.spawn(|| open(handle))).collect();
                threads.into_iter().map(|thread| thread.join().unwrap_or(Err(CheckpointStoreError::Closed))).collect()
            })
        };
        handles.chunks(OPENED_AT_ONCE_MAX).flat_map(open_some).collect()
    }

    fn restore_keyed(&mut self, node: NodeId, uid: &str, operator: &OperatorRestore) -> Result<(), Failure> {
        let handle =
            |segment: &StateSegment| SegmentHandle { blob: segment.blob.clone(), folder: self.foreign.clone() };
        let handles: Vec<_> = operator.keyed.iter().flatten().map(handle).collect();
        let sources = self.open_all(&handles).map_err(|error| unreadable(&error))?;
        let mut opened = handles.into_iter().zip(sources);
        let mut inputs = Vec::with_capacity(operator.keyed.len());
        let mut chain = Vec::with_capacity(operator.keyed.len());
        for subtask in &operator.keyed {
            let mut segments = Vec::new();
            let mut handles = Vec::new();
            for (segment, (handle, source)) in subtask.iter().zip(&mut opened) {
                let key_groups = segment.key_groups;
                let bytes = segment.blob.byte_len();
                segments.push(SegmentInput { source, key_groups });
                handles.push(ChainSegment { handle, key_groups, bytes });
            }
            inputs.push(segments);
            chain.push(handles);
        }
        let (fingerprints, is_foreign) = (&operator.fingerprints, self.foreign.is_some());
        let restore =
            KeyedRestore { uid, fingerprints, segments: inputs, is_foreign, expired_at: Some(wall_clock_ms()) };
        let GuestState { backend, timers, .. } = &mut self.state;
        backend.restore(restore, |timer| timers.restore(node, &timer).map_err(Failure::from))?;
        if backend.disk().is_none() {
            self.chains.insert(uid.to_owned(), SegmentChain::restored(self.key_groups, chain));
        }
        Ok(())
    }

    fn restore_operator_state(&mut self, uid: &str, operator: &OperatorRestore) -> Result<(), Failure> {
        let mut earlier = BTreeMap::new();
        for (subtask, blob) in &operator.operator_state {
            let folder = self.foreign.as_deref().unwrap_or(&self.job_folder);
            let bytes = self.runtime.block_on(read_blob(&self.storage, folder, blob))?;
            earlier.insert(*subtask, decode_operator_state(uid, &bytes)?);
        }
        if earlier.is_empty() {
            return Ok(());
        }
        let own = OperatorState::redistribute(&earlier, operator.parallelism, self.subtask, self.parallelism);
        Ok(self.state.backend.restore_operator_state(uid, &operator.fingerprints, &own)?)
    }
}

/// Returns the transactions that a sink has to commit before anything else.
pub(crate) fn committables(restore: &TaskRestore, uid: &str) -> Vec<Bytes> {
    restore.operators.get(uid).map(|operator| operator.committables.clone()).unwrap_or_default()
}

/// Returns the lineage of a sink. That of a table's sink is the fingerprint of the rows.
pub(crate) fn lineage(restore: &TaskRestore, sink: &StreamNode) -> Option<String> {
    let of_table = restore.operators.get(&sink.store_uid()).and_then(|store| store.fingerprints.get(ROWS_STATE));
    of_table.or_else(|| Note::Lineage.read(&restore.operators.get(&sink.uid)?.fingerprints)).cloned()
}

/// Returns the counter that a sink's subtask had at the restored barrier.
pub(crate) fn sink_counter(restore: &TaskRestore, uid: &str, subtask: u32) -> Option<u64> {
    Note::SinkCounter(subtask).read(&restore.operators.get(uid)?.fingerprints)?.parse().ok()
}
