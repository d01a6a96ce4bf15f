//! No failure and no refusal leaves a tenant with less than before.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::cluster::Cluster;
use millrace_tests::hosted::{self, Hosted};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, side_by_side, wait};
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::json;

use super::customer_server::{CustomerServer, PASSWORD};

const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "200 ms");
const NO_RESTARTS: (&str, &str) = ("restart-strategy.type", "none");
const COPY: Pipe<'_> = Pipe::new(("stream", "name = \"in\""), ("stream", "name = \"out\""));

fn with<'a>(options: &[(&'a str, &'a str)]) -> Run<'a> {
    Run { options: options.to_vec(), ..Run::default() }
}

async fn has_output(user: &User, expected: &[&str]) -> Result<()> {
    let look = async || Ok(user.get("/streams/out").await?.lines().ok().filter(|lines| lines.len() >= expected.len()));
    let lines = wait::until("the output", look).await?;
    ensure!(lines == expected, "{lines:?}");
    Ok(())
}

/// Starts a job that copies a stream, and waits until it has copied the record `a`.
async fn copying(user: &User, options: &[(&str, &str)]) -> Result<String> {
    user.append("in", "a").await?;
    let job = user.start(COPY, with(options)).await?;
    has_output(user, &["a"]).await?;
    Ok(job)
}

fn bundle(hosted: &Hosted, name: &str, pipe: Pipe<'_>) -> Result<String> {
    let folder = hosted.folder.path().join(name);
    std::fs::create_dir_all(&folder)?;
    Ok(pipe.write(&folder)?.to_string_lossy().into_owned())
}

#[tokio::test]
async fn a_job_keeps_its_state_through_failures_and_refusals() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        a_failed_job_goes_on_from_its_checkpoint_even_beyond_the_quota,
        a_cancel_says_that_it_keeps_the_checkpoint_of_a_restarting_job,
        apply_does_not_repeat_the_output_of_a_job_without_checkpoints,
        an_upgrade_inherits_the_admission_of_its_job,
        a_withdrawn_grant_holds_from_the_next_attempt,
        no_error_shows_a_secret_that_a_server_quotes,
        no_failed_record_shows_a_secret,
        failed_records_count_with_the_files,
    )
}

async fn a_failed_job_goes_on_from_its_checkpoint_even_beyond_the_quota(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("failing", json!({ "savepoint-bytes": 1 })).await?;
    let job = copying(&user, &[CHECKPOINTS, NO_RESTARTS, ("execution.checkpointing.dir", "files://mine")]).await?;
    user.delete("/streams/in").await?.ok()?;
    user.wait_failed(&job).await?;
    let kept = user.savepoints().await?.pop().context("a checkpoint in the tenant's folder is not listed")?;
    ensure!(kept.is_checkpoint && kept.expires_at.is_some(), "{kept:?}");

    user.append("in", "b").await?;
    let job = user.start(COPY, Run { from: Some(&kept.id), ..with(&[CHECKPOINTS, NO_RESTARTS]) }).await?;
    has_output(&user, &["a", "b"]).await?;
    user.delete("/streams/in").await?.ok()?;
    user.wait_failed(&job).await?;
    ensure!(user.used("savepoint-bytes").await? > 1 && user.start(Pipe::IDLE, Run::default()).await.is_err());
    let kept = user.savepoints().await?.into_iter().find(|kept| kept.job.as_ref() == Some(&job)).context("not kept")?;
    user.append("in", "c").await?;
    let from = format!("{}/_metadata", kept.location);
    let heir = user.start(COPY, Run { from: Some(&from), ..with(&[CHECKPOINTS]) }).await?;
    hosted.limit("failing", json!({ "savepoint-bytes": null })).await?;
    let (is_done, said) =
        user.command(&["upgrade", "--from-checkpoint", &job, &bundle(hosted, "failing", COPY)?]).await?;
    ensure!(!is_done && said.contains(&format!("job {heir} has already resumed")), "{said}");
    has_output(&user, &["a", "b", "c"]).await?;
    user.cancel(&heir).await?;
    let (is_done, said) =
        user.command(&["upgrade", "--from-checkpoint", &job, &bundle(hosted, "failing", COPY)?]).await?;
    ensure!(!is_done && said.contains(&format!("job {heir} has already resumed")), "{said}");
    Ok(())
}

