//! A real Apache Kafka broker, with our own client and another one.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use anyhow::{Result, anyhow, bail};
use millrace_kafka::{Client, Isolation, KafkaError, Place, Producer, ProducerSettings, Settings, TopicPartition};
use millrace_test_servers::kafka::{KafkaServer, Listeners, SharedKafka, Speed};
pub use millrace_test_servers::kafka::{PARTITIONS, PASSWORD, USER, version};
use serde_json::Value;

use crate::kafka_client::OtherClient;

/// Number of values written before checking whether there is room for more.
const VALUES_AT_ONCE: usize = 10_000;

pub struct KafkaBroker {
    listeners: Listeners,
    server: Server,
}

enum Server {
    /// Killed when dropped.
    Own(Box<Mutex<KafkaServer>>),
    Shared {
        _user: SharedKafka,
    },
}

impl KafkaBroker {
    /// Returns the broker that all tests share. They must name their topics with [`Self::topic`].
    pub async fn shared() -> Result<&'static Self> {
        static SHARED: OnceLock<Result<KafkaBroker>> = OnceLock::new();
        let shared = SHARED.get_or_init(|| {
            let user = SharedKafka::join()?;
            Ok(Self { listeners: user.listeners.clone(), server: Server::Shared { _user: user } })
        });
        let broker = shared.as_ref().map_err(|error| anyhow!("{error:#}"))?;
        broker.client().await?;
        Ok(broker)
    }

    /// Returns a name for a topic that no other test uses, and that is not the beginning of another such name.
    pub fn topic(&self, name: &str) -> String {
        static NAMED: AtomicU32 = AtomicU32::new(0);
        // Not the process's id, which may repeat while the broker lives.
        static PROCESS: OnceLock<u32> = OnceLock::new();
        format!("t{}-{}-{name}", PROCESS.get_or_init(rand::random), NAMED.fetch_add(1, Ordering::Relaxed))
    }

    /// Starts a broker with its data below a folder.
    pub async fn start(folder: &Path) -> Result<Self> {
        Self::start_with(folder, "").await
    }

    /// Like [`Self::start`], with additional lines for `server.properties`.
    pub async fn start_with(folder: &Path, more_properties: &str) -> Result<Self> {
        Self::own(KafkaServer::start(folder, more_properties, Speed::QuickStart)?).await
    }

    /// Like [`Self::start_with`], for a broker whose speed matters. Returns it with the id of its process.
    pub async fn start_measured(folder: &Path, more_properties: &str) -> Result<(Self, u32)> {
        let server = KafkaServer::start(folder, more_properties, Speed::Throughput)?;
        let id = server.process_id();
        Ok((Self::own(server).await?, id))
    }

    async fn own(server: KafkaServer) -> Result<Self> {
        let broker = Self { listeners: server.listeners.clone(), server: Server::Own(Box::new(Mutex::new(server))) };
        broker.client().await?;
        Ok(broker)
    }

    /// Kills the broker, as a power cut would, and restarts it on the same data.
    pub fn kill_and_restart(&self) -> Result<()> {
        let Server::Own(server) = &self.server else { bail!("the broker is not this test's own") };
        server.lock().unwrap_or_else(PoisonError::into_inner).kill_and_restart()
    }

    /// Returns the address as `HOST:PORT`.
    pub fn address(&self) -> String {
        self.listeners.open.clone()
    }

    /// Returns the address of the listener with TLS and SCRAM.
    pub fn secured_address(&self) -> String {
        self.listeners.secured.clone()
    }

    /// Returns the CA certificate of that listener in PEM.
    pub fn authority(&self) -> &str {
        &self.listeners.authority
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

    /// Runs Python code with librdkafka and the functions of `tests/oracles/kafka/client.py`. Returns the JSON that it prints,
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
