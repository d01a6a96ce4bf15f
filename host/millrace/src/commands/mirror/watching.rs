//! Follows the start of a mirror's job. Nothing here changes the job.

use std::time::Duration;

use anyhow::Result;
use millrace_client::Client;

use super::status::Status;
use crate::commands::failures::Failures;
use crate::commands::run as running;
use crate::progress::{Progress, job_line};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the source has sent tables and a checkpoint has completed since, or the job has ended. Returns the
/// failure that comes first, if any.
pub(super) async fn failure_at_start(client: &Client, job: &str, progress: &Progress) -> Result<Option<String>> {
    let mut failures = Failures::default();
    let mut checkpoints_at_first_table = None;
    loop {
        let history = failures.ask(client, job).await?;
        let details = client.job(job).await?;
        if details.state.is_terminal() {
            return running::report(client, &details, false).await.map(|()| None);
        }

        let checkpoints = client.checkpoints(job).await?.counts.completed;
        let status = Status::of(client, job).await?;
        progress.set_step(status.summary().unwrap_or_else(|| job_line(&details)));
        if let Some(failure) = history.and_then(|history| failures.new_failures(history, details.state).pop()) {
            return Ok(Some(failure));
        }

        let has_sent_tables = status.gauge("snapshotRows") > Some(0) || status.gauge("tablesToCopy") == Some(0);
        if has_sent_tables && checkpoints > *checkpoints_at_first_table.get_or_insert(checkpoints) {
            return Ok(None);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