async fn apply_does_not_repeat_the_output_of_a_job_without_checkpoints(hosted: &Hosted) -> Result<()> {
    let (user, file) = (hosted.tenant("declaring").await?, hosted.folder.path().join("jobs.toml"));
    user.append("in", "a").await?;
    std::fs::write(&file, format!("owner = \"me\"\n[jobs.copy]\nbundle = {:?}", bundle(hosted, "declaring", COPY)?))?;
    let apply = ["apply", "-f", file.to_str().context("the path is no text")?];
    let (is_done, said) = user.command(&apply).await?;
    ensure!(is_done, "{said}");
    let job = user.unfinished().await?.pop().context("nothing runs")?;
    user.delete("/streams/in").await?.ok()?;
    user.wait_failed(&job).await?;
    let (is_done, said) = user.command(&apply).await?;
    ensure!(!is_done && said.contains("would repeat its output"), "{said}");
    Ok(())
}

async fn a_cancel_says_that_it_keeps_the_checkpoint_of_a_restarting_job(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("cancelling").await?;
    let well = user.start(Pipe::IDLE, with(&[CHECKPOINTS])).await?;
    checkpoints::wait_for(&user, &well, |stats| stats.completed > 0).await?;
    ensure!(user.command(&["cancel", &well]).await? == (true, format!("Job {well} is CANCELED.\n")));
    // The files of a discarded checkpoint are deleted after its job has ended.
    wait::until("the discarded checkpoint to be deleted", async || {
        Ok(user.savepoints().await?.is_empty().then_some(()))
    })
    .await?;
    let job = copying(&user, &[CHECKPOINTS]).await?;
    user.delete("/streams/in").await?.ok()?;
    user.wait_for(&job, |job| job.state == JobStatus::Restarting).await?;
    let (_, said) = user.command(&["cancel", &job]).await?;
    let kept = user.savepoints().await?;
    ensure!(kept.len() == 1 && said.contains("kept until") && said.contains(&kept[0].location), "{said} {kept:?}");
    Ok(())
}

async fn an_upgrade_inherits_the_admission_of_its_job(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("upgrading").await?;
    let job = user.start(COPY, Run { parallelism: 3, ..with(&[CHECKPOINTS]) }).await?;
    user.wait_running(&job).await?;
    user.append("in", "a").await?;
    hosted.limit("upgrading", json!({ "savepoint-bytes": 1, "slots": 1, "parallelism": 1, "jobs": 0 })).await?;
    let bundle = bundle(hosted, "upgrading", COPY)?;
    let (is_done, said) = user.command(&["upgrade", "-p", "4", &job, &bundle]).await?;
    ensure!(!is_done && said.contains("parallelism") && user.unfinished().await? == [job.clone()], "{said}");
    let (is_done, said) = user.command(&["upgrade", "-p", "2", &job, &bundle]).await?;
    ensure!(is_done && said.contains(user.unfinished().await?.first().context("nothing runs")?), "{said}");
    user.append("in", "b").await?;
    has_output(&user, &["a", "b"]).await
}

fn webhook(server: &CustomerServer, path: &str) -> String {
    format!("url = \"{}{path}\", headers = {{ Authorization = \"Bearer ${{secret:key}}\" }}", server.origin)
}

async fn with_server(hosted: &Hosted, tenant: &str, key: &str) -> Result<(User, CustomerServer)> {
    let (user, server) = (hosted.tenant(tenant).await?, CustomerServer::start().await?);
    hosted::grant(&hosted.admin, tenant, json!({ "http": [server.origin] })).await?;
    user.put("/secrets/key", key.to_owned()).await?.ok()?;
    user.append("in", "a").await?;
    Ok((user, server))
}

async fn a_withdrawn_grant_holds_from_the_next_attempt(hosted: &Hosted) -> Result<()> {
    let (user, server) = with_server(hosted, "withdrawn", PASSWORD).await?;
    let options = webhook(&server, "/alerts/rows");
    let restarts = ("restart-strategy.exponential-delay.max-backoff", "1 s");
    let job = user.start(Pipe { to: ("webhook", &options), ..COPY }, with(&[CHECKPOINTS, restarts])).await?;
    server.delivery(204).await?;
    hosted::grant(&hosted.admin, "withdrawn", json!({})).await?;
    server.answer_with(400);
    user.append("in", "b").await?;
    let is_refused = async || Ok(user.failure(&job).await?.contains("tenant allow").then_some(()));
    wait::until("the next attempt to be refused", is_refused).await?;
    server.answer_with(200);
    hosted::grant(&hosted.admin, "withdrawn", json!({ "http": [server.origin] })).await?;
    server.delivery(200).await?;
    user.cancel(&job).await
}

