//! Positions of the Kafka source when its options, its topics or its cluster change. librdkafka plays the topics' owner.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use millrace_kafka::{Cause, Client, Fetcher, Isolation, KafkaError, Position, Settings, TopicPartition};
use millrace_tests::checkpoints;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::jobs::Jobs;
use millrace_tests::kafka_broker::{self, KafkaBroker};
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;
use millrace_tests::rows::sorted_rows;
use millrace_tests::wait;

const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "200 ms");
const NO_CHECKPOINT_YET: (&str, &str) = ("execution.checkpointing.interval", "1 h");
const NO_RESTARTS: (&str, &str) = ("restart-strategy.type", "none");

/// Jobs that copy topics to one folder.
pub(crate) struct Copying {
    folder: PathBuf,
    pub(crate) servers: String,
}

impl Copying {
    pub(crate) fn new(folder: &Path, name: &str, broker: &KafkaBroker) -> Result<Self> {
        let folder = folder.join(name);
        std::fs::create_dir_all(folder.join("out"))?;
        Ok(Self { folder, servers: broker.address() })
    }

    pub(crate) fn output(&self) -> PathBuf {
        self.folder.join("out")
    }

    /// Takes the options of the source, except for its properties.
    pub(crate) fn bundle(&self, options: &str) -> Result<PathBuf> {
        let graph = format!(
            "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ {options}, \
             properties = {{ \"bootstrap.servers\" = \"{}\" }} }} }}\n\n\
             [graph.nodes.to]\nnative-sink = {{ connector = \"file\", options = {{ path = {:?} }} }}\n\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"raw\"\n",
            self.servers,
            self.output()
        );
        write_bundle(&self.folder, &graph)
    }

    async fn run(&self, jobs: &Jobs, options: &str, from: Option<&str>) -> Result<String> {
        let run = Run { options: vec![CHECKPOINTS, NO_RESTARTS], from, ..Run::default() };
        jobs.run(&self.bundle(options)?, run).await
    }

    async fn refused(&self, jobs: &Jobs, options: &str, from: &str) -> Result<String> {
        Ok(self.run(jobs, options, Some(from)).await.err().context("the job was accepted")?.to_string())
    }

    async fn stop(&self, jobs: &Jobs, job: &str) -> Result<String> {
        checkpoints::stop_at_last(jobs, job, &self.folder.join(job)).await
    }

    /// Waits until the folder has as many rows as there are words, and compares them.
    async fn expect(&self, words: &str) -> Result<()> {
        let mut expected: Vec<_> = words.split(' ').collect();
        expected.sort_unstable();
        let enough = async || Ok(Some(sorted_rows(&self.output())?).filter(|rows| rows.len() >= expected.len()));
        assert_eq!(wait::until(words, enough).await?, expected);
        Ok(())
    }
}

fn topics(topic: &str, more: &str) -> String {
    format!("topics = [{topic:?}]{more}")
}

fn mentions(text: &str, words: &[&str]) -> Result<()> {
    ensure!(words.iter().all(|word| text.contains(word)), "{text:?} does not mention all of {words:?}");
    Ok(())
}

#[tokio::test]
async fn a_topic_that_is_created_again_is_never_read_from_the_old_offsets() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "4"])?;
    let topic = broker.topic("orders");
    broker.python(&format!("create({topic:?}); send({topic:?}, ['a', 'b'])"))?;
    let (strict, lenient) = (topics(&topic, ""), topics(&topic, ", missing = \"earliest\""));
    let copying = |name| Copying::new(folder.path(), name, broker);
    let (stopped, failing, following) = (copying("stopped")?, copying("failing")?, copying("following")?);
    let stopped_job = stopped.run(&cluster, &strict, None).await?;
    let failing_job = failing.run(&cluster, &strict, None).await?;
    following.run(&cluster, &lenient, None).await?;
    for copying in [&stopped, &failing, &following] {
        copying.expect("a b").await?;
    }
    let savepoint = stopped.stop(&cluster, &stopped_job).await?;

    // The jobs see nothing of the time in which the topic is missing or short.
    let pid = cluster.process_id();
    broker.python(&format!(
        "import os, signal\nos.kill({pid}, signal.SIGSTOP)\n\
         try: delete({topic:?}); create({topic:?}); send({topic:?}, ['x', 'y', 'z'])\n\
         finally: os.kill({pid}, signal.SIGCONT)"
    ))?;
    mentions(&stopped.refused(&cluster, &strict, &savepoint).await?, &[&topic, "created again", "missing"])?;
    stopped.run(&cluster, &lenient, Some(&savepoint)).await?;
    stopped.expect("a b x y z").await?;
    mentions(&cluster.wait_failed(&failing_job).await?, &[&topic, "created again", "offset 2", "missing"])?;
    failing.expect("a b").await?;
    following.expect("a b x y z").await
}

