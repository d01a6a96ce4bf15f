//! Reads the records of a stream from a number on.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use millrace_protocol::StreamRecords;

use super::stream::Stream;
use crate::error::StreamError;

/// A read ends once it has so many bytes, or so many objects.
const READ_BYTES: u64 = 1024 * 1024;
const READ_OBJECTS_MAX: u64 = 256;

/// Number of objects that are read at the same time, and how much of each before it is known to be wanted.
const OBJECTS_AT_ONCE: u64 = 16;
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
        self.wait_and_read_until(from, u64::MAX).await
    }

    /// Like [`Self::wait_and_read`], but returns only records before the number `until`, which must exceed `from`.
    ///
    /// # Errors
    /// As [`Self::wait_and_read`].
    pub async fn wait_and_read_until(&self, from: u64, until: u64) -> Result<Vec<StreamRecords>, StreamError> {
        self.check_position(from).await?;
        let mut end = self.end.subscribe();
        let arrived = end.wait_for(|end| end.record > from || self.record().is_err());
        if tokio::time::timeout(WAIT_MAX, arrived).await.is_err() {
            return Ok(Vec::new());
        }
        self.record()?;
        let mut found = self.recent.starting_at(from);
        if found.is_empty() {
            // The semaphore is never closed.
            let _turn = self.owner.reads.acquire().await;
            found = self.read_objects(self.locate(from).await?, from..until).await?;
        }

        found.retain(|records| records.first < until);
        if let Some(records) = found.first_mut().filter(|records| records.first < from) {
            records.lines = records.lines.slice(length_of_lines(&records.lines, from - records.first)..);
            records.first = from;
        }
        if let Some(records) = found.last_mut().filter(|records| records.next > until) {
            // A slice would keep the whole object in memory until a slow client has read it.
            let length = length_of_lines(&records.lines, until - records.first);
            records.lines = Bytes::copy_from_slice(&records.lines[..length]);
            records.next = until;
        }
        Ok(found)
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

    async fn read_objects(&self, first: u64, wanted: Range<u64>) -> Result<Vec<StreamRecords>, StreamError> {
        let numbers = first..self.end().object.min(first + READ_OBJECTS_MAX);
        let read_start = |number| async move {
            self.read_start(number, READ_AHEAD_BYTES).await?.ok_or_else(|| self.missing(number))
        };
        // A few records need only a few objects.
        let at_once = (wanted.end - wanted.start).clamp(1, OBJECTS_AT_ONCE) as usize;
        let mut starts = stream::iter(numbers).map(read_start).buffered(at_once);

        let mut found = Vec::new();
        let mut bytes = 0;
        let mut next = wanted.start;
        while bytes < READ_BYTES
            && next < wanted.end
            && let Some((head, offset, start)) = starts.try_next().await?
        {
            let length = offset as u64 + head.lines_bytes;
            let records = if (start.len() as u64) < length {
                self.read_large(head.at.object, length).await?
            } else {
                self.check_records(&head, start.slice(offset..))?
            };

            bytes += length;
            next = records.next;
            found.push((head.at.object, records));
        }

        if let Some((number, last)) = found.last() {
            let bookmarks = &mut self.lock().bookmarks;
            bookmarks.truncate(BOOKMARKS_MAX - 1);
            bookmarks.push_front((last.next, number + 1));
        }
        Ok(found.into_iter().map(|(_, records)| records).collect())
    }
}

/// Returns the length of the first `count` lines, in bytes. `count` is at least 1.
fn length_of_lines(lines: &[u8], count: u64) -> usize {
    let last = usize::try_from(count - 1).unwrap_or(usize::MAX);
    memchr::memchr_iter(b'\n', lines).nth(last).map_or(0, |end| end + 1)
}
