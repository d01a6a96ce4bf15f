//! Completes the upgrades of a job. The JobMaster uses the new code only after the metadata log has recorded it.

use std::sync::Arc;

use millrace_connector_registry::environment::secret_names;
use millrace_job_core::{Input, JobCode, JobSpec, RequestId, UpgradeEnd};
use millrace_protocol::TaskSamples;
use millrace_types::{Failure, TriggerId};

use super::JobMaster;
use crate::job::operations::{OperationKey, Outcome};
use crate::trial::Trial;

impl JobMaster {
    /// Lets the tasks read the secrets of the running code, and of the code that they are asked to prepare.
    pub(super) fn publish_secret_names(&self) {
        let mut names = secret_names(&self.spec.env);
        names.extend(self.upgrades.values().flat_map(|order| secret_names(&order.code.env)));
        self.environment_secrets.send_replace(names);
    }

    pub(super) fn try_upgrade(&self, request: RequestId, samples: Vec<TaskSamples>, allows_mismatch: bool) {
        let Some(order) = self.upgrades.get(&request) else { return };
        let bundles = self.splits.bundles.clone();
        let trial = Trial { bundles, running: Arc::clone(&self.spec), new: order.code.clone(), allows_mismatch };
        let job = self.spec.job;
        self.beside(async move {
            let result = trial.run(samples).await;
            for why in result.iter().flatten() {
                tracing::warn!(%job, %why, "the state is unverified for an upgrade");
            }
            Input::UpgradeTried { request, result }
        });
    }

    pub(super) fn upgrade_ended(&mut self, request: RequestId, result: Result<UpgradeEnd, Failure>) {
        let Some(order) = self.upgrades.remove(&request) else { return };
        let outcome = match result {
            Ok(UpgradeEnd::Upgraded { checkpoint, unverified }) => {
                tracing::info!(job = %self.spec.job, %checkpoint, bundle = %order.recorded.bundle, "the job was upgraded");
                let JobCode { graph, components, graph_digest, args, env, default_parallelism, states: _ } =
                    *order.code;
                self.manifest = order.manifest;
                let old = (*self.spec).clone();
                self.spec =
                    Arc::new(JobSpec { graph, components, graph_digest, args, env, default_parallelism, ..old });
                // Spare TaskManagers have compiled only the old code.
                self.warm_spares();
                Outcome::Upgraded {
                    checkpoint: Some(checkpoint.0),
                    unverified: [order.unverified, unverified].concat(),
                }
            }
            Ok(UpgradeEnd::Fits { unverified }) => {
                let unverified = [order.unverified, unverified].concat();
                Outcome::RestartNeeded { reason: order.restart_because.unwrap_or_default(), unverified }
            }
            Err(failure) => {
                tracing::warn!(job = %self.spec.job, %failure, "an upgrade failed");
                Outcome::Failed(Box::new(failure))
            }
        };
        self.publish_secret_names();

        let trigger = TriggerId::from_bytes(request.0.to_be_bytes());
        let key = OperationKey { tenant: self.spec.tenant.clone(), job: Some(self.spec.job), trigger };
        self.operations.end(&key, |_| outcome);
    }
}
