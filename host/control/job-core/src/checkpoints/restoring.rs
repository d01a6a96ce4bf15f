//! Restoring tasks from parts of a checkpoint, chosen by operator uid and key group. Chains and parallelism may
//! therefore differ from those of the checkpoint.
//!
//! - A subtask reads the segments of every earlier subtask that had some of its key groups, and skips the entries of
//!   other key groups.
//! - List state is distributed; union and broadcast state goes to all subtasks.
//! - Transactions that subtask n of a sink had prepared go to subtask n modulo the parallelism, and are committed
//!   first. Its counts of dropped rows go to the same subtask.
//! - Splits that readers held are distributed among the readers, with their offsets; splits that no reader had received
//!   wait as before.
//! - Records that a barrier had overtaken are processed before any others. Depending on their exchange they go to the
//!   subtasks of their keys, to all subtasks, or round-robin.
//!
//! Invariant: all tasks and sources of a region are restored from the same complete checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_graph::{GuestCode, JobGraph, JobVertex, NodeKind};
use millrace_protocol::{DataCounts, InFlight, Note, OperatorRestore, Rerouting, StateSegment, TaskRestore};
use millrace_types::{ExecutionState, Failure, FailureDetail, FailureKind, KeyGroupRange, RemedyCode};

use super::completed::{CompletedCheckpoint, OperatorState, StoredCheckpoint};
use super::coordinator::Coordinator;
use super::default_uids::{self, has_new_uid};
use super::inferred_columns;
use super::view::RestoredView;
use crate::counted::counted;
use crate::job::Job;
use crate::task::Task;

impl CompletedCheckpoint {
    /// Returns the state that a subtask starts with. [`super::fit_graph`] must have accepted the graph.
    pub fn restore(&self, graph: &JobGraph, vertex: usize, subtask: u32) -> TaskRestore {
        let job_vertex = &graph.vertices[vertex];
        let known = || job_vertex.nodes.iter().filter_map(|(_, node)| Some((node, self.operators.get(&node.uid)?)));
        let range = graph.key_group_range(vertex, subtask);
        let mut operators: BTreeMap<_, _> = known()
            .map(|(node, state)| (node.uid.clone(), operator_restore(state, subtask, job_vertex.parallelism, range)))
            .collect();

        // The sink of a table computes the keys of its rows, so it has to know the columns that its store has.
        for (_, node) in job_vertex.nodes.iter().filter(|(_, node)| matches!(node.kind, NodeKind::NativeSink(_))) {
            let Some(store) = self.operators.get(&node.store_uid()) else { continue };
            let fingerprints = store.subtasks.values().flat_map(|snapshot| snapshot.fingerprints.clone()).collect();
            operators.entry(node.store_uid()).or_insert(OperatorRestore { fingerprints, ..OperatorRestore::default() });
        }

        TaskRestore {
            checkpoint: self.id,
            folder: self.folder.as_deref().map(str::to_owned),
            finished: self.was_finished(job_vertex, job_vertex.parallelism, subtask)
                && !self.has_new_input(graph, vertex),
            operators,
            in_flight: self.in_flight_of(graph, vertex, subtask),
            checks_keys: false,
            is_fallback: false,
        }
    }

    /// Returns whether a new source, or one that continues after a drain, feeds a vertex. The vertex then has to run even if it
    /// had finished, because a finished task discards its input.
    pub fn has_new_input(&self, graph: &JobGraph, vertex: usize) -> bool {
        let new_sources = graph.sources().filter(|(_, _, source)| !self.operators.contains_key(&source.uid));
        let mut reached: BTreeSet<usize> = new_sources.map(|(vertex, ..)| vertex).collect();

        let mut unvisited: Vec<usize> = reached.iter().copied().collect();
        // The vertex of a reopened source is not counted, since some of its subtasks may really have ended.
        let is_reopened = |uid: &str| self.operators.get(uid).is_some_and(OperatorState::is_reopened);
        unvisited.extend(graph.sources().filter(|(_, _, source)| is_reopened(&source.uid)).map(|(vertex, ..)| vertex));

        while let Some(producer) = unvisited.pop() {
            let outputs = graph.edges.iter().filter(|edge| edge.source_vertex == producer);
            unvisited.extend(outputs.map(|edge| edge.target_vertex).filter(|consumer| reached.insert(*consumer)));
        }
        reached.contains(&vertex)
    }

