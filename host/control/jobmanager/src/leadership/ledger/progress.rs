//! Lets the parts of a leader wait for its ledger.

use std::sync::Arc;
use std::time::Duration;

use millrace_types::{Failure, FailureKind};
use tokio::sync::watch;

/// How long a decision waits for the ledger. Jobs that keep their checkpoints elsewhere go on while its storage is down.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
struct Status {
    /// Whether the metadata is known to be as new as the ledger.
    is_compared: bool,
    /// Whether the storage is another cluster's. `fault` then says what to do.
    is_foreign: bool,
    /// The newest request that the ledger has fulfilled.
    flushed: u64,
    /// Why the last attempt to read or write has failed.
    fault: Option<String>,
}

/// The progress of one leader's ledger; cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct LedgerProgress {
    requested: Arc<watch::Sender<u64>>,
    status: Arc<watch::Sender<Status>>,
}

impl LedgerProgress {
    /// Waits until the ledger has all decisions so far, unless its storage is failing.
    pub(crate) async fn flush(&self) {
        let mut request = 0;
        self.requested.send_modify(|requested| {
            *requested += 1;
            request = *requested;
        });
        let mut status = self.status.subscribe();
        let flushed = status.wait_for(|now| now.flushed >= request || now.fault.is_some() || !now.is_compared);
        if tokio::time::timeout(FLUSH_TIMEOUT, flushed).await.is_err() {
            self.fail(format!("it has not answered within {} s", FLUSH_TIMEOUT.as_secs()));
        }
    }

    /// Waits until the metadata is known to be as new as the ledger.
    ///
    /// # Errors
    /// If the ledger cannot be read for now.
    pub(crate) async fn compared(&self) -> Result<(), Failure> {
        let mut status = self.status.subscribe();
        let status = status.wait_for(|now| now.is_compared || now.fault.is_some()).await;
        match status.ok().filter(|now| !now.is_compared).and_then(|now| now.fault.clone()) {
            Some(fault) => Err(Failure::new(FailureKind::Storage, fault)),
            None => Ok(()),
        }
    }

    /// Like [`Self::compared`], but waits for a failing storage, too.
    pub(crate) async fn compared_at_last(&self) {
        // This struct owns the sender.
        let _ = self.status.subscribe().wait_for(|now| now.is_compared).await;
    }

    /// Like [`Self::flush`], but fails if the ledger may still lack a decision.
    pub(crate) async fn confirm(&self) -> Result<(), Failure> {
        self.flush().await;
        let status = self.status.borrow();
        if status.is_compared && status.fault.is_none() {
            return Ok(());
        }
        Err(Failure::new(FailureKind::Storage, "the cluster cannot write its recovery records: try again later"))
    }

    /// Fails if the storage is another cluster's.
    pub(crate) fn check_not_foreign(&self) -> Result<(), Failure> {
        let status = self.status.borrow();
        let fault = status.fault.as_ref().filter(|_| status.is_foreign);
        fault.map_or(Ok(()), |fault| Err(Failure::new(FailureKind::Storage, fault)))
    }

    pub(super) fn set_foreign(&self, fault: &str) {
        self.status.send_replace(Status { is_foreign: true, fault: Some(fault.to_owned()), ..Status::default() });
    }

    pub(super) fn requests(&self) -> watch::Receiver<u64> {
        self.requested.subscribe()
    }

    pub(super) fn set_compared(&self) {
        self.status.send_replace(Status { is_compared: true, ..Status::default() });
    }

    pub(super) fn set_flushed(&self, request: u64) {
        self.status.send_replace(Status { is_compared: true, flushed: request, ..Status::default() });
    }

    pub(super) fn fail(&self, fault: String) {
        self.status.send_modify(|status| {
            if status.fault.is_none() {
                tracing::warn!(fault, "the recovery records in shared storage are out of date: a cluster restore would miss recent changes");
            }
            status.fault = Some(fault);
        });
    }
}
