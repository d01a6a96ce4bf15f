//! Warnings for users who submit a valid job.

use std::collections::{BTreeMap, BTreeSet};

use millrace_connector_api::Delivery;
use millrace_connector_registry::{sink, source};
use millrace_graph::{JobGraph, NodeKind, Partitioning, StreamEdge, StreamGraph, StreamNode};
use millrace_inspect::StateType;
use millrace_job_core::CompletedCheckpoint;
use millrace_metadata_core::JobRecord;
use millrace_protocol::Note;
use millrace_storage::state_writer;
use millrace_types::{JobId, NodeId, SnapshotKind, Warning, WarningCode};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::interface::Interface;
use crate::job::run_settings::RunSettings;
use crate::job::starved_timers::may_be_endless;
use crate::job::stream_names::stream_of;
use crate::planning::planner::Plan;
use crate::planning::programs::warning_of_lost_keys;

/// How many more keys than the average a subtask may get without a warning.
const KEY_EXCESS_PERCENT_MAX: u32 = 15;

impl TenantDispatcher {
    /// Returns the warnings about a submitted job.
    pub async fn warnings(&self, job: JobId) -> Result<Vec<Warning>, DispatcherError> {
        self.warnings_about(job, false).await
    }

    /// Returns the warnings about a named job after a change: those that `run` gives.
    pub async fn warnings_after_change(
        &self,
        job: JobId,
        change: Option<JobId>,
    ) -> Result<Vec<Warning>, DispatcherError> {
        let mut warnings = self.warnings(job).await?;

        // A change gives its id to the job that it starts. One that only replaces code restores nothing.
        let has_started_job = change == Some(job);
        if has_started_job && let Some(entry) = self.services.registry.get(job) {
            warnings.extend(entry.restore_warnings.iter().map(|text| WarningCode::RestoredState.warning(text)));
        }
        Ok(warnings)
    }

    fn warnings_of_record(
        &self,
        record: &JobRecord,
        job_graph: &JobGraph,
        is_endless_insert: bool,
    ) -> Result<Vec<Warning>, DispatcherError> {
        let submission = &record.submission;
        let job = submission.id;
        let checkpoints =
            RunSettings::parse(&submission.settings)?.requested_checkpoint_options(&self.services.options)?;
        let graph = postcard::from_bytes(&submission.stream_graph)
            .map_err(|error| DispatcherError::Internal(format!("the graph of job {job} cannot be read: {error}")))?;

        let mut warnings = of(&graph, checkpoints.interval_ms.is_some());
        if is_endless_insert && warnings.is_empty() && checkpoints.interval_ms.is_none() {
            warnings.push(WarningCode::NoCheckpoints.warning(
                "the job takes no checkpoints and its input is unbounded: after a failure it loses its state and \
                 starts over. Put -D execution.checkpointing.interval=10s before the INSERT",
            ));
        }
        warnings.extend(of_watermarks(&graph).into_iter().map(|text| WarningCode::NoWatermarks.warning(text)));
        warnings.extend(
            of_order(&graph, submission.default_parallelism).map(|text| WarningCode::RecordOrder.warning(text)),
        );
        warnings.extend(warning_of_lost_keys(&graph).map(|text| WarningCode::LostKeys.warning(text)));
        warnings.extend(of_key_groups(job_graph).map(|text| WarningCode::UnevenKeyGroups.warning(text)));
        warnings.extend(of_feedback(&graph).into_iter().map(|text| WarningCode::FeedbackLoop.warning(text)));

        let shortest_ms = self.services.options.checkpoint_interval_ms_min;
        if let Some(requested_ms) = checkpoints.interval_ms.filter(|requested_ms| *requested_ms < shortest_ms) {
            warnings.push(WarningCode::CheckpointInterval.warning(format!(
                "the job takes a checkpoint every {shortest_ms} ms instead of every {requested_ms} ms, because this \
                 cluster allows no shorter interval. Output that needs a checkpoint appears that much later"
            )));
        }
        Ok(warnings)
    }

