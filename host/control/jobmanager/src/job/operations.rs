//! Operations whose outcome clients query later: savepoints, checkpoints on request, upgrades, disposals.
//!
//! Invariants: an operation is found only under its tenant and job; a request with a known id starts nothing; outcomes
//! are kept for a while, and at most [`OPERATIONS_MAX`] operations for each tenant.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_types::{Failure, FailureKind, JobId, TenantId, Timestamp, TriggerId};
use tokio::sync::Notify;

use crate::clock;
use crate::error::DispatcherError;

/// Maximum number of operations kept for a tenant; further ones are refused until some have ended and expired.
const OPERATIONS_MAX: usize = 10_000;

/// How long an outcome is kept: Flink's `rest.async.store-duration`.
const OUTCOME_KEPT_MS: u64 = 300_000;

/// Minimum time between two searches for expired outcomes, which cover all tenants.
const EXPIRY_INTERVAL_MS: u64 = 10_000;

/// The outcome of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// A savepoint is complete.
    Savepoint {
        location: String,
    },
    /// A checkpoint is complete.
    Checkpoint {
        id: u64,
    },
    /// A savepoint is deleted.
    Disposed,
    /// A job runs new code.
    Upgraded {
        /// The checkpoint after which the new code runs; `None` if the leader died before it could note that.
        checkpoint: Option<u64>,
        /// Describes the state that could not be shown to be compatible.
        unverified: Vec<String>,
    },
    /// The upgrade needs a savepoint and a restart, and the job's state fits the new code. Nothing was changed.
    RestartNeeded {
        /// Why the code cannot be replaced at a barrier.
        reason: String,
        unverified: Vec<String>,
    },
    /// A job was stopped with a savepoint, and another one started from it.
    Replaced {
        /// Why the code could not be replaced at a barrier.
        reason: String,
        /// The savepoint's folder.
        location: String,
        /// The new job.
        job: JobId,
        unverified: Vec<String>,
    },
    /// A job has ended for an upgrade whose new code has failed.
    TakenBack {
        failure: Box<Failure>,
        /// The job that runs the old code again, if one does.
        job: Option<JobId>,
    },
    Failed(Box<Failure>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Savepoint,
    Checkpoint,
    Disposal,
    Upgrade,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Savepoint => "savepoint",
            Self::Checkpoint => "checkpoint",
            Self::Disposal => "savepoint disposal",
            Self::Upgrade => "upgrade",
        }
    }
}

/// The identity of an operation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OperationKey {
    pub(crate) tenant: TenantId,
    /// The job that it concerns; `None` for disposals.
    pub(crate) job: Option<JobId>,
    pub(crate) trigger: TriggerId,
}

#[derive(Debug)]
struct Operation {
    kind: Kind,
    outcome: Option<(Timestamp, Outcome)>,
}

#[derive(Debug, Default)]
struct State {
    by_tenant: BTreeMap<TenantId, BTreeMap<OperationKey, Operation>>,
    expired_at: Timestamp,
}

impl State {
    /// Drops old outcomes, unless that was done a moment ago.
    fn expire(&mut self, now: Timestamp) {
        if now.since_ms(self.expired_at) < EXPIRY_INTERVAL_MS {
            return;
        }
        self.expired_at = now;

        let is_recent = |at: Timestamp| now.since_ms(at) < OUTCOME_KEPT_MS;
        self.by_tenant.retain(|_, operations| {
            operations.retain(|_, known| known.outcome.as_ref().is_none_or(|(at, _)| is_recent(*at)));
            !operations.is_empty()
        });
    }
}

/// The operations of this process; cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Operations {
    state: Arc<Mutex<State>>,
    /// Notified when an operation ends.
    changed: Arc<Notify>,
}

impl Operations {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts an operation; returns `false` if it exists already.
    pub(crate) fn begin(&self, key: OperationKey, kind: Kind) -> Result<bool, DispatcherError> {
        let mut state = self.lock();
        state.expire(clock::now());

        let operations = state.by_tenant.entry(key.tenant.clone()).or_default();
        if operations.contains_key(&key) {
            return Ok(false);
        }
        if operations.len() >= OPERATIONS_MAX {
            return Err(DispatcherError::Unavailable(format!(
                "{OPERATIONS_MAX} savepoints and similar operations are in progress or have just ended: try again in \
                 a while"
            )));
        }
        operations.insert(key, Operation { kind, outcome: None });
        Ok(true)
    }

    /// Ends an operation. Only its first outcome counts.
    pub(crate) fn end(&self, key: &OperationKey, outcome: impl FnOnce(Kind) -> Outcome) {
        let now = clock::now();
        if let Some(operation) = self.lock().by_tenant.get_mut(&key.tenant).and_then(|own| own.get_mut(key)) {
            let kind = operation.kind;
            operation.outcome.get_or_insert_with(|| (now, outcome(kind)));
        }
        self.changed.notify_waiters();
    }

