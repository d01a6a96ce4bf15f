//! Shrinks a group of two to one, without the other member.
//!
//! A StatefulSet deletes the second pod before the first learns the new size, and one of two is no majority. But each
//! quorum of two voters includes both. So this member has every committed entry, the other one can decide nothing
//! without it, and it may write the change into its log by itself. That holds for no larger group.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::{CommittedLeaderId, EntryPayload, Membership};

use crate::error::MetadataError;
use crate::options::{Formation, MetadataOptions};
use crate::record;
use crate::store::{Loaded, Store, Write, read_entries};
use crate::types::{Entry, LogId, Vote};

/// Makes this member the only voter, if it follows a list of only itself and its group has two voters. Runs before Raft
/// starts, and blocks for an election timeout if it changes the group.
pub(crate) fn take_over(store: &Store, loaded: &mut Loaded, options: &MetadataOptions) -> Result<(), MetadataError> {
    let (Formation::Bootstrap(list), Some(last), true) = (&options.formation, loaded.last, options.follows_peers)
    else {
        return Ok(());
    };
    let is_pair = |sets: &[BTreeSet<u64>]| matches!(sets, [set] if set.len() == 2 && set.contains(&options.member));
    if list.len() > 1 || !is_pair(&voters(store, loaded)?) {
        return Ok(());
    }
    tracing::warn!("--peers lists only this member of a two-member group: continuing as a single-member group");
    // The other member may still lead, until the promise that this one gave before its restart is over.
    #[expect(clippy::disallowed_methods, reason = "opening the store blocks, and nothing else runs yet")]
    std::thread::sleep(options.timing.election_timeout.max(Duration::from_millis(loaded.leader_timeout_ms)));

    // The other member has no entry of this term: it would have needed this member's vote.
    let term = loaded.vote.map_or(0, |vote| vote.leader_id.term).max(last.leader_id.term) + 1;
    let vote = Vote::new(term, options.member);
    let log_id = LogId::new(CommittedLeaderId::new(term, options.member), last.index + 1);
    let alone = Membership::new(vec![BTreeSet::from([options.member])], list.clone());
    let entry = Entry { log_id, payload: EntryPayload::Membership(alone) };
    let sealed = record::encode(log_id.index, &entry);
    let sealed = sealed.map_err(|cause| MetadataError::Internal(format!("encoding: {cause}")))?;
    store.write_at_start(&Write::Vote(vote))?;
    store.write_at_start(&Write::Append { entries: vec![(log_id.index, sealed)], committed: None })?;
    loaded.vote = Some(vote);
    loaded.last = Some(log_id);
    Ok(())
}

/// Returns the sets of voters of the newest membership in the file.
fn voters(store: &Store, loaded: &Loaded) -> Result<Vec<BTreeSet<u64>>, MetadataError> {
    let covered = loaded.snapshot.as_ref().and_then(|snapshot| snapshot.last_log_id);
    let entries = read_entries(store, covered.map_or(0, |covered| covered.index + 1).., usize::MAX)?;
    let in_log = entries.iter().rev().find_map(|entry| match &entry.payload {
        EntryPayload::Membership(membership) => Some(membership),
        _ => None,
    });
    let newest = in_log.or(loaded.snapshot.as_ref().map(|snapshot| snapshot.last_membership.membership()));
    Ok(newest.map(|membership| membership.get_joint_config().clone()).unwrap_or_default())
}
