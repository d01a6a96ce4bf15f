//! What has happened in a run. The tests demand that each of these occurs in some seed, so that none is covered in name
//! only.

/// Something that a run has come to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Milestone {
    /// The checkpoint of a move was stored.
    Moved,
    /// The same, in a job without periodic checkpoints.
    MovedWithoutCheckpoints,
    /// The same, in a seed without faults, where a replay or a counted restart is an error.
    MovedQuietly,
    /// A checkpoint completed without a write.
    Unchanged,
    /// A job with pending output was allowed a checkpoint beyond those that it had saved up.
    TurnGranted,
    /// A move was aborted.
    MoveAborted,
    /// A draining TaskManager became empty.
    Emptied,
    /// A TaskManager exited with tasks, since its time to drain was over.
    DrainTimedOut,
    DrainUndone,
    /// A job was told to leave a TaskManager with a broken link.
    Evacuated,
    /// The job ran at the parallelism that the user had asked for.
    Rescaled,
    /// A rolling upgrade ended with a higher version of the cluster.
    VersionRaised,
    /// A TaskManager with tasks lost its disk.
    DiskLost,
    /// A TaskManager with tasks lost its slots.
    SlotsLost,
    /// A leader began on a copy of the metadata.
    MetadataCopied,
    /// A leader began on a backup of the metadata.
    BackupRestored,
}

impl Milestone {
    pub const ALL: [Self; 16] = [
        Self::Moved,
        Self::MovedWithoutCheckpoints,
        Self::MovedQuietly,
        Self::Unchanged,
        Self::TurnGranted,
        Self::MoveAborted,
        Self::Emptied,
        Self::DrainTimedOut,
        Self::DrainUndone,
        Self::Evacuated,
        Self::Rescaled,
        Self::VersionRaised,
        Self::DiskLost,
        Self::SlotsLost,
        Self::MetadataCopied,
        Self::BackupRestored,
    ];
}
