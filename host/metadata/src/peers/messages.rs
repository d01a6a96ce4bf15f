//! The messages between members.

use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::admission::{Standing, Ticket};
use crate::types::{MemberId, Members, RaftTypes};

/// Version of these messages. A member answers any other version with an error.
pub(super) const PEER_VERSION: u32 = 4;

/// The beginning of every request. It is read first, as another version may have changed the rest.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) version: u32,
    /// The intended recipient. Its address may belong to another member by now.
    pub(super) target: MemberId,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Append(AppendEntriesRequest<RaftTypes>),
    Vote(VoteRequest<MemberId>),
    Install(InstallSnapshotRequest<RaftTypes>),
    /// Asks what the member knows of its group. A member that wants to found one names the initial members.
    Standing(Members),
    /// A piece of the first snapshot of the blank member with this ticket.
    Seed(Ticket, InstallSnapshotRequest<RaftTypes>),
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
}

pub(super) fn encode_request(target: MemberId, request: &Request) -> Result<Vec<u8>, String> {
    let head = Head { version: PEER_VERSION, target };
    postcard::to_stdvec(&(head, request)).map_err(|cause| format!("a message cannot be encoded: {cause}"))
}

/// Returns the head of a request, and the bytes after it.
pub(super) fn decode_head(bytes: &[u8]) -> Result<(Head, &[u8]), String> {
    postcard::take_from_bytes(bytes).map_err(|cause| format!("a message cannot be read: {cause}"))
}

/// Decodes a message, which has to use all of the bytes.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    match postcard::take_from_bytes(bytes) {
        Ok((message, [])) => Ok(message),
        Ok((_, rest)) => Err(format!("a message has {} unexpected bytes at the end", rest.len())),
        Err(cause) => Err(format!("a message cannot be read: {cause}")),
    }
}
