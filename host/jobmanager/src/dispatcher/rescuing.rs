//! Upgrades a job that cannot take a savepoint: ends it, and starts another from its last checkpoint.
//!
//! Invariant: the job is ended only after the new code was planned, opened in a dry run, and found to fit that checkpoint.

use std::collections::BTreeMap;

use millrace_catalog::source;
use millrace_job_core::{CompletedCheckpoint, JobCode, Retention, fit_graph};
use millrace_metadata_core::JobRecord;
use millrace_state::fingerprint_accepts;
use millrace_types::{Failure, FailureKind, JobId, JobStatus};

use crate::checkpoints::start;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::RunRequest;
use crate::dispatcher::replacing::Replacement;
use crate::error::DispatcherError;
use crate::job::operations::Outcome;
use crate::job::run_settings::{RECOVERY_PATH, RETENTION, RunSettings, begin_with};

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
                    "the state \"{}\" of \"{uid}\" has the type {old}, and the new code declares {new}: keep the type, or \
                     give the state another name",
                    state.name
                )));
            }
        }
    }
    Ok(())
}

impl TenantDispatcher {
    /// Checks that new code can take a job's place, and that nothing is lost or repeated by that.
    pub(super) async fn check_rescue(
        &self,
        job: JobId,
        code: &JobCode,
        replacement: &Replacement,
    ) -> Result<(), DispatcherError> {
        let options = &self.services.options;
        let info = self.job(job)?;
        let record = &info.record;
        let refuse = |why: &str| Err(DispatcherError::Conflict(format!("job {job} {why}")));
        RunSettings::parse(&replacement.run.options)?.job_options(options)?;
        let checkpoints = RunSettings::parse(&record.submission.settings)?.checkpoint_options(options)?;
        if checkpoints.interval_ms.is_none() {
            return refuse("takes no checkpoints: cancel it, and run the new bundle");
        }
        let has_kept_them = !record.checkpoints.is_empty()
            || checkpoints.retention != Retention::NoExternalized
            || record.failure.as_ref().is_some_and(|failure| failure.kind == FailureKind::FailedRecords);
        match record.status {
            JobStatus::Failed if has_kept_them => {}
            JobStatus::Failed => return refuse("has failed and kept no checkpoint: start a job with `millrace run`"),
            JobStatus::Finished | JobStatus::Cancelling | JobStatus::Canceled => {
                return refuse(&format!("is {}", record.status));
            }
            _ => {}
        }
        if let Ok(successor) = self.job(successor_of(record)) {
            return refuse(&format!("was already replaced by job {}: upgrade that one", successor.view.job));
        }
        if last_state(record).is_none() {
            let mut sources =
                info.view.graph.sources().filter_map(|(.., node)| source(node.kind.native_connector()?).ok());
            if sources.any(|source| source.lists_once()) {
                return refuse(
                    "has no checkpoint yet, and a new job might begin elsewhere in its input: cancel it, and run the new \
                     bundle from the position that you want",
                );
            }
            return Ok(());
        }
        let checkpoint = match self.newest_checkpoint(job).await? {
            Some(newest) => newest,
            None => start::named(options, &self.tenant, &last_state(record).unwrap_or_default()).await?.1.checkpoint,
        };
        fit_graph(&code.graph, &checkpoint, replacement.allow_non_restored_state)?;
        check_types(code, &checkpoint)?;
        Ok(self.check_sources(job, code).await?)
    }

    pub(super) async fn rescued(&self, job: JobId, replacement: Replacement) -> Result<Outcome, Failure> {
        let Replacement { bundle, mut run, allow_non_restored_state, .. } = replacement;
        let unfinished = |error: DispatcherError| {
            Failure::new(
                FailureKind::Internal,
                format!("job {job} may have ended, and no new job was started: {error}"),
            )
            .with_remedy("its checkpoints are kept: ask for the upgrade again, or start a job with `millrace run -s`")
        };
        self.abandon(job).await.map_err(unfinished)?;
        let record = self.job(job).map_err(unfinished)?.record;
        if record.status != JobStatus::Failed {
            return Err(Failure::new(
                FailureKind::Checkpoint,
                format!("job {job} has become {} meanwhile", record.status),
            ));
        }
        let location = last_state(&record);
        if let Some(location) = &location {
            run.options = begin_with(run.options, location, allow_non_restored_state);
        }
        // The repair may be wrong, too.
        if self.services.options.checkpoints.retention == Retention::NoExternalized {
            run.options.entry(RETENTION.to_owned()).or_insert_with(|| "DELETE_ON_CANCELLATION".to_owned());
        }
        let run = RunRequest { job: Some(successor_of(&record)), ..run };
        let successor = self.submitted(job, &bundle, run).await.map_err(unfinished)?;
        let reason = "an upgrade from the last checkpoint was requested".to_owned();
        Ok(Outcome::Replaced { reason, location: location.unwrap_or_default(), job: successor })
    }
}

/// Two jobs from the same checkpoint would both write its successor's output, so they have the same id.
fn successor_of(record: &JobRecord) -> JobId {
    let seed = record.submission.submitted_at.0;
    JobId::from_bytes(xxhash_rust::xxh3::xxh3_128_with_seed(record.submission.id.as_bytes(), seed).to_be_bytes())
}
