//! What is skipped and what is not, the limits, the roles, and bundles that were built before any of this existed.

use std::fmt::Write as _;

use anyhow::{Context, Result};
use millrace_client::StateOf;
use millrace_tests::answer::Answer;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::hosted::Hosted;
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::process::run_to_end;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, repository, rows, side_by_side, wait};
use reqwest::Method;
use serde_json::{Value, json};

use super::connectors::{a_row_that_a_sink_refuses_is_skipped, broken_lines_of_a_file_are_skipped_once_each};
use super::{CHECKPOINTS, SKIP, cluster, exported, failed, output_with, start};

const NO_RESTARTS: (&str, &str) = ("restart-strategy.type", "none");

/// Runs `poison` on these lines, for a new tenant.
async fn run(hosted: &Hosted, tenant: &str, options: &[(&str, &str)], lines: &str) -> Result<(User, String)> {
    let user = hosted.tenant(tenant).await?;
    user.append("in", lines.to_owned()).await?;
    let job = start(&user, &repository::bundle("poison")?, options).await?;
    Ok((user, job))
}

#[tokio::test]
async fn a_job_skips_only_what_it_may() -> Result<()> {
    let hosted = cluster()?;
    side_by_side!(
        &hosted,
        a_broken_release_fails_its_job,
        timers_window_functions_and_outages_stay_failures,
        a_second_failure_shows_the_record_and_an_upgrade_gets_past_it,
        a_job_without_checkpoints_repeats_no_output,
        only_developers_of_the_tenant_see_state,
        wrong_options_are_refused,
        a_key_selector_fails_only_its_own_branch,
        broken_lines_of_a_file_are_skipped_once_each,
        a_row_that_a_sink_refuses_is_skipped,
    )
}

async fn a_broken_release_fails_its_job(hosted: &Hosted) -> Result<()> {
    for (limit, value, skipped) in [("max-count", "3", 3), ("max-percent", "1", 10)] {
        let option = format!("execution.failed-records.{limit}");
        let options = [SKIP, CHECKPOINTS, (&option, value)];
        let (user, job) = run(hosted, limit, &options, &"1,ada,1,9,parse!error\n".repeat(50)).await?;
        let failure = user.wait_failed(&job).await?;
        assert!(["MR-FAILED-RECORDS", &option, "a bad record"].iter().all(|it| failure.contains(it)), "{failure}");
        assert_eq!(failed(&user, &job).await?.iter().filter(|record| record.skipped).count(), skipped);
    }
    Ok(())
}

async fn timers_window_functions_and_outages_stay_failures(hosted: &Hosted) -> Result<()> {
    let options = [SKIP, CHECKPOINTS, NO_RESTARTS];
    let (user, timer) = run(hosted, "timer", &options, "1,timer!error,1,2,\n9,ada,1,99,\n").await?;
    let (other, window) = run(hosted, "window", &options, "1,pairs,1,9,pair!error\n2,pairs,1,9,\n").await?;
    // The tenant has no grant, so the request is never sent.
    let args = vec!["needs-a-service", "http://127.0.0.1:1/"];
    let outage =
        user.run(&repository::bundle("faulty")?, Run { args, options: options.into(), ..Run::default() }).await?;
    for (user, job, words) in
        [(&user, timer, "a bad record"), (&other, window, "a bad record"), (&user, outage, "HttpRequestDenied")]
    {
        let failure = user.wait_failed(&job).await?;
        assert!(failure.contains(words), "{failure}");
        assert!(failed(user, &job).await?.iter().all(|record| !record.skipped));
    }
    Ok(())
}