#[tokio::test]
async fn a_deleted_topic_fails_the_job_or_is_left_out() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let day = broker.topic("day");
    let (monday, tuesday) = (format!("{day}-1"), format!("{day}-2"));
    broker.python(&format!("for day in [{monday:?}, {tuesday:?}]: create(day); send(day, [day[-1]])"))?;
    let copying = |name| Copying::new(folder.path(), name, broker);
    let (failing, lenient) = (copying("failing")?, copying("lenient")?);
    let pattern = format!("topic-pattern = \"{day}-*\", discovery-interval = \"500 ms\"");
    let failing_job = failing.run(&cluster, &pattern, None).await?;
    let job = lenient.run(&cluster, &format!("{pattern}, missing = \"earliest\""), None).await?;
    failing.expect("1 2").await?;
    lenient.expect("1 2").await?;
    broker.python(&format!("delete({monday:?}); send({tuesday:?}, ['later'])"))?;
    lenient.expect("1 2 later").await?;
    mentions(&cluster.wait_failed(&failing_job).await?, &[&monday, "was deleted", "missing"])?;
    let logged = async || Ok(format!("{:?}", cluster.client.log(&job, None, None).await?).find("was deleted"));
    wait::until("the deletion to be logged", logged).await?;
    // The reader takes up partition 0 again, and the discovery finds partition 1. Neither is read twice.
    broker.python(&format!(
        "create({monday:?}, 2); send({monday:?}, [dict(value=f'p{{n}}', partition=n) for n in (0, 1)])"
    ))?;
    lenient.expect("1 2 later p0 p1").await?;
    lenient.stop(&cluster, &job).await?;
    lenient.expect("1 2 later p0 p1").await
}

#[tokio::test]
async fn a_job_from_a_savepoint_follows_its_own_topics_and_stop() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let [removed, kept, added] = ["removed", "kept", "added"].map(|name| broker.topic(name));
    let names = format!("r, k, a = {removed:?}, {kept:?}, {added:?}\n");
    broker
        .python(&format!("{names}for t in (r, k, a): create(t)\nsend(r, ['r1']); send(k, ['k1']); send(a, ['a1'])"))?;
    let mut copying = Copying::new(folder.path(), "job", broker)?;
    let job = copying.run(&cluster, &format!("topics = [{removed:?}, {kept:?}]"), None).await?;
    copying.expect("r1 k1").await?;
    let savepoint = copying.stop(&cluster, &job).await?;
    broker.python(&format!(
        "{names}grow(k, 2); send(r, ['r2']); send(k, [dict(value=f'k2.{{n}}', partition=n) for n in (0, 1)])"
    ))?;

    // Another address of the same cluster changes nothing. The process dies before the job has a checkpoint.
    copying.servers = copying.servers.replace("127.0.0.1", "localhost");
    let both = format!("topics = [{kept:?}, {added:?}]");
    let run = Run { options: vec![NO_CHECKPOINT_YET], from: Some(&savepoint), ..Run::default() };
    let job = cluster.run(&copying.bundle(&both)?, run).await?;
    cluster.kill_and_restart()?;
    cluster.wait_running(&job).await?;
    let read =
        async || Ok(checkpoints::take(&cluster, &job).await.and(sorted_rows(&copying.output()))?.get(4).cloned());
    wait::until("the records to be read", read).await?;
    copying.expect("r1 k1 k2.0 k2.1 a1").await?;
    let savepoint = copying.stop(&cluster, &job).await?;

    broker.python(&format!("{names}send(a, ['a2'])"))?;
    let job = copying.run(&cluster, &format!("{both}, stop = \"latest\""), Some(&savepoint)).await?;
    cluster.wait_finished(&job).await?;
    copying.expect("r1 k1 k2.0 k2.1 a1 a2").await
}

