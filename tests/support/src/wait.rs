//! Waits for conditions that will eventually hold.

use std::time::Instant;

use anyhow::{Result, ensure};

use crate::process::{PATIENCE, POLL};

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
        tokio::time::sleep(POLL).await;
    }
}
