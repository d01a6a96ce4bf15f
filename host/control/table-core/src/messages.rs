//! The commands that a pass gives to its shell, and the inputs that answer them.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::JobId;

use crate::catalog::{Catalog, Discarded, OwnedObject, TableCheckpoint, TableVersion};
use crate::listing::ListedTable;

/// Where the input of each unbounded source ends, by uid, in the encoding of its connector.
pub type SourceEnds = BTreeMap<String, Vec<u8>>;

/// How far a next version has to get before it counts as caught up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub ends: SourceEnds,
    /// The watermark that has to reach its table, if any.
    pub watermark: Option<i64>,
}

/// What the shell has to do next. It answers with [`Input::Done`] unless another input is named here, and with
/// [`Input::Failed`] after any other error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command<'a> {
    /// Store the catalog, unless its revision has changed since the pass's listing.
    StoreCatalog(Catalog),
    /// Wait until no write with an unknown outcome can still take effect: [`Input::WritesSettled`].
    AwaitWrites,

    /// Read the declaration of a version's table: [`Input::Declaration`].
    ReadDeclaration(&'a str),
    /// Declare that a version's job should run: [`Input::Accepted`], [`Input::Refused`] or [`Input::RetryLater`].
    Run(&'a TableVersion),
    /// Declare that a version's job should stop with a savepoint. Answered like [`Self::Run`].
    Stop(&'a TableVersion),
    /// End a job that waits for slots, and keep its checkpoints.
    Abandon(JobId),
    /// Cancel a job without waiting for its end.
    Cancel(JobId),
    /// Delete the declaration of a version's table.
    RemoveDeclaration(&'a str),

    /// Check that the sources still have all their input: [`Input::Replayable`] or [`Input::Refused`].
    CheckReplay { next: &'a TableVersion, current: &'a TableVersion },
    /// Check whether the beginning of any input is gone: [`Input::Replayable`] or [`Input::Refused`].
    FindMissingInput(&'a TableVersion),
    /// List the files of a version: [`Input::Marks`], or [`Input::Done`] if it reads none.
    CheckFiles(&'a TableVersion),
    /// Describe the sources of a version: [`Input::Sources`].
    DescribeSources(&'a TableVersion),
    /// Read a job's watermark, and then ask the sources where their input ends now: [`Input::Target`].
    ReadTarget { next: &'a TableVersion, watermark_of: Option<JobId> },
    /// Compare a version and its checkpoint with a target: [`Input::Reached`] or [`Input::Behind`].
    CheckProgress { next: &'a TableVersion, checkpoint: &'a TableCheckpoint, target: Target },
    /// Ask a job for a checkpoint, unless it is taking one.
    RequestCheckpoint(JobId),
    /// Keep showing readers the rows that a table has now, even if it has none: [`Input::Frozen`].
    Freeze(&'a str),
    /// Show readers the newest rows of a table again.
    Thaw(String),

    /// Delete a checkpoint: [`Input::Deleted`], [`Input::NotDeleted`], or [`Input::RetryLater`] to spare its readers.
    DeleteCheckpoint { checkpoint: &'a Discarded, spare_readers: bool },
    /// Log that a discarded checkpoint stays in the storage.
    ReportUndeleted { folder: &'a str, why: String },

    /// Remove an object from its server, if it exists: [`Input::Deleted`].
    RemoveObject(&'a OwnedObject),
    /// Log that an object stays on its server.
    ReportUnremoved(&'a OwnedObject),
}

/// The outcome of the previous [`Command`].
#[derive(Debug, Clone)]
pub enum Input {
    /// The command has succeeded without a result. This is also the first input of a pass.
    Done,
    /// The command has failed, or its outcome is unknown.
    Failed,
    /// The command cannot succeed now, but may in a later pass.
    RetryLater,
    /// Repeating the command would not help, for this reason.
    Refused(String),
    WritesSettled,
    /// `table` is listed *after* the declaration was read, so it has any job that a concluded change has submitted.
    Declaration {
        status: DeclarationStatus,
        table: Option<Box<ListedTable>>,
    },
    /// `is_changing` is false if the job already was as declared.
    Accepted {
        is_changing: bool,
    },
    Replayable,
    /// What [`TableVersion::input_marks`] would be for a new version.
    Marks(BTreeSet<String>),
    /// Whether any source is unbounded, and whether any has an idle timeout.
    Sources {
        is_unbounded: bool,
        can_be_idle: bool,
    },
    Target(Target),
    Reached,
    Behind,
    Frozen,
    Deleted,
    NotDeleted {
        obstacle: Obstacle,
        why: String,
    },
}

/// What a declared job is doing about the last request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeclarationStatus {
    /// No change is under way. `error` says why the last one has failed.
    Concluded { error: Option<String> },
    /// A change is under way.
    Changing,
    /// A change is under way, and its new job lacks slots.
    WaitingForSlots(JobId),
}

/// What has prevented the deletion of a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The storage is unavailable.
    Temporary,
    /// A job or another table needs the checkpoint.
    InUse,
    /// Any other error.
    Permanent,
}
