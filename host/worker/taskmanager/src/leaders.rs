//! Finds the leader among several JobManagers.
//!
//! Invariants:
//! - All JobManagers are asked at once, each at its own pace, so an address that does not answer delays no other.
//! - A referral from one JobManager to another is followed for one hop only. This rules out cycles.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use millrace_network::control::{ControlClient, ControlClientOptions, ControlError};
use millrace_protocol::ToJobManager;
use millrace_types::{LeaderEpoch, TaskManagerId};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use crate::error::TaskManagerError;
use crate::options::RemoteOptions;

/// Capacity of the queue of messages to the JobManager.
pub(crate) const OUTBOUND_MAX: usize = 1024;

/// Maximum number of JobManagers that a leader may name.
const JOB_MANAGERS_MAX: usize = 64;

/// Delay before a JobManager is asked for the second time. The delay doubles after each further answer.
const RETRY_MIN: Duration = Duration::from_millis(10);

/// How long the others may take to present a newer leader, after the leader that dropped this TaskManager has answered.
const SUCCESSOR_WAIT: Duration = Duration::from_millis(300);

/// One question to a JobManager.
struct Attempt {
    address: String,
    /// The pause before it; `None` for a referral, which is asked once and at once.
    delay: Option<Duration>,
}

/// Returns an address, or for a stated `@FILE` the one that the file has now. On YARN a JobManager may move.
async fn current_address(address: &str, stated: &[String]) -> Result<String, ControlError> {
    // A peer must not make this process read a file.
    let is_stated = stated.iter().any(|stated| stated == address);
    let Some(path) = address.strip_prefix('@').filter(|_| is_stated) else { return Ok(address.to_owned()) };
    match tokio::fs::read_to_string(path).await {
        Ok(text) => Ok(text.trim().to_owned()),
        Err(error) => Err(ControlError::Unreachable { address: address.to_owned(), reason: error.to_string() }),
    }
}

/// A connection to a leader.
pub(crate) struct Connection {
    pub jobmanager: String,
    pub client: ControlClient,
    pub to_leader: mpsc::Sender<ToJobManager>,
}

/// The JobManagers that may be the leader.
pub(crate) struct Leaders {
    remote: RemoteOptions,
    candidates: BTreeSet<String>,
}

impl Leaders {
    pub(crate) fn new(remote: &RemoteOptions) -> Self {
        Self { remote: remote.clone(), candidates: remote.jobmanagers.iter().cloned().collect() }
    }

    /// Replaces the known addresses with the leader's list. Keeps the configured addresses, in case the whole group of
    /// JobManagers is replaced.
    pub(crate) fn learn(&mut self, mut addresses: Vec<String>) {
        addresses.truncate(JOB_MANAGERS_MAX);
        for stated in &self.remote.jobmanagers {
            if !addresses.contains(stated) {
                addresses.push(stated.clone());
            }
        }
        tracing::info!(jobmanagers = %addresses.join(","), "received the list of JobManagers");
        self.candidates = addresses.into_iter().collect();
    }

