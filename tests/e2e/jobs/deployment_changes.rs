//! A change of a deployment causes no outage.

use anyhow::Result;
use millrace_client::api::{DeploymentStatus, DeploymentVersion, VersionOutcome};
use millrace_tests::hosted::Hosted;
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::multipart::{Form, Part};
use serde_json::json;

use super::deployments::{
    counter, deploy, expect_row, pipe, post, send, start_with_javascript, versions, wait_for_status,
};

async fn wait_for_reason(user: &User, name: &str, words: &str) -> Result<()> {
    let path = format!("/deployments/{name}");
    wait::until(words, async || Ok(user.get(&path).await?.ok()?["failure"].to_string().contains(words).then_some(())))
        .await
}

#[tokio::test]
async fn a_job_that_restarts_for_a_change_keeps_its_slot_from_one_that_waits() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.limited("acme", json!({ "slots": 1 })).await?;
    deploy(&user, "running", pipe("pipe.mrb")?).await?;
    deploy(&user, "waiting?wait=false", pipe("pipe.mrb")?).await?;
    wait_for_reason(&user, "waiting", "quota").await?;

    let restarting = pipe("pipe.mrb")?.text("option", "execution.checkpointing.timeout=9 min").text("timeout", "1 min");
    assert_eq!(deploy(&user, "running", restarting).await?.status, DeploymentStatus::Running);

    post(&user, "running/pause").await?;
    wait_for_status(&user, "waiting", "running").await
}

#[tokio::test]
async fn a_wider_version_waits_for_its_slots_while_the_old_one_runs() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.limited("acme", json!({ "slots": 3 })).await?;
    let with_parallelism = |count: u32| anyhow::Ok(pipe("pipe.mrb")?.text("parallelism", count.to_string()));
    let old = deploy(&user, "growing", with_parallelism(1)?).await?.job_id;
    deploy(&user, "other", with_parallelism(2)?).await?;

    let accepted = deploy(&user, "growing?max-wait=100ms", with_parallelism(2)?).await?;
    assert!(accepted.status == DeploymentStatus::Changing && accepted.waiting_for.is_some(), "{accepted:?}");
    wait_for_reason(&user, "growing", "the new version needs 2, and the running job has 1").await?;
    assert!(user.unfinished().await?.contains(&old.unwrap()));

    post(&user, "other/pause").await?;
    wait_for_status(&user, "growing", "running").await?;

    // A pause does not have to wait for a version that cannot fit.
    deploy(&user, "other?wait=false", with_parallelism(1)?).await?;
    wait_for_status(&user, "other", "running").await?;
    deploy(&user, "growing?wait=false", with_parallelism(3)?).await?;
    wait_for_reason(&user, "growing", "needs 3").await?;
    assert_eq!(post(&user, "growing/pause").await?.status, DeploymentStatus::Paused);

    let outcomes: Vec<_> = versions(&user, "growing").await?.iter().map(|version| version.outcome).collect();
    assert_eq!(outcomes, [VersionOutcome::Rejected, VersionOutcome::Succeeded, VersionOutcome::Succeeded]);
    Ok(())
}

#[tokio::test]
async fn the_code_of_a_deleted_upload_is_kept_and_counted_while_a_current_version_has_it() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.limited("acme", json!({ "bundles": 5 })).await?;
    deploy(&user, "pipe", pipe("first.mrb")?).await?;
    post(&user, "pipe/pause").await?;

    let upload = versions(&user, "pipe").await?.remove(0).jar_id;
    user.client.delete_bundle(&upload).await?;
    assert_eq!((user.client.bundles().await?.files.len(), user.used("bundles").await?), (0, 1));
    user.post(&format!("/jars/{upload}/run"), "{}").await?.refused(404, "does not exist")?;
    assert_eq!(post(&user, "pipe/resume").await?.status, DeploymentStatus::Running);

    deploy(&user, "pipe", pipe("second.mrb")?.text("parallelism", "2")).await?;
    assert_eq!(user.used("bundles").await?, 1);
    assert!(versions(&user, "pipe").await?[1].jar_deleted);
    Ok(())
}

#[tokio::test]
async fn one_attached_file_and_a_secret_change_without_sending_the_code_again() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    user.put("/secrets/unit", "old-secret").await?.ok()?;
    deploy(&user, "sum", counter("${secret:unit}", "a")).await?;
    let first: DeploymentVersion = user.get("/deployments/sum/versions/1").await?.parsed()?;
    assert_eq!(first.files.unwrap(), ["app.js", "label.js"]);

    let form = || {
        let label = Part::text(r#"export const label = "b";"#).file_name("label.js");
        Form::new().text("jar-id", first.jar_id.clone()).part("file", label).text("env", "UNIT=${secret:unit}")
    };
    deploy(&user, "sum", form()).await?;
    expect_row(&user, 1, "old-secret b").await?;

    let stored = user.put("/secrets/unit", "new-secret").await?.ok()?;
    assert_eq!(stored["outdatedDeployments"], json!([{ "name": "sum" }]));
    let repeated = deploy(&user, "sum", form()).await?;
    assert!(repeated.action == "keep" && repeated.warnings.concat().contains("old value"), "{repeated:?}");

    let refreshed = deploy(&user, "sum", form().text("refresh-secrets", "true")).await?;
    assert_eq!((refreshed.version, refreshed.warnings), (Some(2), Vec::new()));
    expect_row(&user, 2, "new-secret b").await?;
    assert_eq!(send(&user, "sum", form().text("refresh-secrets", "true")).await?.ok()?["action"], "keep");
    Ok(())
}
