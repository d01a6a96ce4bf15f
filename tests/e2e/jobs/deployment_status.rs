//! The status and the log of a deployment tell the truth.

use anyhow::{Result, ensure};
use millrace_client::api::ClusterDeployments;
use millrace_tests::wait;

use super::deployments::{counter, deploy, expect_row, pipe, post, start_with_javascript};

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

    for path in ["/deployments", "/deployments/sum"] {
        let status = user.get(path).await?.ok()?.to_string();
        assert!(status.contains("skipped"), "{status}");
    }
    assert!(post(&user, "sum/pause").await?.warnings.concat().contains("skipped"));

    let (has_succeeded, log) = user.command(&["logs", "sum"]).await?;
    ensure!(has_succeeded && log.contains("skipped"), "{log}");

    user.delete("/deployments/sum").await?.ok()?;
    let again = deploy(&user, "sum", counter("kg", "a").text("env", "POISON=none")).await?;
    assert!(again.warnings.concat().contains("reads its input again"), "{again:?}");
    let log = user.get("/deployments/sum/logs").await?.ok()?.to_string();
    assert!(!log.contains("skipped"), "{log}");
    Ok(())
}
