//! Applies commands to the state.

mod bundles;
mod catching_up;
mod changes;
mod checkpoints;
mod history;
mod jobs;
mod tenants;
mod tokens;
mod usage;

use std::sync::Arc;

use millrace_types::{BlobKey, LeaderEpoch, ProtocolVersion, TenantId};

use crate::access::RemovedTenant;
use crate::command::{Applied, Command, Response, UploadId};
use crate::legacy;
use crate::limits::IDS_PER_BLOCK_MAX;
use crate::rejection::Rejection;
use crate::state::{MetadataState, TenantState};

impl MetadataState {
    /// Applies a command that the leader of `epoch` proposed. `epoch` is `None` if any process may propose it.
    ///
    /// # Errors
    /// [`Rejection::StaleEpoch`] if a later epoch has begun, or else as [`MetadataState::apply`].
    pub fn apply_in(&mut self, epoch: Option<LeaderEpoch>, command: Command) -> Result<Applied, Rejection> {
        epoch.map_or(Ok(()), |epoch| self.check_epoch(epoch))?;
        self.apply(command)
    }

    /// Applies a command.
    ///
    /// # Errors
    /// Why the command was refused. The state is unchanged then.
    pub fn apply(&mut self, command: Command) -> Result<Applied, Rejection> {
        // Members replay different parts of an earlier release's log, so they agree only on what follows a version.
        let is_revision = command.is_revision() && self.version != ProtocolVersion::default();
        let applied = self.execute(command)?;
        self.revision = self.revision.saturating_add(u64::from(is_revision));
        self.forget_usage(&applied.expired);
        for (tenant, job) in &applied.expired {
            self.owners.remove(&(*job, tenant.clone()));
        }
        Ok(applied)
    }

    fn execute(&mut self, command: Command) -> Result<Applied, Rejection> {
        match command {
            Command::BeginEpoch => Ok(self.begin_epoch()),
            Command::RaiseVersion { version } if version <= self.version => Ok(Applied::nothing()),
            Command::RaiseVersion { version } => {
                let has_spared = self.spares_jobs();
                self.version = version;
                if !has_spared && self.spares_jobs() {
                    self.note_deployed_jobs();
                }
                Ok(Applied::done())
            }
            Command::ReserveIds { count } => self.reserve_ids(count),
            Command::BeginUpload { tenant, blobs } => self.begin_upload(&tenant, blobs),
            Command::AddBundle { tenant, upload, bundle } => {
                self.check_active(&tenant)?;
                self.add_bundle(&tenant, upload, bundle)
            }
            Command::AbandonUpload { tenant, upload } => self.abandon_upload(&tenant, upload),
            Command::RemoveBundle { tenant, bundle } => self.remove_bundle(&tenant, bundle),
            Command::HideBundle { tenant, bundle } => self.hide_bundle(&tenant, bundle),
            Command::AddJob { tenant, job } => self.add_job(&tenant, *job),
            Command::SetJobStatus { tenant, job, status, at, failure } => {
                self.set_job_status(&tenant, job, status, at, failure)
            }
            Command::ArchiveJob { tenant, job, details } => self.archive_job(&tenant, job, &details),
            Command::ExpireJobs { now, retention, needed, tenant } => {
                Ok(self.expire_jobs(now, retention, &needed, tenant))
            }
            Command::BlobsDeleted { blobs } => Ok(self.blobs_deleted(&blobs)),
            Command::RecordAttempts { tenant, job, attempts } => self.record_attempts(&tenant, job, attempts),
            Command::RecordRequirements { tenant, job, requirements } => {
                self.record_requirements(&tenant, job, requirements)
            }
            Command::RecordTakeover { tenant, job, takeover } => self.record_takeover(&tenant, job, takeover),
            Command::RecordCheckpointId { tenant, job, epoch, checkpoint } => {
                self.record_checkpoint_id(&tenant, job, epoch, checkpoint)
            }
            Command::SetCheckpoints { tenant, job, epoch, add, retained } => {
                self.set_checkpoints(&tenant, job, epoch, add.map(|pointer| *pointer), &retained)
            }
            Command::CompleteUpgrade { tenant, job, epoch, add, retained, code } => {
                self.complete_upgrade(&tenant, job, epoch, *add, &retained, *code)
            }
            Command::AddTenant { tenant, at, quotas } => self.add_tenant(tenant, at, quotas),
            Command::RemoveTenant { tenant, at } => self.remove_tenant(tenant, Some(at)),
            Command::TenantPurged { tenant } => self.change_removed(tenant, RemovedTenant::mark_purged),
            Command::ForgetUsage { tenant } => self.change_removed(tenant, |removed| removed.usage = Arc::default()),
            Command::SetQuotas { tenant, quotas } => self.set_quotas(tenant, quotas),
            Command::ChangeTenant { tenant, change, at } => self.change_tenant(tenant, *change, at),
            Command::AddToken { digest, token, asked_by } => self.add_token(digest, *token, asked_by),
            Command::RevokeToken { tenant, token } => self.revoke_token(&tenant, token),
            Command::RevokeTokenTrees { roots } => Ok(self.revoke_token_trees(roots)),
            Command::DecideTokens { may_waive } => Ok(self.decide_tokens(may_waive)),
            Command::RecordUsage { at, used } => Ok(self.record_usage(at, used)),
            Command::CatchUp(step) => self.catch_up(step),
            Command::RemoveTenantV7 { tenant } => self.remove_tenant(tenant, None),
            Command::AddTokenV7 { digest, token } => self.add_token(digest, token.into(), None),
            Command::SetGrantsV8 { tenant, grants } => self.change_grants(tenant, |known| grants.replace_in(known)),
            Command::SetBrokersV9 { tenant, brokers } => {
                self.change_grants(tenant, |known| legacy::replace_brokers(&brokers, known))
            }
            Command::RecordUsageV8 { at, used } => {
                let used = used.into_iter().map(|(tenant, job, used)| (tenant, Some(job), legacy::usage(used)));
                Ok(self.record_usage(at, used.collect()))
            }
        }
    }

