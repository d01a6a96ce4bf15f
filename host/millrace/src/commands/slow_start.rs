//! Tells the user why a job has not started. Without a terminal, a command that waits for slots would otherwise seem to hang.

use std::pin::pin;
use std::time::Duration;

use millrace_client::Client;
use millrace_types::JobStatus;

/// Every job waits briefly for its slots, which is not worth a message.
const ASK_INTERVAL: Duration = Duration::from_secs(5);

/// Awaits `work`, and meanwhile passes the first obstacle that it finds to `show`, as a sentence.
pub(super) async fn explain<T>(
    work: impl Future<Output = T>,
    find_obstacle: impl AsyncFn() -> Option<String>,
    show: impl FnOnce(&str),
) -> T {
    let first_obstacle = async {
        loop {
            tokio::time::sleep(ASK_INTERVAL).await;
            if let Some(obstacle) = find_obstacle().await {
                return obstacle;
            }
        }
    };

    let mut work = pin!(work);
    tokio::select! {
        result = &mut work => return result,
        obstacle = first_obstacle => show(&format!("The job has not started yet: {obstacle}")),
    }
    work.await
}

/// Returns what a new job is waiting for. A failed request is left to the command's own requests to report.
pub(super) async fn obstacle_of_job(client: &Client, job: &str) -> Option<String> {
    let details = client.job(job).await.ok()?;
    if details.state != JobStatus::Created {
        return None;
    }
    Some(format!("it {}", details.waiting_for?))
}
