//! Warnings, and the codes by which programs recognise warnings and remedies. Texts may change, but codes are stable.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Something that a remedy recommends, and that a client can offer as an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemedyCode {
    SkipFailedRecords = 0,
    EnableCheckpoints = 1,
    KeepStateOnDisk = 2,
    AllowNonRestoredState = 3,
    RefreshSecrets = 4,
    InspectRecord = 5,
    InspectState = 6,
}

/// A set of codes, stored as one bit for each code's number. A release ignores the bits that it does not know.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RemedyCodes(u16);

impl RemedyCodes {
    pub(crate) fn insert(&mut self, code: RemedyCode) {
        self.0 |= 1 << code as u16;
    }

    pub fn iter(self) -> impl Iterator<Item = RemedyCode> {
        RemedyCode::ALL.into_iter().filter(move |code| self.0 & (1 << *code as u16) != 0)
    }

    pub fn is_empty(&self) -> bool {
        self.0 == 0
    }

    pub fn names(self) -> Vec<String> {
        self.iter().map(|code| code.name().to_owned()).collect()
    }
}

/// What a remedy asks the user to set. Each client has its own way to do that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recommendation {
    JobOption { key: &'static str, value: &'static str },
    Switch { name: &'static str },
}

impl RemedyCode {
    const ALL: [Self; 7] = [
        Self::SkipFailedRecords,
        Self::EnableCheckpoints,
        Self::KeepStateOnDisk,
        Self::AllowNonRestoredState,
        Self::RefreshSecrets,
        Self::InspectRecord,
        Self::InspectState,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::SkipFailedRecords => "skip-failed-records",
            Self::EnableCheckpoints => "enable-checkpoints",
            Self::KeepStateOnDisk => "keep-state-on-disk",
            Self::AllowNonRestoredState => "allow-non-restored-state",
            Self::RefreshSecrets => "refresh-secrets",
            Self::InspectRecord => "inspect-record",
            Self::InspectState => "inspect-state",
        }
    }

    pub const fn recommendation(self) -> Option<Recommendation> {
        let (key, value) = match self {
            Self::SkipFailedRecords => ("execution.failed-records", "skip"),
            Self::EnableCheckpoints => ("execution.checkpointing.interval", "10s"),
            Self::KeepStateOnDisk => ("state.backend.type", "disk"),
            Self::AllowNonRestoredState | Self::RefreshSecrets => {
                return Some(Recommendation::Switch { name: self.name() });
            }
            Self::InspectRecord | Self::InspectState => return None,
        };
        Some(Recommendation::JobOption { key, value })
    }

    /// Checks that a text has the flag, which [`respell`] replaces.
    pub(crate) fn assert_is_in(self, text: &str) {
        debug_assert!(self.recommendation().is_none_or(|setting| text.contains(&setting.as_flag())), "{text}");
    }
}

impl Recommendation {
    /// Returns the spelling of the command line, which is the one that failures and warnings are written with.
    pub fn as_flag(self) -> String {
        match self {
            Self::JobOption { key, value } => format!("-D {key}={value}"),
            Self::Switch { name } => format!("--{name}"),
        }
    }
}

/// Replaces the flag of each of a text's remedies.
pub fn respell(
    text: &str,
    remedies: impl IntoIterator<Item = RemedyCode>,
    spell: impl Fn(Recommendation) -> String,
) -> String {
    let settings = remedies.into_iter().filter_map(RemedyCode::recommendation);
    settings.fold(text.to_owned(), |text, setting| text.replace(&setting.as_flag(), &spell(setting)))
}

/// The reason for a warning. `docs/reference/errors.md` describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WarningCode {
    UploadedFiles,
    ManifestDefaults,
    ProgramImports,
    Application,
    MissingGrant,
    NoCheckpoints,
    NoWatermarks,
    RecordOrder,
    LostKeys,
    UnevenKeyGroups,
    FeedbackLoop,
    CheckpointInterval,
    RestoredState,
    ReusedName,
    DroppedRecords,
    StuckWatermark,
    StuckCheckpoints,
    OutdatedSecret,
    MissingSecret,
    SlotNotDropped,
}

impl WarningCode {
    pub const fn name(self) -> &'static str {
        match self {
            Self::UploadedFiles => "uploaded-files",
            Self::ManifestDefaults => "manifest-defaults",
            Self::ProgramImports => "program-imports",
            Self::Application => "application",
            Self::MissingGrant => "missing-grant",
            Self::NoCheckpoints => "no-checkpoints",
            Self::NoWatermarks => "no-watermarks",
            Self::RecordOrder => "record-order",
            Self::LostKeys => "lost-keys",
            Self::UnevenKeyGroups => "uneven-key-groups",
            Self::FeedbackLoop => "feedback-loop",
            Self::CheckpointInterval => "checkpoint-interval",
            Self::RestoredState => "restored-state",
            Self::ReusedName => "reused-name",
            Self::DroppedRecords => "dropped-records",
            Self::StuckWatermark => "stuck-watermark",
            Self::StuckCheckpoints => "stuck-checkpoints",
            Self::OutdatedSecret => "outdated-secret",
            Self::MissingSecret => "missing-secret",
            Self::SlotNotDropped => "slot-not-dropped",
        }
    }

    /// Returns what the text of every warning with this code recommends.
    pub const fn remedy(self) -> Option<RemedyCode> {
        match self {
            Self::NoCheckpoints => Some(RemedyCode::EnableCheckpoints),
            Self::OutdatedSecret => Some(RemedyCode::RefreshSecrets),
            _ => None,
        }
    }

    /// Creates a warning with this code.
    pub fn warning(self, text: impl Into<String>) -> Warning {
        let text = text.into();
        if let Some(remedy) = self.remedy() {
            remedy.assert_is_in(&text);
        }
        Warning { code: self, text }
    }
}

/// A likely mistake that does not keep a job from running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warning {
    pub code: WarningCode,
    pub text: String,
}

impl Warning {
    pub fn texts(warnings: &[Self]) -> Vec<String> {
        warnings.iter().map(|warning| warning.text.clone()).collect()
    }

    pub fn codes(warnings: &[Self]) -> Vec<String> {
        warnings.iter().map(|warning| warning.code.name().to_owned()).collect()
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
