//! The reader of the `kafka` source. Records are prefetched; a poll decodes them into rows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    Arrived, Backlog, ConnectorError, EndWatch, Lag, PollStatus, Polled, SourceContext, SourceReader,
};
use millrace_connector_net::Decoder;
use millrace_formats::csv::{DELIMITER, delimiter};
use millrace_kafka::{Client, Fetched, Fetcher, Isolation, Place, Record, TopicPartition};
use millrace_wire::{BatchBuilder, BatchFlags};

use crate::bad_records::{BadRecords, unreadable};
use crate::columns::{self, Parts};
use crate::group_offsets::GroupOffsets;
use crate::progress::Progress;
use crate::remedies::explain;
use crate::source_options::SourceOptions;
use crate::split::Split;

/// Maximum wait before a partition without records is polled again, in milliseconds. New records end the wait early.
const IDLE_MS: u32 = 1_000;

/// How often a reader that is behind asks for the ends of its partitions. A fetch would tell them too, but fetching
/// pauses just when the reader is slow.
const END_INTERVAL: Duration = Duration::from_secs(1);

/// Reads partitions.
pub struct KafkaReader {
    options: SourceOptions,
    context: SourceContext,
    /// Created by the first poll.
    connected: Option<Connected>,
    /// Splits that are being read.
    begun: BTreeMap<Vec<u8>, Progress>,
    /// Created by the first checkpoint.
    group_offsets: Option<GroupOffsets>,
    arrived: Arrived,
    /// Buffer for the payload of a row with several fields.
    payload: Vec<u8>,
    bad_records: BadRecords,
    lag: Arc<Lag<TopicPartition>>,
}

struct Connected {
    client: Client,
    fetcher: Fetcher,
    decoder: Decoder,
    key_decoder: Decoder,
    _ends: EndWatch,
}

/// Returns the offset after the last readable record of each partition; nothing if the brokers do not tell.
async fn ends(client: Client, partitions: Vec<TopicPartition>, isolation: Isolation) -> BTreeMap<TopicPartition, u64> {
    let ends = client.positions(&partitions, Place::Latest, isolation).await.unwrap_or_default();
    ends.into_iter().filter_map(|(of, end)| Some((of, u64::try_from(end.offset).ok()?))).collect()
}

/// Returns a record's key and value as the application gets them.
#[inline]
fn decode<'a>(
    [keys, values]: [&'a mut Decoder; 2],
    of: &TopicPartition,
    record: &Record<'a>,
) -> Result<[Option<&'a [u8]>; 2], String> {
    let key =
        record.key.map(|key| keys.decode(&of.topic, key)).transpose().map_err(|reason| format!("its key: {reason}"))?;
    Ok([key, record.value.map(|value| values.decode(&of.topic, value)).transpose()?])
}

impl KafkaReader {
    pub fn new(options: SourceOptions, context: SourceContext) -> Self {
        Self {
            bad_records: BadRecords::new(options.undecodable.clone(), context.log.clone()),
            options,
            context,
            connected: None,
            begun: BTreeMap::new(),
            group_offsets: None,
            arrived: Arrived::default(),
            payload: Vec::new(),
            lag: Arc::default(),
        }
    }

    async fn connect(&mut self) -> Result<(), ConnectorError> {
        if self.connected.is_none() {
            let client = self.options.properties.connect(&self.context.policy).await?;
            let fetcher = Fetcher::new(client.clone(), self.options.isolation.into(), Arrived::clone(&self.arrived));
            let registry = self.options.schema_registry.as_ref();
            let delimiter = delimiter(self.options.delimiter.as_deref()).unwrap_or(DELIMITER);
            let decoder =
                Decoder::open(self.options.format, self.options.reading(), delimiter, registry, &self.context.policy)
                    .await?;
            let (format, reading) = (self.options.key_format, self.options.reading_keys());
            let key_decoder = Decoder::open(format, reading, delimiter, registry, &self.context.policy).await?;
            let (asked, isolation) = (client.clone(), self.options.isolation.into());
            let _ends = self.lag.watch(END_INTERVAL, move |partitions| ends(asked.clone(), partitions, isolation));
            self.connected = Some(Connected { client, fetcher, decoder, key_decoder, _ends });
        }
        Ok(())
    }

