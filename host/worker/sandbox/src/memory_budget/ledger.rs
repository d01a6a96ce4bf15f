//! Decides which claims on the memory budget run, and which wait. This is a pure state machine.
//!
//! Invariants:
//! - The work that is first in the order always runs, so every work ends or exceeds the budget on its own.
//! - All other running work fits into the budget, together with the reservations.
//! - A tenant's first work ignores the tenant's quota. Its other running work fits into the quota.
//! - A granted reservation is never stopped.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::TenantId;

/// Maximum number of works that run for one tenant. Further ones wait.
const RUNNING_PER_TENANT_MAX: usize = 16;

/// Maximum number of a tenant's claims, including those that wait.
const CLAIMS_PER_TENANT_MAX: usize = 1_000;

/// Reservations up to this size never wait, so that source files do not queue behind large bundles.
const SMALL_RESERVATION_BYTES: u64 = 1024 * 1024;

/// Large reservations together may take one in this many bytes of the budget, and those of one tenant half as much.
const BYTES_PER_RESERVED_BYTE: u64 = 2;

/// Identifies a claim. Later claims have higher numbers.
pub(super) type ClaimId = u64;

/// Why work runs. Within a tenant, the earlier variant has priority.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// Compiles, plans or checks code, usually to start or change a job.
    Deployment,
    /// Runs a test, a preview or a query.
    Answer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Can be stopped and repeated.
    Work(Purpose),
    /// Memory of a known size, which its owner cannot give back early.
    Reservation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Waiting,
    Running,
    /// It has to free its memory, and then waits again.
    Stopping,
    /// It alone exceeds the budget.
    Refused {
        bytes: u64,
    },
}

/// The claims whose status has changed in one step.
pub(super) type Changes = Vec<(ClaimId, Status)>;

#[derive(Debug)]
pub(super) struct Demand {
    pub tenant: TenantId,
    /// The tenant's quota `memory`.
    pub quota_bytes: Option<u64>,
    pub kind: Kind,
    /// The most that it has needed so far. Work that was stopped starts again only when this much is free.
    pub bytes: u64,
}

#[derive(Debug)]
struct Claim {
    demand: Demand,
    status: Status,
    /// Orders the work of different tenants.
    turn: u64,
}

#[derive(Debug)]
pub(super) struct Ledger {
    bytes_max: u64,
    claims: BTreeMap<ClaimId, Claim>,
    /// Numbers both claims and turns.
    counter: u64,
}

impl Ledger {
    pub(super) fn new(bytes_max: u64) -> Self {
        Self { bytes_max, claims: BTreeMap::new(), counter: 0 }
    }

    /// Adds a claim, which waits until it appears in the changes. Returns `None` if its tenant has too many.
    pub(super) fn enter(&mut self, demand: Demand, changes: &mut Changes) -> Option<ClaimId> {
        if self.claims.values().filter(|claim| claim.demand.tenant == demand.tenant).count() >= CLAIMS_PER_TENANT_MAX {
            return None;
        }

        self.counter += 1;
        let id = self.counter;
        let bytes = demand.bytes;
        self.claims.insert(id, Claim { demand, status: Status::Waiting, turn: id });
        self.grow(id, bytes, changes);
        Some(id)
    }

    /// Notes that a claim needs `bytes` in total.
    pub(super) fn grow(&mut self, id: ClaimId, bytes: u64, changes: &mut Changes) {
        let Some(claim) = self.claims.get_mut(&id) else { return };
        claim.demand.bytes = claim.demand.bytes.max(bytes);
        if bytes > self.bytes_max {
            self.set(id, Status::Refused { bytes }, changes);
        }
        self.schedule(changes);
    }

    /// Notes that stopped work has freed its memory. It keeps its place in the order.
    pub(super) fn requeue(&mut self, id: ClaimId, changes: &mut Changes) {
        if self.claims.get(&id).is_some_and(|claim| claim.status == Status::Stopping) {
            self.set(id, Status::Waiting, changes);
            self.schedule(changes);
        }
    }

    pub(super) fn leave(&mut self, id: ClaimId, changes: &mut Changes) {
        let Some(ended) = self.claims.remove(&id) else { return };

        // When a tenant's first work ends, its next one goes behind those of the other tenants.
        let of_tenant = self.claims.iter_mut().filter(|(_, claim)| claim.demand.tenant == ended.demand.tenant);
        if let Some((next_id, next)) = of_tenant.min_by_key(|(id, claim)| (claim.demand.kind, **id))
            && (ended.demand.kind, id) < (next.demand.kind, *next_id)
        {
            self.counter += 1;
            next.turn = self.counter;
        }
        self.schedule(changes);
    }

