//! Checks new code against the state from which a job would restart.

use std::collections::BTreeMap;

use millrace_job_core::{CompletedCheckpoint, JobCode, fit_graph};
use millrace_state::fingerprint_accepts;
use millrace_types::JobId;

use crate::checkpoints::source_starts::SourceStarts;
use crate::checkpoints::{checkpoint_files, start};
use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::views::last_state;

impl TenantDispatcher {
    /// Checks that new code fits what a job would restart from.
    pub(crate) async fn check_last_state(
        &self,
        job: JobId,
        code: &JobCode,
        allow_non_restored_state: bool,
    ) -> Result<(), DispatcherError> {
        let Some(last) = last_state(&self.job(job)?.record) else { return Ok(()) };
        let mut checkpoint = match self.newest_checkpoint(job).await? {
            Some(newest) => newest,
            None => start::named(&self.services.options, &self.tenant, &last).await?.1.checkpoint,
        };
        self.services.calls.streams.drop_committed_output(&self.tenant, &mut checkpoint).await;
        fit_graph(&code.graph, &checkpoint, allow_non_restored_state)?;
        check_types(code, &checkpoint)?;
        self.check_sources(job, code).await
    }

    /// Checks that the sources of a graph can continue from the job's newest checkpoint.
    pub(crate) async fn check_sources(&self, job: JobId, new: &JobCode) -> Result<(), DispatcherError> {
        let services = &self.services;
        let record = self.job(job)?.record;
        let Some(pointer) = record.checkpoints.last() else { return Ok(()) };
        // A newer checkpoint may have replaced this one already. The submission of the new job checks again.
        let Ok(newest) = checkpoint_files::read_pointer(&services.options.storage, job, pointer).await else {
            return Ok(());
        };
        let policy = services.calls.policy_of(&self.tenant);
        let code = millrace_connector_registry::JobComponents {
            loader: &services.bundles,
            tenant: &self.tenant,
            settings: &services.calls.settings_of(&self.tenant, Some(job)),
            components: &new.components,
            args: &new.args,
            env: &new.env,
            default_parallelism: new.default_parallelism,
            graph_digest: new.graph_digest,
        };
        SourceStarts::decide(job, &new.graph, Some(&newest.checkpoint), &policy, &code).await?;
        Ok(())
    }
}

fn check_types(code: &JobCode, checkpoint: &CompletedCheckpoint) -> Result<(), DispatcherError> {
    for (uid, states) in &code.states {
        let subtasks = checkpoint.operators.get(uid).into_iter().flat_map(|operator| operator.subtasks.values());
        let stored: BTreeMap<_, _> = subtasks.flat_map(|snapshot| &snapshot.fingerprints).collect();
        for (state, old) in states.iter().filter_map(|state| Some((state, *stored.get(&state.name)?))) {
            let [old, new] = [old, &state.fingerprint].map(|text| text.trim_start_matches("expiring-"));
            if !fingerprint_accepts(old, new) {
                return Err(DispatcherError::Conflict(format!(
                    "the state \"{}\" of \"{uid}\" has the type {old}, and the new code declares {new}: keep the \
                     type, rename the state, or give the operator another uid",
                    state.name
                )));
            }
        }
    }
    Ok(())
}
