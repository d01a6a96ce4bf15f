//! The memory that a JobManager spends on its tenants' behalf (`docs/decisions/123-leader-memory.md`).
//!
//! *Work* has no effect besides its result, so it can be stopped and repeated. It starts at once, and its instances and
//! compilers are charged as they grow. A *reservation* is for memory whose size is known beforehand. [`ledger`] decides
//! who runs, and this module carries that out.
//!
//! Invariant: a guest never learns of the budget. Its growth succeeds, and its work is dropped at the next yield.

mod ledger;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use millrace_types::{Failure, FailureKind, TenantId, format_bytes};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

pub use self::ledger::Purpose;
use self::ledger::{Changes, ClaimId, Demand, Kind, Ledger, Status};

/// Work is charged in steps of this size, so that most allocations take no lock.
const STEP_BYTES: u64 = 1024 * 1024;

/// How long one claim may wait in total.
const WAIT_MAX: Duration = Duration::from_secs(600);

tokio::task_local! {
    static CURRENT: Arc<Account>;
}

/// Why a request got no memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
pub enum MemoryError {
    #[error(
        "this request needs more than the {} of memory that the JobManager has for all requests \
         (jobmanager.memory.budget). It was stopped at {}, and may need much more",
        format_bytes(*bytes_max),
        format_bytes(*bytes)
    )]
    TooLarge { bytes: u64, bytes_max: u64 },
    #[error("too many requests are waiting for the JobManager's memory (jobmanager.memory.budget)")]
    Busy,
}

impl MemoryError {
    pub(crate) const TOO_LARGE_REMEDY: &str =
        "load less code and data, or ask an admin to give the JobManager more memory";
    pub(crate) const BUSY_REMEDY: &str = "try again, with fewer requests at a time";

    pub(crate) fn remedy(self) -> &'static str {
        match self {
            Self::TooLarge { .. } => Self::TOO_LARGE_REMEDY,
            Self::Busy => Self::BUSY_REMEDY,
        }
    }

    pub(crate) fn failure_kind(self) -> FailureKind {
        match self {
            Self::TooLarge { .. } => FailureKind::Memory,
            // Callers and clients retry this kind, and nobody blames it on the code.
            Self::Busy => FailureKind::Storage,
        }
    }
}

impl From<MemoryError> for Failure {
    fn from(error: MemoryError) -> Self {
        Failure::new(error.failure_kind(), error.to_string()).with_remedy(error.remedy())
    }
}

type Quotas = Box<dyn Fn(&TenantId) -> Option<u64> + Send + Sync>;

/// A handle to the budget of a process; cheap to clone.
#[derive(Clone)]
pub struct MemoryBudget(Arc<Shared>);

struct Shared {
    bytes_max: u64,
    quotas: OnceLock<Quotas>,
    state: Mutex<State>,
}

struct State {
    ledger: Ledger,
    owners: BTreeMap<ClaimId, watch::Sender<Status>>,
}

impl MemoryBudget {
    pub fn new(bytes_max: u64) -> Self {
        let state = Mutex::new(State { ledger: Ledger::new(bytes_max), owners: BTreeMap::new() });
        Self(Arc::new(Shared { bytes_max, quotas: OnceLock::new(), state }))
    }

    pub fn bytes_max(&self) -> u64 {
        self.0.bytes_max
    }

    /// Sets the function that returns a tenant's quota. Only the first call has an effect.
    pub fn use_quotas(&self, quota_of: impl Fn(&TenantId) -> Option<u64> + Send + Sync + 'static) {
        self.0.quotas.get_or_init(|| Box::new(quota_of));
    }

