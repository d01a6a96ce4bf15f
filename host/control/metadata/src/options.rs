//! Options and limits of the metadata store.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use millrace_tls::PeerTls;
use millrace_types::VersionRange;

use crate::types::{MemberAddresses, MemberId};

/// Largest encoded command, in bytes.
pub(crate) const COMMAND_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum total size of commands that wait or are being written, in bytes.
pub(crate) const QUEUE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Maximum number of waiting commands.
pub(crate) const QUEUE_COMMANDS_MAX: usize = 1_024;

/// Maximum number of commands in one log entry.
pub(crate) const BATCH_COMMANDS_MAX: usize = 256;

/// Maximum total size of the commands in one log entry, in bytes. A single command may be larger.
pub(crate) const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum number of log entries in flight. The leader writes one entry while it replicates another.
pub(crate) const ENTRIES_IN_FLIGHT_MAX: usize = 2;

/// Log growth that triggers the next snapshot, in bytes. If the last snapshot is larger, its size is the threshold.
pub(crate) const LOG_BYTES_MIN: u64 = 8 * 1024 * 1024;

/// Each time the state grows by this many bytes, snapshots are another `snapshot_entries` apart.
pub(crate) const SNAPSHOT_STEP_BYTES: u64 = 1024 * 1024;

/// After a snapshot, the log keeps `snapshot_entries / LOG_KEPT_DIVISOR` entries, so that a slightly lagging follower
/// needs no snapshot.
pub(crate) const LOG_KEPT_DIVISOR: u64 = 16;

/// Largest snapshot, in bytes. It is held in memory while it is written or received.
pub(crate) const SNAPSHOT_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;

/// Size of the snapshot chunks sent to another member, in bytes.
pub(crate) const SNAPSHOT_CHUNK_BYTES: u64 = 1024 * 1024;

/// Maximum total size of the log entries in one message to another member, in bytes. A single entry may be larger.
pub(crate) const APPEND_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum number of log entries in one message to another member.
pub(crate) const APPEND_ENTRIES_MAX: u64 = 256;

/// Largest message between members, in bytes: the largest command and its envelope.
pub(crate) const MESSAGE_BYTES_MAX: usize = COMMAND_BYTES_MAX + 1024 * 1024;

/// Maximum number of members, including learners.
pub const MEMBERS_MAX: usize = 16;

/// Options of the metadata store.
#[derive(Debug, Clone)]
pub struct MetadataOptions {
    /// The file, created if it is missing. Its folder has to exist.
    pub path: PathBuf,
    /// Size of redb's cache, in bytes.
    pub cache_bytes: usize,
    /// Number of log entries after which a snapshot replaces them. A large state waits for a multiple of it.
    pub snapshot_entries: u64,
    /// The member id of this process. A file belongs to one member forever.
    pub member: MemberId,
    /// How the group is formed if the file is new; ignored later.
    pub formation: Formation,
    /// Whether it is certain that this member has never run before, on any disk. It then founds a group together with a
    /// majority of the initial members. Otherwise it waits for all of them, since one may hold what it has lost.
    pub is_first_run: bool,
    /// Whether the group grows and shrinks with the lists in its members' [`Formation::Bootstrap`]. Such a group is
    /// founded only if all members on the list answer.
    pub follows_peers: bool,
    pub timing: Timing,
    /// How long a caller waits for a command. After this time, the outcome is reported as unknown.
    pub proposal_timeout: Duration,
    /// Indexes of unreadable log entries to skip. All members have to skip the same ones.
    pub skipped_entries: BTreeSet<u64>,
    /// TLS of connections to other members.
    pub tls: PeerTls,
    /// The protocol versions of this release.
    pub versions: VersionRange,
}

impl MetadataOptions {
    /// Returns the options of a single-member group. The group can grow after its member has an address
    /// ([`crate::MetadataHandle::readdress_member`]).
    pub fn new(path: impl Into<PathBuf>) -> Self {
        let member = 1;
        Self {
            path: path.into(),
            // The state itself is in memory. The file is read when it is opened, and for members that lag.
            cache_bytes: 8 * 1024 * 1024,
            snapshot_entries: 1_024,
            member,
            formation: Formation::Bootstrap(BTreeMap::from([(member, MemberAddresses::default())])),
            is_first_run: false,
            follows_peers: false,
            timing: Timing::default(),
            proposal_timeout: Duration::from_secs(5),
            skipped_entries: BTreeSet::new(),
            tls: PeerTls::default(),
            versions: VersionRange::THIS_RELEASE,
        }
    }
}

/// How a member joins a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Formation {
    /// The initial members. Each may be started with the same list, even after it has lost its file: the group is formed
    /// only once.
    Bootstrap(BTreeMap<MemberId, MemberAddresses>),
    /// An existing group will add this member ([`crate::MetadataHandle::add_member`]).
    Join,
}

/// The heartbeat interval and the election timeout. The members of a group may use different values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// Interval between a leader's messages. openraft checks its clock every one and a half intervals.
    pub heartbeat_interval: Duration,
    /// How long a leader may be silent before the others replace it. A follower keeps to its leader's value if that is
    /// longer.
    pub election_timeout: Duration,
}

impl Default for Timing {
    /// Outlasts the stalls of throttled processors and network disks.
    fn default() -> Self {
        Self::with_election_timeout(Duration::from_secs(2))
    }
}

impl Timing {
    /// Returns the timing with this election timeout, and a heartbeat interval in proportion.
    pub fn with_election_timeout(timeout: Duration) -> Self {
        Self { heartbeat_interval: timeout / 8, election_timeout: timeout }
    }

    /// Returns how long a leader may act after a quorum last accepted its call. The lease is 20% shorter than the
    /// election timeout, to allow for clock drift.
    pub fn lease(&self) -> Duration {
        self.election_timeout.mul_f64(0.8)
    }

    /// Returns the least time between two attempts to elect a leader.
    pub(crate) fn election_pause(&self) -> Duration {
        self.election_timeout / 8
    }

    /// Returns the election timeout as a leader states it, rounded up.
    pub(crate) fn election_timeout_ms(&self) -> u64 {
        u64::try_from(self.election_timeout.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
    }
}
