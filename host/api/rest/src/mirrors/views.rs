//! Describes mirrors to clients.

use millrace_job_core::declared::Stage;
use millrace_jobmanager::{Mirror, TenantMirrors};
use millrace_rest_api::{DeploymentStatus, MirrorInfo};
use millrace_types::{JobId, JobStatus, Role, Warning};

use crate::accumulators;
use crate::client::Client;
use crate::deployments::health;
use crate::deployments::views::deployment;
use crate::state::RestState;

pub(super) struct Viewer<'a> {
    pub(super) state: &'a RestState,
    pub(super) tenant: &'a TenantMirrors,
    pub(super) role: Role,
    pub(super) client: Client,
}

impl Viewer<'_> {
    pub(super) async fn describe(&self, mirror: Mirror) -> MirrorInfo {
        let Mirror { name, declaration, definition, applied_as, .. } = mirror;
        let named = deployment(self.client, self.tenant.named_jobs(), &name, &declaration, &[], &Default::default());
        let mut info = MirrorInfo {
            name: named.name,
            status: if named.status == DeploymentStatus::Paused { DeploymentStatus::Stopped } else { named.status },
            // It has the addresses of servers, and the names of their users.
            definition: (self.role >= Role::Developer).then_some(definition),
            applied_as: applied_as.map(|job| job.to_string()),
            job_id: named.job_id,
            job_status: named.job_status,
            savepoint: named.savepoint,
            change: declaration.change.as_ref().map(|change| change.id.to_string()),
            last_change: declaration.concluded.as_ref().map(|(change, _)| change.to_string()),
            error: named.error,
            failure: named.failure,
            tables: Vec::new(),
            lag_ms: None,
            retained_wal_bytes: None,
            target_unavailable_ms: None,
            warnings: Vec::new(),
            warning_codes: Vec::new(),
        };

        // The error already has the cause. The job's own last failure only says that the leader has ended it.
        if info.error.is_some() && info.job_id == info.last_change && info.status == DeploymentStatus::Failed {
            info.failure = None;
        }

        let running = match declaration.change.as_ref().map(|change| &change.stage) {
            Some(Stage::Trying(trial)) => Some(trial),
            _ => declaration.running(),
        };
        if let Some(run) = running {
            self.add_progress(&mut info, run.job).await;
        }
        info
    }

    async fn add_progress(&self, info: &mut MirrorInfo, job: JobId) {
        let id = job.to_string();
        // These fail only if the job has just left the history.
        let dispatcher = self.tenant.named_jobs().dispatcher();
        let Ok(reported) = accumulators::of_job(self.state, &dispatcher, &id, false).await else { return };
        let Ok(job) = dispatcher.job(job) else { return };
        let status = job.view.status;

        info.job_id = Some(id);
        info.job_status = Some(status);
        info.savepoint = None;
        info.tables = reported.mirrored_tables;

        let mut warnings = health::of_data(&reported.data_warnings);
        warnings.extend(health::of_progress(self.state, &dispatcher, &job.view).await);
        info.warnings = Warning::texts(&warnings);
        info.warning_codes = Warning::codes(&warnings);

        // The figures of a failed attempt would hide that the mirror is falling behind.
        if status != JobStatus::Running {
            return;
        }

        let gauge = |name: &str| -> Option<u64> {
            reported.user_task_accumulators.iter().find(|gauge| gauge.name == name)?.value.parse().ok()
        };
        info.lag_ms = gauge("currentFetchEventTimeLag");
        info.retained_wal_bytes = gauge("slotRetainedBytes");
        info.target_unavailable_ms = gauge("targetUnavailableMs").filter(|time| *time > 0);
    }
}
