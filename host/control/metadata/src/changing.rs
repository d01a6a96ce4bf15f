//! Adds, removes and readdresses members.
//!
//! Invariant: an operator's change is refused if the voters that answer would be no majority afterwards. Raft would
//! accept it, and then have no quorum to undo it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use openraft::ChangeMembers;
use openraft::error::{ClientWriteError, RaftError};

use crate::admission::Standing;
use crate::error::MetadataError;
use crate::group::{Group, not_leader};
use crate::options::MEMBERS_MAX;
use crate::peers::Peers;
use crate::types::{MemberAddresses, MemberId, Members, Metrics};

/// Time limit for a change of the members. Adding one includes sending it the whole state.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a voter may take to show that it runs.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

impl Group {
    /// Changes the members, and waits until the change is committed.
    pub(crate) async fn change(&self, changes: ChangeMembers<MemberId, MemberAddresses>) -> Result<(), MetadataError> {
        let raft = self.raft.clone();
        self.run(async move { raft.change_membership(changes, false).await.map(drop) }).await
    }

    /// Runs a change on the metadata store's own threads, with a time limit.
    async fn run(
        &self,
        change: impl Future<Output = Result<(), RaftError<MemberId, ClientWriteError<MemberId, MemberAddresses>>>>
        + Send
        + 'static,
    ) -> Result<(), MetadataError> {
        let seconds = CHANGE_TIMEOUT.as_secs();
        let late = || MetadataError::OutcomeUnknown(format!("the members did not agree within {seconds} s"));
        let changed = tokio::time::timeout(CHANGE_TIMEOUT, self.runtime.spawn(change)).await.map_err(|_| late())?;
        changed.map_err(|_| self.stopped_or(MetadataError::Closed))?.map_err(|error| match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => not_leader(forward),
            RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
                MetadataError::Membership(error.to_string())
            }
            RaftError::Fatal(fatal) => self.fatal(&fatal),
        })
    }

    /// Adds a member, which receives the whole state first and then becomes a voter.
    pub(crate) async fn add(&self, id: MemberId, addresses: MemberAddresses) -> Result<(), MetadataError> {
        check_addresses(&addresses)?;
        self.check_unused(id, &addresses)?;
        let known = self.members();
        if known.len() >= MEMBERS_MAX && !known.contains_key(&id) {
            return Err(MetadataError::Membership(format!("a group has at most {MEMBERS_MAX} members")));
        }
        if let Some(alone) = known.iter().find(|(_, addresses)| addresses.rpc.is_empty()) {
            let what = format!(
                "member {} has no address that other members can reach: set one with `millrace cluster readdress` \
                 first",
                alone.0
            );
            return Err(MetadataError::Membership(what));
        }
        if known.get(&id).is_some_and(|known| *known != addresses) {
            let what = format!(
                "member {id} already exists at {}: use `millrace cluster readdress` to change its address",
                known[&id]
            );
            return Err(MetadataError::Membership(what));
        }
        self.acks.invite();
        let raft = self.raft.clone();
        self.run(async move { raft.add_learner(id, addresses, false).await.map(drop) }).await?;
        self.catch_up(id).await?;
        self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id]))).await
    }

    /// Waits until a learner has the entry that added it. As a blank voter it could block the quorum that it needs to
    /// get the state.
    async fn catch_up(&self, id: MemberId) -> Result<(), MetadataError> {
        let is_decided = |metrics: &Metrics| {
            // A member that no longer leads has no replication, and the next change names the leader.
            let Some(replication) = &metrics.replication else { return true };
            let matched = replication.get(&id).copied().flatten();
            matched.is_some() && matched >= *metrics.membership_config.log_id()
        };
        let wait = self.raft.wait(Some(CHANGE_TIMEOUT));
        wait.metrics(is_decided, "a new member").await.map(drop).map_err(|_| {
            let what = format!(
                "member {id} has not received the group's metadata: check that it is running at the given address and \
                 was started with --join"
            );
            self.stopped_or(MetadataError::OutcomeUnknown(what))
        })
    }

    /// Removes a member, whether or not it votes.
    pub(crate) async fn remove(&self, id: MemberId) -> Result<(), MetadataError> {
        if !self.members().contains_key(&id) {
            return Err(MetadataError::Membership(format!("there is no member {id}")));
        }
        if !self.raft.metrics().borrow().membership_config.voter_ids().any(|voter| voter == id) {
            return self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id]))).await;
        }
        let _turn = self.changing.lock().await;
        let mut voters = self.voters();
        voters.remove(&id);
        if voters.is_empty() {
            return Err(MetadataError::Membership(format!("member {id} is the only voting member")));
        }
        self.check_quorum(voters).await?;
        self.change(ChangeMembers::RemoveVoters(BTreeSet::from([id]))).await
    }

    /// Changes the address of a member.
    pub(crate) async fn readdress(&self, id: MemberId, addresses: MemberAddresses) -> Result<(), MetadataError> {
        check_addresses(&addresses)?;
        self.check_unused(id, &addresses)?;
        if !self.members().contains_key(&id) {
            return Err(MetadataError::Membership(format!("there is no member {id}")));
        }
        let _turn = self.changing.lock().await;
        let mut voters = self.voters();
        voters.entry(id).and_modify(|known| known.clone_from(&addresses));
        self.check_quorum(voters).await?;
        self.change(ChangeMembers::SetNodes(BTreeMap::from([(id, addresses)]))).await
    }

    /// Returns the voters that the next change starts from: the newer set, if the last change was interrupted.
    fn voters(&self) -> Members {
        let metrics = self.raft.metrics();
        let voters =
            metrics.borrow().membership_config.membership().get_joint_config().last().cloned().unwrap_or_default();
        self.members().into_iter().filter(|(id, _)| voters.contains(id)).collect()
    }

    /// Checks that a majority of these voters answer at these addresses, and have the data.
    async fn check_quorum(&self, voters: Members) -> Result<(), MetadataError> {
        self.may_propose()?;
        let (own, count) = (self.raft.metrics().borrow().id, voters.len());
        let asked = voters.into_iter().filter(|(id, _)| *id != own).map(|(id, addresses)| {
            let peers = self.peers.clone();
            let name = format!("member {id} at {}", addresses.rpc);
            let answer = self
                .runtime
                .spawn(async move { tokio::time::timeout(ANSWER_TIMEOUT, has_data(&peers, id, &addresses)).await });
            async move { (!matches!(answer.await, Ok(Ok(true)))).then_some(name) }
        });
        let silent: Vec<String> = join_all(asked).await.into_iter().flatten().collect();
        if 2 * silent.len() < count {
            return Ok(());
        }
        Err(MetadataError::Membership(format!(
            "after this change the group would have no majority, because of unavailable members ({}): restart them \
             with their existing data directories, or remove them first",
            silent.join(" and ")
        )))
    }

    fn check_unused(&self, id: MemberId, addresses: &MemberAddresses) -> Result<(), MetadataError> {
        match self.members().into_iter().find(|(other, known)| *other != id && known.rpc == addresses.rpc) {
            Some((other, _)) => Err(MetadataError::Membership(format!(
                "{} is the address of member {other}: choose another, or remove or readdress that member first",
                addresses.rpc
            ))),
            None => Ok(()),
        }
    }
}

/// Returns whether a member answers. Waits while it has no data, since it is part of no quorum until then.
async fn has_data(peers: &Peers, id: MemberId, addresses: &MemberAddresses) -> bool {
    loop {
        match peers.standing(id, addresses, &Members::new()).await {
            Ok(Standing::Established) => return true,
            Ok(Standing::Blank(_) | Standing::Founding(_)) => tokio::time::sleep(ANSWER_TIMEOUT / 30).await,
            Err(_) => return false,
        }
    }
}

fn check_addresses(addresses: &MemberAddresses) -> Result<(), MetadataError> {
    let usable = |address: &str| {
        let parts = address.rsplit_once(':');
        parts.is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0))
    };
    match [&addresses.rpc, &addresses.rest].into_iter().find(|address| !usable(address)) {
        Some(wrong) if !wrong.is_empty() || addresses.rpc.is_empty() => {
            Err(MetadataError::Membership(format!("\"{wrong}\" is not a valid address: it must be HOST:PORT")))
        }
        _ => Ok(()),
    }
}
