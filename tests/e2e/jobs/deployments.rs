//! `/deployments`: one request deploys, and the name has a history.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use millrace_client::api::{DeploymentChange, DeploymentStatus, DeploymentVersion, DeploymentVersions, VersionOutcome};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use serde_json::{Value, json};

/// Each row shows the state, a variable and an attached file. It fails on the record that `POISON` names.
const SOURCE: &str = r#"import { application, native } from "millrace";
import { label } from "./label.js";

export const functions = application((env) => {
  env
    .read(native("stream", { name: "in" }), { uid: "in" })
    .map((record) => {
      if (record === process.env.POISON) throw new Error("a poisoned record");
      return "key";
    })
    .keyBy()
    .fold((count = 0) => count + 1, { uid: "count" })
    .map(([, count]) => `${count} ${process.env.UNIT} ${label}`)
    .write(native("stream", { name: "out" }), { uid: "out" });
});
"#;

pub(super) const QUICK_CHECKPOINTS: &str = "execution.checkpointing.interval=100 ms";

pub(super) async fn start_with_javascript(options: &[&str]) -> Result<Hosted> {
    let hosted = Hosted::start(options)?;
    let (is_installed, printed) = hosted.admin.command(&["runtimes", "install", "javascript"]).await?;
    ensure!(is_installed, "{printed}");
    Ok(hosted)
}

pub(super) fn counter(unit: &str, label: &str) -> Form {
    Form::new()
        .part("code", Part::text(SOURCE).file_name("app.js"))
        .part("file", Part::text(format!("export const label = {label:?};")).file_name("label.js"))
        .text("env", format!("UNIT={unit}"))
}

/// Returns a form with a job that needs no compiling. Each file name is another upload.
pub(super) fn pipe(file_name: &str) -> Result<Form> {
    let folder = tempfile::tempdir()?;
    let code = Part::bytes(std::fs::read(Pipe::IDLE.write(folder.path())?)?).file_name(file_name.to_owned());
    Ok(Form::new().part("code", code).text("option", QUICK_CHECKPOINTS))
}

pub(super) async fn send(user: &User, name: &str, form: Form) -> Result<Answer> {
    Answer::to(user.request(Method::POST, &format!("/deployments/{name}")).multipart(form)).await
}

pub(super) async fn deploy(user: &User, name: &str, form: Form) -> Result<DeploymentChange> {
    send(user, name, form).await?.parsed()
}

pub(super) async fn post(user: &User, path: &str) -> Result<DeploymentChange> {
    user.post(&format!("/deployments/{path}"), "").await?.parsed()
}

pub(super) async fn versions(user: &User, name: &str) -> Result<Vec<DeploymentVersion>> {
    Ok(user.get(&format!("/deployments/{name}/versions")).await?.parsed::<DeploymentVersions>()?.versions)
}

pub(super) async fn wait_for_status(user: &User, name: &str, status: &str) -> Result<()> {
    let path = format!("/deployments/{name}");
    wait::until(status, async || Ok((user.get(&path).await?.ok()?["status"] == status).then_some(()))).await
}

/// Sends a record, and checks that the output then has exactly this many rows, and what the last one says.
pub(super) async fn expect_row(user: &User, count: usize, rest: &str) -> Result<()> {
    user.append("in", "record\n").await?;
    let rows = wait::until("the next row", async || {
        Ok(user.client.read_stream("out", 0).await.ok().filter(|rows| rows.len() >= count))
    })
    .await?;

    ensure!(rows[count - 1..] == [format!("{count} {rest}")], "{rows:?}");
    Ok(())
}

