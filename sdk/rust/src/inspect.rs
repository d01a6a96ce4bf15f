//! Reads what components have written with this SDK, without their code. The cluster and the test tools use it to show
//! records and state. It covers the other languages too, since `sdk/core` is built with this SDK.
//!
//! Invariant: no fingerprint and no bytes cause a panic or unbounded work. What cannot be decoded is shown as bytes.

mod capture;
mod hex;
mod keys;
mod records;
mod states;
mod types;
mod values;
mod windows;

pub use capture::{Capture, CapturedCall, CapturedLimits, CapturedOperator, CapturedState};
pub use hex::Hex;
pub use keys::KeyType;
pub use records::{ShownRecord, show_record};
pub use states::{Layout, ShownEntry, StateType, show_timer};
pub use windows::{WindowContents, padded_to_fold};

#[cfg(test)]
mod tests;
