//! What is under way when a token, a tenant, a stream or a process ends.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::api::ClusterJobs;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::{self, Hosted};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::processes::Processes;
use millrace_tests::raw_request::RawRequest;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, repository, side_by_side, wait};
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::json;

#[tokio::test]
async fn nothing_outlasts_its_owner() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        a_request_of_a_purged_tenant_does_not_reach_the_next,
        a_revoked_token_gets_no_more_of_a_download,
        a_restarting_job_of_a_suspended_tenant_ends_and_leaves_its_checkpoint,
        a_job_cannot_outlast_a_suspension_by_its_savepoint_folder,
        a_reader_can_tell_a_new_stream_from_the_deleted_one,
        savepoints_among_the_files_count_as_files,
    )?;
    an_upload_that_a_kill_has_cut_off_frees_its_room(&mut hosted).await
}

async fn a_request_of_a_purged_tenant_does_not_reach_the_next(hosted: &Hosted) -> Result<()> {
    let former = hosted.tenant("reused").await?;
    let mut unfinished = Vec::new();
    for (method, path) in [("POST", "/streams/s"), ("PUT", "/secrets/s"), ("PUT", "/files/s")] {
        let mut request = RawRequest::begin(&former, method, path, "Content-Length: 2").await?;
        request.write(b"x").await?;
        unfinished.push(request);
    }
    hosted.admin.delete("/tenants/reused?purge=true").await?.ok()?;
    let next = hosted.tenant("reused").await?;
    for mut request in unfinished {
        request.write(b"y").await?;
        ensure!(request.status().await? >= 400);
    }
    for list in ["streams", "secrets", "files"] {
        ensure!(next.get(&format!("/{list}")).await?.ok()?[list] == json!([]), "{list}");
    }
    Ok(())
}

async fn a_revoked_token_gets_no_more_of_a_download(hosted: &Hosted) -> Result<()> {
    let owner = hosted.tenant("revoking").await?;
    // More than the buffers of the sockets hold.
    owner.put("/files/large", vec![7; 48 << 20]).await?.ok()?;
    let made = owner.json(Method::POST, "/tokens", json!({ "role": "viewer" })).await?.ok()?;
    let reader = hosted.user(made["token"].as_str().context("a token")?)?;
    let download = reader.request(Method::GET, "/files/large").send().await?.error_for_status()?;
    owner.delete(&format!("/tokens/{}", made["id"].as_str().context("an id")?)).await?.ok()?;
    ensure!(download.bytes().await.is_err());
    Ok(())
}

async fn a_restarting_job_of_a_suspended_tenant_ends_and_leaves_its_checkpoint(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("stuck").await?;
    let pipe = || Pipe::new(("stream", "name = \"in\""), ("stream", "name = \"out\""));
    let checkpointed = ("execution.checkpointing.interval", "300 ms");
    let slowly = [
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "9"),
        ("restart-strategy.fixed-delay.delay", "1 h"),
    ];
    let job = user.start(pipe(), Run { options: [&[checkpointed][..], &slowly].concat(), ..Run::default() }).await?;
    checkpoints::wait_for(&user, &job, |stats| stats.completed > 0).await?;
    user.delete("/streams/in").await?.ok()?;
    let reaches = async |state| {
        let all: ClusterJobs = hosted.admin.get("/cluster/jobs").await?.parsed()?;
        Ok(all.jobs.into_iter().find(|listed| listed.job.jid == job && listed.job.state == state))
    };
    // The first failure restarts the job at once, and it can be stopped until its source fails again. Only the second
    // failure makes it wait for the delay.
    wait::until("the job to fail twice", async || {
        let failures = user.client.exceptions(&job).await?.exception_history.entries;
        Ok((failures.iter().map(|failure| failure.occurrences).sum::<u64>() >= 2).then_some(()))
    })
    .await?;
    wait::until("the job to restart", async || reaches(JobStatus::Restarting).await).await?;
    let refusal = user.stop(&job).await.err().context("a failing job was stopped")?;
    ensure!(refusal.to_string().contains("--keep-checkpoints"), "{refusal}");

    let suspend = async |is: bool| hosted.admin.json(Method::PATCH, "/tenants/stuck", json!({ "suspended": is })).await;
    suspend(true).await?.ok()?;
    wait::until("the job to end", async || reaches(JobStatus::Failed).await).await?;
    suspend(false).await?.ok()?;
    let left = user.savepoints().await?.pop().context("no checkpoint is left")?;
    user.append("in", "anew").await?;
    let second =
        user.start(pipe(), Run { from: Some(&left.id), options: vec![checkpointed], ..Run::default() }).await?;
    ensure!(user.follow("out").await?.lines(1).await? == ["anew"]);

    checkpoints::wait_for(&user, &second, |stats| stats.completed > 0).await?;
    user.client.cancel_keeping_checkpoints(&second).await?;
    ensure!(user.savepoints().await?.iter().any(|left| left.job.as_ref() == Some(&second)));
    Ok(())
}

