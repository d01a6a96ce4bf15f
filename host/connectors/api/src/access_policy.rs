//! Access rules for the connectors of a process.

use std::sync::Arc;

use millrace_protocol::TenantSettings;
use millrace_types::{JobId, TenantId, VertexId};

use crate::leader::{Leader, LeaderLink};
use crate::{Endpoints, FileRoots, Secrets};

/// The folders, services and secrets that the connectors of a process may access. Cheap to clone.
#[derive(Debug, Clone)]
pub struct AccessPolicy {
    /// The folders of file connectors.
    pub files: FileRoots,
    /// Whether sinks have to ask the leader for room before they write files.
    pub has_file_quota: bool,
    pub endpoints: Endpoints,
    /// Where to look up the secrets that graphs name.
    pub secrets: Secrets,
    /// The way to the tenant's streams.
    pub leader: LeaderLink,
}

impl AccessPolicy {
    /// Allows nothing.
    pub fn none() -> Self {
        Self {
            files: FileRoots::none(),
            has_file_quota: false,
            endpoints: Endpoints::none(),
            secrets: Secrets::default(),
            leader: LeaderLink::default(),
        }
    }

    /// Allows everything. Used to inspect an application without opening its connectors.
    pub fn unrestricted() -> Self {
        Self { files: FileRoots::unrestricted(), endpoints: Endpoints::unrestricted(), ..Self::none() }
    }

    #[must_use]
    pub fn with_leader(self, leader: Arc<dyn Leader>) -> Self {
        Self { leader: LeaderLink::to(leader), ..self }
    }

    /// Returns the access rules for a tenant's connectors: in a task of a job's vertex, or else in the leader.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId, settings: &TenantSettings, task: Option<(JobId, VertexId)>) -> Self {
        let leader = self.leader.of_tenant(tenant, task);
        Self {
            files: self.files.with_own(settings.own_folder.as_ref()).of_tenant(tenant),
            has_file_quota: settings.has_file_quota,
            endpoints: self.endpoints.of_tenant(tenant, &settings.endpoints),
            secrets: self.secrets.of_tenant(tenant, leader.clone()),
            leader,
        }
    }
}
