//! Checks the order in which claims run, and the invariants of the ledger on random steps.
#![allow(clippy::unwrap_used, reason = "tests")]

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

const MIB: u64 = 1024 * 1024;
const PLAN: Kind = Kind::Work(Purpose::Deployment);
const UPLOAD: Kind = Kind::Reservation(Purpose::Deployment);
const TEST: Kind = Kind::Work(Purpose::Answer);

/// A ledger of 100 MiB whose stopped work frees its memory at once.
struct Scene {
    ledger: Ledger,
    quota_mib: Option<u64>,
}

impl Scene {
    fn new(quota_mib: Option<u64>) -> Self {
        Self { ledger: Ledger::new(100 * MIB), quota_mib }
    }

    fn step<T>(&mut self, step: impl FnOnce(&mut Ledger, &mut Changes) -> T) -> T {
        let mut changes = Vec::new();
        let result = step(&mut self.ledger, &mut changes);
        while let Some((id, status)) = changes.pop() {
            if status == Status::Stopping {
                self.ledger.requeue(id, &mut changes);
            }
        }
        result
    }

    fn enter(&mut self, tenant: &str, kind: Kind, mib: u64) -> ClaimId {
        let quota_bytes = self.quota_mib.map(|mib| mib * MIB);
        let demand = Demand { tenant: TenantId::new(tenant).unwrap(), quota_bytes, kind, bytes: mib * MIB };
        self.step(|ledger, changes| ledger.enter(demand, changes)).unwrap()
    }

    fn grow(&mut self, id: ClaimId, mib: u64) {
        self.step(|ledger, changes| ledger.grow(id, mib * MIB, changes));
    }

    fn leave(&mut self, id: ClaimId) {
        self.step(|ledger, changes| ledger.leave(id, changes));
    }

    fn running(&self) -> Vec<ClaimId> {
        self.ledger.claims.iter().filter(|(_, claim)| claim.status == Status::Running).map(|(id, _)| *id).collect()
    }
}

#[test]
fn the_newest_work_is_stopped_and_starts_again_when_it_has_room() {
    let mut scene = Scene::new(None);
    let [oldest, middle, newest] = ["a", "b", "c"].map(|tenant| scene.enter(tenant, TEST, 30));
    assert_eq!(scene.running(), [oldest, middle, newest]);

    scene.grow(oldest, 60);
    let small = scene.enter("d", TEST, 5);
    assert_eq!(scene.running(), [oldest, middle, small]);

    scene.leave(middle);
    assert_eq!(scene.running(), [oldest, newest, small]);
}

#[test]
fn only_work_that_exceeds_the_budget_alone_is_refused() {
    let mut scene = Scene::new(None);
    let [first, second] = ["a", "b"].map(|tenant| scene.enter(tenant, TEST, 1));
    scene.grow(second, 100);
    scene.grow(first, 101);

    assert_eq!(scene.ledger.claims[&first].status, Status::Refused { bytes: 101 * MIB });
    assert_eq!(scene.running(), [second]);
}

#[test]
fn tenants_take_turns() {
    let mut scene = Scene::new(None);
    let [first, second, third] = [(); 3].map(|()| scene.enter("busy", TEST, 60));
    let other = scene.enter("other", TEST, 60);

    for expected in [first, other, second, third] {
        assert_eq!(scene.running(), [expected]);
        scene.leave(expected);
    }
}

#[test]
fn a_deployment_runs_despite_its_tenants_quota_and_tests() {
    let mut scene = Scene::new(Some(20));
    let [first, _beyond_quota] = [(); 2].map(|()| scene.enter("acme", TEST, 15));
    assert_eq!(scene.running(), [first]);

    let plan = scene.enter("acme", PLAN, 30);
    assert_eq!(scene.running(), [plan]);

    scene.leave(plan);
    assert_eq!(scene.running(), [first]);
}

#[test]
fn deployments_go_before_another_tenants_test_but_not_for_ever() {
    let mut scene = Scene::new(None);
    let test = scene.enter("a", TEST, 80);

    for _ in 0..OVERTAKES_MAX {
        let plan = scene.enter("b", PLAN, 30);
        assert_eq!(scene.running(), [plan]);
        scene.leave(plan);
    }
    scene.enter("b", PLAN, 30);
    assert_eq!(scene.running(), [test]);
}

#[test]
fn reservations_leave_room_for_other_tenants_and_for_work() {
    let mut scene = Scene::new(None);
    let [first, second] = [(); 2].map(|()| scene.enter("a", UPLOAD, 10));
    let other = scene.enter("b", UPLOAD, 10);
    let huge = scene.enter("c", UPLOAD, 90);
    let behind_huge = scene.enter("d", UPLOAD, 5);
    let tiny = scene.enter("a", UPLOAD, 1);
    assert_eq!(scene.running(), [first, other, tiny]);

    for ended in [first, second, other] {
        scene.leave(ended);
    }
    let compiler = scene.enter("c", PLAN, 50);
    assert_eq!(scene.running(), [huge, tiny, compiler]);

    scene.leave(huge);
    assert_eq!(scene.running(), [behind_huge, tiny, compiler]);
}

#[test]
fn an_upload_waits_for_a_test_or_a_much_larger_upload_only_if_the_budget_is_full() {
    let mut scene = Scene::new(None);
    let test = scene.enter("a", Kind::Reservation(Purpose::Answer), 60);
    let large = scene.enter("a", UPLOAD, 36);
    let small = scene.enter("b", UPLOAD, 3);
    let _beyond_budget = scene.enter("c", UPLOAD, 3);
    assert_eq!(scene.running(), [test, large, small]);
}

#[test]
fn random_work_stays_within_the_budget_and_all_of_it_ends() {
    for seed in 0..50 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut scene = Scene::new(Some(40));
        // How much each work needs before it ends.
        let mut needs = BTreeMap::new();

        for round in 0.. {
            if round < 100 && random.random_bool(0.5) {
                let tenant = ["a", "b", "c"][random.random_range(0..3)];
                let kind = [PLAN, TEST][random.random_range(0..2)];
                needs.insert(scene.enter(tenant, kind, 1), random.random_range(1..=100));
            }

            let running = scene.running();
            let used: u64 = running.iter().map(|id| scene.ledger.claims[id].demand.bytes).sum();
            assert!(used <= 100 * MIB, "seed {seed}");
            assert_eq!(running.is_empty(), needs.is_empty(), "seed {seed}");
            if running.is_empty() {
                if round < 100 {
                    continue;
                }
                break;
            }

            let id = running[random.random_range(0..running.len())];
            let mib = scene.ledger.claims[&id].demand.bytes / MIB;
            if mib < needs[&id] {
                scene.grow(id, needs[&id].min(mib + 20));
            } else {
                scene.leave(id);
                needs.remove(&id);
            }
        }
    }
}
