//! Tries failed deletions again. Nothing else would find their files before the job's next restart.

use millrace_types::Backoff;
use millrace_types::{Failure, JobId};
use tokio::time::timeout;

use super::inbox::MasterInbox;

/// The pause doubles with each retry, so the last one comes after about an hour.
const BACKOFF: Backoff = Backoff::from_ms(15_000, 3_600_000);
const RETRIES_MAX: u32 = 8;

/// Returns after the first try. Retries end with the JobMaster, since a later job may have the same id and file names.
pub(super) async fn keep_trying<F>(job: JobId, inbox: MasterInbox, delete: impl Fn() -> F + Send + 'static)
where
    F: Future<Output = Result<(), Failure>> + Send,
{
    let Err(failure) = delete().await else { return };
    tracing::warn!(%job, %failure, "files of an obsolete checkpoint could not be deleted; retrying for an hour");
    tokio::spawn(async move {
        let mut backoff = BACKOFF;
        for _ in 0..RETRIES_MAX {
            if timeout(backoff.pause(), inbox.closed()).await.is_ok() || delete().await.is_ok() {
                return;
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use millrace_types::FailureKind;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_deletion_is_tried_until_it_succeeds_or_the_job_ends() {
        for (failures, is_running, expected) in [(0, true, 1), (2, true, 3), (99, true, 9), (99, false, 1)] {
            let job = JobId::from_bytes([1; 16]);
            let (inbox, receiver) = MasterInbox::new(job);
            let _receiver = is_running.then_some(receiver);
            let tries = Arc::new(AtomicU32::new(0));
            let counted = Arc::clone(&tries);
            let delete = move || {
                let fails = counted.fetch_add(1, Ordering::Relaxed) < failures;
                std::future::ready(if fails { Err(Failure::new(FailureKind::Checkpoint, "503")) } else { Ok(()) })
            };
            keep_trying(job, inbox, delete).await;
            tokio::time::sleep(std::time::Duration::from_secs(86_400)).await;
            assert_eq!(tries.load(Ordering::Relaxed), expected);
        }
    }
}
