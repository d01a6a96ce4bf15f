//! Combines waiting commands into one log entry: a commit costs milliseconds, regardless of its size.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use millrace_metadata_core::{Applied, Rejection};
use openraft::error::ClientWriteError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::error::MetadataError;
use crate::group::Group;
use crate::handle::Proposal;
use crate::options::{BATCH_BYTES_MAX, BATCH_COMMANDS_MAX, ENTRIES_IN_FLIGHT_MAX};
use crate::types::{Batch, MemberAddresses, MemberId};

type Reply = oneshot::Sender<Result<Applied, MetadataError>>;

/// The callers that wait for an entry.
struct Waiting {
    /// Each reply has a flag: true for a command, false for a barrier, which adds nothing to the entry.
    replies: Vec<(bool, Reply)>,
    /// The callers' share of the queue's byte limit.
    _permits: Vec<OwnedSemaphorePermit>,
}

/// Processes the queue until all its senders are gone.
pub(crate) async fn run(group: Group, mut queue: mpsc::Receiver<Proposal>) {
    let in_flight = Arc::new(Semaphore::new(ENTRIES_IN_FLIGHT_MAX));
    let mut kept_back = None;
    loop {
        // Commands that arrive during the wait for a permit share the next entry.
        let Ok(place) = Arc::clone(&in_flight).acquire_owned().await else { return };
        let Some(first) = (match kept_back.take() {
            Some(proposal) => Some(proposal),
            None => queue.recv().await,
        }) else {
            return;
        };
        let (batch, waiting, rest) = gather(first, &mut queue);
        kept_back = rest;
        submit(&group, batch, waiting, place).await;
    }
}

/// Combines the queued proposals into one entry. Also returns the first proposal that did not fit.
fn gather(first: Proposal, queue: &mut mpsc::Receiver<Proposal>) -> (Batch, Waiting, Option<Proposal>) {
    let mut batch = Batch::default();
    let mut waiting = Waiting { replies: Vec::new(), _permits: Vec::new() };
    let mut bytes = 0;
    let mut next = Some(first);
    while let Some(Proposal { command, bytes: size, reply, permit }) = next {
        bytes += size;
        if bytes > BATCH_BYTES_MAX && !batch.commands.is_empty() {
            return (batch, waiting, Some(Proposal { command, bytes: size, reply, permit }));
        }
        waiting.replies.push((command.is_some(), reply));
        waiting._permits.push(permit);
        batch.commands.extend(command);
        next = if waiting.replies.len() < BATCH_COMMANDS_MAX { queue.try_recv().ok() } else { None };
    }
    (batch, waiting, None)
}

/// Hands an entry to Raft in the order of the queue, and waits for its outcome in a task of its own.
async fn submit(group: &Group, batch: Batch, waiting: Waiting, place: OwnedSemaphorePermit) {
    if let Err(refusal) = group.may_propose() {
        return waiting.fail(&not_tried(refusal));
    }
    let answer = match group.raft.client_write_ff(batch).await {
        Ok(answer) => answer,
        Err(fatal) => return waiting.fail(&not_tried(group.fatal(&fatal))),
    };
    let group = group.clone();
    tokio::spawn(async move {
        let fate = tokio::select! {
            biased;
            fate = tokio::time::timeout(group.proposal_timeout, answer) => fate,
            // Raft never answers an entry that arrives while it stops.
            cause = group.fault.wait() => return waiting.fail(&cause),
        };
        drop(place);
        match fate {
            Ok(Ok(Ok(response))) => {
                group.has_decided.store(true, Ordering::Relaxed);
                waiting.answer(response.data.of_commands);
            }
            Ok(Ok(Err(error))) => waiting.fail(&undecided(error)),
            // Raft has stopped, usually after a failed write.
            Ok(Err(_)) => waiting.fail(&group.fault.cause().unwrap_or(MetadataError::Closed)),
            Err(_) => {
                let waited = group.proposal_timeout;
                waiting.fail(&MetadataError::OutcomeUnknown(format!("no quorum confirmed it within {waited:?}")));
            }
        }
    });
}

/// Returns the error for an entry that was not submitted because Raft had already stopped.
fn not_tried(cause: MetadataError) -> MetadataError {
    match cause {
        MetadataError::WriteFailed { path, cause } => MetadataError::Poisoned { path, cause },
        cause => cause,
    }
}

/// Returns the error for an entry whose outcome is unknown because this member lost leadership.
///
/// The outcome is unknown even if openraft has truncated the entry from this member's log. The new leader's replacement
/// may not be stored yet. If that leader dies, a member that still has the entry may be elected and commit it.
fn undecided(error: ClientWriteError<MemberId, MemberAddresses>) -> MetadataError {
    match error {
        ClientWriteError::ForwardToLeader(_) => {
            MetadataError::OutcomeUnknown("this member lost leadership before the command was committed".to_owned())
        }
        ClientWriteError::ChangeMembershipError(error) => MetadataError::Internal(error.to_string()),
    }
}

impl Waiting {
    fn answer(self, answers: Vec<Result<Applied, Rejection>>) {
        let mut answers = answers.into_iter();
        for (is_command, reply) in self.replies {
            let answer = if is_command { answers.next() } else { Some(Ok(Applied::nothing())) };
            let missing = || MetadataError::Internal("a command was committed but returned no result".to_owned());
            let answer = answer.map_or_else(|| Err(missing()), |answer| answer.map_err(MetadataError::from));
            // The caller may have stopped waiting. That does not undo the command.
            let _ = reply.send(answer);
        }
    }

    fn fail(self, cause: &MetadataError) {
        for (_, reply) in self.replies {
            let _ = reply.send(Err(cause.clone()));
        }
    }
}
