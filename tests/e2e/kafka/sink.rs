//! Jobs that copy a topic, and are killed, cancelled and restored. Each ends with every record once, as librdkafka
//! reads them, or with a failure that names what is missing.

use std::ops::Range;

use anyhow::{Context, Result, bail};
use millrace_client::api::SavepointTriggerRequest;
use millrace_tests::checkpoints::{self, Savepoint};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::kafka_client::OtherClient;
use millrace_tests::native_bundle::write_bundle;
use tempfile::TempDir;

/// A cluster, and the topics `source` and `target` of its jobs. Checkpoints are taken only on request.
struct Stage {
    cluster: Cluster,
    broker: &'static KafkaBroker,
    other: OtherClient,
    source: String,
    target: String,
    folder: TempDir,
}

/// How a job differs from the usual one.
#[derive(Clone, Copy, Default)]
struct Job<'a> {
    /// Further options of the source and of the sink, each followed by a comma.
    source: &'a str,
    sink: &'a str,
    format: Option<&'a str>,
    from: Option<&'a str>,
    parallelism: u32,
}

impl Stage {
    async fn new(partitions: u32) -> Result<Self> {
        let broker = KafkaBroker::shared().await?;
        let folder = tempfile::tempdir()?;
        let cluster = Cluster::start(folder.path(), &["--slots", "6"])?;
        let other = OtherClient::start(&broker.address())?;
        let mut stage = Self { cluster, broker, other, source: broker.topic("in"), target: String::new(), folder };
        let config = "{'message.timestamp.after.max.ms': str(2**62)}";
        stage.other.run(&format!("source = {:?}\ncreate(source, {partitions}, {config})", stage.source))?;
        stage.new_target("")?;
        Ok(stage)
    }

    fn new_target(&mut self, config: &str) -> Result<()> {
        self.target = self.broker.topic("out");
        self.other.run(&format!("target = {:?}\ncreate(target, config={{{config}}})", self.target)).map(drop)
    }

    async fn run(&self, job: Job<'_>) -> Result<String> {
        let properties = format!("properties = {{ \"bootstrap.servers\" = \"{}\" }}", self.broker.address());
        let graph = format!(
            "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ topics = [{:?}], {} {properties} }} }}\n\
             [graph.nodes.to]\nnative-sink = {{ connector = \"kafka\", options = {{ topic = {:?}, {} {properties} }} }}\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = {:?}\n",
            self.source,
            job.source,
            self.target,
            job.sink,
            job.format.unwrap_or("raw"),
        );
        let checkpoints = self.folder.path().join("checkpoints").display().to_string();
        let options = vec![
            ("execution.checkpointing.interval", "1 h"),
            ("execution.checkpointing.dir", checkpoints.as_str()),
            ("execution.checkpointing.num-retained", "5"),
            ("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION"),
            ("restart-strategy.type", "none"),
        ];
        let run = Run { options, from: job.from, parallelism: job.parallelism, ..Run::default() };
        self.cluster.run(&write_bundle(self.folder.path(), &graph)?, run).await
    }

    /// Adds numbers to all partitions of the source, and waits until the target has `stored` records, committed or not.
    fn feed(&mut self, numbers: Range<u32>, stored: usize) -> Result<()> {
        let Range { start, end } = numbers;
        self.other.run(&format!(
            "count = partition_count(source)\n\
             send(source, [{{'value': str(n), 'partition': n % count}} for n in range({start}, {end})])\n\
             until(lambda: len(values(target, 'read_uncommitted')) >= {stored})"
        ))?;
        Ok(())
    }

    /// Takes a checkpoint and returns its location.
    async fn checkpoint(&self, job: &str) -> Result<String> {
        self.cluster.wait_running(job).await?;
        let id = checkpoints::take(&self.cluster, job).await?;
        let stats = checkpoints::wait_for(&self.cluster, job, |stats| stats.latest >= Some(id)).await?;
        stats.latest_path.context("a checkpoint without a path")
    }

    async fn savepoint(&self, job: &str) -> Result<String> {
        self.cluster.wait_running(job).await?;
        let target_directory = Some(self.folder.path().join("savepoints").display().to_string());
        let request = SavepointTriggerRequest { target_directory, ..SavepointTriggerRequest::default() };
        let trigger = self.cluster.client.savepoint(job, &request).await?;
        match checkpoints::ended(&self.cluster.client, job, &trigger.request_id).await? {
            Savepoint::Complete(location) => Ok(location),
            other => bail!("the savepoint is {other:?}"),
        }
    }

