//! The cost of reading and writing Kafka, compared with a bare loop of the same client and with Apache Flink's own
//! connector.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use millrace_kafka::{
    Client, Fetcher, Isolation, Outcome, Place, Position, Producer, ProducerSettings, Settings, TopicPartition,
    Transaction,
};
use millrace_tests::jobs::Run;
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::repository;
use serde::Serialize;
use tokio::sync::Notify;

use crate::flink::session::{self, Session};
use crate::process::{Standalone, cpu_seconds_of};
use crate::queries::median_by_ratio;

/// Enough that the start of a job and the clock's resolution of 10 ms matter little, even for a job that only reads.
const RECORDS: u64 = 16_000_000;

const VALUE_BYTES: usize = 100;

/// Makes the broker delete the output of earlier rounds. A partition of the input stays below the limit.
const RETENTION: &str = "log.retention.bytes=500000000\nlog.segment.bytes=250000000\n\
                         log.retention.check.interval.ms=5000\nlog.segment.delete.delay.ms=1000\n";

/// Number of times that the loop and Millrace run in turns. The round with the median ratio is reported, because single
/// rounds vary with the machine.
const ROUNDS: usize = 5;

/// The transactions of a writing job end with its checkpoints.
const CHECKPOINTS: [(&str, &str); 1] = [("execution.checkpointing.interval", "1 s")];

/// Only for Flink: chained operators pass records on without copying them, as Millrace's do.
const OBJECT_REUSE: (&str, &str) = ("pipeline.object-reuse", "true");

/// The results for one path of the records, in million records per second of processor time.
#[derive(Debug, Serialize)]
pub struct Way {
    name: &'static str,
    native: f64,
    millrace: f64,
    flink: f64,
}

impl fmt::Display for Way {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, native, millrace, flink } = self;
        let mb = millrace * VALUE_BYTES as f64;
        write!(
            f,
            "{name:<28} {millrace:>5.2} M records ({mb:.0} MB) per CPU-second: {:.2} of a bare loop ({native:.2} M), {:.1} times \
             Apache Flink ({flink:.2} M)",
            millrace / native,
            millrace / flink
        )
    }
}

fn rate(cpu_s: f64) -> f64 {
    RECORDS as f64 / cpu_s / 1e6
}

/// Measures with its own broker and clusters, and prints the results.
pub async fn measure(folder: &Path) -> Result<Vec<Way>> {
    let (broker, _) = KafkaBroker::start_measured(folder, RETENTION).await?;
    let value = "x".repeat(VALUE_BYTES);
    broker.write("input", (0..RECORDS).map(|_| value.as_str())).await?;
    let flink = Flink::start(folder).await?;
    let cluster = Standalone::start(&folder.join("kafka-cluster"))?;

    let reading = format!(
        "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ topics = [\"input\"], stop = \"latest\", \
         properties = {{ \"bootstrap.servers\" = \"{}\" }} }} }}\n\n\
         [graph.nodes.to]\nnative-sink = {{ connector = \"discard\" }}\n\n\
         [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"raw\"\n",
        broker.address()
    );
    let reading = cluster.client.upload(&write_bundle(folder, &reading)?).await?;
    let copying = cluster.client.upload(&repository::bundle("nexmark")?).await?;
    let input = broker.url("input");
    let output = broker.url("copies");
    let copy = |query| vec!["--query", query, "--input", &input, "--output", &output];

    let flink_reads_s = flink.cpu_seconds(&broker, None, &[]).await?;
    let flink_copies_s = flink.cpu_seconds(&broker, Some("flinks-copies"), &CHECKPOINTS).await?;
    let mut ways = Vec::new();
    // The loop and Flink always map bytes. The last job does more: it validates each value and allocates a `String`.
    for (name, bundle, arguments, flink_s) in [
        ("kafka → nothing", &reading, Vec::new(), flink_reads_s),
        ("kafka → map bytes → kafka", &copying, copy("copy-bytes"), flink_copies_s),
        ("kafka → map strings → kafka", &copying, copy("copy"), flink_copies_s),
    ] {
        let writes = !arguments.is_empty();
        let options = if writes { &CHECKPOINTS[..] } else { &[] };
        let mut rounds = Vec::new();
        for _ in 0..ROUNDS {
            let native_s = native_seconds(&broker, writes.then_some("native-copies")).await?;

            let before = cluster.cpu_seconds()?;
            let arguments = arguments.iter().map(ToString::to_string).collect();
            let job = cluster.run_with(bundle, arguments, 1, options).await?;
            cluster.wait_finished(&job).await?;
            rounds.push((native_s, cluster.cpu_seconds()? - before));
        }
        let (native_s, millrace_s) = median_by_ratio(rounds)?;

        let way = Way { name, native: rate(native_s), millrace: rate(millrace_s), flink: rate(flink_s) };
        println!("{way}");
        ways.push(way);
    }
    Ok(ways)
}

