//! A job that copies a topic through planned work and a restored backup. librdkafka writes its input and reads its output.

use std::ops::Range;

use anyhow::{Result, ensure};
use millrace_tests::checkpoints;
use millrace_tests::jobs::Run;
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::kafka_client::OtherClient;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;

const OPTIONS: [&str; 6] =
    ["--file-root", "/", "-D", "heartbeat.timeout=10 s", "-D", "jobmanager.adoption.timeout=1 s"];

/// Adds numbers to the source, and waits until they are in the target's open transactions.
fn feed(other: &mut OtherClient, Range { start, end }: Range<u32>) -> Result<()> {
    let script = format!(
        "send(source, [{{'value': str(n), 'partition': n % 2}} for n in range({start}, {end})])\n\
         until(lambda: set(map(int, values(target, 'read_uncommitted'))) >= set(range({end})))"
    );
    other.run(&script).map(drop)
}

/// Checks that no transaction holds readers up, and that they see each number below `end` once.
fn expect(other: &mut OtherClient, end: u32) -> Result<()> {
    let found = other.run("assert settle(target)\nanswer(sorted(map(int, values(target))))")?;
    assert_eq!(serde_json::from_value::<Vec<u32>>(found)?, Vec::from_iter(0..end));
    Ok(())
}

async fn checkpoint(cluster: &Processes, job: &str) -> Result<()> {
    cluster.wait_running(job).await?;
    let id = checkpoints::take(cluster, job).await?;
    checkpoints::wait_for(cluster, job, |stats| stats.latest >= Some(id)).await.map(drop)
}

fn cluster_command(arguments: &[&str]) -> Result<()> {
    let (succeeded, text) = run_to_end(&[&["cluster"], arguments].concat())?;
    ensure!(succeeded, "{text}");
    Ok(())
}

#[tokio::test]
async fn a_kafka_sink_writes_each_record_once_through_a_drain_and_a_restore() -> Result<()> {
    let (broker, folder) = (KafkaBroker::shared().await?, tempfile::tempdir()?);
    let (source, target) = (broker.topic("in"), broker.topic("out"));
    let mut other = OtherClient::start(&broker.address())?;
    other.run(&format!("source, target = {source:?}, {target:?}\ncreate(source, 2)\ncreate(target)"))?;
    let address = broker.address();
    let mut cluster =
        Processes::start(folder.path(), 2, 1, &[&OPTIONS[..], &["--kafka-broker", &address]].concat()).await?;
    let properties = format!("properties = {{ \"bootstrap.servers\" = \"{address}\" }}");
    let (from, to) = (format!("topics = [{source:?}], {properties}"), format!("topic = {target:?}, {properties}"));
    let run = Run { parallelism: 2, options: vec![("execution.checkpointing.interval", "1 h")], ..Run::default() };
    let job = cluster.run(&Pipe::new(("kafka", &from), ("kafka", &to)).write(folder.path())?, run).await?;

    // No slot is free, so the job waits at its barrier. It must leave no transaction open meanwhile.
    feed(&mut other, 0..100)?;
    cluster.wait_running(&job).await?;
    cluster.task_managers.remove(0).terminate()?;
    expect(&mut other, 100)?;
    cluster.add_task_manager()?;
    feed(&mut other, 100..200)?;
    assert!(cluster.client.exceptions(&job).await?.exception_history.entries.is_empty());

    let (backup, data) = (folder.path().join("backup"), folder.path().join("job-manager"));
    cluster_command(&["backup", &backup.to_string_lossy(), "-m", &cluster.address()])?;
    checkpoint(&cluster, &job).await?;
    expect(&mut other, 200)?;
    feed(&mut other, 200..300)?;
    cluster.job_manager().kill()?;
    cluster_command(&["restore", &backup.to_string_lossy(), "--data-dir", &data.to_string_lossy()])?;
    cluster.start_job_manager(0, &[])?;
    cluster.wait_running(&job).await?;
    feed(&mut other, 300..400)?;
    checkpoint(&cluster, &job).await?;
    expect(&mut other, 400)
}
