//! Keeps recent results, within a limit of age and of size.

use std::time::Duration;

use bytes::Bytes;
use lru::LruCache;
use tokio::time::Instant;

/// What an entry costs besides its key and its rows, in bytes.
const ENTRY_BYTES: usize = 200;

pub struct Cache {
    entries: LruCache<Vec<String>, (Bytes, Instant)>,
    ttl: Duration,
    bytes: usize,
    bytes_max: usize,
}

impl Cache {
    pub fn new(ttl: Duration, bytes_max: usize) -> Self {
        Self { entries: LruCache::unbounded(), ttl, bytes: 0, bytes_max }
    }

    pub fn get(&mut self, key: &Vec<String>) -> Option<Bytes> {
        self.entries.get(key).filter(|(_, asked)| asked.elapsed() < self.ttl).map(|(rows, _)| rows.clone())
    }

    /// Adds the rows that a query has returned, which was sent at `asked`.
    pub fn put(&mut self, key: Vec<String>, rows: Bytes, asked: Instant) {
        self.bytes += size(&key, &rows);
        let mut removed = self.entries.push(key, (rows, asked));
        loop {
            self.bytes -= removed.map_or(0, |(key, (rows, _))| size(&key, &rows));
            removed = if self.bytes > self.bytes_max { self.entries.pop_lru() } else { None };
            if removed.is_none() {
                return;
            }
        }
    }
}

fn size(key: &[String], rows: &Bytes) -> usize {
    ENTRY_BYTES + rows.len() + key.iter().map(String::len).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_least_recently_used_and_the_expired_results_go() {
        let mut cache = Cache::new(Duration::from_secs(5), 2 * (ENTRY_BYTES + 1));
        let key = |name: &str| vec![name.to_owned()];
        for name in ["a", "b", "a", "c"] {
            cache.put(key(name), Bytes::new(), Instant::now());
        }
        assert_eq!(["a", "b", "c"].map(|name| cache.get(&key(name)).is_some()), [true, false, true]);
        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!(cache.get(&key("a")), None);
    }
}