#[tokio::test]
async fn records_that_expired_while_the_job_was_stopped_are_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let topic = broker.topic("short");
    broker.python(&format!("create({topic:?}); send({topic:?}, ['a'])"))?;
    let copying = Copying::new(folder.path(), "job", broker)?;
    let job = copying.run(&cluster, &topics(&topic, ""), None).await?;
    copying.expect("a").await?;
    let savepoint = copying.stop(&cluster, &job).await?;
    broker.python(&format!("send({topic:?}, ['b', 'c', 'd']); delete_records({topic:?}, 0, 3)"))?;
    let job = copying.run(&cluster, &topics(&topic, ""), Some(&savepoint)).await?;
    mentions(&cluster.wait_failed(&job).await?, &["starting at offset 1 are gone", "offsets 3 to 4", "missing"])?;
    copying.run(&cluster, &topics(&topic, ", missing = \"earliest\""), Some(&savepoint)).await?;
    copying.expect("a d").await
}

#[tokio::test]
async fn latest_is_decided_once_even_if_the_process_dies_before_a_checkpoint() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    // The second job gets the only slot when the first has ended.
    let mut cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let topic = broker.topic("in");
    broker.python(&format!("create({topic:?}); send({topic:?}, ['old'])"))?;
    let copying = |name| Copying::new(folder.path(), name, broker);
    let (starting, stopping) = (copying("starting")?, copying("stopping")?);
    let run = Run { options: vec![NO_CHECKPOINT_YET], ..Run::default() };
    let first = cluster.run(&starting.bundle(&topics(&topic, ", start = \"latest\""))?, run.clone()).await?;
    cluster.wait_running(&first).await?;
    let second = cluster.run(&stopping.bundle(&topics(&topic, ", stop = \"latest\""))?, run).await?;
    cluster.kill()?;
    broker.python(&format!("send({topic:?}, ['new'])"))?;
    cluster.kill_and_restart()?;
    expect_without_checkpoints(&cluster, &first, &starting, "new").await?;
    cluster.client.cancel(&first).await?;
    cluster.wait_finished(&second).await?;
    stopping.expect("old").await?;
    let checkpoints = folder.path().join("data/checkpoints");
    let is_clean = async || Ok((!checkpoints.join(&second).exists()).then_some(()));
    ensure!(checkpoints.is_dir());
    wait::until("the job's folder to be deleted", is_clean).await
}

/// Takes checkpoints by hand until the job has written a row.
async fn expect_without_checkpoints(jobs: &Jobs, job: &str, copying: &Copying, word: &str) -> Result<()> {
    jobs.wait_running(job).await?;
    let read = async || Ok(checkpoints::take(jobs, job).await.and(sorted_rows(&copying.output()))?.pop());
    wait::until(word, read).await?;
    copying.expect(word).await
}

