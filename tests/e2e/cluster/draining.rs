//! TaskManagers that drain: their jobs move at a barrier, and nothing counts as a failure.

use std::net::TcpListener;

use anyhow::{Result, ensure};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::{Process, run_to_end};
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;
use millrace_tests::user::User;

/// Even on a busy machine no TaskManager counts as lost, and none gives up draining.
const PATIENT: [&str; 8] = [
    "--file-root",
    "/",
    "-D",
    "heartbeat.timeout=10 s",
    "-D",
    "taskmanager.drain.timeout=2 min",
    "-D",
    "jobmanager.adoption.timeout=20 s",
];

fn drain(cluster: &Processes, task_manager: &Process, further: &[&str]) -> Result<(bool, String)> {
    let id = task_manager.announced("TaskManager ")?;
    run_to_end(&[&["cluster", "drain", &id, "-m", &cluster.address()], further].concat())
}

async fn assert_no_failure(cluster: &Processes, job: &str) -> Result<()> {
    cluster.wait_running(job).await?;
    let history = cluster.client.exceptions(job).await?.exception_history;
    ensure!(history.entries.is_empty(), "{history:?}");
    Ok(())
}

/// The job has no restart strategy, so a failure would end it. Its windows delete state between the moves.
#[tokio::test]
async fn a_job_without_checkpoints_survives_the_replacement_of_all_task_managers() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 1, &PATIENT).await?;
    let query = Query::start(&cluster, folder.path(), "q5", 2, &[]).await?;

    // No slot is free, so the job waits at its barrier.
    cluster.task_managers.remove(0).terminate()?;
    cluster.add_task_manager()?;
    assert_no_failure(&cluster, &query.job).await?;

    let (is_empty, said) = drain(&cluster, &cluster.task_managers[0], &["--timeout", "200ms"])?;
    assert!(!is_empty && said.contains("0 free slots"), "{said}");
    // The drain outlasts the leader.
    cluster.restart_job_manager().await?;
    cluster.add_task_manager()?;
    millrace_tests::wait::until("the job to move", async || {
        Ok(query.attempts(&cluster).await.ok().filter(|all| all.iter().all(|(attempt, _)| *attempt == 2)))
    })
    .await?;
    let (is_empty, said) = drain(&cluster, &cluster.task_managers[0], &[])?;
    assert!(is_empty && said.contains("is empty"), "{said}");
    assert_eq!(cluster.client.overview().await?.slots_available, 0);
    assert!(drain(&cluster, &cluster.task_managers[0], &["--undo"])?.0);
    cluster.wait_for_slots(3, 1).await?;
    assert_no_failure(&cluster, &query.job).await?;
    query.is_exact(&cluster).await
}

/// Without checkpoints, the sink appends each record at once, so a replay would show.
#[tokio::test]
async fn a_drain_replays_no_record() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 3, 1, &PATIENT).await?;
    let user = User::new(&cluster.address(), "none")?;
    let pipe = Pipe::new(("datagen", "kind = \"sequence\", rows-per-second = 2000"), ("stream", "name = \"out\""));
    let job = cluster.run(&pipe.write(folder.path())?, Run::default()).await?;
    let follow = || user.http.get(user.url("/streams/out?from=0&follow=true"));
    let open = async || Ok(millrace_tests::follower::Follower::open(follow()).await.ok());
    let mut follower = millrace_tests::wait::until("the stream", open).await?;
    let mut lines = Vec::new();
    for _ in 0..2 {
        lines.extend(follower.lines(1_000).await?);
        let running = cluster.running(&job).await?;
        cluster.task_managers.remove(running).terminate()?;
        assert_no_failure(&cluster, &job).await?;
    }
    let written = user.http.get(user.url("/streams/out?from=0")).send().await?.text().await?.lines().count();
    lines.extend(follower.lines(written + 1_000 - lines.len()).await?);
    let numbers: Vec<u64> = lines.iter().map(|line| line.parse().unwrap()).collect();
    assert!(numbers.windows(2).all(|pair| pair[1] == pair[0] + 1), "a record is missing or repeated");
    Ok(())
}

/// The first address accepts connections and never answers, like that of a deleted pod.
#[tokio::test]
async fn a_task_manager_does_not_wait_for_a_silent_job_manager() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 0, 0, &[]).await?;
    let silent = TcpListener::bind("127.0.0.1:0")?;
    // The leader comes last, as given and when sorted.
    let addresses = format!("{},{}", silent.local_addr()?, cluster.rpc_address().replace("127.0.0.1", "localhost"));
    let data = folder.path().join("worker");
    let arguments = ["taskmanager", "--jobmanager", &addresses, "--data-dir", &data.to_string_lossy()];
    let worker = Process::start(folder.path(), "worker", &arguments.map(str::to_owned))?;
    // Asking them in turn would have reached the leader only after a timeout, which is logged.
    assert!(!worker.log()?.contains("cannot be reached"), "{}", worker.log()?);
    Ok(())
}

#[tokio::test]
async fn results_that_went_with_the_leader_after_a_move_are_an_error() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 1, &PATIENT).await?;
    let job = cluster.run(&Pipe::new(Pipe::IDLE.from, ("collect", "")).write(folder.path())?, Run::default()).await?;
    cluster.wait_running(&job).await?;
    let running = cluster.running(&job).await?;
    cluster.task_managers.remove(running).terminate()?;
    cluster.restart_job_manager().await?;
    cluster.wait_running(&job).await?;
    let user = User::new(&cluster.address(), "none")?;
    let results =
        || millrace_tests::answer::Answer::to(user.http.get(user.url(&format!("/jobs/{job}/results?from=0"))));
    results().await?.refused(410, "previous leader")?;
    results().await?.ok().map(drop)
}