    async fn cancel(&self, job: &str) -> Result<()> {
        self.cluster.client.cancel(job).await?;
        self.cluster.wait_for(job, |details| details.state.is_terminal()).await.map(drop)
    }

    /// Loses the machine with its data folder, and starts a new cluster.
    fn replace_cluster(&mut self) -> Result<()> {
        self.cluster.kill()?;
        std::fs::remove_dir_all(self.folder.path().join("data"))?;
        self.cluster = Cluster::start(self.folder.path(), &["--slots", "6"])?;
        Ok(())
    }

    /// Checks that no transaction holds readers up, and that they see these numbers.
    fn expect(&mut self, numbers: impl IntoIterator<Item = u32>) -> Result<()> {
        let found = self.other.run("assert settle(target)\nanswer(sorted(map(int, values(target))))")?;
        let mut expected: Vec<u32> = numbers.into_iter().collect();
        expected.sort_unstable();
        assert_eq!(serde_json::from_value::<Vec<u32>>(found)?, expected);
        Ok(())
    }

    /// Returns the failure of a job that must not start.
    async fn failure(&self, job: Job<'_>) -> Result<String> {
        let job = self.run(job).await?;
        match self.cluster.wait_running(&job).await {
            Ok(_) => bail!("job {job} runs, and reports nothing"),
            Err(_) => self.cluster.wait_failed(&job).await,
        }
    }
}

#[tokio::test]
async fn a_copy_with_another_topic_leaves_the_transaction_of_a_running_job_open() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let job = stage.run(Job::default()).await?;
    stage.feed(0..10, 10)?;
    let savepoint = stage.savepoint(&job).await?;

    stage.new_target("")?;
    let copy = stage.run(Job { from: Some(&savepoint), ..Job::default() }).await?;
    stage.checkpoint(&copy).await?;
    assert!(stage.broker.open_transactions().await?.iter().any(|id| id.contains(&job)));

    stage.checkpoint(&job).await?;
    stage.cancel(&job).await
}

/// librdkafka plays a TaskManager that counts as lost, and still writes after its successor has started.
#[tokio::test]
async fn a_transaction_that_an_earlier_attempt_opens_late_is_aborted() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let job = stage.run(Job::default()).await?;
    stage.feed(0..10, 10)?;
    let open = stage.broker.open_transactions().await?;
    let earlier = format!("{}0", open.iter().find(|id| id.contains(&job)).context("the job's transaction")?);
    stage.cluster.kill_and_restart()?;
    stage.feed(0..0, 20)?;
    stage.other.run(&format!(
        "late = Producer({{'bootstrap.servers': {:?}, 'transactional.id': {earlier:?}}})\n\
         late.init_transactions()\nlate.begin_transaction()\nlate.produce(target, '99')\nlate.flush()",
        stage.broker.address()
    ))?;
    stage.checkpoint(&job).await?;
    stage.expect(0..10)?;
    stage.cancel(&job).await
}

#[tokio::test]
async fn records_of_a_savepoint_that_a_crash_has_aborted_are_named_and_can_be_written_again() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let job = stage.run(Job::default()).await?;
    stage.feed(0..100, 100)?;
    stage.checkpoint(&job).await?;
    stage.expect(0..100)?;
    stage.feed(100..200, 200)?;
    let savepoint = stage.savepoint(&job).await?;
    stage.cluster.kill_and_restart()?;
    stage.feed(0..0, 300)?;
    stage.cancel(&job).await?;

    let restored = Job { from: Some(&savepoint), ..Job::default() };
    let missing = format!("dropped its 100 records in topic {:?}, partition 0, offsets 101 to 200", stage.target);
    for sink in ["", "lost = \"log-unknown\","] {
        let failure = stage.failure(Job { sink, ..restored }).await?;
        assert!(failure.contains(&missing) && failure.contains("\"rewrite\""), "{failure}");
    }
    let job = stage.run(Job { sink: "lost = \"log\",", ..restored }).await?;
    stage.cluster.wait_running(&job).await?;
    let log = stage.cluster.client.log(&job, None, None).await?.log;
    assert!(log.contains(&missing), "{log}");
    stage.cancel(&job).await?;

    let job = stage.run(Job { sink: "lost = \"rewrite\",", ..restored }).await?;
    stage.feed(0..0, 400)?;
    // The copies are not committed yet, so the next attempt makes its own.
    stage.cluster.kill_and_restart()?;
    stage.feed(200..300, 600)?;
    stage.checkpoint(&job).await?;
    stage.expect(0..300)?;
    stage.cancel(&job).await
}

