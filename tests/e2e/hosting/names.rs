//! A tenant's name is not its identity: it is suspended, removed and purged, and whatever it is called, it reaches
//! nothing of the cluster's or of an earlier tenant's.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::api::{ClusterJobs, ClusterUsage, TenantUsage};
use millrace_tests::hosted::{Hosted, grant};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, side_by_side, wait};
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::json;

use crate::hosting::files::listed;

const THREE: Pipe<'_> = Pipe::new(("datagen", "rows = 3"), ("collect", ""));

/// Gives a tenant something of every kind. Returns its running job and a savepoint of it.
async fn settle(user: &User) -> Result<(String, String)> {
    user.put("/files/kept", "kept\n").await?.ok()?;
    user.put("/secrets/kept", "kept").await?.ok()?;
    user.append("kept", "kept").await?;
    let options = vec![("execution.checkpointing.interval", "300 ms")];
    let job = user.start(Pipe::IDLE, Run { options, ..Run::default() }).await?;
    checkpoints::wait_for(user, &job, |stats| stats.completed > 0).await?;
    let savepoint = user.savepoint(&job).await?;
    Ok((job, savepoint))
}

async fn has_kept_its_data(user: &User) -> Result<()> {
    for path in ["/files/kept", "/streams/kept"] {
        ensure!(user.get(path).await?.lines()? == ["kept"]);
    }
    ensure!(user.get("/secrets").await?.ok()?["secrets"][0]["name"] == "kept");
    Ok(())
}

async fn purge(hosted: &Hosted, tenant: &str) -> Result<()> {
    hosted.admin.delete(&format!("/tenants/{tenant}?purge=true")).await?.ok()?;
    wait::until("the data to be deleted", async || {
        let all = hosted.admin.client.tenants().await?;
        let is_left = all.tenants.iter().any(|one| one.name == tenant)
            || all.removed.iter().any(|one| one.name == tenant && !one.purged);
        Ok((!is_left).then_some(()))
    })
    .await
}

async fn usages(hosted: &Hosted, tenant: &str) -> Result<Vec<TenantUsage>> {
    let all: ClusterUsage = hosted.admin.get("/cluster/usage").await?.parsed()?;
    Ok(all.tenants.into_iter().filter(|usage| usage.tenant == tenant).collect())
}

/// The cluster's storage lies in the file root, as in `deploy`.
#[tokio::test]
async fn customers_come_and_go() -> Result<()> {
    let hosted = Hosted::start(&["high-availability.storageDir={}/root/millrace"])?;
    side_by_side!(
        &hosted,
        a_suspended_tenant_keeps_its_data,
        a_new_tenant_inherits_nothing,
        a_purge_ends_running_jobs,
        no_name_leads_into_the_storage_of_the_cluster,
    )
}

async fn a_suspended_tenant_keeps_its_data(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("late").await?;
    let (job, first) = settle(&user).await?;
    let mut follower = user.follow("kept").await?;
    follower.lines(1).await?;
    let suspend = async |is: bool| hosted.admin.json(Method::PATCH, "/tenants/late", json!({ "suspended": is })).await;
    suspend(true).await?.ok()?;
    let refused = user.post("/streams/kept", "more").await?;
    refused.refused(401, "suspended").or_else(|_| refused.refused(403, "suspended"))?;
    follower.is_broken_off().await?;
    wait::until("the job to stop", async || {
        let all: ClusterJobs = hosted.admin.get("/cluster/jobs").await?.parsed()?;
        Ok(all.jobs.into_iter().find(|listed| listed.job.jid == job && listed.job.state == JobStatus::Finished))
    })
    .await?;
    suspend(false).await?.ok()?;
    has_kept_its_data(&user).await?;
    let last = user.savepoints().await?.into_iter().find(|savepoint| savepoint.location != first);
    let last = last.context("the job was stopped without a savepoint")?.location;
    user.wait_running(&user.start(Pipe::IDLE, Run { from: Some(&last), ..Run::default() }).await?).await.map(drop)
}