async fn no_error_shows_a_secret_that_a_server_quotes(hosted: &Hosted) -> Result<()> {
    let (user, server) = with_server(hosted, "quoted", "PRIVATE-1").await?;
    let options = webhook(&server, "/prices/tea");
    let job = user.start(Pipe { to: ("webhook", &options), ..COPY }, Run::default()).await?;
    let failure = user.wait_failed(&job).await?;
    let (alert, log) = (user.alert("job.failed", "").await?.message, user.client.log(&job, None, None).await?.log);
    ensure!([&failure, &alert, &log].iter().all(|text| text.contains("Bearer [secret]")), "{failure}\n{alert}\n{log}");
    ensure!(![failure, alert, log, hosted.cluster.log()?].concat().contains("PRIVATE"));
    Ok(())
}

async fn no_failed_record_shows_a_secret(hosted: &Hosted) -> Result<()> {
    let (user, server) = with_server(hosted, "skipped", "PRIVATE-2").await?;
    user.put("/files/in.csv", "PRIVATE-2\n").await?.ok()?;
    let from = ("file", "paths = [\"files://in.csv\"], format = \"csv\", header = false, schema = \"id INT\"");
    let options = webhook(&server, "/prices/tea");
    let pipe = Pipe { format: "json", ..Pipe::new(from, ("webhook", &options)) };
    let job = user.start(pipe, with(&[("execution.failed-records", "skip")])).await?;
    user.wait_finished(&job).await?;
    let record = user.client.failed_records(&job, 0, 1).await?.records.pop().context("no record")?;
    ensure!(record.error.contains("[secret]") && !format!("{record:?}").contains("PRIVATE"), "{record:?}");
    Ok(())
}

async fn failed_records_count_with_the_files(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("skipping", json!({ "file-bytes": 40 << 10 })).await?;
    user.append("in", "1,ada,1,9,parse!error\n".repeat(50)).await?;
    let options = [("execution.failed-records", "skip"), ("execution.failed-records.max-percent", "100")];
    let job = crate::failed_records::start(&user, &millrace_tests::repository::bundle("poison")?, &options).await?;
    let failure = user.wait_failed(&job).await?;
    let used = user.used("file-bytes").await?;
    ensure!(failure.contains("file-bytes") && (20 << 10..=40 << 10).contains(&used), "{used} bytes: {failure}");
    Ok(())
}

#[tokio::test]
async fn a_checkpoint_that_is_aborted_by_the_end_of_its_job_is_not_kept() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    // These jobs write checkpoints all the time. If the storage is slow, some of them end during a write.
    let pipe = Pipe { from: ("datagen", "rows-per-second = 1000"), ..Pipe::IDLE };
    let last_checkpoint = async || {
        let job = user.start(pipe, with(&[("execution.checkpointing.interval", "10 ms")])).await?;
        checkpoints::wait_for(&user, &job, |stats| stats.completed > 0).await?;
        user.client.cancel_keeping_checkpoints(&job).await?;
        user.wait_for(&job, |job| job.state.is_terminal()).await?;
        checkpoints::stats(&user.client, &job).await?.latest_path.context("no checkpoint is complete")
    };
    let mut completed = futures::future::try_join_all((0..16).map(|_| last_checkpoint())).await?;

    let mut listed = Vec::from_iter(user.savepoints().await?.into_iter().map(|kept| kept.location));
    completed.sort();
    listed.sort();
    ensure!(listed == completed, "{listed:#?} are listed instead of {completed:#?}");
    Ok(())
}

#[tokio::test]
async fn the_next_leader_takes_back_an_upgrade_that_reaches_no_checkpoint() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    // Only an adaptive job is started with more subtasks than the cluster has slots. This one then waits for them.
    let patience = ("jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout", "10 min");
    let old = copying(&user, &[CHECKPOINTS, ("jobmanager.scheduler", "adaptive"), patience]).await?;
    let bundle = user.client.upload(&PathBuf::from(bundle(&hosted, "wide", COPY)?)).await?;
    let request = json!({ "jarId": bundle, "parallelism": 25, "mayRestart": true, "timeoutMs": 2_000 });
    let trigger = user.client.upgrade(&old, &serde_json::from_value(request)?).await?.request_id;
    let new =
        wait::until("the new job", async || Ok(user.unfinished().await?.into_iter().find(|job| *job != old))).await?;
    let user = hosted.kill_and_restart(&user)?;
    let outcome =
        wait::until("the outcome", async || Ok(user.client.upgrade_status(&old, &trigger).await?.operation)).await?;
    ensure!(
        outcome.failure_cause.is_some()
            && user.unfinished().await? == [outcome.job_id.clone().context("nothing runs")?],
        "{outcome:?}"
    );
    let rescue = serde_json::from_value(json!({ "jarId": bundle, "parallelism": 1, "fromCheckpoint": true }))?;
    let refusal = user.client.upgrade(&new, &rescue).await.err().context("two jobs go on from one savepoint")?;
    ensure!(refusal.to_string().contains("already replaced"), "{refusal}");
    user.append("in", "b").await?;
    has_output(&user, &["a", "b"]).await
}

