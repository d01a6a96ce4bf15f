//! Tests the output of `millrace top` on an in-memory screen.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use millrace_client::api::CheckpointCounts;
use serde_json::{Value, json};

use super::sample::Details;
use super::*;

const JOBS: [(&str, &str, &str); 3] = [
    ("aaaaaaaa000000000000000000000000", "clicks", "RUNNING"),
    ("bbbbbbbb000000000000000000000000", "orders", "RESTARTING"),
    ("cccccccc000000000000000000000000", "old", "FINISHED"),
];

fn counts(running: u32) -> Value {
    let states = [
        "canceling",
        "canceled",
        "created",
        "scheduled",
        "deploying",
        "reconciling",
        "finished",
        "initializing",
        "failed",
    ];
    let mut counts: BTreeMap<&str, u32> = states.map(|state| (state, 0)).into();
    counts.extend([("running", running), ("total", 4)]);
    json!(counts)
}

fn vertex(name: &str, records: u64, busy_ms: u64, backpressured_ms: u64) -> Value {
    json!({
        "id": format!("{name:0>32}"), "slotSharingGroupId": "", "name": name, "maxParallelism": 128, "parallelism": 2,
        "status": "RUNNING", "start-time": 1, "end-time": -1, "duration": 1, "tasks": {"RUNNING": 2},
        "metrics": {
            "read-bytes": 0, "read-bytes-complete": true, "write-bytes": records * 10, "write-bytes-complete": true,
            "read-records": 0, "read-records-complete": true, "write-records": records, "write-records-complete": true,
            "accumulated-backpressured-time": backpressured_ms, "accumulated-idle-time": 0,
            "accumulated-busy-time": busy_ms as f64
        }
    })
}

/// Returns a sample of a cluster that has run for this many seconds.
fn sample(start: Instant, seconds: u64) -> Sample {
    let overview = json!({
        "taskmanagers": 1, "slots-total": 4, "slots-available": 0, "jobs-running": 2, "jobs-finished": 1,
        "jobs-cancelled": 0, "jobs-failed": 0, "flink-version": "", "flink-commit": ""
    });
    let member = |id: u64| json!({"id": id, "rpc": "", "rest": "", "role": "voter"});
    let group = json!({"answered-by": 1, "leader": 2, "term": 1, "members": [member(1), member(2), member(3)]});
    let summary = |(jid, name, state): &(&str, &str, &str)| {
        json!({
            "jid": jid, "name": name, "jobType": "STREAMING", "schedulerType": "Default", "start-time": 1, "end-time": -1,
            "duration": 61_000, "state": state, "last-modification": 1, "tasks": counts(4), "pending-operators": 0
        })
    };
    let jobs: Vec<Value> = JOBS.iter().map(summary).collect();
    let details = json!({
        "jid": JOBS[0].0, "application-id": "", "name": "clicks", "isStoppable": false, "state": "RUNNING", "job-type": "",
        "schedulerType": "", "start-time": 1, "end-time": -1, "duration": 1, "maxParallelism": -1, "now": 1, "timestamps": {},
        "status-counts": {}, "pending-operators": 0,
        "plan": {"jid": "", "name": "", "type": "", "nodes": []},
        "vertices": [vertex("source", 1_000 * seconds, 500 * seconds, 1_500 * seconds), vertex("sink", 0, 2_000 * seconds, 0)]
    });
    let checkpoints = CheckpointCounts { completed: 7, failed: 2, ..CheckpointCounts::default() };
    let job = serde_json::from_value(details).unwrap();
    let details = Details { job, checkpoints, records_per_second: Some(123_456.0) };
    Sample {
        at: start + Duration::from_secs(seconds),
        from: "http://127.0.0.1:8081".to_owned(),
        overview: serde_json::from_value(overview).unwrap(),
        group: serde_json::from_value(group).unwrap(),
        task_managers: Vec::new(),
        jobs: serde_json::from_value(json!(jobs)).unwrap(),
        details: [(JOBS[0].0.to_owned(), details)].into(),
    }
}

fn samples() -> Samples {
    let start = Instant::now();
    let mut samples = Samples::default();
    samples.add(sample(start, 10));
    samples.add(sample(start, 12));
    samples
}

fn screen(samples: &Samples, shown: &Shown, width: u16, height: u16) -> Vec<String> {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| draw(frame, samples, shown)).unwrap();
    lines_of(terminal.backend())
}

