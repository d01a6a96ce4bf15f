//! Raft's calls to another member.
//!
//! openraft drops a call after one heartbeat interval. A large call, or one that meets a slow disk, takes longer: it
//! would be sent again and again without ever being answered in time. So an append call continues in a background task,
//! and openraft's retry picks up that task's response.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use millrace_types::VersionRange;
use openraft::RaftLogId;
use openraft::error::{NetworkError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::messages::{Answer, Request, decode, encode_request};
use super::{CallError, Transport};
use crate::acks::Acks;
use crate::admission::{Standing, Ticket};
use crate::health::HealthReport;
use crate::types::{Announcement, LogId, MemberAddresses, MemberId, Members, RaftTypes, Vote};

/// Time limit for a call in the background.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Backoff after a call to an unreachable member. It is short, so that it does not delay elections.
const UNREACHABLE_PAUSE: Duration = Duration::from_millis(100);

type CallResult<T, E = openraft::error::Infallible> =
    Result<T, RPCError<MemberId, MemberAddresses, RaftError<MemberId, E>>>;

/// Creates the clients of the other members.
#[derive(Clone)]
pub(crate) struct Peers {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) acks: Arc<Acks>,
    pub(crate) versions: VersionRange,
    /// This member's election timeout, which it states as a leader.
    pub(crate) election_timeout_ms: u64,
    /// Receives the members that answer Raft's calls as blank ones.
    pub(crate) blank: mpsc::Sender<(MemberId, MemberAddresses)>,
}

impl Peers {
    /// Sends a request to a member, with [`CALL_TIMEOUT`] as the time limit.
    async fn ask(&self, target: MemberId, addresses: &MemberAddresses, request: &Request) -> Result<Answer, CallError> {
        let bytes = encode_request(self.versions, target, request)
            .map_err(|reason| CallError::new(target, addresses, reason))?;
        call(Arc::clone(&self.transport), target, addresses.clone(), bytes.into()).await
    }

    /// Asks a member what it knows of its group. `initial` is empty unless the caller wants to found a group.
    pub(crate) async fn standing(
        &self,
        target: MemberId,
        addresses: &MemberAddresses,
        initial: &Members,
    ) -> Result<Standing, CallError> {
        match self.ask(target, addresses, &Request::Standing(initial.clone())).await? {
            Answer::Standing(standing) => Ok(standing),
            other => Err(CallError::new(target, addresses, refusal(&other))),
        }
    }

    /// Asks a member which versions it can speak.
    pub(crate) async fn versions_of(&self, target: MemberId, addresses: &MemberAddresses) -> Option<VersionRange> {
        match self.ask(target, addresses, &Request::Versions).await {
            Ok(Answer::Versions(versions)) => Some(versions),
            _ => None,
        }
    }

    /// Asks a member for its health.
    pub(crate) async fn health_of(&self, target: MemberId, addresses: &MemberAddresses) -> Option<HealthReport> {
        match self.ask(target, addresses, &Request::Health).await {
            Ok(Answer::Health(report)) => Some(report),
            _ => None,
        }
    }

    /// Asks a member whether it would vote for this one.
    pub(crate) async fn pre_vote(
        &self,
        target: MemberId,
        addresses: &MemberAddresses,
        request: VoteRequest<MemberId>,
    ) -> Result<bool, CallError> {
        self.agrees(target, addresses, &Request::PreVote(request)).await
    }

    /// Releases a member from its promise to this leader.
    pub(crate) async fn release(
        &self,
        target: MemberId,
        addresses: &MemberAddresses,
        leader: Vote,
        successor: MemberId,
    ) -> Result<(), CallError> {
        self.agrees(target, addresses, &Request::Release { leader, successor }).await.map(drop)
    }

    /// Returns whether the member leads, and confirms this one's place in the group.
    pub(crate) async fn announce(
        &self,
        target: MemberId,
        addresses: &MemberAddresses,
        announcement: Announcement,
    ) -> Result<bool, CallError> {
        self.agrees(target, addresses, &Request::Announce(announcement)).await
    }

    async fn agrees(&self, target: MemberId, addresses: &MemberAddresses, to: &Request) -> Result<bool, CallError> {
        match self.ask(target, addresses, to).await? {
            Answer::Agreed(agrees) => Ok(agrees),
            other => Err(CallError::new(target, addresses, refusal(&other))),
        }
    }

    /// Sends a blank member a piece of its first snapshot.
    pub(crate) async fn seed(
        &self,
        target: MemberId,
        addresses: &MemberAddresses,
        ticket: Ticket,
        piece: InstallSnapshotRequest<RaftTypes>,
    ) -> Result<(), CallError> {
        let vote = piece.vote;
        let failed = |reason: String| Err(CallError::new(target, addresses, reason));
        match self.ask(target, addresses, &Request::Seed(ticket, piece)).await? {
            Answer::Install(Ok(answer)) if answer.vote <= vote => Ok(()),
            Answer::Install(Ok(_)) => failed("it knows of a newer leader".to_owned()),
            Answer::Install(Err(error)) => failed(error.to_string()),
            other => failed(refusal(&other)),
        }
    }
}

/// Returns why an answer is not the expected one.
fn refusal(answer: &Answer) -> String {
    match answer {
        Answer::Refused(reason) => reason.clone(),
        Answer::Standing(Standing::Blank(_)) => "it has no data yet".to_owned(),
        other => format!("it sent a response of the wrong type: {other:?}"),
    }
}

impl RaftNetworkFactory<RaftTypes> for Peers {
    type Network = Peer;

