//! Short rounds of chaos, as part of all tests; `just chaos` runs longer ones.

use anyhow::{Context, Result};
use millrace_tests::cases;
use millrace_tests::chaos::{self, Fault, Harm, JobPlan, Moment, Plan, Size};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::stories::{self, OwnerStep, Step, Story};
use millrace_types::{CrashAt, CrashPoint};

/// Number of seeds that `seeds` searches.
const SEEDS_MAX: u64 = 400;

/// Together, the short rounds must cover every kind of fault, crash points in both roles, both backends, and both
/// aligned and unaligned barriers.
const COVERED: [&str; 15] = [
    "by TLS beside another tenant",
    "kill TaskManager",
    "all TaskManagers but one",
    "stop TaskManager",
    "fill the disk",
    "kill the JobManager",
    "a TaskManager die at",
    "the JobManager die at",
    "rescale to 4",
    "rescale to 1",
    "while a checkpoint is under way",
    "on disk",
    "on hashmap",
    ", aligned",
    ", unaligned",
];

/// Returns the first three seeds whose plans together cover everything.
fn seeds() -> [u64; 3] {
    let covers = |seed| {
        let plan = Plan::new(seed, Size::Short, 1).to_string();
        (0u32..).zip(COVERED).filter(|(_, text)| plan.contains(text)).map(|(bit, _)| 1 << bit).sum::<u32>()
    };
    let plans: Vec<u32> = (0..SEEDS_MAX).map(covers).collect();
    let all = (1 << COVERED.len()) - 1;
    for (first, a) in (0..).zip(&plans) {
        for (second, b) in (0..).zip(&plans[..first as usize]) {
            let third = (0..).zip(&plans[..second as usize]).find(|(_, c)| a | b | **c == all);
            if let Some((third, _)) = third {
                return [third, second, first];
            }
        }
    }
    panic!("no three of the first {SEEDS_MAX} seeds cover {COVERED:?}: look at more, or run more")
}

async fn exact(plan: &Plan) -> Result<()> {
    println!("{plan}");
    let folder = tempfile::tempdir()?;
    let outcome = chaos::run(plan, folder.path(), &mut |line| println!("{line}")).await;
    let outcome = outcome.with_context(|| format!("{plan}"))?;
    println!("{outcome}");
    Ok(())
}

async fn short_round(number: usize) -> Result<()> {
    exact(&Plan::new(seeds()[number], Size::Short, 1)).await
}

cases!(what_a_job_commits_under_chaos_is_exact, short_round: round_0 = 0, round_1 = 1, round_2 = 2);

/// Crashes processes at every point between preparing and committing output, one after the other.
#[tokio::test]
async fn a_process_may_die_at_any_point_of_a_checkpoint() -> Result<()> {
    let passes = 2;
    let task_managers = CrashPoint::OF_TASK_MANAGERS.map(|point| Harm::CrashTaskManager(CrashAt { point, passes }));
    let job_managers = CrashPoint::OF_JOB_MANAGERS.map(|point| Harm::CrashJobManager(CrashAt { point, passes }));
    let faults: Vec<Fault> =
        task_managers.into_iter().chain(job_managers).map(|harm| Fault { when: Moment::Completed(1), harm }).collect();
    let job = JobPlan {
        job_managers: 1,
        secured: false,
        query: "wc",
        rate: 1_000,
        parallelism: 4,
        backend: "hashmap",
        unaligned_after_ms: None,
        interval_ms: Some(150),
        tolerated: 10,
    };
    exact(&Plan { seed: 0, job, faults }).await
}

async fn tell(story: &Story, broker: Option<&KafkaBroker>) -> Result<()> {
    println!("{story}");
    let folder = tempfile::tempdir()?;
    stories::run(story, folder.path(), broker).await.with_context(|| story.to_string())?;
    Ok(())
}

/// Users' actions in random order: `just chaos --stories N` runs more.
async fn story(seed: u64) -> Result<()> {
    tell(&Story::new(seed), None).await
}

cases!(
    what_people_do_in_any_order_leaves_every_record_once, story:
    seed_0 = 0, seed_1 = 1, seed_2 = 2, seed_3 = 3, seed_4 = 4, seed_5 = 5, seed_6 = 6,
    seed_7 = 7, seed_8 = 8, seed_9 = 9, seed_10 = 10, seed_11 = 11, seed_12 = 12, seed_13 = 13,
    seed_14 = 14, seed_15 = 15, seed_16 = 16, seed_17 = 17, seed_18 = 18, seed_19 = 19,
);

/// The same on topics, whose owner acts too: `just acceptance kafka` runs more.
async fn story_with_kafka(number: usize) -> Result<()> {
    // Other tests use this broker too, and beside them a short timeout would expire at any moment.
    let left_out = [OwnerStep::RestartBroker, OwnerStep::TimeOut].map(Step::Owner);
    let is_calm = |story: &Story| !story.steps.iter().any(|step| left_out.contains(step));
    let story = (0..).map(Story::with_kafka).filter(is_calm).nth(number).context("a story")?;
    tell(&story, Some(KafkaBroker::shared().await?)).await
}

cases!(
    stories_with_kafka_leave_every_record_once_or_report_it, story_with_kafka:
    story_0 = 0, story_1 = 1, story_2 = 2, story_3 = 3,
);
