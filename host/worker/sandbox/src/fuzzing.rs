//! What a server parses of a component in its own process, as a target for `tests/fuzz`. It may not panic.

use bytes::Bytes;

use crate::files;
use crate::inspect::{InspectLimits, describe_component};
use crate::program::describe::describe_program;
use crate::program::entry_point::check_entry_point;

/// Splits a component from its files, and reads its imports and exports.
pub fn component(bytes: &[u8]) {
    let bytes = Bytes::copy_from_slice(bytes);
    let Ok(parted) = files::part(&bytes) else { return };
    let code = parted.map_or(bytes, |(code, _)| code);
    let _any_answer = describe_component(&code, &InspectLimits::default());
    let _any_answer = describe_program(&code);
    let _any_answer = check_entry_point(&code);
}