async fn native_seconds(broker: &KafkaBroker, output: Option<&str>) -> Result<f64> {
    let before = cpu_seconds_of(std::process::id())?;
    native(broker, output).await?;
    Ok(cpu_seconds_of(std::process::id())? - before)
}

/// Apache Flink with its connector.
struct Flink {
    session: Session,
    jar: PathBuf,
}

impl Flink {
    async fn start(folder: &Path) -> Result<Self> {
        let connector = session::kafka_connector()?;
        let jar = session::program("KafkaCopy", folder, &connector)?;
        let session = Session::start(&folder.join("flink-with-kafka"), &connector).await?;
        session.freeze()?;
        Ok(Self { session, jar })
    }

    /// Returns the TaskManager's processor time for all records, after a first run to warm up the JIT.
    async fn cpu_seconds(&self, broker: &KafkaBroker, copies: Option<&str>, options: &[(&str, &str)]) -> Result<f64> {
        self.session.thaw()?;
        let address = broker.address();
        let args: Vec<&str> = [address.as_str(), "input"].into_iter().chain(copies).collect();
        let mut used = 0.0;
        for _ in 0..2 {
            let before = cpu_seconds_of(self.session.task_manager())?;
            let options = options.iter().copied().chain([OBJECT_REUSE]).collect();
            let run = Run { args: args.clone(), parallelism: 1, options, ..Run::default() };
            let job = self.session.jobs.run(&self.jar, run).await?;
            self.session.wait_finished(&job).await?;
            used = cpu_seconds_of(self.session.task_manager())? - before;
        }
        self.session.freeze()?;
        Ok(used)
    }
}

/// Reads all records, and writes them in upper case to another topic, if one is given.
async fn native(broker: &KafkaBroker, output: Option<&str>) -> Result<()> {
    let client = Client::connect(Settings::new(vec![broker.address()])).await?;
    let partitions = partitions(&client, "input").await?;
    let ends = client.offsets(&partitions, Place::Latest, Isolation::ReadCommitted).await?;
    let arrived = Arc::new(Notify::new());
    let fetcher = Fetcher::new(client.clone(), Isolation::ReadCommitted, Arc::clone(&arrived));
    let writing = match output {
        Some(topic) => Some(Copying::begin(&client, topic).await?),
        None => None,
    };
    let mut at: BTreeMap<_, _> = partitions.iter().map(|partition| (partition, Position::at(0))).collect();
    let mut bytes = 0;
    let mut large = Vec::new();
    while at.iter().any(|(partition, at)| at.offset < ends[partition]) {
        let mut is_idle = true;
        for (partition, at) in &mut at {
            let Some(mut records) = fetcher.take(partition, at)? else { continue };
            is_idle = false;
            if let Some(Copying { producer, .. }) = &writing {
                producer.ready().await?;
            }
            let mut writer = writing.as_ref().map(|copying| (copying.producer.writer(), copying.number));
            while let Some(record) = records.next_record()? {
                let value = record.value.unwrap_or_default();
                bytes += value.len();
                if let Some((writer, number)) = &mut writer {
                    large.clear();
                    large.extend_from_slice(value);
                    large.make_ascii_uppercase();
                    writer.append(*number, record.timestamp, None, Some(&large), std::iter::empty());
                }
            }
            at.offset = records.next_offset();
        }
        if is_idle {
            arrived.notified().await;
        }
    }
    ensure!(bytes == RECORDS as usize * VALUE_BYTES, "{bytes} bytes were read");
    if let Some(Copying { producer, transaction, .. }) = writing {
        producer.flush().await?;
        let prepared = client.prepare_transaction(transaction, producer.spans()).await?;
        ensure!(client.commit_transaction(&prepared).await? == Outcome::Committed, "the copies are not committed");
    }
    Ok(())
}

/// A loop that writes to a topic, in one transaction.
struct Copying {
    producer: Producer,
    transaction: Transaction,
    number: usize,
}

impl Copying {
    async fn begin(client: &Client, topic: &str) -> Result<Self> {
        let partition = partitions(client, topic).await?.into_iter().next().context("a partition")?;
        let producer = Producer::new(client.clone(), ProducerSettings::default());
        let transaction = client.begin_transaction("bench", Duration::from_secs(600)).await?;
        producer.write_in(&transaction);
        let number = producer.writer().number(&partition);
        Ok(Self { producer, transaction, number })
    }
}

async fn partitions(client: &Client, topic: &str) -> Result<Vec<TopicPartition>> {
    let found = client.topics(&[topic.to_owned()], true).await?;
    let topic: Arc<str> = Arc::from(topic);
    let all = found.into_iter().flat_map(|topic| topic.partitions);
    Ok(all.map(|partition| TopicPartition { topic: Arc::clone(&topic), partition }).collect())
}
