//! Planned changes of the group restart no task: rolling restarts, and other numbers of replicas.

use anyhow::{Context, Result};
use millrace_test_servers::free_address;
use millrace_tests::processes::Processes;
use millrace_tests::wait;

use super::{OPTIONS, run};

async fn ready(cluster: &Processes, which: usize) -> Result<()> {
    let url = format!("http://{}/ready", cluster.job_managers[which].rest);
    wait::until("a member to be ready", async || Ok(reqwest::get(&url).await?.status().is_success().then_some(())))
        .await
}

#[tokio::test]
async fn a_leader_hands_over_in_a_rolling_restart_that_changes_the_timings() -> Result<()> {
    let folder = tempfile::tempdir()?;
    // A handover gives up after the election timeout, which must not happen because the machine is busy.
    let options = [&OPTIONS[..], &["-D", "high-availability.raft.election-timeout=5 s"]].concat();
    let mut cluster = Processes::start_group(folder.path(), 3, 1, 2, &options).await?;
    let query = run(&cluster, folder.path(), "wc").await?;
    query.wait_for_checkpoints(&cluster, 1).await?;
    let before = query.attempts(&cluster).await?;
    for _ in 0..2 {
        let leader = cluster.leader().await?;
        cluster.job_managers[leader].terminate()?;
        let log = cluster.job_managers[leader].log()?;
        assert!(log.contains("has handed over the leadership"), "{log}");
        cluster.start_job_manager(leader, &["-D", "high-availability.raft.heartbeat-interval=200 ms"])?;
        ready(&cluster, leader).await?;
        query.wait_for_checkpoints(&cluster, 1).await?;
    }
    assert_eq!(query.attempts(&cluster).await?, before, "a task was restarted");
    query.is_exact(&cluster).await
}

/// Does what a StatefulSet does when its number of replicas changes.
async fn scale(cluster: &mut Processes, replicas: &[(String, String)]) -> Result<()> {
    let before = cluster.job_managers.len();
    while cluster.job_managers.len() > replicas.len() {
        cluster.job_managers.pop().context("a member")?.terminate()?;
    }
    (before..replicas.len()).try_for_each(|which| cluster.start_replica(which, replicas))?;
    for which in (0..replicas.len()).rev() {
        if which < before {
            cluster.job_managers[which].terminate()?;
            cluster.start_replica(which, replicas)?;
        }
        ready(cluster, which).await?;
    }
    let members = wait::until("the members", async || Ok(cluster.client.members().await.ok())).await?.members;
    assert!(members.iter().map(|member| member.id).eq(1..=replicas.len() as u64), "{members:?}");
    Ok(())
}

#[tokio::test]
#[ignore = "acceptance"]
async fn the_group_follows_its_number_of_replicas_while_a_job_runs() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start_group(folder.path(), 1, 1, 2, &OPTIONS).await?;
    let mut addresses = vec![(cluster.job_managers[0].rest.clone(), cluster.job_managers[0].rpc.clone())];
    for _ in 1..5 {
        addresses.push((free_address()?, free_address()?));
    }
    let query = run(&cluster, folder.path(), "wc").await?;
    query.wait_for_checkpoints(&cluster, 1).await?;
    let before = query.attempts(&cluster).await?;
    for replicas in [1, 3, 5, 3, 2, 1, 3] {
        scale(&mut cluster, &addresses[..replicas]).await.with_context(|| format!("scaling to {replicas}"))?;
        query.wait_for_checkpoints(&cluster, 1).await?;
        assert_eq!(query.attempts(&cluster).await?, before, "scaling to {replicas} restarted a task");
        if replicas == 2 {
            // Member 3 comes back on an empty volume, and member 2 on its old one.
            std::fs::remove_dir_all(folder.path().join("job-manager-3"))?;
        }
    }
    query.is_exact(&cluster).await
}
