//! Deletes obsolete checkpoints in the background.
//!
//! A job ends only after these deletions. Otherwise a user who looks for a retained checkpoint of a cancelled job could
//! choose one that is being deleted.

use std::time::Duration;

use tokio::task::JoinHandle;

/// Maximum time for which slow storage delays the end of a job.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The deletions in progress. They continue if this is dropped.
#[derive(Default)]
pub(super) struct Deletions(Vec<JoinHandle<()>>);

impl Deletions {
    pub(super) fn spawn(&mut self, deletion: impl Future<Output = ()> + Send + 'static) {
        self.0.retain(|earlier| !earlier.is_finished());
        self.0.push(tokio::spawn(deletion));
    }

    /// Waits for all deletions, for at most [`WAIT_MAX`].
    pub(super) async fn finish(self) {
        let _ = tokio::time::timeout(WAIT_MAX, futures::future::join_all(self.0)).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_end_waits_for_a_slow_deletion_but_not_for_a_stuck_one() {
        let mut deletions = Deletions::default();
        let (done, mut deleted) = oneshot::channel();
        deletions.spawn(async move {
            tokio::time::sleep(WAIT_MAX / 2).await;
            let _ = done.send(());
        });
        deletions.spawn(std::future::pending());
        deletions.finish().await;
        assert_eq!(deleted.try_recv(), Ok(()));
    }
}