    pub(crate) async fn warnings_about(
        &self,
        job: JobId,
        is_endless_insert: bool,
    ) -> Result<Vec<Warning>, DispatcherError> {
        let info = self.job(job)?;
        let submission = &info.record.submission;
        let mut warnings = self.warnings_of_record(&info.record, &info.view.graph, is_endless_insert)?;

        // Ignores a bundle that is temporarily unreadable: the job runs, and an error would suggest that it failed.
        let manifest = self.manifest(&submission.bundle).await.ok();
        let asked =
            manifest.map(|manifest| self.quotas().asked_capabilities(&manifest.capabilities)).unwrap_or_default();
        warnings.extend(asked.into_iter().filter(|asked| !asked.is_granted).map(|asked| {
            WarningCode::MissingGrant.warning(format!(
                "the application requests \"{}\", which tenant {} may not use: calls that need it fail. `millrace \
                 tenant allow` grants hosts and variables, effective the next time the job starts",
                asked.name, self.tenant
            ))
        }));

        let interface = Interface::of(submission);
        Ok(warnings.iter().map(|warning| interface.adapt_warning(warning)).collect())
    }
}

/// Returns the warning about a savepoint that may be from another tenant or cluster. Only a stop commits its output.
pub(crate) fn of_foreign(saved: &CompletedCheckpoint) -> Option<String> {
    let warning = "the savepoint was taken without stopping its job, so its last output was not committed yet. If \
         that output is in another cluster, this job cannot commit it. To move a job between clusters, use `millrace \
         stop`";
    has_uncommitted_output(saved).then(|| warning.to_owned())
}

/// Returns the warning about a savepoint whose job may write the savepoint's uncommitted rows again, or may have done so.
pub(crate) fn of_continued(saved: &CompletedCheckpoint, original: &JobRecord) -> Option<String> {
    let may_roll_back = !original.status.is_terminal() || original.highest_attempt > 0;
    (may_roll_back && has_uncommitted_output(saved)).then(|| {
        format!(
            "job {} continued after this savepoint. If this job writes to the same destination, it duplicates what \
             the other job has committed since. If not, the old destination may end at the other job's last \
             checkpoint. To hand over exactly once, use `millrace stop`",
            original.submission.id
        )
    })
}

fn has_uncommitted_output(saved: &CompletedCheckpoint) -> bool {
    let mut snapshots = saved.operators.values().flat_map(|operator| operator.subtasks.values());
    let has_output = snapshots.any(|snapshot| !snapshot.committables.is_empty());
    has_output && saved.kind == SnapshotKind::Savepoint { stop: false }
}

/// Returns the warning about restored state that other code has written, and that has no declared type to compare.
pub(crate) fn of_other_code(saved: &CompletedCheckpoint, plan: &Plan, args: &[String]) -> Option<String> {
    let mut own_code = Vec::new();
    for component in plan.components.values() {
        // Only some runtimes count their variables, and a component always writes the same one of these two forms.
        own_code.push(state_writer(component.digest, args, &plan.env.variables));
        own_code.push(state_writer(component.digest, args, &BTreeMap::new()));
    }

    let is_unverified = |fingerprints: &BTreeMap<String, String>| {
        let is_other_code = Note::WrittenBy.read(fingerprints).is_some_and(|writer| !own_code.contains(writer));
        is_other_code && fingerprints.iter().any(|(name, fingerprint)| StateType::of_json(name, fingerprint).is_some())
    };

    let mut unverified = Vec::new();
    for (uid, operator) in &saved.operators {
        if operator.subtasks.values().any(|snapshot| is_unverified(&snapshot.fingerprints)) {
            unverified.push(format!("\"{uid}\""));
        }
    }
    if unverified.is_empty() {
        return None;
    }

    Some(format!(
        "unverified state: the state of {} was written by other code or with other arguments. The job checks only that \
         it can decode the values. If you have changed their fields, restore the savepoint with the old bundle, and \
         use `millrace upgrade`, which tries the new code first",
        unverified.join(", ")
    ))
}