#[tokio::test]
async fn an_outcome_that_nothing_proves_is_reported_as_unknown_with_the_option_that_goes_on() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let sink = format!("transactional-id-prefix = {:?},", stage.source);
    let job = stage.run(Job { sink: &sink, ..Job::default() }).await?;
    stage.feed(0..10, 10)?;
    let savepoint = stage.savepoint(&job).await?;
    stage.cancel(&job).await?;
    let open = stage.broker.open_transactions().await?;
    let id = open.iter().find(|id| id.starts_with(&stage.source)).context("the savepoint's transaction")?;
    stage.other.run(&format!(
        "Producer({{**SETTINGS, 'transactional.id': {id:?}}}).init_transactions(120)\n\
         assert settle(target)\ndelete_records(target, 0, 5)"
    ))?;
    let restored = |sink| Job { sink, from: Some(&savepoint), ..Job::default() };
    let failure = stage.failure(restored("lost = \"rewrite\",")).await?;
    assert!(failure.contains("dropped its 10 records") && failure.contains("cannot be written again"), "{failure}");

    stage.other.run("delete_records(target, 0, -1)")?;
    for sink in ["", "lost = \"rewrite\","] {
        let failure = stage.failure(restored(sink)).await?;
        let words = ["is unknown", "Its 10 records", "offsets 0 to 9", "\"log-unknown\""];
        assert!(words.iter().all(|words| failure.contains(words)), "{failure}");
    }
    let job = stage.run(restored("lost = \"log-unknown\",")).await?;
    stage.feed(10..15, 5)?;
    stage.checkpoint(&job).await?;
    let log = stage.cluster.client.log(&job, None, None).await?.log;
    assert!(log.contains("is unknown"), "{log}");
    stage.expect(10..15)
}

#[tokio::test]
async fn records_of_a_savepoint_survive_a_cancel_and_a_rescale_however_often_it_is_restored() -> Result<()> {
    let mut stage = Stage::new(3).await?;
    let job = stage.run(Job { parallelism: 3, ..Job::default() }).await?;
    stage.feed(0..30, 30)?;
    let savepoint = stage.savepoint(&job).await?;
    stage.feed(30..60, 60)?;
    stage.cancel(&job).await?;

    // This job leaves prepared transactions open, which the next one has to recognize.
    let job = stage.run(Job { from: Some(&savepoint), parallelism: 4, ..Job::default() }).await?;
    stage.feed(0..0, 90)?;
    stage.savepoint(&job).await?;
    stage.cancel(&job).await?;

    let job = stage.run(Job { from: Some(&savepoint), parallelism: 2, ..Job::default() }).await?;
    stage.feed(0..0, 120)?;
    let savepoint = stage.savepoint(&job).await?;
    stage.cancel(&job).await?;

    stage.run(Job { from: Some(&savepoint), sink: "guarantee = \"at-least-once\",", ..Job::default() }).await?;
    stage.feed(60..70, 130)?;
    stage.expect(0..70)
}

#[tokio::test]
async fn a_transaction_that_times_out_is_reported_only_if_a_snapshot_covers_it() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let short = Job { sink: "transaction-timeout-ms = 8000,", ..Job::default() };
    let job = stage.run(short).await?;
    stage.feed(0..3, 3)?;
    let savepoint = stage.savepoint(&job).await?;
    stage.feed(3..5, 5)?;
    stage.expect(0..0)?;
    assert!(checkpoints::take(&stage.cluster, &job).await.is_err());
    let failure = stage.cluster.wait_failed(&job).await?;
    assert!(failure.contains("transaction-timeout-ms") && !failure.contains("dropped"), "{failure}");
    let failure = stage.failure(Job { from: Some(&savepoint), ..short }).await?;
    assert!(failure.contains("dropped its 3 records") && failure.contains("offsets 0 to 2"), "{failure}");
    Ok(())
}

