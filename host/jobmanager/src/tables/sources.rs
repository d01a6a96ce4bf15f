//! Lets a changed query take the place of a materialized table's current one, once it has caught up.
//!
//! Invariant: readers never go back in the input. The current version is frozen at a checkpoint, then the sources say
//! where their input ends, and the next version takes over with a checkpoint that has read that far. Freezing begins only
//! when the next version has reached an earlier end, so it lasts about as long as one checkpoint.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_connector_api::{ConnectorError, Saved, SourceConnector};
use millrace_graph::{NodeKind, StreamGraph, StreamNode};
use millrace_metadata_core::JobRecord;
use millrace_types::Failure;
use tokio::time::Instant;

use crate::checkpoints::checkpoint_files;
use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::tables::catalog::{Catalog, Materialized, TableCheckpoint, TableVersion};
use crate::tables::directory::Listing;
use crate::tables::service::{Swap, Swaps};

/// How long a table stays at one checkpoint for a version that does not catch up with it.
const FROZEN_MAX: Duration = Duration::from_secs(60);
/// A version that is catching up takes a checkpoint at least so often, whatever its freshness.
const CHECKPOINT_INTERVAL_MS: u64 = 2_000;
/// Time for the windows that a newly idle source releases to reach a checkpoint.
const IDLE_MARGIN: Duration = Duration::from_millis(2 * CHECKPOINT_INTERVAL_MS);

type Ends = BTreeMap<String, Vec<u8>>;

fn endless_sources(graph: &StreamGraph) -> Vec<(&StreamNode, Box<dyn SourceConnector>)> {
    let source = |node: &StreamNode| match &node.kind {
        NodeKind::NativeSource(connector) => millrace_catalog::source(connector).ok(),
        _ => None,
    };
    graph.nodes.iter().filter_map(|node| Some((node, source(node).filter(|source| source.is_endless())?))).collect()
}

fn graph_of(job: &JobRecord) -> Result<StreamGraph, DispatcherError> {
    postcard::from_bytes(&job.submission.stream_graph)
        .map_err(|error| DispatcherError::Internal(format!("the stored graph cannot be read: {error}")))
}

fn of_source(node: &StreamNode) -> impl Fn(ConnectorError) -> Failure {
    |error| Failure::from(error).in_operator(&node.name)
}

impl TenantDispatcher {
    pub(super) async fn input_ids(&self, graph: &StreamGraph) -> Result<BTreeMap<String, String>, DispatcherError> {
        let reach = self.services.calls.reach_of(&self.tenant);
        let mut ids = BTreeMap::new();
        for (node, source) in endless_sources(graph) {
            let found = source.input_ids(&reach).await.map_err(of_source(node));
            ids.extend(found.map_err(|failure| reach.secrets.used.hide_in(failure))?);
        }
        Ok(ids)
    }

    /// Checks that a new job of this graph gets all input from its beginning, as the current version did.
    pub(super) async fn check_replay(
        &self,
        graph: &StreamGraph,
        current: &TableVersion,
    ) -> Result<(), DispatcherError> {
        for (name, id) in self.input_ids(graph).await? {
            if current.input_ids.get(&name).is_some_and(|earlier| *earlier != id) {
                let refusal = ConnectorError::no_replay(format!("{name} was deleted and created again"));
                return Err(Failure::from(refusal).into());
            }
        }
        let reach = self.services.calls.reach_of(&self.tenant);
        for (node, source) in endless_sources(graph) {
            let checked = source.check_replay(&reach).await.map_err(of_source(node));
            checked.map_err(|failure| reach.secrets.used.hide_in(failure))?;
        }
        Ok(())
    }

    async fn current_ends(&self, graph: &StreamGraph) -> Result<Ends, DispatcherError> {
        let reach = self.services.calls.reach_of(&self.tenant);
        let mut ends = Ends::new();
        for (node, source) in endless_sources(graph) {
            let end = source.current_end(&reach).await.map_err(of_source(node));
            ends.insert(node.uid.clone(), end.map_err(|failure| reach.secrets.used.hide_in(failure))?);
        }
        Ok(ends)
    }