#[tokio::test]
#[ignore = "acceptance"]
async fn latest_is_decided_once_even_if_the_leader_and_the_reader_die_before_a_checkpoint() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let arguments = ["--kafka-broker", &broker.address(), "--file-root", "/"];
    let mut cluster = Processes::start_group(folder.path(), 3, 1, 1, &arguments).await?;
    let topic = broker.topic("in");
    broker.python(&format!("create({topic:?}); send({topic:?}, ['old'])"))?;
    let copying = Copying::new(folder.path(), "job", broker)?;
    let run = Run { options: vec![NO_CHECKPOINT_YET], ..Run::default() };
    let job = cluster.run(&copying.bundle(&topics(&topic, ", start = \"latest\""))?, run).await?;
    cluster.wait_running(&job).await?;
    broker.python(&format!("send({topic:?}, ['new'])"))?;
    cluster.kill_task_manager(0)?;
    cluster.restart_job_manager().await?;
    cluster.add_task_manager()?;
    expect_without_checkpoints(&cluster, &job, &copying, "new").await
}

#[tokio::test]
async fn a_leader_that_does_not_know_the_epoch_of_a_position_refuses_it() -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let topic = broker.topic("epochs");
    broker.python(&format!("create({topic:?}); send({topic:?}, range(5))"))?;
    let client = Client::connect(Settings::new(vec![broker.address()])).await?;
    let fetcher = Fetcher::new(client, Isolation::ReadCommitted, Default::default());
    let of = TopicPartition { topic: topic.into(), partition: 0 };
    let mut position = Position { epoch: Some(7), ..Position::at(2) };
    let taken = wait::until("an answer", async || Ok(fetcher.take(&of, &mut position).transpose())).await?;
    ensure!(matches!(&taken, Err(KafkaError::Lost(lost)) if lost.cause == Cause::Truncated(None)), "{taken:?}");
    Ok(())
}

/// A broker that has lost the end of its log, and is elected again, is what an unclean election leaves behind. This one
/// also gets another cluster id, so that it can stand for a second cluster.
#[tokio::test]
#[ignore = "acceptance"]
async fn a_truncated_log_and_another_cluster_are_noticed() -> Result<()> {
    if kafka_broker::version().starts_with("3.") {
        println!("skipped: a single broker of Kafka 3 keeps its leader epoch when it is killed and restarted");
        return Ok(());
    }
    let folder = tempfile::tempdir()?;
    let east = KafkaBroker::shared().await?;
    let west = KafkaBroker::start(folder.path()).await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "4"])?;
    let topic = east.topic("orders");
    let (strict, lenient) = (topics(&topic, ""), topics(&topic, ", missing = \"earliest\""));
    for broker in [east, &west] {
        broker.python(&format!("create({topic:?}); send({topic:?}, ['a', 'b'])"))?;
    }
    let data = folder.path().join("kafka/data");
    let segment = OpenOptions::new().write(true).open(data.join(format!("{topic}-0/{:020}.log", 0)))?;
    let kept_bytes = segment.metadata()?.len();
    west.python(&format!("send({topic:?}, ['c', 'd'])"))?;
    let copying = |name| Copying::new(folder.path(), name, &west);
    let (stopped, following) = (copying("stopped")?, copying("following")?);
    let job = stopped.run(&cluster, &strict, None).await?;
    following.run(&cluster, &lenient, None).await?;
    stopped.expect("a b c d").await?;
    following.expect("a b c d").await?;
    let savepoint = stopped.stop(&cluster, &job).await?;

    segment.set_len(kept_bytes)?;
    let identity = std::fs::read_to_string(data.join("meta.properties"))?;
    let identity: Vec<_> = identity.lines().filter(|line| !line.starts_with("cluster.id")).collect();
    std::fs::write(data.join("meta.properties"), identity.join("\n") + "\ncluster.id=d2VzdC13ZXN0LXdlc3QtLQ\n")?;
    west.kill_and_restart()?;
    west.python(&format!("send({topic:?}, ['x', 'y', 'z'])"))?;
    following.expect("a b c d x y z").await?;
    let job = stopped.run(&cluster, &strict, Some(&savepoint)).await?;
    mentions(&cluster.wait_failed(&job).await?, &["truncated at offset 2", "reached offset 4", "missing"])?;

    let mut moving = Copying::new(folder.path(), "moving", east)?;
    let job = moving.run(&cluster, &strict, None).await?;
    moving.expect("a b").await?;
    moving.servers = west.address();
    let savepoints = folder.path().join("savepoints").display().to_string();
    let upgrade = |options: &str| {
        let bundle = moving.bundle(options)?.display().to_string();
        run_to_end(&["upgrade", "-m", &cluster.address(), &job, &bundle, "--savepoint-path", &savepoints])
    };
    mentions(&upgrade(&strict)?.1, &["d2VzdC13ZXN0LXdlc3QtLQ", "mirrored"])?;
    ensure!(!cluster.wait_running(&job).await?.state.is_terminal(), "a refused upgrade has stopped the job");
    let (is_done, text) = upgrade(&topics(&topic, ", mirrored = true"))?;
    ensure!(is_done, "{text}");
    moving.expect("a b x y z").await
}

