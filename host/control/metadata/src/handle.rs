//! The interface of the metadata store to the rest of the JobManager.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use millrace_metadata_core::{Applied, Command, MetadataState, Response};
use millrace_types::{LeaderEpoch, ProtocolVersion, VersionRange};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use crate::error::MetadataError;
use crate::group::Group;
use crate::leadership::{Leadership, LeadershipWatch};
use crate::membership::GroupStatus;
use crate::options::{COMMAND_BYTES_MAX, QUEUE_BYTES_MAX};
use crate::record;
use crate::types::{MemberAddresses, MemberId, Proposed};

/// A command or barrier on its way to the log.
#[derive(Debug)]
pub(crate) struct Proposal {
    /// `None` for a barrier.
    pub(crate) command: Option<Proposed>,
    pub(crate) bytes: usize,
    pub(crate) reply: oneshot::Sender<Result<Applied, MetadataError>>,
    /// The proposal's share of the queue's byte limit.
    pub(crate) permit: OwnedSemaphorePermit,
}

/// Reads and changes the metadata. Clones share it.
///
/// A handle may belong to an epoch ([`MetadataHandle::in_epoch`]). Its proposals are refused as soon as a later epoch
/// has begun, on any member. See [`MetadataError::is_fenced`].
#[derive(Debug, Clone)]
pub struct MetadataHandle {
    epoch: Option<LeaderEpoch>,
    proposals: mpsc::Sender<Proposal>,
    queue_bytes: Arc<Semaphore>,
    state: watch::Receiver<Arc<MetadataState>>,
    leadership: watch::Receiver<Leadership>,
    group: Group,
}

impl MetadataHandle {
    pub(crate) fn new(
        proposals: mpsc::Sender<Proposal>,
        state: watch::Receiver<Arc<MetadataState>>,
        leadership: watch::Receiver<Leadership>,
        group: Group,
    ) -> Self {
        let queue_bytes = Arc::new(Semaphore::new(QUEUE_BYTES_MAX));
        Self { epoch: None, proposals, queue_bytes, state, leadership, group }
    }

    /// Returns a handle for the leader of this epoch. Its proposals are refused once another epoch has begun.
    #[must_use]
    pub fn in_epoch(&self, epoch: LeaderEpoch) -> Self {
        Self { epoch: Some(epoch), ..self.clone() }
    }

    /// Returns the epoch that this handle proposes in.
    pub fn epoch(&self) -> Option<LeaderEpoch> {
        self.epoch
    }

    /// Proposes a command and waits until it is applied. On success a quorum has it on disk and
    /// [`MetadataHandle::state`] shows it. Commands of this process are applied in the order in which they were
    /// proposed.
    ///
    /// Dropping the future does not withdraw the command once it is in the queue.
    ///
    /// # Errors
    /// - [`MetadataError::Rejected`]: the state machine refused it, and nothing has changed. If
    ///   [`MetadataError::is_fenced`], a later epoch has begun.
    /// - [`MetadataError::NotLeader`], [`MetadataError::TooLarge`], [`MetadataError::Poisoned`]: it is not stored.
    /// - [`MetadataError::OutcomeUnknown`]: it may be stored now, later or never; [`MetadataHandle::barrier`] settles
    ///   it.
    /// - [`MetadataError::WriteFailed`]: it may or may not be stored, and no more commands are accepted.
    /// - [`MetadataError::Closed`]: the service has ended; it may or may not be stored.
    pub async fn propose(&self, command: Command) -> Result<Applied, MetadataError> {
        let proposed = Proposed { epoch: self.epoch, command };
        let bytes = size_if_readable(&proposed)?;
        self.ask(Some(proposed), bytes).await
    }

