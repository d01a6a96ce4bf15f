//! The status and the log of a deployment tell the truth.

use anyhow::{Result, ensure};
use millrace_client::api::{ClusterDeployments, ClusterSummary, DeploymentInfo, VersionPreview};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::{Form, Part};

use super::deployments::{counter, deploy, expect_row, pipe, post, send, start_with_javascript};

#[tokio::test]
async fn skipped_records_show_beside_every_status_and_a_reused_name_starts_anew() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    deploy(&user, "healthy", pipe("pipe.mrb")?).await?;
    let skipping = counter("kg", "a").text("env", "POISON=poison").text("option", "execution.failed-records=skip");
    assert_eq!(deploy(&user, "sum", skipping).await?.warnings, [""; 0]);
    user.append("in", "poison\n").await?;
    expect_row(&user, 1, "kg a").await?;

    let unhealthy = wait::until("the operator to see it", async || {
        let page: ClusterDeployments = hosted.admin.get("/cluster/deployments?unhealthy=true").await?.parsed()?;
        Ok(Some(page.deployments).filter(|found| !found.is_empty()))
    })
    .await?;
    let names: Vec<_> = unhealthy.iter().map(|it| (it.tenant.as_str(), it.deployment.name.as_str())).collect();
    assert_eq!(names, [("acme", "sum")]);
    assert_eq!(user.get("/cluster/deployments").await?.status, 403);

    let summary: ClusterSummary = hosted.admin.get("/cluster/summary").await?.parsed()?;
    let names: Vec<_> = summary.unhealthy.iter().map(|it| (it.tenant.as_str(), it.deployment.name.as_str())).collect();
    assert_eq!((names, summary.unchecked, summary.jobs), (vec![("acme", "sum")], 0, 2));
    assert_eq!((summary.heaviest[0].tenant.as_str(), summary.heaviest[0].jobs), ("acme", 2));
    assert_eq!(user.get("/cluster/summary").await?.status, 403);

    for path in ["/deployments", "/deployments/sum"] {
        let status = user.get(path).await?.ok()?.to_string();
        assert!(status.contains("skipped"), "{status}");
    }
    assert_eq!(post(&user, "sum/pause").await?.warning_codes, ["dropped-records"]);

    let (has_succeeded, log) = user.command(&["logs", "sum"]).await?;
    ensure!(has_succeeded && log.contains("skipped"), "{log}");

    // The record belongs to the job before the pause.
    post(&user, "sum/resume").await?;
    let (has_succeeded, failed) = user.command(&["failed", "sum"]).await?;
    ensure!(has_succeeded && failed.contains("a poisoned record"), "{failed}");

    user.delete("/deployments/sum").await?.ok()?;
    let again = deploy(&user, "sum", counter("kg", "a").text("env", "POISON=none")).await?;
    assert!(again.warnings.concat().contains("reads its input again"), "{again:?}");
    assert_eq!(again.warning_codes, ["reused-name"]);
    let log = user.get("/deployments/sum/logs").await?.ok()?.to_string();
    assert!(!log.contains("skipped"), "{log}");
    Ok(())
}

#[tokio::test]
async fn a_failing_record_gets_advice_for_each_client_and_is_part_of_a_preview() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    deploy(&user, "sum", counter("kg", "a").text("env", "POISON=poison")).await?;
    user.append("in", "poison\n").await?;

    let advice = [
        ("curl/8.5.0", "with -F option=execution.failed-records=skip"),
        ("millrace/0.7.0", "with -D execution.failed-records=skip"),
        ("Mozilla/5.0", "with the option execution.failed-records=skip"),
    ];
    for (agent, expected) in advice {
        let status = wait::until("the record to be identified", async || {
            let request = user.request(Method::GET, "/deployments/sum").header("user-agent", agent);
            let status: DeploymentInfo = Answer::to(request).await?.parsed()?;
            Ok(Some(status).filter(|status| !status.remedy_codes.is_empty()))
        })
        .await?;
        assert_eq!(status.remedy_codes, ["skip-failed-records", "inspect-record"]);
        assert!(status.failure.as_ref().is_some_and(|failure| failure.contains(expected)), "{status:?}");
    }

    let fixed = counter("kg", "a").text("env", "POISON=none");
    let preview: VersionPreview = send(&user, "sum/preview", fixed).await?.parsed()?;
    assert!(preview.running.errors.concat().contains("a poisoned record"), "{preview:?}");
    assert!(preview.new.passed && preview.new.output[0].records == ["1 kg a"], "{preview:?}");
    Ok(())
}

#[tokio::test]
async fn the_stored_error_of_a_change_is_worded_for_each_reader() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    user.append("in", "this is no JSON\n").await?;
    let copy = Pipe { format: "json", ..Pipe::new(("stream", "name = \"in\""), ("discard", "")) };
    let bundle = std::fs::read(copy.write(hosted.folder.path())?)?;

    let form = Form::new().part("code", Part::bytes(bundle).file_name("copy.mrb"));
    let request = user.request(Method::POST, "/deployments/copy").header("user-agent", "curl/8.5.0");
    let refusal = Answer::to(request.multipart(form)).await?;
    refusal.refused(422, "-F option=execution.failed-records=skip")?;
    refusal.refused(422, r#""code":"MR-CHANGE-FAILED""#)?;

    for (agent, expected) in [("millrace/0.8.0", "-D "), ("Mozilla/5.0", "the option "), ("curl/8.5.0", "-F option=")] {
        for path in ["/deployments/copy", "/deployments/copy/versions/1"] {
            let shown = Answer::to(user.request(Method::GET, path).header("user-agent", agent)).await?.ok()?;
            let error = shown["error"].as_str().unwrap_or_default();
            ensure!(error.contains(&format!("{expected}execution.failed-records=skip")), "{agent}, {path}: {shown}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn removing_a_secret_that_a_deployment_needs_causes_a_warning() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    user.put("/secrets/unit", "kilograms").await?.ok()?;
    deploy(&user, "sum", counter("${secret:unit}", "a")).await?;

    let (has_succeeded, printed) = user.command(&["secret", "remove", "unit"]).await?;
    ensure!(has_succeeded && printed.contains("warning: sum: the secret"), "{printed}");
    assert_eq!(user.get("/deployments/sum").await?.parsed::<DeploymentInfo>()?.warning_codes, ["missing-secret"]);
    Ok(())
}
