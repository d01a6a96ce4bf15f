//! The messages between members.

use millrace_types::{ProtocolVersion, VersionRange, named};
use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::admission::{Standing, Ticket};
use crate::health::HealthReport;
use crate::types::{Announcement, MemberId, Members, RaftTypes, Vote};

/// The beginning of every request. It is postcard and never changes, so that every release can refuse every other.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Head {
    newest: ProtocolVersion,
    /// The intended recipient. Its address may belong to another member by now.
    pub(super) target: MemberId,
    oldest: ProtocolVersion,
}

impl Head {
    pub(super) fn versions(&self) -> VersionRange {
        // Earlier releases sent no oldest version.
        VersionRange { min: self.oldest.min(self.newest), max: self.newest }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// The follower keeps to the leader's election timeout (`promise.rs`).
    Append {
        call: AppendEntriesRequest<RaftTypes>,
        election_timeout_ms: u64,
    },
    Vote(VoteRequest<MemberId>),
    Install(InstallSnapshotRequest<RaftTypes>),
    /// Asks what the member knows of its group. A member that wants to found one names the initial members.
    Standing(Members),
    /// A piece of the first snapshot of the blank member with this ticket.
    Seed(Ticket, InstallSnapshotRequest<RaftTypes>),
    Versions,
    /// Asks whether the member would vote for the caller in a new term.
    PreVote(VoteRequest<MemberId>),
    /// The leader with this vote has given up its lease, and asks `successor` to stand for election.
    Release {
        leader: Vote,
        successor: MemberId,
    },
    /// Tells the leader the caller's list of peers, and asks whether the caller has its place in the group.
    Announce(Announcement),
    /// Asks for the member's health.
    Health,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Answer {
    Append(Result<AppendEntriesResponse<MemberId>, RaftError<MemberId>>),
    Vote(Result<VoteResponse<MemberId>, RaftError<MemberId>>),
    Install(Result<InstallSnapshotResponse<MemberId>, RaftError<MemberId, InstallSnapshotError>>),
    /// The request was meant for another member, or could not be read.
    Refused(String),
    /// Also a blank member's answer to each of Raft's calls.
    Standing(Standing),
    Versions(VersionRange),
    /// The answer to a pre-vote, a release or an announcement.
    Agreed(bool),
    Health(HealthReport),
}

pub(super) fn encode_request(versions: VersionRange, target: MemberId, request: &Request) -> Result<Vec<u8>, String> {
    let failed = |cause: &dyn std::fmt::Display| format!("a message cannot be encoded: {cause}");
    let head = Head { newest: versions.max, target, oldest: versions.min };
    let mut bytes = postcard::to_stdvec(&head).map_err(|cause| failed(&cause))?;
    named::write(request, &mut bytes).map_err(|cause| failed(&cause))?;
    Ok(bytes)
}

/// Returns the head of a request, and the bytes after it.
pub(super) fn decode_head(bytes: &[u8]) -> Result<(Head, &[u8]), String> {
    postcard::take_from_bytes(bytes).map_err(|cause| format!("a message cannot be read: {cause}"))
}

/// Decodes a message, which has to use all of the bytes.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    named::decode(bytes)
        .map_err(|cause| format!("cannot decode a message, possibly because its sender runs an older release: {cause}"))
}

#[cfg(test)]
mod tests {
    use millrace_metadata_core::MetadataState;
    use millrace_shapes::Shapes;

    use super::*;

    /// Requests contain log entries with their commands, and snapshots contain the state.
    #[test]
    fn the_previous_release_can_read_the_messages_of_members_and_their_log() {
        let all = Shapes::default().with::<Request>().with::<Answer>().with::<MetadataState>();
        all.check("members").unwrap_or_else(|faults| panic!("{faults}"));
    }
}
