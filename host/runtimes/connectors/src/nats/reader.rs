//! The source `nats`. Its offset is the sequence of the next message, so it needs no acknowledgements.
//!
//! The server skips messages that it has dropped without an error. So whenever the sequence jumps, the reader compares
//! it with the stream's first one.

use std::time::Duration;

use millrace::custom::{ConnectorContext, Polled, SourceReader};
use millrace::{Error, Level, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::client::Client;
use super::consumer::{Consumer, Stored};
use super::time::parse_ns;
use crate::broker::{Broker, IDLE, Lost};
use crate::{counters, envelope};

/// The error of the API for a search without a result.
const NO_MESSAGE: u32 = 10037;

/// How often a reader without messages looks at its stream, in milliseconds.
const PROGRESS_INTERVAL_MS: u64 = 500;

/// How long the reader waits for room for its consumer, in milliseconds. Release 0.3 has left each behind for 30 s.
const ROOM_TIMEOUT_MS: i64 = 45_000;
const ROOM_PAUSE: Duration = Duration::from_millis(500);

/// The reader fails after this many consumers in a row.
const LOST_CONSUMERS_MAX: u32 = 3;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Options {
    #[serde(flatten)]
    broker: Broker,
    stream: String,
    subject: Option<String>,
    start: Start,
    bounded: bool,
    lost_messages: Lost,
    envelope: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Start {
    Earliest,
    Latest,
}

/// A place in a stream: the split, and each offset. Checkpoints store it as JSON.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Place {
    stream: String,
    /// When the stream says that it was created, which tells it from an earlier one of its name.
    created: String,
    /// The sequence of the last message that was read or left out, and when it was stored, in nanoseconds since 1970.
    read: Option<(u64, u64)>,
    /// The sequence of the next message; 0 for whichever is the first.
    next: u64,
    /// The last sequence that a bounded source reads.
    last: u64,
}

impl Place {
    /// A stream's time of creation also changes when it is updated between two restarts of its server. Then the first
    /// message decides: in a new stream, it is younger than all that were read from the old one.
    fn is_in(&self, stream: &StreamInfo) -> bool {
        let StreamState { first_seq, first_ts, .. } = &stream.state;
        let is_older =
            |(sequence, read_ns)| *first_seq > sequence || parse_ns(first_ts).is_some_and(|ns| ns <= read_ns);
        stream.created == self.created || self.read.is_some_and(is_older)
    }
}

#[derive(Deserialize)]
struct StreamInfo {
    config: StreamConfig,
    created: String,
    state: StreamState,
}

#[derive(Deserialize)]
struct StreamConfig {
    retention: String,
}

#[derive(Deserialize)]
struct StreamState {
    first_seq: u64,
    last_seq: u64,
    first_ts: String,
    last_ts: String,
}

#[derive(Deserialize)]
struct Found {
    message: FoundMessage,
}

#[derive(Deserialize)]
struct FoundMessage {
    seq: u64,
}

pub struct Reader {
    context: ConnectorContext,
    options: Options,
    client: Client,
    consumer: Option<Consumer>,
    /// The number of consumers that were given up since the last good answer.
    lost_consumers: u32,
    progress_asked_ms: i64,
    /// Since when the stream has had no room for a consumer.
    refused_ms: Option<i64>,
    has_warned_of_deletes: bool,
    /// The connection then no longer matters, nor whether the user may delete consumers.
    is_finished: bool,
}

impl Reader {
    pub fn open(context: &ConnectorContext) -> Result<Self> {
        let options: Options = serde_json::from_str(&context.options)?;
        let client = Client::open(context, &options.broker)?;
        Ok(Self {
            context: context.clone(),
            options,
            client,
            consumer: None,
            lost_consumers: 0,
            progress_asked_ms: 0,
            refused_ms: None,
            has_warned_of_deletes: false,
            is_finished: false,
        })
    }

    fn input_name(&self) -> String {
        format!("the NATS stream {}", self.options.stream)
    }

    fn stream(&mut self) -> Result<StreamInfo> {
        let name = &self.options.stream;
        let info = self.client.request::<StreamInfo>(&format!("STREAM.INFO.{name}"), &Value::Null)?;
        let info =
            info.map_err(|error| self.client.wire.error(format_args!("cannot read {name}: {}", error.description)))?;
        match info.config.retention.as_str() {
            "limits" => Ok(info),
            other => Err(Error::msg(format_args!(
                "the stream {name} has the retention \"{other}\", so its messages cannot be read again after a \
                 failure. Read a stream with the retention \"limits\", which can use this stream as its source"
            ))),
        }
    }

    /// Reports messages from `place` on that the stream has dropped, of those before `until`.
    fn check_dropped(&self, stream: &StreamInfo, place: &Place, until: u64) -> Result<()> {
        let until = until.min(stream.state.first_seq).min(self.end(place));
        if place.next == 0 || until <= place.next {
            return Ok(());
        }
        let (name, first, last) = (&place.stream, place.next, until - 1);
        let lost = format!("the stream {name} has dropped its messages {first} to {last} before the job read them");
        self.options.lost_messages.report(&self.context, &self.input_name(), &lost)
    }

    /// Returns the sequence before which the source stops.
    fn end(&self, place: &Place) -> u64 {
        if self.options.bounded { place.last.saturating_add(1) } else { u64::MAX }
    }

    /// Returns the first message from a sequence on, of one subject or of all.
    fn find(&mut self, from: u64, subject: Option<String>) -> Result<Option<FoundMessage>> {
        let request = json!({ "seq": from.max(1), "next_by_subj": subject.as_deref().unwrap_or(">") });
        let name = &self.options.stream;
        match self.client.request::<Found>(&format!("STREAM.MSG.GET.{name}"), &request)? {
            Ok(found) => Ok(Some(found.message)),
            Err(error) if error.err_code == NO_MESSAGE => Ok(None),
            Err(error) => Err(self.client.wire.error(format_args!("cannot search {name}: {}", error.description))),
        }
    }

    /// Creates a consumer that begins at `place`, and moves that past messages that are gone.
    fn seek(&mut self, place: &mut Place) -> Result<Option<Consumer>> {
        if place.stream != self.options.stream {
            let (saved, wanted) = (&place.stream, &self.options.stream);
            return Err(Error::msg(format_args!(
                "the saved state belongs to the stream {saved}, not {wanted}; give the source a new uid (SQL: start \
                 without the savepoint)"
            )));
        }
        let stream = self.stream()?;
        if stream.state.last_seq.saturating_add(1) < place.next || !place.is_in(&stream) {
            let lost =
                format!("the stream {} was created again or rolled back, and may have lost messages", place.stream);
            self.options.lost_messages.report(&self.context, &self.input_name(), &lost)?;
            *place = Place { read: None, next: 0, last: stream.state.last_seq, ..place.clone() };
        }
        place.created.clone_from(&stream.created);
        self.check_dropped(&stream, place, u64::MAX)?;
        let first = place.next.max(stream.state.first_seq).max(1);
        // A job that has read nothing begins with whichever message is the first when it is delivered.
        if place.next > 0 {
            place.next = first;
        }
        let now_ms = self.context.now_ms();
        let may_wait = now_ms - self.refused_ms.unwrap_or(now_ms) < ROOM_TIMEOUT_MS;
        let consumer =
            Consumer::create(&mut self.client, &place.stream, self.options.subject.as_deref(), first, may_wait)?;
        if consumer.is_some() {
            self.refused_ms = None;
        } else if self.refused_ms.is_none() {
            self.refused_ms = Some(now_ms);
            self.context.log(
                Level::Warn,
                &format!(
                    "the stream {} has reached its consumer limit; waiting for a consumer to be removed",
                    place.stream
                ),
            );
        }
        Ok(consumer)
    }

    /// Moves `place` to a later sequence, whose predecessors have had no message for this reader.
    fn skip(&mut self, place: &mut Place, to: u64, stream: &mut Option<StreamInfo>) -> Result<()> {
        if to > place.next {
            let known = stream.take().map_or_else(|| self.stream(), Ok)?;
            let known = stream.insert(known);
            self.check_dropped(known, place, to)?;
            let first = place.next.max(known.state.first_seq).max(1);
            if self.options.subject.is_none() && first < to && !std::mem::replace(&mut self.has_warned_of_deletes, true)
            {
                let warning = format!(
                    "the stream {} has deleted its message {first} before the job has read it, and may delete more",
                    place.stream
                );
                self.context.log(Level::Warn, &warning);
                counters::add_lost_input(&self.context, &self.input_name());
            }
            place.next = to;
        }
        Ok(())
    }

    /// Moves `place` past the messages of other subjects, of which a consumer tells nothing. Otherwise a bounded source
    /// would not end, and their removal would count as a loss. Returns whether there is a message for this reader.
    fn pass_others(&mut self, place: &mut Place) -> Result<bool> {
        let now_ms = self.context.now_ms();
        if now_ms.abs_diff(self.progress_asked_ms) < PROGRESS_INTERVAL_MS {
            return Ok(false);
        }
        self.progress_asked_ms = now_ms;
        let end = self.stream()?.state.last_seq + 1;
        if end <= place.next {
            return Ok(false);
        }
        match self.find(place.next, self.options.subject.clone())? {
            Some(found) => Ok(found.seq < end),
            None => self.skip(place, end, &mut None).map(|()| false),
        }
    }

    /// Returns whether the consumer has left out a message. In version 2.9, a purge of any subject can make it jump.
    fn has_jumped(&mut self, place: &mut Place, fetched: &[Stored]) -> Result<bool> {
        match fetched.first() {
            None => self.pass_others(place),
            Some(first) if first.sequence <= place.next => Ok(false),
            Some(first) => {
                let found = self.find(place.next, self.options.subject.clone())?;
                Ok(found.is_some_and(|found| found.seq < first.sequence))
            }
        }
    }

    fn record(&self, Stored { message, sequence, timestamp_ns, .. }: Stored) -> Vec<u8> {
        if !self.options.envelope {
            return message.payload;
        }
        let (subject, headers) = (message.subject, message.headers);
        let fields = json!({ "subject": subject, "headers": headers, "sequence": sequence, "timestamp": timestamp_ns / 1_000_000 });
        envelope::wrap(fields, &message.payload)
    }
}

impl SourceReader for Reader {
    type Record = Vec<u8>;

    fn splits(&mut self) -> Result<Vec<String>> {
        let StreamInfo { created, state: StreamState { last_seq: last, last_ts, .. }, .. } = self.stream()?;
        let (next, read) = match self.options.start {
            Start::Earliest => (0, None),
            Start::Latest => (last + 1, parse_ns(&last_ts).map(|ns| (last, ns))),
        };
        Ok(vec![serde_json::to_string(&Place { stream: self.options.stream.clone(), created, read, next, last })?])
    }

    fn poll(&mut self, split: &str, offset: &str, _bytes_max: usize) -> Result<Polled<Vec<u8>>> {
        let mut place: Place = serde_json::from_str(if offset.is_empty() { split } else { offset }).map_err(|_| {
            Error::msg(
                "the saved state does not belong to a nats source; give the source a new uid (SQL: start without the \
                 savepoint)",
            )
        })?;
        let Some(mut consumer) = self.consumer.take().map_or_else(|| self.seek(&mut place), |known| Ok(Some(known)))?
        else {
            return Ok(Polled::idle(Vec::new(), serde_json::to_string(&place)?, ROOM_PAUSE));
        };
        let (mut fetched, mut records, mut stream) = (Vec::new(), Vec::new(), None);
        let fault = consumer.fetch(&mut self.client, &mut fetched)?;
        let is_idle = fetched.last().is_none_or(|last| last.pending == 0);
        let has_answered = !fetched.is_empty() || (fault.is_none() && !consumer.is_next_large);
        if has_answered && self.has_jumped(&mut place, &fetched)? {
            // The next consumer begins where this one should have gone on.
            return Ok(Polled::idle(records, serde_json::to_string(&place)?, IDLE));
        }
        self.lost_consumers = if fault.is_some() && fetched.is_empty() { self.lost_consumers + 1 } else { 0 };
        if let Some(reason) = fault.as_ref().filter(|_| self.lost_consumers >= LOST_CONSUMERS_MAX) {
            let (name, next) = (&place.stream, place.next);
            return Err(Error::msg(format_args!("no consumer can read the stream {name} at message {next}: {reason}")));
        }
        for stored in fetched {
            // A server may begin earlier than it was asked to.
            if stored.sequence < place.next {
                continue;
            }
            self.skip(&mut place, stored.sequence, &mut stream)?;
            if stored.sequence < self.end(&place) {
                (place.next, place.read) = (place.next + 1, Some((stored.sequence, stored.timestamp_ns)));
                records.push(self.record(stored));
            }
        }
        let is_finished = place.next >= self.end(&place);
        if is_finished {
            self.is_finished = true;
            consumer.delete(&mut self.client)?;
        } else {
            self.consumer = fault.is_none().then_some(consumer);
        }
        let offset = serde_json::to_string(&place)?;
        Ok(match (is_finished, is_idle) {
            (true, _) => Polled::finished(records, offset),
            (false, true) => Polled::idle(records, offset, IDLE),
            (false, false) => Polled::more(records, offset),
        })
    }

    fn backlog(&mut self, _split: &str, _offset: &str) -> Result<Option<u64>> {
        let Some(consumer) = &self.consumer else { return Ok(None) };
        let pending = consumer.pending(&mut self.client)?;
        if pending.is_none() {
            self.consumer = None;
        }
        Ok(pending)
    }

    fn tick(&mut self) -> Result<()> {
        // Answers the server's pings. A message that is dropped here leaves a gap, which the consumer notices.
        while !self.is_finished && self.client.next(Duration::ZERO)?.is_some() {}
        Ok(())
    }
}
