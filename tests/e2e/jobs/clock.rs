//! The machine's wall clock is changed while jobs run: by users, by NTP, or after the machine was suspended.

use anyhow::Result;
use millrace_tests::clock::Clock;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::{checkpoints, repository};

#[tokio::test]
async fn jobs_and_their_checkpoints_go_on_when_the_wall_clock_is_set() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut clock = Clock::new(folder.path())?;
    let cluster = Cluster::start_in(folder.path(), &[], clock.environment())?;
    let options = vec![("execution.checkpointing.interval", "50 ms")];
    let run = Run { args: vec!["unbounded"], options, ..Run::default() };
    let job = cluster.run(&repository::bundle("faulty")?, run).await?;
    let mut completed = checkpoints::wait_for(&cluster, &job, |found| found.completed > 0).await?.completed;
    let begun = cluster.attempts(&job).await?;
    for seconds in [4, 3_600, -7_200, 3_596] {
        clock.step(seconds)?;
        let more = checkpoints::wait_for(&cluster, &job, |found| found.completed > completed + 5).await?;
        completed = more.completed;
        assert_eq!(more.failed, 0, "{more:?} after the clock was set by {seconds} s");
        assert_eq!(cluster.attempts(&job).await?, begun, "nobody was lost, so no task began anew");
    }
    Ok(())
}