    /// Runs the future that `work` returns. If its memory is needed elsewhere, drops it, waits, and calls `work` again.
    /// Work that begins inside other work is part of that.
    ///
    /// # Errors
    /// If the work alone exceeds the budget, or has waited too long.
    pub async fn run<F: Future>(
        &self,
        tenant: &TenantId,
        purpose: Purpose,
        work: impl Fn() -> F,
    ) -> Result<F::Output, MemoryError> {
        if is_inside_work() {
            return Ok(Box::pin(work()).await);
        }

        let first_bytes = STEP_BYTES.min(self.0.bytes_max);
        let mut claim = self.enter(tenant, Kind::Work(purpose), first_bytes)?;
        let account = Arc::new(Account {
            budget: self.clone(),
            id: claim.id,
            used_bytes: AtomicU64::new(0),
            claimed_bytes: AtomicU64::new(first_bytes),
            instance_bytes: Arc::default(),
        });

        loop {
            claim.wait_for_turn().await?;
            let output = tokio::select! {
                biased;
                _ = claim.status.wait_for(|status| *status != Status::Running) => None,
                output = CURRENT.scope(Arc::clone(&account), Box::pin(work())) => Some(output),
            };

            // Work that is too large fails even if it has ended before it could be stopped.
            claim.check_not_refused()?;
            match output {
                Some(output) => return Ok(output),
                None => self.change(|state, changes| state.ledger.requeue(claim.id, changes)),
            }
        }
    }

    /// Waits until `bytes` are free, and holds them until the result is dropped. The caller must hold no other
    /// reservation, or two callers could wait for each other.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub async fn reserve(&self, tenant: &TenantId, purpose: Purpose, bytes: u64) -> Result<Reservation, MemoryError> {
        let mut claim = self.enter(tenant, Kind::Reservation(purpose), bytes)?;
        claim.wait_for_turn().await?;
        Ok(Reservation { _claim: claim })
    }

    fn enter(&self, tenant: &TenantId, kind: Kind, bytes: u64) -> Result<Claim, MemoryError> {
        let quota_bytes = self.0.quotas.get().and_then(|quota_of| quota_of(tenant));
        let demand = Demand { tenant: tenant.clone(), quota_bytes, kind, bytes };

        let (owner, status) = watch::channel(Status::Waiting);
        let id = self.change(|state, changes| {
            let id = state.ledger.enter(demand, changes)?;
            state.owners.insert(id, owner);
            Some(id)
        });
        Ok(Claim { id: id.ok_or(MemoryError::Busy)?, budget: self.clone(), status, wait_left: WAIT_MAX })
    }

    /// Takes a step of the ledger, and tells the owners of the claims that it has affected.
    fn change<T>(&self, step: impl FnOnce(&mut State, &mut Changes) -> T) -> T {
        let mut state = self.0.state.lock().unwrap_or_else(PoisonError::into_inner);
        let mut changes = Vec::new();
        let result = step(&mut state, &mut changes);

        for (id, status) in changes {
            if let Some(owner) = state.owners.get(&id) {
                owner.send_replace(status);
            }
        }
        result
    }
}

/// Memory that counts against the budget until this is dropped.
pub struct Reservation {
    _claim: Claim,
}

/// An entry of the ledger, which is removed when this is dropped.
struct Claim {
    budget: MemoryBudget,
    id: ClaimId,
    status: watch::Receiver<Status>,
    wait_left: Duration,
}

impl Claim {
    async fn wait_for_turn(&mut self) -> Result<(), MemoryError> {
        if *self.status.borrow() == Status::Waiting {
            let began = Instant::now();
            let turn = self.status.wait_for(|status| *status != Status::Waiting);
            if timeout(self.wait_left, turn).await.is_err() {
                return Err(MemoryError::Busy);
            }
            self.wait_left = self.wait_left.saturating_sub(began.elapsed());
        }
        self.check_not_refused()
    }

