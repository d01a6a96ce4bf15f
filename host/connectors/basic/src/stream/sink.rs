//! The `stream` sink. With checkpoints it stages parts at the leader, which appends them when they are committed.
//!
//! Invariant: the leader deletes a part as it appends it, so a second commit finds nothing to do.

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::Pending;
use millrace_connector_api::options::parse_options;
use millrace_connector_api::{
    AccessPolicy, BadRecords, ConnectorError, Delivery, LeaderLink, RecordCheck, Sink, SinkConnector, SinkContext,
    SinkProperties, unexpected_answer,
};
use millrace_graph::Format;
use millrace_protocol::{LeaderAnswer, LeaderCall, StagedPart, StreamCommittable, StreamWriter};
use millrace_types::{CheckpointId, STREAM_RECORD_BYTES_MAX, SnapshotKind, StreamId, StreamName};
use millrace_wire::BatchView;
use schemars::JsonSchema;
use serde::Deserialize;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use super::open::{open, parse_name};

/// Size at which buffered records are sent, in bytes.
const PART_BYTES: usize = 1024 * 1024;

/// Maximum number of parts in one call, so that the leader answers in time.
const PARTS_PER_CALL: usize = 16;

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: "stream" };

/// Appends text or JSON records to a [stream](streams.md) stored in the cluster. With checkpoints, each record becomes
/// visible exactly once, when its checkpoint completes. Without checkpoints, records are visible immediately, and are
/// written again if the job restarts.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SinkOptions {
    /// Name of the stream. It is created if it does not exist.
    name: String,
}

/// A `stream` sink with parsed options.
pub struct StreamSink(StreamName);

impl StreamSink {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let SinkOptions { name } = parse_options("sink", "stream", text)?;
        parse_name("sink", &name).map(Self)
    }
}

#[async_trait]
impl SinkConnector for StreamSink {
    fn accepts(&self, format: Format) -> bool {
        matches!(format, Format::Raw | Format::Json)
    }

    fn properties(&self) -> SinkProperties {
        SinkProperties {
            delivery: Delivery::ExactlyOnceWithCheckpoints,
            commits_cheaply: true,
            ..SinkProperties::default()
        }
    }

    fn record_check(&self, format: Format) -> Option<RecordCheck> {
        let stream = self.0.clone();
        Some(Box::new(move |record| check_record(&stream, record, format == Format::Json).map(drop)))
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        open(&policy.leader, &self.0).await.map(drop)
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let SinkContext { job, subtask, attempt, parallelism, checkpointed, takes_json, .. } = context;
        let leader = context.policy.leader.clone();
        let stream = open(&leader, &self.0).await?.stream;
        let restored = context.restored.as_ref().map_or(&[][..], |restored| &restored.committables);
        for (target, parts) in by_stream(restored)? {
            if target != stream && parts.iter().all(|part| context.other_jobs.contains(&part.writer.job)) {
                context.warn_left_to_original_job(&format!("the pending output for the stream \"{}\"", target.name));
                continue;
            }
            match leader.call(LeaderCall::Commit { stream: target.clone(), parts }).await {
                Err(ConnectorError::Refused(failure)) if target != stream => context.log.warn(&format!(
                    "the restored state refers to output for a stream \"{}\" that was deleted or is in another \
                     cluster. Those records are lost unless the job that wrote them committed them, which it does \
                     right after each checkpoint ({})",
                    target.name, failure.message
                )),
                answer => drop(answer?),
            }
        }
        let sink = xxh3_64(format!("{}-{}", context.submitted_at.0, context.node).as_bytes());
        let writer = StreamWriter { job, sink, subtask, attempt };
        if checkpointed {
            leader.call(LeaderCall::DropEarlier { stream: stream.clone(), writer, parallelism }).await?;
        }
        let pending = Pending::new(&format!("stream {}", stream.name));
        let (buffer, next, bad_records) = Default::default();
        Ok(Box::new(Writer { bad_records, leader, stream, writer, checkpointed, takes_json, buffer, next, pending }))
    }
}

/// Groups committables into calls, in their order.
fn by_stream(committables: &[Bytes]) -> Result<Vec<(StreamId, Vec<StagedPart>)>, ConnectorError> {
    let mut calls: Vec<(StreamId, Vec<StagedPart>)> = Vec::new();
    for committable in committables {
        let StreamCommittable::V1(stream, part) = postcard::from_bytes(committable).map_err(|_| UNREADABLE)?;
        match calls.last_mut() {
            Some((last, parts)) if *last == stream && parts.len() < PARTS_PER_CALL => parts.push(part),
            _ => calls.push((stream, vec![part])),
        }
    }
    Ok(calls)
}

