//! Who leads, as far as this member knows, and for how long a leader may act.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use tokio::sync::watch;

use crate::disk::Fault;
use crate::types::{MemberAddresses, MemberId};

/// A period during which a single member leads. Later tenures compare greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tenure {
    /// Raft's term. Several members may be elected in one term, one after the other.
    pub term: u64,
    pub member: MemberId,
}

/// Who leads, as far as this member knows.
#[derive(Debug, Clone)]
pub enum Leadership {
    /// This member leads, and a quorum has answered within the lease.
    ///
    /// The state leaves `Leader` before a successor can act. If the state becomes `Leader` again with the same tenure,
    /// no other member has led in between, and the tenure's epoch is still the newest.
    Leader {
        /// A new tenure needs a new epoch ([`crate::MetadataHandle::begin_epoch`]).
        tenure: Tenure,
        /// Limits how long this member may act. The lease expires on time, whereas this enum is updated slightly later.
        lease: Lease,
    },
    Follower {
        leader: MemberId,
        addresses: MemberAddresses,
    },
    /// No leader is known: an election is in progress, a quorum is missing, or the group does not exist yet.
    NoLeader,
}

impl PartialEq for Leadership {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Leader { tenure, .. }, Self::Leader { tenure: other, .. }) => tenure == other,
            (
                Self::Follower { leader, addresses },
                Self::Follower { leader: other_leader, addresses: other_addresses },
            ) => leader == other_leader && addresses == other_addresses,
            (Self::NoLeader, Self::NoLeader) => true,
            _ => false,
        }
    }
}

/// For how long a leader may act. Clones share the lease.
#[derive(Clone)]
pub struct Lease {
    until: Arc<Mutex<Option<Instant>>>,
    fault: Fault,
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.valid_until() {
            Some(until) => write!(f, "{} ms", until.saturating_duration_since(Instant::now()).as_millis()),
            None => f.write_str("over"),
        }
    }
}

impl Lease {
    /// Creates a lease that is not valid yet.
    pub(crate) fn new(fault: Fault) -> Self {
        Self { until: Arc::default(), fault }
    }

    /// Returns when the lease expires unless it is renewed; `None` if it has expired or the metadata store has failed.
    pub fn valid_until(&self) -> Option<Instant> {
        let until = *self.until.lock().unwrap_or_else(PoisonError::into_inner);
        until.filter(|until| Instant::now() < *until && self.fault.cause().is_none())
    }

    /// Returns whether this member may act as the leader of the lease's tenure right now.
    pub fn is_valid(&self) -> bool {
        self.valid_until().is_some()
    }

    pub(crate) fn set(&self, until: Option<Instant>) {
        *self.until.lock().unwrap_or_else(PoisonError::into_inner) = until;
    }
}

/// Watches who leads.
#[derive(Debug, Clone)]
pub struct LeadershipWatch {
    pub(crate) leadership: watch::Receiver<Leadership>,
}

impl LeadershipWatch {
    /// Returns who leads. An expired lease is reported as [`Leadership::NoLeader`], never as an outdated leader.
    pub fn current(&mut self) -> Leadership {
        match &*self.leadership.borrow_and_update() {
            Leadership::Leader { lease, .. } if !lease.is_valid() => Leadership::NoLeader,
            current => current.clone(),
        }
    }

    /// Waits for a change and returns who leads then; `None` once the service has ended.
    pub async fn changed(&mut self) -> Option<Leadership> {
        self.leadership.changed().await.ok()?;
        Some(self.current())
    }
}
