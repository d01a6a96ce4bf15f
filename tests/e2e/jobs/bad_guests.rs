//! Guests that misbehave: each fails its own job with a clear error, and the process continues to work.

use anyhow::{Context, Result};
use millrace_client::api::JobDetails;
use millrace_client::{Client, ClientError, ClientOptions};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::expected::Expected;
use millrace_tests::jobs::Jobs;
use millrace_tests::repository;
use millrace_tests::rows::sorted_rows;
use millrace_types::JobStatus;

/// The tenant whose guests behave.
const NEIGHBOUR: &str = "neighbour";

fn run(fault: &str) -> Run<'_> {
    Run { args: vec![fault], ..Run::default() }
}

/// Faults of the operator: the job fails, and its failure has these texts.
const OPERATOR_FAULTS: [(&str, &[&str]); 13] = [
    ("panic-at-1000", &["MR-TRAP", "breaks", "panicked at record 1000", "fail_at_record_1000"]),
    ("never-returns", &["MR-DEADLINE", "breaks", "taskmanager.sandbox.call-deadline"]),
    ("ten-gib", &["MR-MEMORY", "breaks", "limits.memory"]),
    ("recurses", &["MR-TRAP", "breaks", "stack"]),
    ("returns-an-error", &["MR-GUEST-ERROR", "breaks", "record 17 is not to my liking"]),
    ("malformed-batch", &["MR-CONTRACT", "breaks"]),
    ("truncated-batch", &["MR-CONTRACT", "breaks"]),
    ("unknown-port", &["MR-CONTRACT", "breaks", "port 7"]),
    ("unknown-node", &["MR-CONTRACT", "99"]),
    ("unknown-state", &["MR-CONTRACT", "breaks", "state"]),
    ("counts-too-much", &["MR-CONTRACT", "breaks", "an accumulator's name has 101 bytes"]),
    ("open-fails", &["MR-GUEST-ERROR", "the operator has a reason"]),
    ("emit-in-flush", &["MR-CONTRACT", "flush"]),
];

#[tokio::test]
async fn an_operator_that_misbehaves_fails_its_job_and_nothing_else() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "2", "-D", "taskmanager.sandbox.call-deadline=2 s"])?;
    let bundle = repository::bundle("faulty")?;
    let other = neighbour_on(&cluster).await?;
    let neighbour = other.run(&bundle, run("passes")).await?;
    let before = other.wait_for(&neighbour, |details| sent(details) > 0).await?;
    for (fault, texts) in OPERATOR_FAULTS {
        let mut run = run(fault);
        // This fault needs a flush, and here only discarding an instance causes one.
        run.discard_seed = (fault == "emit-in-flush").then_some(1);
        let job = cluster.run(&bundle, run).await?;
        let failure = cluster.wait_failed(&job).await?;
        for text in texts {
            assert!(failure.contains(text), "{fault}: \"{text}\" is missing in: {failure}");
        }
        assert!(
            failure.contains("What to do:") || fault == "open-fails" || fault == "returns-an-error",
            "{fault}: {failure}"
        );
    }
    assert!(cluster.is_alive());
    let good = cluster.run(&bundle, run("none")).await?;
    cluster.wait_finished(&good).await?;
    let after = other.wait_for(&neighbour, |details| sent(details) > sent(&before)).await?;
    assert_eq!(after.state, JobStatus::Running, "the neighbour ran on");
    assert!(other.attempts(&neighbour).await?.iter().all(|(attempt, _)| *attempt == 0), "and never anew");
    Ok(())
}

/// Connects as a second tenant, so that the two tenants share the processors.
async fn neighbour_on(cluster: &Cluster) -> Result<Jobs> {
    cluster.client.add_tenant(NEIGHBOUR).await?;
    let options = ClientOptions { tenant: Some(NEIGHBOUR.to_owned()), ..ClientOptions::default() };
    Ok(Jobs { client: Client::new(&cluster.address(), &options)? })
}

/// Endless faults: each runs until the neighbour has computed all its rows.
const ENDLESS_FAULTS: [&str; 6] =
    ["floods-the-output", "floods-the-timers", "floods-the-state", "floods-the-log", "never-returns", "ten-gib"];