/// Returns the warnings about a job with this graph. Ignores guest sources, since their boundedness is unknown.
pub(crate) fn of(graph: &StreamGraph, checkpointed: bool) -> Vec<Warning> {
    let endless = |node: &&StreamNode| match &node.kind {
        NodeKind::NativeSource(connector) => source(connector).is_ok_and(|source| source.is_endless()),
        _ => false,
    };
    let publishes = |node: &&StreamNode| match &node.kind {
        NodeKind::NativeSink(connector) => {
            sink(connector).is_ok_and(|sink| sink.properties().delivery == Delivery::ExactlyOnce)
        }
        _ => false,
    };
    let reached = reached_from(graph, endless);
    let after_endless = (0..).map(NodeId).zip(&graph.nodes).filter(|(id, _)| reached.contains(id));
    let hidden = after_endless.map(|(_, node)| node).find(publishes).filter(|_| !checkpointed);
    let warning = |sink: &StreamNode| {
        format!(
            "the job takes no checkpoints and its input is unbounded: the output of \"{}\" is never committed, and is \
             lost when the job is cancelled or fails. Run the job with -D execution.checkpointing.interval=10s to \
             commit output at each checkpoint",
            sink.name
        )
    };
    let repeats = |node: &&StreamNode| match &node.kind {
        NodeKind::NativeSink(connector) => {
            sink(connector).is_ok_and(|sink| sink.properties().delivery == Delivery::ExactlyOnceWithCheckpoints)
        }
        _ => false,
    };
    let repeating = graph.nodes.iter().find(repeats).filter(|_| !checkpointed).map(|sink| {
        format!(
            "the job takes no checkpoints: if it starts over, \"{}\" writes its records again. Run the job with -D \
             execution.checkpointing.interval=10s so that each record appears exactly once",
            sink.name
        )
    });
    hidden.map(warning).into_iter().chain(repeating).map(|text| WarningCode::NoCheckpoints.warning(text)).collect()
}

/// Returns a warning for each source that may never end, and that feeds an event-time operator without watermarks.
fn of_watermarks(graph: &StreamGraph) -> Vec<String> {
    let mut warnings = Vec::new();
    for (id, node) in (0..).map(NodeId).zip(&graph.nodes) {
        if may_be_endless(&node.kind)
            && let Some(starved) = graph.starved_by(id)
        {
            warnings.push(format!(
                "\"{}\" uses event time, but gets no watermarks from the source \"{}\": its windows do not close and \
                 its state grows while that source runs. Assign timestamps and watermarks after the source, or use \
                 processing time",
                starved.name, node.name
            ));
        }
    }
    warnings
}

/// Returns the warning about records that overtake each other on their way to a sink that depends on their order. A
/// partitioning by key after that point is taken to be followed by an operator that puts them in order again.
fn of_order(graph: &StreamGraph, default_parallelism: u32) -> Option<String> {
    let node = |id: NodeId| graph.nodes.get(id.0 as usize);
    let spreads = |edge: &&StreamEdge| {
        let is_parallel = node(edge.target).is_some_and(|target| target.parallelism.unwrap_or(default_parallelism) > 1);
        is_parallel
            && matches!(edge.partitioning, Partitioning::Rebalance | Partitioning::Rescale | Partitioning::Shuffle)
    };
    let mut unordered: BTreeSet<NodeId> = graph.edges.iter().filter(spreads).map(|edge| edge.target).collect();
    while let Some(edge) = graph.edges.iter().find(|edge| {
        edge.partitioning != Partitioning::Hash && unordered.contains(&edge.source) && !unordered.contains(&edge.target)
    }) {
        unordered.insert(edge.target);
    }
    let depends = |node: &&StreamNode| match &node.kind {
        NodeKind::NativeSink(connector) => sink(connector).is_ok_and(|sink| sink.properties().depends_on_order),
        _ => false,
    };
    unordered.into_iter().filter_map(node).find(depends).map(|sink| {
        format!(
            "records are spread over several subtasks before \"{}\", so an older change of a row can overwrite a \
             newer one. Give the upstream operators the same parallelism, or partition the records by their key",
            sink.name
        )
    })
}

/// Returns a warning for each stream whose records can cause further records in the same stream.
fn of_feedback(graph: &StreamGraph) -> BTreeSet<String> {
    let mut warnings = BTreeSet::new();
    for source in &graph.nodes {
        let NodeKind::NativeSource(connector) = &source.kind else { continue };
        let Some(stream) = stream_of(connector).filter(|_| may_be_endless(&source.kind)) else { continue };

        let writes_stream = |node: &StreamNode| match &node.kind {
            NodeKind::NativeSink(connector) => stream_of(connector).as_ref() == Some(&stream),
            _ => false,
        };
        let downstream = reached_from(graph, |node| node.uid == source.uid);
        if downstream.iter().filter_map(|id| graph.nodes.get(id.0 as usize)).any(writes_stream) {
            warnings.insert(format!(
                "the job writes to the stream \"{stream}\", which it also reads. Unless the code drops its own output, \
                 each record circulates for ever and fills the storage. Write to another stream"
            ));
        }
    }
    warnings
}