#[tokio::test]
async fn a_job_without_checkpoints_goes_on_after_sigterm_and_fails_after_a_kill() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let job = copying(&hosted.admin, &[]).await?;
    hosted.cluster.restart()?;
    let user = hosted.user(ADMIN)?;
    user.append("in", "b").await?;
    has_output(&user, &["a", "b"]).await?;
    let user = hosted.kill_and_restart(&user)?;
    ensure!(user.wait_failed(&job).await?.contains("no periodic checkpoints"));
    has_output(&user, &["a", "b"]).await
}

#[tokio::test]
async fn a_suspension_stops_the_clocks_that_delete() -> Result<()> {
    let hosted = Hosted::start(&["execution.checkpointing.kept-time=4 s", "streams.retention=1 h"])?;
    let suspend =
        async |is: bool| hosted.admin.json(Method::PATCH, "/tenants/paused", json!({ "suspended": is })).await;
    // The other tenant does everything later, so its data shows when this one's would have expired.
    let (paused, active) = (hosted.tenant("paused").await?, hosted.tenant("active").await?);
    for (user, is_paused) in [(&paused, true), (&active, false)] {
        let job = copying(user, &[CHECKPOINTS, NO_RESTARTS]).await?;
        user.delete("/streams/in").await?.ok()?;
        user.wait_failed(&job).await?;
        user.append("late", "a").await?;
        user.json(Method::PATCH, "/streams/late", json!({ "retention-ms": 4_000 })).await?.ok()?;
        if is_paused {
            suspend(true).await?.ok()?;
        }
    }
    let has_expired = async |user: &User| {
        let is_empty = user.stream("late").await?.is_some_and(|stream| stream.first == stream.next);
        Ok((is_empty && user.savepoints().await?.is_empty()).then_some(()))
    };
    wait::until("the data of the active tenant to expire", async || has_expired(&active).await).await?;
    suspend(false).await?.ok()?;
    ensure!(paused.savepoints().await?.len() == 1 && paused.get("/streams/late").await?.lines()? == ["a"]);
    wait::until("the data of the resumed tenant to expire", async || has_expired(&paused).await).await
}

#[tokio::test]
async fn a_job_that_ends_before_its_first_checkpoint_keeps_the_one_that_it_started_from() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    let first = copying(&user, &[CHECKPOINTS, NO_RESTARTS]).await?;
    user.delete("/streams/in").await?.ok()?;
    user.wait_failed(&first).await?;
    let mut kept = user.savepoints().await?.pop().context("nothing is kept")?;
    for (is_for_good, end) in [(false, vec!["cancel"]), (true, vec!["cancel", "--keep-checkpoints"])] {
        // It has too few slots to run.
        let run = Run { from: Some(&kept.location), parallelism: 100, ..with(&[CHECKPOINTS]) };
        let job = user.start(COPY, run).await?;
        let (is_done, said) = user.command(&[&end[..], &[&job]].concat()).await?;
        ensure!(is_done, "{said}");
        let later = user.savepoints().await?.pop().context("nothing is kept")?;
        ensure!(
            if is_for_good { later.expires_at.is_none() } else { later.expires_at > kept.expires_at },
            "{kept:?}, {later:?}"
        );
        kept = later;
    }
    Ok(())
}

#[tokio::test]
async fn the_next_leader_adopts_a_job_that_was_upgraded_at_a_barrier() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let storage = format!("high-availability.storageDir={}", folder.path().join("shared").display());
    let mut cluster = Processes::start_with(Access::hosted(), folder.path(), 1, 2, &["-D", &storage]).await?;
    let user = User::new(&cluster.address(), ADMIN)?;
    // Without checkpoints it fails unless it is adopted.
    let job = copying(&user, &[]).await?;
    let (is_done, said) = user.command(&["upgrade", &job, &COPY.write(folder.path())?.to_string_lossy()]).await?;
    ensure!(is_done && said.contains("barrier"), "{said}");
    // This one is only checked, since it needs a restart.
    let bundle = user.get("/jars").await?.ok()?["files"][0]["id"].clone();
    let request = json!({ "jarId": bundle, "parallelism": 2 });
    let asked = user.json(Method::POST, &format!("/jobs/{job}/upgrade"), request).await?.ok()?;
    let path = format!("/jobs/{job}/upgrade/{}", asked["request-id"].as_str().context("no id")?);
    let is_checked =
        async || Ok(user.get(&path).await?.ok()?.to_string().contains("savepoint-and-restart").then_some(()));
    wait::until("the check", is_checked).await?;
    user.append("in", "b").await?;
    has_output(&user, &["a", "b"]).await?;
    cluster.restart_job_manager().await?;
    cluster.leader().await?;
    user.append("in", "c").await?;
    has_output(&user, &["a", "b", "c"]).await
}