    /// Waits until every earlier proposal of this process is settled, and returns the resulting state. The state
    /// includes every command that any member has acknowledged. An earlier proposal that is missing from it was not
    /// stored and never will be.
    ///
    /// # Errors
    /// As [`MetadataHandle::propose`], except for those about a single command. A handle of an earlier epoch is refused
    /// here, too.
    pub async fn barrier(&self) -> Result<Arc<MetadataState>, MetadataError> {
        self.ask(None, 0).await?;
        let state = self.state();
        match self.epoch {
            Some(stale) if state.epoch() != stale => {
                let newest = state.epoch();
                Err(millrace_metadata_core::Rejection::StaleEpoch { stale, newest }.into())
            }
            _ => Ok(state),
        }
    }

    async fn ask(&self, command: Option<Proposed>, bytes: usize) -> Result<Applied, MetadataError> {
        let permit = Arc::clone(&self.queue_bytes).acquire_many_owned(bytes as u32).await;
        let permit = permit.map_err(|_| MetadataError::Closed)?;
        let (reply, answer) = oneshot::channel();
        let proposal = Proposal { command, bytes, reply, permit };
        self.proposals.send(proposal).await.map_err(|_| MetadataError::Closed)?;
        answer.await.map_err(|_| MetadataError::Closed)?
    }

    /// Begins a new epoch. This fences all earlier epochs, even this member's own, and ends their uploads. Afterwards,
    /// [`MetadataHandle::state`] includes every command that was stored before.
    ///
    /// # Errors
    /// As [`MetadataHandle::propose`].
    pub async fn begin_epoch(&self) -> Result<LeaderEpoch, MetadataError> {
        match self.propose(Command::BeginEpoch).await?.response {
            Response::Epoch(epoch) => Ok(epoch),
            other => Err(MetadataError::Internal(format!("unexpected response to starting an epoch: {other:?}"))),
        }
    }

    /// Reserves ids that are never given out again.
    ///
    /// # Errors
    /// As [`MetadataHandle::propose`].
    pub async fn reserve_ids(&self, count: u32) -> Result<Range<u64>, MetadataError> {
        match self.propose(Command::ReserveIds { count }).await?.response {
            Response::Ids(ids) => Ok(ids),
            other => Err(MetadataError::Internal(format!("unexpected response to reserving ids: {other:?}"))),
        }
    }

    /// Returns this member's newest state, which includes every command that this process has acknowledged. On a leader
    /// that has a valid lease and has begun an epoch, it also includes those that other members acknowledged. A
    /// follower's state may be stale.
    pub fn state(&self) -> Arc<MetadataState> {
        Arc::clone(&self.state.borrow())
    }

    /// Performs a linearizable read: the state includes every command that any member acknowledged before this call.
    /// The read costs a round trip to the followers, but no write. Unanswered proposals may still take effect later;
    /// see [`MetadataHandle::barrier`].
    ///
    /// The first read costs a write if this process has not committed anything yet. openraft lets a leader that
    /// restarts within its term keep leading, and takes the read index from an entry written before the restart.
    /// Without the write, the read could miss commands that were acknowledged after that entry.
    ///
    /// # Errors
    /// [`MetadataError::NotLeader`], [`MetadataError::OutcomeUnknown`], [`MetadataError::Closed`].
    pub async fn read(&self) -> Result<Arc<MetadataState>, MetadataError> {
        if !self.group.has_decided.load(Ordering::Relaxed) {
            self.ask(None, 0).await?;
        }
        self.group.ensure_linearizable().await?;
        Ok(self.state())
    }

    /// Subscribes to future changes of the state.
    pub fn watch(&self) -> StateWatch {
        let mut state = self.state.clone();
        state.mark_unchanged();
        StateWatch { state }
    }

    /// Subscribes to changes of leadership.
    pub fn leadership(&self) -> LeadershipWatch {
        LeadershipWatch { leadership: self.leadership.clone() }
    }

    /// Returns the status of the group, as this member sees it.
    pub fn status(&self) -> GroupStatus {
        self.group.status()
    }

