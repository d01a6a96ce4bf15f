//! The task of a producer, which sends its batches until their leaders have stored them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use futures::future::join_all;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{ProduceRequest, ProduceResponse, TransactionalId};
use kafka_protocol::protocol::StrBytes;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::outgoing::{Identity, Outgoing, Round, Sent};
use super::refusals;
use super::settings::ProducerSettings;
use crate::client::{Client, TopicPartition};
use crate::error::KafkaError;
use crate::offsets::{by_topic, topic_name};
use crate::transactions::Transaction;

/// Idle time after which a producer frees memory.
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// Pause before batches that a leader did not store are sent again.
const PAUSE: Duration = Duration::from_millis(100);

/// Maximum size of the batches in a request that is sent again, in bytes. A broker answers a request above its
/// `socket.request.max.bytes` only by closing the connection. Every broker accepts this size, the default of Kafka's
/// own producer.
const RETRY_REQUEST_BYTES: usize = 1_000_000;

/// The batches of a round that are not stored yet.
type Unstored = BTreeMap<TopicPartition, Sent>;

pub(super) struct Sender {
    pub client: Client,
    settings: ProducerSettings,
    outgoing: Mutex<Outgoing>,
    /// Signals that there is something to send.
    pub written: Notify,
    /// Signals that records were stored, or that sending failed.
    pub stored: Notify,
}

impl Sender {
    pub(super) fn new(client: Client, settings: ProducerSettings) -> Self {
        let outgoing = Mutex::new(Outgoing::new(settings.clone()));
        Self { client, settings, outgoing, written: Notify::new(), stored: Notify::new() }
    }