    fn set(&mut self, id: ClaimId, status: Status, changes: &mut Changes) {
        if let Some(claim) = self.claims.get_mut(&id) {
            claim.status = status;
            changes.push((id, status));
        }
    }

    fn schedule(&mut self, changes: &mut Changes) {
        for id in self.grantable_reservations() {
            self.set(id, Status::Running, changes);
        }
        for (id, status) in self.changes_of_work() {
            self.set(id, status, changes);
        }
    }

    fn reservations(&self, status: Status) -> impl Iterator<Item = (ClaimId, &Demand)> {
        let matching = move |claim: &Claim| claim.demand.kind == Kind::Reservation && claim.status == status;
        self.claims.iter().filter(move |(_, claim)| matching(claim)).map(|(id, claim)| (*id, &claim.demand))
    }

    /// Returns the waiting reservations that have room. One above a limit has room once it would be the only one.
    fn grantable_reservations(&self) -> Vec<ClaimId> {
        let total_max = self.bytes_max / BYTES_PER_RESERVED_BYTE;
        let fits = |held: u64, more: u64, max: u64| held == 0 || held + more <= max;

        let mut large = Totals::default();
        for (_, demand) in self.reservations(Status::Running) {
            if demand.bytes > SMALL_RESERVATION_BYTES {
                large.add(demand);
            }
        }

        let mut granted = Vec::new();
        let mut tenants_at_limit = BTreeSet::new();
        // Later reservations must not overtake one that waits, or a large one might never have room.
        let mut is_full = false;
        for (id, demand) in self.reservations(Status::Waiting) {
            if demand.bytes <= SMALL_RESERVATION_BYTES {
                granted.push(id);
            } else if tenants_at_limit.contains(&demand.tenant)
                || !fits(large.of(&demand.tenant), demand.bytes, total_max / 2)
            {
                tenants_at_limit.insert(&demand.tenant);
            } else if is_full || !fits(large.all, demand.bytes, total_max) {
                is_full = true;
            } else {
                large.add(demand);
                granted.push(id);
            }
        }
        granted
    }

    /// Returns the work with its rank within its tenant. Each tenant's first work precedes any tenant's second.
    fn work_in_order(&self) -> Vec<(usize, ClaimId, &Claim)> {
        let is_work =
            |claim: &Claim| claim.demand.kind != Kind::Reservation && !matches!(claim.status, Status::Refused { .. });
        let mut work: Vec<_> =
            self.claims.iter().filter(|(_, claim)| is_work(claim)).map(|(id, claim)| (0, *id, claim)).collect();

        work.sort_by_key(|&(_, id, claim)| (&claim.demand.tenant, claim.demand.kind, id));
        for of_tenant in work.chunk_by_mut(|one, next| one.2.demand.tenant == next.2.demand.tenant) {
            for (position, (rank, ..)) in of_tenant.iter_mut().enumerate() {
                *rank = position;
            }
        }

        work.sort_by_key(|&(rank, _, claim)| (rank, claim.turn));
        work
    }

    /// Hands out the budget in order. Work that does not fit is skipped, so that smaller work can use the rest.
    fn changes_of_work(&self) -> Changes {
        let mut used = Totals::default();
        for (_, demand) in self.reservations(Status::Running) {
            used.add(demand);
        }

        let mut changes = Vec::new();
        for (position, (rank, id, Claim { demand, status, .. })) in self.work_in_order().into_iter().enumerate() {
            // Reservations end only after the work of their requests, so they must not keep all work from running.
            let fits_budget = position == 0 || used.all + demand.bytes <= self.bytes_max;
            let of_tenant = used.of(&demand.tenant) + demand.bytes;
            let fits_quota = rank == 0 || demand.quota_bytes.is_none_or(|quota| of_tenant <= quota);

            if fits_budget && fits_quota && rank < RUNNING_PER_TENANT_MAX {
                used.add(demand);
                if *status == Status::Waiting {
                    changes.push((id, Status::Running));
                }
            } else if *status == Status::Running {
                changes.push((id, Status::Stopping));
            }
        }
        changes
    }
}

/// Sums of bytes, in total and by tenant.
#[derive(Default)]
struct Totals<'a> {
    all: u64,
    by_tenant: BTreeMap<&'a TenantId, u64>,
}

impl<'a> Totals<'a> {
    fn add(&mut self, demand: &'a Demand) {
        self.all += demand.bytes;
        *self.by_tenant.entry(&demand.tenant).or_default() += demand.bytes;
    }

    fn of(&self, tenant: &TenantId) -> u64 {
        self.by_tenant.get(tenant).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests;
