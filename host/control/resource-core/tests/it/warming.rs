//! Which TaskManagers compile a job's code in advance, and how placement prefers them.

use std::collections::BTreeSet;

use millrace_protocol::{Draining, TaskManagerRegistration};
use millrace_resource_core::{Code, Command, Input, ResourceCore, ResourceOptions};
use millrace_types::{Digest, LeaderEpoch, TenantId, Timestamp};

use crate::harness::{Harness, grant, job, registration, requests, slot, tm};

/// The TaskManager that gets the first job.
const FIRST: &str = "tm-00";

fn cluster(task_managers: u32, slots: u32) -> Harness {
    let core = ResourceCore::new(ResourceOptions::default(), LeaderEpoch(5), 7);
    let mut harness = Harness { core, now: Timestamp(1_000_000) };
    for number in 0..task_managers {
        harness.step(Input::Registered(registration(&format!("tm-{number:02}"), slots)));
    }
    harness
}

fn code(version: u8) -> Code {
    Code { tenant: TenantId::default_tenant(), components: [Digest::from_bytes([version; 32])].into() }
}

fn start(harness: &mut Harness, number: u8, code: Code, slots: u32) -> Vec<Command> {
    let mut commands = harness.step(Input::CodeAnnounced { job: job(number), code: code.clone() });
    commands.extend(harness.request(number, slots));
    assert!(warmed(&commands).is_empty(), "the job does not run yet");

    commands.extend(harness.step(Input::JobRuns { job: job(number), code }));
    commands
}

fn warmed(commands: &[Command]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for command in commands {
        if let Command::Prefetch { task_manager, .. } = command {
            assert!(names.insert(task_manager.0.clone()), "{task_manager} is asked twice");
        }
    }
    names
}

fn placed_on(commands: &[Command]) -> String {
    requests(commands)[0].0.task_manager.0.clone()
}

#[test]
fn each_version_is_compiled_by_the_job_and_two_spares() {
    let mut harness = cluster(100, 2);
    let warm = warmed(&start(&mut harness, 1, code(1), 1));
    assert!(warm.len() == 3 && warm.contains(FIRST), "{warm:?}");
    assert_eq!(harness.step(Input::Registered(registration("late", 8))), []);
    assert_eq!(harness.step(Input::JobRuns { job: job(1), code: code(1) }), []);

    let upgraded = harness.step(Input::JobRuns { job: job(1), code: code(2) });
    assert_eq!(warmed(&upgraded).len(), 3);
}

#[test]
fn a_job_moves_to_a_spare_and_gets_another_spare() {
    let lost = Input::TaskManagerLost { task_manager: tm(FIRST), reason: "killed".to_owned() };
    let drained = Input::Draining { task_manager: tm(FIRST), draining: Draining::WhenReplaced };
    for input in [lost, drained] {
        let mut harness = cluster(100, 2);
        let warm = warmed(&start(&mut harness, 1, code(1), 1));

        let commands = harness.step(input);
        assert!(warm.contains(&placed_on(&commands)), "{commands:?}");
        assert_eq!(warmed(&commands).len(), 1);
    }
}

#[test]
fn a_full_spare_is_replaced() {
    let mut harness = cluster(3, 1);
    start(&mut harness, 1, code(1), 1);
    assert_eq!(harness.step(Input::Registered(registration("tm-03", 1))), []);

    assert_eq!(warmed(&harness.request(2, 1)), ["tm-03".to_owned()].into());
}

#[test]
fn small_spares_together_can_replace_a_large_task_manager() {
    let mut harness = cluster(20, 1);
    harness.step(Input::Registered(registration("large", 4)));

    assert_eq!(warmed(&start(&mut harness, 1, code(1), 4)).len(), 1 + 4);
}

#[test]
fn a_later_job_prefers_task_managers_that_compiled_its_code_for_its_tenant() {
    let mut harness = cluster(100, 2);
    let warm = warmed(&start(&mut harness, 1, code(1), 1));
    harness.step(Input::JobGone { job: job(1) });
    harness.step(Input::Registered(registration("cold", 2)));

    assert_eq!(warmed(&start(&mut harness, 2, code(1), 1)), warm);

    let of_other_tenant = Code { tenant: TenantId::new("other").unwrap(), ..code(1) };
    assert_eq!(placed_on(&start(&mut harness, 3, of_other_tenant, 1)), "cold");
}

#[test]
fn a_new_leader_chooses_the_same_spares() {
    let warm = warmed(&start(&mut cluster(100, 1), 1, code(1), 1));

    let mut harness = cluster(0, 1);
    let allocated = vec![(slot(FIRST, 0), grant(1), job(1))];
    harness.step(Input::Registered(TaskManagerRegistration { allocated, ..registration(FIRST, 1) }));
    let mut commands = start(&mut harness, 1, code(1), 1);
    for number in 1..100 {
        commands.extend(harness.step(Input::Registered(registration(&format!("tm-{number:02}"), 1))));
    }
    commands.extend(harness.deadline());

    assert_eq!(warmed(&commands), warm);
}
