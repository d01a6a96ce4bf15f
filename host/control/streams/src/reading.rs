//! Reads the records of a stream from a number on.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use millrace_protocol::StreamRecords;

use super::pack::{Pack, block_of};
use super::stream::Stream;
use crate::error::StreamError;

/// One read ends when it reaches any of these limits.
const READ_BYTES: u64 = 1024 * 1024;
const READ_OBJECTS_MAX: u64 = 256;
const READ_PACKS_MAX: u64 = 5;

/// Number of objects that are read at the same time, and how much of each before it is known to be wanted.
const OBJECTS_AT_ONCE: u64 = 16;
const READ_AHEAD_BYTES: u64 = 64 * 1024;

/// Maximum time that a client's read waits for records.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The same for a task. Each idle task asks again after this time, and gives up on an answer after 30 s.
const TASK_WAIT_MAX: Duration = Duration::from_secs(20);

/// Number of places at which readers can go on without a search.
const BOOKMARKS_MAX: usize = 128;

/// What the first request for an object has found.
enum Found {
    Records(StreamRecords),
    /// The object has this many bytes, which is more than was requested.
    Large(u64),
}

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
            Box::pin(self.catch_up(&mut *self.writer.lock().await)).await?;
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
        self.read_within(TASK_WAIT_MAX, from, u64::MAX).await
    }

    /// Like [`Self::wait_and_read`], but returns only records before the number `until`, which must exceed `from`.
    ///
    /// # Errors
    /// As [`Self::wait_and_read`].
    pub async fn wait_and_read_until(&self, from: u64, until: u64) -> Result<Vec<StreamRecords>, StreamError> {
        self.read_within(WAIT_MAX, from, until).await
    }

    async fn read_within(&self, wait: Duration, from: u64, until: u64) -> Result<Vec<StreamRecords>, StreamError> {
        self.check_position(from).await?;
        let mut end = self.end.subscribe();
        let arrived = end.wait_for(|end| end.record > from || self.record().is_err());
        if tokio::time::timeout(wait, arrived).await.is_err() {
            return Ok(Vec::new());
        }
        self.record()?;
        let mut found = self.recent.starting_at(from);
        if found.is_empty() {
            // The semaphore is never closed.
            let _turn = self.owner.reads.acquire().await;

            // These futures are large, and thousands of readers may be waiting above.
            let object = Box::pin(self.locate(from)).await?;
            found = Box::pin(self.read_objects(object, from..until)).await?;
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
            if self.summary(middle).await?.at.record <= record { low = middle } else { high = middle }
        }
        if record < start.record { Err(self.expired(start.record)) } else { Ok(low) }
    }

    /// Loads the packs that one read can use, from that of the object `first` on.
    async fn packs_to_read(&self, first: u64, until_record: u64) -> Result<Vec<Arc<Pack>>, StreamError> {
        if !self.is_packed(first) {
            return Ok(Vec::new());
        }
        let block = block_of(first);
        let pack = self.pack(block).await?;
        if pack.end().record >= until_record {
            return Ok(vec![pack]);
        }

        // The next blocks are probably about as large as this one.
        let count = (READ_BYTES / pack.block_bytes().max(1)).min(READ_PACKS_MAX);
        let until_block = self.lock().packs.until_block.min(block + count);
        let later = try_join_all((block + 1..until_block).map(|block| self.pack(block))).await?;
        Ok([vec![pack], later].concat())
    }

    async fn begin_reading(&self, number: u64, packs: &[Arc<Pack>]) -> Result<Found, StreamError> {
        if let Some(records) = packs.iter().find_map(|pack| pack.object(number)?.records()) {
            return Ok(Found::Records(records));
        }

        let Some((head, offset, start)) = self.read_start(number, READ_AHEAD_BYTES).await? else {
            // It may have been merged since the read began.
            return self.read_packed(number).await?.map(Found::Records).ok_or_else(|| self.missing(number));
        };
        let length = offset as u64 + head.lines_bytes;
        if (start.len() as u64) < length {
            return Ok(Found::Large(length));
        }
        self.check_records(&head, start.slice(offset..)).map(Found::Records)
    }

    async fn read_large(&self, number: u64, length: u64) -> Result<StreamRecords, StreamError> {
        let loading = async move {
            let (head, offset, content) = self.read_start(number, length).await?.ok_or_else(|| self.missing(number))?;
            Ok((self.check_records(&head, content.slice(offset..))?, length))
        };
        match self.large_objects.get(number, loading).await {
            // An object with few lines is large if it has many idempotency keys, and may have been merged meanwhile.
            Err(error) => self.read_packed(number).await?.ok_or(error),
            records => records,
        }
    }

    async fn read_packed(&self, number: u64) -> Result<Option<StreamRecords>, StreamError> {
        Ok(self.find_pack(number).await?.and_then(|pack| pack.object(number)?.records()))
    }

    async fn read_objects(&self, first: u64, wanted: Range<u64>) -> Result<Vec<StreamRecords>, StreamError> {
        let packs = &self.packs_to_read(first, wanted.end).await?;
        let until = packs.last().map_or(self.end().object.min(first + READ_OBJECTS_MAX), |pack| pack.end().object);

        // A few records need only a few objects.
        let at_once = (wanted.end - wanted.start).clamp(1, OBJECTS_AT_ONCE);

        let mut found = Vec::new();
        let mut bytes = 0;
        'reading: for group_start in (first..until).step_by(at_once as usize) {
            // All of these end before a large object is loaded. One that was left half done could hold a permit, or the
            // loading of a pack, that the large object then waits for.
            let numbers = group_start..until.min(group_start + at_once);
            let begun = join_all(numbers.clone().map(|number| self.begin_reading(number, packs))).await;

            for (number, start) in numbers.zip(begun) {
                let records = match start? {
                    Found::Records(records) => records,
                    Found::Large(length) => self.read_large(number, length).await?,
                };

                bytes += records.lines.len() as u64;
                let next = records.next;
                found.push((number, records));
                if bytes >= READ_BYTES || next >= wanted.end {
                    break 'reading;
                }
            }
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