#[tokio::test]
async fn a_job_on_a_new_cluster_aborts_what_its_predecessor_left_and_finds_older_checkpoints_committed() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let job = stage.run(Job::default()).await?;
    let mut taken = Vec::new();
    for end in [10, 20] {
        stage.feed(end - 10..end, end as usize)?;
        taken.push(stage.checkpoint(&job).await?);
        stage.expect(0..end)?;
    }
    // This checkpoint names no transaction.
    let idle = stage.checkpoint(&job).await?;
    stage.feed(20..30, 30)?;
    stage.replace_cluster()?;
    let job = stage.run(Job { from: Some(&idle), ..Job::default() }).await?;
    stage.feed(0..0, 40)?;
    stage.checkpoint(&job).await?;
    stage.expect(0..30)?;
    stage.cancel(&job).await?;

    let job = stage.run(Job { from: Some(&taken[0]), ..Job::default() }).await?;
    stage.cluster.wait_running(&job).await?;
    stage.feed(0..0, 60)?;
    stage.checkpoint(&job).await?;
    stage.expect((0..30).chain(10..30))
}

#[tokio::test]
async fn a_running_job_is_disturbed_by_no_other_job() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    let sink = format!("transactional-id-prefix = {:?},", stage.source);
    let prefixed = Job { sink: &sink, ..Job::default() };
    let first = stage.run(prefixed).await?;
    stage.feed(0..10, 10)?;
    let savepoint = stage.savepoint(&first).await?;
    stage.feed(10..20, 20)?;
    let refused = stage.run(prefixed).await.unwrap_err().to_string();
    assert!(refused.contains(&first) && refused.contains("transactional-id-prefix"), "{refused}");

    // A copy on this cluster, with the same topic.
    let copy = stage.run(Job { from: Some(&savepoint), ..Job::default() }).await?;
    stage.feed(0..0, 30)?;
    stage.cancel(&copy).await?;

    // On another cluster: a copy with a topic of its own, and a stranger with the same prefix and topic.
    let mut elsewhere = Stage::new(1).await?;
    elsewhere.source.clone_from(&stage.source);
    let copy = elsewhere.run(Job { from: Some(&savepoint), ..prefixed }).await?;
    elsewhere.feed(0..0, 10)?;
    elsewhere.cancel(&copy).await?;
    elsewhere.target.clone_from(&stage.target);
    let stranger = elsewhere.run(prefixed).await?;
    stage.feed(0..0, 50)?;
    elsewhere.cancel(&stranger).await?;

    stage.checkpoint(&first).await?;
    stage.expect(0..20)?;
    let savepoint = checkpoints::stop_at_last(&stage.cluster, &first, &stage.folder.path().join("last")).await?;
    let successor = stage.run(Job { from: Some(&savepoint), ..prefixed }).await?;
    stage.cluster.wait_running(&successor).await.map(drop)
}

#[tokio::test]
async fn only_refused_timestamps_of_the_stream_are_replaced_and_other_refusals_give_the_brokers_words() -> Result<()> {
    let mut stage = Stage::new(1).await?;
    stage.other.run(
        "now = int(time.time() * 1000)\ntimes = [now - 5, now + 30 * 60_000, now + 7 * 86_400_000, now]\n\
         send(source, [{'value': str(n) * 2000, 'timestamp': at} for n, at in enumerate(times)])",
    )?;
    let bounded = Job { source: "stop = \"latest\",", ..Job::default() };
    let read = "settle(target)\nfound = [record.timestamp()[1] for record in records(target)]\n";
    stage.new_target("'message.timestamp.after.max.ms': str(2**62)")?;
    stage.cluster.wait_finished(&stage.run(bounded).await?).await?;
    stage.other.run(&format!("{read}assert found == times, found"))?;

    stage.new_target("'message.timestamp.after.max.ms': '3600000'")?;
    stage.cluster.wait_finished(&stage.run(bounded).await?).await?;
    stage.other.run(&format!(
        "{read}assert now <= found.pop(2) <= time.time() * 1000 and found == times[:2] + times[3:], found"
    ))?;

    let sink = "fields = [\"value\", \"timestamp\"],";
    let stated = Job { source: &format!("{} {sink}", bounded.source), sink, format: Some("fields"), ..bounded };
    for (config, job, words) in [
        ("'message.timestamp.after.max.ms': '3600000'", stated, "is out of range"),
        ("'cleanup.policy': 'compact'", bounded, "cannot accept message without key"),
        ("'max.message.bytes': '1000'", bounded, "a record of 20"),
    ] {
        stage.new_target(config)?;
        let failure = stage.cluster.wait_failed(&stage.run(job).await?).await?;
        assert!(failure.contains(words) && failure.contains(&stage.target), "{failure}");
    }
    Ok(())
}
