//! Options that had another name in an earlier release.
//!
//! Invariants: the former name is accepted wherever the present one is. Other processes are given the former name,
//! since they may be of the previous release.

/// The present name of each option, and its former one.
const RENAMED: [(&str, &str); 3] = [
    ("state.backend.disk.memory-per-task", "state.backend.redb.memory-per-task"),
    ("state.backend.disk.disk-per-task", "state.backend.redb.disk-per-task"),
    ("state.backend.disk.cache-size", "state.backend.redb.cache-size"),
];

/// Returns the present name of an option, given either name.
pub(super) fn present_name(key: &str) -> &str {
    RENAMED.into_iter().find(|(_, former)| *former == key).map_or(key, |(present, _)| present)
}

/// Returns the former name of an option, if it has one.
pub(super) fn former_name(key: &str) -> Option<&'static str> {
    RENAMED.into_iter().find(|(present, _)| *present == key).map(|(_, former)| former)
}

/// Orders the options of one origin so that a present name is set last, and so wins over the former one.
pub(super) fn former_first(options: impl IntoIterator<Item = (String, String)>) -> Vec<(String, String)> {
    let mut options: Vec<_> = options.into_iter().collect();
    options.sort_by_key(|(key, _)| present_name(key) == key.as_str());
    options
}