    fn check_not_refused(&self) -> Result<(), MemoryError> {
        match *self.status.borrow() {
            Status::Refused { bytes } => Err(MemoryError::TooLarge { bytes, bytes_max: self.budget.bytes_max() }),
            _ => Ok(()),
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.budget.change(|state, changes| {
            state.owners.remove(&self.id);
            state.ledger.leave(self.id, changes);
        });
    }
}

/// What one work uses.
struct Account {
    budget: MemoryBudget,
    id: ClaimId,
    used_bytes: AtomicU64,
    /// What the ledger knows. It never shrinks, because work that has freed memory often needs it again.
    claimed_bytes: AtomicU64,
    instance_bytes: Arc<AtomicU64>,
}

pub(crate) fn is_inside_work() -> bool {
    CURRENT.try_with(|_| ()).is_ok()
}

/// Returns the counter for the memory of the current work's instances. The quota `memory` applies to it separately from
/// the tenant's tasks.
pub(crate) fn instance_bytes_of_work() -> Option<Arc<AtomicU64>> {
    CURRENT.try_with(|account| Arc::clone(&account.instance_bytes)).ok()
}

/// Some of the memory of a work, until this is dropped. Outside of [`MemoryBudget::run`] it only counts.
pub struct Charge {
    account: Option<Arc<Account>>,
    bytes: AtomicU64,
}

impl Charge {
    /// Returns an empty charge to the work that is running on this thread.
    pub fn to_current_work() -> Self {
        Self { account: CURRENT.try_with(Arc::clone).ok(), bytes: AtomicU64::new(0) }
    }

    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    pub fn add(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let Some(account) = &self.account else { return };

        let used = account.used_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if used > account.claimed_bytes.load(Ordering::Relaxed) {
            // Rounding up must not make work too large for the budget.
            let claimed = used.next_multiple_of(STEP_BYTES).min(account.budget.bytes_max()).max(used);
            account.claimed_bytes.fetch_max(claimed, Ordering::Relaxed);
            account.budget.change(|state, changes| state.ledger.grow(account.id, claimed, changes));
        }
    }

    pub fn remove(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        if let Some(account) = &self.account {
            account.used_bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.remove(self.bytes());
    }
}

impl std::fmt::Debug for Charge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Charge").field(&self.bytes()).finish()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    async fn use_mib(mib: u64) -> Charge {
        let charge = Charge::to_current_work();
        charge.add(mib * STEP_BYTES);
        tokio::time::sleep(Duration::from_secs(1)).await;
        charge
    }

    #[tokio::test(start_paused = true)]
    async fn stopped_work_is_repeated_and_its_caller_sees_only_the_result() {
        let budget = MemoryBudget::new(10 * STEP_BYTES);
        let tenant = TenantId::default_tenant();
        let starts = AtomicU64::new(0);

        let older = budget.run(&tenant, Purpose::Answer, || async { (use_mib(2).await, use_mib(6).await).0.bytes() });
        let newer = budget.run(&tenant, Purpose::Answer, || async {
            starts.fetch_add(1, Ordering::Relaxed);
            (use_mib(4).await, use_mib(1).await).0.bytes()
        });

        assert_eq!(tokio::join!(biased; older, newer), (Ok(2 * STEP_BYTES), Ok(4 * STEP_BYTES)));
        assert_eq!(starts.into_inner(), 2);
        assert!(budget.0.state.lock().unwrap().owners.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn nested_work_counts_together_and_a_refusal_names_the_option() {
        let budget = MemoryBudget::new(10 * STEP_BYTES);
        let tenant = TenantId::default_tenant();

        let nested = || async { (use_mib(6).await, budget.run(&tenant, Purpose::Deployment, || use_mib(6)).await) };
        let error = budget.run(&tenant, Purpose::Deployment, nested).await.unwrap_err();
        assert_eq!(error, MemoryError::TooLarge { bytes: 12 * STEP_BYTES, bytes_max: 10 * STEP_BYTES });
        assert!(error.to_string().contains("jobmanager.memory.budget"), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_for_memory_ends() {
        let budget = MemoryBudget::new(10 * STEP_BYTES);
        let tenant = TenantId::default_tenant();

        let held = budget.reserve(&tenant, Purpose::Answer, 5 * STEP_BYTES).await.unwrap();
        assert_eq!(budget.reserve(&tenant, Purpose::Answer, 5 * STEP_BYTES).await.err(), Some(MemoryError::Busy));
        drop(held);
        assert!(budget.reserve(&tenant, Purpose::Answer, 5 * STEP_BYTES).await.is_ok());
    }
}
