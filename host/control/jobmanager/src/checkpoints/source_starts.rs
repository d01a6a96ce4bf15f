//! Where a job's native sources begin, decided once when the job is submitted
//! (`docs/decisions/053-where-sources-begin.md`).
//!
//! A source revises the splits of the savepoint that the job starts from, or lists splits that fix a moment such as
//! "now". The result lies in the job's checkpoint folder until the job ends.
//!
//! Invariant: the result is durable before the job is recorded, so every attempt under every leader begins there.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, ConnectorError, Revision, Saved, SourceConnector};
use millrace_connector_registry::JobComponents;
use millrace_graph::{JobGraph, NativeConnector, NodeKind, Partitioning, StreamNode};
use millrace_job_core::{CompletedCheckpoint, SourceState, SplitListing, SplitState, StartFrom, counted};
use millrace_protocol::SplitId;
use millrace_storage::{CheckpointStoreError, StorageAccess, StorageLocation};
use millrace_types::{Failure, FailureKind, JobId, RemedyCode};
use serde::{Deserialize, Serialize};

use crate::checkpoints::checkpoint_files::{delete_folder, of_store, open, opened};

/// The subfolder of a job's folder that has the file.
const FOLDER: &str = "sources";

/// How to start a source without its saved state.
const START_ANEW: &str = "give the source a new uid, and run the job with --allow-non-restored-state";

/// The state that one source begins with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Start {
    V1 {
        /// Splits with their offsets.
        splits: Vec<(Vec<u8>, Vec<u8>)>,
        seen: Option<Vec<u8>>,
    },
}

/// The sources whose start was decided, by uid.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct SourceStarts {
    by_uid: BTreeMap<String, Start>,
    /// Warnings about the restored state, such as what the sources have changed in it, for whoever submitted the job.
    #[serde(skip)]
    pub(crate) notes: Vec<String>,
}

impl SourceStarts {
    /// Asks the sources of a graph where they begin. `from` is the checkpoint that the job starts from.
    ///
    /// # Errors
    /// If a source cannot be listed, or cannot continue from that checkpoint.
    pub(crate) async fn decide(
        job: JobId,
        graph: &JobGraph,
        from: Option<&CompletedCheckpoint>,
        policy: &AccessPolicy,
        code: &JobComponents<'_>,
    ) -> Result<Self, Failure> {
        let (mut by_uid, mut notes) = (BTreeMap::new(), Vec::new());
        for (vertex, node, connector) in native_sources(graph) {
            let source = millrace_connector_registry::source_with_code(connector, code).await;
            let source = source.map_err(|error| Failure::from(error).in_operator(&node.name))?;
            let operator = from.and_then(|checkpoint| checkpoint.operators.get(&node.uid));
            let saved = match operator.and_then(|operator| Some((operator.source.as_ref()?, operator.is_finished()))) {
                Some((state, is_finished)) => revise(node, &*source, state, is_finished, policy, &mut notes).await,
                None => list(&*source, graph.vertices[vertex].parallelism, policy).await,
            };
            if let Some(Saved { splits, seen }) =
                saved.map_err(|failure| policy.secrets.used.hide_in(failure).in_operator(&node.name))?
            {
                by_uid.insert(node.uid.clone(), Start::V1 { splits, seen });
            }
        }
        notes.extend(from.into_iter().flat_map(|checkpoint| restarted_operators(graph, checkpoint)));
        notes.iter().for_each(|note| tracing::warn!(%job, "{note}"));
        Ok(Self { by_uid, notes })
    }

    /// Returns false if [`Self::decide`] has nothing to decide for such a job.
    pub(crate) fn may_exist(graph: &JobGraph, is_restored: bool) -> bool {
        let mut sources =
            native_sources(graph).into_iter().filter_map(|(_, _, it)| millrace_connector_registry::source(it).ok());
        sources.any(|source| is_restored || source.lists_once())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_uid.is_empty()
    }

    /// Replaces the splits that were revised in the checkpoint that the job starts from.
    pub(crate) fn apply(&self, start_from: &mut StartFrom) {
        for (uid, Start::V1 { splits, seen }) in &self.by_uid {
            let operator = Arc::make_mut(&mut start_from.from.checkpoint).operators.get_mut(uid);
            let Some(state) = operator.and_then(|operator| operator.source.as_mut()) else { continue };
            let split = |(id, (split, offset)): (u32, &(Vec<u8>, Vec<u8>))| SplitState {
                id: SplitId(id),
                split: split.clone().into(),
                offset: offset.clone().into(),
                held: !offset.is_empty(),
            };
            state.splits = (state.finished..).zip(splits).map(split).collect();
            state.seen = seen.clone().map(Bytes::from);
        }
    }

    /// Returns the first listing of a source, if it was decided.
    pub(crate) fn listing(&self, uid: &str) -> Option<SplitListing> {
        let Start::V1 { splits, seen } = self.by_uid.get(uid)?;
        let splits = splits.iter().map(|(split, _)| split.clone()).collect();
        Some(SplitListing { splits, seen: seen.clone().map(Bytes::from) })
    }

    /// Stores the starts. A job that takes no checkpoints does not depend on their folder, and runs even if this fails.
    pub(crate) async fn write(
        &self,
        storage: &StorageAccess,
        job_folder: &StorageLocation,
        is_checkpointed: bool,
    ) -> Result<(), Failure> {
        if self.is_empty() {
            return Ok(());
        }
        let payload = postcard::to_stdvec(self).map_err(|error| {
            Failure::new(
                FailureKind::Internal,
                format!("the start positions of the sources cannot be encoded: {error}"),
            )
        })?;
        let writing = async {
            open(storage, job_folder, true).await?.write_metadata(Some(FOLDER), payload.into()).await.map_err(of_store)
        };
        match writing.await {
            Err(failure) if !is_checkpointed => {
                tracing::warn!(%failure, "the start positions of a job's sources were not stored: a new leader will determine them again");
                Ok(())
            }
            written => written,
        }
    }

