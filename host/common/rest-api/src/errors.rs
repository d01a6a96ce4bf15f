//! The body of a failed request. `docs/reference/errors.md` describes each code.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The response to every failed request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Errors {
    /// Error messages, the most important first.
    pub errors: Vec<String>,
    /// Omitted only for Flink's Java client, which takes a body with a second field for a success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<ErrorCode>,
}

macro_rules! error_codes {
    ($($variant:ident $name:literal)*) => {
        /// Why a request has failed. Texts may change, but codes are stable.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        pub enum ErrorCode {
            $(#[serde(rename = $name)] $variant,)*
            /// A code of a later release.
            #[serde(other)]
            #[schemars(skip)]
            Unknown,
        }

        impl ErrorCode {
            /// All codes, with their names.
            pub const ALL: &[(Self, &str)] = &[$((Self::$variant, $name)),*];
        }
    };
}

error_codes! {
    BadRequest "MR-BAD-REQUEST"
    Unauthenticated "MR-UNAUTHENTICATED"
    Forbidden "MR-FORBIDDEN"
    NotFound "MR-NOT-FOUND"
    NoSuchRoute "MR-NO-SUCH-ROUTE"
    RequestTimeout "MR-REQUEST-TIMEOUT"
    Conflict "MR-CONFLICT"
    Gone "MR-GONE"
    TooLarge "MR-TOO-LARGE"
    MediaType "MR-MEDIA-TYPE"
    OutOfRange "MR-OUT-OF-RANGE"
    ChangeFailed "MR-CHANGE-FAILED"
    KeyReused "MR-KEY-REUSED"
    RateLimit "MR-RATE-LIMIT"
    OutcomeUnknown "MR-OUTCOME-UNKNOWN"
    TryAgain "MR-TRY-AGAIN"
    Unavailable "MR-UNAVAILABLE"

    // The kinds of failures.
    Trap "MR-TRAP"
    GuestError "MR-GUEST-ERROR"
    Deadline "MR-DEADLINE"
    Memory "MR-MEMORY"
    OutputLimit "MR-OUTPUT-LIMIT"
    Contract "MR-CONTRACT"
    NonDeterministicGraph "MR-NON-DETERMINISTIC-GRAPH"
    InvalidApplication "MR-INVALID-APPLICATION"
    Compile "MR-COMPILE"
    Connector "MR-CONNECTOR"
    TaskManagerLost "MR-TASKMANAGER-LOST"
    NoResources "MR-NO-RESOURCES"
    StateUnreadable "MR-STATE-UNREADABLE"
    Checkpoint "MR-CHECKPOINT"
    Internal "MR-INTERNAL"
    Storage "MR-STORAGE"
    Quota "MR-QUOTA"
    FailedRecords "MR-FAILED-RECORDS"

    // The reasons to reject a bundle.
    BundleTooLarge "MR-BUNDLE-TOO-LARGE"
    NotABundle "MR-BUNDLE-NOT-A-BUNDLE"
    BrokenZip "MR-BUNDLE-BROKEN-ZIP"
    BundlePath "MR-BUNDLE-PATH"
    BundleEntry "MR-BUNDLE-ENTRY"
    ZipBomb "MR-BUNDLE-ZIP-BOMB"
    BundleManifest "MR-BUNDLE-MANIFEST"
    BundleComponents "MR-BUNDLE-COMPONENTS"
    NotAComponent "MR-BUNDLE-NOT-A-COMPONENT"
}

impl ErrorCode {
    /// Returns the code with a name, such as that of a failure's kind.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known)| *known == name).map(|(code, _)| *code)
    }
}
