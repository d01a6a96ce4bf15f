//! Reads a stream. The next records are fetched in the background, so that a poll never waits for the leader.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::{
    Arrived, Backlog, ConnectorError, EndWatch, Lag, LeaderLink, PollStatus, Polled, SourceContext, SourceReader,
    unexpected_answer,
};
use millrace_graph::Format;
use millrace_protocol::{DataCounter, LeaderAnswer, LeaderCall, StreamRecords};
use millrace_types::{RemedyCode, StreamId, StreamName};
use millrace_wire::{BatchBuilder, BatchFlags};
use serde::de::IgnoredAny;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::oneshot::{self};

use super::open::open;
use super::split::Split;

/// The pause after a poll without records, in milliseconds. Records that arrive end it early.
const IDLE_MS: u32 = 1_000;

/// The same pause once the reader knows that it is at the end of the stream, so that a poll has nothing to find out.
const AT_END_MS: u32 = 60_000;

/// Number of skipped records that a task names in its log.
const LOGGED_MAX: u64 = 100;

/// How often a reader that is behind asks for the end of the stream.
const END_INTERVAL: Duration = Duration::from_millis(250);

pub const HOW_TO_SKIP_EXPIRED: &str = "records have expired; to continue without them, set \"lost-messages\" to \
                                       \"skip\" (SQL: 'scan.lost-messages' = 'skip')";

/// A call that waits for records. Dropping this ends it.
struct Fetch {
    from: u64,
    answer: oneshot::Receiver<Result<LeaderAnswer, ConnectorError>>,
}

pub struct StreamReader {
    name: StreamName,
    context: SourceContext,
    skips: bool,
    pub skips_expired: bool,
    is_json: bool,
    passes_undecodable: bool,
    arrived: Arrived,
    fetch: Option<Fetch>,
    /// Fetched records that no poll has returned.
    buffered: VecDeque<StreamRecords>,
    /// The numbers of the records that the last poll returned.
    polled: Vec<u64>,
    skipped: u64,
    counted: u64,
    lag: Arc<Lag<StreamId>>,
    /// Begun by the first poll.
    ends: Option<EndWatch>,
}

/// Returns the number of the next record of each stream for which the leader tells it.
async fn ends(leader: LeaderLink, streams: Vec<StreamId>) -> BTreeMap<StreamId, u64> {
    let mut ends = BTreeMap::new();
    for stream in streams {
        if let Ok(LeaderAnswer::Stream { stream, next, .. }) = leader.call(LeaderCall::Bounds { stream }).await {
            ends.insert(stream, next);
        }
    }
    ends
}

impl StreamReader {
    pub fn new(name: StreamName, skips: bool, context: SourceContext) -> Self {
        let (is_json, arrived, fetch, buffered, polled, skipped, counted) = Default::default();
        Self {
            name,
            context,
            skips,
            skips_expired: false,
            is_json,
            passes_undecodable: false,
            arrived,
            fetch,
            buffered,
            polled,
            skipped,
            counted,
            lag: Arc::new(Lag::with_arrivals()),
            ends: None,
        }
    }

    fn begin_fetch(&mut self, stream: &StreamId, from: u64) {
        let (mut sender, answer) = oneshot::channel();
        let (leader, arrived) = (self.context.policy.leader.clone(), self.arrived.clone());
        let call = LeaderCall::Read { stream: stream.clone(), from };
        let lag = Arc::clone(&self.lag);
        tokio::spawn(async move {
            let answer = loop {
                let answer = tokio::select! {
                    answer = leader.call(call.clone()) => answer,
                    () = sender.closed() => return,
                };

                // An answer without records is no reason to wake the task.
                if !matches!(&answer, Ok(LeaderAnswer::Records(records)) if records.is_empty()) {
                    break answer;
                }
            };
            lag.note_arrival();

            // The reader may be gone.
            let _ = sender.send(answer);
            arrived.notify_one();
        });
        self.fetch = Some(Fetch { from, answer });
    }

    /// Makes the buffer begin at `position`, if those records have arrived.
    fn fill(&mut self, stream: &StreamId, position: u64) -> Result<(), ConnectorError> {
        if self.buffered.front().is_some_and(|records| records.first == position) {
            return Ok(());
        }
        self.buffered.clear();
        if let Some(fetch) = self.fetch.as_mut().filter(|fetch| fetch.from == position) {
            let answer = match fetch.answer.try_recv() {
                Err(TryRecvError::Empty) => return Ok(()),
                answer => answer.unwrap_or(Err(ConnectorError::Interrupted)),
            };
            self.fetch = None;
            let LeaderAnswer::Records(records) = answer? else { return Err(unexpected_answer()) };
            self.buffered = records.into();
        }
        self.begin_fetch(stream, self.buffered.back().map_or(position, |records| records.next));
        Ok(())
    }