    /// Returns `None` if the job's folder has no such file.
    pub(crate) async fn read(storage: &StorageAccess, job_folder: &StorageLocation) -> Result<Option<Self>, Failure> {
        let read = match opened(storage, job_folder, false).await? {
            Ok(store) => store.read_metadata(Some(FOLDER)).await,
            Err(error) => Err(error),
        };
        let payload = match read {
            Err(CheckpointStoreError::Missing { .. }) => return Ok(None),
            read => read.map_err(of_store)?,
        };
        postcard::from_bytes(&payload).map(Some).map_err(|error| {
            Failure::new(FailureKind::StateUnreadable, format!("{job_folder}/{FOLDER} cannot be read: {error}"))
                .with_remedy("it was written by another version of Millrace: submit the job again")
        })
    }

    /// Deletes the file of a job that has ended or was refused, and the job's folder if nothing else is in it.
    pub(crate) async fn delete(storage: &StorageAccess, job_folder: &StorageLocation) {
        if let Err(failure) = delete_folder(storage, &job_folder.join(FOLDER)).await {
            tracing::warn!(%job_folder, %failure, "the start positions of a job's sources could not be deleted");
        }
        if let StorageLocation::Local(path) = job_folder {
            // This fails if the folder has checkpoints.
            let _ = tokio::fs::remove_dir(path).await;
        }
    }
}

/// Returns each native source with the position of its vertex.
fn native_sources(graph: &JobGraph) -> Vec<(usize, &StreamNode, &NativeConnector)> {
    let sources = graph.sources().filter_map(|(vertex, _, node)| {
        let NodeKind::NativeSource(connector) = &node.kind else { return None };
        Some((vertex, node, connector))
    });
    sources.collect()
}

async fn list(source: &dyn SourceConnector, readers: u32, policy: &AccessPolicy) -> Result<Option<Saved>, Failure> {
    if !source.lists_once() {
        return Ok(None);
    }
    let listing = source.splits(None, readers, policy).await?;
    let splits = listing.splits.into_iter().map(|split| (split, Vec::new())).collect();
    Ok(Some(Saved { splits, seen: listing.seen }))
}

/// Returns a warning for each keyed operator that had finished, and that gets new input.
fn restarted_operators(graph: &JobGraph, checkpoint: &CompletedCheckpoint) -> Vec<String> {
    let mut warnings = Vec::new();
    for (at, vertex) in graph.vertices.iter().enumerate() {
        let Some((_, head)) = vertex.nodes.first() else { continue };
        let had_finished = checkpoint.operators.get(&head.uid).is_some_and(|state| !state.finished.is_empty());
        let is_keyed =
            graph.edges.iter().any(|edge| edge.target_vertex == at && edge.partitioning == Partitioning::Hash);

        if !had_finished || !is_keyed || !checkpoint.has_new_input(graph, at) {
            continue;
        }

        let state = checkpoint.operators.get(&head.uid);
        let stored_subtasks = checkpoint.stats.get(&vertex.id).map(|stats| stats.subtasks.len() as u32);
        if stored_subtasks == state.map(|state| state.parallelism) {
            warnings.push(format!(
                "\"{}\" had ended or was drained, so its open windows and timers have fired early. Such a window \
                 emits again if it gets new records, with only those. Time ranges in OVER windows and interval joins \
                 start empty too. To keep all of these, stop without --drain",
                head.name
            ));
        } else {
            warnings.push(format!(
                "\"{}\" had ended or was drained, so its windows have fired and its state may be gone: new results \
                 may cover only the new records. To continue with all state, use a savepoint from before the end",
                head.name
            ));
        }
    }
    warnings
}

async fn revise(
    node: &StreamNode,
    source: &dyn SourceConnector,
    state: &SourceState,
    is_finished: bool,
    policy: &AccessPolicy,
    all_notes: &mut Vec<String>,
) -> Result<Option<Saved>, Failure> {
    if is_finished && source.is_endless() {
        all_notes.push(format!(
            "source \"{}\" had ended, or was drained by a release before 0.5, so it reads no new records. To process \
             new input, run the job without the savepoint. That starts with empty state and repeats the output of \
             any input that it reads again, so limit the source to the new input or write to an empty destination",
            node.name
        ));
    }

    let refused = |message: String| {
        let failure = Failure::new(FailureKind::InvalidApplication, message);
        failure.with_remedy(START_ANEW).recommending(RemedyCode::AllowNonRestoredState)
    };
    let splits = state.splits.iter().map(|split| (split.split.to_vec(), split.offset.to_vec())).collect();
    let saved = Saved { splits, seen: state.seen.as_ref().map(|seen| seen.to_vec()) };
    let Revision { saved, notes } = match source.revise(&saved, policy).await {
        Ok(Some(revision)) => revision,
        Ok(None) => return Ok(None),
        Err(ConnectorError::BadSplit { connector }) => {
            return Err(refused(format!("the saved state of \"{}\" is not that of a {connector} source", node.uid)));
        }
        Err(error) => return Err(error.into()),
    };
    if is_finished && !saved.splits.is_empty() {
        let splits = counted(saved.splits.len(), "new split");
        return Err(refused(format!("the source had ended or was drained, so it cannot read {splits} of its input")));
    }
    all_notes.extend(notes.iter().map(|note| format!("source \"{}\": {note}", node.name)));
    Ok(Some(saved))
}
