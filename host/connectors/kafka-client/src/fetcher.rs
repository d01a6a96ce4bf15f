//! Prefetches records for a reader of several partitions.
//!
//! One task fetches from all leaders in parallel. Invariants:
//! - The reader gets a partition's records in order, from the position that it asked for, or learns why that position
//!   is lost.
//! - A partition that has records buffered is not fetched while all together have [`BUFFER_BYTES_MAX`]. Other
//!   partitions always are, since the reader may need them first. They share [`FETCH_BYTES`], but get at least a batch.
//! - No partition starves: the one that has waited longest comes first in a fetch.

mod reading;
mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::{self, JoinHandle, JoinSet};
use tokio::time::Instant;

use crate::client::{Client, TopicPartition};
use crate::error::KafkaError;
use crate::offsets::{Isolation, Place};
use crate::position::{Cause, LogId, Lost, Position};
use crate::records::Fetched;
use crate::route::{Located, locate};
use reading::Reading;
use requests::{Answer, Ask, FETCH_BYTES};

/// Maximum size of the records buffered for the reader, over all partitions, in bytes.
const BUFFER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Bounds of a partition's share of a fetch, in bytes. The upper one is Kafka's `max.partition.fetch.bytes`.
const SHARE_BYTES_MIN: usize = 32 * 1024;
const SHARE_BYTES_MAX: usize = 1024 * 1024;

/// Fetching pauses for a partition that has this many bytes buffered.
const PARTITION_BYTES_MAX: usize = 2 * SHARE_BYTES_MAX;

/// How long a broker waits for records before it returns an empty response.
const WAIT: Duration = Duration::from_millis(500);

/// Replaces [`WAIT`] when a fetch leaves out some partitions, since the reader may soon need more of their records.
const SHORT_WAIT: Duration = Duration::from_millis(10);

/// Pause between two lookups of leaders while requests fail.
const PAUSE: Duration = Duration::from_millis(250);

/// Replaces [`PAUSE`] while the only partitions without a leader are deleted ones.
const DELETED_PAUSE: Duration = Duration::from_secs(2);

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
    /// Signals that there may be more to fetch.
    wanted: Notify,
}

/// A position that is lost.
struct Loss {
    of: TopicPartition,
    position: Position,
    cause: Cause,
    /// The log that the partition has now, if it exists.
    log: Option<LogId>,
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

    /// Returns the records of a partition from this position on, or `None` if they have not arrived yet. Starts to
    /// prefetch the partition. Adds the ids that the position lacks, once they are known.
    ///
    /// # Errors
    /// [`KafkaError::Lost`] if the position is not valid, and any error that outlasts the client's retry time limit.
    pub fn take(&self, partition: &TopicPartition, position: &mut Position) -> Result<Option<Fetched>, KafkaError> {
        let mut partitions = self.shared.partitions();
        let taken = match partitions.get_mut(partition).filter(|reading| reading.continues(position)) {
            Some(reading) => {
                position.log.complete(&reading.position.log);
                let Some(taken) = reading.take().transpose() else { return Ok(None) };
                taken.map(Some)
            }
            None => {
                partitions.insert(partition.clone(), Reading::new(position.clone()));
                Ok(None)
            }
        };
        self.shared.wanted.notify_one();
        taken
    }

