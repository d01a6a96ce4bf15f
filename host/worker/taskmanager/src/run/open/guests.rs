//! Opens the segments of a task that have keyed state: guests, and the stores of tables.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_graph::{NativeConnector, Segment as SegmentPlan, StreamNode};
use millrace_protocol::{Note, StateReaderCode};
use millrace_sandbox::{OpenSpec, OperatorSpec};
use millrace_state::BackendOptions;
use millrace_storage::state_writer;
use millrace_types::{
    BATCH_BYTES, Failure, KeyGroupRange, MIN_EVENT_TIME, NodeId, RECORD_BYTES_MAX, STATE_CACHE_BYTES, StateBackendKind,
};

use super::{Opener, attempt_rng, broken};
use crate::log::Level;
use crate::run::failed_records::Reporter;
use crate::run::guest::{GuestPlan, GuestSegment};
use crate::run::host::SegmentHost;
use crate::run::outlet::Outlet;
use crate::run::restore;
use crate::run::segment::Segment;
use crate::run::shared::TaskError;
use crate::run::state::GuestState;
use crate::run::state_check::{self, StoredSegment};
use crate::run::stored_watermarks::RestoredWatermarks;
use crate::run::table::TableStore;
use crate::run::uploads::Chains;

impl Opener<'_> {
    pub(super) async fn open_guest(
        &self,
        component: &str,
        segment: &SegmentPlan,
        outlet: Outlet,
        restored: &mut Chains,
    ) -> Result<Segment, TaskError> {
        let (Some(described), Some((_, compiled))) =
            (self.task.components.get(component), self.components.get(component))
        else {
            return Err(broken(format!("the component \"{component}\" was not fetched")).into());
        };
        let mut operators = Vec::with_capacity(segment.nodes.len());
        let mut names = BTreeMap::new();
        let restored_watermarks = self.restored_watermarks(segment);
        for id in &segment.nodes {
            let node = self.node(*id)?;
            let code = node.kind.guest_code().cloned();
            let code = code.ok_or_else(|| broken(format!("node {id} is native and its segment names a component")))?;
            names.insert(*id, (node.uid.clone(), node.name.clone()));
            let uid = node.uid.clone();
            let name = node.name.clone();
            let watermark = restored_watermarks.get(id).map_or(MIN_EVENT_TIME, RestoredWatermarks::lowest);
            operators.push(OperatorSpec { node: *id, uid, name, code, watermark });
        }
        let attempt = self.task.attempt;
        let vertex = &self.task.vertex;
        let spec = OpenSpec {
            args: self.task.args.clone(),
            default_parallelism: self.task.default_parallelism,
            graph_digest: described.has_builder.then_some(self.task.graph_digest),
            operators,
            subtask: attempt.subtask,
            parallelism: vertex.parallelism,
            max_parallelism: vertex.max_parallelism,
            batch_bytes: u32::try_from(self.environment.exchange.budget().batch_bytes()).unwrap_or(BATCH_BYTES),
            record_bytes_max: RECORD_BYTES_MAX,
            state_cache_bytes: STATE_CACHE_BYTES,
            limits: described.limits.clone(),
        };
        let first = segment.nodes.first().map_or(0, |node| node.0);
        let discard = self.task.settings.discard_instances_seed.map(|seed| attempt_rng(self.task, seed, first));
        let mut edges = vertex.chained_edges.clone();
        let chained = edges.iter().map(|edge| ((edge.target, edge.target_port), edge.format));
        let formats =
            chained.chain(self.task.inputs.iter().map(|gate| ((gate.target, gate.target_port), gate.format))).collect();
        edges.retain(|edge| segment.nodes.contains(&edge.source) && segment.nodes.contains(&edge.target));
        let plan = GuestPlan {
            sandbox: self.environment.sandbox.clone(),
            open_instances: Arc::clone(&self.environment.open_instances),
            component: compiled.clone(),
            component_name: component.to_owned(),
            spec,
            edges,
            formats,
            state_writer: state_writer(
                compiled.digest(),
                &self.task.args,
                &compiled.builder_variables(&self.task.env.variables),
            ),
            window_functions: BTreeMap::new(),
            restored_watermarks,
            is_checkpointed: self.task.settings.checkpoints.periodic,
            discard,
        };
        let reporter = Reporter::open(self.task, self.policy().leader).await?;
        let (state, mut chains) = self.restored_state(&names, false).await?;
        restored.append(&mut chains);
        let uids: BTreeSet<_> = state.backend.states().map(|(_, state)| state.uid.clone()).collect();
        let mut host = SegmentHost::new(outlet, state, names, Arc::clone(self.shared));
        host.watermarks = self.task.settings.watermarks;
        host.account_for_state().await?;
        let restored_operators = self.task.restore.iter().flat_map(|restore| &restore.operators);
        let notes: Vec<_> =
            restored_operators.filter(|(uid, _)| uids.contains(*uid)).map(|(_, it)| &it.fingerprints).collect();
        let own = &plan.state_writer;
        let is_other_code = described.has_builder && notes.iter().any(|notes| Note::WrittenBy.read(notes) != Some(own));
        let has_unchecked_keys = is_other_code || notes.iter().any(|notes| Note::UncheckedKeys.is_in(notes));
        if is_other_code {
            let code = StateReaderCode {
                component: described.clone(),
                args: self.task.args.clone(),
                env: self.task.env.clone(),
                default_parallelism: self.task.default_parallelism,
                may_change_keys: true,
            };
            let stored = [StoredSegment { state: host.state.clone(), inputs: Vec::new(), folding: Vec::new() }];
            Box::pin(state_check::check(&self.environment.open_instances, self.shared, compiled, &code, &stored))
                .await?;
            if compiled.reads_stored_state() {
                let text = "the restored state comes from other code. It can be decoded, but its fields and keys are \
                     unverified unless an upgrade has tried this code on them";
                self.shared.line(Level::Info, "", text);
            }
        }
        let mut segment = Box::new(GuestSegment::open(plan, host, reporter, Arc::clone(self.shared)).await?);
        if is_other_code {
            Box::pin(segment.mark_inherited_records()).await?;
        }
        if has_unchecked_keys && self.task.restore.as_ref().is_some_and(|restore| restore.checks_keys) {
            segment.expect_same_keys();
        }
        Ok(Segment::Guest(segment))
    }

    fn restored_watermarks(&self, segment: &SegmentPlan) -> BTreeMap<NodeId, RestoredWatermarks> {
        let vertex = &self.task.vertex;
        let key_groups =
            KeyGroupRange::of_subtask(self.task.attempt.subtask, vertex.parallelism, vertex.max_parallelism);
        let restored_max = self.task.settings.watermarks.restored_max;

        let mut watermarks = BTreeMap::new();
        for (id, node) in vertex.nodes.iter().filter(|(id, _)| segment.nodes.contains(id)) {
            if let Some(operator) = self.task.restore.as_ref().and_then(|restore| restore.operators.get(&node.uid)) {
                watermarks
                    .insert(*id, RestoredWatermarks::read(operator, key_groups, vertex.max_parallelism, restored_max));
            }
        }
        watermarks
    }

    pub(super) async fn open_table(
        &self,
        id: NodeId,
        node: &StreamNode,
        sink: &NativeConnector,
        outlet: Outlet,
    ) -> Result<Segment, TaskError> {
        let table = millrace_connector_registry::sink(sink).map_err(Failure::from)?.table();
        let table = table.ok_or_else(|| broken(format!("the sink of node {id} has no table")))?;
        let names = BTreeMap::from([(id, (node.uid.clone(), node.name.clone()))]);
        let (state, _) = self.restored_state(&names, true).await?;
        let host = SegmentHost::new(outlet, state, names, Arc::clone(self.shared));
        let restored = self.task.restore.as_ref().and_then(|restore| restore.operators.get(&node.uid));
        let fingerprints = restored.map(|operator| operator.fingerprints.clone()).unwrap_or_default();
        let store = TableStore::open(&table, &fingerprints, id, host, Arc::clone(self.shared)).await;
        Ok(Segment::Table(Box::new(store.map_err(|failure| failure.in_operator(&node.name))?)))
    }

    /// Returns the initial state and timers of a segment's operators, and the files that were loaded. A table is on disk
    /// from the start, because its readers need sorted files.
    async fn restored_state(
        &self,
        names: &BTreeMap<NodeId, (String, String)>,
        is_table: bool,
    ) -> Result<(GuestState, Chains), TaskError> {
        let settings = &self.task.settings;
        let subtask = self.task.attempt.subtask;
        let vertex = &self.task.vertex;
        let mut limits = self.environment.state_limits.clone();
        if settings.state_backend == StateBackendKind::Hashmap {
            limits.total_bytes_max = limits.total_bytes_max.min(self.shared.allowance.restored_bytes_max());
        }
        let key_groups = KeyGroupRange::of_subtask(subtask, vertex.parallelism, vertex.max_parallelism);
        let options = BackendOptions { key_groups, max_parallelism: vertex.max_parallelism, limits };
        let uids = names.iter().map(|(node, (uid, _))| (*node, uid.clone())).collect();
        let disk = (is_table || settings.state_backend == StateBackendKind::Disk).then(|| Arc::clone(self.disk));
        let timer_limits = &self.environment.timer_limits;
        let mut state = if disk.is_none() && settings.watermark_holds.may_spill {
            // Half of the quota is left for the guests, and all subtasks may run on this TaskManager.
            let quota_bytes = settings.tenant.memory_bytes_max.unwrap_or(u64::MAX) / 2 / u64::from(vertex.parallelism);
            GuestState::behind_held_watermark(options, timer_limits, uids, Arc::clone(self.disk), quota_bytes)
        } else {
            GuestState::new(options, timer_limits, uids, disk)
        };
        state.backend.set_tracking(settings.checkpoints.periodic);
        state.timers.set_tracking(settings.checkpoints.periodic);
        if is_table {
            state.spill()?;
        }
        Ok(restore::restore(self.task, &self.environment.checkpoint_storage, &self.copies, state).await?)
    }
}
