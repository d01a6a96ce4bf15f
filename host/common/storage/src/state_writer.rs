//! Identifies the code that has written an operator's state, so that a restore can tell whether the code has changed.

use std::collections::BTreeMap;

use millrace_types::Digest;

use crate::digest::digest_of;

/// Identifies a component together with its builder's input, which may choose its types. `variables` has those that the
/// builder sees, with their references to secrets.
pub fn state_writer(component: Digest, args: &[String], variables: &BTreeMap<String, String>) -> String {
    let with_args = format!("{component} {}", digest_of(args.join("\0").as_bytes()));
    if variables.is_empty() {
        return with_args;
    }

    let assignments: String = variables.iter().map(|(name, value)| format!("{name}={value}\0")).collect();
    format!("{with_args} {}", digest_of(assignments.as_bytes()))
}
