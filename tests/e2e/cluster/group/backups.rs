//! A cluster goes on from a backup that is older than its checkpoints, and its output is exact.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, repository, wait};
use millrace_types::JobStatus;
use serde_json::json;

use super::run;
use crate::jobs::upgrades::{Job, answer};

/// A restored cluster adopts no task, so it waits for the whole adoption timeout.
const OPTIONS: [&str; 6] =
    ["--file-root", "/", "-D", "heartbeat.timeout=10 s", "-D", "jobmanager.adoption.timeout=1 s"];

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path")
}

fn cluster_command(arguments: &[&str]) -> Result<()> {
    let (succeeded, text) = run_to_end(&[&["cluster"], arguments].concat())?;
    ensure!(succeeded, "{text}");
    Ok(())
}

#[tokio::test]
#[ignore = "acceptance"]
async fn a_restore_takes_over_what_jobs_did_after_the_backup() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start_group(folder.path(), 1, 0, 8, &OPTIONS).await?;
    cluster.replace_job_managers_with(&["-D", "jobstore.max-capacity=2"])?;
    let mut cluster = cluster.with_task_managers(1, 8).await?;
    let (backup, data) = (folder.path().join("backup"), folder.path().join("job-manager-1"));
    let checkpoints = folder.path().join("checkpoints");
    let upgraded = Job::start_in(&cluster, "upgraded", text(&checkpoints)?).await?;
    let stopped = Job::start_in(&cluster, "stopped", text(&checkpoints)?).await?;
    let cancelled = Job::start_in(&cluster, "cancelled", text(&checkpoints)?).await?;
    let expired = Job::start_in(&cluster, "expired", text(&checkpoints)?).await?;
    let unused = cluster.client.upload(&repository::bundle("faulty")?).await?;
    cluster_command(&["backup", text(&backup)?, "-m", &cluster.address()])?;

    answer(&upgraded.upgrade(&cluster, 2)?)?;
    expired.stop(&cluster).await?;
    stopped.stop(&cluster).await?;
    cluster.client.cancel(&cancelled.id).await?;
    cluster.wait_for(&cancelled.id, |details| details.state == JobStatus::Canceled).await?;
    let later = run(&cluster, folder.path(), "wc").await?;
    later.wait_for_checkpoints(&cluster, 2).await?;
    for bundle in cluster.client.bundles().await?.files {
        cluster.client.delete_bundle(&bundle.id).await?;
    }
    wait::until("a job to expire", async || Ok(cluster.client.job(&expired.id).await.err())).await?;
    let restore = ["restore", text(&backup)?, "--data-dir", text(&data)?];
    assert!(cluster_command(&restore).is_err_and(|error| error.to_string().contains("is in use")));

    for round in 0..2 {
        let used = cluster.attempts(&upgraded.id).await?.iter().map(|(attempt, _)| *attempt).max();
        cluster.job_manager().kill()?;
        std::fs::remove_dir_all(&data)?;
        if round == 1 {
            // A StatefulSet founds an empty cluster before the operator arrives.
            cluster.start_job_manager(0, &[])?;
            assert!(cluster.client.jobs().await?.jobs.is_empty());
            cluster.job_manager().kill()?;
        }
        cluster_command(&restore)?;
        cluster.start_job_manager(0, &[])?;
        let ends = [(&stopped, JobStatus::Finished), (&cancelled, JobStatus::Canceled), (&expired, JobStatus::Failed)];
        for (job, end) in ends {
            assert_eq!(cluster.client.job(&job.id).await?.state, end);
        }
        assert!(cluster.client.bundles().await?.files.iter().all(|bundle| bundle.id != unused));
        checkpoints::wait_for(&cluster, &upgraded.id, |stats| stats.completed >= 1).await?;
        assert!(cluster.attempts(&upgraded.id).await?.iter().all(|(attempt, _)| Some(*attempt) > used));
    }
    let by_release = upgraded.stop(&cluster).await?;
    assert!(by_release.keys().eq(&[1, 2]), "{by_release:?}");
    later.is_exact(&cluster).await
}

#[tokio::test]
async fn an_old_copy_of_the_file_goes_on_from_the_newest_checkpoint_and_the_end_of_a_stream() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = [&OPTIONS[..], &["-D", "streams.retention=1 s"]].concat();
    let mut cluster = Processes::start(folder.path(), 1, 2, &options).await?;
    let (copy, file) = (folder.path().join("copy"), folder.path().join("job-manager/metadata.redb"));
    let query = run(&cluster, folder.path(), "wc").await?;
    query.wait_for_checkpoints(&cluster, 1).await?;
    let append = async |cluster: &Processes, stream| cluster.client.append(stream, Bytes::from("a record\n")).await;
    append(&cluster, "early").await?;
    // As a snapshot of the volume would, this copies the file within the leader's epoch.
    cluster.job_manager().freeze()?;
    std::fs::copy(&file, &copy)?;
    cluster.job_manager().thaw()?;
    append(&cluster, "late").await?;
    wait::until("the records to expire", async || {
        Ok(cluster.client.streams().await?.streams.iter().all(|stream| stream.first == 1).then_some(()))
    })
    .await?;
    query.wait_for_checkpoints(&cluster, 2).await?;
    cluster.job_manager().kill()?;
    std::fs::copy(&copy, &file)?;
    cluster.start_job_manager(0, &[])?;
    for stream in ["early", "late"] {
        assert_eq!(append(&cluster, stream).await?.first, 1, "a record's number was used twice");
    }
    query.wait_for_checkpoints(&cluster, 1).await?;
    query.is_exact(&cluster).await
}

