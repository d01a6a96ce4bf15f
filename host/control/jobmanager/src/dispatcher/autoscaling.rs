//! The shell around the autoscaler of each job: it passes metrics and quotas in, and requires the parallelism that
//! comes out, as a user would.

use std::time::Duration;

use millrace_job_core::{Autoscaler, AutoscalerOptions, JobView, Observation, ScalingDecision, ScalingQuota};
use millrace_types::{JobId, Quota};
use tokio::time::sleep;

use crate::clock;
use crate::dispatcher::jobs::JobInfo;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::job::autoscaling::AutoscalingReport;
use crate::job::registry::JobEntry;
use crate::job::run_settings::RunSettings;
use crate::mandates::Mandate;

/// How often the leader looks for jobs that it has not seen yet.
const NEW_JOBS_INTERVAL: Duration = Duration::from_millis(500);

impl Dispatcher {
    /// Runs an autoscaler beside the JobMaster of each job that enables it, until the tenure ends.
    pub(crate) async fn autoscale_jobs(self) {
        // Sorted, because the registry lists jobs in the order of their ids.
        let mut known = Vec::new();
        loop {
            let earlier = std::mem::take(&mut known);
            let new_jobs = self.services.registry.running(|job, entry| {
                // A job's id may be used again.
                let run = (job, entry.view.borrow().started_at());
                known.push(run);
                earlier.binary_search(&run).is_err()
            });

            for (job, entry) in new_jobs {
                let tenant = self.as_tenant(entry.tenant.clone(), &Mandate::CLUSTER);
                if let Some(options) = tenant.job(job).ok().and_then(|job| tenant.autoscaler_options(&job)) {
                    tokio::spawn(tenant.autoscale(job, entry, Autoscaler::new(options)));
                }
            }
            sleep(NEW_JOBS_INTERVAL).await;
        }
    }
}

impl TenantDispatcher {
    fn autoscaler_options(&self, job: &JobInfo) -> Option<AutoscalerOptions> {
        let settings = RunSettings::parse(&job.record.submission.settings).ok()?;
        settings.scheduler_options(&self.services.options).ok()?.autoscaler().cloned()
    }

    /// Returns what a job's autoscaler has found under this leader; `None` if the job has no autoscaler.
    pub fn autoscaling(&self, job: &JobInfo) -> Option<AutoscalingReport> {
        self.autoscaler_options(job)?;
        let entry = self.services.registry.of_tenant(&self.tenant, job.view.job);
        Some(entry.map(|entry| entry.autoscaling.borrow().clone()).unwrap_or_default())
    }

    async fn autoscale(self, job: JobId, entry: JobEntry, mut autoscaler: Autoscaler) {
        loop {
            tokio::select! {
                () = sleep(Duration::from_millis(autoscaler.next_deadline().since_ms(clock::now()))) => {}
                () = entry.master.closed() => return,
            }
            let stats = self.services.monitoring.stats.latest().await;
            let view = entry.view.borrow().clone();
            let seen = Observation::of(&view, self.scaling_quota(job), |attempt| stats.task(attempt));
            let decision = autoscaler.step(clock::now(), seen);
            entry.autoscaling.send_modify(|report| report.view.clone_from(autoscaler.view()));
            if let Some(decision) = decision {
                self.follow(&view, &entry, decision).await;
            }
        }
    }

    fn scaling_quota(&self, job: JobId) -> ScalingQuota {
        let narrow = |limit: u64| u32::try_from(limit).unwrap_or(u32::MAX);
        let slots = self.quotas().quota(Quota::Slots);
        let left = slots.map(|slots| slots.saturating_sub(self.quotas().slots_held_by(|holder| holder != job)));
        let parallelism = self.quotas().quota(Quota::Parallelism).into_iter().chain(slots).min();
        ScalingQuota { parallelism: parallelism.map(narrow), slots: left.map(narrow) }
    }

    async fn follow(&self, view: &JobView, entry: &JobEntry, ScalingDecision { bounds, reason }: ScalingDecision) {
        let vertices = view.graph.vertices.iter().zip(&bounds);
        let stated = vertices.map(|(vertex, bounds)| (vertex.id, (bounds.lower.into(), bounds.upper.into()))).collect();
        let (tenant, job) = (&self.tenant, view.job);
        match self.require_parallelism(job, &stated).await {
            Ok(()) => {
                tracing::info!(%tenant, %job, reason, "the autoscaler changes a job's parallelism");
                let requirements = entry.view.borrow().rescales.entries.front().map(|rescale| rescale.requirements);
                entry.autoscaling.send_modify(|report| report.decided(requirements, reason));
            }
            Err(error) => {
                tracing::warn!(%tenant, %job, reason, %error, "the autoscaler could not change a job's parallelism");
                entry.autoscaling.send_modify(|report| report.refusal = Some(error.to_string()));
            }
        }
    }
}