    /// Returns whether a checkpoint has read the endless sources up to these ends, and all others to their last record.
    async fn has_caught_up(
        &self,
        graph: &StreamGraph,
        at: &TableCheckpoint,
        ends: &Ends,
    ) -> Result<bool, DispatcherError> {
        let stored = checkpoint_files::read_pointer(&self.services.options.storage, at.job, &at.pointer).await?;
        let endless = endless_sources(graph);
        for (uid, operator) in &stored.checkpoint.operators {
            let Some(state) = &operator.source else { continue };
            let has_reached = match endless.iter().find(|(node, _)| node.uid == *uid).zip(ends.get(uid)) {
                Some(((node, source), end)) => {
                    let splits = state.splits.iter().map(|split| (split.split.to_vec(), split.offset.to_vec()));
                    let saved = Saved { splits: splits.collect(), seen: state.seen.as_deref().map(Vec::from) };
                    source.has_reached(&saved, end).map_err(of_source(node))?
                }
                None => operator.is_finished(),
            };
            if !has_reached {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn advance_swaps(&self, swaps: &mut Swaps) -> Result<(), DispatcherError> {
        let is_overdue = |swap: &Swap| swap.frozen_at.is_some_and(|at| at.elapsed() > FROZEN_MAX);
        if swaps.values().any(is_overdue) {
            // A swap whose outcome is unknown must not take effect after the table has moved on.
            self.services.records.barrier().await?;
        }
        let listing = self.table_listing()?;
        let wants_swap = |table: &&Materialized| !table.is_held && !table.is_suspended;
        let changing = listing.catalog.objects.iter().filter_map(|(name, it)| Some((name, it.materialized.as_ref()?)));
        let changing: Vec<_> =
            changing.filter(|(_, table)| table.next.as_ref().is_some_and(|it| it.error.is_none())).collect();
        swaps.retain(|next, swap| {
            let is_next = |table: &Materialized| table.next.as_ref().is_some_and(|own| own.table == *next);
            let goes_on = !is_overdue(swap) && changing.iter().any(|(_, table)| wants_swap(table) && is_next(table));
            if !goes_on {
                self.services.tables.readers.lock().thaw(&self.tenant, &swap.replaced);
            }
            goes_on
        });
        let mut catalog = Catalog::clone(&listing.catalog);
        let mut outcome = Ok(());
        for (name, _) in changing {
            outcome = outcome.and(self.advance_swap(name, &listing, &mut catalog, swaps).await);
        }
        self.write_catalog(&listing, &catalog).await.and(outcome)
    }

    async fn advance_swap(
        &self,
        name: &str,
        listing: &Listing,
        catalog: &mut Catalog,
        swaps: &mut Swaps,
    ) -> Result<(), DispatcherError> {
        let Some(Materialized { current, next: Some(next), is_held, is_suspended }) = catalog.materialized_mut(name)
        else {
            return Ok(());
        };
        let Some(built) = listing.tables.get(&next.table) else { return Ok(()) };
        let Some(checkpoint) = &built.checkpoint else { return Ok(()) };
        let graph = &match &built.job {
            Some(job) => graph_of(job)?,
            None if *is_held || *is_suspended => return Ok(()),
            None => self.plan_version(next).await?.stream_graph,
        };
        if !next.has_all_input {
            // Input may have expired while the job waited for slots.
            match self.check_replay(graph, current).await {
                Ok(()) => next.has_all_input = true,
                Err(error) if error.is_passing() => return Err(error),
                Err(error) => next.error = Some(error.to_string()),
            }
        }
        let has_stopped = listing.running(&next.table).is_none() && !endless_sources(graph).is_empty();
        if *is_held || *is_suspended || !next.has_all_input || has_stopped {
            return Ok(());
        }
        let Some(swap) = swaps.get_mut(&next.table) else {
            // A quiet source holds back the new job's windows until it counts as idle there too.
            let can_be_idle = graph.nodes.iter().any(|node| node.idle_timeout_ms.is_some());
            let watermark = self.watermark_of(listing.running(&current.table).filter(|_| can_be_idle)).await;
            let swap = Swap {
                watermark,
                replaced: current.table.clone(),
                ends: self.current_ends(graph).await?,
                caught_up_at: None,
                frozen_at: None,
            };
            swaps.insert(next.table.clone(), swap);
            return Ok(());
        };
        let mut wants_checkpoint = clock::now().since_ms(checkpoint.pointer.completed_at) > CHECKPOINT_INTERVAL_MS;
        let settling = swap.watermark.map_or(Duration::ZERO, |_| IDLE_MARGIN);
        if self.has_caught_up(graph, checkpoint, &swap.ends).await?
            && (swap.watermark.is_none()
                || built.is_final
                || self.watermark_of(built.job.as_deref()).await >= swap.watermark)
            && swap.caught_up_at.get_or_insert_with(Instant::now).elapsed() >= settling
        {
            if swap.frozen_at.is_some() {
                catalog.swap(name, clock::now());
                return Ok(());
            }
            self.freeze(&current.table)?;
            let ends = self.current_ends(graph).await;
            swap.ends = ends.inspect_err(|_| self.services.tables.readers.lock().thaw(&self.tenant, &current.table))?;
            swap.frozen_at = Some(Instant::now());
            wants_checkpoint = true;
        }
        let job = self.job(checkpoint.job).ok();
        if wants_checkpoint && job.is_some_and(|job| job.view.checkpoints.counts.in_progress == 0) {
            // A job that does not run now takes its checkpoints when it does.
            let _ = self.checkpoint(checkpoint.job, None).await;
        }
        Ok(())
    }

    /// Returns the watermark that has reached a job's table.
    async fn watermark_of(&self, job: Option<&JobRecord>) -> Option<i64> {
        let job = job?.submission.id;
        let vertex = self.job(job).ok()?.view.graph.vertices.iter().find(|vertex| vertex.keeps_table())?.id;
        self.job_flow(job).await.ok()?.vertices.get(&vertex)?.watermark
    }

    fn freeze(&self, table: &str) -> Result<(), DispatcherError> {
        let mut pins = self.services.tables.readers.lock();
        if let Some(newest) = self.table_listing()?.checkpoint(table) {
            pins.freeze(&self.tenant, table, newest);
        }
        Ok(())
    }
}