#[tokio::test]
async fn an_old_copy_of_the_file_is_noticed_by_a_new_job_or_a_new_stream_alone() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 0, 0, &OPTIONS).await?;
    let (copy, file) = (folder.path().join("copy"), folder.path().join("job-manager/metadata.redb"));
    let bundle = Pipe::IDLE.write(folder.path())?;
    wait::until("the version", async || Ok(cluster.job_managers[0].log()?.contains("protocol version").then_some(())))
        .await?;
    // A copy of an empty cluster would pass for a new one.
    cluster.client.add_tenant("first").await?;
    for is_job in [false, true] {
        cluster.job_manager().freeze()?;
        std::fs::copy(&file, &copy)?;
        cluster.job_manager().thaw()?;
        let name = match is_job {
            true => cluster.run(&bundle, Run::default()).await?,
            false => cluster.client.append("latecomer", Bytes::from("a record\n")).await.map(|_| "latecomer".into())?,
        };
        wait_for_ledger(folder.path(), &name).await?;
        cluster.job_manager().kill()?;
        std::fs::copy(&copy, &file)?;
        cluster.start_job_manager(0, &[])?;
        assert_eq!(cluster.client.streams().await?.streams.len(), 1);
        assert_eq!(cluster.client.jobs().await?.jobs.len(), usize::from(is_job));
    }
    Ok(())
}

#[tokio::test]
async fn an_old_copy_of_the_file_does_not_run_a_job_that_has_ended_and_expired() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = [&OPTIONS[..], &["-D", "jobstore.expiration-time=0"]].concat();
    let mut cluster = Processes::start(folder.path(), 0, 0, &options).await?;
    let (copy, file) = (folder.path().join("copy"), folder.path().join("job-manager/metadata.redb"));
    let job = cluster.run(&Pipe::IDLE.write(folder.path())?, Run::default()).await?;
    wait_for_ledger(folder.path(), &job).await?;
    cluster.job_manager().freeze()?;
    std::fs::copy(&file, &copy)?;
    cluster.job_manager().thaw()?;
    cluster.client.cancel(&job).await?;
    wait::until("the ledger to forget the job", async || {
        let mut files = std::fs::read_dir(folder.path().join("job-manager/blobs/_ledger"))?.flatten();
        Ok(files.all(|file| !file.file_name().to_string_lossy().contains(&job)).then_some(()))
    })
    .await?;
    cluster.job_manager().kill()?;
    std::fs::copy(&copy, &file)?;
    cluster.start_job_manager(0, &[])?;
    assert!(cluster.client.jobs().await?.jobs.iter().all(|job| job.state.is_terminal()));
    Ok(())
}

/// Waits until the ledger has a stream or a job.
async fn wait_for_ledger(folder: &Path, name: &str) -> Result<()> {
    let has = |file: std::fs::DirEntry| {
        let file_name = file.file_name().to_string_lossy().into_owned();
        let contents = std::fs::read(file.path()).unwrap_or_default();
        // A file that is still being written ends with `#` and a number.
        file_name.ends_with(&format!(".job.{name}"))
            || file_name.ends_with(".streams.default") && String::from_utf8_lossy(&contents).contains(name)
    };
    let ledger = folder.join("job-manager/blobs/_ledger");
    wait::until("the ledger", async || Ok(std::fs::read_dir(&ledger)?.flatten().any(has).then_some(()))).await
}