#[tokio::test]
async fn a_deployment_keeps_its_state_through_upgrades_a_kill_a_rollback_and_a_pause() -> Result<()> {
    let mut hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    assert_eq!(deploy(&user, "sum", counter("kg", "a")).await?.action, "start");
    assert_eq!(deploy(&user, "sum", counter("kg", "a")).await?.action, "keep");
    expect_row(&user, 1, "kg a").await?;

    let only_variable = deploy(&user, "sum", counter("lb", "a")).await?;
    assert_eq!(only_variable.differences, [r#"env.UNIT: "kg" -> "lb""#]);
    expect_row(&user, 2, "lb a").await?;

    // Only the attached file changes, and no request reminds the next leader of that.
    assert_eq!(send(&user, "sum?wait=false", counter("lb", "b")).await?.status, 202);
    let user = hosted.kill_and_restart(&user)?;
    let newest_is_used = async || Ok(user.client.bundles().await?.files[0].jobs.first().cloned());
    let job = wait::until("the new upload runs", newest_is_used).await?;
    wait_for_status(&user, "sum", "running").await?;
    expect_row(&user, 3, "lb b").await?;

    let third = versions(&user, "sum").await?.remove(0);
    assert!(third.current && third.deployed_by.is_some() && third.deployed_at.is_some(), "{third:?}");
    assert_eq!(user.client.job(&job).await?.jar_id.as_ref(), Some(&third.jar_id));

    assert_eq!(post(&user, "sum/rollback").await?.version, Some(4));
    expect_row(&user, 4, "lb a").await?;

    user.client.delete_bundle(&third.jar_id).await?;
    assert!(versions(&user, "sum").await?[1].jar_deleted);
    user.json(Method::POST, "/deployments/sum/rollback", json!({ "version": 3 })).await?.refused(409, "was deleted")?;

    // A resumed job reads its secrets again.
    user.put("/secrets/unit", "old-secret").await?.ok()?;
    deploy(&user, "sum", counter("${secret:unit}", "a")).await?;
    user.put("/secrets/unit", "new-secret").await?.ok()?;
    assert_eq!(post(&user, "sum/pause").await?.status, DeploymentStatus::Paused);
    assert_eq!(post(&user, "sum/resume").await?.version, Some(5));
    expect_row(&user, 5, "new-secret a").await?;

    let removed: DeploymentChange = user.delete("/deployments/sum").await?.parsed()?;
    user.get("/deployments/sum").await?.refused(404, "no deployment")?;
    deploy(&user, "renamed", counter("kg", "a").text("start-from", removed.savepoint.context("no savepoint")?)).await?;
    expect_row(&user, 6, "kg a").await?;

    // A restore warns about a recreated input, but a later upgrade does not repeat the warning.
    post(&user, "renamed/pause").await?;
    user.delete("/streams/in").await?.ok()?;
    let warnings = post(&user, "renamed/resume").await?.warnings;
    assert!(warnings.iter().any(|warning| warning.contains("is not the one in the restored state")), "{warnings:?}");
    expect_row(&user, 7, "kg a").await?;
    assert_eq!(deploy(&user, "renamed", counter("kg", "b")).await?.warnings, [""; 0]);
    Ok(())
}

#[tokio::test]
async fn a_bad_version_is_an_error_and_a_good_one_repairs_a_restarting_job() -> Result<()> {
    let slow_restarts = [
        "restart-strategy.type=fixed-delay",
        "restart-strategy.fixed-delay.attempts=9",
        "restart-strategy.fixed-delay.delay=10 min",
    ];
    let hosted = start_with_javascript(&slow_restarts).await?;
    let user = hosted.tenant("acme").await?;
    deploy(&user, "sum", counter("kg", "a").text("env", "POISON=poison")).await?;
    expect_row(&user, 1, "kg a").await?;

    send(&user, "sum", Form::new().text("env", "UNIT=lb")).await?.refused(400, "no code")?;
    send(&user, "sum", counter("kg", "a").text("env", "POISON=record")).await?.refused(422, "was not changed")?;
    let too_wide = counter("kg", "a").text("parallelism", "30").text("timeout", "1 s");
    send(&user, "sum", too_wide).await?.refused(422, "the new version needs 30")?;
    expect_row(&user, 2, "kg a").await?;

    user.append("in", "poison\n").await?;
    wait_for_status(&user, "sum", "restarting").await?;
    let upload = versions(&user, "sum").await?.remove(0).jar_id;
    let repaired = deploy(&user, "sum", Form::new().text("jar-id", upload).text("env", "UNIT=lb")).await?;
    assert!(!repaired.unverified.is_empty());
    expect_row(&user, 4, "lb a").await?;

    let outcomes: Vec<_> = versions(&user, "sum").await?.iter().map(|version| version.outcome).collect();
    assert_eq!(outcomes[..3], [VersionOutcome::Succeeded, VersionOutcome::Rejected, VersionOutcome::Rejected]);

    // The repair has ended the old job, which is no failure.
    let failures = user.get("/deployments/sum/logs").await?.ok()?["failures"].to_string();
    assert!(failures.contains("poisoned") && !failures.contains("on request"), "{failures}");
    let alerts = user.get("/alerts").await?.ok()?.to_string();
    assert!(!alerts.contains("job.failed"), "{alerts}");
    Ok(())
}

#[tokio::test]
async fn cleanup_deletes_only_what_expired_versions_created_and_nothing_needs() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    let deploy_number = async |number: u32| {
        let form = pipe(&format!("v{number}.mrb"))?.text("parallelism", (1 + number % 2).to_string());
        deploy(&user, "tidy", form.text("cleanup", "true")).await
    };

    // The first upload is the user's own, and another name comes to need the second one and a savepoint.
    Answer::to(user.request(Method::POST, "/jars/upload").multipart(pipe("v1.mrb")?)).await?.ok()?;
    deploy_number(1).await?;
    deploy_number(2).await?;
    let needed = user.savepoints().await?.remove(0).id;
    deploy(&user, "other", pipe("v2.mrb")?.text("start-from", needed.clone())).await?;
    post(&user, "other/pause").await?;
    for number in 3..=13 {
        deploy_number(number).await?;
    }

    assert_eq!(versions(&user, "tidy").await?.len(), 10);
    let uploads: BTreeSet<_> = user.client.bundles().await?.files.into_iter().map(|file| file.name).collect();
    assert!(uploads.len() == 12 && !uploads.contains("v3.mrb"), "{uploads:?}");

    // Twelve changes and a pause took savepoints. Those of versions 2 and 3 are gone.
    let savepoints = user.savepoints().await?;
    assert!(savepoints.len() == 11 && savepoints.iter().any(|savepoint| savepoint.id == needed), "{savepoints:?}");
    Ok(())
}

#[tokio::test]
async fn a_paused_job_stays_paused_after_a_suspension_and_a_full_tenant_can_still_stop_jobs() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    for name in ["paused", "active", "applied?owner=team"] {
        deploy(&user, name, pipe("pipe.mrb")?).await?;
    }
    post(&user, "paused/pause").await?;
    let only_state = user.savepoints().await?.remove(0).id;
    user.delete(&format!("/savepoints/{only_state}")).await?.refused(409, "only state")?;
    assert_eq!(user.client.declared_jobs("team").await?.jobs.len(), 1);

    hosted.admin.json(Method::PATCH, "/tenants/acme", json!({ "suspended": true })).await?.ok()?;
    wait_for_status(&hosted.admin, "active?tenant=acme", "stopped").await?;
    wait_for_status(&hosted.admin, "applied?owner=team&tenant=acme", "stopped").await?;
    let resume = json!({ "suspended": false, "resume-jobs": true });
    hosted.admin.json(Method::PATCH, "/tenants/acme", resume).await?.ok()?;
    wait_for_status(&user, "active", "running").await?;
    wait_for_status(&user, "applied?owner=team", "running").await?;
    assert_eq!(user.get("/deployments/paused").await?.ok()?["status"], "paused");

    hosted.limit("acme", json!({ "file-bytes": 1, "savepoint-bytes": 1 })).await?;
    post(&user, "applied/pause?owner=team").await?;
    for name in ["paused", "active", "applied?owner=team"] {
        user.delete(&format!("/deployments/{name}")).await?.ok()?;
    }
    assert_eq!(user.get("/deployments").await?.ok()?["deployments"], json!([]));
    Ok(())
}

