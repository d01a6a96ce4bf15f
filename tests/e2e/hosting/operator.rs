//! Stories of a tenant and the operator of its cluster. Between any two things that the tenant does, the operator lowers
//! quotas, withdraws grants, suspends it, or drains its jobs to a machine that cannot run them.
//!
//! After each story every acknowledged record has come out once, every number was counted once, and the tenant's bytes on
//! disk are its metered bytes. `MILLRACE_SEED=N` tells one story again; `just acceptance operator` tells more.

mod stage;

use anyhow::{Context, Result};
use millrace_types::Quota;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use stage::Stage;

const ROUNDS: usize = 3;
const ACCEPTANCE_STORIES: u64 = 30;

#[derive(Debug, Clone, Copy)]
enum Harm {
    /// Lowers the quotas that the bits of a number select.
    LowerQuotas(u32),
    WithdrawGrants,
    Suspend,
    MisconfigureTaskManager,
    KillCompiler,
}

/// The numbers select one of the tenant's jobs.
#[derive(Debug, Clone, Copy)]
enum Verb {
    Upgrade(usize),
    Savepoint(usize),
    CancelAndResume(usize),
    RestartLeaderAndDrain,
    KillTaskManager,
}

fn plan(seed: u64) -> Vec<(Harm, Verb)> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut round = || {
        let (lower, job) = (Harm::LowerQuotas(random.random()), random.random_range(0..stage::JOBS));
        let harms = [
            lower,
            lower,
            // Among many lowered quotas, another one nearly always refuses an upgrade before this one is met.
            Harm::LowerQuotas(1 << Quota::ALL.iter().position(|quota| *quota == Quota::SavepointBytes)?),
            Harm::WithdrawGrants,
            Harm::Suspend,
            Harm::MisconfigureTaskManager,
            Harm::KillCompiler,
        ];
        let verbs = [
            Verb::Upgrade(job),
            Verb::Upgrade(job),
            Verb::Savepoint(job),
            Verb::CancelAndResume(job),
            Verb::RestartLeaderAndDrain,
            Verb::KillTaskManager,
        ];
        harms.choose(&mut random).copied().zip(verbs.choose(&mut random).copied())
    };
    (0..ROUNDS).filter_map(|_| round()).collect()
}

async fn tell(seed: u64, folder: &std::path::Path) -> Result<()> {
    let rounds = plan(seed);
    println!("MILLRACE_SEED={seed}: {rounds:?}");
    let mut stage = Stage::set(folder).await?;
    for (harm, verb) in rounds {
        stage.harm(harm).await.with_context(|| format!("during {harm:?}"))?;
        stage.act(verb).await.with_context(|| format!("during {verb:?} after {harm:?}"))?;
        stage.relent().await.with_context(|| format!("after {harm:?} and {verb:?}"))?;
    }
    stage.finish().await.context("at the end")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_that_the_operator_does_costs_a_tenant_its_state() -> Result<()> {
    millrace_tests::seeds::tell_each(ACCEPTANCE_STORIES, tell).await
}
