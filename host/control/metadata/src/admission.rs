//! Keeps a member without data out of Raft until it is safe for it to take part.
//!
//! Raft assumes that a member never forgets an entry or a vote. A member with an empty file may be new, or may have
//! lost its disk, and cannot tell which. So it is *blank*: it grants no vote and acknowledges no call. It stops being
//! blank when it founds a new group (`founding.rs`), or when the leader has sent it the state (`seeding.rs`).
//!
//! Invariant: a member is blank exactly as long as its file has neither an entry nor a snapshot. A crash at any step
//! therefore leaves it blank or complete.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::types::{LogId, Members, Raft, Vote};

/// Identifies one run of a blank member's process. A leader that knows it has heard from the member after the loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ticket(u64);

/// What a member knows of its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Standing {
    /// It has no data.
    Blank(Ticket),
    /// It has only the list of the initial members and this vote, and has never known a leader.
    Founding(Vote),
    /// It belongs to a group that has had a leader.
    Established,
}

/// Decides whether this member takes part in Raft.
#[derive(Debug)]
pub(crate) struct Admission {
    ticket: Ticket,
    has_entries: AtomicBool,
    /// The newest entry that a snapshot on disk includes.
    in_snapshot: watch::Receiver<Option<LogId>>,
    /// The initial members of a new group: from the options, or else from a member that has this one in its list.
    initial: watch::Sender<Option<Members>>,
}

impl Admission {
    pub(crate) fn new(has_entries: bool, in_snapshot: watch::Receiver<Option<LogId>>) -> Self {
        let initial = watch::Sender::new(None);
        Self { ticket: Ticket(rand::random()), has_entries: AtomicBool::new(has_entries), in_snapshot, initial }
    }

    /// Returns the ticket of this process while the member is blank.
    pub(crate) fn blank(&self) -> Option<Ticket> {
        let has_data = self.has_entries.load(Ordering::Acquire) || self.in_snapshot.borrow().is_some();
        (!has_data).then_some(self.ticket)
    }

    /// Lets the member take part after it has written the first entry of a new group.
    pub(crate) fn admit_as_founder(&self) {
        self.has_entries.store(true, Ordering::Release);
    }

    /// Notes the initial members, unless some are known already.
    pub(crate) fn propose_initial(&self, members: Members) {
        self.initial.send_modify(|known| *known = known.take().or(Some(members)));
    }

    /// Waits until the initial members are known.
    pub(crate) async fn initial(&self) -> Members {
        let mut initial = self.initial.subscribe();
        // The wait cannot fail, as this struct owns the sender.
        initial.wait_for(Option::is_some).await.ok().and_then(|known| known.clone()).unwrap_or_default()
    }

    /// Returns what this member knows of its group.
    pub(crate) async fn standing(&self, raft: &Raft) -> Result<Standing, String> {
        if let Some(ticket) = self.blank() {
            return Ok(Standing::Blank(ticket));
        }
        // Once Raft has answered a call, its metrics describe the file.
        let vote = raft.with_raft_state(|state| *state.vote_ref()).await.map_err(|cause| cause.to_string())?;
        let has_first_entry_only = raft.metrics().borrow().last_log_index == Some(0);
        Ok(if has_first_entry_only && !vote.is_committed() { Standing::Founding(vote) } else { Standing::Established })
    }
}
