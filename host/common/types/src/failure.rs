//! Why a task, a job or a request failed, in the form that application developers read.

mod display;

use serde::{Deserialize, Serialize};

use crate::advice::{RemedyCode, RemedyCodes};

/// The category of a failure. Its code is stable, since people search for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// The guest trapped or panicked.
    Trap,
    /// The guest returned an error.
    GuestError,
    /// A call ran longer than its deadline.
    Deadline,
    /// The guest exceeded its memory limit.
    Memory,
    /// A call exceeded its output limit.
    OutputLimit,
    /// The guest broke the contract: a malformed batch, an unknown port, an unknown state.
    Contract,
    /// The builder returned a different graph than before.
    NonDeterministicGraph,
    /// The application's graph or configuration is wrong.
    InvalidApplication,
    /// A component cannot be compiled.
    Compile,
    /// A native source or sink failed.
    Connector,
    /// A TaskManager, and with it the task, was lost.
    TaskManagerLost,
    /// No slots were available.
    NoResources,
    /// A task's part of a checkpoint cannot be read: a file is missing or damaged. If the task is being
    /// restored, the job falls back to the previous checkpoint.
    StateUnreadable,
    /// A checkpoint or savepoint failed or is temporarily unreadable, or too many checkpoints failed in a row.
    Checkpoint,
    /// A fault in Millrace itself.
    Internal,
    /// The bundle storage is temporarily unreadable, or the leader's memory is temporarily used up.
    Storage,
    /// The tenant has reached a quota.
    Quota,
    /// More records have failed than the job may skip.
    FailedRecords,
}

impl FailureKind {
    /// Returns the stable code, such as `MR-TRAP`.
    pub const fn code(self) -> &'static str {
        match self {
            Self::Trap => "MR-TRAP",
            Self::GuestError => "MR-GUEST-ERROR",
            Self::Deadline => "MR-DEADLINE",
            Self::Memory => "MR-MEMORY",
            Self::OutputLimit => "MR-OUTPUT-LIMIT",
            Self::Contract => "MR-CONTRACT",
            Self::NonDeterministicGraph => "MR-NON-DETERMINISTIC-GRAPH",
            Self::InvalidApplication => "MR-INVALID-APPLICATION",
            Self::Compile => "MR-COMPILE",
            Self::Connector => "MR-CONNECTOR",
            Self::TaskManagerLost => "MR-TASKMANAGER-LOST",
            Self::NoResources => "MR-NO-RESOURCES",
            Self::StateUnreadable => "MR-STATE-UNREADABLE",
            Self::Checkpoint => "MR-CHECKPOINT",
            Self::Internal => "MR-INTERNAL",
            Self::Storage => "MR-STORAGE",
            Self::Quota => "MR-QUOTA",
            Self::FailedRecords => "MR-FAILED-RECORDS",
        }
    }

    /// Returns whether the application itself is wrong, so that a restart would fail again. Such failures bypass the
    /// restart strategy. Other failures may have an outside cause, or depend on the current records.
    pub const fn is_permanent(self) -> bool {
        matches!(self, Self::InvalidApplication | Self::NonDeterministicGraph | Self::Compile | Self::FailedRecords)
    }
}

/// Identifies a failure that Millrace handles differently from others of its kind, whose code cannot change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureDetail {
    /// The sandbox has denied memory or an instance because of a tenant's quota.
    SandboxQuota,
    /// The checkpoint has state of operators that the job lacks.
    UnrestoredState,
    /// A user has replaced, paused or cancelled a job that could not take a savepoint. Nothing has gone wrong.
    EndedOnRequest,
}

/// A failure with its cause and its remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub kind: FailureKind,
    /// What went wrong, in a sentence.
    pub message: String,
    /// The name of the operator that failed.
    pub operator: Option<String>,
    /// The guest's stack, innermost frame first, one line each.
    pub backtrace: Vec<String>,
    /// How to solve the problem.
    pub remedy: Option<String>,
    #[serde(default, with = "crate::named::only")]
    pub detail: Option<FailureDetail>,
    /// What the remedy recommends.
    #[serde(default, with = "crate::named::only")]
    pub remedy_codes: RemedyCodes,
}

impl Failure {
    /// Maximum length of a message, in bytes. The limit is needed because some messages come from guests.
    pub const MESSAGE_BYTES_MAX: usize = 16 * 1024;

    /// Maximum number of stack frames.
    pub const BACKTRACE_FRAMES_MAX: usize = 64;

    /// What precedes the remedy in a failure's text.
    pub const BEFORE_REMEDY: &str = "\nWhat to do: ";

    /// Creates a failure with only a message, which is cut if it is too long.
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        let mut message = message.into();
        if message.len() > Self::MESSAGE_BYTES_MAX {
            let cut = (0..=Self::MESSAGE_BYTES_MAX).rev().find(|&at| message.is_char_boundary(at)).unwrap_or(0);
            message.truncate(cut);
            message.push('…');
        }
        Self {
            kind,
            message,
            operator: None,
            backtrace: Vec::new(),
            remedy: None,
            detail: None,
            remedy_codes: RemedyCodes::default(),
        }
    }

    /// Returns whether one of the tenant's quotas has caused the failure.
    pub fn exceeds_quota(&self) -> bool {
        self.kind == FailureKind::Quota || self.detail == Some(FailureDetail::SandboxQuota)
    }

    pub fn is_end_on_request(&self) -> bool {
        self.detail == Some(FailureDetail::EndedOnRequest)
    }

    #[must_use]
    pub fn with_remedy(mut self, remedy: impl Into<String>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    /// Names something that the remedy recommends.
    #[must_use]
    pub fn recommending(mut self, code: RemedyCode) -> Self {
        code.assert_is_in(self.remedy.as_deref().unwrap_or_default());
        self.remedy_codes.insert(code);
        self
    }

    /// Adds the operator's name, unless there is one already.
    #[must_use]
    pub fn in_operator(mut self, name: &str) -> Self {
        self.operator.get_or_insert_with(|| name.to_owned());
        self
    }

    /// Adds the guest's stack.
    #[must_use]
    pub fn with_backtrace(mut self, mut frames: Vec<String>) -> Self {
        frames.truncate(Self::BACKTRACE_FRAMES_MAX);
        self.backtrace = frames;
        self
    }
}

impl std::error::Error for Failure {}
