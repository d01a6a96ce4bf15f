//! Prefetches records for a reader of several partitions.
//!
//! One task fetches from all leaders in parallel. Invariants:
//! - Buffered records exceed [`BUFFER_BYTES_MAX`] by at most one fetch.
//! - The reader gets a partition's records in order, from the offset that it asked for.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{BrokerId, FetchRequest};
use tokio::sync::Notify;
use tokio::task::{self, JoinHandle, JoinSet};
use tokio::time::Instant;

use crate::client::{Client, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{Isolation, Place, by_topic, topic_name};
use crate::records::{Aborted, Fetched};

/// Maximum size of the records buffered for the reader, over all partitions, in bytes.
pub const BUFFER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Maximum bytes per partition in one fetch; Kafka's `max.partition.fetch.bytes`.
const PARTITION_BYTES: i32 = 1024 * 1024;

/// Fetching pauses for a partition that has this many bytes buffered.
const PARTITION_BYTES_MAX: usize = 2 * PARTITION_BYTES as usize;

/// Maximum bytes of one fetch.
const FETCH_BYTES: i32 = 16 * 1024 * 1024;

/// How long a broker waits for records before it returns an empty response.
const WAIT: Duration = Duration::from_millis(500);

/// Replaces [`WAIT`] when a fetch leaves out some partitions, since the reader may soon need more of their records.
const SHORT_WAIT: Duration = Duration::from_millis(10);

/// Pause after a failed fetch.
const PAUSE: Duration = Duration::from_millis(200);

/// Prefetches partitions. Stops when dropped.
pub struct Fetcher {
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

struct Shared {
    client: Client,
    isolation: Isolation,
    partitions: Mutex<BTreeMap<TopicPartition, Reading>>,
    /// Signals that the reader has something new to take.
    arrived: Arc<Notify>,
    /// Signals that the reader wants more.
    wanted: Notify,
}

/// The fetch progress of a partition.
struct Reading {
    /// The offset to fetch from.
    next_offset: i64,
    waiting: VecDeque<Fetched>,
    waiting_bytes: usize,
    failed: Option<KafkaError>,
    /// When fetches from this partition began to fail.
    failing_since: Option<Instant>,
}

impl Reading {
    fn new(next_offset: i64) -> Self {
        Self { next_offset, waiting: VecDeque::new(), waiting_bytes: 0, failed: None, failing_since: None }
    }
}

impl Fetcher {
    /// Creates a fetcher without partitions. It notifies `arrived` when there is something new to [`take`](Self::take).
    pub fn new(client: Client, isolation: Isolation, arrived: Arc<Notify>) -> Self {
        let partitions = Mutex::default();
        let wanted = Notify::new();
        let shared = Arc::new(Shared { client, isolation, partitions, arrived, wanted });
        let task = tokio::spawn(Arc::clone(&shared).run());
        Self { shared, task }
    }

    /// Returns the records of a partition from this offset on, or `None` if they have not arrived yet. Starts to
    /// prefetch the partition.
    ///
    /// # Errors
    /// [`KafkaError::Gone`] if the offset no longer exists, and any error that outlasts the client's retry time limit.
    pub fn take(&self, partition: &TopicPartition, offset: i64) -> Result<Option<Fetched>, KafkaError> {
        let mut partitions = self.shared.partitions();
        let reading = partitions.entry(partition.clone()).or_insert_with(|| {
            self.shared.wanted.notify_one();
            Reading::new(offset)
        });
        if let Some(error) = reading.failed.take() {
            partitions.remove(partition);
            return Err(error);
        }
        let found = reading.waiting.pop_front();
        if found.as_ref().map_or(reading.next_offset, Fetched::next_offset) != offset {
            // The reader has moved to another offset.
            *reading = Reading::new(offset);
            self.shared.wanted.notify_one();
            return Ok(None);
        }
        if let Some(found) = &found {
            reading.waiting_bytes = reading.waiting_bytes.saturating_sub(found.unread_bytes());
            self.shared.wanted.notify_one();
        }
        Ok(found)
    }

    /// Stops fetching a partition.
    pub fn forget(&self, partition: &TopicPartition) {
        self.shared.partitions().remove(partition);
    }
}

impl Drop for Fetcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The partitions to fetch, with their offsets.
type Wanted = BTreeMap<TopicPartition, i64>;

impl Shared {
    fn partitions(&self) -> MutexGuard<'_, BTreeMap<TopicPartition, Reading>> {
        // Ignoring lock poisoning is safe: no panic can leave an update half done.
        self.partitions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches from all leaders, with one fetch at a time for each.
    async fn run(self: Arc<Self>) {
        let mut fetches = JoinSet::new();
        let mut asked: BTreeMap<String, task::Id> = BTreeMap::new();
        loop {
            let (wanted, all) = self.wanted();
            let count = wanted.len();
            let leaders = self.leaders(wanted).await;
            let has_leaders = leaders.values().map(Wanted::len).sum::<usize>() == count;
            for (leader, wanted) in leaders {
                if asked.contains_key(&leader) {
                    continue;
                }
                let shared = Arc::clone(&self);
                let wait = if all { WAIT } else { SHORT_WAIT };
                let address = leader.clone();
                let fetch = fetches.spawn(async move { shared.fetch(&address, &wanted, wait).await });
                asked.insert(leader, fetch.id());
            }
            tokio::select! {
                Some(done) = fetches.join_next_with_id() => {
                    let ended = done.map_or_else(|panicked| panicked.id(), |(id, ())| id);
                    asked.retain(|_, fetch| *fetch != ended);
                }
                () = self.wanted.notified() => {}
                () = tokio::time::sleep(PAUSE), if !has_leaders => {}
            }
        }
    }

    /// Groups the partitions to fetch by leader. Leaves out partitions without a leader, so that others do not wait for
    /// them.
    async fn leaders(&self, wanted: Wanted) -> BTreeMap<String, Wanted> {
        let mut leaders: BTreeMap<String, Wanted> = BTreeMap::new();
        for (partition, offset) in wanted {
            match self.client.leader(&partition).await {
                Ok(leader) => {
                    leaders.entry(leader).or_default().insert(partition, offset);
                }
                Err(error) => self.fail([&partition], &error),
            }
        }
        leaders
    }

    /// Returns the partitions to fetch, and true if no partition is left out.
    fn wanted(&self) -> (Wanted, bool) {
        let partitions = self.partitions();
        let waiting: usize = partitions.values().map(|reading| reading.waiting_bytes).sum();
        let is_wanted = |reading: &Reading| {
            reading.failed.is_none()
                && (reading.waiting.is_empty()
                    || (reading.waiting_bytes < PARTITION_BYTES_MAX && waiting < BUFFER_BYTES_MAX))
        };
        let wanted = partitions.iter().filter(|(_, reading)| is_wanted(reading));
        let wanted: Wanted = wanted.map(|(partition, reading)| (partition.clone(), reading.next_offset)).collect();
        let all = wanted.len() == partitions.len();
        (wanted, all)
    }

    async fn fetch(&self, leader: &str, wanted: &Wanted, wait: Duration) {
        let topics = by_topic(wanted.iter().map(|(partition, offset)| (partition.clone(), *offset))).into_iter();
        let topics = topics.map(|(topic, partitions)| {
            let partition = |(partition, offset)| {
                FetchPartition::default()
                    .with_partition(partition)
                    .with_fetch_offset(offset)
                    .with_partition_max_bytes(PARTITION_BYTES)
            };
            let partitions = partitions.into_iter().map(partition).collect();
            FetchTopic::default().with_topic(topic_name(&topic)).with_partitions(partitions)
        });
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_wait_ms(wait.as_millis() as i32)
            .with_min_bytes(1)
            .with_max_bytes(FETCH_BYTES)
            .with_isolation_level(self.isolation.level())
            .with_session_epoch(-1)
            .with_topics(topics.collect());
        let answer = self.client.call(leader, &request, wait).await;
        let answer = answer.and_then(|answer| check(|| "fetch records".to_owned(), answer.error_code).map(|()| answer));
        let answer = match answer {
            Ok(answer) => answer,
            Err(error) => {
                self.fail(wanted.keys(), &error);
                tokio::time::sleep(PAUSE).await;
                return;
            }
        };
        for topic in answer.responses {
            let name: Arc<str> = Arc::from(&**topic.topic);
            for data in topic.partitions {
                let partition = TopicPartition { topic: Arc::clone(&name), partition: data.partition_index };
                let Some(offset) = wanted.get(&partition) else { continue };
                match ResponseError::try_from_code(data.error_code) {
                    None => self.arrive(&partition, *offset, data),
                    Some(ResponseError::OffsetOutOfRange) => self.lost(&partition, *offset).await,
                    Some(code) => {
                        let action = format!("fetch partition {} of \"{name}\"", partition.partition);
                        self.fail([&partition], &KafkaError::refused(action, code));
                        tokio::time::sleep(PAUSE).await;
                    }
                }
            }
        }
    }

    fn arrive(&self, partition: &TopicPartition, offset: i64, data: PartitionData) {
        let aborted = data.aborted_transactions.unwrap_or_default().into_iter();
        let aborted =
            aborted.map(|one| Aborted { first_offset: one.first_offset, producer: *one.producer_id }).collect();
        let fetched = Fetched::new(data.records.unwrap_or_default(), offset, aborted);
        let mut partitions = self.partitions();
        // The reader may have moved to another offset meanwhile.
        let Some(reading) = partitions.get_mut(partition).filter(|reading| reading.next_offset == offset) else {
            return;
        };
        reading.failing_since = None;
        if let Some(end) = fetched.end() {
            reading.next_offset = end;
            reading.waiting_bytes += fetched.unread_bytes();
            reading.waiting.push_back(fetched);
            drop(partitions);
            self.arrived.notify_one();
        }
    }

    /// Reports an offset that does not exist: the log was truncated, or the topic was recreated.
    async fn lost(&self, partition: &TopicPartition, offset: i64) {
        let one = std::slice::from_ref(partition);
        let first = self.client.offsets(one, Place::Earliest, self.isolation).await;
        let end = self.client.offsets(one, Place::Latest, Isolation::ReadUncommitted).await;
        let error = match (first, end) {
            (Ok(first), Ok(end)) => KafkaError::Gone {
                topic: partition.topic.to_string(),
                partition: partition.partition,
                offset,
                first: first.get(partition).copied().unwrap_or_default(),
                end: end.get(partition).copied().unwrap_or_default(),
            },
            (Err(error), _) | (_, Err(error)) => error,
        };
        if let Some(reading) = self.partitions().get_mut(partition) {
            reading.failed = Some(error);
        }
        self.arrived.notify_one();
    }

    /// Records a failed fetch of partitions. The reader gets the error if it is permanent or outlasts the client's
    /// retry time limit.
    fn fail<'a>(&self, partitions: impl IntoIterator<Item = &'a TopicPartition>, error: &KafkaError) {
        let patience = self.client.settings().patience;
        for partition in partitions {
            self.client.forget_leader(partition);
            let mut all = self.partitions();
            let Some(reading) = all.get_mut(partition) else { continue };
            let since = *reading.failing_since.get_or_insert_with(Instant::now);
            if !error.is_transient() || since.elapsed() > patience {
                reading.failed = Some(error.clone());
                self.arrived.notify_one();
            }
        }
        tracing::debug!(%error, "records could not be fetched");
    }
}
