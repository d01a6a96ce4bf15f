//! Applies a tenant's quotas and grants to its instances and its parallelism.

use millrace_metadata_core::MetadataState;
use millrace_storage::{Capabilities, Manifest};
use millrace_types::{Grants, JobId, Quota, SandboxLimits, TenantId};

use crate::error::DispatcherError;

/// The quotas and grants of a tenant's instances. They cap the limits and capabilities that a bundle requests.
#[derive(Debug, Clone)]
pub struct InstanceQuotas {
    weight: u32,
    instances: u32,
    memory_bytes: u64,
    instance_memory_bytes: u64,
    log_lines_per_second: u32,
    grants: Grants,
}

impl Default for InstanceQuotas {
    /// No limits and no grants of the tenant's own.
    fn default() -> Self {
        Self {
            weight: 1,
            instances: u32::MAX,
            memory_bytes: u64::MAX,
            instance_memory_bytes: u64::MAX,
            log_lines_per_second: u32::MAX,
            grants: Grants::default(),
        }
    }
}

impl InstanceQuotas {
    /// Returns a tenant's grants as they are now, and the quotas that hold for one of its jobs or else for a new one.
    pub(crate) fn of(state: &MetadataState, tenant: &TenantId, job: Option<JobId>) -> Self {
        // A weight is a share and no limit, so no job is spared.
        let quota = |quota| state.quota_for(tenant, job.filter(|_| quota != Quota::Weight), quota);
        let count = |of, otherwise| quota(of).map_or(otherwise, |limit| u32::try_from(limit).unwrap_or(u32::MAX));
        let all = Self::default();
        Self {
            weight: count(Quota::Weight, all.weight),
            instances: count(Quota::Instances, all.instances),
            memory_bytes: quota(Quota::Memory).unwrap_or(all.memory_bytes),
            instance_memory_bytes: quota(Quota::InstanceMemory).unwrap_or(all.instance_memory_bytes),
            log_lines_per_second: count(Quota::LogLines, all.log_lines_per_second),
            grants: state.grants(tenant),
        }
    }

    /// Returns the limits of an instance of a bundle's component.
    pub(crate) fn of_component(&self, defaults: &SandboxLimits, manifest: &Manifest, name: &str) -> SandboxLimits {
        let limits =
            manifest.components.get(name).map_or_else(|| defaults.clone(), |spec| spec.limits.resolve(defaults));
        self.within(&limits, &manifest.capabilities)
    }

    /// Returns the limits of an instance: `limits` within these quotas, with the grants that its bundle asks for.
    pub(crate) fn within(&self, limits: &SandboxLimits, asked: &Capabilities) -> SandboxLimits {
        SandboxLimits {
            processor_weight: self.weight,
            tenant_instances_max: self.instances,
            tenant_memory_bytes_max: self.memory_bytes,
            memory_bytes_max: limits.memory_bytes_max.min(self.instance_memory_bytes),
            log_lines_per_second_max: limits.log_lines_per_second_max.min(self.log_lines_per_second),
            grants: self.grants.asked_for(&asked.http, &asked.env),
            ..limits.clone()
        }
    }
}

/// Refuses a parallelism beyond the tenant's quotas. A job needs as many slots as its parallelism.
pub(crate) fn check_parallelism(state: &MetadataState, tenant: &TenantId, wanted: u32) -> Result<(), DispatcherError> {
    for quota in [Quota::Parallelism, Quota::Slots] {
        if let Some(limit) = state.quota(tenant, quota).filter(|limit| u64::from(wanted) > *limit) {
            return Err(DispatcherError::OverQuota(format!(
                "a parallelism of {wanted} exceeds the tenant's quota of {limit} ({quota}): choose a smaller one, or \
                 ask an admin of the cluster to raise the quota"
            )));
        }
    }
    Ok(())
}