    /// Connects to the leader, asking all JobManagers until the timeout. Skips a leader whose epoch is older than
    /// `newest`: that leader has been replaced but does not know it yet.
    pub(crate) async fn find(
        &self,
        id: &TaskManagerId,
        newest: LeaderEpoch,
        timeout: Duration,
        retry_max: Duration,
    ) -> Result<Connection, TaskManagerError> {
        let deadline = Instant::now() + timeout;
        let ask = |attempt: Attempt| async move {
            sleep(attempt.delay.unwrap_or_default()).await;
            let answer = self.connect(&attempt.address, id, newest).await;
            if answer.as_ref().is_ok_and(|connection| connection.client.epoch() == newest) {
                // Returning to that leader ends all tasks, and it may just not have heard of its successor yet.
                sleep(SUCCESSOR_WAIT).await;
            }
            (attempt, answer)
        };
        let first = |address: &String| ask(Attempt { address: address.clone(), delay: Some(Duration::ZERO) });
        let mut attempts: FuturesUnordered<_> = self.candidates.iter().map(first).collect();
        let mut referrals = BTreeSet::new();
        let mut reported = false;
        let mut refusal = None;
        while let Some((Attempt { address, delay }, answer)) = attempts.next().await {
            let error = match answer {
                Ok(connection) => return Ok(connection),
                // Only the user can fix an address in the options.
                Err(error @ ControlError::Address { .. }) if self.remote.jobmanagers.contains(&address) => {
                    return Err(TaskManagerError::Registration(error));
                }
                Err(error) => error,
            };
            let Some(delay) = delay else {
                referrals.remove(&address);
                if matches!(error, ControlError::Refused { .. }) {
                    note_refusal(&mut refusal, error);
                }
                continue;
            };
            if let ControlError::NotLeader { leader: Some(named), .. } = &error
                && !self.candidates.contains(named)
                && referrals.len() < JOB_MANAGERS_MAX
                && referrals.insert(named.clone())
            {
                attempts.push(ask(Attempt { address: named.clone(), delay: None }));
            }
            if Instant::now() >= deadline {
                return Err(TaskManagerError::Registration(refusal.unwrap_or(error)));
            }
            match error {
                ControlError::Refused { .. } => note_refusal(&mut refusal, error),
                // Followers are no news, and a first failure often is none either.
                ControlError::Unreachable { .. } if !delay.is_zero() && !std::mem::replace(&mut reported, true) => {
                    tracing::warn!(%error, "looking for the leading JobManager");
                }
                _ => tracing::debug!(%error, "there is still no leader"),
            }
            attempts.push(ask(Attempt { address, delay: Some((delay * 2).clamp(RETRY_MIN, retry_max)) }));
        }
        Err(TaskManagerError::NoJobManager)
    }

    async fn connect(
        &self,
        jobmanager: &str,
        id: &TaskManagerId,
        newest: LeaderEpoch,
    ) -> Result<Connection, ControlError> {
        let jobmanager = &current_address(jobmanager, &self.remote.jobmanagers).await?;
        let options = ControlClientOptions {
            jobmanager: jobmanager.to_owned(),
            id: id.clone(),
            versions: self.remote.versions,
            connect_timeout: self.remote.connect_timeout,
            heartbeat_timeout: self.remote.heartbeat_timeout,
            tls: self.remote.tls.clone(),
        };
        let (to_leader, messages) = mpsc::channel(OUTBOUND_MAX);
        let client = ControlClient::connect(&options, messages).await?;
        if client.epoch() < newest {
            return Err(ControlError::NotLeader { address: jobmanager.to_owned(), leader: None });
        }
        Ok(Connection { jobmanager: jobmanager.to_owned(), client, to_leader })
    }
}

