//! Plans and histories of declarations.
#![allow(clippy::unwrap_used, reason = "tests")]
use millrace_types::{BundleId, Digest};

use super::*;

const JOB: JobId = JobId::from_bytes([1; 16]);

fn version(file: u8, content: u8) -> Version {
    Version {
        bundle: BundleId::new(Digest::from_bytes([file; 32]), "a.mrb"),
        content: Some(Digest::from_bytes([content; 32])),
        rebinds: false,
        args: Vec::new(),
        env: BTreeMap::new(),
        parallelism: None,
        options: BTreeMap::new(),
        generation: 1,
        start_from: Some("/first".to_owned()),
        allow_non_restored_state: false,
        timeout_ms: 1,
        definition: None,
        deployed_at: None,
    }
}

fn after(end: Option<End>) -> Declaration {
    let scaled = BTreeMap::from([("count".to_owned(), 7)]);
    Declaration { current: Some(Run { scaled, end, ..Run::new(JOB, version(1, 1), None) }), ..Default::default() }
}

#[test]
fn the_same_content_in_another_bundle_is_a_change_only_on_request() {
    let running = version(1, 1);
    assert!(running.has_same_code(&version(2, 1)));
    assert!(running.has_same_code(&Version { rebinds: true, ..version(1, 1) }));
    assert!(!running.has_same_code(&Version { rebinds: true, ..version(2, 1) }));
}

#[test]
fn only_a_higher_generation_leaves_state_behind() {
    let failed = End::Interrupted { status: JobStatus::Failed, state: Some("/newest".to_owned()) };
    let (repacked, other) = (version(2, 1), version(2, 2));
    let [older, newer] = [0, 2].map(|generation| Version { generation, ..version(1, 1) });
    for (end, to, expected) in [
        (None, &repacked, Some((Action::Keep, None))),
        (None, &older, Some((Action::Keep, None))),
        (None, &other, Some((Action::Upgrade, None))),
        (None, &newer, Some((Action::Reset, Some("/first")))),
        (Some(failed.clone()), &repacked, Some((Action::Resume, Some("/newest")))),
        (Some(failed), &older, Some((Action::Resume, Some("/newest")))),
        (Some(End::Completed), &repacked, Some((Action::Keep, None))),
        (Some(End::Completed), &other, None),
        (Some(End::Unknown), &repacked, None),
        (Some(End::Unknown), &newer, Some((Action::Reset, Some("/first")))),
    ] {
        let declaration = after(end);
        let plan = declaration.plan(Some(to)).ok();
        assert_eq!(plan.as_ref().map(|plan| (plan.action, plan.from.as_deref())), expected, "{declaration:?}");
        if let Some((_, Some(from))) = expected {
            assert_eq!(declaration.next_run(JOB, to).unwrap().from.as_deref(), Some(from));
        }
    }
}

