//! A real Apache Kafka broker on this machine, which `scripts/setup --tests` fetches, and Kafka's own consumer.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use millrace_kafka::{Client, Isolation, KafkaError, Place, Producer, ProducerSettings, Settings, TopicPartition};

use crate::ports::free_port;
use crate::process::{Process, run_to_end};

/// The version in `tests/kafka/pom.xml`.
const VERSION: &str = "4.1.1";

/// Number of partitions of a topic that is created by writing to it.
pub const PARTITIONS: usize = 4;

/// Number of values written before checking whether there is room for more.
const VALUES_AT_ONCE: usize = 10_000;

/// Time that Kafka's consumer waits for another record, in milliseconds.
const CONSUMER_TIMEOUT_MS: &str = "10000";

/// User of the listener with passwords.
pub const USER: &str = "alice";
pub const PASSWORD: &str = "wonderland-7";

/// A broker; killed when dropped.
pub struct KafkaBroker {
    folder: PathBuf,
    process: Process,
    port: u16,
    secured_port: u16,
}

/// Returns the class path of all of Kafka's jars.
fn class_path() -> Result<String> {
    let home = || Some(PathBuf::from(std::env::var_os("HOME")?).join(".cache"));
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(home).context("a home folder")?;
    let jars = cache.join("millrace").join(format!("kafka-{VERSION}"));
    ensure!(jars.is_dir(), "{} is not there: `scripts/setup --tests` fetches it", jars.display());
    Ok(format!("{}/*", jars.display()))
}

fn java(class: &str, arguments: &[&str]) -> Result<Vec<String>> {
    let path = class_path()?;
    let fixed = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", &path, class];
    Ok(fixed.iter().chain(arguments).map(ToString::to_string).collect())
}

impl KafkaBroker {
    /// Starts a broker with its data below a folder. Besides the open listener it has one with SCRAM and TLS, with a
    /// certificate from `millrace certs`.
    pub async fn start(folder: &Path) -> Result<Self> {
        Self::start_with(folder, "").await
    }

    /// Like [`Self::start`], with additional lines for `server.properties`.
    pub async fn start_with(folder: &Path, more_properties: &str) -> Result<Self> {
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
             log.retention.ms=-1\n{more_properties}",
            keystore.display(),
            folder.join("data").display(),
        );
        std::fs::write(&properties, text)?;
        let user = format!("SCRAM-SHA-256=[name={USER},password={PASSWORD}]");
        let path = properties.to_str().context("a path")?;
        let format = ["format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", path, "--add-scram", &user];
        let output = Command::new("java").args(java("kafka.tools.StorageTool", &format)?).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let process = launch(&folder)?;
        let broker = Self { folder, process, port, secured_port };
        broker.client().await?;
        Ok(broker)
    }

    /// Kills the broker, as a power cut would, and restarts it on the same data.
    pub fn kill_and_restart(&mut self) -> Result<()> {
        self.process.kill()?;
        self.process = launch(&self.folder)?;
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

    /// Returns the committed records of a topic as Kafka's own consumer reads them, sorted.
    pub fn committed(&self, topic: &str) -> Result<Vec<String>> {
        let address = self.address();
        let arguments = [
            "--bootstrap-server",
            &address,
            "--topic",
            topic,
            "--from-beginning",
            "--isolation-level",
            "read_committed",
            "--timeout-ms",
            CONSUMER_TIMEOUT_MS,
        ];
        let class = "org.apache.kafka.tools.consumer.ConsoleConsumer";
        let output = Command::new("java").args(java(class, &arguments)?).output()?;
        let mut rows: Vec<String> = String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect();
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

fn launch(folder: &Path) -> Result<Process> {
    let properties = folder.join("server.properties");
    let arguments = java("kafka.Kafka", &[properties.to_str().context("a path")?])?;
    Process::launch(folder, "broker", Path::new("java"), &arguments)
}