    /// Returns whether the brokers have answered a request for a partition.
    pub fn is_answered(&self, partition: &TopicPartition) -> bool {
        self.shared.partitions().get(partition).is_none_or(Reading::is_answered)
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

/// The requests that can be sent now.
#[derive(Default)]
struct Plan {
    /// Topics that have partitions without a known leader.
    lookups: BTreeSet<Arc<str>>,
    /// Partitions by leader.
    confirmations: BTreeMap<Arc<str>, Vec<Ask>>,
    fetches: BTreeMap<Arc<str>, Vec<(Option<Instant>, Ask)>>,
    /// Whether a partition is left out because it has enough records buffered.
    leaves_out: bool,
}

impl Shared {
    fn partitions(&self) -> MutexGuard<'_, BTreeMap<TopicPartition, Reading>> {
        // Ignoring lock poisoning is safe: no panic can leave an update half done.
        self.partitions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends requests, one at a time to each leader, and one lookup at a time.
    async fn run(self: Arc<Self>) {
        let mut requests = JoinSet::new();
        let mut asked: BTreeMap<Arc<str>, task::Id> = BTreeMap::new();
        let mut lookup = None;
        loop {
            let Plan { lookups, confirmations, mut fetches, leaves_out } = self.plan(&asked);
            if lookup.is_none() && !lookups.is_empty() {
                lookup = Some(requests.spawn(Arc::clone(&self).look_up(lookups)).id());
            }
            for (leader, asks) in confirmations {
                fetches.remove(&leader);
                asked.insert(Arc::clone(&leader), requests.spawn(Arc::clone(&self).confirm(leader, asks)).id());
            }
            for (leader, mut asks) in fetches {
                asks.sort_by_key(|(served_at, _)| *served_at);
                let asks = asks.into_iter().map(|(_, ask)| ask).collect();
                let wait = if leaves_out { SHORT_WAIT } else { WAIT };
                asked.insert(Arc::clone(&leader), requests.spawn(Arc::clone(&self).fetch(leader, asks, wait)).id());
            }
            tokio::select! {
                Some(done) = requests.join_next_with_id() => {
                    let ended = done.map_or_else(|panicked| panicked.id(), |(id, ())| id);
                    asked.retain(|_, request| *request != ended);
                    lookup = lookup.filter(|request| *request != ended);
                }
                () = self.wanted.notified() => {}
            }
        }
    }

    fn plan(&self, asked: &BTreeMap<Arc<str>, task::Id>) -> Plan {
        let partitions = self.partitions();
        let is_full = partitions.values().map(|reading| reading.waiting_bytes).sum::<usize>() >= BUFFER_BYTES_MAX;
        let share = (FETCH_BYTES / partitions.len().max(1)).clamp(SHARE_BYTES_MIN, SHARE_BYTES_MAX);
        let mut plan = Plan::default();
        for (of, reading) in partitions.iter().filter(|(_, reading)| reading.failed.is_none()) {
            let Some(route) = &reading.route else {
                plan.lookups.insert(Arc::clone(&of.topic));
                continue;
            };
            if reading.waiting_bytes >= PARTITION_BYTES_MAX || (is_full && reading.waiting_bytes > 0) {
                plan.leaves_out = true;
            } else if !asked.contains_key(&route.address) {
                let leader = Arc::clone(&route.address);
                let bytes = share.max(reading.needed_bytes);
                let ask = Ask { of: of.clone(), position: reading.position.clone(), route: route.clone(), bytes };
                if reading.needs_confirmation() {
                    plan.confirmations.entry(leader).or_default().push(ask);
                } else {
                    plan.fetches.entry(leader).or_default().push((reading.served_at, ask));
                }
            }
        }
        plan
    }

    /// Finds the leaders of these topics' partitions. Pauses after a failure, which limits the rate of all retries.
    async fn look_up(self: Arc<Self>, topics: BTreeSet<Arc<str>>) {
        let answer = self.client.ask_metadata(Some(topics.iter().map(ToString::to_string).collect()), false).await;
        let now = Instant::now();
        let mut losses = Vec::new();
        let mut pause = None;
        for (of, reading) in self.partitions().iter_mut().filter(|(of, _)| topics.contains(&of.topic)) {
            if reading.route.is_some() || reading.failed.is_some() {
                continue;
            }
            let answer = answer.as_ref().map_err(KafkaError::clone);
            let mut is_deleted = false;
            match answer.and_then(|answer| locate(answer, &of.topic, of.partition, &reading.position.log)) {
                Ok(located) => {
                    let log = if let Located::Led(route) = &located { Some(route.log.clone()) } else { None };
                    if let Some(cause) = reading.locate(located, now) {
                        is_deleted = log.is_none();
                        losses.push(Loss { of: of.clone(), position: reading.position.clone(), cause, log });
                    }
                }
                Err(error) => self.fail(reading, error),
            }
            if reading.is_troubled() {
                pause = Some(if is_deleted { pause.unwrap_or(DELETED_PAUSE) } else { PAUSE });
            }
        }
        self.wanted.notify_one();
        self.report(losses).await;
        if let Some(pause) = pause {
            tokio::time::sleep(pause).await;
        }
    }

    async fn confirm(self: Arc<Self>, leader: Arc<str>, asks: Vec<Ask>) {
        let answers = requests::confirm(&self.client, &leader, &asks).await;
        self.report(self.apply(asks, answers)).await;
    }

    async fn fetch(self: Arc<Self>, leader: Arc<str>, asks: Vec<Ask>, wait: Duration) {
        let answers = requests::fetch(&self.client, &leader, &asks, self.isolation, wait).await;
        self.report(self.apply(asks, answers)).await;
    }

    /// Applies a leader's answers. Returns the positions that are lost.
    fn apply(&self, asks: Vec<Ask>, answers: Result<Vec<Answer>, KafkaError>) -> Vec<Loss> {
        let answers = answers.unwrap_or_else(|error| vec![Answer::Failed(error); asks.len()]);
        let now = Instant::now();
        let mut losses = Vec::new();
        let mut partitions = self.partitions();
        for (Ask { of, position, route, bytes }, answer) in asks.into_iter().zip(answers) {
            // The reader may have moved to another position meanwhile.
            let Some(reading) = partitions.get_mut(&of).filter(|reading| reading.position == position) else {
                continue;
            };
            match answer {
                Answer::Confirmed => {
                    reading.confirm(route.epoch);
                    reading.doubt_silent_leader(now);
                }
                Answer::TooLarge => {
                    reading.confirm(route.epoch);
                    reading.needed_bytes = (2 * bytes).min(FETCH_BYTES);
                }
                Answer::Records(fetched) => {
                    reading.confirm(route.epoch);
                    reading.arrive(fetched, now);
                    self.arrived.notify_one();
                }
                Answer::Lost(cause) => losses.push(Loss { of, position, cause, log: Some(route.log) }),
                Answer::Failed(error) => self.fail(reading, error),
            }
        }
        losses
    }

    fn fail(&self, reading: &mut Reading, error: KafkaError) {
        tracing::debug!(%error, "records could not be fetched");
        reading.fail(error, self.client.settings().patience, Instant::now());
        if reading.failed.is_some() {
            self.arrived.notify_one();
        }
    }

    /// Tells the reader of lost positions, and where it could continue.
    async fn report(&self, losses: Vec<Loss>) {
        if losses.is_empty() {
            return;
        }
        let existing: Vec<_> = losses.iter().filter(|loss| loss.log.is_some()).map(|loss| loss.of.clone()).collect();
        let bounds = async {
            let firsts = self.client.positions(&existing, Place::Earliest, self.isolation).await?;
            Ok::<_, KafkaError>((firsts, self.client.positions(&existing, Place::Latest, self.isolation).await?))
        };
        let bounds = bounds.await;
        let mut partitions = self.partitions();
        for Loss { of, position, cause, log } in losses {
            let Some(reading) = partitions.get_mut(&of).filter(|reading| reading.position == position) else {
                continue;
            };
            reading.failed = Some(bounds.as_ref().map_or_else(KafkaError::clone, |(firsts, ends)| {
                let remains = log.and_then(|log| {
                    let first = match (&cause, firsts.get(&of)?) {
                        (Cause::Truncated(Some(at)), first) if *at > first.offset => Position::at(*at),
                        (_, first) => first.clone(),
                    };
                    Some((Position { log: log.clone(), ..first }, Position { log, ..ends.get(&of)?.clone() }))
                });
                let (topic, partition) = (Arc::clone(&of.topic), of.partition);
                KafkaError::Lost(Box::new(Lost { topic, partition, offset: position.offset, cause, remains }))
            }));
        }
        self.arrived.notify_one();
    }
}
