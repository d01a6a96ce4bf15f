//! Reads the records of a stream for one client, within the tenant's limits.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_jobmanager::{ServerPaths, Stream, TenantStreams};
use millrace_protocol::StreamRecords;
use millrace_types::StreamName;
use tokio::time::Instant;

use super::matching::FieldFilter;
use crate::error::RestError;
use crate::limits::{Limits, Share, UNCOUNTED_BYTES};
use crate::open_ended::ALIVE;
use crate::state::RestState;

/// A reader of events gets a keep-alive after this long without a record.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// Records are sent in parts of about this size.
const PART_BYTES: usize = 64 * 1024;

pub(super) struct Reader {
    pub(super) tenant: TenantStreams,
    pub(super) name: StreamName,
    /// `None` until it exists.
    pub(super) stream: Option<Arc<Stream>>,
    /// The number of the next record to read, and of the first not to read.
    pub(super) next: u64,
    pub(super) end: u64,
    pub(super) filter: Option<FieldFilter>,
    /// How many more records may be returned.
    pub(super) left: u64,
    /// Whether records are returned as server-sent events.
    pub(super) has_events: bool,
    /// For errors that occur after the response has begun.
    pub(super) paths: ServerPaths,
    limits: Arc<Limits>,
    /// Lines from `next` on.
    unsent: VecDeque<Bytes>,
    memory: Option<Share>,
    _connection: Share,
}

impl Reader {
    /// Returns a reader that waits for the stream to exist, and then follows it from the beginning.
    pub(super) fn new(state: &RestState, tenant: TenantStreams, name: StreamName) -> Result<Self, RestError> {
        Ok(Self {
            _connection: state.limits.readers.try_take(tenant.tenant(), 1)?,
            paths: state.services.server_paths(tenant.tenant()),
            tenant,
            name,
            stream: None,
            next: 0,
            end: u64::MAX,
            filter: None,
            left: u64::MAX,
            has_events: false,
            limits: state.limits.clone(),
            unsent: VecDeque::new(),
            memory: None,
        })
    }

    /// Returns some whole records, or a keep-alive if they are events. Returns `None` at the end.
    pub(super) async fn next_part(&mut self) -> Result<Option<Bytes>, RestError> {
        let began = Instant::now();
        while self.next < self.end && self.left > 0 {
            if self.unsent.is_empty() {
                self.fill().await?;
            }

            let part = self.format_part();
            if !part.is_empty() {
                return Ok(Some(part));
            }
            if self.has_events && began.elapsed() >= KEEP_ALIVE {
                return Ok(Some(ALIVE));
            }
        }
        Ok(None)
    }

    /// Reads further records, if some arrive soon.
    async fn fill(&mut self) -> Result<(), RestError> {
        self.memory = None;
        let Some(stream) = &self.stream else {
            if tokio::time::timeout(KEEP_ALIVE, self.tenant.wait_for_stream(&self.name)).await.is_ok() {
                self.stream = Some(self.tenant.stream(&self.name).await?);
            }
            return Ok(());
        };
        let mut found = stream.wait_and_read_until(self.next, self.end).await?;
        let bytes = found.iter().map(|records| records.lines.len()).sum();
        if bytes > UNCOUNTED_BYTES {
            let (limit, tenant) = (&self.limits.read_bytes, self.tenant.tenant());
            self.memory = limit.try_take(tenant, bytes).ok();
            if self.memory.is_none() {
                // A reader that waits for memory must not hold any.
                drop(found);
                self.memory = Some(limit.take(tenant, self.tenant.mandate(), bytes).await?);
                found = stream.wait_and_read_until(self.next, self.end).await?;
            }
        }
        self.unsent.extend(found.into_iter().map(|StreamRecords { lines, .. }| lines));
        Ok(())
    }

    fn format_part(&mut self) -> Bytes {
        let mut part = Vec::new();
        while part.len() < PART_BYTES
            && self.next < self.end
            && self.left > 0
            && let Some(lines) = self.unsent.front_mut()
        {
            let Some(length) = memchr::memchr(b'\n', lines) else {
                self.unsent.pop_front();
                continue;
            };
            let line = lines.split_to(length + 1);
            let record = &line[..length];

            if self.filter.as_ref().is_none_or(|filter| filter.matches(record)) {
                if self.has_events {
                    write_event(&mut part, self.next, record);
                } else {
                    part.extend_from_slice(&line);
                }
                self.left -= 1;
            }
            self.next += 1;
        }
        part.into()
    }
}

/// A carriage return would end a field, and let the record add fields of its own. So it arrives as a line feed.
fn write_event(part: &mut Vec<u8>, number: u64, record: &[u8]) {
    part.extend_from_slice(format!("id: {number}\n").as_bytes());
    for line in record.split(|byte| *byte == b'\r') {
        for bytes in [b"data: ", line, b"\n"] {
            part.extend_from_slice(bytes);
        }
    }
    part.push(b'\n');
}
