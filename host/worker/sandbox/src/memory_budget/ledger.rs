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

/// How often later deployments may end before waiting work. After that it has their priority, so that it cannot starve.
const OVERTAKES_MAX: u32 = 16;

/// Reservations up to this size never wait.
const TINY_RESERVATION_BYTES: u64 = 1024 * 1024;

/// The shares of the budget that a [`Queue`] of small and of large reservations may hold, as divisors. One tenant may
/// hold half of a share, and a reservation is large if it exceeds that half of the small share.
const SMALL_QUEUE_DIVISOR: u64 = 16;
const LARGE_QUEUE_DIVISOR: u64 = 4;

/// Identifies a claim. Later claims have higher numbers.
pub(super) type ClaimId = u64;

/// What memory is needed for. The earlier variant has priority.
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
    Reservation(Purpose),
}

/// Reservations wait only behind others of their kind, so that a test or a large bundle holds up no small deployment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Queue {
    kind: Kind,
    bytes_max: u64,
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
    /// Number of later deployments that have ended while it waited.
    overtakes: u32,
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
        self.claims.insert(id, Claim { demand, status: Status::Waiting, turn: id, overtakes: 0 });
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

        if ended.demand.kind == Kind::Work(Purpose::Deployment) {
            self.note_overtaking(id);
        }
        self.schedule(changes);
    }

    fn note_overtaking(&mut self, deployment: ClaimId) {
        for (_, claim) in self.claims.range_mut(..deployment) {
            if claim.demand.kind == Kind::Work(Purpose::Answer) && claim.status == Status::Waiting {
                claim.overtakes += 1;
                if claim.overtakes >= OVERTAKES_MAX {
                    claim.demand.kind = Kind::Work(Purpose::Deployment);
                }
            }
        }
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
        let matching = move |claim: &Claim| matches!(claim.demand.kind, Kind::Reservation(_)) && claim.status == status;
        self.claims.iter().filter(move |(_, claim)| matching(claim)).map(|(id, claim)| (*id, &claim.demand))
    }

    /// Returns `None` for a reservation that never waits.
    fn queue_of(&self, demand: &Demand) -> Option<Queue> {
        if demand.bytes <= TINY_RESERVATION_BYTES {
            return None;
        }

        let small_bytes_max = self.bytes_max / SMALL_QUEUE_DIVISOR;
        let is_large = demand.bytes > small_bytes_max / 2;
        let bytes_max = if is_large { self.bytes_max / LARGE_QUEUE_DIVISOR } else { small_bytes_max };
        Some(Queue { kind: demand.kind, bytes_max })
    }

    /// Returns the waiting reservations that have room. One that exceeds a share has room once it would be alone there.
    fn grantable_reservations(&self) -> Vec<ClaimId> {
        let fits = |held: u64, more: u64, max: u64| held == 0 || held + more <= max;

        let mut held: BTreeMap<Queue, Totals<'_>> = BTreeMap::new();
        for (_, demand) in self.reservations(Status::Running) {
            if let Some(queue) = self.queue_of(demand) {
                held.entry(queue).or_default().add(demand);
            }
        }

        let mut granted = Vec::new();
        // Later reservations must not overtake one that waits, or a large one might never have room.
        let mut tenants_at_limit = BTreeSet::new();
        let mut full_queues = BTreeSet::new();
        for (id, demand) in self.reservations(Status::Waiting) {
            let Some(queue) = self.queue_of(demand) else {
                granted.push(id);
                continue;
            };
            let fits_budget = held.values().map(|held| held.all).sum::<u64>() + demand.bytes <= self.bytes_max;
            let in_queue = held.entry(queue).or_default();

            if tenants_at_limit.contains(&(queue, &demand.tenant))
                || !fits(in_queue.of(&demand.tenant), demand.bytes, queue.bytes_max / 2)
            {
                tenants_at_limit.insert((queue, &demand.tenant));
            } else if full_queues.contains(&queue) || !fits_budget || !fits(in_queue.all, demand.bytes, queue.bytes_max)
            {
                full_queues.insert(queue);
            } else {
                in_queue.add(demand);
                granted.push(id);
            }
        }
        granted
    }

    /// Returns the work with its rank within its tenant. Each tenant's first work precedes any tenant's second.
    fn work_in_order(&self) -> Vec<(usize, ClaimId, &Claim)> {
        let is_work = |claim: &Claim| {
            matches!(claim.demand.kind, Kind::Work(_)) && !matches!(claim.status, Status::Refused { .. })
        };
        let mut work: Vec<_> =
            self.claims.iter().filter(|(_, claim)| is_work(claim)).map(|(id, claim)| (0, *id, claim)).collect();

        work.sort_by_key(|&(_, id, claim)| (&claim.demand.tenant, claim.demand.kind, id));
        for of_tenant in work.chunk_by_mut(|one, next| one.2.demand.tenant == next.2.demand.tenant) {
            for (position, (rank, ..)) in of_tenant.iter_mut().enumerate() {
                *rank = position;
            }
        }

        work.sort_by_key(|&(rank, _, claim)| (rank, claim.demand.kind, claim.turn));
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
