//! Tries new code on samples of a running job, before an upgrade.
//!
//! Both versions first process the sources' recent records from empty state. That shows which records and keys each
//! operator will receive, and what it will store. For states without declared types, the new code then continues
//! from the old code's state.
//!
//! Invariants:
//! - A trial has no effect: its instances have no grants or secrets, and their state and output are discarded.
//! - New code is rejected for a failure only if the old code passes the same experiment, and if nothing that a trial
//!   lacks can explain it. Anything that remains unclear is reported as unverified.

mod accepted;
mod findings;
mod operator;
mod runs;
mod stages;
mod stored;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_connector_registry::environment::secret_names;
use millrace_graph::{JobGraph, NodeKind};
use millrace_job_core::{JobCode, JobSpec};
use millrace_protocol::TaskSamples;
use millrace_sandbox::Purpose;
use millrace_types::{Failure, FailureKind, RemedyCode};
use tokio::time::Instant;

use crate::clock;
use crate::planning::bundle_store::BundleStore;
use crate::query_threads::run_guests;
use accepted::accepted_records;
use findings::{Cause, Finding};
use operator::Comparison;
use runs::{Replays, Version, first_error};
pub(crate) use stages::SOURCE_SAMPLES_MAX;
use stages::{SourceRecords, Topology, one_by_one};
use stored::Sample;

/// Time limit of a trial. It also takes at most half of the time for which the upgrade waits.
const DURATION_MS_MAX: u64 = 60_000;

const NO_RECORDS: &str =
    "no record has checked the new code, because the job remembers no recent input that reaches it";

pub(crate) struct Trial {
    pub bundles: BundleStore,
    pub running: Arc<JobSpec>,
    pub new: Box<JobCode>,
    /// Whether the user accepts the loss of state. A mismatch is then only reported.
    pub allows_mismatch: bool,
}

impl Trial {
    /// Returns a sentence for everything that is unverified. Fails for a demonstrated mismatch or failure.
    pub async fn run(self, samples: Vec<TaskSamples>) -> Result<Vec<String>, Failure> {
        if self.is_same_code() {
            return Ok(Vec::new());
        }

        run_guests(async move {
            let budget = self.bundles.sandbox().memory_budget();
            budget.run(&self.running.tenant, Purpose::Deployment, || self.compare_in_time(&samples)).await?
        })
        .await
    }

    async fn compare_in_time(&self, samples: &[TaskSamples]) -> Result<Vec<String>, Failure> {
        let limit_ms = DURATION_MS_MAX.min(self.running.checkpoints.timeout_ms / 2);
        // The search for bad records has to leave time for the experiments.
        let search_deadline = Instant::now() + Duration::from_millis(limit_ms / 2);
        let comparing = Box::pin(self.compare(samples, search_deadline));
        let outcome = tokio::time::timeout(Duration::from_millis(limit_ms), comparing).await;
        outcome.unwrap_or_else(|_| Ok(vec![format!("the trial of the new code took more than {limit_ms} ms")]))
    }

    fn is_same_code(&self) -> bool {
        let Self { running, new, .. } = self;
        let old_digests = running.components.values().map(|component| component.digest);
        let has_same_components = old_digests.eq(new.components.values().map(|component| component.digest));

        // A manifest's graph configures its operators without any arguments.
        has_same_components
            && running.graph_digest == new.graph_digest
            && running.args == new.args
            && running.env == new.env
    }

    async fn runs_program(&self) -> bool {
        for component in self.new.components.values() {
            if self.bundles.is_program(&self.running.tenant, component.digest).await.unwrap_or(false) {
                return true;
            }
        }
        false
    }

    /// Rejects new code that fails on records which the old code accepts. Returns a warning if that remains unclear.
    fn judge_records(
        &self,
        records: &SourceRecords,
        old: &Replays<'_>,
        new: &Replays<'_>,
    ) -> Result<Option<String>, Failure> {
        let Some(error) = first_error(new) else {
            let is_unchecked = !new.is_empty() && new.values().all(|replay| replay.input.is_empty());
            return Ok(is_unchecked.then(|| NO_RECORDS.to_owned()));
        };

        let reads_host_variables =
            self.new.components.values().any(|component| !component.limits.grants.env.is_empty());
        let is_changed = |uid: &String| source_of(&self.running.graph, uid) != source_of(&self.new.graph, uid);

        let doubt = if error.cause == Cause::Trial || reads_host_variables {
            ", perhaps because a trial has no secrets, no grants and little memory"
        } else if records.keys().any(is_changed) {
            ", perhaps because they were read with other options"
        } else if first_error(old).is_some() {
            ", but so does the old code, so no record has checked it"
        } else if self.allows_mismatch {
            ""
        } else {
            return Err(broken_program(&error.message));
        };
        Ok(Some(format!("the new program fails on recent records{doubt}: {}", error.message)))
    }

