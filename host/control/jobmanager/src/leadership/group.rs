//! Administration of the group of JobManagers.

use millrace_metadata::{Backup, GroupStatus, MemberAddresses, MemberId, MetadataHandle};

use crate::error::{DispatcherError, blocking};
use crate::leadership::control_server::ControlServerSlot;
use crate::leadership::own_storage::OwnStorage;

/// The group of JobManagers as one of them sees it; cheap to clone.
#[derive(Clone)]
pub struct Group {
    metadata: MetadataHandle,
    server: ControlServerSlot,
    storage: OwnStorage,
}

impl Group {
    pub(crate) fn new(metadata: MetadataHandle, server: ControlServerSlot, storage: OwnStorage) -> Self {
        Self { metadata, server, storage }
    }

    /// Returns why this process cannot use the storage. May wait a few seconds for a probe.
    pub async fn storage_problem(&self) -> Option<String> {
        self.storage.problem().await
    }

    /// Like [`Self::storage_problem`], but also reports a storage that throttles even the probe.
    pub async fn storage_obstacle(&self) -> Option<String> {
        let problem = self.storage.problem().await;
        problem.or_else(|| self.storage.is_throttled().then(|| "S3 is throttling its requests".to_owned()))
    }

    /// Returns the group's status. Only the leader knows the progress of the others. This process's own RPC address is
    /// empty while it does not listen there, as in a cluster of one process.
    pub fn status(&self) -> GroupStatus {
        let mut status = self.metadata.status();
        if !self.server.is_open()
            && let Some(own) = status.members.iter_mut().find(|member| member.id == status.member)
        {
            own.addresses.rpc.clear();
        }
        status
    }

    /// Returns the protocol version that the cluster speaks, and the newest one that this process could.
    pub fn versions(&self) -> (u32, u32) {
        (self.metadata.version().0, self.metadata.versions().max.0)
    }

    /// Returns why the group cannot count on this member yet, so that no other member should be restarted.
    pub fn unreadiness(&self) -> Option<&'static str> {
        self.metadata.unreadiness()
    }

    /// Returns the contents of a backup file, with every decision that was acknowledged before this call.
    ///
    /// # Errors
    /// If this process is not the leader.
    pub async fn backup(&self) -> Result<Vec<u8>, DispatcherError> {
        let state = self.metadata.barrier().await?;
        blocking(move || Ok(Backup::encode(&state)?)).await
    }

    /// Adds a member that waits to join. It first receives the existing data, and votes afterwards.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if the member cannot be added. [`DispatcherError::Unavailable`] if this process is
    /// not the leader or cannot reach the member in time. In that case, a retry completes the change.
    pub async fn add(&self, id: MemberId, addresses: MemberAddresses) -> Result<(), DispatcherError> {
        Ok(self.metadata.add_member(id, addresses).await?)
    }

    /// Removes a member, which may be dead.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn remove(&self, id: MemberId) -> Result<(), DispatcherError> {
        Ok(self.metadata.remove_member(id).await?)
    }

    /// Changes the addresses of a member.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn readdress(&self, id: MemberId, addresses: MemberAddresses) -> Result<(), DispatcherError> {
        Ok(self.metadata.readdress_member(id, addresses).await?)
    }
}