    /// Refuses every leader but the newest.
    fn check_epoch(&self, epoch: LeaderEpoch) -> Result<(), Rejection> {
        let newest = self.epoch();
        if epoch == newest { Ok(()) } else { Err(Rejection::StaleEpoch { stale: epoch, newest }) }
    }

    fn begin_epoch(&mut self) -> Applied {
        // A 64-bit counter never overflows in practice. Saturating ensures that replaying the log cannot panic.
        self.epoch = LeaderEpoch(self.epoch.0.saturating_add(1));
        let mut applied = Applied::new(Response::Epoch(self.epoch));
        // End all uploads here: the processes that began them no longer lead and cannot end them.
        for (id, before) in self.tenants.clone().iter() {
            if !before.uploads.is_empty()
                && let Some(tenant) = self.tenant_mut(id)
            {
                let pinned: Vec<BlobKey> = std::mem::take(&mut tenant.uploads).into_values().flatten().collect();
                applied.condemned.extend(tenant.release(id, pinned));
                self.forget_if_empty(id);
            }
        }
        applied
    }

    fn reserve_ids(&mut self, count: u32) -> Result<Applied, Rejection> {
        if !(1..=IDS_PER_BLOCK_MAX).contains(&count) {
            let actual = u64::from(count);
            let max = u64::from(IDS_PER_BLOCK_MAX);
            return Err(Rejection::OutOfRange { what: "the number of ids", actual, min: 1, max });
        }
        let first = self.next_id;
        let exhausted = Rejection::TooMany { what: "ids reserved", limit: u64::MAX, remedy: "none are left" };
        self.next_id = first.checked_add(u64::from(count)).ok_or(exhausted)?;
        Ok(Applied::new(Response::Ids(first..self.next_id)))
    }

    fn blobs_deleted(&mut self, blobs: &[BlobKey]) -> Applied {
        let mut changed = false;
        for blob in blobs {
            if self.is_condemned(blob)
                && let Some(tenant) = self.tenant_mut(&blob.tenant)
            {
                tenant.condemned.remove(blob);
                self.forget_if_empty(&blob.tenant);
                changed = true;
            }
        }
        if changed { Applied::done() } else { Applied::nothing() }
    }

    /// Returns a tenant's mutable state, copying on write: earlier clones of the state are unaffected.
    fn tenant_mut(&mut self, tenant: &TenantId) -> Option<&mut TenantState> {
        self.tenants.get_mut(tenant).map(Arc::make_mut)
    }

    fn tenant_with_upload(&mut self, tenant: &TenantId, upload: UploadId) -> Result<&mut TenantState, Rejection> {
        match self.tenant_mut(tenant) {
            Some(state) if state.uploads.contains_key(&upload) => Ok(state),
            _ => Err(Rejection::NoSuchUpload(upload)),
        }
    }

    fn forget_if_empty(&mut self, tenant: &TenantId) {
        if self.tenants.get(tenant).is_some_and(|state| state.is_empty()) {
            self.tenants.remove(tenant);
        }
    }
}