    async fn compare(&self, samples: &[TaskSamples], search_deadline: Instant) -> Result<Vec<String>, Failure> {
        let running = &self.running;
        let old_code = JobCode {
            graph: Arc::clone(&running.graph),
            components: running.components.clone(),
            graph_digest: running.graph_digest,
            args: running.args.clone(),
            env: running.env.clone(),
            default_parallelism: running.default_parallelism,
            states: BTreeMap::new(),
        };
        // Both versions see one time, so that their processing-time windows and timers are comparable.
        let now_ms = clock::now().0.cast_signed();
        let old = Version { bundles: &self.bundles, tenant: &running.tenant, code: &old_code, now_ms };
        let new = Version { code: &self.new, ..old };

        let operators = Sample::by_operator(samples);
        let old_topology = Topology::of(&running.graph, &operators);
        let new_topology = Topology::of(&self.new.graph, &operators);

        let mut records = old_topology.source_records(samples);
        let mut old_replays = old.replay(&old_topology, &records).await;
        if first_error(&old_replays).is_some_and(|error| error.cause != Cause::Trial) {
            let accepted = Box::pin(accepted_records(old, &old_topology, &records, search_deadline)).await;
            if !accepted.is_empty() {
                records = accepted;
                old_replays = old.replay(&old_topology, &records).await;
            }
        }

        let mut new_replays = new.replay(&new_topology, &records).await;
        // A task would continue with smaller batches if only those succeed.
        let may_pass_in_parts = match first_error(&new_replays).map(|error| error.cause) {
            Some(Cause::Limit) => true,
            Some(Cause::Code) => self.runs_program().await,
            Some(Cause::Trial) | None => false,
        };
        if may_pass_in_parts {
            new_replays = new.replay(&new_topology, &one_by_one(records.clone())).await;
        }

        let mut unverified = Vec::new();
        unverified.extend(self.judge_records(&records, &old_replays, &new_replays)?);

        for (uid, sample) in &operators {
            // The JobMaster has already decided whether an operator may be removed.
            let (Some(old), Some(new)) = (old_replays.get(uid), new_replays.get(uid)) else { continue };
            let comparison = Comparison { old, new, sample };
            match Box::pin(comparison.finding()).await {
                Some(Finding::Mismatch(why)) if sample.has_state() && !self.allows_mismatch => {
                    return Err(rejection(uid, &why));
                }
                Some(Finding::Mismatch(why) | Finding::Unverified(why)) => {
                    unverified.push(format!("operator \"{uid}\": {why}"));
                }
                None => {}
            }
        }

        if secret_names(&running.env) != secret_names(&self.new.env) && operators.values().any(Sample::has_state) {
            let why = "the new code gets other secrets, and a trial has none. Check that keys do not depend on them";
            unverified.push(why.to_owned());
        }
        Ok(unverified)
    }
}

fn source_of<'a>(graph: &'a JobGraph, uid: &str) -> Option<&'a NodeKind> {
    let (_, _, source) = graph.sources().find(|(_, _, source)| source.uid == uid)?;
    Some(&source.kind)
}

fn rejection(uid: &str, why: &str) -> Failure {
    let message = format!("the new code cannot continue from the state of the operator \"{uid}\": {why}");
    Failure::new(FailureKind::InvalidApplication, message)
        .with_remedy(
            "keep the key type, and make the new code accept the old values, including the records in open windows. To \
         start the operator without state, give it another uid and add --allow-non-restored-state",
        )
        .recommending(RemedyCode::AllowNonRestoredState)
}

fn broken_program(error: &str) -> Failure {
    let message = format!("the new program fails on recent records that the old one accepts: {error}");
    Failure::new(FailureKind::InvalidApplication, message).with_remedy(
        "check the code, and repeat the variables, attached files and arguments that it needs. If it is meant to fail on these \
         records, add --allow-non-restored-state, which also drops the state of removed operators",
    ).recommending(RemedyCode::AllowNonRestoredState)
}
