//! Reads the records of a stream from a number on.

use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use millrace_protocol::StreamRecords;

use super::object;
use super::stream::Stream;
use crate::error::StreamError;

/// A read ends once it has so many bytes, or so many objects.
const READ_BYTES: usize = 1024 * 1024;
const READ_OBJECTS_MAX: u64 = 256;

/// Number of objects that are read at the same time, and how much of each before it is known to be wanted.
const OBJECTS_AT_ONCE: usize = 16;
const READ_AHEAD_BYTES: u64 = 64 * 1024;

/// Maximum time that a read waits for records.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// Number of places at which readers can go on without a search.
const BOOKMARKS_MAX: usize = 128;

impl Stream {
    /// Checks that reading can begin with a record, which may be the next one to be appended.
    ///
    /// # Errors
    /// [`StreamError::Gone`] if it has expired, and [`StreamError::Invalid`] if it lies beyond the end.
    pub async fn check_position(&self, from: u64) -> Result<(), StreamError> {
        let first = self.record()?.start.record;
        if from < first {
            return Err(self.expired(first));
        }
        if from > self.end().record {
            self.catch_up(&mut *self.writer.lock().await).await?;
        }
        let next = self.end().record;
        if from > next {
            let name = &self.id.name;
            return Err(StreamError::Invalid(format!(
                "the stream \"{name}\" has no record {from}: the next record to be appended is number {next}"
            )));
        }
        Ok(())
    }

    /// Returns some records from this one on. Returns none if none arrives for a while.
    ///
    /// # Errors
    /// As [`Self::check_position`], or if the storage fails.
    pub async fn wait_and_read(&self, from: u64) -> Result<Vec<StreamRecords>, StreamError> {
        self.check_position(from).await?;
        let mut end = self.end.subscribe();
        let arrived = end.wait_for(|end| end.record > from || self.record().is_err());
        if tokio::time::timeout(WAIT_MAX, arrived).await.is_err() {
            return Ok(Vec::new());
        }
        self.record()?;
        let mut found = self.recent_from(from);
        if found.is_empty() {
            // The semaphore is never closed.
            let _turn = self.owner.reads.acquire().await;
            found = self.read_objects(self.locate(from).await?).await?;
        }
        if let Some(records) = found.first_mut().filter(|records| records.first < from) {
            let skipped = usize::try_from(from - records.first - 1).unwrap_or(usize::MAX);
            let offset = memchr::memchr_iter(b'\n', &records.lines).nth(skipped).map_or(0, |end| end + 1);
            (records.first, records.lines) = (from, records.lines.slice(offset..));
        }
        Ok(found)
    }

    fn recent_from(&self, from: u64) -> Vec<StreamRecords> {
        let recent = &self.lock().recent;
        let holding = recent.partition_point(|records| records.next <= from);
        let has_it = recent.get(holding).is_some_and(|records| records.first <= from);
        if has_it { recent.range(holding..).cloned().collect() } else { Vec::new() }
    }

    /// Returns the object that has a record.
    async fn locate(&self, record: u64) -> Result<u64, StreamError> {
        let start = self.record()?.start;
        let (mut low, mut high) = (start.object, self.end().object);
        let mut exact = start.record == record;
        for &(at, object) in self.lock().bookmarks.iter().filter(|(_, object)| *object >= start.object) {
            if at <= record {
                low = low.max(object)
            } else {
                high = high.min(object)
            }
            exact |= at == record;
        }
        while !exact && high - low > 1 {
            let middle = low + (high - low) / 2;
            let (head, _) = self.head(middle).await?.ok_or_else(|| self.missing(middle))?;
            if head.at.record <= record { low = middle } else { high = middle }
        }
        if record < start.record { Err(self.expired(start.record)) } else { Ok(low) }
    }

    async fn read_objects(&self, first: u64) -> Result<Vec<StreamRecords>, StreamError> {
        let numbers = first..self.end().object.min(first + READ_OBJECTS_MAX);
        let read =
            |number, bytes| async move { self.read_start(number, bytes).await?.ok_or_else(|| self.missing(number)) };
        let mut starts = stream::iter(numbers).map(|number| read(number, READ_AHEAD_BYTES)).buffered(OBJECTS_AT_ONCE);
        let (mut found, mut bytes) = (Vec::new(), 0);
        while bytes < READ_BYTES
            && let Some((head, offset, mut content)) = starts.try_next().await?
        {
            let (number, length) = (head.at.object, offset as u64 + head.lines_bytes);
            if (content.len() as u64) < length {
                content = read(number, length).await?.2;
            }
            let records = head.records(content.slice(offset..));
            found.push((number, records.map_err(|reason| self.damaged(&object::path(number), reason))?));
            bytes += content.len();
        }
        if let Some((number, last)) = found.last() {
            let bookmarks = &mut self.lock().bookmarks;
            bookmarks.truncate(BOOKMARKS_MAX - 1);
            bookmarks.push_front((last.next, number + 1));
        }
        Ok(found.into_iter().map(|(_, records)| records).collect())
    }
}
