//! Calls the leading JobManager on behalf of a tenant, and waits for the next one if it is lost.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_protocol::{CallError, LeaderAnswer, LeaderCall, LeaderRequest};
use millrace_types::Backoff;
use millrace_types::{JobId, TenantId, VertexId};
use tokio::time::{Instant, sleep, timeout};

use crate::ConnectorError;

/// Time limit of one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a task repeats a call.
const RETRY_TIMEOUT: Duration = Duration::from_secs(120);

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(20, 500);

/// Sends calls to whichever JobManager leads.
#[async_trait]
pub trait Leader: Send + Sync {
    /// Sends a call once.
    ///
    /// # Errors
    /// If the leader refuses the call, or does not answer.
    async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError>;
}

/// The leader, as the connectors of one tenant see it. Cheap to clone.
#[derive(Clone)]
pub struct LeaderLink {
    /// `None` outside a cluster.
    leader: Option<Arc<dyn Leader>>,
    tenant: TenantId,
    task: Option<(JobId, VertexId)>,
}

impl Default for LeaderLink {
    fn default() -> Self {
        Self { leader: None, tenant: TenantId::default_tenant(), task: None }
    }
}

impl std::fmt::Debug for LeaderLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LeaderLink").field("tenant", &self.tenant).finish_non_exhaustive()
    }
}

impl LeaderLink {
    pub(crate) fn to(leader: Arc<dyn Leader>) -> Self {
        Self { leader: Some(leader), ..Self::default() }
    }

    pub(crate) fn of_tenant(&self, tenant: &TenantId, task: Option<(JobId, VertexId)>) -> Self {
        Self { leader: self.leader.clone(), tenant: tenant.clone(), task }
    }

    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.leader.is_some()
    }

    /// Sends a call until the leader answers. In the leader's own process a user waits, so it is sent only once.
    pub async fn call(&self, call: LeaderCall) -> Result<LeaderAnswer, ConnectorError> {
        self.call_within(call, if self.task.is_some() { RETRY_TIMEOUT } else { Duration::ZERO }).await
    }

    /// Sends a call, and repeats it for at most this long.
    pub async fn call_within(&self, call: LeaderCall, limit: Duration) -> Result<LeaderAnswer, ConnectorError> {
        let Some(leader) = &self.leader else {
            return Err(ConnectorError::NoLeader("this process is not part of a cluster".to_owned()));
        };
        let request = LeaderRequest { tenant: self.tenant.clone(), task: self.task, call };
        let deadline = Instant::now() + limit;
        let mut backoff = BACKOFF;
        loop {
            let reason = match timeout(ATTEMPT_TIMEOUT, leader.call(request.clone())).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(CallError::Refused(failure))) => return Err(ConnectorError::Refused(failure)),
                Ok(Err(CallError::Unavailable(reason))) => reason,
                Err(_) => format!("no response within {} s", ATTEMPT_TIMEOUT.as_secs()),
            };
            if Instant::now() >= deadline {
                return Err(ConnectorError::NoLeader(reason));
            }
            sleep(backoff.pause()).await;
        }
    }
}

/// Returns the error for an answer of the wrong kind, which a leader of this version never sends.
pub fn unexpected_answer() -> ConnectorError {
    ConnectorError::NoLeader("its response does not match the request".to_owned())
}
