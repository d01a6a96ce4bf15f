//! Chooses between the full size of a scenario and a small one, which is enough to debug it.

/// Returns whether the scenarios have their full size. Ratios of CPU time mean little otherwise.
pub fn is_full_size() -> bool {
    std::env::var_os("MILLRACE_ACCEPTANCE").is_some()
}

/// Returns the value for the size of this run.
pub fn sized<T>(small: T, full: T) -> T {
    if is_full_size() { full } else { small }
}