async fn a_second_failure_shows_the_record_and_an_upgrade_gets_past_it(hosted: &Hosted) -> Result<()> {
    let (user, job) = run(hosted, "fails", &[CHECKPOINTS], "1,ada,5,99,").await?;
    output_with(&user, &job, "1,ada,5,99,").await?;
    user.append("in", "2,ada,6,99,\n3,ada,7,99,parse!trap\n4,ada,8,99,").await?;
    let shown = async || Ok(Some(user.failure(&job).await?).filter(|failure| failure.contains("The record")));
    let failure = wait::until("the record in the error", shown).await?;
    assert!(failure.contains("The record: 3,ada,7,99,parse!trap") && failure.contains("record 2 "), "{failure}");
    let listed = failed(&user, &job).await?;
    assert!(matches!(&listed[..], [record] if !record.skipped && !record.stack.is_empty()), "{listed:?}");

    let (bundle, address) = (repository::bundle("poison")?, user.address());
    let mut upgrade = tokio::process::Command::new(repository::millrace()?);
    upgrade.args(["upgrade", &job]).arg(bundle).args(["--from-checkpoint", "-D", "execution.failed-records=skip"]);
    let upgraded = upgrade.envs([("MILLRACE_JOBMANAGER", &address), ("MILLRACE_TOKEN", &user.token)]).output().await?;
    assert!(upgraded.status.success(), "{upgraded:?}");
    let jobs = user.get("/jobs").await?.ok()?;
    let next = jobs["jobs"].as_array().into_iter().flatten().filter_map(|it| it["id"].as_str()).find(|id| *id != job);
    let next = next.context("no new job")?;
    assert_eq!(output_with(&user, next, "4,ada,8,99,").await?, ["1,ada,5,99,", "2,ada,6,99,", "4,ada,8,99,"]);
    let state = user.get(&format!("/jobs/{next}/state?operator=total&key=ada")).await?.ok()?;
    assert_eq!(state["states"], json!({"total": 19}));
    assert_eq!(state["timers"], json!([{"clock": "event-time", "timestamp": 99}]));
    user.cancel(next).await
}

async fn a_key_selector_fails_only_its_own_branch(hosted: &Hosted) -> Result<()> {
    let (user, job) = run(hosted, "selector", &[SKIP], "1,ada,5,99,key!trap\n2,ada,6,99,\n2000,bob,1,9,").await?;
    let output = output_with(&user, &job, "window,ada,0,6").await?;
    assert!(output_with(&user, &job, "1,ada,5,99,key!trap").await.is_ok(), "{output:?}");
    assert_eq!(failed(&user, &job).await?.len(), 1);
    user.cancel(&job).await
}

async fn a_job_without_checkpoints_repeats_no_output(hosted: &Hosted) -> Result<()> {
    let (user, job) = run(hosted, "plain", &[SKIP], "1,ada,5,99,").await?;
    output_with(&user, &job, "1,ada,5,99,").await?;
    user.append("in", "2,ada,6,99,total!trap\n3,ada,7,99,").await?;
    assert_eq!(output_with(&user, &job, "3,ada,7,99,").await?, ["1,ada,5,99,", "3,ada,7,99,"]);
    user.cancel(&job).await
}

async fn only_developers_of_the_tenant_see_state(hosted: &Hosted) -> Result<()> {
    let (user, job) = run(hosted, "roles", &[SKIP, CHECKPOINTS], "1,ada,5,99,total!error\n2,bob,6,99,").await?;
    output_with(&user, &job, "2,bob,6,99,").await?;
    let savepoint = user.stop(&job).await?;
    let id = savepoint.rsplit('/').next().context("no id")?;
    let request = hosted.admin.request(Method::POST, "/tokens").header("Millrace-Tenant", "roles");
    let token = Answer::to(request.json(&json!({"role": "viewer"}))).await?.ok()?;
    let viewer = hosted.user(token["token"].as_str().context("no token")?)?;
    let stranger = hosted.tenant("stranger").await?;
    let paths = [
        (format!("/jobs/{job}/failed-records"), 200),
        (format!("/jobs/{job}/capture"), 403),
        (format!("/savepoints/{id}/state"), 403),
        (format!("/savepoints/{id}/state/export?operator=total"), 403),
    ];
    for (path, for_viewer) in paths {
        let statuses =
            [user.get(&path).await?.status, viewer.get(&path).await?.status, stranger.get(&path).await?.status];
        assert_eq!(statuses, [200, for_viewer, 404], "{path}");
    }
    let lines = exported(&user, &StateOf::Savepoint(savepoint.clone()), "total").await?;
    assert_eq!(lines[0], json!({"key": "bob", "state": "total", "value": 6}));
    let largest = user.get(&format!("/savepoints/{id}/state?operator=total")).await?.ok()?;
    assert_eq!((&largest["keyCount"], &largest["keys"][0]["key"]), (&json!(1), &json!("bob")));
    user.get(&format!("/savepoints/{id}/state?operator=totl")).await?.refused(404, "total")
}