    /// Returns the position at which to continue after a read has failed, if the cause is that its records have expired.
    async fn skip_expired(
        &mut self,
        split: &Split,
        position: u64,
        error: ConnectorError,
    ) -> Result<u64, ConnectorError> {
        if !matches!(error, ConnectorError::Refused(_)) {
            return Err(error);
        }

        let bounds = self.context.policy.leader.call(LeaderCall::Bounds { stream: split.stream.clone() }).await;
        let first = match bounds {
            Ok(LeaderAnswer::Stream { first, .. }) if first > position => first,
            _ => return Err(error),
        };
        if !self.skips_expired {
            return Err(ConnectorError::Service { message: error.to_string(), remedy: HOW_TO_SKIP_EXPIRED });
        }

        let input = format!("the stream \"{}\"", self.name);
        self.context.log.warn(&format!("records {position} to {} of {input} have expired, and are skipped", first - 1));
        self.context.log.count(DataCounter::LostInput, &input, 1);
        self.begin_fetch(&split.stream, first);
        Ok(first)
    }

    fn undecodable(&self, number: u64, reason: &str) -> ConnectorError {
        let message = format!("record {number} of the stream \"{}\" cannot be decoded: {reason}", self.name);
        let remedy = "to skip such records, run the job with -D execution.failed-records=skip";
        ConnectorError::recommending(RemedyCode::SkipFailedRecords, message, remedy)
    }

    fn skip(&mut self, number: u64, reason: &str) -> Result<(), ConnectorError> {
        let error = self.undecodable(number, reason);
        if !self.skips {
            return Err(error);
        }
        self.skipped += 1;
        if self.skipped <= LOGGED_MAX {
            self.context.log.line(&format!("skipped: {error}"));
        }
        Ok(())
    }

    /// Moves the first record of `records` to `out`.
    fn emit(&mut self, records: &mut StreamRecords, out: &mut BatchBuilder) -> Result<usize, ConnectorError> {
        let length = memchr::memchr(b'\n', &records.lines).ok_or_else(unexpected_answer)?;
        let line = records.lines.split_to(length + 1);
        let (record, number) = (&line[..length], records.first);
        records.first += 1;
        match self.is_json.then(|| serde_json::from_slice::<IgnoredAny>(record)) {
            Some(Err(_)) if record.trim_ascii().is_empty() => {}
            Some(Err(error)) if !self.passes_undecodable => self.skip(number, &format!("it is not JSON: {error}"))?,
            _ => {
                out.push(Some(i64::try_from(records.appended_at.0).unwrap_or(i64::MAX)), None, record);
                self.polled.push(number);
            }
        }
        Ok(line.len())
    }
}

#[async_trait]
impl SourceReader for StreamReader {
    fn flags(&self) -> BatchFlags {
        BatchFlags { timestamped: true, keyed: false }
    }

    fn emit_as(&mut self, format: Format) {
        self.is_json |= format == Format::Json;
    }

    fn pass_undecodable(&mut self) {
        self.passes_undecodable = !self.skips;
    }

    fn arrived(&self) -> Option<Arrived> {
        Some(self.arrived.clone())
    }

    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        Some(self.lag.clone())
    }

    /// A request for records waits for them, so only the stream's end tells that it has none.
    fn is_ready(&self, _: &[u8]) -> bool {
        !self.polled.is_empty() || !self.lag.may_be_behind()
    }

    fn take_errors(&mut self) -> u64 {
        self.skipped - std::mem::replace(&mut self.counted, self.skipped)
    }

    fn skips_rejected(&self) -> bool {
        self.skips
    }

    async fn delivered(&mut self, rejected: &BTreeMap<u32, String>) -> Result<(), ConnectorError> {
        for (row, reason) in rejected {
            if let Some(&number) = self.polled.get(*row as usize) {
                self.skip(number, reason)?;
            }
        }
        Ok(())
    }

    fn origin(&mut self, row: u32) -> Option<String> {
        Some(format!("record {} of the stream \"{}\"", self.polled.get(row as usize)?, self.name))
    }

    async fn explain_rejected(&mut self, row: u32, reason: &str) -> Option<ConnectorError> {
        Some(self.undecodable(*self.polled.get(row as usize)?, reason))
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        let split = Split::decode(split)?;
        let mut position = match split.position(offset)? {
            Some(position) => position,
            None => open(&self.context.policy.leader, &split.stream.name).await?.first,
        };
        let end = split.end.unwrap_or(u64::MAX);
        let mut bytes = 0;
        self.polled.clear();
        if position < end
            && let Err(error) = self.fill(&split.stream, position)
        {
            position = self.skip_expired(&split, position, error).await?;
        }
        while position < end
            && bytes < max_bytes.max(1)
            && let Some(mut records) = self.buffered.pop_front()
        {
            while records.first < records.next.min(end) && bytes < max_bytes.max(1) {
                bytes += self.emit(&mut records, out)?;
            }
            position = records.first;
            if records.first < records.next {
                self.buffered.push_front(records);
            }
        }
        self.lag.polled(&split.stream, position, split.end);
        if self.ends.is_none() {
            let leader = self.context.policy.leader.clone();
            self.ends = Some(self.lag.watch(END_INTERVAL, move |streams| ends(leader.clone(), streams)));
        }
        let status = match bytes {
            _ if position >= end => PollStatus::Finished,
            0 if self.lag.may_be_behind() => PollStatus::Idle { wait_ms: IDLE_MS },
            0 => PollStatus::Idle { wait_ms: AT_END_MS },
            _ => PollStatus::More,
        };
        Ok(Polled { offset: position.to_le_bytes().to_vec(), status })
    }
}
