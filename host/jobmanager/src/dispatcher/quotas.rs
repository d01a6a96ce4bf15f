//! A tenant's quotas, and the capabilities that a bundle asks for.

use millrace_storage::Capabilities;
use millrace_types::{Grants, Quota};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;

/// A capability that a bundle's code asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AskedCapability {
    /// Such as `http: api.example.com`.
    pub name: String,
    pub is_granted: bool,
}

/// Returns the capabilities that a bundle asks for, and whether each is granted. Sockets are never granted.
fn asked_capabilities(asked: &Capabilities, grants: &Grants) -> Vec<AskedCapability> {
    let one = std::slice::from_ref::<String>;
    let env = asked.env.iter().map(|name| ("env", name, !grants.asked_for(&[], one(name)).env.is_empty()));
    let http = asked.http.iter().map(|host| ("http", host, !grants.asked_for(one(host), &[]).http.is_empty()));
    let sockets = asked.sockets.iter().map(|address| ("sockets", address, false));
    let all = env.chain(http).chain(sockets);
    all.map(|(kind, what, is_granted)| AskedCapability { name: format!("{kind}: {what}"), is_granted }).collect()
}

impl TenantDispatcher {
    /// Returns the capabilities that a manifest asks for, and whether this tenant has them.
    pub fn asked_capabilities(&self, asked: &Capabilities) -> Vec<AskedCapability> {
        asked_capabilities(asked, &self.grants())
    }

    /// Returns a quota of the tenant; `None` if it has no limit of its own.
    pub fn quota(&self, quota: Quota) -> Option<u64> {
        self.services.records.state().quota(&self.tenant, quota)
    }

    /// Fails if the tenant's checkpoints have reached their size quota.
    pub(crate) fn check_state(&self) -> Result<(), DispatcherError> {
        let Some(limit) = self.services.records.state().quota(&self.tenant, Quota::CheckpointBytes) else {
            return Ok(());
        };
        let stored = self.checkpoint_bytes();
        if stored < limit {
            return Ok(());
        }
        Err(DispatcherError::OverQuota(format!(
            "the tenant's checkpoints hold {} of state, but its quota is {}: stop a job with large state, or ask an \
             admin of the cluster for more",
            millrace_types::format_bytes(stored),
            millrace_types::format_bytes(limit)
        )))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_capability_is_granted_by_its_host_or_name() {
        let asked = Capabilities {
            env: vec!["REGION".to_owned(), "KEY".to_owned()],
            http: vec!["api.example.com".to_owned(), "db.example.com".to_owned()],
            sockets: vec!["REGION".to_owned()],
        };
        let http = BTreeSet::from(["https://api.example.com".parse().unwrap()]);
        let grants = Grants { http, env: BTreeSet::from(["REGION".to_owned()]) };
        let found = asked_capabilities(&asked, &grants);
        let granted: Vec<_> = found.iter().filter(|asked| asked.is_granted).map(|asked| asked.name.as_str()).collect();
        assert_eq!((found.len(), granted), (5, vec!["env: REGION", "http: api.example.com"]));
    }
}
