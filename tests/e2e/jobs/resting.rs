//! Idle tasks close their Wasm instances, and named jobs have slots of their own.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use millrace_client::api::DeploymentStatus;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::cluster::Cluster;
use millrace_tests::hosted::Hosted;
use millrace_tests::processes::Processes;
use millrace_tests::user::User;
use millrace_tests::{side_by_side, wait};
use reqwest::multipart::{Form, Part};
use serde_json::json;

use super::deployments::{QUICK_CHECKPOINTS, counter, deploy, expect_row, pipe, post, start_with_javascript};
use crate::scale::customers::copying_program;

const REST_SOON: &str = "taskmanager.sandbox.rest-after=50 ms";

/// The timer's row says how many calls the instance has had, which shows whether it is a new one.
const REMINDER: &str = r#"import { application, streams } from "millrace";

let calls = 0;

function remember(record, context) {
  calls += 1;
  context.state = record;
  context.setTimerAfter("3 s");
}

function onTimer(context) {
  context.emit(`${context.state} after ${calls} calls`);
}

export const functions = application((env) => {
  env
    .read(streams.text("in"), { uid: "in" })
    .keyBy(() => "key")
    .process(remember, { onTimer, uid: "reminder" })
    .write(streams.text("out"), { uid: "out" });
});
"#;

/// A window keeps its first records unfolded, and a savepoint or an upgrade has to fold them.
const WINDOW: &str = r#"import { application, streams, windows } from "millrace";

export const functions = application((env) => {
  env
    .read(streams.json("in"), { uid: "in" })
    .timestamps((at) => at)
    .keyBy(() => "key")
    .window(windows.tumbling(1000))
    .fold((count = 0) => count + 1, { uid: "count" })
    .map(([, count]) => `${count} ${process.env.UNIT}`)
    .write(streams.text("out"), { uid: "out" });
});
"#;

/// Keeps a megabyte of state for each key.
const HOARD: &str = r#"import { application, streams } from "millrace";

function keep(key, context) {
  context.state = "x".repeat(1_000_000);
  context.emit(key);
}

export const functions = application((env) => {
  env
    .read(streams.text("keys"), { uid: "keys" })
    .keyBy((key) => key)
    .process(keep, { uid: "hoard" })
    .write(streams.text("out"), { uid: "out" });
});
"#;

fn source(text: &'static str) -> Form {
    Form::new().part("code", Part::text(text).file_name("app.js")).text("option", QUICK_CHECKPOINTS)
}

async fn is_resting(user: &User, name: &str) -> Result<bool> {
    Ok(user.get(&format!("/deployments/{name}")).await?.ok()?["resting"] == true)
}

async fn wait_for_rest(user: &User, name: &str) -> Result<()> {
    wait::until("the job to rest", async || Ok(is_resting(user, name).await.unwrap_or(false).then_some(()))).await
}

async fn wait_for_rows(user: &User, count: usize) -> Result<Vec<String>> {
    let rows = async || Ok(user.client.read_stream("out", 0).await.ok().filter(|rows| rows.len() >= count));
    wait::until("the output", rows).await
}

async fn check_no_failure(user: &User, name: &str) -> Result<()> {
    let logs = user.get(&format!("/deployments/{name}/logs")).await?.ok()?;
    ensure!(logs["failures"] == json!([]), "{logs}");
    Ok(())
}

#[tokio::test]
async fn idle_tasks_rest_and_wake_with_their_state() -> Result<()> {
    let mut hosted = start_with_javascript(&[REST_SOON]).await?;
    side_by_side!(
        &hosted,
        a_timer_fires_on_a_resting_task,
        an_open_window_survives_an_upgrade_and_a_savepoint,
        a_program_rests_unless_it_is_resident,
    )?;

    let user = hosted.tenant("counting").await?;
    deploy(&user, "sum", counter("kg", "a")).await?;
    expect_row(&user, 1, "kg a").await?;

    wait_for_rest(&user, "sum").await?;
    let has_no_memory = async || Ok((user.used("instances").await? == 0).then_some(()));
    wait::until("the quota to count no instance", has_no_memory).await?;
    expect_row(&user, 2, "kg a").await?;

    wait_for_rest(&user, "sum").await?;
    let user = hosted.kill_and_restart(&user)?;
    wait_for_rest(&user, "sum").await?;
    expect_row(&user, 3, "kg a").await
}

async fn a_timer_fires_on_a_resting_task(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("reminded").await?;
    deploy(&user, "reminder", source(REMINDER)).await?;
    user.append("in", "tea").await?;
    ensure!(wait_for_rows(&user, 1).await? == ["tea after 0 calls"]);

    let has_said_so = async || {
        let logs = user.get("/deployments/reminder/logs").await?.ok()?;
        Ok(logs["log"].as_str().is_some_and(|log| log.contains("so it rests")).then_some(()))
    };
    wait::until("the log line", has_said_so).await
}

async fn an_open_window_survives_an_upgrade_and_a_savepoint(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("windows").await?;
    deploy(&user, "count", source(WINDOW).text("env", "UNIT=kg")).await?;
    user.append("in", "1\n1001\n1002").await?;
    wait_for_rows(&user, 1).await?;

    wait_for_rest(&user, "count").await?;
    deploy(&user, "count", source(WINDOW).text("env", "UNIT=lb")).await?;
    user.append("in", "1003").await?;

    wait_for_rest(&user, "count").await?;
    ensure!(post(&user, "count/pause").await?.status == DeploymentStatus::Paused);
    post(&user, "count/resume").await?;
    user.append("in", "2001").await?;

    let rows = wait_for_rows(&user, 2).await?;
    ensure!(rows == ["1 kg", "3 lb"], "{rows:?}");
    check_no_failure(&user, "count").await
}