    /// Returns whether a subtask of a vertex with this parallelism has nothing left to do. A new operator behind a
    /// finished head gets no records, so it is no reason to run the others to their end a second time.
    pub(crate) fn was_finished(&self, vertex: &JobVertex, parallelism: u32, subtask: u32) -> bool {
        vertex.nodes.iter().enumerate().all(|(position, (_, node))| {
            self.operators.get(&node.uid).map_or(position > 0, |state| {
                let same = state.parallelism == parallelism;
                state.is_finished() || (same && state.finished.contains(&subtask))
            })
        })
    }

    /// Returns the in-flight records of a subtask. If the parallelism is unchanged, each subtask gets its own. After a
    /// rescale, every subtask gets all keyed records and skips the keys that it does not own. Every subtask also gets
    /// one copy of broadcast records. Other records are distributed round-robin.
    fn in_flight_of(&self, graph: &JobGraph, vertex: usize, subtask: u32) -> Vec<InFlight> {
        let vertex = &graph.vertices[vertex];
        let consumes = |uid: &str| vertex.nodes.iter().any(|(_, node)| node.uid == uid);
        let own = |at_consumer: bool| {
            self.in_flight.iter().filter(move |stored| {
                let InFlight { target_uid, target_subtask, rerouting, .. } = &stored.records;
                let same = self.operators.get(target_uid).is_some_and(|old| old.parallelism == vertex.parallelism);
                let mine = match rerouting {
                    _ if same => *target_subtask == subtask,
                    Rerouting::ByKey => true,
                    Rerouting::Any => target_subtask % vertex.parallelism == subtask,
                    Rerouting::All => *target_subtask == 0,
                };
                stored.at_consumer == at_consumer && consumes(&stored.records.target_uid) && mine
            })
        };
        // Keep the order within each channel: the consumer's records come first.
        own(true).chain(own(false)).map(|stored| stored.records.clone()).collect()
    }
}

fn operator_restore(state: &OperatorState, subtask: u32, parallelism: u32, range: KeyGroupRange) -> OperatorRestore {
    let overlaps =
        |segment: &&StateSegment| segment.key_groups.start <= range.end && range.start <= segment.key_groups.end;
    let mut restore = OperatorRestore { parallelism: state.parallelism, ..OperatorRestore::default() };
    let mut counts = DataCounts::default();
    for (old, snapshot) in &state.subtasks {
        let keyed: Vec<_> = snapshot.keyed.iter().filter(overlaps).cloned().collect();
        if !keyed.is_empty() {
            restore.keyed.push(keyed);
        }
        restore.fingerprints.extend(snapshot.fingerprints.clone());
        restore.operator_state.extend(snapshot.operator_state.clone().map(|blob| (*old, blob)));
        if old % parallelism == subtask {
            restore.committables.extend(snapshot.committables.iter().cloned());
            counts.add_notes(&snapshot.fingerprints);
        }
    }
    Note::Drained.remove(&mut restore.fingerprints);
    counts.write_notes(&mut restore.fingerprints);
    restore
}