async fn a_job_cannot_outlast_a_suspension_by_its_savepoint_folder(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("evasive").await?;
    let options = vec![("execution.checkpointing.savepoint-dir", "/nowhere")];
    let job = user.start(Pipe::IDLE, Run { options, ..Run::default() }).await?;
    user.wait_running(&job).await?;
    hosted.admin.json(Method::PATCH, "/tenants/evasive", json!({ "suspended": true })).await?.ok()?;
    wait::until("the job to end", async || {
        let all: ClusterJobs = hosted.admin.get("/cluster/jobs").await?.parsed()?;
        Ok(all.jobs.iter().any(|listed| listed.job.jid == job && listed.job.state == JobStatus::Failed).then_some(()))
    })
    .await
}

async fn a_reader_can_tell_a_new_stream_from_the_deleted_one(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("recreating").await?;
    user.append("s", "old").await?;
    let id = user.get("/streams/s").await?.header("Millrace-Stream").to_owned();
    let go_on = || Answer::to(user.request(Method::GET, "/streams/s?from=1").header("Millrace-Stream", &id));
    ensure!(go_on().await?.lines()?.is_empty());
    user.delete("/streams/s").await?.ok()?;
    user.append("s", "a\nb").await?;
    go_on().await?.refused(410, "deleted")
}

async fn savepoints_among_the_files_count_as_files(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("saving", json!({ "file-bytes": 20 << 10 })).await?;
    let job = user.start(Pipe::IDLE, Run::default()).await?;
    user.wait_running(&job).await?;
    let path = format!("/jobs/{job}/savepoints");
    let refused = wait::until("a savepoint to be refused", async || {
        let answer = user.json(Method::POST, &path, json!({ "target-directory": "files://mine" })).await?;
        Ok((!answer.is_success()).then_some(answer))
    });
    refused.await?.refused(429, "file-bytes")
}

async fn an_upload_that_a_kill_has_cut_off_frees_its_room(hosted: &mut Hosted) -> Result<()> {
    let user = hosted.limited("uploading", json!({ "file-bytes": 1 << 20 })).await?;
    let mut unfinished = RawRequest::begin(&user, "PUT", "/files/f", "Content-Length: 900000").await?;
    unfinished.write(&vec![0; 800_000]).await?;
    wait::until("the bytes to arrive", async || Ok((user.used("file-bytes").await? > 500_000).then_some(()))).await?;
    hosted.kill_and_restart(&user)?.put("/files/f", vec![0; 900_000]).await?.ok().map(drop)
}

#[tokio::test]
async fn no_name_gives_a_tenant_the_folders_of_others() -> Result<()> {
    let outer = tempfile::tempdir()?;
    let inner = outer.path().join("team");
    std::fs::create_dir_all(inner.join("acme"))?;
    std::fs::write(inner.join("acme/private"), "of acme")?;
    let roots = format!("file.roots={}:{}", outer.path().display(), inner.display());
    let hosted = Hosted::start(&[&roots, "execution.checkpointing.savepoint-dir={}/data"])?;
    hosted.admin.json(Method::POST, "/tenants", json!({ "name": "blobs" })).await?.refused(409, "in use")?;
    let team = hosted.tenant("team").await?;
    team.put("/files/own", "of team").await?.ok()?;
    team.get("/files/acme/private").await?.refused(404, "")?;
    let private = format!("paths = [\"{}\"]", inner.join("acme/private").display());
    ensure!(team.collect(("file", &private), "raw").await.is_err());
    hosted.admin.delete("/tenants/team?purge=true").await?.ok()?;
    ensure!(inner.join("acme/private").exists());
    Ok(())
}

