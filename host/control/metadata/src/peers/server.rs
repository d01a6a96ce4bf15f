//! Answers the calls of other members.

use std::sync::Arc;

use bytes::Bytes;
use millrace_types::{VersionRange, named};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};

use super::messages::{Answer, Request, decode, decode_head};
use crate::acks::Acks;
use crate::admission::{Admission, Standing};
use crate::options::SNAPSHOT_BYTES_MAX;
use crate::replicas::Roster;
use crate::types::{MemberId, Members, Raft, RaftTypes};
use crate::voter::Voter;

/// Answers the calls of other members. Clones answer for the same member.
#[derive(Clone)]
pub(crate) struct PeerServer {
    pub(crate) member: MemberId,
    pub(crate) versions: VersionRange,
    pub(crate) raft: Raft,
    pub(crate) acks: Arc<Acks>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) voter: Voter,
    pub(crate) roster: Arc<Roster>,
}

impl PeerServer {
    pub(crate) async fn answer(&self, request: &[u8]) -> Bytes {
        let answer = self.decide(request).await.unwrap_or_else(Answer::Refused);
        named::encode(&answer).map_or_else(
            |cause| {
                tracing::error!(%cause, "an answer to another member cannot be encoded");
                Bytes::new()
            },
            Bytes::from,
        )
    }

    async fn decide(&self, request: &[u8]) -> Result<Answer, String> {
        let (head, rest) = decode_head(request)?;
        if !self.versions.overlaps(head.versions()) {
            let (own, other) = (self.versions, head.versions());
            return Err(format!("it speaks protocol {own}, not {other}: upgrade the group one release at a time"));
        }
        if head.target != self.member {
            return Err(format!("it is member {}, not {}", self.member, head.target));
        }
        match (decode(rest)?, self.admission.blank()) {
            (Request::Versions, _) => Ok(Answer::Versions(self.versions)),
            (Request::Health, _) => Ok(Answer::Health(self.voter.health.own_report())),
            (Request::Standing(initial), _) => self.standing(&initial).await.map(Answer::Standing),
            (Request::Seed(ticket, request), Some(own)) if ticket == own => self.install(request).await,
            (Request::Seed(..), _) => Err("it has restarted, or has data already".to_owned()),
            (_, Some(ticket)) => Ok(Answer::Standing(Standing::Blank(ticket))),
            // Nobody else can lead while this member is the only voter. The two logs may even have equal entry ids.
            (Request::Append { .. } | Request::Install(_) | Request::Release { .. }, None) if self.acks.is_alone() => {
                Err("it is the leader of a separate group. If that JobManager was restored or recovered, keep it and \
                     empty the data directories of the other members. Otherwise, stop it, remove its data directory, \
                     and start it with --join"
                    .to_owned())
            }
            (Request::Append { call, election_timeout_ms }, None) => self.append(call, election_timeout_ms).await,
            (Request::Vote(request), None) => self.voter.vote(request).await.map(|vote| Answer::Vote(Ok(vote))),
            (Request::PreVote(request), None) => self.voter.pre_vote(&request).await.map(Answer::Agreed),
            (Request::Release { leader, successor }, None) => {
                self.voter.release(leader, successor).await.map(|()| Answer::Agreed(true))
            }
            (Request::Announce(announcement), None) => Ok(Answer::Agreed(self.roster.hear(announcement))),
            (Request::Install(request), None) => self.install(request).await,
        }
    }

    async fn install(&self, request: InstallSnapshotRequest<RaftTypes>) -> Result<Answer, String> {
        let end = request.offset.saturating_add(request.data.len() as u64);
        if end > SNAPSHOT_BYTES_MAX {
            return Err(format!("a snapshot may have at most {SNAPSHOT_BYTES_MAX} bytes"));
        }
        Ok(Answer::Install(self.raft.install_snapshot(request).await))
    }

    async fn append(&self, call: AppendEntriesRequest<RaftTypes>, election_timeout_ms: u64) -> Result<Answer, String> {
        let is_accepted = |answer: &Result<_, _>| !matches!(answer, Err(_) | Ok(AppendEntriesResponse::HigherVote(_)));
        let appended = self.voter.promise.follow(election_timeout_ms, self.raft.append_entries(call), is_accepted);
        appended.await.map(Answer::Append)
    }

    /// Refuses a founder that has another list than this member. Each list could elect a leader of its own.
    async fn standing(&self, initial: &Members) -> Result<Standing, String> {
        if initial.contains_key(&self.member) {
            self.admission.propose_initial(initial.clone());
        }
        let standing = self.admission.standing(&self.raft).await?;
        let own: Vec<MemberId> = match standing {
            Standing::Blank(_) if initial.contains_key(&self.member) => {
                self.admission.initial().await.into_keys().collect()
            }
            Standing::Founding(_) if !initial.is_empty() => {
                self.raft.metrics().borrow().membership_config.voter_ids().collect()
            }
            _ => return Ok(standing),
        };
        if initial.keys().eq(&own) {
            Ok(standing)
        } else {
            Err(format!("it is bootstrapping a group with the members {own:?}"))
        }
    }
}
