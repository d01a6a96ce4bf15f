//! Tells the failures that a tenant's quotas cause from those of the sandbox's other limits.
//!
//! Both have the same [`FailureKind`], whose code users see, and the stored form of a [`Failure`] has no field for the
//! difference. The message therefore carries a marker, which only this file writes and reads.

use millrace_types::{Failure, FailureKind, Quota};

const MARKER: &str = "its quota";

/// Names a quota in a message, such that [`exceeds_quota`] recognises the failure.
pub(crate) fn mention(quota: Quota) -> String {
    format!("{MARKER} {quota}")
}

/// Returns whether the sandbox has refused memory or an instance because of a tenant's quota.
pub fn exceeds_quota(failure: &Failure) -> bool {
    matches!(failure.kind, FailureKind::Memory | FailureKind::NoResources) && failure.message.contains(MARKER)
}
