//! What happens to a cluster of three JobManagers and two TaskManagers. Afterwards it has them all again.

use anyhow::Result;
use millrace_tests::process::Process;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, wait};
use millrace_types::{CrashAt, CrashPoint};

/// The points that a job with the sink `stream` passes.
const POINTS: [CrashPoint; 7] = [
    CrashPoint::Completed,
    CrashPoint::Committed,
    CrashPoint::Prepared,
    CrashPoint::Acknowledged,
    CrashPoint::Described,
    CrashPoint::Pointed,
    CrashPoint::Notified,
];

#[derive(Debug, Clone, Copy)]
pub(crate) enum Harm {
    KillLeader,
    SuspendLeader,
    KillTaskManager,
    SuspendTaskManager,
    KillEverything,
    /// A process dies between two steps of a checkpoint.
    Crash(CrashPoint),
}

impl Harm {
    /// Returns one of each kind. Consecutive seeds take turns with the points of a crash.
    pub(crate) fn all(seed: u64) -> [Self; 6] {
        let crash = Self::Crash(POINTS[seed as usize % POINTS.len()]);
        [
            Self::KillLeader,
            Self::SuspendLeader,
            Self::KillTaskManager,
            Self::SuspendTaskManager,
            Self::KillEverything,
            crash,
        ]
    }

    pub(crate) async fn befall(self, cluster: &mut Processes, job: &str) -> Result<()> {
        match self {
            Self::KillLeader => cluster.restart_job_manager().await,
            Self::SuspendLeader => {
                let leader = cluster.leader().await?;
                let mut addresses: Vec<String> = cluster.job_managers.iter().map(|one| one.rest.clone()).collect();
                let all = addresses.join(",");
                addresses.remove(leader);
                cluster.job_managers[leader].freeze()?;
                cluster.speak_to(&addresses.join(","))?;
                cluster.leader_after(leader).await?;
                // The old leader wakes up with writes in hand, after the new one has written.
                let before = checkpoints::wait_for(cluster, job, |stats| stats.latest.is_some()).await?;
                checkpoints::wait_for(cluster, job, |stats| stats.latest > before.latest).await?;
                cluster.job_managers[leader].thaw()?;
                cluster.speak_to(&all)
            }
            Self::KillTaskManager => {
                let victim = cluster.running(job).await?;
                cluster.kill_task_manager(victim)?;
                cluster.add_task_manager()
            }
            Self::SuspendTaskManager => {
                let victim = cluster.running(job).await?;
                cluster.task_managers[victim].freeze()?;
                let is_missed = async || Ok(cluster.client.overview().await.ok().filter(|all| all.taskmanagers < 2));
                wait::until("the TaskManager to be missed", is_missed).await?;
                cluster.task_managers[victim].thaw()
            }
            Self::Crash(point) => crash(cluster, point).await,
            Self::KillEverything => {
                cluster.job_managers.iter_mut().try_for_each(|one| one.kill())?;
                (0..2).try_for_each(|_| cluster.kill_task_manager(0))?;
                cluster.replace_dead_job_managers()?;
                (0..2).try_for_each(|_| cluster.add_task_manager())
            }
        }
    }
}

/// Replaces all processes of a role with ones that die at the point, and again with sound ones when one has died.
async fn crash(cluster: &mut Processes, point: CrashPoint) -> Result<()> {
    let at = CrashAt { point, passes: 3 }.to_string();
    let replace = |cluster: &mut Processes, arguments: &[&str]| {
        if CrashPoint::OF_JOB_MANAGERS.contains(&point) {
            return cluster.replace_job_managers_with(arguments);
        }
        cluster.task_managers.clear();
        (0..2).try_for_each(|_| cluster.add_task_manager_with(arguments))
    };
    replace(cluster, &["--crash-at", &at])?;
    wait::until("a process to die", async || {
        let all_live = cluster.task_managers.iter_mut().all(Process::is_alive)
            && cluster.job_managers.iter_mut().all(|one| one.is_alive());
        Ok((!all_live).then_some(()))
    })
    .await?;
    replace(cluster, &[])
}
