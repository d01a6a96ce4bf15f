//! A client of a broker cluster: caches which broker leads each partition, and pools connections.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{FindCoordinatorRequest, MetadataRequest, MetadataResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use millrace_types::Backoff;
use tokio::time::Instant;

use crate::calls::Call;
use crate::connection::Connection;
use crate::error::{KafkaError, check};
use crate::position::LogId;
use crate::route::{address, log_id};
use crate::settings::Settings;
use crate::waits::Waits;

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(50, 1_000);

/// How long brokers must deny that a topic exists. They also do so while they create it, and just after their start.
pub const TOPIC_WAIT: Duration = Duration::from_secs(20);

/// The shorter wait after one that was in vain, since a cluster that creates no topics may lack hundreds of them.
const FURTHER_TOPIC_WAIT: Duration = Duration::from_secs(1);

/// How long the shorter wait applies.
const FURTHER_TOPICS_FOR: Duration = Duration::from_secs(120);

/// The pause between two requests for a missing topic.
const TOPIC_POLL: Duration = Duration::from_millis(50);

/// A partition of a topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    pub topic: Arc<str>,
    /// The partition, from 0.
    pub partition: i32,
}

/// A topic and its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub name: String,
    /// Whether the topic is internal to Kafka, such as `__consumer_offsets`.
    pub is_internal: bool,
    /// The partitions, in order.
    pub partitions: Vec<i32>,
    pub log: LogId,
}

/// The group or transaction that a coordinator manages.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Coordinated {
    Group(String),
    Transaction(String),
}

/// A client of one cluster. Cheap to clone; clones share metadata and connections.
#[derive(Clone)]
pub struct Client(Arc<Shared>);

struct Shared {
    settings: Settings,
    known: Mutex<Known>,
    /// Open connections that are not in use.
    idle: Mutex<Vec<(String, Connection)>>,
    waits: Waits,
}

/// Cached cluster metadata.
#[derive(Default)]
struct Known {
    /// `HOST:PORT` by the broker's id.
    brokers: BTreeMap<i32, String>,
    leaders: BTreeMap<TopicPartition, i32>,
    coordinators: BTreeMap<Coordinated, String>,
    /// Selects the broker that gets the next request that any broker can answer.
    turn: usize,
    /// When a full wait for a topic was last in vain.
    topic_missed_at: Option<Instant>,
}

/// The time limit and backoff of an action that is retried.
pub(crate) struct Patience {
    action: String,
    began: Instant,
    limit: Duration,
    backoff: Backoff,
}

impl Patience {
    /// Waits before the next attempt.
    ///
    /// # Errors
    /// The last error if a retry would not help, or [`KafkaError::Timeout`] if the time is up.
    pub(crate) async fn after(&mut self, error: KafkaError) -> Result<(), KafkaError> {
        if !error.is_transient() {
            return Err(error);
        }
        let pause = self.backoff.pause();
        if self.began.elapsed() + pause > self.limit {
            let last = Some(Box::new(error));
            return Err(KafkaError::Timeout { action: self.action.clone(), after: self.limit, last });
        }
        tracing::debug!(%error, "retrying the Kafka request to {}", self.action);
        tokio::time::sleep(pause).await;
        Ok(())
    }
}

impl Client {
    /// Connects to the cluster through one of the brokers in the settings.
    ///
    /// # Errors
    /// Fails at once for wrong settings or credentials. Fails after [`Settings::patience`] if no broker can be reached.
    pub async fn connect(settings: Settings) -> Result<Self, KafkaError> {
        let client = Self::new(settings);
        client.discover_brokers().await?;
        Ok(client)
    }

    /// Creates a client without connecting. Call [`Self::discover_brokers`] before any request but a ping.
    pub fn new(settings: Settings) -> Self {
        Self(Arc::new(Shared { settings, known: Mutex::default(), idle: Mutex::default(), waits: Waits::default() }))
    }

    /// Asks one of the brokers in the settings for the others.
    ///
    /// # Errors
    /// As for [`Self::connect`].
    pub async fn discover_brokers(&self) -> Result<(), KafkaError> {
        let mut patience = self.patience("list the cluster's brokers");
        while let Err(error) = self.refresh_brokers().await {
            patience.after(error).await?;
        }
        Ok(())
    }