#[test]
fn a_changed_variable_is_an_upgrade() {
    let to = Version { env: BTreeMap::from([("REGION".to_owned(), "north".to_owned())]), ..version(1, 1) };
    let plan = after(None).plan(Some(&to)).unwrap();

    assert_eq!(plan.action, Action::Upgrade);
    assert_eq!(plan.differences, [r#"env.REGION: unset -> "north""#]);
}

#[test]
fn the_autoscalers_parallelism_lasts_until_the_user_states_another() {
    let stopped = after(Some(End::Interrupted { status: JobStatus::Finished, state: None }));
    assert_eq!(stopped.next_run(JOB, &version(2, 2)).unwrap().scaled["count"], 7);
    assert!(stopped.next_run(JOB, &Version { parallelism: Some(2), ..version(1, 1) }).unwrap().scaled.is_empty());
}

/// Accepts a version and ends its change at once.
fn deploy(declaration: &mut Declaration, to: Version, error: Option<&str>) {
    let origin = Origin { created: vec![Artifact::Bundle(to.bundle.clone())], ..Origin::default() };
    let change = Change {
        id: JOB,
        spare: JOB,
        to: Some(to.clone()),
        was_running: true,
        removes: false,
        is_one_way: false,
        restarts: false,
        stage: Stage::Accepted,
    };
    declaration.begin(change, Some(origin));

    if error.is_none() {
        declaration.current = Some(Run::new(JOB, to, None));
    }
    declaration.conclude(error.map(str::to_owned), RemedyCodes::default());
}

fn numbers(declaration: &Declaration) -> Vec<u32> {
    declaration.history.entries.iter().map(|entry| entry.number).collect()
}

#[test]
fn only_a_version_that_computes_differently_gets_a_new_time() {
    let [first, now] = [Timestamp(1), Timestamp(2)];
    let mut declaration = Declaration::default();
    deploy(&mut declaration, Version { deployed_at: Some(first), ..version(1, 1) }, None);
    let time_of = |to: Version| declaration.deployment_time(&to, now).unwrap();

    assert_eq!(time_of(version(1, 1)), first);
    assert_eq!(time_of(Version { parallelism: Some(2), ..version(1, 1) }), first);
    assert_eq!(time_of(version(2, 2)), now);
    assert_eq!(time_of(Version { args: vec!["a".to_owned()], ..version(1, 1) }), now);
    assert_eq!(time_of(Version { generation: 2, ..version(1, 1) }), now);
}

#[test]
fn a_rollback_ignores_what_the_earlier_version_said_about_state() {
    let mut declaration = Declaration::default();
    deploy(&mut declaration, Version { allow_non_restored_state: true, ..version(1, 1) }, None);
    deploy(&mut declaration, version(2, 2), Some("unfit"));
    deploy(&mut declaration, Version { generation: 2, start_from: None, ..version(3, 3) }, None);

    let back_to = |number| declaration.version_for(&Goal::RollBack { number, allow_non_restored_state: false });
    let to = back_to(None).unwrap().unwrap();
    assert_eq!(to, Version { generation: 2, start_from: None, rebinds: true, ..version(1, 1) });
    assert_eq!(declaration.plan(Some(&to)).unwrap().action, Action::Upgrade);

    assert!(back_to(Some(2)).unwrap_err().contains("has not succeeded"));
    assert!(back_to(Some(4)).unwrap_err().contains("does not exist"));
}

#[test]
fn failed_versions_push_out_neither_the_current_one_nor_its_predecessor() {
    let mut declaration = Declaration::default();
    let long_error = "é".repeat(100_000);
    for number in 1..=20 {
        deploy(&mut declaration, version(number, number), (number > 3).then_some(long_error.as_str()));
    }

    assert_eq!(numbers(&declaration), [2, 3, 13, 14, 15, 16, 17, 18, 19, 20]);
    assert_eq!(declaration.history.current, Some(3));
    assert!(declaration.history.leftovers.is_empty());
    assert!(serde_json::to_vec(&declaration.history).unwrap().len() < 32 * 1024);
}

#[test]
fn large_versions_expire_early_and_leave_their_uploads_for_the_cleanup() {
    let mut declaration = Declaration::default();
    declaration.history.cleans_up = true;
    for number in 1..=4 {
        deploy(&mut declaration, Version { args: vec!["a".repeat(50_000)], ..version(number, number) }, None);
    }

    assert_eq!(numbers(&declaration), [2, 3, 4]);
    assert_eq!(declaration.history.leftovers, [Artifact::Bundle(version(1, 1).bundle)]);
    assert!(!declaration.needed_artifacts().contains(&declaration.history.leftovers[0]));
}

#[test]
fn only_a_version_that_succeeds_turns_the_cleanup_on() {
    let mut declaration = Declaration::default();
    declaration.history.request_cleanup(true);
    deploy(&mut declaration, version(1, 1), Some("unfit"));
    deploy(&mut declaration, version(2, 2), None);
    assert!(!declaration.history.cleans_up);

    declaration.history.request_cleanup(true);
    deploy(&mut declaration, version(3, 3), None);
    assert!(declaration.history.cleans_up);
}

#[test]
fn a_declaration_of_release_0_5_is_rewritten_unchanged_and_becomes_version_1() {
    let stored = serde_json::json!({
        "current": {
            "job": JOB, "from": null, "scaled": {}, "end": null,
            "version": {
                "bundle": version(1, 1).bundle, "content": null, "args": [], "parallelism": null, "options": {},
                "generation": 0, "start_from": null, "allow_non_restored_state": false, "timeout_ms": 300_000,
            },
        },
        "change": null,
        "concluded": [JOB, null],
    });
    let mut declaration: Declaration = serde_json::from_str(&stored.to_string()).unwrap();
    assert_eq!(serde_json::to_value(&declaration).unwrap(), stored);

    let running = declaration.running().unwrap().version.clone();
    declaration.history.adopt(JOB, &running, Timestamp(10));
    declaration.history.adopt(JOB, &running, Timestamp(20));
    assert_eq!(numbers(&declaration), [1]);
    assert!(!declaration.history.cleans_up);

    // Somebody upgrades the job by its id.
    declaration.history.adopt(JOB, &version(2, 2), Timestamp(30));
    assert_eq!(numbers(&declaration), [1, 2]);
    assert_eq!(declaration.history.entry(2).unwrap().started_at, Some(Timestamp(30)));
}

#[test]
fn another_name_of_the_same_state_backend_is_no_change() {
    let with =
        |key: &str, value: &str| Version { options: [(key.to_owned(), value.to_owned())].into(), ..version(1, 1) };
    let stored = with("state.backend.type", "redb");

    let unchanged = with("state.backend.type", "disk");
    assert!(stored.differences(&unchanged).is_empty() && stored.runs_like(&unchanged));

    let in_memory = with("state.backend.type", "hashmap");
    assert_eq!(stored.differences(&in_memory), ["state.backend.type: redb -> hashmap"]);
    assert!(!stored.runs_like(&in_memory) && !stored.runs_like(&version(1, 1)));
    assert!(!with("pipeline.name", "redb").runs_like(&with("pipeline.name", "disk")));
}

#[test]
fn remedies_are_optional_fields_beside_a_stored_error() {
    let failure = Failure::new(FailureKind::Trap, "").recommending(millrace_types::RemedyCode::InspectState);
    let trial = Run::new(JOB, version(1, 1), None);
    let ending = |remedies| Stage::Ending { trial: trial.clone(), why: "why".to_owned(), remedies };
    let parse = |text: String| serde_json::from_str::<Stage>(&text).unwrap();

    let of_release_0_7 = serde_json::json!({ "Ending": { "trial": trial, "why": "why" } });
    assert_eq!(parse(of_release_0_7.to_string()), ending(RemedyCodes::default()));
    assert_eq!(serde_json::to_value(ending(RemedyCodes::default())).unwrap(), of_release_0_7);

    let stage = ending(failure.remedy_codes);
    assert_eq!(parse(serde_json::to_string(&stage).unwrap()), stage);
}