/// Logs the first refusal by a leader, and keeps the last one: it says more than the answers of followers.
fn note_refusal(refusal: &mut Option<ControlError>, error: ControlError) {
    if refusal.is_none() {
        tracing::warn!(%error, "looking for a JobManager that accepts this TaskManager");
    }
    *refusal = Some(error);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use std::net::SocketAddr;
    use std::sync::Arc;

    use async_trait::async_trait;
    use bytes::Bytes;
    use millrace_network::control::{
        ControlHandler, ControlServer, ControlServerOptions, LeaderHandler, TaskManagerLink,
    };
    use millrace_protocol::{CallError, LeaderAnswer, LeaderRequest};
    use millrace_tls::PeerTls;
    use millrace_types::{Digest, Failure, FailureKind, LeaderEpoch, ProtocolVersion, TenantId, VersionRange};

    use crate::drain::DrainOptions;

    const TEST_TIMEOUT: Duration = Duration::from_secs(30);

    /// A JobManager that leads, or names the leader.
    struct JobManager(Result<LeaderEpoch, Option<String>>);

    impl ControlHandler for JobManager {
        fn leader(&self) -> Result<Arc<dyn LeaderHandler>, Option<String>> {
            Ok(Arc::new(Leader(self.0.clone()?)))
        }
    }

    struct Leader(LeaderEpoch);

    #[async_trait]
    impl LeaderHandler for Leader {
        fn epoch(&self) -> LeaderEpoch {
            self.0
        }

        fn version(&self) -> ProtocolVersion {
            VersionRange::THIS_RELEASE.max
        }

        fn job_managers(&self) -> Vec<String> {
            Vec::new()
        }

        fn connected(&self, _: &TaskManagerId, _: TaskManagerLink) -> Result<(), String> {
            Ok(())
        }

        async fn received(&self, _: &TaskManagerId, _: ToJobManager) {}

        async fn disconnected(&self, _: &TaskManagerId, _: &str) {}

        async fn stalled(&self) {}

        async fn component(&self, _: &TenantId, _: &Digest) -> Result<Bytes, Failure> {
            Err(Failure::new(FailureKind::Internal, "there is none"))
        }

        async fn call(&self, _: LeaderRequest) -> Result<LeaderAnswer, CallError> {
            Ok(LeaderAnswer::Done)
        }
    }

    fn start(leading: Result<u64, Option<String>>) -> ControlServer {
        let options = ControlServerOptions {
            listen: SocketAddr::from(([127, 0, 0, 1], 0)),
            heartbeat_interval: Duration::from_millis(50),
            heartbeat_timeout: TEST_TIMEOUT,
            tls: PeerTls::default(),
        };
        ControlServer::bind(options, Arc::new(JobManager(leading.map(LeaderEpoch))), None).unwrap()
    }

    async fn find(jobmanagers: &[&ControlServer], timeout: Duration) -> Result<String, TaskManagerError> {
        let found = leaders(jobmanagers, timeout).find(&id(), LeaderEpoch(0), timeout, RETRY_MIN).await?;
        Ok(found.jobmanager)
    }

    fn id() -> TaskManagerId {
        TaskManagerId("tm".to_owned())
    }

    fn leaders(jobmanagers: &[&ControlServer], timeout: Duration) -> Leaders {
        Leaders::new(&RemoteOptions {
            jobmanagers: jobmanagers.iter().map(|server| server.address().to_string()).collect(),
            connect_timeout: TEST_TIMEOUT,
            heartbeat_timeout: TEST_TIMEOUT,
            registration_timeout: timeout,
            orphan_timeout: timeout,
            drain: DrainOptions { timeout, replacement_timeout: timeout },
            versions: VersionRange::THIS_RELEASE,
            tls: PeerTls::default(),
        })
    }

    #[tokio::test]
    async fn a_leader_that_was_replaced_is_passed_by_and_members_that_came_later_are_known() {
        let old = start(Ok(3));
        let new = start(Ok(4));
        let mut leaders = leaders(&[&old], TEST_TIMEOUT);
        leaders.learn(vec!["no address".to_owned(), new.address().to_string()]);
        for _ in 0..2 {
            let found = leaders.find(&id(), LeaderEpoch(4), TEST_TIMEOUT, RETRY_MIN).await.unwrap();
            assert_eq!(found.jobmanager, new.address().to_string());
        }
        drop(new);
        let error = leaders.find(&id(), LeaderEpoch(4), Duration::ZERO, RETRY_MIN).await.err().unwrap();
        assert!(matches!(error, TaskManagerError::Registration(_)), "{error}");
    }

    #[tokio::test]
    async fn the_leader_is_found_whatever_others_say() {
        let leader = start(Ok(1));
        let address = leader.address().to_string();
        let knows = start(Err(Some(address.clone())));
        assert_eq!(find(&[&knows], TEST_TIMEOUT).await.unwrap(), address);
        // A former leader that no longer listens, an invalid address, and JobManagers that name each other.
        let past = start(Err(None)).address().to_string();
        let no_leader = start(Err(None));
        for named in [past, "no address".to_owned(), no_leader.address().to_string()] {
            let mistaken = start(Err(Some(named)));
            assert_eq!(find(&[&mistaken, &no_leader, &leader], TEST_TIMEOUT).await.unwrap(), address);
            assert_eq!(find(&[&mistaken, &leader], TEST_TIMEOUT).await.unwrap(), address);
        }
    }

    #[tokio::test]
    async fn the_search_ends_with_the_reason() {
        let no_address = start(Err(Some("no address".to_owned())));
        let error = find(&[&no_address], Duration::ZERO).await.unwrap_err();
        assert!(matches!(&error, TaskManagerError::Registration(ControlError::NotLeader { .. })), "{error}");
        assert!(matches!(find(&[], TEST_TIMEOUT).await, Err(TaskManagerError::NoJobManager)));
    }
}
