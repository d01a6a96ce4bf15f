//! The leader sends the state to a blank member, which then takes part in Raft.
//!
//! The leader learns the member's ticket, commits an empty entry, and sends a snapshot that includes this entry. The
//! blank member acknowledges nothing meanwhile, so a majority of *other* members has accepted this leader after the
//! loss. Hence no vote that the member has forgotten can still elect another leader, and the snapshot has every entry
//! that the member ever acknowledged. To Raft, the member's log never becomes shorter.

use std::time::Duration;

use openraft::raft::InstallSnapshotRequest;
use tokio::sync::mpsc;

use crate::admission::Standing;
use crate::group::Group;
use crate::options::SNAPSHOT_CHUNK_BYTES;
use crate::peers::Peers;
use crate::types::{Batch, LogId, MemberAddresses, MemberId, SnapshotMeta, Vote};

/// Time limit for committing the empty entry and taking the snapshot.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long to wait for a snapshot before asking again. Raft ignores the request while it takes an older one.
const SNAPSHOT_WAIT: Duration = Duration::from_millis(500);

/// Pause after a failed attempt. Each attempt costs a snapshot.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Sends the state to each member that has answered this leader as a blank one. Such answers repeat until it succeeds.
pub(crate) async fn run(group: Group, peers: Peers, mut blank: mpsc::Receiver<(MemberId, MemberAddresses)>) {
    while let Some((member, addresses)) = blank.recv().await {
        if let Err(error) = seed(&group, &peers, member, &addresses).await {
            tracing::warn!(member, error, "cannot send the metadata to an empty member; the leader will retry");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

async fn seed(group: &Group, peers: &Peers, member: MemberId, addresses: &MemberAddresses) -> Result<(), String> {
    // Without a majority, the entry would only lengthen the log.
    if group.may_propose().is_err() {
        return Ok(());
    }
    let standing = peers.standing(member, addresses, &Default::default()).await;
    let Ok(Standing::Blank(ticket)) = standing else { return Ok(()) };
    let prepared = tokio::time::timeout(PREPARE_TIMEOUT, fresh_snapshot(group)).await;
    let (vote, meta, bytes) = prepared.map_err(|_| "no snapshot was taken in time".to_owned())??;
    let mut offset = 0;
    for chunk in bytes.chunks(SNAPSHOT_CHUNK_BYTES as usize) {
        let end = offset + chunk.len() as u64;
        let done = end == bytes.len() as u64;
        let request = InstallSnapshotRequest { vote, meta: meta.clone(), offset, data: chunk.to_vec(), done };
        peers.seed(member, addresses, ticket, request).await.map_err(|error| error.to_string())?;
        offset = end;
    }
    tracing::info!(member, bytes = bytes.len(), "sent the metadata to an empty member");
    Ok(())
}

/// Commits an empty entry. Returns the vote under which it was committed, and a snapshot that includes it.
async fn fresh_snapshot(group: &Group) -> Result<(Vote, SnapshotMeta, Vec<u8>), String> {
    let raft = &group.raft;
    let entry: LogId = raft.client_write(Batch::default()).await.map_err(|error| error.to_string())?.log_id;
    loop {
        raft.trigger().snapshot().await.map_err(|error| error.to_string())?;
        let wait = raft.wait(Some(SNAPSHOT_WAIT));
        if wait.metrics(|metrics| metrics.snapshot >= Some(entry), "a snapshot").await.is_ok() {
            break;
        }
    }
    let snapshot = raft.get_snapshot().await.map_err(|error| error.to_string())?;
    let is_fresh = |last: LogId| last >= entry && last.leader_id == entry.leader_id;
    let snapshot = snapshot.filter(|snapshot| snapshot.meta.last_log_id.is_some_and(is_fresh));
    let snapshot = snapshot.ok_or("the leader has changed")?;
    let vote = Vote::new_committed(entry.leader_id.term, entry.leader_id.node_id);
    Ok((vote, snapshot.meta, snapshot.snapshot.into_inner()))
}