async fn a_new_tenant_inherits_nothing(hosted: &Hosted) -> Result<()> {
    let admin = &hosted.admin;
    let former = hosted.limited("acme", json!({ "jobs": 7 })).await?;
    grant(admin, "acme", json!({ "env": ["GREETING"] })).await?;
    let (job, savepoint) = settle(&former).await?;
    admin.delete("/tenants/acme").await?.refused(409, "")?;
    former.cancel(&job).await?;
    wait::until("some usage", async || Ok(former.client.usage("acme").await?.months.pop())).await?;
    for bundle in former.client.bundles().await?.files {
        former.client.delete_bundle(&bundle.id).await?;
    }
    admin.delete("/tenants/acme").await?.ok()?;
    admin.json(Method::POST, "/tenants", json!({ "name": "acme" })).await?.refused(409, "purge")?;
    ensure!(hosted.root().join("acme/kept").exists(), "removing a tenant deletes no files");
    purge(hosted, "acme").await?;

    let user = hosted.tenant("acme").await?;
    former.get("/session").await?.refused(401, "")?;
    for (path, list) in ["files", "streams", "secrets", "savepoints", "alerts", "jobs"].map(|it| (format!("/{it}"), it))
    {
        let found = user.get(&path).await?.ok()?;
        ensure!(found[list] == json!([]), "{path}: {found}");
    }
    let quotas = user.get("/quotas").await?.ok()?;
    ensure!(!quotas.to_string().contains("\"limit\":7") && quotas["grants"]["env"] == json!([]), "{quotas}");
    user.get(&format!("/jobs/{job}")).await?.refused(404, "")?;
    ensure!(user.client.usage("acme").await?.jobs.is_empty());
    let restored = user.start(Pipe::IDLE, Run { from: Some(&savepoint), ..Run::default() }).await;
    ensure!(restored.is_err(), "a job starts from the former tenant's savepoint");

    let billed = usages(hosted, "acme").await?;
    ensure!(billed.iter().any(|usage| usage.removed_at.is_some() && !usage.months.is_empty()), "{billed:?}");
    admin.delete("/tenants/acme/usage").await?.ok()?;
    ensure!(usages(hosted, "acme").await?.iter().all(|usage| usage.removed_at.is_none()));
    Ok(())
}

async fn a_purge_ends_running_jobs(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("leaver").await?;
    let (job, _) = settle(&user).await?;
    purge(hosted, "leaver").await?;
    let all: ClusterJobs = hosted.admin.get("/cluster/jobs").await?.parsed()?;
    ensure!(all.jobs.iter().all(|listed| listed.job.jid != job || listed.job.state.is_terminal()), "{all:?}");
    let left = Command::new("find").arg(hosted.root()).args(["-path", "*/leaver*", "-type", "f"]).output()?;
    ensure!(left.stdout.is_empty(), "left behind: {}", String::from_utf8_lossy(&left.stdout));
    hosted.admin.delete("/tenants/default?purge=true").await?.is_refused()
}

/// The folder of a tenant `millrace` would be the storage itself.
async fn no_name_leads_into_the_storage_of_the_cluster(hosted: &Hosted) -> Result<()> {
    let victim = hosted.tenant("victim").await?;
    let (job, savepoint) = settle(&victim).await?;
    // The name may be refused.
    let named = hosted.tenant("millrace").await.ok();
    for own in ["blob", "checkpoints", "_tenants"] {
        let path = format!("path = {:?}", hosted.root().join("millrace").join(own).join("victim"));
        for user in named.iter().chain([&hosted.admin]) {
            let written = user.start(Pipe { to: ("file", &path), ..THREE }, Run::default()).await;
            ensure!(written.is_err(), "a job writes into {own}");
        }
        if let Some(user) = &named {
            let seen = listed(user, "/files?recursive=true&hidden=true").await.unwrap_or_default();
            ensure!(seen.is_empty(), "{seen:?}");
            user.get(&format!("/files/{own}")).await?.is_refused()?;
            user.put(&format!("/files/{own}/victim/x"), "x").await?.is_refused()?;
            user.delete(&format!("/files/{own}?recursive=true")).await?.is_refused()?;
        }
    }
    if named.is_some() {
        purge(hosted, "millrace").await?;
    }
    has_kept_its_data(&victim).await?;
    victim.cancel(&job).await?;
    victim.wait_running(&victim.start(Pipe::IDLE, Run { from: Some(&savepoint), ..Run::default() }).await?).await?;
    Ok(())
}

#[tokio::test]
async fn results_are_there_or_are_an_error_but_never_an_empty_end() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let (user, rival) = (hosted.tenant("acme").await?, hosted.tenant("rival").await?);
    let job = user.start(THREE, Run::default()).await?;
    user.wait_finished(&job).await?;
    let are_there_or_gone = async |user: &User| {
        let answer = user.get(&format!("/jobs/{job}/results")).await?;
        ensure!(answer.status == 410 || answer.ok()?["rows"] == json!(["0", "1", "2"]), "{answer}");
        Ok(())
    };
    let bundle = rival.client.upload(&THREE.write(hosted.folder.path())?).await?;
    let mut others = Vec::new();
    for _ in 0..101 {
        others.push(rival.client.run(&bundle, &Run::default().request()).await?.jobid);
    }
    rival.wait_finished(&others[100]).await?;
    are_there_or_gone(&user).await?;
    are_there_or_gone(&hosted.kill_and_restart(&user)?).await
}
