//! Validates the values of options that are read by key.

use millrace_types::{OptionValue, Setter};

pub(super) const TEXT: Setter<()> = |(), _| Ok(());
pub(super) const COUNT: Setter<()> = |(), value| value.count().map(drop);
pub(super) const SIZE: Setter<()> = |(), value| value.bytes().map(drop);
pub(super) const DURATION: Setter<()> = |(), value| value.duration_ms().map(drop);
/// `true`, `false`, or empty for not set.
pub(super) const FLAG: Setter<()> = |(), value| value.optional(OptionValue::flag).map(drop);
