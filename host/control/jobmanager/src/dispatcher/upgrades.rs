//! Plans the new code of a running job, for the order that its JobMaster gets. This leaves the job unchanged.

mod files;
mod state;

use std::sync::Arc;

use bytes::Bytes;
use millrace_graph::{GuestCode, JobGraph, NodeKind};
use millrace_job_core::JobCode;
use millrace_metadata_core::{JobCode as RecordedCode, JobRecord};
use millrace_types::{BundleId, NodeId};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::dry_run;
use crate::dispatcher::jobs::RunRequest;
use crate::error::DispatcherError;
use crate::job::dropped_inputs::dropped_inputs;
use crate::job::run_settings::RunSettings;
use crate::job_master::inbox::PendingUpgrade;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::planning::planner::Plan;
use crate::tables::directory::check_columns_continue;

impl TenantDispatcher {
    /// Plans the new code, and opens its operators in a dry run to learn their states.
    pub(crate) async fn order(
        &self,
        record: &JobRecord,
        bundle: &BundleId,
        run: &RunRequest,
    ) -> Result<PendingUpgrade, DispatcherError> {
        let settings = RunSettings::parse(&run.options)?;
        let (plan, parallelism) = self.planned(bundle, run, &settings).await?;
        check_columns_continue(record, &plan.stream_graph)?;
        let env = self.environment_of(&plan).await?;
        let (states, mut unverified) =
            dry_run::declared_states(&self.services.bundles, &self.tenant, &plan, &run.args, &env, parallelism).await?;
        unverified.extend(Box::pin(self.check_kept_files(&record.submission.bundle, bundle, &run.args)).await?);

        let encode = |error: postcard::Error| DispatcherError::Internal(format!("a graph cannot be encoded: {error}"));
        let recorded = RecordedCode {
            bundle: bundle.clone(),
            args: run.args.clone(),
            env: env.clone(),
            default_parallelism: parallelism,
            graph_digest: plan.graph_digest,
            stream_graph: Bytes::from(postcard::to_stdvec(&plan.stream_graph).map_err(encode)?),
            job_graph: Bytes::from(postcard::to_stdvec(&plan.job_graph).map_err(encode)?),
        };
        let old: JobGraph = postcard::from_bytes(&record.submission.job_graph)
            .map_err(|error| DispatcherError::Internal(format!("the stored graph cannot be read: {error}")))?;
        unverified.extend(dropped_inputs(&old, &plan.job_graph));
        let restart_because = match old.with_code_of(&plan.job_graph, false) {
            Err(what) => Some(what),
            Ok(_) => self.other_splits(record, &old, &plan, &recorded).await?,
        };
        let code = JobCode {
            graph: Arc::new(plan.job_graph),
            components: plan.components,
            graph_digest: plan.graph_digest,
            args: run.args.clone(),
            env,
            default_parallelism: parallelism,
            states,
        };
        Ok(PendingUpgrade { recorded, code: Box::new(code), manifest: plan.manifest, restart_because, unverified })
    }

    /// Returns a reason for a restart if a guest source now lists different splits. Running readers keep their old
    /// splits.
    async fn other_splits(
        &self,
        record: &JobRecord,
        old: &JobGraph,
        plan: &Plan,
        recorded: &RecordedCode,
    ) -> Result<Option<String>, DispatcherError> {
        let services = &self.services;
        let submission = &record.submission;
        let guest = |graph: &JobGraph| -> Vec<(usize, NodeId, String, GuestCode)> {
            let sources = graph.sources().filter_map(|(vertex, id, node)| match &node.kind {
                NodeKind::Source(code) => Some((vertex, id, node.uid.clone(), code.clone())),
                _ => None,
            });
            sources.collect()
        };
        let before = guest(old);
        let after = guest(&plan.job_graph);
        if before.is_empty() {
            return Ok(None);
        }
        let manifest = services.bundles.manifest(&self.tenant, &submission.bundle).await?;
        let quotas = InstanceQuotas::of(&services.records.state(), &self.tenant, Some(submission.id));
        let components = services.planner.component_refs(&manifest, &record.components, &quotas);
        let bundles = &services.bundles;
        for ((vertex, node, uid, old_code), (_, _, _, new_code)) in before.into_iter().zip(after) {
            let readers = old.vertices[vertex].parallelism;
            let run = (submission.args.as_slice(), submission.default_parallelism);
            let known = bundles.guest_splits(&self.tenant, &components, run, (node, &old_code), readers).await?;
            let run = (recorded.args.as_slice(), recorded.default_parallelism);
            let listed = bundles.guest_splits(&self.tenant, &plan.components, run, (node, &new_code), readers).await?;
            if listed != known {
                return Ok(Some(format!("the source \"{uid}\" has different splits")));
            }
        }
        Ok(None)
    }
}