/// Fits a job's graph to the checkpoint that the job starts from. An operator without an explicit max parallelism takes
/// the max parallelism of its keyed state.
///
/// # Errors
/// - The checkpoint has state of operators that are not in the graph, and non-restored state is not allowed.
/// - A new operator would begin in the middle of the changes that it needs whole, and that is not allowed either.
/// - The inferred columns of a SQL table have changed, and that is not allowed either.
/// - An operator without a uid might get another one's state.
/// - The graph cannot use the max parallelism of the keyed state.
pub fn fit_graph(
    graph: &JobGraph,
    checkpoint: &CompletedCheckpoint,
    allow_non_restored_state: bool,
) -> Result<JobGraph, Failure> {
    let refused = |message: String, remedy: &str| {
        Err(Failure::new(FailureKind::InvalidApplication, message).with_remedy(remedy.to_owned()))
    };
    default_uids::check(graph, checkpoint)?;
    if !allow_non_restored_state {
        inferred_columns::check(graph, checkpoint)?;
    }
    let mut graph = graph.clone();
    for vertex in &mut graph.vertices {
        for (_, node) in &vertex.nodes {
            let Some(state) = checkpoint.operators.get(&node.uid) else { continue };
            let keyed = state.subtasks.values().any(|snapshot| !snapshot.keyed.is_empty());
            if !keyed || state.max_parallelism == vertex.max_parallelism {
                continue;
            }
            let stated = vertex.nodes.iter().any(|(_, node)| node.max_parallelism.is_some());
            let old = state.max_parallelism;
            let new = vertex.max_parallelism;
            let groups = counted(old, "key group");
            if stated {
                let message = format!(
                    "the state of operator \"{}\" has {groups}, but the operator declares a max parallelism of {new}",
                    node.uid
                );
                return refused(message, "set the operator's max parallelism to that of its state");
            }
            if vertex.parallelism > old {
                let message = format!(
                    "the state of operator \"{}\" has {groups}, too few for its parallelism of {}",
                    node.uid, vertex.parallelism
                );
                return refused(message, "run the job at a lower parallelism");
            }
            vertex.max_parallelism = old;
        }
        // Operators of one chain may have been in different chains before.
        let state = |uid: &str| checkpoint.operators.get(uid).filter(|state| !state.is_empty());
        let differs = |state: &OperatorState| {
            let keyed = state.subtasks.values().any(|snapshot| !snapshot.keyed.is_empty());
            keyed && state.max_parallelism != vertex.max_parallelism
        };
        if let Some((_, node)) = vertex.nodes.iter().find(|(_, node)| state(&node.uid).is_some_and(differs)) {
            let message = format!(
                "operator \"{}\" and another operator in its chain have different numbers of key groups",
                node.uid
            );
            return refused(message, "start a new chain at one of these operators");
        }
    }
    let known = |uid: &str| graph.vertices.iter().flat_map(|vertex| &vertex.nodes).any(|(_, node)| node.uid == uid);
    let in_flight = checkpoint.in_flight.iter().map(|stored| stored.records.target_uid.as_str());
    let matters = |uid: &str, state: &OperatorState| !state.is_empty() || has_new_uid(uid, &graph, checkpoint);
    let with_state =
        checkpoint.operators.iter().filter(|(uid, state)| matters(uid, state)).map(|(uid, _)| uid.as_str());
    let mut lost: Vec<&str> = with_state.chain(in_flight).filter(|uid| !known(uid)).collect();
    lost.sort_unstable();
    lost.dedup();
    if let Some(late) = late_follower(&graph, checkpoint).filter(|_| !allow_non_restored_state) {
        let dropped = if lost.is_empty() {
            String::new()
        } else {
            format!("; the state of {} would be dropped", lost.join(", "))
        };
        let message = format!(
            "operator {late} would begin empty while its input resumes with updates and deletes, so its result would \
             lack all earlier rows{dropped}"
        );
        let remedy = "rebuild the result: run this query as a new job, without a savepoint and into an empty table. \
             To accept a result with only the rows that change from now on, pass --allow-non-restored-state";
        return refused(message, remedy).map_err(|failure| failure.recommending(RemedyCode::AllowNonRestoredState));
    }
    if !lost.is_empty() && !allow_non_restored_state {
        let message = format!(
            "checkpoint {} has state of operators that the job does not have: {}",
            checkpoint.id,
            lost.join(", ")
        );
        let remedy = "give the operators these uids, or skip their state with --allow-non-restored-state, which loses \
             their totals and open windows, and the rows that a sink has not committed yet. If this is a changed SQL \
             query, which derives its own uids, rebuild the result: run it as a new job, or as a deployment's next \
             generation, that writes to an empty table";
        let failure = Failure::new(FailureKind::InvalidApplication, message)
            .with_remedy(remedy)
            .recommending(RemedyCode::AllowNonRestoredState);
        return Err(Failure { detail: Some(FailureDetail::UnrestoredState), ..failure });
    }
    mark_late(&mut graph, checkpoint);
    Ok(graph)
}