    fn note_lag(&self, Progress { split, position, .. }: &Progress) {
        let number = |offset: i64| u64::try_from(offset).unwrap_or(0);
        self.lag.polled(&split.of, number(position.offset), split.end.map(number));
    }

    /// Returns the progress of a split at this offset, with the next records if any have arrived.
    fn take(&mut self, split: &[u8], offset: &[u8]) -> Result<Progress, ConnectorError> {
        let mut progress = Progress::at(self.begun.remove(split), split, offset)?;
        if let Some(Connected { fetcher, .. }) = &self.connected {
            progress.refill(fetcher, self.options.missing, &*self.context.log)?;
        }
        Ok(progress)
    }

    /// Reads until the batch is full, the split ends, no fetched record is left, or a record needs special handling.
    /// Returns the next offset, and whether such a record comes next.
    ///
    /// Not `async`: it never waits, and an `async` function would keep variables that live across an `await` in memory.
    fn read_plain(
        &mut self,
        split: &Split,
        fetched: &mut Option<Fetched>,
        offset: i64,
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<(i64, bool), ConnectorError> {
        let (Some(Connected { decoder, key_decoder, .. }), Some(records)) = (&mut self.connected, &mut *fetched) else {
            return Ok((offset, false));
        };
        let columns = self.options.fields.as_slice();
        let payload = &mut self.payload;
        let end = split.end.unwrap_or(i64::MAX);
        let mut is_special = false;
        let mut is_over = offset >= end;
        let mut failed = None;
        let mut admits = |record: &Record<'_>, out: &BatchBuilder| {
            is_over |= record.offset >= end;
            !is_over && (out.is_empty() || out.byte_len() < max_bytes)
        };
        let is_read = if columns.is_empty() && decoder.is_raw() {
            // The most common case has its own loop, so that the loop's variables fit into registers.
            records.read_while(|record| {
                let is_admitted = admits(&record, out);
                if is_admitted && let Some(value) = record.value {
                    out.push(Some(record.timestamp), None, value);
                }
                is_admitted
            })
        } else {
            records.read_while(|record| {
                if !admits(&record, out) {
                    return false;
                }
                let Ok(decoded) = decode([key_decoder, decoder], &split.of, &record) else {
                    is_special = true;
                    return false;
                };
                failed = Self::push(columns, &split.of, &record, decoded, payload, out).err();
                failed.is_none()
            })
        };
        let is_read = is_read.map_err(explain)?;
        if let Some(error) = failed {
            return Err(error);
        }
        let next = records.next_offset();
        if is_read {
            *fetched = None;
        }
        // In a compacted topic, the last record before the end may be missing.
        Ok((if is_over { next.max(end) } else { next }, is_special))
    }

    /// Reads a record whose schema may have to be fetched first, or that may be unreadable.
    async fn read_special(
        &mut self,
        split: &Split,
        records: &mut Fetched,
        out: &mut BatchBuilder,
    ) -> Result<(), ConnectorError> {
        let Some(record) = records.next_record().map_err(explain)? else { return Ok(()) };
        let Some(Connected { client, decoder, key_decoder, .. }) = &mut self.connected else { return Ok(()) };
        for (decoder, bytes) in [(&mut *key_decoder, record.key), (&mut *decoder, record.value)] {
            if let Some(id) = bytes.and_then(|bytes| decoder.missing_schema(&split.of.topic, bytes)) {
                decoder.fetch(&split.of.topic, id).await?;
            }
        }
        match decode([key_decoder, decoder], &split.of, &record) {
            Ok(decoded) => Self::push(&self.options.fields, &split.of, &record, decoded, &mut self.payload, out),
            Err(reason) => self.bad_records.skip(client, &split.of, &record, &reason).await,
        }
    }