    pub(super) fn outgoing(&self) -> MutexGuard<'_, Outgoing> {
        // Ignoring lock poisoning is safe: no panic can leave an update half done.
        self.outgoing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) async fn run(self: Arc<Self>) {
        loop {
            if timeout(IDLE_AFTER, self.written.notified()).await.is_err() {
                self.outgoing().free_spares();
                self.written.notified().await;
            }
            while let Some(mut round) = self.next_round().await {
                let failed = self.deliver(&mut round).await.err();
                let has_failed = failed.is_some();
                {
                    let mut outgoing = self.outgoing();
                    outgoing.bytes -= round.bytes;
                    outgoing.failed = failed;
                }
                self.stored.notify_waiters();
                if has_failed {
                    return;
                }
            }

            // The last records may have been discarded instead of sent.
            self.stored.notify_waiters();
        }
    }

    async fn next_round(&self) -> Option<Round> {
        let lingering = async {
            while self.outgoing().should_linger() {
                self.written.notified().await;
            }
        };
        // Either there are enough records, or they have waited long enough.
        let _ = timeout(self.settings.linger, lingering).await;
        self.outgoing().next_round()
    }

    /// Sends batches until each is stored, or is back in its queue in another form.
    async fn deliver(&self, round: &mut Round) -> Result<(), KafkaError> {
        let began = Instant::now();
        let finished = round.finish();
        let mut batches =
            finished.map_err(|error| KafkaError::Settings(format!("a batch cannot be compressed: {error}")))?;
        let identity = &round.identity;
        let isolates_topics = self.outgoing().isolates_topics;
        if let Some(id) = identity.transactional_id.clone().filter(|_| !round.new.is_empty()) {
            let transaction = Transaction { id, producer: identity.producer, epoch: identity.epoch };
            if isolates_topics {
                self.add_usable_partitions(&transaction, &mut round.new, &mut batches).await?;
            } else {
                self.client.add_partitions(&transaction, &round.new).await?;
            }
        }
        let mut request_bytes = self.settings.request_bytes;
        let mut wait = self.client.waits().begin();
        loop {
            let last = match self.send(identity, &mut batches, request_bytes).await {
                Ok(()) if batches.is_empty() => return Ok(()),
                Ok(()) => None,
                Err(error) if isolates_topics && error.is_about_topic() => {
                    // The brokers have answered, so the wait for a missing topic is not an outage.
                    drop(wait);
                    let topics: BTreeSet<_> = batches.keys().map(|of| Arc::clone(&of.topic)).collect();
                    for topic in topics {
                        self.drop_if_unusable(&topic, &mut batches).await?;
                    }
                    wait = self.client.waits().begin();
                    Some(Box::new(error))
                }
                Err(error) if error.is_transient() => Some(Box::new(error)),
                Err(error) => return Err(error),
            };
            let after = self.settings.delivery_timeout;
            if began.elapsed() > after {
                return Err(KafkaError::Timeout { action: "store records".to_owned(), after, last });
            }
            batches.keys().for_each(|of| self.client.forget_leader(of));
            request_bytes = request_bytes.min(RETRY_REQUEST_BYTES);
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Adds partitions to a transaction, and drops the batches of the topics that its coordinator refuses.
    async fn add_usable_partitions(
        &self,
        transaction: &Transaction,
        new: &mut BTreeSet<TopicPartition>,
        batches: &mut Unstored,
    ) -> Result<(), KafkaError> {
        let mut patience = self.client.patience("add partitions to a transaction");
        while !new.is_empty()
            && let Some((topic, error)) = self.client.try_add_partitions(transaction, new).await?
        {
            if error.is_transient() {
                self.drop_if_unusable(&topic, batches).await?;
            } else {
                self.drop_topic(&topic, error.clone(), batches);
            }

            let count_before = new.len();
            new.retain(|of| batches.contains_key(of));
            if new.len() == count_before {
                patience.after(error).await?;
            }
        }
        Ok(())
    }

    /// Drops the batches of a topic that is deleted, replaced or forbidden, rather than unknown to one broker for a
    /// moment.
    async fn drop_if_unusable(&self, topic: &str, batches: &mut Unstored) -> Result<(), KafkaError> {
        match self.client.await_topic(topic, false).await {
            Ok(found) => {
                // A topic never loses partitions.
                let is_gone = |of: &TopicPartition| *of.topic == *topic && !found.partitions.contains(&of.partition);
                if batches.keys().any(is_gone) {
                    self.drop_topic(topic, KafkaError::TopicReplaced { topic: topic.to_owned() }, batches);
                }
            }
            Err(error) if error.is_about_topic() => self.drop_topic(topic, error, batches),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn drop_topic(&self, topic: &str, error: KafkaError, batches: &mut Unstored) {
        batches.retain(|of, _| *of.topic != *topic);
        self.outgoing().refuse(topic, error);
    }

    /// Sends the batches once, and removes those that are done. Returns the error for the others.
    async fn send(&self, identity: &Identity, batches: &mut Unstored, request_bytes: usize) -> Result<(), KafkaError> {
        let bytes = batches.iter().map(|(of, batch)| (of.clone(), batch.bytes.clone())).collect();
        let leaders = self.client.by_leader(bytes).await?.into_iter();
        let sending = leaders.map(|(leader, batches)| self.send_to(leader, identity, batches, request_bytes));
        let mut errors = Vec::new();
        for answer in join_all(sending).await.into_iter().flatten() {
            let topics = answer.map(|answer| answer.responses).unwrap_or_else(|error| {
                errors.push(error);
                Vec::new()
            });
            for topic in topics {
                let name: Arc<str> = Arc::from(&**topic.name);
                for answer in &topic.partition_responses {
                    let of = TopicPartition { topic: Arc::clone(&name), partition: answer.index };
                    errors.extend(self.handle(&of, answer, batches).err());
                }
            }
        }
        // A permanent error comes first.
        errors.into_iter().min_by_key(KafkaError::is_transient).map_or(Ok(()), Err)
    }

    /// Sends batches to one leader, one request after the other, until a request fails.
    async fn send_to(
        &self,
        leader: String,
        identity: &Identity,
        batches: Vec<(TopicPartition, Bytes)>,
        request_bytes: usize,
    ) -> Vec<Result<ProduceResponse, KafkaError>> {
        let mut answers = Vec::new();
        for batches in requests(batches, request_bytes) {
            let request = self.request(identity, batches);
            answers.push(self.client.call(&leader, &request, Duration::ZERO).await);
            if answers.last().is_some_and(Result::is_err) {
                break;
            }
        }
        answers
    }

    fn request(&self, identity: &Identity, batches: Vec<(TopicPartition, Bytes)>) -> ProduceRequest {
        let topics = by_topic(batches).into_iter().map(|(topic, partitions)| {
            let data =
                |(partition, bytes)| PartitionProduceData::default().with_index(partition).with_records(Some(bytes));
            let data = partitions.into_iter().map(data).collect();
            TopicProduceData::default().with_name(topic_name(&topic)).with_partition_data(data)
        });
        let id = identity.transactional_id.clone();
        ProduceRequest::default()
            .with_transactional_id(id.map(|id| TransactionalId(StrBytes::from_string(id))))
            .with_acks(-1)
            .with_timeout_ms(i32::try_from(self.client.settings().request_timeout.as_millis()).unwrap_or(i32::MAX))
            .with_topic_data(topics.collect())
    }

    /// Handles a leader's answer about one batch. Keeps the batch if it was refused and may be sent again as it is.
    fn handle(
        &self,
        of: &TopicPartition,
        answer: &PartitionProduceResponse,
        batches: &mut Unstored,
    ) -> Result<(), KafkaError> {
        let Some(batch) = batches.remove(of) else { return Ok(()) };
        match ResponseError::try_from_code(answer.error_code) {
            // The broker stored an earlier attempt whose response was lost.
            None | Some(ResponseError::DuplicateSequenceNumber) => self.outgoing().stored(batch, answer.base_offset)?,
            Some(code) if self.put_back(&batch, code, answer)? => {}
            Some(code) => {
                let error = refusals::error(of, &batch, code, answer);
                let mut outgoing = self.outgoing();
                if !outgoing.isolates_topics || !error.is_about_topic() || error.is_transient() {
                    batches.insert(of.clone(), batch);
                    return Err(error);
                }

                // Later records reuse the batch's sequence numbers, unless an earlier attempt may have stored it.
                if code != ResponseError::TopicAuthorizationFailed {
                    outgoing.put_back(&batch, Vec::new());
                }
                outgoing.refuse(&of.topic, error);
            }
        }
        Ok(())
    }

    /// Queues the records of a refused batch in a form that their topic may accept. Returns false if there is none.
    /// Each new form has fewer records, or fewer timestamps in the future, so the attempts end.
    fn put_back(
        &self,
        batch: &Sent,
        code: ResponseError,
        answer: &PartitionProduceResponse,
    ) -> Result<bool, KafkaError> {
        let compression = self.settings.compression;
        let batches = match code {
            ResponseError::MessageTooLarge | ResponseError::RecordListTooLarge if batch.count > 1 => {
                let batch_bytes = self.outgoing().limit_batches(batch.number, batch.uncompressed_bytes / 2);
                refusals::split(batch, compression, batch_bytes)?
            }
            ResponseError::InvalidTimestamp => {
                let (batches, replaced) = refusals::replace_timestamps(batch, compression, answer, now_ms())?;
                if replaced == 0 {
                    return Ok(false);
                }
                self.outgoing().replaced_timestamps += replaced;
                batches
            }
            _ => return Ok(false),
        };
        self.outgoing().put_back(batch, batches);
        Ok(true)
    }
}

/// Groups batches into requests of at most `request_bytes`. A longer batch gets a request of its own.
fn requests(batches: Vec<(TopicPartition, Bytes)>, request_bytes: usize) -> Vec<Vec<(TopicPartition, Bytes)>> {
    let mut requests: Vec<Vec<_>> = Vec::new();
    let mut bytes = 0;
    for batch in batches {
        let length = batch.1.len();
        bytes += length;
        match requests.last_mut() {
            Some(request) if bytes <= request_bytes => request.push(batch),
            _ => {
                requests.push(vec![batch]);
                bytes = length;
            }
        }
    }
    requests
}

/// Returns the current time, in milliseconds since 1970.
#[allow(clippy::disallowed_methods, reason = "brokers compare it with their own wall clocks")]
fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_exceeds_its_size_only_for_a_single_batch() {
        let batch = |length| (TopicPartition { topic: Arc::from("a"), partition: 0 }, Bytes::from(vec![0; length]));
        let requests = requests([40, 60, 1, 300, 99, 2].map(batch).to_vec(), 100);
        let lengths: Vec<Vec<_>> =
            requests.iter().map(|request| request.iter().map(|(_, bytes)| bytes.len()).collect()).collect();
        assert_eq!(lengths, [vec![40, 60], vec![1], vec![300], vec![99], vec![2]]);
    }
}