#[tokio::test]
async fn a_tenant_that_is_newer_than_the_backup_comes_back_suspended_with_its_data() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 1, 2, &OPTIONS).await?;
    let backup = folder.path().join("backup");
    cluster_command(&["backup", text(&backup)?, "-m", &cluster.address()])?;
    cluster.client.add_tenant("late").await?;
    let late = cluster.access().of_tenant("late").jobs(&cluster.address())?;
    late.client.append("orders", Bytes::from("a record\n")).await?;
    let bundle = Pipe::IDLE.write(folder.path())?;
    let options = vec![("execution.checkpointing.interval", "100 ms")];
    let job = late.run(&bundle, Run { options, ..Run::default() }).await?;
    checkpoints::wait_for(&late, &job, |stats| stats.completed >= 2).await?;

    // The second restore finds what the first has left in the ledger.
    for is_first in [true, false] {
        cluster.job_manager().kill()?;
        cluster_command(&["restore", text(&backup)?, "--data-dir", text(&folder.path().join("job-manager"))?])?;
        cluster.start_job_manager(0, &[])?;
        assert!(cluster.client.tenants().await?.tenants.iter().any(|tenant| tenant.name == "late" && tenant.suspended));
        cluster.client.suspend_tenant("late", false).await?;
        assert_eq!((late.client.streams().await?.streams.len(), late.client.bundles().await?.files.len()), (1, 1));
        if is_first {
            let error = late.wait_failed(&job).await?;
            let from = error.split_once("with -s ").context(error.clone())?.1.split_whitespace().next();
            let again = late.run(&bundle, Run { from, ..Run::default() }).await?;
            late.wait_running(&again).await?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn one_survivor_becomes_a_new_group_and_the_rest_of_the_old_one_does_not_lead() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start_group(folder.path(), 3, 1, 2, &OPTIONS).await?;
    let query = run(&cluster, folder.path(), "wc").await?;
    query.wait_for_checkpoints(&cluster, 1).await?;
    cluster.job_managers[1].kill()?;
    query.wait_for_checkpoints(&cluster, 2).await?;
    for which in [0, 2] {
        cluster.job_managers[which].kill()?;
    }
    cluster_command(&["recover", "--data-dir", text(&folder.path().join("job-manager-2"))?])?;
    cluster.start_job_manager(1, &[])?;
    cluster.speak_to(&cluster.job_managers[1].rest.clone())?;
    query.wait_for_checkpoints(&cluster, 1).await?;
    for which in [0, 2] {
        cluster.start_job_manager(which, &[])?;
    }
    wait::until("the old group to notice the restore", async || {
        let logs = cluster.job_managers[0].log()? + &cluster.job_managers[2].log()?;
        Ok(logs.contains("from before a `millrace cluster restore`").then_some(()))
    })
    .await?;
    assert_eq!(cluster.client.members().await?.members.len(), 1);
    query.is_exact(&cluster).await
}

#[tokio::test]
async fn a_restore_lets_in_no_tenant_that_was_purged_or_suspended_since() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 0, 0, &OPTIONS).await?;
    let backup = folder.path().join("backup");
    let client_of = |cluster: &Processes, tenant| cluster.access().of_tenant(tenant).jobs(&cluster.address());
    for tenant in ["acme", "gone", "other", "unpaid"] {
        cluster.client.add_tenant(tenant).await?;
    }
    let earlier = client_of(&cluster, "acme")?;
    earlier.run(&Pipe::IDLE.write(folder.path())?, Run::default()).await?;
    earlier.client.create_token(&serde_json::from_value(json!({ "role": "developer" }))?).await?;
    cluster_command(&["backup", text(&backup)?, "-m", &cluster.address()])?;
    for tenant in ["acme", "gone"] {
        cluster.client.purge_tenant(tenant).await?;
    }
    cluster.client.add_tenant("acme").await?;
    cluster.client.suspend_tenant("unpaid", true).await?;
    for tenant in ["acme", "other"] {
        client_of(&cluster, tenant)?.client.append("late", Bytes::from("a record\n")).await?;
    }
    // A new leader brings the ledger up to date before it serves.
    cluster.restart_job_manager().await?;
    cluster.client.overview().await?;
    cluster.job_manager().kill()?;
    cluster_command(&["restore", text(&backup)?, "--data-dir", text(&folder.path().join("job-manager"))?])?;
    cluster.start_job_manager(0, &[])?;

    let tenants = cluster.client.tenants().await?.tenants;
    let suspended: Vec<_> = tenants.iter().filter(|tenant| tenant.suspended).map(|tenant| &tenant.name).collect();
    assert_eq!(suspended, ["acme", "gone", "unpaid"]);
    cluster.client.suspend_tenant("acme", false).await?;
    assert!(earlier.client.tokens().await?.tokens.is_empty());
    for tenant in ["acme", "other"] {
        let client = client_of(&cluster, tenant)?.client.clone();
        assert_eq!((client.streams().await?.streams.len(), client.jobs().await?.jobs.len()), (1, 0), "{tenant}");
    }
    Ok(())
}

#[tokio::test]
async fn a_job_that_began_and_ended_since_the_backup_is_known_after_a_restore() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 1, 1, &OPTIONS).await?;
    let backup = folder.path().join("backup");
    cluster_command(&["backup", text(&backup)?, "-m", &cluster.address()])?;
    let job = cluster.run(&Pipe::IDLE.write(folder.path())?, Run::default()).await?;
    checkpoints::stop_at_last(&cluster, &job, &folder.path().join("savepoints")).await?;
    cluster.wait_finished(&job).await?;
    cluster.restart_job_manager().await?;
    cluster.client.overview().await?;
    cluster.job_manager().kill()?;
    cluster_command(&["restore", text(&backup)?, "--data-dir", text(&folder.path().join("job-manager"))?])?;
    cluster.start_job_manager(0, &[])?;
    assert_eq!(cluster.client.job(&job).await?.state, JobStatus::Finished);
    Ok(())
}