#[tokio::test]
async fn an_empty_cluster_on_the_storage_of_another_acknowledges_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let path = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
    let storage = format!("high-availability.storageDir={}", path("shared"));
    let start = |further: &[&str]| {
        let cluster = Cluster::start(folder.path(), &[&["-D", &storage], further].concat())?;
        anyhow::Ok((User::new(&cluster.address(), ADMIN)?, cluster))
    };
    let (user, cluster) = start(&[])?;
    user.append("in", "a").await?;
    ensure!(user.command(&["cluster", "backup", &path("backup")]).await?.0);
    let has_stream =
        || std::fs::read_dir(folder.path().join("shared/blob/_ledger")).is_ok_and(|files| files.count() > 1);
    wait::until("the ledger", async || Ok(has_stream().then_some(()))).await?;
    drop(cluster);
    std::fs::remove_dir_all(path("data"))?;
    // The second start has a higher epoch than the earlier cluster ever had.
    for _ in 0..2 {
        let (user, _cluster) = start(&[])?;
        user.post("/streams/in", "b").await?.refused(503, "cluster restore")?;
        user.put("/secrets/key", "b").await?.refused(503, "cluster restore")?;
    }
    let (is_restored, printed) = run_to_end(&["cluster", "restore", &path("backup"), "--data-dir", &path("data")])?;
    ensure!(is_restored && printed.contains("revoke them again"), "{printed}");
    ensure!(start(&[]).map(async |(user, _cluster)| user.get("/streams/in").await?.lines())?.await? == ["a"]);
    std::fs::remove_dir_all(path("data"))?;
    let (user, _cluster) = start(&["-D", "high-availability.start-anew=true"])?;
    ensure!(user.append("in", "c").await?.first == 0);
    Ok(())
}

#[tokio::test]
async fn rows_in_a_journal_outlast_a_cancel_and_a_savepoint_does_not_repeat_them() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    let pipe = Pipe { to: ("file", "path = \"files://out\", roll-interval = \"24000 h\""), ..COPY };
    let start = async |user: &User, from: Option<&str>| {
        let job = user.start(pipe, Run { from, ..with(&[("execution.checkpointing.interval", "1 h")]) }).await?;
        user.wait_running(&job).await.map(|_| job)
    };
    let output = hosted.root().join("acme/out");
    let journal = async |user: &User, job: &str, row: &'static str| {
        user.append("in", row).await?;
        wait::until("a checkpoint to have the row in a journal", async || {
            checkpoints::take(user, job).await?;
            let mut files = std::fs::read_dir(output.join("_millrace")).into_iter().flatten().flatten();
            let is_its = |name: &str| name.contains(job) && name.ends_with(".journal");
            Ok(files.any(|file| is_its(&file.file_name().to_string_lossy())).then_some(()))
        })
        .await
    };
    let job = start(&user, None).await?;
    journal(&user, &job, "a").await?;
    let savepoint = user.savepoint(&job).await?;
    let user = hosted.kill_and_restart(&user)?;
    user.wait_running(&job).await?;
    checkpoints::take(&user, &job).await?;
    user.cancel(&job).await?;

    let job = start(&user, Some(&savepoint)).await?;
    journal(&user, &job, "b").await?;
    user.cancel(&job).await?;
    let kept = user.savepoints().await?.into_iter().find(|kept| kept.job.as_ref() == Some(&job));
    user.stop(&start(&user, Some(&kept.context("the only way to a row is gone")?.id)).await?).await?;
    let files = std::fs::read_dir(&output)?.flatten().filter_map(|file| std::fs::read_to_string(file.path()).ok());
    let mut rows: Vec<_> = files.flat_map(|text| Vec::from_iter(text.lines().map(str::to_owned))).collect();
    rows.sort();
    ensure!(rows == ["a", "b"], "{rows:?}");
    Ok(())
}