async fn a_program_rests_unless_it_is_resident(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("programs").await?;
    for (name, flag) in [("resident", "--resident"), ("plain", "")] {
        let args = format!("--from stream:in --to stream:out {flag}");
        deploy(&user, name, Form::new().part("code", copying_program()?).text("args", args)).await?;
    }

    for round in 1..=2 {
        user.append("in", "row").await?;
        ensure!(wait_for_rows(&user, 2 * round).await?.len() == 2 * round);
        wait_for_rest(&user, "plain").await?;
    }
    ensure!(!is_resting(&user, "resident").await?);
    Ok(())
}

#[tokio::test]
async fn idle_tasks_make_room_within_their_tenants_quotas() -> Result<()> {
    let hosted = start_with_javascript(&["taskmanager.sandbox.rest-after=1 h"]).await?;
    side_by_side!(&hosted, jobs_take_turns_and_can_be_upgraded, state_leaves_less_room_for_instances)
}

async fn jobs_take_turns_and_can_be_upgraded(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("small", json!({ "instances": 4 })).await?;
    let names = ["a", "b", "c"];
    for (round, unit) in ["kg", "lb"].into_iter().enumerate() {
        for name in names {
            deploy(&user, name, counter(unit, "a").text("option", QUICK_CHECKPOINTS)).await?;
        }

        user.append("in", "record").await?;
        let rows = wait_for_rows(&user, (round + 1) * names.len()).await?;
        ensure!(rows[round * names.len()..] == vec![format!("{} {unit} a", round + 1); names.len()], "{rows:?}");
    }
    try_join_all(names.map(|name| check_no_failure(&user, name))).await.map(drop)
}

async fn state_leaves_less_room_for_instances(hosted: &Hosted) -> Result<()> {
    const KEYS: usize = 30;
    let user = hosted.limited("hoarding", json!({ "memory": 80_000_000 })).await?;
    deploy(&user, "hoard", source(HOARD)).await?;
    for key in 0..KEYS {
        user.append("keys", key.to_string()).await?;
        wait_for_rows(&user, key + 1).await?;
    }

    // Each job takes about 20 MB, so all of them would fit without the state.
    let names = ["a", "b", "c"];
    for name in names {
        deploy(&user, name, counter("kg", "a").text("option", QUICK_CHECKPOINTS)).await?;
    }
    user.append("in", "record").await?;
    wait_for_rows(&user, KEYS + names.len()).await?;
    try_join_all(names.map(|name| check_no_failure(&user, name))).await.map(drop)
}

#[tokio::test]
async fn by_default_tasks_rest_only_when_instances_run_short() -> Result<()> {
    const JOBS: usize = 10;
    let mut hosted = start_with_javascript(&["taskmanager.sandbox.max-instances=12"]).await?;
    let user = hosted.tenant("acme").await?;
    let names: Vec<String> = (0..JOBS).map(|number| format!("job-{number}")).collect();

    // Each job has two instances.
    for (number, name) in names.iter().enumerate() {
        deploy(&user, name, counter("kg", "a").text("option", QUICK_CHECKPOINTS)).await?;
        ensure!(number > 2 || !is_resting(&user, &names[0]).await?);
    }
    wait_for_rest(&user, &names[0]).await?;
    user.append("in", "record").await?;
    ensure!(wait_for_rows(&user, JOBS).await? == ["1 kg a"; JOBS]);

    let user = hosted.kill_and_restart(&user)?;
    user.append("in", "record").await?;
    ensure!(wait_for_rows(&user, 2 * JOBS).await?[JOBS..] == ["2 kg a"; JOBS]);
    try_join_all(names.iter().map(|name| check_no_failure(&user, name))).await.map(drop)
}

#[tokio::test]
async fn a_new_leader_adopts_resting_tasks_in_the_slots_for_named_jobs() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let arguments = ["-D", REST_SOON, "-D", "taskmanager.named-job-slots=100"];
    let mut cluster = Processes::start_group_with(Access::hosted(), folder.path(), 3, 1, 1, &arguments).await?;
    let follower = (cluster.leader().await? + 1) % 3;
    let user = User::new(&cluster.job_managers[follower].rest, ADMIN)?;
    let (is_installed, printed) = user.command(&["runtimes", "install", "javascript"]).await?;
    ensure!(is_installed, "{printed}");

    deploy(&user, "first", pipe("first.zip")?).await?;
    deploy(&user, "sum", counter("kg", "a")).await?;
    expect_row(&user, 1, "kg a").await?;
    wait_for_rest(&user, "sum").await?;

    cluster.restart_job_manager().await?;
    wait_for_rest(&user, "sum").await?;
    expect_row(&user, 2, "kg a").await?;
    ensure!(user.client.overview().await?.slots_available == 1);
    Ok(())
}

#[tokio::test]
async fn a_standalone_cluster_runs_more_deployments_than_it_has_cores() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let user = User::new(&cluster.address(), ADMIN)?;
    let slots = user.client.overview().await?.slots_total;

    for name in ["first", "second"] {
        let wide = pipe("idle.zip")?.text("parallelism", (slots + 1).to_string());
        ensure!(deploy(&user, name, wide).await?.status == DeploymentStatus::Running);
    }
    ensure!(user.client.overview().await?.slots_available == slots);
    Ok(())
}
