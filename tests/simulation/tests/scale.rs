//! The cost of a checkpoint on the control plane, as a job gets wider. `MILLRACE_ACCEPTANCE` selects the full size.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests")]

use millrace_simulation::{Traffic, run_wide};

/// Returns the traffic of the second checkpoint. The first may overlap with the assignment of splits.
fn traffic_at(parallelism: u16) -> Traffic {
    let traffic = run_wide(parallelism).unwrap().traffic[1];
    println!("parallelism {parallelism}: {} messages and {} bytes per checkpoint", traffic.messages, traffic.bytes);
    traffic
}

#[test]
fn the_messages_and_bytes_of_a_checkpoint_grow_linearly() {
    let parallelism = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 50 } else { 5 };
    let narrow = traffic_at(parallelism);
    let wide = traffic_at(10 * parallelism);

    assert_eq!(wide.messages, 10 * narrow.messages);
    // Larger numbers take more bytes, and keys do not spread evenly.
    assert!(wide.bytes <= 11 * narrow.bytes);
}