fn key(code: KeyCode) -> Event {
    Event::Key(KeyEvent::new(code, KeyModifiers::NONE))
}

#[test]
fn the_screen_has_the_cluster_the_jobs_and_the_tasks_of_the_selected_one() {
    let lines = screen(&samples(), &Shown { keys: true, ..Shown::default() }, 120, 30);
    let text = lines.join("\n");
    let has = |words: &[&str]| lines.iter().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(has(&["Millrace 127.0.0.1:8081", "member 2 leads, of 3", "0 of 4 slots free"]), "{text}");
    assert!(has(&["2 unfinished", "1 finished"]), "{text}");
    assert!(has(&["aaaaaaaa", "clicks", "RUNNING", "4/4", "123,456", "7 (2 failed)", "1 min 1 s"]), "{text}");
    assert!(has(&["bbbbbbbb", "orders", "RESTARTING"]) && !has(&["cccccccc"]), "{text}");
    assert!(has(&["source", "2/2", "███░░░░░░░  25%", "████████░░  75%", "1,000", "9.8 KiB"]), "{text}");
    assert!(has(&["sink", "██████████ 100%", "░░░░░░░░░░   0%"]), "{text}");
    assert!(has(&["None: `millrace taskmanager` starts one"]), "{text}");
    assert!(has(&["q quits"]), "{text}");
}

#[test]
fn a_long_reason_for_waiting_is_shown_in_full() {
    let mut sample = sample(Instant::now(), 10);
    let reason = format!("{}refunds", "the watermark is stuck ".repeat(10));
    sample.details.get_mut(JOBS[0].0).unwrap().job.waiting_for = Some(reason);
    let mut samples = Samples::default();
    samples.add(sample);

    let text = screen(&samples, &Shown::default(), 80, 24).join("\n");
    assert!(text.contains("Waiting: the watermark") && text.contains("refunds"), "{text}");
}

#[test]
fn any_size_of_a_terminal_will_do() {
    for (width, height) in [(80, 24), (40, 10), (20, 3), (1, 1), (300, 100)] {
        let lines = screen(&samples(), &Shown { keys: true, ..Shown::default() }, width, height);
        assert_eq!(lines.len(), usize::from(height));
    }
    let narrow = screen(&samples(), &Shown::default(), 80, 24).join("\n");
    assert!(narrow.contains("BACKPRESSURED") && !narrow.contains("RECORDS IN/S"), "{narrow}");
}

#[test]
fn keys_select_a_job_show_the_ended_ones_and_end() {
    let samples = samples();
    let mut shown = Shown::default();
    let selected = |shown: &Shown| shown.selected.as_deref().and_then(|id| id.get(..1).map(str::to_owned));
    for (code, expected) in [(KeyCode::Down, "b"), (KeyCode::Down, "b"), (KeyCode::Char('k'), "a"), (KeyCode::Up, "a")]
    {
        assert_eq!(handle_event(&key(code), &samples, &mut shown), Next::Draw);
        assert_eq!(selected(&shown).as_deref(), Some(expected));
    }
    handle_event(&key(KeyCode::Char('a')), &samples, &mut shown);
    handle_event(&key(KeyCode::Down), &samples, &mut shown);
    handle_event(&key(KeyCode::Down), &samples, &mut shown);
    assert_eq!(selected(&shown).as_deref(), Some("c"));
    assert!(screen(&samples, &shown, 80, 24).iter().any(|line| line.contains("cccccccc")));
    assert_eq!(handle_event(&Event::Resize(10, 10), &samples, &mut shown), Next::Draw);
    let interrupt = Event::Key(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL));
    for end in [key(KeyCode::Char('q')), key(KeyCode::Esc), interrupt] {
        assert_eq!(handle_event(&end, &samples, &mut shown), Next::End);
    }
}

#[test]
fn trouble_is_told_and_what_was_seen_stays() {
    let shown = Shown { error: Some("no answer from the cluster\nIs it running?".to_owned()), ..Shown::default() };
    let lines = screen(&samples(), &shown, 120, 30);
    assert!(lines[1].starts_with("no answer from the cluster (retrying"), "{}", lines[1]);
    assert!(lines.iter().any(|line| line.contains("clicks")));
}