    /// Fails all operations of an ended job that have no outcome yet.
    pub(crate) fn job_ended(&self, tenant: &TenantId, job: JobId) {
        let now = clock::now();
        let mut state = self.lock();
        let Some(operations) = state.by_tenant.get_mut(tenant) else { return };
        for (_, operation) in operations.iter_mut().filter(|(key, _)| key.job == Some(job)) {
            let ended = || Failure::new(FailureKind::Checkpoint, format!("job {job} ended during the operation"));
            operation.outcome.get_or_insert_with(|| (now, Outcome::Failed(Box::new(ended()))));
        }

        drop(state);
        self.changed.notify_waiters();
    }

    /// Waits until an operation has an outcome.
    pub(crate) async fn ended(&self, key: &OperationKey, kind: Kind) -> Result<Outcome, DispatcherError> {
        loop {
            let mut changed = pin!(self.changed.notified());
            changed.as_mut().enable();
            if let Some(outcome) = self.outcome(key, kind)? {
                return Ok(outcome);
            }
            changed.await;
        }
    }

    /// Returns an operation's outcome; `None` while it is under way.
    pub(crate) fn outcome(&self, key: &OperationKey, kind: Kind) -> Result<Option<Outcome>, DispatcherError> {
        let state = self.lock();
        let known = state.by_tenant.get(&key.tenant).and_then(|own| own.get(key));
        let operation = known.filter(|operation| operation.kind == kind).ok_or_else(|| {
            let job = key.job.map_or_else(String::new, |job| format!(" for job {job}"));
            let name = kind.name();
            let trigger = key.trigger;
            DispatcherError::NotFound(format!("There is no {name} operation with triggerId={trigger}{job}."))
        })?;
        Ok(operation.outcome.as_ref().map(|(_, outcome)| outcome.clone()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn key(trigger: u8) -> OperationKey {
        let job = Some(JobId::from_bytes([1; 16]));
        OperationKey { tenant: TenantId::default_tenant(), job, trigger: TriggerId::from_bytes([trigger; 16]) }
    }

    #[test]
    fn an_operation_begins_once_and_its_first_outcome_counts() {
        let operations = Operations::default();
        assert!(operations.begin(key(1), Kind::Savepoint).unwrap());
        assert!(!operations.begin(key(1), Kind::Savepoint).unwrap());
        assert_eq!(operations.outcome(&key(1), Kind::Savepoint).unwrap(), None);
        operations.end(&key(1), |_| Outcome::Disposed);
        operations.job_ended(&TenantId::default_tenant(), JobId::from_bytes([1; 16]));
        assert_eq!(operations.outcome(&key(1), Kind::Savepoint).unwrap(), Some(Outcome::Disposed));
    }

    #[test]
    fn nobody_finds_what_is_not_theirs() {
        let operations = Operations::default();
        operations.begin(key(1), Kind::Savepoint).unwrap();
        let others = [
            (key(1), Kind::Checkpoint),
            (key(2), Kind::Savepoint),
            (OperationKey { job: None, ..key(1) }, Kind::Savepoint),
            (OperationKey { tenant: TenantId::new("other").unwrap(), ..key(1) }, Kind::Savepoint),
        ];
        for (other, kind) in others {
            let error = operations.outcome(&other, kind).unwrap_err();
            assert!(matches!(&error, DispatcherError::NotFound(text) if text.contains("triggerId")), "{error}");
        }
    }

    #[test]
    fn the_end_of_a_job_ends_what_was_asked_of_it() {
        let operations = Operations::default();
        operations.begin(key(1), Kind::Savepoint).unwrap();
        operations.job_ended(&TenantId::default_tenant(), JobId::from_bytes([1; 16]));
        let outcome = operations.outcome(&key(1), Kind::Savepoint).unwrap();
        assert!(matches!(outcome, Some(Outcome::Failed(failure)) if failure.message.contains("ended during")));
    }

    #[tokio::test]
    async fn an_operation_is_waited_for() {
        let operations = Operations::default();
        assert!(operations.begin(key(1), Kind::Upgrade).unwrap());
        assert_eq!(operations.outcome(&key(1), Kind::Upgrade).unwrap(), None);
        let waiting = operations.clone();
        let key = key(1);
        let waiting = tokio::spawn(async move { waiting.ended(&key, Kind::Upgrade).await });
        tokio::task::yield_now().await;
        operations.end(&self::key(1), |_| Outcome::Disposed);
        assert_eq!(waiting.await.unwrap().unwrap(), Outcome::Disposed);
    }

    #[test]
    fn a_tenant_with_too_many_operations_blocks_only_itself_until_some_expire() {
        let operations = Operations::default();
        for number in (0_u128..).take(OPERATIONS_MAX) {
            let trigger = TriggerId::from_bytes(number.to_be_bytes());
            operations.begin(OperationKey { trigger, ..key(0) }, Kind::Checkpoint).unwrap();
        }
        operations.begin(key(1), Kind::Savepoint).unwrap_err();

        let of_other = OperationKey { tenant: TenantId::new("other").unwrap(), ..key(1) };
        assert!(operations.begin(of_other, Kind::Savepoint).unwrap());

        operations.end(&key(0), |_| Outcome::Disposed);
        operations.lock().expire(clock::now().plus_ms(OUTCOME_KEPT_MS));
        assert!(operations.begin(key(1), Kind::Savepoint).unwrap());
    }
}
