//! Keeps small staged parts in memory, so that their commit need not read them back.
//!
//! Invariant: a commit learns from a missing file that it has already happened. So only the first read of a part that
//! this leader has staged is served from here, and a part is dropped before its file is deleted.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_protocol::StagedPart;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Maximum size of one stream's cached parts, and of those of all streams.
const STREAM_BYTES_MAX: usize = 256 * 1024;
const TOTAL_BYTES_MAX: usize = 32 * 1024 * 1024;

/// About how much memory a part takes besides its records.
const OVERHEAD_BYTES: usize = 256;

static ALL_STREAMS: Semaphore = Semaphore::const_new(TOTAL_BYTES_MAX);

#[derive(Default)]
pub(crate) struct StagedCache(BTreeMap<StagedPart, (Bytes, SemaphorePermit<'static>)>);

impl StagedCache {
    /// Keeps a part if there is room.
    pub(crate) fn offer(&mut self, part: StagedPart, lines: &[u8]) {
        let bytes = lines.len() + OVERHEAD_BYTES;
        let cached_bytes: usize = self.0.values().map(|(_, room)| room.num_permits()).sum();
        if cached_bytes + bytes <= STREAM_BYTES_MAX
            && let Ok(room) = ALL_STREAMS.try_acquire_many(bytes as u32)
        {
            // The lines may be a slice of a much larger buffer.
            self.0.insert(part, (Bytes::copy_from_slice(lines), room));
        }
    }

    pub(crate) fn take(&mut self, part: &StagedPart) -> Option<Bytes> {
        self.0.remove(part).map(|(lines, _)| lines)
    }
}