/// More tasks than the cluster has slots.
const TOO_MANY_TASKS: u32 = 500;

#[tokio::test]
async fn a_neighbour_of_guests_that_misbehave_computes_what_it_should() -> Result<()> {
    let expected = Expected::of("q5", 100_000, 2_000)?;
    let folder = tempfile::tempdir()?;
    let root = folder.path().to_string_lossy().into_owned();
    let mut cluster = Cluster::start(folder.path(), &["--slots", "4", "--file-root", &root])?;
    let other = neighbour_on(&cluster).await?;
    let output = folder.path().join(NEIGHBOUR).join("rows");
    std::fs::create_dir_all(folder.path().join(NEIGHBOUR))?;
    let nexmark = other.client.upload(&repository::bundle("nexmark")?).await?;
    let path = output.to_string_lossy();
    let args = vec!["--query", "q5", "--events", "100000", "--events-per-second", "2000", "--output", &path];
    let query = Run { args, parallelism: 2, ..Run::default() }.request();

    let faulty = repository::bundle("faulty")?;
    let crowd = cluster.run(&faulty, Run { parallelism: TOO_MANY_TASKS, ..run("passes") }).await?;
    cluster.wait_for(&crowd, |details| details.waiting_for.is_some()).await?;
    for fault in ENDLESS_FAULTS {
        let options = vec![
            ("restart-strategy.type", "fixed-delay"),
            ("restart-strategy.fixed-delay.attempts", "1000000"),
            ("restart-strategy.fixed-delay.delay", "10 ms"),
        ];
        let job = cluster.run(&faulty, Run { options, ..run(fault) }).await?;
        let computed = other.client.run(&nexmark, &query).await?.jobid;
        other.wait_finished(&computed).await?;
        expected.compare(sorted_rows(&output)?).with_context(|| format!("beside {fault}"))?;
        std::fs::remove_dir_all(&output)?;
        cluster.client.cancel(&job).await?;
    }
    assert!(cluster.is_alive());
    assert!(cluster.client.job(&crowd).await?.waiting_for.is_some(), "it holds no slots while it waits for more");
    Ok(())
}

/// Returns the number of records sent by the job's first vertex.
fn sent(details: &JobDetails) -> u64 {
    details.vertices.first().map_or(0, |vertex| vertex.metrics.write_records)
}

/// Faults of the builder: the run is refused.
const BUILDER_FAULTS: [(&str, &[&str]); 6] = [
    ("build-loops", &["MR-DEADLINE", "build"]),
    ("build-traps", &["MR-TRAP", "build"]),
    ("build-emits", &["emit", "while the graph was being built"]),
    ("build-fails", &["the builder has a reason"]),
    ("cyclic", &["breaks", "cycle"]),
    ("unknown-component", &["nowhere"]),
];

#[tokio::test]
async fn a_builder_that_misbehaves_is_refused_with_its_reason() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let bundle = repository::bundle("faulty")?;
    for (fault, texts) in BUILDER_FAULTS {
        let Err(error) = cluster.run(&bundle, run(fault)).await else { panic!("{fault} was accepted") };
        assert!(error.downcast_ref::<ClientError>().is_some_and(|error| error.is_status(400)), "{fault}: {error:?}");
        for text in texts {
            assert!(error.to_string().contains(text), "{fault}: \"{text}\" is missing in: {error}");
        }
    }
    assert_eq!(cluster.client.jobs().await?.jobs, [], "nothing was entered");
    let good = cluster.run(&bundle, run("none")).await?;
    cluster.wait_finished(&good).await?;
    Ok(())
}

#[tokio::test]
async fn a_log_flood_is_bounded() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["-D", "taskmanager.sandbox.log-lines-per-second=10"])?;
    let job = cluster.run(&repository::bundle("faulty")?, run("floods-the-log")).await?;
    cluster.wait_finished(&job).await?;
    let log = cluster.client.log(&job, None, None).await?.log;
    assert!(log.contains("line 0") && log.lines().count() < 2_000, "{} lines", log.lines().count());
    Ok(())
}
