//! Reads what components have written with the Rust SDK, without their code. The cluster and the test tools use it to
//! show records and state. It covers the other languages too, since `sdk/core` is built with that SDK.
//!
//! Invariant: no fingerprint and no bytes cause a panic or unbounded work. What cannot be decoded is shown as bytes.
#![forbid(unsafe_code)]

mod capture;
pub mod codec;
mod hex;
mod keys;
mod records;
mod sql;
pub mod sql_tags;
mod states;
mod structure;
pub mod tags;
mod types;
mod values;

pub use capture::{Capture, CaptureError, CapturedCall, CapturedLimits, CapturedOperator, CapturedState};
pub use hex::Hex;
pub use keys::KeyType;
pub use records::{Format, ShownRecord, show_record};
pub use states::{Layout, ShownEntry, StateType, WINDOW_CONTENTS, show_timer};
pub use structure::Structure;