async fn wrong_options_are_refused(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("options").await?;
    let cases = [
        ("", "drop", "fail or skip"),
        (".max-percent", "101", "1 to 100"),
        (".stream", "in", "its own failed records"),
        (".topic", "failed", "execution.failed-records.brokers"),
    ];
    for (suffix, value, words) in cases {
        let options = [SKIP, (&format!("execution.failed-records{suffix}"), value)];
        let refusal = start(&user, &repository::bundle("poison")?, &options).await.err().context(words)?;
        assert!(refusal.to_string().contains(words), "{refusal}");
    }
    Ok(())
}

#[tokio::test]
async fn the_first_release_of_flights_sends_bad_delays_to_a_topic() -> Result<()> {
    let (folder, broker) = (tempfile::tempdir()?, KafkaBroker::shared().await?);
    let path = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
    let (mut dirty, mut clean, mut delays) = (String::new(), String::new(), Vec::new());
    for (at, line) in std::fs::read_to_string(repository::data("flights.csv")?)?.lines().take(30_000).enumerate() {
        let mut fields: Vec<_> = line.split(',').map(str::to_owned).collect();
        if at % 7_001 == 5 {
            fields[5] = format!("late {at:05}");
            delays.push((fields[5].clone(), dirty.len()));
        } else {
            writeln!(clean, "{line}")?;
        }
        writeln!(dirty, "{}", fields.join(","))?;
    }
    let (input, output, topic, address) = (path("dirty.csv"), path("out"), broker.topic("failed"), broker.address());
    std::fs::write(&input, dirty)?;
    std::fs::write(path("clean.csv"), clean)?;
    broker.python(&format!("create({topic:?})"))?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let to_kafka = [("execution.failed-records.topic", &*topic), ("execution.failed-records.brokers", &address)];
    let (args, options) = (vec!["--input", &input, "--output", &output], [[SKIP, CHECKPOINTS], to_kafka].concat());
    let bundle = repository::root().join("tests/released/23854bc/flights.mrb");
    let job = cluster.run(&bundle, Run { args, options, parallelism: 2, ..Run::default() }).await?;
    cluster.wait_finished(&job).await?;
    let oracle = repository::root().join("tests/oracles/expected/flights.py");
    assert_eq!(rows::sorted_rows(output.as_ref())?, rows::sorted_output(&oracle, &[path("clean.csv").as_ref()])?);
    let letters = broker.committed(&topic)?;
    let (_, listed) = run_to_end(&["failed", &job, "--jobmanager", &cluster.address()])?;
    assert_eq!(letters.len(), delays.len());
    for (delay, byte) in delays {
        let letter: Value = serde_json::from_str(letters.iter().find(|it| it.contains(&delay)).context("no letter")?)?;
        assert!(letter["origin"].to_string().contains(&format!("byte {byte}")), "{byte}: {letter}");
        assert!(listed.contains(&delay), "{listed}");
    }
    Ok(())
}

#[tokio::test]
async fn the_state_of_a_savepoint_is_read_without_a_cluster() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "3"])?;
    let output = folder.path().join("out");
    let args = vec!["--output", output.to_str().context("a path")?, "--release", "2"];
    let bundle = repository::root().join("tests/released/23854bc/tally.mrb");
    let job = cluster.run(&bundle, Run { args, options: vec![CHECKPOINTS], parallelism: 3, ..Run::default() }).await?;
    let sevens = || {
        Ok::<_, anyhow::Error>(
            rows::sorted_rows(&output)?
                .iter()
                .filter(|row| row.split(',').next().is_some_and(|it| it.ends_with('7')))
                .count(),
        )
    };
    wait::until("some rows", async || Ok(sevens().ok().filter(|count| *count > 0))).await?;
    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("saved")).await?;
    cluster.wait_finished(&job).await?;
    cluster.kill()?;
    let (_, shown) = run_to_end(&["state", &savepoint, "--operator", "count", "--key", "7"])?;
    let shown: Value = serde_json::from_str(&shown).context(shown)?;
    assert_eq!(shown["states"], json!({"class": {"count": sevens()?, "last": 2}}));
    let (has_passed, refusal) = run_to_end(&["state", &savepoint, "--operator", "count", "--key", "seven"])?;
    assert!(!has_passed && refusal.contains("does not fit the type"), "{refusal}");
    Ok(())
}
