//! Identifies the code that has written an operator's state, so that a restore can tell whether the code has changed.

use millrace_types::Digest;

use crate::digest::digest_of;

/// Identifies a component together with its arguments, which may choose its types.
pub fn state_writer(component: Digest, args: &[String]) -> String {
    format!("{component} {}", digest_of(args.join("\0").as_bytes()))
}
