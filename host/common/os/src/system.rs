//! Chooses between Linux's own interfaces and the portable code.

use std::sync::LazyLock;

/// Tests set this environment variable to run the portable code on Linux. Release builds ignore it, because that code has
/// weaker protections.
const PORTABLE_VARIABLE: &str = "MILLRACE_TEST_PORTABLE";

static FORCES_PORTABLE: LazyLock<bool> =
    LazyLock::new(|| cfg!(debug_assertions) && std::env::var_os(PORTABLE_VARIABLE).is_some());

/// Returns whether this process uses Linux's own interfaces.
pub fn is_linux() -> bool {
    cfg!(target_os = "linux") && !*FORCES_PORTABLE
}

/// Returns the variable that a child with a cleared environment needs in order to make the same choice.
pub fn child_environment() -> Option<(&'static str, &'static str)> {
    FORCES_PORTABLE.then_some((PORTABLE_VARIABLE, "1"))
}