#[tokio::test]
async fn a_name_that_waits_for_slots_says_so_and_can_be_removed() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.limited("acme", json!({ "jobs": 2, "slots": 1 })).await?;
    deploy(&user, "first", pipe("pipe.mrb")?).await?;
    deploy(&user, "second?wait=false", pipe("pipe.mrb")?).await?;
    wait::until("the reason", async || {
        let second = user.get("/deployments/second").await?.ok()?;
        Ok(second["failure"].to_string().contains("quota").then_some(()))
    })
    .await?;

    send(&user, "third", pipe("pipe.mrb")?).await?.refused(429, "stop another job")?;
    user.delete("/deployments/second").await?.ok()?;
    assert_eq!(user.unfinished().await?.len(), 1);
    Ok(())
}

/// Requests an upgrade by the job's id, and returns the path of its result.
async fn upgrade(user: &User, job: &str, upload: &str, variable: &str) -> Result<String> {
    let path = format!("/jobs/{job}/upgrade");
    let accepted = user.json(Method::POST, &path, json!({ "jarId": upload, "env": { "A": variable } })).await?.ok()?;
    Ok(format!("{path}/{}", accepted["request-id"].as_str().context("no request-id")?))
}

async fn result_of(user: &User, path: &str) -> Result<Value> {
    wait::until("the upgrade's result", async || {
        let status = user.get(path).await?.ok()?;
        Ok((status["status"]["id"] == "COMPLETED").then(|| status["operation"].clone()))
    })
    .await
}

#[tokio::test]
async fn the_next_leader_completes_an_upgrade_at_a_barrier_and_knows_earlier_results() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    let job = deploy(&user, "pipe", pipe("pipe.mrb")?).await?.job_id.context("no job")?;
    let upload = versions(&user, "pipe").await?.remove(0).jar_id;

    let finished = upgrade(&user, &job, &upload, "first").await?;
    let result = result_of(&user, &finished).await?;
    let interrupted = upgrade(&user, &job, &upload, "second").await?;
    let user = hosted.kill_and_restart(&user)?;

    assert_eq!(result_of(&user, &finished).await?, result);
    assert_eq!(result_of(&user, &interrupted).await?["mode"], "barrier");
    assert_eq!(versions(&user, "pipe").await?[0].env["A"], "second");
    Ok(())
}