    pub(crate) fn waits(&self) -> &Waits {
        &self.0.waits
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// Starts the time limit for an action that is retried.
    pub(crate) fn patience(&self, action: impl Into<String>) -> Patience {
        Patience { action: action.into(), began: Instant::now(), limit: self.0.settings.patience, backoff: BACKOFF }
    }

    /// Returns these topics and their partitions. With `create`, brokers may create missing topics.
    ///
    /// # Errors
    /// [`KafkaError::NoTopic`] if a topic does not exist.
    pub async fn topics(&self, names: &[String], create: bool) -> Result<Vec<Topic>, KafkaError> {
        let mut patience = self.patience(format!("describe {}", names.join(", ")));
        loop {
            let answer = self.ask_metadata(Some(names.to_vec()), create).await;
            match answer.and_then(|answer| topics_of(&answer)) {
                // A topic that is being created has no partitions for a moment.
                Ok(topics) if topics.iter().all(|topic| !topic.partitions.is_empty()) => return Ok(topics),
                Ok(topics) => {
                    let topic = topics.into_iter().map(|topic| topic.name).collect::<Vec<_>>().join(", ");
                    patience
                        .after(KafkaError::refused(format!("create {topic}"), ResponseError::LeaderNotAvailable))
                        .await?;
                }
                Err(KafkaError::NoTopic { topic }) if create => {
                    patience
                        .after(KafkaError::refused(format!("create {topic}"), ResponseError::LeaderNotAvailable))
                        .await?;
                }
                Err(error) => patience.after(error).await?,
            }
        }
    }

    /// Returns a topic with at least one partition. Unlike [`Self::topics`], this tells a missing topic from an outage.
    ///
    /// # Errors
    /// [`KafkaError::NoTopic`] if the brokers keep answering that the topic does not exist.
    pub async fn await_topic(&self, name: &str, create: bool) -> Result<Topic, KafkaError> {
        let is_further = self.known().topic_missed_at.is_some_and(|at| at.elapsed() < FURTHER_TOPICS_FOR);
        let wait = if is_further { FURTHER_TOPIC_WAIT } else { TOPIC_WAIT.min(self.0.settings.patience) };

        let mut patience = self.patience(format!("describe {name}"));
        let mut missing_since = None;
        loop {
            let answer = self.ask_metadata(Some(vec![name.to_owned()]), create).await;
            match answer.and_then(|answer| Ok(topics_of(&answer)?.pop())) {
                Ok(Some(topic)) if !topic.partitions.is_empty() => return Ok(topic),
                Ok(_) | Err(KafkaError::NoTopic { .. }) => {
                    if missing_since.get_or_insert_with(Instant::now).elapsed() >= wait {
                        break;
                    }
                    tokio::time::sleep(TOPIC_POLL).await;
                }
                Err(error) => {
                    missing_since = None;
                    patience.after(error).await?;
                }
            }
        }

        if !is_further {
            self.known().topic_missed_at = Some(Instant::now());
        }
        Err(KafkaError::NoTopic { topic: name.to_owned() })
    }

    /// Returns those of these topics that exist. Without names, returns all topics that this client may see.
    ///
    /// # Errors
    /// If no broker answers.
    pub async fn existing_topics(&self, names: Option<&[String]>) -> Result<Vec<Topic>, KafkaError> {
        let mut patience = self.patience("list its topics");
        loop {
            let found = self.ask_metadata(names.map(<[String]>::to_vec), false).await.and_then(|mut answer| {
                answer.topics.retain(|topic| topic.error_code != ResponseError::UnknownTopicOrPartition.code());
                topics_of(&answer)
            });
            match found {
                Ok(topics) => return Ok(topics),
                Err(error) => patience.after(error).await?,
            }
        }
    }

    /// Returns each of these topics or its own error, by name. Makes a single attempt, and creates no topic.
    ///
    /// # Errors
    /// If no broker answers.
    pub async fn describe_each(
        &self,
        names: Vec<String>,
    ) -> Result<BTreeMap<String, Result<Topic, KafkaError>>, KafkaError> {
        let answer = self.ask_metadata(Some(names), false).await?;
        Ok(answer.topics.iter().map(|topic| (name_of(topic), topic_of(&answer, topic))).collect())
    }

    /// Refreshes the list of brokers.
    pub(crate) async fn refresh_brokers(&self) -> Result<(), KafkaError> {
        self.ask_metadata(Some(Vec::new()), false).await.map(drop)
    }

    /// Requests metadata from any broker and caches it.
    pub(crate) async fn ask_metadata(
        &self,
        topics: Option<Vec<String>>,
        create: bool,
    ) -> Result<MetadataResponse, KafkaError> {
        let topics = topics.map(|names| {
            let topic = |name| MetadataRequestTopic::default().with_name(Some(TopicName(StrBytes::from_string(name))));
            names.into_iter().map(topic).collect()
        });
        let request = MetadataRequest::default().with_topics(topics).with_allow_auto_topic_creation(create);
        let answer = self.call_any(&request).await?;
        // A broker that has just started knows neither brokers nor topics. That does not mean that there are none.
        if answer.brokers.is_empty() {
            return Err(KafkaError::refused("describe the cluster", ResponseError::LeaderNotAvailable));
        }
        let mut known = self.known();
        known.brokers =
            answer.brokers.iter().map(|broker| (*broker.node_id, address(&broker.host, broker.port))).collect();
        for topic in &answer.topics {
            let Some(name) = &topic.name else { continue };
            let name: Arc<str> = Arc::from(&***name);
            for partition in &topic.partitions {
                let key = TopicPartition { topic: Arc::clone(&name), partition: partition.partition_index };
                if known.brokers.contains_key(&partition.leader_id) {
                    known.leaders.insert(key, *partition.leader_id);
                } else {
                    known.leaders.remove(&key);
                }
            }
        }
        Ok(answer)
    }

    /// Returns the address of the broker that leads a partition.
    pub(crate) async fn leader(&self, partition: &TopicPartition) -> Result<String, KafkaError> {
        if let Some(address) = self.known_leader(partition) {
            return Ok(address);
        }
        let answer = self.ask_metadata(Some(vec![partition.topic.to_string()]), false).await?;
        let action = || format!("find the leader of partition {} of \"{}\"", partition.partition, partition.topic);
        match topics_of(&answer) {
            // The topic existed before. A broker that has just started does not know its topics yet.
            Err(KafkaError::NoTopic { .. }) => {
                Err(KafkaError::refused(action(), ResponseError::UnknownTopicOrPartition))
            }
            Err(error) => Err(error),
            // The topic may have been created again with fewer partitions.
            Ok(topics) if !topics.iter().any(|topic| topic.partitions.contains(&partition.partition)) => {
                Err(KafkaError::refused(action(), ResponseError::UnknownTopicOrPartition))
            }
            Ok(_) => self
                .known_leader(partition)
                .ok_or_else(|| KafkaError::refused(action(), ResponseError::LeaderNotAvailable)),
        }
    }

    fn known_leader(&self, partition: &TopicPartition) -> Option<String> {
        let known = self.known();
        known.leaders.get(partition).and_then(|leader| known.brokers.get(leader)).cloned()
    }

    /// Forgets a partition's leader, so that it is looked up again.
    pub(crate) fn forget_leader(&self, partition: &TopicPartition) {
        self.known().leaders.remove(partition);
    }

    /// Groups partitions by the addresses of their leaders.
    pub(crate) async fn by_leader<T>(
        &self,
        partitions: Vec<(TopicPartition, T)>,
    ) -> Result<BTreeMap<String, Vec<(TopicPartition, T)>>, KafkaError> {
        let mut found: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for (partition, value) in partitions {
            let leader = self.leader(&partition).await?;
            found.entry(leader).or_default().push((partition, value));
        }
        Ok(found)
    }

    /// Sends a request to the coordinator of a group or transaction, and retries until it succeeds or fails for good.
    /// `code` extracts the error code from a response.
    pub(crate) async fn call_coordinator<C: Call>(
        &self,
        of: &Coordinated,
        action: &str,
        request: &C,
        code: fn(&C::Response) -> i16,
    ) -> Result<C::Response, KafkaError> {
        let _wait = self.waits().begin();
        let mut patience = self.patience(action);
        loop {
            let answer = match self.coordinator(of).await {
                Ok(address) => self.call(&address, request, Duration::ZERO).await,
                Err(error) => Err(error),
            };
            match answer.and_then(|answer| check(|| action.to_owned(), code(&answer)).map(|()| answer)) {
                Ok(answer) => return Ok(answer),
                Err(error) => {
                    self.known().coordinators.remove(of);
                    patience.after(error).await?;
                }
            }
        }
    }

    async fn coordinator(&self, of: &Coordinated) -> Result<String, KafkaError> {
        if let Some(address) = self.known().coordinators.get(of) {
            return Ok(address.clone());
        }
        let (kind, key) = match of {
            Coordinated::Group(group) => (0, group),
            Coordinated::Transaction(id) => (1, id),
        };
        let request =
            FindCoordinatorRequest::default().with_key(StrBytes::from_string(key.clone())).with_key_type(kind);
        let answer = self.call_any(&request).await?;
        check(|| format!("find the coordinator of \"{key}\""), answer.error_code)
            .map_err(|error| error.saying(answer.error_message.as_deref()))?;
        let address = address(&answer.host, answer.port);
        self.known().coordinators.insert(of.clone(), address.clone());
        Ok(address)
    }

    /// Returns the addresses of all known brokers.
    pub(crate) fn brokers(&self) -> Vec<String> {
        self.known().brokers.values().cloned().collect()
    }

    /// Returns the id and the address of a known broker.
    pub(crate) fn first_broker(&self) -> Option<(i32, String)> {
        self.known().brokers.first_key_value().map(|(id, address)| (*id, address.clone()))
    }

    /// Sends a request to the first broker that can be reached: the known brokers first, then those in the settings.
    /// They take turns, since a broker that is cut off from its cluster keeps answering with stale metadata.
    pub(crate) async fn call_any<C: Call>(&self, request: &C) -> Result<C::Response, KafkaError> {
        let mut tried = BTreeSet::new();
        let mut last = None;
        let mut brokers = self.brokers();
        let turn = {
            let mut known = self.known();
            known.turn = (known.turn + 1) % brokers.len().max(1);
            known.turn
        };
        brokers.rotate_left(turn);
        for address in brokers.into_iter().chain(self.0.settings.bootstrap.iter().cloned()) {
            if !tried.insert(address.clone()) {
                continue;
            }
            match self.call(&address, request, Duration::ZERO).await {
                Err(error) if error.is_transient() => last = Some(error),
                answered => return answered,
            }
        }
        Err(last.unwrap_or_else(|| KafkaError::Settings("no Kafka broker is configured".to_owned())))
    }

    /// Sends a request to one broker. `patience` is how long the broker may hold the request, as in a long poll.
    pub(crate) async fn call<C: Call>(
        &self,
        address: &str,
        request: &C,
        patience: Duration,
    ) -> Result<C::Response, KafkaError> {
        let mut connection = self.connection(address).await?;
        let answer = connection.call(request, patience).await;
        if connection.is_usable() {
            self.idle().push((address.to_owned(), connection));
        }
        answer
    }

    /// Returns a connection for exclusive use: a connection handles one request at a time, and a fetch blocks it while
    /// it waits for records.
    async fn connection(&self, address: &str) -> Result<Connection, KafkaError> {
        let kept = {
            let mut idle = self.idle();
            idle.retain(|(_, connection)| connection.is_usable());
            idle.iter().position(|(other, _)| other == address).map(|at| idle.swap_remove(at).1)
        };
        if let Some(connection) = kept {
            return Ok(connection);
        }
        let opened = Connection::open(address, &self.0.settings).await;
        opened.map_err(|error| if self.known().brokers.is_empty() { error } else { error.after_success() })
    }

    fn known(&self) -> std::sync::MutexGuard<'_, Known> {
        // Ignoring lock poisoning is safe: no panic can leave an update half done.
        self.0.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn idle(&self) -> std::sync::MutexGuard<'_, Vec<(String, Connection)>> {
        self.0.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn topics_of(answer: &MetadataResponse) -> Result<Vec<Topic>, KafkaError> {
    answer.topics.iter().map(|topic| topic_of(answer, topic)).collect()
}

fn topic_of(answer: &MetadataResponse, topic: &MetadataResponseTopic) -> Result<Topic, KafkaError> {
    let name = name_of(topic);
    match ResponseError::try_from_code(topic.error_code) {
        Some(ResponseError::UnknownTopicOrPartition) => return Err(KafkaError::NoTopic { topic: name }),
        Some(code) => return Err(KafkaError::refused(format!("describe topic \"{name}\""), code)),
        None => {}
    }

    let mut partitions: Vec<i32> = topic.partitions.iter().map(|partition| partition.partition_index).collect();
    partitions.sort_unstable();
    Ok(Topic { name, is_internal: topic.is_internal, partitions, log: log_id(answer, topic) })
}

fn name_of(topic: &MetadataResponseTopic) -> String {
    topic.name.as_ref().map(|name| name.to_string()).unwrap_or_default()
}
