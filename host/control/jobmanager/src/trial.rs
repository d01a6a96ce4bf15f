//! Tries new code on samples of a running job, before an upgrade. This is for states without declared types.
//!
//! Both versions first process the sources' recent records from empty state. That shows which records and keys each
//! operator will receive, and what it will store. The new code then continues from the old code's state.
//!
//! Invariants:
//! - A trial has no effect: its instances have no grants or secrets, and their state and output are discarded.
//! - New code is rejected for a failure only if the old code passes the same experiment, and if the new code passes it
//!   without the old state. Anything that remains unclear is reported as unverified. A WASI program is also rejected if
//!   it fails without the old state.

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
use millrace_job_core::{JobCode, JobSpec};
use millrace_protocol::TaskSamples;
use millrace_types::{Failure, FailureKind, Grants};
use tokio::time::Instant;

use crate::clock;
use crate::planning::bundle_store::BundleStore;
use accepted::accepted_records;
use findings::{Cause, Finding};
use operator::Comparison;
use runs::{Version, first_error};
use stages::{Topology, one_by_one};
use stored::Sample;

/// Time limit of a trial. It also takes at most half of the time for which the upgrade waits.
const DURATION_MS_MAX: u64 = 60_000;

pub(crate) struct Trial {
    pub bundles: BundleStore,
    pub running: Arc<JobSpec>,
    pub new: Box<JobCode>,
    /// Whether the user accepts the loss of state. A mismatch is then only reported.
    pub allows_mismatch: bool,
}

impl Trial {
    /// Returns a sentence for each operator whose state is unverified. Fails for a demonstrated mismatch.
    pub async fn run(self, samples: Vec<TaskSamples>) -> Result<Vec<String>, Failure> {
        if self.running.args == self.new.args && self.running.env == self.new.env && self.has_same_components() {
            return Ok(Vec::new());
        }

        let limit_ms = DURATION_MS_MAX.min(self.running.checkpoints.timeout_ms / 2);
        // The search for bad records has to leave time for the experiments.
        let search_deadline = Instant::now() + Duration::from_millis(limit_ms / 2);
        let comparing = Box::pin(self.compare(&samples, search_deadline));
        let outcome = tokio::time::timeout(Duration::from_millis(limit_ms), comparing).await;
        outcome.unwrap_or_else(|_| Ok(vec![format!("the trial of the new code took more than {limit_ms} ms")]))
    }

    fn has_same_components(&self) -> bool {
        let old = self.running.components.values().map(|component| component.digest);
        old.eq(self.new.components.values().map(|component| component.digest))
    }

    /// Returns whether the new code is a WASI program without grants. Nothing outside a trial can explain its failure.
    async fn is_plain_program(&self) -> bool {
        let Some(entry) = self.new.components.values().find(|component| component.has_builder) else { return false };
        let is_program = self.bundles.is_program(&self.running.tenant, entry.digest).await.unwrap_or(false);
        is_program && entry.limits.grants == Grants::default()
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
        let mut old_topology = Topology::of(&running.graph, &operators);
        let mut new_topology = Topology::of(&self.new.graph, &operators);
        let is_program = self.is_plain_program().await;
        if !is_program {
            old_topology.remove_stateless_end(&operators);
            new_topology.remove_stateless_end(&operators);
        }

        let mut records = old_topology.source_records(samples);
        let mut old_replays = old.replay(&old_topology, &records).await;
        let may_be_bad_record = first_error(&old_replays)
            .is_some_and(|error| is_program || (error.cause == Cause::Code && running.settings.failed_records.skips));
        if may_be_bad_record && !old.lacks_secrets() {
            let accepted = Box::pin(accepted_records(old, &old_topology, &records, search_deadline)).await;
            if !accepted.is_empty() {
                records = accepted;
                old_replays = old.replay(&old_topology, &records).await;
            }
        }

        let mut new_replays = new.replay(&new_topology, &records).await;
        // A task would continue with smaller batches if only those succeed.
        if is_program && first_error(&new_replays).is_some_and(|error| error.cause == Cause::Code) {
            new_replays = new.replay(&new_topology, &one_by_one(records)).await;
        }

        let mut unverified = Vec::new();
        let mut new_errors = new_replays.values().filter_map(|replay| replay.run.error.as_ref());
        if is_program && let Some(error) = new_errors.find(|error| error.cause == Cause::Code) {
            let has_old_passed = first_error(&old_replays).is_none();
            if has_old_passed && !self.allows_mismatch {
                return Err(broken_program(&error.message));
            }
            unverified.push(format!("the new program fails on recent records: {}", error.message));
        }

        if new.lacks_secrets()
            && let Some(error) = first_error(&new_replays)
        {
            unverified.push(format!("the new code fails, perhaps because a trial has no secrets: {}", error.message));
        }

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

fn rejection(uid: &str, why: &str) -> Failure {
    let message = format!("the new code cannot continue from the state of the operator \"{uid}\": {why}");
    Failure::new(FailureKind::InvalidApplication, message).with_remedy(
        "keep the key type, and make the new code accept the old values, including the records in open windows. To \
         start the operator without state, give it another uid and add --allow-non-restored-state",
    )
}

fn broken_program(error: &str) -> Failure {
    let message = format!("the new program fails on recent records that the old one accepts: {error}");
    Failure::new(FailureKind::InvalidApplication, message)
        .with_remedy("check the options and the program's arguments after `--`, and repeat --attach if it needs files")
}