/// Returns the warning about the keyed vertex whose key groups divide most unevenly among its subtasks.
fn of_key_groups(graph: &JobGraph) -> Option<String> {
    let keyed_edges = graph.edges.iter().filter(|edge| edge.partitioning == Partitioning::Hash);
    let keyed_vertices = keyed_edges.filter_map(|edge| graph.vertices.get(edge.target_vertex));
    let vertex = keyed_vertices.max_by_key(|vertex| key_excess_percent(vertex.parallelism, vertex.max_parallelism))?;

    let subtasks = vertex.parallelism;
    let key_groups = vertex.max_parallelism;
    let excess = key_excess_percent(subtasks, key_groups);
    if excess <= KEY_EXCESS_PERCENT_MAX {
        return None;
    }

    let divisors = (1..=key_groups).filter(|divisor| key_groups.is_multiple_of(*divisor));
    let nearest = divisors.min_by_key(|divisor| divisor.abs_diff(subtasks))?;
    Some(format!(
        "the {key_groups} key groups of \"{}\" divide unevenly among its {subtasks} subtasks, so the busiest gets \
         {excess}% more keys than the average. Choose a parallelism that divides {key_groups}, such as {nearest}",
        vertex.name
    ))
}

/// Returns how many more key groups than the average the busiest subtask has.
fn key_excess_percent(subtasks: u32, key_groups: u32) -> u32 {
    100 * key_groups.div_ceil(subtasks) * subtasks / key_groups - 100
}

/// Returns the nodes that `from` selects, and all nodes downstream of them.
fn reached_from(graph: &StreamGraph, from: impl Fn(&&StreamNode) -> bool) -> BTreeSet<NodeId> {
    let mut reached: BTreeSet<NodeId> =
        (0..).map(NodeId).zip(&graph.nodes).filter(|(_, node)| from(node)).map(|(id, _)| id).collect();
    loop {
        let next = graph.edges.iter().filter(|edge| reached.contains(&edge.source)).map(|edge| edge.target);
        let next: Vec<_> = next.filter(|target| !reached.contains(target)).collect();
        if next.is_empty() {
            return reached;
        }
        reached.extend(next);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_graph::GuestCode;
    use millrace_storage::Manifest;

    use super::*;

    fn graph(first: &str, second: &str) -> StreamGraph {
        let text = format!(
            r#"
            [application]
            name = "a"
            version = "1"
            [graph]
            name = "a"
            [graph.nodes.first]
            native-source = {{ connector = "datagen", options = {first} }}
            [graph.nodes.second]
            native-source = {{ connector = "datagen", options = {second} }}
            [graph.nodes.files]
            native-sink = {{ connector = "file", options = {{ path = "/out" }} }}
            [graph.nodes.log]
            native-sink = {{ connector = "print" }}
            [[graph.edges]]
            from = "first"
            to = "files"
            partitioning = "forward"
            format = "raw"
            [[graph.edges]]
            from = "second"
            to = "log"
            partitioning = "forward"
            format = "raw"
            "#
        );
        Manifest::parse(&text).unwrap().stream_graph().unwrap().unwrap()
    }

    #[test]
    fn only_an_unbounded_source_without_watermarks_causes_a_warning() {
        let mut graph = graph("{}", "{ rows = 1 }");
        let window = GuestCode { config: "millrace.event-time".to_owned(), ..GuestCode::default() };
        for node in graph.nodes.iter_mut().filter(|node| !node.kind.is_source()) {
            node.kind = NodeKind::Operator(window.clone());
        }

        let warnings = of_watermarks(&graph);
        assert!(warnings.len() == 1 && warnings[0].contains("source \"first\""), "{warnings:?}");
    }

    #[test]
    fn a_job_whose_files_never_become_visible_causes_a_warning() {
        let warnings = of(&graph("{}", "{ rows = 1 }"), false);
        assert!(warnings.len() == 1 && warnings[0].text.contains("\"files\""), "{warnings:?}");
        assert!(warnings[0].text.contains("execution.checkpointing.interval"), "{warnings:?}");
        assert_eq!(of(&graph("{}", "{ rows = 1 }"), true), [], "they appear with each checkpoint");
        assert_eq!(of(&graph("{ rows = 1 }", "{}"), false), [], "they appear when their input has ended");
    }
}