    /// Adds the row of a record whose key and value are decoded.
    fn push(
        columns: &[columns::Column],
        of: &TopicPartition,
        record: &Record<'_>,
        [key, value]: [Option<&[u8]>; 2],
        payload: &mut Vec<u8>,
        out: &mut BatchBuilder,
    ) -> Result<(), ConnectorError> {
        let timestamp = Some(record.timestamp);
        if columns.is_empty() {
            value.iter().for_each(|value| out.push(timestamp, None, value));
            return Ok(());
        }
        let parts = Parts {
            key,
            value,
            headers: record.headers.clone().collect(),
            topic: Some(&of.topic),
            partition: Some(of.partition),
            offset: record.offset,
            timestamp,
        };
        payload.clear();
        let written = columns::write(columns, &parts, payload);
        written.map_err(|reason| {
            unreadable(of, record, &reason, "set \"start\" (SQL: 'scan.startup.mode') to a later offset")
        })?;
        out.push(timestamp, None, payload);
        Ok(())
    }
}

#[async_trait]
impl SourceReader for KafkaReader {
    fn flags(&self) -> BatchFlags {
        BatchFlags { timestamped: true, keyed: false }
    }

    fn arrived(&self) -> Option<Arrived> {
        Some(Arrived::clone(&self.arrived))
    }

    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        Some(self.lag.clone())
    }

    fn assigned(&mut self, split: &[u8], offset: &[u8]) {
        // The first poll reports a split that cannot be decoded.
        if let Ok(progress) = Progress::at(None, split, offset) {
            self.note_lag(&progress);
        }
    }

    fn split_name(&self, split: &[u8]) -> Option<String> {
        let TopicPartition { topic, partition } = Split::decode(split).ok()?.of;
        Some(format!("partition {partition} of {topic}"))
    }

    fn is_ready(&self, split: &[u8]) -> bool {
        let begun = self.connected.as_ref().zip(self.begun.get(split));
        begun.is_none_or(|(connected, progress)| connected.fetcher.is_answered(&progress.split.of))
    }

    fn take_errors(&mut self) -> u64 {
        self.bad_records.take_count()
    }

    fn take_counts(&mut self) -> Vec<(String, u64)> {
        self.connected.as_mut().map(|connected| connected.decoder.take_counts()).unwrap_or_default()
    }

    fn skips_rejected(&self) -> bool {
        self.bad_records.are_skipped()
    }

    async fn delivered(&mut self, rejected: &BTreeMap<u32, String>) -> Result<(), ConnectorError> {
        let Some(Connected { client, .. }) = &self.connected else { return Ok(()) };
        self.bad_records.end_poll(client, rejected).await
    }

    fn origin(&mut self, row: u32) -> Option<String> {
        self.bad_records.origin(row)
    }

    async fn explain_rejected(&mut self, row: u32, reason: &str) -> Option<ConnectorError> {
        self.bad_records.explain(row, reason)
    }

    fn wants_checkpoints(&self) -> bool {
        self.options.properties.group_id.is_some() && !self.options.read_only_group
    }

    fn checkpointed(&mut self, offsets: &[(Bytes, Bytes)]) {
        if self.options.read_only_group {
            return;
        }
        let (Some(group), Some(Connected { client, .. })) = (&self.options.properties.group_id, &self.connected) else {
            return;
        };
        let open = || GroupOffsets::new(client.clone(), group.clone(), self.context.log.clone());
        self.group_offsets.get_or_insert_with(open).commit(offsets);
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        self.connect().await?;
        let mut progress = self.take(split, offset)?;
        let Progress { split: known, position, fetched, .. } = &mut progress;
        let mut offset = position.offset;
        let had_records = fetched.is_some();
        self.bad_records.begin_poll(&known.of, fetched.as_ref(), !self.options.fields.is_empty());
        loop {
            let (next, is_special) = self.read_plain(known, fetched, offset, out, max_bytes)?;
            offset = next;
            let Some(records) = fetched.as_mut().filter(|_| is_special) else { break };
            self.read_special(known, records, out).await?;
            offset = records.next_offset();
        }
        self.bad_records.flush().await?;
        let offset = progress.advance(offset)?;
        self.note_lag(&progress);
        if progress.is_over() {
            if let Some(Connected { fetcher, .. }) = &self.connected {
                fetcher.forget(&progress.split.of);
            }
            return Ok(Polled { offset, status: PollStatus::Finished });
        }
        self.begun.insert(split.to_vec(), progress);
        // More records may have arrived already, even if these were only markers. The next poll finds them.
        let status = if had_records { PollStatus::More } else { PollStatus::Idle { wait_ms: IDLE_MS } };
        Ok(Polled { offset, status })
    }
}
