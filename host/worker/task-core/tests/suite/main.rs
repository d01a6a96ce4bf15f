//! Tests one subtask's core with fixed examples, and with properties over random chains, channels and timers.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

mod aligner;
mod chain;
mod fixture;
mod progress;
mod progress_properties;
mod splits;
mod timers;
mod uploads;
mod valve;
