//! A real Apache Kafka broker on this machine, which `scripts/setup --tests` fetches, and another client of it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, mpsc};

use anyhow::{Context, Result, anyhow, ensure};
use millrace_kafka::{Client, Isolation, KafkaError, Place, Producer, ProducerSettings, Settings, TopicPartition};
use serde_json::Value;

use crate::kafka_client::OtherClient;
use crate::ports::free_port;
use crate::process::{Process, run_to_end};
use crate::repository;

/// The version in `tests/kafka/pom.xml`, and the variable that selects another one.
const VERSION: &str = "4.1.1";
const VERSION_VARIABLE: &str = "MILLRACE_TEST_KAFKA_VERSION";

/// Names a running broker on this machine, `127.0.0.1:PORT`, to use instead of the shared one. It has no TLS listener.
const RUNNING_VARIABLE: &str = "MILLRACE_TEST_KAFKA";

/// Lets tests see compaction, retention and the timeout of transactions within a second.
const PROMPT: &str = "log.cleaner.backoff.ms=200\nlog.cleaner.dedupe.buffer.size=8388608\n\
                      log.retention.check.interval.ms=500\nlog.initial.task.delay.ms=0\n\
                      transaction.abort.timed.out.transaction.cleanup.interval.ms=200\n";

/// Number of partitions of a topic that is created by writing to it.
pub const PARTITIONS: usize = 4;

/// Number of values written before checking whether there is room for more.
const VALUES_AT_ONCE: usize = 10_000;

/// User of the listener with passwords.
pub const USER: &str = "alice";
pub const PASSWORD: &str = "wonderland-7";

/// A broker; killed when dropped.
pub struct KafkaBroker {
    folder: PathBuf,
    /// `None` if somebody else runs the broker.
    process: Option<Mutex<Process>>,
    port: u16,
    secured_port: u16,
    jvm: &'static [&'static str],
}

/// Options of a JVM that starts quickly, and of one that is as fast as it can be after a while.
const QUICK: [&str; 3] = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
const OPTIMISING: [&str; 1] = ["-Xmx1g"];

/// Returns the version of the brokers that tests start.
pub fn version() -> String {
    std::env::var(VERSION_VARIABLE).unwrap_or_else(|_| VERSION.to_owned())
}

/// Returns the class path of all of Kafka's jars.
fn class_path() -> Result<String> {
    let jars = repository::cache()?.join(format!("kafka-{}", version()));
    ensure!(jars.is_dir(), "{} is not there: `scripts/setup --tests` fetches it", jars.display());
    Ok(format!("{}/*", jars.display()))
}

fn java(jvm: &[&str], class: &str, arguments: &[&str]) -> Result<Vec<String>> {
    let path = class_path()?;
    Ok(jvm.iter().chain(&["-cp", &path, class]).chain(arguments).map(ToString::to_string).collect())
}

