//! The job's environment, as a task gives it to its guests.
//!
//! Invariant: a task without guests resolves it too. A record may bring it a secret, which it has to redact.

use std::sync::Arc;

use millrace_connector_api::Secrets;
use millrace_connector_registry::environment::{resolve, without_secrets};
use millrace_sandbox::GuestEnvironment;
use millrace_types::{Failure, JobEnvironment};

#[derive(Debug, Clone, Default)]
pub(crate) struct Variables {
    pub resolved: Arc<GuestEnvironment>,
    /// What a capture may contain.
    pub without_secrets: Arc<GuestEnvironment>,
}

impl Variables {
    pub async fn resolve(env: &JobEnvironment, secrets: &Secrets) -> Result<Self, Failure> {
        Ok(Self { resolved: resolve(env, secrets).await?, without_secrets: without_secrets(env) })
    }

    pub fn has_secrets(&self) -> bool {
        self.resolved != self.without_secrets
    }
}
