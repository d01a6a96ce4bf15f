//! Time limits after which a round counts as stuck.

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

/// Limit for one step: reaching a moment, completing a savepoint, or running again.
pub const STEP_TIME_MAX: Duration = Duration::from_secs(60);

/// Limit for the job to finish after the last fault.
pub const FINISH_TIME_MAX: Duration = Duration::from_secs(120);

/// Polling interval. It is short so that faults are injected on time.
pub const POLL: Duration = Duration::from_millis(3);

/// Polls until there is a value to return, or until the time limit. Retries after errors: a killed JobManager does not
/// answer.
pub async fn eventually<T>(what: &str, limit: Duration, mut look: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    let deadline = Instant::now() + limit;
    loop {
        let found = look().await;
        if let Ok(Some(found)) = found {
            return Ok(found);
        }
        if Instant::now() > deadline {
            let last = found.err().map_or_else(String::new, |error| format!("; the last answer: {error:#}"));
            return Err(anyhow!("waited {limit:?} for {what}{last}"));
        }
        tokio::time::sleep(POLL).await;
    }
}