    /// Records the outcome of a probe of the shared storage: `None` if it succeeded or was only throttled. Call it every
    /// few seconds, on every member.
    ///
    /// A leader whose probes keep failing hands over to a member whose probes keep succeeding. A member is no such
    /// successor before its first call, or 15 s after its last.
    pub fn set_storage_problem(&self, problem: Option<String>) {
        self.group.health.note_probe(Instant::now(), problem);
    }

    /// Returns why the group cannot count on this member yet, so that no other member should be restarted.
    pub fn unreadiness(&self) -> Option<&'static str> {
        self.group.unreadiness()
    }

    /// Adds a member, which first catches up and then becomes a voter. Repeating the call completes an interrupted
    /// addition. The new member must have been started with [`crate::Formation::Join`], on a new file, under an id that
    /// the group never had.
    ///
    /// # Errors
    /// - [`MetadataError::NotLeader`]: ask the leader.
    /// - [`MetadataError::Membership`]: the change is not possible.
    /// - [`MetadataError::OutcomeUnknown`]: the new member, or a quorum, is not reached in time.
    pub async fn add_member(&self, id: MemberId, addresses: MemberAddresses) -> Result<(), MetadataError> {
        self.group.add(id, addresses).await
    }

    /// Removes a member, even a dead one. If the leader removes itself, another member takes over.
    ///
    /// # Errors
    /// As [`MetadataHandle::add_member`].
    pub async fn remove_member(&self, id: MemberId) -> Result<(), MetadataError> {
        self.group.remove(id).await
    }

    /// Changes the addresses of a member.
    ///
    /// # Errors
    /// As [`MetadataHandle::add_member`].
    pub async fn readdress_member(&self, id: MemberId, addresses: MemberAddresses) -> Result<(), MetadataError> {
        self.group.readdress(id, addresses).await
    }

    /// Returns the protocol versions that this process can speak.
    pub fn versions(&self) -> VersionRange {
        self.group.peers.versions
    }

    /// Returns the protocol version that this process speaks now.
    pub fn version(&self) -> ProtocolVersion {
        self.versions().spoken(self.state.borrow().version())
    }

    /// Asks each other member, with or without a vote, which versions it can speak. `None`: it has not answered.
    pub async fn versions_of_members(&self) -> Vec<(MemberId, Option<VersionRange>)> {
        let status = self.status();
        let mut found = Vec::new();
        for member in status.members.into_iter().filter(|member| member.id != status.member) {
            let peers = self.group.peers.clone();
            let asked = self.group.runtime.spawn(async move { peers.versions_of(member.id, &member.addresses).await });
            found.push((member.id, asked.await.ok().flatten()));
        }
        found
    }
}

/// Returns the encoded size of a command, in bytes. Refuses a command that cannot be decoded again: in the log, it
/// would prevent every member from starting.
fn size_if_readable(proposed: &Proposed) -> Result<usize, MetadataError> {
    let broken = |how: String| MetadataError::Internal(format!("a metadata command was not stored because {how}"));
    let written = record::encode_payload(proposed).map_err(|cause| broken(format!("it cannot be written: {cause}")))?;
    let size = written.len();
    if size > COMMAND_BYTES_MAX {
        return Err(MetadataError::TooLarge { actual: size, limit: COMMAND_BYTES_MAX });
    }
    match record::decode_payload::<Proposed>(&written) {
        Ok(read) if read == *proposed => Ok(size),
        Ok(_) => Err(broken("it would decode to a different command".to_owned())),
        Err(cause) => Err(broken(format!("it could not be read back: {cause}"))),
    }
}

/// A subscription to changes of the state.
#[derive(Debug)]
pub struct StateWatch {
    state: watch::Receiver<Arc<MetadataState>>,
}

impl StateWatch {
    /// Waits for a state that this watch has not seen, and skips intermediate states. Returns `None` if the service has
    /// ended.
    pub async fn changed(&mut self) -> Option<Arc<MetadataState>> {
        self.state.changed().await.ok()?;
        Some(Arc::clone(&self.state.borrow_and_update()))
    }
}