impl KafkaBroker {
    /// Returns the broker that all tests of this process share, since a broker takes many seconds to start. They must
    /// not kill it, and name their topics with [`Self::topic`].
    pub async fn shared() -> Result<&'static Self> {
        static SHARED: OnceLock<Result<KafkaBroker, String>> = OnceLock::new();
        let shared = SHARED.get_or_init(|| Self::start_shared().map_err(|error| format!("{error:#}")));
        let broker = shared.as_ref().map_err(|error| anyhow!("the shared broker did not start: {error}"))?;
        broker.client().await?;
        Ok(broker)
    }

    fn start_shared() -> Result<Self> {
        if let Ok(address) = std::env::var(RUNNING_VARIABLE) {
            let port = address.strip_prefix("127.0.0.1:").and_then(|port| port.parse().ok());
            let port = port.with_context(|| format!("{RUNNING_VARIABLE} has to be 127.0.0.1:PORT"))?;
            return Ok(Self { folder: PathBuf::new(), process: None, port, secured_port: 0, jvm: &QUICK });
        }
        let folder = tempfile::tempdir()?.keep();
        // Statics are never dropped. The shell's input ends when this process does, and the broker with it.
        let mut remove = Command::new("sh");
        remove.args(["-c", "read -r _; sleep 1; rm -rf \"$0\""]).arg(&folder);
        let remover = remove.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let (started, broker) = mpsc::channel();
        // A process dies with the thread that started it, so this thread never ends.
        std::thread::spawn(move || {
            let _remover = remover;
            let _ = started.send(Self::launch(&folder, "", &QUICK));
            loop {
                std::thread::park();
            }
        });
        broker.recv()?
    }

    /// Returns a name for a topic that no other test uses, and that is not the beginning of another such name.
    pub fn topic(&self, name: &str) -> String {
        static NAMED: AtomicU32 = AtomicU32::new(0);
        format!("t{}-{}-{name}", std::process::id(), NAMED.fetch_add(1, Ordering::Relaxed))
    }

    /// Starts a broker with its data below a folder. Besides the open listener it has one with SCRAM and TLS, with a
    /// certificate from `millrace certs`.
    pub async fn start(folder: &Path) -> Result<Self> {
        Self::start_with(folder, "").await
    }

    /// Like [`Self::start`], with additional lines for `server.properties`.
    pub async fn start_with(folder: &Path, more_properties: &str) -> Result<Self> {
        let broker = Self::launch(folder, more_properties, &QUICK)?;
        broker.client().await?;
        Ok(broker)
    }

    /// Like [`Self::start_with`], for a broker whose own speed is measured. Returns it with the id of its process.
    pub async fn start_measured(folder: &Path, more_properties: &str) -> Result<(Self, u32)> {
        let mut broker = Self::launch(folder, more_properties, &OPTIMISING)?;
        broker.client().await?;
        let process = broker.process.as_mut().context("a process")?.get_mut();
        let id = process.unwrap_or_else(PoisonError::into_inner).id();
        Ok((broker, id))
    }

    fn launch(folder: &Path, more_properties: &str, jvm: &'static [&'static str]) -> Result<Self> {
        let folder = folder.join("kafka");
        std::fs::create_dir_all(&folder)?;
        let certificates = folder.join("certificates");
        let (made, text) = run_to_end(&["certs", certificates.to_str().context("a path")?])?;
        ensure!(made, "{text}");
        let rest = certificates.join("rest");
        let keystore = folder.join("keystore.pem");
        let read = |name: &str| std::fs::read_to_string(rest.join(name));
        std::fs::write(&keystore, read("tls.key")? + &read("tls.crt")?)?;

        // Retention is unlimited. Otherwise Kafka would delete the examples' records, whose event times are old.
        let port = free_port()?;
        let secured_port = free_port()?;
        let controller = free_port()?;
        let properties = folder.join("server.properties");
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:{controller}\n\
             listeners=PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{secured_port},CONTROLLER://127.0.0.1:{controller}\n\
             controller.listener.names=CONTROLLER\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT\n\
             ssl.keystore.type=PEM\nssl.keystore.location={}\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
             listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required;\n\
             log.dirs={}\nnum.partitions={PARTITIONS}\noffsets.topic.replication.factor=1\noffsets.topic.num.partitions=4\n\
             transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
             transaction.state.log.num.partitions=4\ngroup.initial.rebalance.delay.ms=0\n\
             log.retention.ms=-1\n{PROMPT}{more_properties}",
            keystore.display(),
            folder.join("data").display(),
        );
        std::fs::write(&properties, text)?;
        let user = format!("SCRAM-SHA-256=[name={USER},password={PASSWORD}]");
        let path = properties.to_str().context("a path")?;
        let format = ["format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", path, "--add-scram", &user];
        let output = Command::new("java").args(java(&QUICK, "kafka.tools.StorageTool", &format)?).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(Self { process: Some(Mutex::new(run_broker(&folder, jvm)?)), folder, port, secured_port, jvm })
    }

    /// Kills the broker, as a power cut would, and restarts it on the same data.
    pub fn kill_and_restart(&self) -> Result<()> {
        let process = self.process.as_ref().context("the broker is not this test's own")?;
        let mut process = process.lock().unwrap_or_else(PoisonError::into_inner);
        process.kill()?;
        *process = run_broker(&self.folder, self.jvm)?;
        Ok(())
    }

    /// Returns the address as `HOST:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the address of the listener with TLS and SCRAM.
    pub fn secured_address(&self) -> String {
        format!("127.0.0.1:{}", self.secured_port)
    }

    /// Returns the CA certificate of that listener in PEM.
    pub fn authority(&self) -> Result<String> {
        Ok(std::fs::read_to_string(self.folder.join("certificates/rest/ca.crt"))?)
    }

    /// Returns the URL of a topic, as the examples expect it.
    pub fn url(&self, topic: &str) -> String {
        format!("kafka://{}/{topic}", self.address())
    }

    async fn client(&self) -> Result<Client, KafkaError> {
        Client::connect(Settings::new(vec![self.address()])).await
    }

    /// Writes values to a topic's partitions, round-robin. Creates the topic if needed.
    pub async fn write(&self, topic: &str, values: impl IntoIterator<Item = &str>) -> Result<()> {
        let client = self.client().await?;
        let partitions = client.topics(&[topic.to_owned()], true).await?.remove(0).partitions;
        let producer = Producer::new(client, ProducerSettings::default());
        producer.without_transactions().await?;
        let of = |partition| TopicPartition { topic: Arc::from(topic), partition };
        let partitions: Vec<_> = partitions.into_iter().map(of).collect();
        let mut values = values.into_iter().enumerate().peekable();
        while values.peek().is_some() {
            producer.ready().await?;
            let mut writer = producer.writer();
            let numbers: Vec<_> = partitions.iter().map(|partition| writer.number(partition)).collect();
            for (at, value) in values.by_ref().take(VALUES_AT_ONCE) {
                let number = numbers[at % numbers.len()];
                writer.append(number, at as i64, None, Some(value.as_bytes()), std::iter::empty());
            }
        }
        Ok(producer.flush().await?)
    }

    /// Runs Python code with librdkafka and the functions of `tests/kafka/client.py`. Returns the JSON that it prints,
    /// or null if it prints nothing.
    pub fn python(&self, code: &str) -> Result<Value> {
        OtherClient::start(&self.address())?.run(code)
    }

    /// Returns the committed records of a topic as librdkafka reads them, sorted. Brokers show a transaction's
    /// records a moment after its commit, so this first gives open transactions some time to end.
    pub fn committed(&self, topic: &str) -> Result<Vec<String>> {
        let code = format!("settle({topic:?})\nanswer(values({topic:?}))");
        let mut rows: Vec<String> = serde_json::from_value(self.python(&code)?)?;
        rows.sort_unstable();
        Ok(rows)
    }

    /// Returns the number of records in a topic without transactions, or 0 if the topic does not exist yet.
    pub async fn count(&self, topic: &str) -> Result<i64> {
        let client = self.client().await?;
        let found = match client.topics(&[topic.to_owned()], false).await {
            Err(KafkaError::NoTopic { .. }) => return Ok(0),
            found => found?.remove(0).partitions,
        };
        let of = |partition| TopicPartition { topic: Arc::from(topic), partition };
        let partitions: Vec<_> = found.into_iter().map(of).collect();
        let ends = client.offsets(&partitions, Place::Latest, Isolation::ReadCommitted).await?;
        Ok(ends.values().sum())
    }

    /// Returns a consumer group's lag on a topic, in records. Jobs commit the group's offsets at checkpoints.
    pub async fn lag(&self, topic: &str, group: &str) -> Result<i64> {
        let client = self.client().await?;
        let partitions = partitions(&client, topic).await?;
        let ends = client.offsets(&partitions, Place::Latest, Isolation::ReadCommitted).await?;
        let response = client.committed_offsets(group, &partitions).await?;
        Ok(ends.iter().map(|(partition, end)| end - response.get(partition).copied().unwrap_or_default()).sum())
    }

    /// Returns whether readers of committed records see the whole topic: this takes a moment after a transaction's
    /// commit.
    pub async fn is_readable(&self, topic: &str) -> Result<bool> {
        let client = self.client().await?;
        let partitions = partitions(&client, topic).await?;
        let committed = client.offsets(&partitions, Place::Latest, Isolation::ReadCommitted).await?;
        Ok(committed == client.offsets(&partitions, Place::Latest, Isolation::ReadUncommitted).await?)
    }

    /// Returns the open transactions, which block readers of committed records.
    pub async fn open_transactions(&self) -> Result<BTreeSet<String>> {
        Ok(self.client().await?.ongoing_transactions("").await?.into_iter().collect())
    }
}

async fn partitions(client: &Client, topic: &str) -> Result<Vec<TopicPartition>> {
    let found = client.topics(&[topic.to_owned()], false).await?.into_iter().flat_map(|topic| topic.partitions);
    Ok(found.map(|partition| TopicPartition { topic: Arc::from(topic), partition }).collect())
}

fn run_broker(folder: &Path, jvm: &[&str]) -> Result<Process> {
    let properties = folder.join("server.properties");
    let arguments = java(jvm, "kafka.Kafka", &[properties.to_str().context("a path")?])?;
    Process::launch(folder, "broker", Path::new("java"), &arguments)
}