#[tokio::test]
async fn bounded_jobs_of_one_group_go_on_where_the_last_one_ended() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let (topic, output) = (broker.topic("batches"), folder.path().join("out"));
    broker.python(&format!("create({topic:?}); send({topic:?}, ['0'])"))?;
    // The sink is a task of its own, so the source's task has no transaction to wait for.
    let graph = format!(
        "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ topics = [{topic:?}], \
         format = \"json\", stop = \"latest\", \
         properties = \"bootstrap.servers={}\\ngroup.id={topic}\\nauto.offset.reset=latest\" }} }}\n\n\
         [graph.nodes.to]\nnative-sink = {{ connector = \"file\", options = {{ path = {output:?} }} }}\n\n\
         [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"rebalance\"\nformat = \"json\"\n",
        broker.address()
    );
    let strict = graph.replace("auto.offset.reset=latest", "auto.offset.reset=none");
    let refusal = cluster.run(&write_bundle(folder.path(), &strict)?, Run::default()).await.err();
    mentions(&refusal.context("a group without offsets was accepted")?.to_string(), &["has no committed offset"])?;

    let bundle = write_bundle(folder.path(), &graph)?;
    let client = Client::connect(Settings::new(vec![broker.address()])).await?;
    let partitions = [TopicPartition { topic: topic.as_str().into(), partition: 0 }];
    for (end, next) in [(1, r#"{\r\n "a": 1\r\n}\n"#), (2, "2"), (3, "3")] {
        let job = cluster.run(&bundle, Run { options: vec![CHECKPOINTS], ..Run::default() }).await?;
        cluster.wait_finished(&job).await?;
        let committed =
            async || Ok(client.committed_offsets(&topic, &partitions).await?.into_values().find(|at| *at == end));
        wait::until("the group's offset", committed).await?;
        broker.python(&format!("send({topic:?}, ['{next}'])"))?;
    }
    cluster.wait_finished(&cluster.run(&write_bundle(folder.path(), &strict)?, Run::default()).await?).await?;
    assert_eq!(sorted_rows(&output)?, ["2", "3", "{ \"a\": 1}"]);
    Ok(())
}

#[tokio::test]
async fn offsets_that_do_not_exist_are_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let topic = broker.topic("stated");
    broker.python(&format!("create({topic:?}); send({topic:?}, ['a', 'b'])"))?;
    let copying = Copying::new(folder.path(), "job", broker)?;
    let stating =
        |option: &str, offsets: &str| topics(&topic, &format!(", {option} = {{ offsets = {{ {offsets} }} }}"));
    for (options, named) in [
        (stating("stop", "\"typo:0\" = 1"), "partition 0 of \"typo\""),
        (stating("start", &format!("\"{topic}:0\" = 1, \"{topic}:7\" = 1")), "partition 7"),
        (stating("start", &format!("\"{topic}:0\" = 3")) + ", stop = \"latest\"", "ends at offset 2"),
    ] {
        let refusal = copying.run(&cluster, &options, None).await.err().context("the job was accepted")?;
        mentions(&refusal.to_string(), &[named])?;
    }
    copying.run(&cluster, &stating("start", &format!("\"{topic}:0\" = 1, \"of-another-source:0\" = 1")), None).await?;
    copying.expect("b").await
}