#[tokio::test]
async fn a_purge_deletes_logs_and_compiled_code_also_on_a_task_manager_that_was_away() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let storage = format!("high-availability.storageDir={}", folder.path().join("shared").display());
    let mut cluster = Processes::start_with(Access::hosted(), folder.path(), 1, 4, &["-D", &storage]).await?;
    let admin = User::new(&cluster.address(), ADMIN)?;
    // Logs and code lie in folders that have the tenant's name.
    let files_of = |tenant: &str| -> Result<String> {
        let pattern = format!("*/{tenant}/*");
        let found = Command::new("find").arg(folder.path()).args(["-type", "f", "-path", &pattern]).output()?;
        Ok(String::from_utf8(found.stdout)?)
    };
    for (tenant, is_away) in [("present", false), ("away", true)] {
        let user = User::new(&cluster.address(), &hosted::add_tenant(&admin, tenant).await?)?;
        let counts = Run { args: vec!["--rate", "10", "--output", "files://rows"], ..Run::default() };
        user.wait_running(&user.run(&repository::bundle("tally")?, counts).await?).await?;
        user.append("cards", "4111-PRIVATE").await?;
        // Arguments are stored in the metadata, as variables and the texts of failures are.
        let printing = Run { args: vec!["4111-PRIVATE"], ..Run::default() };
        let job = user.start(Pipe::new(("stream", "name = \"cards\""), ("print", "")), printing).await?;
        let is_logged =
            async || Ok(user.client.log(&job, None, None).await?.log.contains("4111-PRIVATE").then_some(()));
        wait::until("the record to be logged", is_logged).await?;
        let files = files_of(tenant)?;
        ensure!(
            files.contains(".cwasm") && files.lines().any(|file| file.contains("logs") && file.contains(&job)),
            "{files}"
        );
        if is_away {
            cluster.kill_task_manager(0)?;
        }
        admin.delete(&format!("/tenants/{tenant}?purge=true")).await?.ok()?;
        if is_away {
            cluster.add_task_manager()?;
        }
        let gone =
            wait::until("the tenant's files to go", async || Ok(files_of(tenant)?.is_empty().then_some(()))).await;
        gone.context(files_of(tenant)?)?;
    }

    let mut search = Command::new("grep");
    search.args(["-rqs", "--exclude=*.cwasm", "4111-PRIVATE"]).arg(folder.path());
    wait::until("no file to have the record", async || Ok((!search.status()?.success()).then_some(()))).await
}

#[tokio::test]
async fn uncommitted_output_of_a_failed_job_stays_only_if_its_checkpoint_needs_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let storage = format!("high-availability.storageDir={}", folder.path().join("shared").display());
    let mut cluster = Processes::start_with(Access::hosted(), folder.path(), 0, 4, &["-D", &storage]).await?;
    cluster.add_task_manager_with(&["--crash-at", "completed:1"])?;
    let admin = User::new(&cluster.address(), ADMIN)?;
    let user = User::new(&cluster.address(), &hosted::add_tenant(&admin, "failing").await?)?;

    let options = vec![
        ("execution.checkpointing.interval", "1 h"),
        ("execution.checkpointing.min-pause", "1 h"),
        ("restart-strategy.type", "none"),
    ];
    let run = || Run { options: options.clone(), ..Run::default() };
    let copy_to = |sink| Pipe::new(("stream", "name = \"in\""), sink);
    let uncommitted_files = async |count: usize| {
        let patterns = ["-path", "*/staged/*", "-o", "-name", "*.pending"];
        wait::until(&format!("{count} uncommitted files"), async || {
            let found = Command::new("find").arg(folder.path()).args(patterns).output()?;
            Ok((String::from_utf8(found.stdout)?.lines().count() == count).then_some(()))
        })
        .await
    };

    // The record is large enough that each sink stages it without a checkpoint.
    user.append("in", "x".repeat(2 << 20)).await?;
    let saved = copy_to(("stream", "name = \"saved\""));
    let job = user.start(saved, run()).await?;
    user.start(copy_to(("stream", "name = \"abandoned\"")), run()).await?;
    user.start(copy_to(("file", "path = \"files://abandoned\"")), run()).await?;
    uncommitted_files(3).await?;

    // The TaskManager dies between this checkpoint and its commit.
    user.wait_running(&job).await?;
    user.json(Method::POST, &format!("/jobs/{job}/checkpoints"), json!({})).await?.ok()?;
    user.wait_failed(&job).await?;
    uncommitted_files(1).await?;

    cluster.add_task_manager()?;
    let checkpoint = user.savepoints().await?.pop().context("no checkpoint was retained")?;
    user.start(saved, Run { from: Some(&checkpoint.location), ..run() }).await?;
    wait::until("the commit", async || Ok(user.stream("saved").await?.filter(|saved| saved.next == 1))).await?;
    Ok(())
}
