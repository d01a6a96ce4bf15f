//! A TaskManager returns the memory of a job's state to the system after the job has ended.

use anyhow::{Result, ensure};
use millrace_tests::jobs::Run;
use millrace_tests::processes::Processes;
use millrace_tests::{repository, wait};

/// Number of keys, each with a counter in memory.
const KEYS: &str = "1200000";

/// Minimum size of their state, in bytes. It consists of blocks too small for the allocator to return by itself.
const STATE_BYTES_MIN: u64 = 40 * 1024 * 1024;

#[tokio::test]
async fn memory_of_a_jobs_state_is_returned_after_its_end() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 1, 1, &[]).await?;
    let [task_manager] = cluster.task_managers.as_slice() else { anyhow::bail!("one TaskManager was started") };
    let idle = task_manager.resident_bytes()?;
    let bundle = repository::bundle("nexmark")?;
    let args = vec!["--query", "keys", "--keys", KEYS, "--again", KEYS, "--events", KEYS];
    let job = cluster.run(&bundle, Run { args, ..Run::default() }).await?;
    let mut most = 0;
    wait::until("the job to end", async || {
        most = most.max(task_manager.resident_bytes()?);
        Ok(cluster.client.status(&job).await?.status.is_terminal().then_some(()))
    })
    .await?;
    cluster.wait_finished(&job).await?;
    ensure!(most > idle + STATE_BYTES_MIN, "the job used {most} bytes, and the idle process {idle}");
    wait::until("the memory to be returned", async || {
        Ok((task_manager.resident_bytes()? < idle.midpoint(most)).then_some(()))
    })
    .await
}