    async fn new_client(&mut self, target: MemberId, node: &MemberAddresses) -> Peer {
        Peer { peers: self.clone(), target, addresses: node.clone(), under_way: None }
    }
}

/// Identifies an append call.
type CallKey = (Vote, Option<LogId>, Option<LogId>);

/// The client of one member.
pub(crate) struct Peer {
    peers: Peers,
    target: MemberId,
    addresses: MemberAddresses,
    /// The append call that is running in the background.
    under_way: Option<(CallKey, JoinHandle<Result<Answer, CallError>>)>,
}

impl Drop for Peer {
    fn drop(&mut self) {
        if let Some((_, call)) = &self.under_way {
            call.abort();
        }
    }
}

impl Peer {
    async fn ask(&self, request: &Request) -> Result<Answer, CallError> {
        self.peers.ask(self.target, &self.addresses, request).await
    }

    fn failed(&self, reason: impl Into<String>) -> CallError {
        CallError::new(self.target, &self.addresses, reason)
    }

    fn remote<T, E: std::error::Error>(&self, answer: Result<T, RaftError<MemberId, E>>) -> CallResult<T, E> {
        answer.map_err(|source| RPCError::RemoteError(RemoteError::new(self.target, source)))
    }

    /// Returns the error for a refusal or a response of the wrong kind: the member is blank, has another version or
    /// belongs to another group.
    fn unexpected<E: std::error::Error>(
        &self,
        answer: &Answer,
    ) -> RPCError<MemberId, MemberAddresses, RaftError<MemberId, E>> {
        let reason = refusal(answer);
        if matches!(answer, Answer::Standing(Standing::Blank(_))) {
            // If the queue is full, the member's next answer is reported instead.
            let _ = self.peers.blank.try_send((self.target, self.addresses.clone()));
        } else {
            tracing::warn!(member = self.target, address = %self.addresses, %reason, "a member refused the request");
        }
        RPCError::Unreachable(Unreachable::new(&self.failed(reason)))
    }

    /// Sends an append call in the background and awaits the response. Reuses a running call with the same key.
    async fn append_in_background(&mut self, key: CallKey, request: &Request) -> Result<Answer, CallError> {
        if self.under_way.as_ref().is_none_or(|(under_way, _)| *under_way != key) {
            let bytes =
                encode_request(self.peers.versions, self.target, request).map_err(|reason| self.failed(reason))?;
            let transport = Arc::clone(&self.peers.transport);
            let addresses = self.addresses.clone();
            let acks = Arc::clone(&self.peers.acks);
            let target = self.target;
            let vote = key.0;
            let sent_at = Instant::now();
            let new = tokio::spawn(async move {
                let answer = call(transport, target, addresses, bytes.into()).await;
                note(&acks, target, vote, sent_at, answer.as_ref().ok());
                answer
            });
            if let Some((_, old)) = self.under_way.replace((key, new)) {
                old.abort();
            }
        }
        let Some((_, call)) = &mut self.under_way else { return Err(self.failed("the call is gone")) };
        // openraft drops this future when its time is up, and the task continues.
        let answer = call.await;
        self.under_way = None;
        answer.unwrap_or_else(|_| Err(self.failed("the call was abandoned")))
    }
}

/// Sends a request to a member, with a time limit.
async fn call(
    transport: Arc<dyn Transport>,
    target: MemberId,
    addresses: MemberAddresses,
    bytes: Bytes,
) -> Result<Answer, CallError> {
    let failed = |reason: String| CallError::new(target, &addresses, reason);
    let answer = tokio::time::timeout(CALL_TIMEOUT, transport.call(target, &addresses, bytes)).await;
    let answer = answer.map_err(|_| failed(format!("timed out after {} s", CALL_TIMEOUT.as_secs())))??;
    decode(&answer).map_err(failed)
}

/// Records an accepted call. The member then votes for nobody else for a while, even if it did not store the entries.
fn note(acks: &Acks, target: MemberId, vote: Vote, sent_at: Instant, answer: Option<&Answer>) {
    if let Some(Answer::Append(Ok(answer))) = answer
        && !matches!(answer, AppendEntriesResponse::HigherVote(_))
    {
        acks.record(vote, target, sent_at);
    }
}

impl RaftNetwork<RaftTypes> for Peer {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<RaftTypes>,
        _option: RPCOption,
    ) -> CallResult<AppendEntriesResponse<MemberId>> {
        let vote = rpc.vote;
        let prev = rpc.prev_log_id;
        let last = rpc.entries.last().map(|entry| *entry.get_log_id());
        let request = Request::Append { call: rpc, election_timeout_ms: self.peers.election_timeout_ms };
        let answer = self.append_in_background((vote, prev, last), &request).await;
        match answer.map_err(|cause| Unreachable::new(&cause))? {
            Answer::Append(answer) => self.remote(answer),
            other => Err(self.unexpected(&other)),
        }
    }

    async fn vote(&mut self, rpc: VoteRequest<MemberId>, _option: RPCOption) -> CallResult<VoteResponse<MemberId>> {
        match self.ask(&Request::Vote(rpc)).await.map_err(|cause| Unreachable::new(&cause))? {
            Answer::Vote(answer) => self.remote(answer),
            other => Err(self.unexpected(&other)),
        }
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<RaftTypes>,
        _option: RPCOption,
    ) -> CallResult<InstallSnapshotResponse<MemberId>, openraft::error::InstallSnapshotError> {
        match self.ask(&Request::Install(rpc)).await.map_err(|cause| NetworkError::new(&cause))? {
            Answer::Install(answer) => self.remote(answer),
            other => Err(self.unexpected(&other)),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(UNREACHABLE_PAUSE))
    }
}