struct Writer {
    bad_records: BadRecords,
    leader: LeaderLink,
    stream: StreamId,
    writer: StreamWriter,
    checkpointed: bool,
    takes_json: bool,
    buffer: Vec<u8>,
    /// The number of the next part.
    next: u64,
    /// The parts that are staged and not committed, in order.
    pending: Pending<StagedPart>,
}

/// Fails if a stream cannot hold a record. Returns whether the record is JSON on several lines.
fn check_record(stream: &StreamName, record: &[u8], takes_json: bool) -> Result<bool, ConnectorError> {
    let refuse = |what: String, remedy| {
        let message = format!("a record for the stream \"{stream}\" {what}");
        Err(ConnectorError::Service { message, remedy })
    };
    if record.len() > STREAM_RECORD_BYTES_MAX {
        let what = format!("has {} bytes, but the limit is {STREAM_RECORD_BYTES_MAX}", record.len());
        return refuse(what, "split the record, or write it to a file");
    }
    if let Err(error) = std::str::from_utf8(record) {
        return refuse(format!("is not UTF-8: {error}"), "write text or JSON");
    }

    match memchr::memchr(b'\n', record) {
        Some(at) if !takes_json => {
            refuse(format!("has a line break at byte {at}"), "write JSON, or emit each line as a separate record")
        }
        line_break => Ok(line_break.is_some()),
    }
}

impl Writer {
    fn add(&mut self, record: &[u8]) -> Result<(), ConnectorError> {
        if check_record(&self.stream.name, record, self.takes_json)? {
            // In JSON, a line end can only stand between tokens.
            self.buffer.extend(record.iter().filter(|byte| !b"\r\n".contains(byte)));
        } else {
            self.buffer.extend_from_slice(record);
        }
        self.buffer.push(b'\n');
        Ok(())
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let (stream, lines) = (self.stream.clone(), Bytes::from(std::mem::take(&mut self.buffer)));
        let (writer, number) = (self.writer, self.next);
        self.next += 1;
        if !self.checkpointed {
            let key = xxh3_128(&postcard::to_stdvec(&(writer, number)).map_err(|_| UNREADABLE)?);
            return self.leader.call(LeaderCall::Append { stream, key, lines }).await.map(drop);
        }
        match self.leader.call(LeaderCall::Stage { stream, writer, number, lines }).await? {
            LeaderAnswer::Staged(part) => {
                let committable = postcard::to_stdvec(&StreamCommittable::V1(self.stream.clone(), part));
                self.pending.push(committable.map_err(|_| UNREADABLE)?.into(), part)
            }
            _ => Err(unexpected_answer()),
        }
    }
}

#[async_trait]
impl Sink for Writer {
    fn skip_bad_records(&mut self, into: BadRecords) {
        self.bad_records = into;
    }

    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        for row in batch.rows() {
            self.add(row.payload).or_else(|error| self.bad_records.add(row.payload, None, error))?;
            if self.buffer.len() >= PART_BYTES {
                self.flush().await?;
            }
        }
        if self.checkpointed { Ok(()) } else { self.flush().await }
    }

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    fn wants_early_checkpoints(&self) -> bool {
        self.checkpointed
    }

    async fn prepare(&mut self, _checkpoint: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.flush().await?;
        let committables = self.pending.prepare();
        if let Some(&upto) = self.pending.items().last().filter(|_| kind.is_savepoint()) {
            self.leader.call(LeaderCall::Keep { stream: self.stream.clone(), upto }).await?;
        }
        Ok(committables)
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let parts = self.pending.due(committables);
        if !parts.is_empty() {
            self.leader.call(LeaderCall::Commit { stream: self.stream.clone(), parts }).await?;
        }
        self.pending.remove(committables);
        Ok(())
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.pending.check_end(true, !self.buffer.is_empty())
    }

    async fn abort(&mut self) {
        let parts: Vec<_> = self.pending.take_unprepared();
        if !parts.is_empty() {
            let call = LeaderCall::Discard { stream: self.stream.clone(), parts };
            let _left_to_the_next_attempt = self.leader.call_within(call, std::time::Duration::ZERO).await;
        }
    }
}
