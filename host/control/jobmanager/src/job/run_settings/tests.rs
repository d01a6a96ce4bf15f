//! Tests which options a run accepts, and which options of the cluster they override.
#![allow(clippy::unwrap_used, reason = "tests")]
use super::*;
use millrace_job_core::RestartStrategy;

#[test]
fn unknown_and_ill_typed_options_are_named() {
    let parse = |key: &str, value: &str| RunSettings::parse(&BTreeMap::from([(key.to_owned(), value.to_owned())]));
    for (key, value) in [
        ("pipeline.nmae", "x"),
        (PARALLELISM, "two"),
        (PARALLELISM_OVERRIDES, "two:2"),
        (PARALLELISM_OVERRIDES, "0000000000000000000000000000000a:0"),
        (BUFFER_TIMEOUT, "soon"),
        (WATERMARK_INTERVAL, "often"),
        (DISCARD_SEED, ""),
        ("restart-strategy.type", "sometimes"),
        ("restart-strategy.typ", "none"),
        ("execution.checkpointing.interval", "often"),
        (INLINE_MAX, "2 mb"),
        (STATE_BACKEND, "leveldb"),
        (RECOVERY_CLAIM, "LEGACY"),
        (RECOVERY_SKIP, "perhaps"),
        ("jobmanager.scheduler", "eager"),
        ("jobmanager.adaptive-scheduler.submission.resource-wait-timeout", "soon"),
    ] {
        let error = parse(key, value).map_err(|error| error.to_string());
        assert!(error.as_ref().is_err_and(|text| text.contains(key)), "{error:?}");
    }
    assert_eq!(parse(PARALLELISM, "3").ok().and_then(|settings| settings.parallelism()), Some(3));
}

#[test]
fn a_run_states_its_checkpoints_over_the_clusters() {
    let mut cluster = JobManagerOptions::default();
    cluster.checkpoints.interval_ms = Some(60_000);
    let options = [
        ("execution.checkpointing.timeout", "7 s"),
        (INLINE_MAX, "1 kb"),
        (STATE_BACKEND, "disk"),
        (RECOVERY_PATH, "/s"),
        (RECOVERY_CLAIM, "claim"),
    ];
    let options = options.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let settings = RunSettings::parse(&options.into()).unwrap();
    let checkpoints = settings.checkpoint_options(&cluster).unwrap();
    assert_eq!((checkpoints.interval_ms, checkpoints.timeout_ms), (Some(60_000), 7_000));
    let tasks = settings.task_settings(&cluster, &checkpoints, &StorageLocation::Local("/c/j".into()));
    assert_eq!(tasks.state_backend, StateBackendKind::Disk);
    let expected = CheckpointSettings {
        folder: "/c/j".to_owned(),
        inline_bytes_max: 1024,
        periodic: true,
        ..CheckpointSettings::default()
    };
    assert_eq!(tasks.checkpoints, expected);
    assert_eq!((settings.recovery().path.as_deref(), settings.recovery().claim), (Some("/s"), ClaimMode::Claim));
    let restarts = settings.job_options(&cluster).unwrap().restart_strategy;
    assert!(matches!(restarts, RestartStrategy::ExponentialDelay(_)), "{restarts}");
}

#[test]
fn state_is_copied_where_copies_are_read_unless_it_says_otherwise() {
    let copies = |cluster: (Option<bool>, bool), run: &[(&str, &str)]| {
        let cluster = JobManagerOptions { local_backup: cluster.0, from_local: cluster.1, ..Default::default() };
        let options = run.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let settings = RunSettings::parse(&options).unwrap();
        let tasks = settings.task_settings(&cluster, &cluster.checkpoints, &StorageLocation::Local("/c/j".into()));
        (tasks.checkpoints.local_backup, tasks.checkpoints.from_local)
    };
    assert_eq!(copies((None, false), &[]), (false, false));
    assert_eq!(copies((None, true), &[]), (true, true));
    assert_eq!(copies((None, false), &[(FROM_LOCAL, "true")]), (true, true));
    assert_eq!(copies((None, true), &[(FROM_LOCAL, "false")]), (false, false));
    assert_eq!(copies((Some(false), false), &[(FROM_LOCAL, "true")]), (false, true));
    assert_eq!(copies((Some(false), false), &[(LOCAL_BACKUP, "true")]), (true, false));
}

#[test]
fn a_run_states_its_scheduler_over_the_clusters() {
    let mut cluster = JobManagerOptions::default();
    let kind = "jobmanager.scheduler";
    let wait = "jobmanager.adaptive-scheduler.submission.resource-wait-timeout";
    cluster.scheduler.set(wait, "7 s").unwrap();
    let adaptive = |options: &[(&str, &str)]| {
        let options = options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        RunSettings::parse(&options).unwrap().job_options(&cluster).unwrap().adaptive
    };
    assert_eq!(adaptive(&[]), None);
    assert_eq!(adaptive(&[(kind, "adaptive")]).and_then(|options| options.wait_timeout_ms), Some(7_000));
    assert_eq!(adaptive(&[(kind, "adaptive"), (wait, "-1 s")]).map(|options| options.wait_timeout_ms), Some(None));
}

#[test]
fn a_run_states_its_restart_strategy_over_the_clusters() {
    let strategy = |options: &[(&str, &str)]| {
        let mut cluster = JobManagerOptions::default();
        cluster.restart.set("restart-strategy.type", "fixed-delay").map_err(|error| error.to_string())?;
        cluster.restart.set("restart-strategy.fixed-delay.delay", "7 s").map_err(|error| error.to_string())?;
        let options = options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let settings = RunSettings::parse(&options).map_err(|error| error.to_string())?;
        settings.job_options(&cluster).map(|job| job.restart_strategy).map_err(|error| error.to_string())
    };
    let fixed = |attempts| Ok(RestartStrategy::FixedDelay { attempts, delay_ms: 7_000 });
    assert_eq!(strategy(&[]), fixed(1));
    assert_eq!(strategy(&[("restart-strategy.fixed-delay.attempts", "5")]), fixed(5));
    assert_eq!(strategy(&[("restart-strategy.type", "off")]), Ok(RestartStrategy::None));
    let contradiction = [
        ("restart-strategy.type", "exponential-delay"),
        ("restart-strategy.exponential-delay.initial-backoff", "5 min"),
    ];
    assert!(strategy(&contradiction).is_err_and(|error| error.contains("max-backoff")));
}

#[test]
fn a_watermark_is_a_date_a_time_or_milliseconds() {
    for text in ["1970-01-02", "1970-01-02 00:00:00", "1970-01-02T01:00:00.000+01:00", "86400000"] {
        assert_eq!(event_time(text), Ok(86_400_000), "{text}");
    }
    assert!(event_time("yesterday").is_err());
}
