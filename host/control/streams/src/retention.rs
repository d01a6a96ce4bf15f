//! Lets the records of a stream expire. The metadata log learns the new start before any object is deleted.

use millrace_metadata_core::{StreamPosition, TenantChange};
use millrace_types::Timestamp;

use super::object;
use super::pack::{self, block_of};
use super::stream::Stream;
use crate::error::StreamError;

/// Number of objects that are deleted together, and how many of such rounds one pass has.
const DELETED_AT_ONCE: u64 = 1_000;
const ROUNDS_MAX: u64 = 20;

impl Stream {
    /// Deletes the records from before a time.
    pub async fn expire_before(&self, since: Timestamp) -> Result<(), StreamError> {
        let _upkeep = self.upkeep.lock().await;
        let record = self.record()?;
        let stream = || self.id.clone();
        let start = self.first_since(record.start, since).await?;
        if start != record.start {
            // Once the newest object is gone, nothing says that the parts it names are committed.
            self.delete_committed(&mut *self.writer.lock().await).await?;
            self.owner.catalog.change(TenantChange::TrimStream { stream: stream(), start, deleted_until: 0 }).await?;
            self.recent.forget_before(start.record);
        }
        self.count_expired_savings().await?;
        self.recharge();

        let deleted_until = start.object.min(record.deleted_until + DELETED_AT_ONCE * ROUNDS_MAX);
        for first in (record.deleted_until..deleted_until).step_by(DELETED_AT_ONCE as usize) {
            let until = deleted_until.min(first + DELETED_AT_ONCE);
            let packs = (block_of(first)..block_of(until)).map(pack::path);
            let paths: Vec<String> = (first..until).map(object::path).chain(packs).collect();
            self.store.delete(paths).await?;
        }
        if deleted_until > record.deleted_until {
            self.owner.catalog.change(TenantChange::TrimStream { stream: stream(), start, deleted_until }).await?;
        }
        Ok(())
    }

    /// Returns how far the time of the last [`Self::expire_before`] can advance before there is more to delete.
    pub fn next_expiry_ms(&self, since: Timestamp) -> Result<u64, StreamError> {
        let record = self.record()?;
        if record.deleted_until < record.start.object {
            return Ok(0);
        }
        if record.start.object == self.end().object {
            return Ok(record.retention_ms);
        }

        let oldest = self.lock().oldest.filter(|(object, _)| *object == record.start.object);
        Ok(oldest.map_or(0, |(_, appended_at)| appended_at.since_ms(since).min(record.retention_ms)))
    }

    /// Returns the place of the first object that was appended at a time or later.
    async fn first_since(&self, start: StreamPosition, since: Timestamp) -> Result<StreamPosition, StreamError> {
        let (mut low, mut high) = (start, self.end().object);
        if self.lock().oldest.is_some_and(|(object, at)| object == start.object && at >= since) {
            return Ok(start);
        }
        // Usually few objects have expired, so the search begins at the start and takes growing steps.
        let mut step = 0;
        while low.object < high {
            let number = low.object + step.min((high - low.object) / 2);
            let summary = self.summary(number).await?;
            if summary.appended_at < since {
                (low, step) = (summary.next, step * 2 + 1);
            } else {
                high = number;
                self.lock().oldest = Some((number, summary.appended_at));
            }
        }
        Ok(low)
    }
}