/// Tells those new operators that have asked for it that their input has begun without them.
fn mark_late(graph: &mut JobGraph, checkpoint: &CompletedCheckpoint) {
    let is_restored = |uid: &str| checkpoint.operators.contains_key(uid);
    for (_, node) in graph.vertices.iter_mut().flat_map(|vertex| &mut vertex.nodes) {
        if let NodeKind::Operator(code) = &mut node.kind
            && !is_restored(&node.uid)
            && code.late_after().any(is_restored)
        {
            GuestCode::LATE.clone_into(&mut code.config);
        }
    }
}

/// Returns the uid of a new operator that follows the changes of a restored one.
fn late_follower<'a>(graph: &'a JobGraph, checkpoint: &CompletedCheckpoint) -> Option<&'a str> {
    let is_restored = |uid: &str| checkpoint.operators.contains_key(uid);
    let mut new = graph
        .vertices
        .iter()
        .flat_map(|vertex| &vertex.nodes)
        .map(|(_, node)| node)
        .filter(|node| !is_restored(&node.uid));
    Some(&new.find(|node| node.kind.guest_code().is_some_and(|code| code.follows().any(is_restored)))?.uid)
}

impl Coordinator {
    /// Chooses the checkpoint that a region is restored from, if there is one.
    pub(crate) fn choose_restore(&mut self, job: &mut Job, region: usize) {
        debug_assert!(self.unsettled().is_none(), "the newest checkpoint has to be known");
        let Some(best) = self.best(region) else {
            self.restored_from.remove(&region);
            return;
        };
        let StoredCheckpoint { checkpoint, location } = best.stored.clone();
        self.restored_from.insert(region, checkpoint.id);
        let restored = RestoredView { id: checkpoint.id, kind: checkpoint.kind, at: job.now, location };
        let view = job.checkpoints_view();
        view.counts.restored += 1;
        view.latest_restored = Some(restored);
    }

    /// Returns whether a checkpoint has completed after this one.
    pub(crate) fn has_newer(&self, checkpoint: &CompletedCheckpoint) -> bool {
        self.ladder().any(|kept| kept.id() > checkpoint.id)
    }

    /// Returns the checkpoint that was chosen for a region.
    pub(crate) fn restored(&self, region: usize) -> Option<Arc<CompletedCheckpoint>> {
        let from = self.restored_from.get(&region)?;
        let chosen = self.ladder().find(|kept| kept.id() == *from)?;
        Some(Arc::clone(&chosen.stored.checkpoint))
    }

    /// If a task failed to read its state, marks the checkpoint as unreadable for the task's region. Returns the
    /// failure with the fallback checkpoint added to its message.
    pub(crate) fn note_unreadable(&mut self, job: &Job, task: Task, failure: &Failure) -> Option<Failure> {
        let begins = matches!(job.subtask(task).state, ExecutionState::Deploying | ExecutionState::Initializing);
        if failure.kind != FailureKind::StateUnreadable || !begins {
            return None;
        }
        let region = job.region_of(task);
        let from = *self.restored_from.get(&region)?;
        for kept in self.start_from.iter_mut().chain(&mut self.retained).filter(|kept| kept.id() == from) {
            kept.unreadable.insert(region);
        }
        let mut annotated = failure.clone();
        annotated.message = match self.best(region) {
            Some(next) => format!("{}; the job falls back from checkpoint {from} to {}", failure.message, next.id()),
            None => format!("{}; no checkpoint before {from} is left to fall back to", failure.message),
        };
        Some(annotated)
    }
}
