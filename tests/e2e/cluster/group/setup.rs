//! What an operator meets when setting up a group: its first minute, a login, and TaskManagers behind mapped ports.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::{Client, ClientOptions};
use millrace_test_servers::free_address;
use millrace_tests::process::Process;
use millrace_tests::processes::Processes;
use millrace_tests::{repository, wait};
use millrace_types::VersionRange;

use super::OPTIONS;

#[tokio::test]
async fn a_new_group_takes_the_newest_version_when_its_last_member_starts() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut rest = Vec::new();
    let mut rpc = Vec::new();
    let mut peers = Vec::new();
    for id in 1..=3 {
        let (own_rest, own_rpc) = (free_address()?, free_address()?);
        peers.push(format!("{id}={own_rpc}:{}", own_rest.rsplit_once(':').context("a port")?.1));
        rest.push(own_rest);
        rpc.push(own_rpc);
    }

    let start = |index: usize| {
        let name = format!("job-manager-{index}");
        let arguments = [
            "jobmanager".to_owned(),
            format!("--id={}", index + 1),
            format!("--peers={}", peers.join(",")),
            format!("--listen={}", rest[index]),
            format!("--rpc={}", rpc[index]),
            format!("--data-dir={}", folder.path().join(&name).display()),
            format!("-Dhigh-availability.storageDir={}", folder.path().join("shared").display()),
            // The test would time out if the cluster waited as it does after an upgrade.
            "-Dcluster.version.raise-delay=1h".to_owned(),
        ];
        Process::start(folder.path(), &name, &arguments)
    };
    let client = Client::new(&rest[0], &ClientOptions::default())?;

    // Two members elect a leader, which cannot know the release of the third.
    let _majority = [start(0)?, start(1)?];
    wait::until("a leader", async || Ok(client.overview().await.ok())).await?;
    assert_eq!(client.members().await?.cluster_version, VersionRange::THIS_RELEASE.min.0);

    let _last = start(2)?;
    wait::until("the newest version", async || {
        Ok(client.members().await.ok().filter(|group| group.cluster_version == group.newest_version).map(drop))
    })
    .await
}

#[tokio::test]
async fn a_login_outlives_the_member_that_it_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start_group(folder.path(), 3, 0, 0, &OPTIONS).await?;
    let millrace = |arguments: &[&str]| {
        let mut command = Command::new(repository::millrace()?);
        let output = command.args(arguments).env("XDG_CONFIG_HOME", folder.path().join("config")).output()?;
        ensure!(output.status.success(), "millrace {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    };

    // The members know each other by their IP addresses.
    let named = cluster.job_managers[0].rest.replace("127.0.0.1", "localhost");
    millrace(&["login", "production", "-m", &named])?;
    cluster.job_managers[0].kill()?;
    cluster.leader().await?;

    millrace(&["list"])?;
    millrace(&["login", "production"])?;
    millrace(&["list"])
}

#[tokio::test]
async fn a_taskmanager_registers_with_the_address_that_it_advertises() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 0, 1, &[]).await?;
    let listen = free_address()?;
    let outer = free_address()?.replace("127.0.0.1", "localhost");

    cluster.add_task_manager_with(&["--listen", &listen, "--advertise", &outer])?;
    cluster.wait_for_slots(1, 1).await?;

    let listed = serde_json::to_value(cluster.client.task_managers().await?)?;
    let port: u16 = outer.rsplit_once(':').context("a port")?.1.parse()?;
    assert_eq!(listed["taskmanagers"][0]["dataPort"], port, "{listed}");
    Ok(())
}
