//! The checks before a job is ended for another one. The new code is planned, opened in a dry run, and compared with
//! the job's state.

use std::collections::BTreeMap;

use millrace_connector_registry::source;
use millrace_inspect::StateType;
use millrace_job_core::declared::{NO_TRIAL, Version};
use millrace_job_core::replacing::Handover;
use millrace_job_core::{CompletedCheckpoint, JobCode, fit_graph};
use millrace_metadata_core::JobRecord;
use millrace_state::fingerprint_accepts;
use millrace_types::{JobId, JobStatus};

use crate::checkpoints::source_starts::SourceStarts;
use crate::checkpoints::{checkpoint_files, start};
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::JobInfo;
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::job::operations::{Kind, Outcome};
use crate::job::run_settings::{RECOVERY_PATH, RunSettings};

/// Returns where a job would restart from.
fn last_state(record: &JobRecord) -> Option<String> {
    let newest = record.checkpoints.last().map(|pointer| &pointer.folder);
    newest.or(record.submission.settings.get(RECOVERY_PATH)).cloned()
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

/// Reports each operator with untyped state as unverified. A trial needs samples from running tasks.
fn untried(code: &JobCode) -> Vec<String> {
    let mut unverified = Vec::new();
    for (uid, states) in &code.states {
        if states.iter().any(|state| StateType::of_json(&state.name, &state.fingerprint).is_some()) {
            unverified.push(format!("operator \"{uid}\": an upgrade from a checkpoint has no trial"));
        }
    }
    unverified
}

impl TenantDispatcher {
    /// Checks that a version can resume from a job's state. At a barrier, this also replaces the code. Returns
    /// what is unverified.
    pub(super) async fn check_handover(
        &self,
        name: &DeclaredName,
        job: JobId,
        to: &Version,
        handover: Handover,
    ) -> Result<Vec<String>, DispatcherError> {
        let record = self.job(job)?.record;
        let mut request = self.request_of(name, to, Some(job))?;
        if handover == Handover::Barrier {
            // The job's own options also have the parallelism that it has inherited.
            request.options.clone_from(&record.submission.settings);
        }
        let mut order = self.order(&record, &to.bundle, &request).await?;
        if handover == Handover::Checkpoint {
            self.check_last_state(job, &order.code, to.allow_non_restored_state).await?;

            let mut unverified = untried(&order.code);
            let old = &record.submission;
            let has_new_code = old.bundle != to.bundle || old.args != to.args || old.env.variables != to.env;
            if has_new_code && unverified.is_empty() {
                unverified.push(NO_TRIAL.to_owned());
            }
            return Ok([unverified, order.unverified].concat());
        }
        if handover == Handover::Savepoint || order.restart_because.is_some() {
            order.restart_because.get_or_insert_with(|| "its options change".to_owned());
            // The job may have no checkpoint yet, or an old one without some state that the new graph would drop.
            self.ended(job, self.checkpoint(job, None).await?, Kind::Checkpoint).await?;
            self.check_sources(job, &order.code).await?;
        }
        let asked = self.ask(job, Kind::Upgrade, None, order.asked(to.allow_non_restored_state)).await?;
        match self.ended(job, asked, Kind::Upgrade).await? {
            Outcome::Upgraded { unverified, .. } | Outcome::RestartNeeded { unverified, .. } => Ok(unverified),
            _ => Ok(Vec::new()),
        }
    }

    /// Checks that going on from a job's last checkpoint loses and repeats nothing.
    pub(in crate::dispatcher) fn check_rescue(&self, info: &JobInfo) -> Result<(), DispatcherError> {
        let (record, job) = (&info.record, info.view.job);
        let refuse = |why: &str| Err(DispatcherError::Conflict(format!("job {job} {why}")));
        let checkpoints =
            RunSettings::parse(&record.submission.settings)?.checkpoint_options(&self.services.options)?;
        if checkpoints.interval_ms.is_none() {
            return refuse("takes no checkpoints: cancel it, and run the new bundle");
        }
        match record.status {
            // Release 0.3 deleted the checkpoints of most failed jobs.
            JobStatus::Failed if record.checkpoints.is_empty() && info.view.checkpoints.counts.completed > 0 => {
                return refuse("has failed and kept no checkpoint: start a job with `millrace run`");
            }
            JobStatus::Finished | JobStatus::Cancelling | JobStatus::Canceled => {
                return refuse(&format!("is {}", record.status));
            }
            _ => {}
        }
        if let Ok(successor) = self.job(released_successor_of(record)) {
            return refuse(&format!("was already replaced by job {}: upgrade that one", successor.view.job));
        }
        let mut sources = info.view.graph.sources().filter_map(|(.., node)| source(node.kind.native_connector()?).ok());
        if last_state(record).is_none() && sources.any(|source| source.lists_once()) {
            return refuse(
                "has no checkpoint yet, and a new job might begin elsewhere in its input: cancel it, and run the new \
                 bundle from the position that you want",
            );
        }
        Ok(())
    }

    /// Checks that new code fits what a job would restart from.
    pub(in crate::dispatcher) async fn check_last_state(
        &self,
        job: JobId,
        code: &JobCode,
        allow_non_restored_state: bool,
    ) -> Result<(), DispatcherError> {
        let Some(last) = last_state(&self.job(job)?.record) else { return Ok(()) };
        let checkpoint = match self.newest_checkpoint(job).await? {
            Some(newest) => newest,
            None => start::named(&self.services.options, &self.tenant, &last).await?.1.checkpoint,
        };
        fit_graph(&code.graph, &checkpoint, allow_non_restored_state)?;
        check_types(code, &checkpoint)?;
        self.check_sources(job, code).await
    }

    /// Checks that the sources of a graph can continue from the job's newest checkpoint.
    async fn check_sources(&self, job: JobId, new: &JobCode) -> Result<(), DispatcherError> {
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

/// Returns the id that release 0.3 gave to a job that went on from another one's checkpoint.
fn released_successor_of(record: &JobRecord) -> JobId {
    let seed = record.submission.submitted_at.0;
    JobId::from_bytes(xxhash_rust::xxh3::xxh3_128_with_seed(record.submission.id.as_bytes(), seed).to_be_bytes())
}
