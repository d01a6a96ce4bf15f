//! Errors of the metadata store.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use millrace_metadata_core::Rejection;

use crate::types::{MemberAddresses, MemberId};

/// The option that sets [`crate::MetadataOptions::skipped_entries`].
pub const SKIPPED_ENTRIES_OPTION: &str = "high-availability.raft.skipped-entries";

#[derive(Debug, Clone, thiserror::Error)]
pub enum MetadataError {
    /// The state machine refused the command.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The command was not proposed, because its sender has lost its right to act.
    #[error("the request was ended, because its token is no longer valid or its tenant was suspended or removed")]
    Unauthorized,
    /// Another process, or another service of this process, has the file open.
    #[error(
        "the metadata file {} is in use: another JobManager is using this data directory; stop it, or choose another \
         directory", path.display()
    )]
    Locked { path: PathBuf },
    #[error("cannot open the metadata file {}: {cause}; check that its directory exists and is writable", path.display())]
    Open { path: PathBuf, cause: Arc<redb::Error> },
    /// The cluster speaks a protocol version that this release does not know.
    #[error("this JobManager cannot join its cluster: {0}")]
    OtherRelease(String),
    /// The file is damaged.
    #[error(
        "the metadata file {} is damaged: {what}; restore a backup with `millrace cluster restore`, or move it away to start without bundles \
         and jobs. In a group, always move it away: the other members then send their data", path.display()
    )]
    Corrupt { path: PathBuf, what: String },
    /// Log entries are damaged, or this version cannot read them.
    #[error(
        "the metadata file {} has entries that cannot be read: {}. Restore it from a backup, or start the version \
         that wrote it; or skip these entries and lose their changes: start once with -D {SKIPPED_ENTRIES_OPTION}={} \
         on every member of the group", path.display(), reasons(entries), indexes(entries)
    )]
    UnreadableEntries {
        path: PathBuf,
        /// Index of each entry, and why it cannot be read.
        entries: Vec<(u64, String)>,
    },
    #[error(
        "the metadata file {} has {what} of version {found}, and this Millrace reads up to {known}: start the version \
         that wrote it", path.display()
    )]
    NewerVersion {
        path: PathBuf,
        /// The part of the file that has this version.
        what: String,
        found: u8,
        /// The newest version that can be read.
        known: u8,
    },
    /// The file was written by an older version that was never released.
    #[error(
        "the metadata file {} has {what} of version {found}, and this Millrace reads version {known}: move the file away \
         to start without bundles and jobs, or start the version that wrote it", path.display()
    )]
    OlderVersion {
        path: PathBuf,
        /// The part of the file that has this version.
        what: String,
        found: u8,
        /// The version that can be read.
        known: u8,
    },
    #[error(
        "the metadata file {} belongs to member {found}, and this process is member {expected}: give each member a data \
         directory of its own", path.display()
    )]
    OtherMember {
        path: PathBuf,
        /// The member that owns the file.
        found: MemberId,
        /// The member that tried to open the file.
        expected: MemberId,
    },
    #[error("the metadata store cannot be started: {0}")]
    Options(String),
    /// Another member leads, or none does. The command is not stored.
    #[error("{}", not_leader(leader.as_ref()))]
    NotLeader {
        /// The leader, if it is known.
        leader: Option<(MemberId, MemberAddresses)>,
    },
    /// The command may or may not be stored. Call [`crate::MetadataHandle::barrier`] to find out.
    #[error("the outcome of a metadata command is unknown: {0}")]
    OutcomeUnknown(String),
    /// The requested change of the group's members is not possible.
    #[error("cannot change the group's membership: {0}")]
    Membership(String),
    /// Writing the command failed. Only reopening the file shows whether the command was stored.
    #[error(
        "cannot write the metadata file {}: {cause}; the change may or may not be stored. Check the disk, then \
         restart the JobManager", path.display()
    )]
    WriteFailed { path: PathBuf, cause: Arc<redb::Error> },
    /// A read failed after the file was opened successfully.
    #[error(
        "cannot read the metadata file {}: {cause}. Check the disk, then restart the JobManager",
        path.display()
    )]
    ReadFailed { path: PathBuf, cause: Arc<redb::Error> },
    /// An earlier write has failed, so the command was not tried.
    #[error(
        "the metadata file {} rejects writes after an earlier write failed: {cause}. Check the disk, then restart the \
         JobManager", path.display()
    )]
    Poisoned {
        path: PathBuf,
        /// Why the earlier write failed.
        cause: Arc<redb::Error>,
    },
    #[error("a metadata command has {actual} bytes, but the limit is {limit}")]
    TooLarge { actual: usize, limit: usize },
    /// A backup cannot be read or restored.
    #[error("{0}")]
    Restore(String),
    /// A bug in the state machine or in its encoding.
    #[error("internal error of the metadata store: {0}")]
    Internal(String),
    #[error("the metadata store is closed: the JobManager is shutting down or has failed")]
    Closed,
}

/// Maximum number of unreadable entries that a message explains. The others are counted.
const REASONS_MAX: usize = 5;

fn reasons(entries: &[(u64, String)]) -> String {
    let listed = entries.iter().take(REASONS_MAX).map(|(index, how)| format!("log entry {index}, {how}"));
    let mut listed = listed.collect::<Vec<_>>().join("; ");
    if entries.len() > REASONS_MAX {
        listed.push_str(&format!("; and {} more", entries.len() - REASONS_MAX));
    }
    listed
}

fn indexes(entries: &[(u64, String)]) -> String {
    entries.iter().map(|(index, _)| index.to_string()).collect::<Vec<_>>().join(",")
}

fn not_leader(leader: Option<&(MemberId, MemberAddresses)>) -> String {
    match leader {
        Some((id, addresses)) => format!("member {id} ({addresses}) is the leader: send the request there"),
        None => "there is no leader at the moment: try again shortly, and check that a majority of members are running"
            .to_owned(),
    }
}

impl MetadataError {
    /// Returns whether a later epoch has begun, so that the caller no longer leads and has to stop.
    pub fn is_fenced(&self) -> bool {
        matches!(self, Self::Rejected(Rejection::StaleEpoch { .. }))
    }

    pub(crate) fn corrupt(path: &Path, what: impl Into<String>) -> Self {
        Self::Corrupt { path: path.to_owned(), what: what.into() }
    }

    /// Returns the error for a file that could not be opened or read.
    pub(crate) fn while_opening(path: &Path, cause: impl Into<redb::Error>) -> Self {
        let path = path.to_owned();
        match cause.into() {
            redb::Error::DatabaseAlreadyOpen => Self::Locked { path },
            redb::Error::Corrupted(what) => Self::Corrupt { path, what },
            redb::Error::Io(cause) if cause.kind() == std::io::ErrorKind::InvalidData => {
                Self::Corrupt { path, what: cause.to_string() }
            }
            cause @ (redb::Error::UpgradeRequired(_) | redb::Error::TableTypeMismatch { .. }) => {
                Self::Corrupt { path, what: cause.to_string() }
            }
            cause => Self::Open { path, cause: Arc::new(cause) },
        }
    }
}
