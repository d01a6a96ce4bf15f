//! Waits for conditions that will eventually hold.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::process::{PATIENCE, POLL};

/// Longest pause between two polls.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Pauses a wait that ends at a deadline, [`PATIENCE`] after its start. In unoptimised builds, polling takes much of the
/// processors' time, so the pauses grow with the wait. Benchmarks are optimised, and need to know when a wait ends.
pub async fn pause(deadline: Instant) {
    let waited = PATIENCE.saturating_sub(deadline.saturating_duration_since(Instant::now()));
    tokio::time::sleep(if cfg!(debug_assertions) { (waited / 10).clamp(POLL, PAUSE_MAX) } else { POLL }).await;
}

/// Polls until there is a value to return; stops at the first error.
///
/// # Errors
/// If a poll fails, or there is no value within [`PATIENCE`]; the error names `what`.
pub async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look().await? {
            return Ok(found);
        }
        ensure!(Instant::now() < deadline, "waited {PATIENCE:?} for {what}");
        pause(deadline).await;
    }
}
