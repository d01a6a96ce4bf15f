//! What a deployment states besides its code, and the version that results.

use std::collections::BTreeMap;

use millrace_job_core::declared::{DEFAULT_TIMEOUT_MS, Declaration, Version};
use millrace_types::BundleId;

use crate::dispatcher::bundles::DEFAULT_CHECKPOINTS;
use crate::named_jobs::service::TenantNamedJobs;
use crate::planning::binding::Binding;

/// Nothing is inherited from the previous version. [`Version`] explains most fields.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VersionSettings {
    pub args: Vec<String>,
    pub env: BTreeMap<String, String>,
    pub options: BTreeMap<String, String>,
    pub parallelism: Option<u32>,
    pub generation: u32,
    pub start_from: Option<String>,
    pub allow_non_restored_state: bool,
    pub timeout_ms: Option<u64>,
    /// Whether to delete the uploads and savepoints of expired versions.
    pub cleanup: bool,
    /// Whether unchanged source gets the cluster's current runtime.
    pub rebind: bool,
    /// Whether to restart a job that is otherwise unchanged, if one of its secrets has a new value.
    pub refresh_secrets: bool,
}

impl VersionSettings {
    /// Returns which runtime the code of a declaration's next version gets.
    pub fn binding(&self, declaration: &Declaration) -> Binding {
        if self.rebind {
            return Binding::Current;
        }
        declaration.running().map_or(Binding::Keep, |run| Binding::AsInJob(run.job))
    }
}

impl TenantNamedJobs {
    /// Returns the version of a deployment. It takes checkpoints unless its own options or the cluster's decide that.
    pub fn version_of(&self, bundle: BundleId, settings: VersionSettings) -> Version {
        let mut options = settings.options;
        if self.service.options.checkpoints.interval_ms.is_none() {
            let (option, interval) = DEFAULT_CHECKPOINTS;
            options.entry(option.to_owned()).or_insert_with(|| interval.to_owned());
        }

        Version {
            bundle,
            content: None,
            rebinds: false,
            args: settings.args,
            env: settings.env,
            parallelism: settings.parallelism,
            options,
            generation: settings.generation,
            start_from: settings.start_from,
            allow_non_restored_state: settings.allow_non_restored_state,
            timeout_ms: settings.timeout_ms.unwrap_or(DEFAULT_TIMEOUT_MS),
            definition: None,
            deployed_at: None,
        }
    }
}
