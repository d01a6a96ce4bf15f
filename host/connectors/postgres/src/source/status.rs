//! Tells the server how far the source has come. This goes on under backpressure, since the server closes the
//! connection of a silent client.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::BufMut;
use millrace_connector_api::now_ms;

use super::lsn::Lsn;
use super::pgoutput::EPOCH_MS;
use crate::client::Output;
use crate::error::Result;

/// The longest and the shortest time between two messages.
const INTERVAL_MAX: Duration = Duration::from_secs(1);
const INTERVAL_MIN: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub struct Status {
    received: AtomicU64,
    confirmed: AtomicU64,
    /// Whether the tables are copied, and the server sends their changes.
    pub is_streaming: AtomicBool,
}

impl Status {
    pub fn received(&self, lsn: Lsn) {
        self.received.fetch_max(lsn.0, Ordering::Relaxed);
    }

    /// Allows the server to delete the changes before this place.
    pub fn confirm(&self, lsn: Lsn) {
        self.confirmed.fetch_max(lsn.0, Ordering::Relaxed);
    }

    pub fn confirmed(&self) -> Lsn {
        Lsn(self.confirmed.load(Ordering::Relaxed))
    }

    /// Sends messages until the connection fails. `timeout` is the server's `wal_sender_timeout`.
    pub async fn send(&self, mut output: Output, timeout: Duration) -> Result<()> {
        let interval = if timeout.is_zero() { INTERVAL_MAX } else { (timeout / 4).clamp(INTERVAL_MIN, INTERVAL_MAX) };
        let mut sent = 0;
        loop {
            let (received, confirmed) = (self.received.load(Ordering::Relaxed), self.confirmed.load(Ordering::Relaxed));
            if confirmed > std::mem::replace(&mut sent, confirmed) {
                output.send(&message(received, confirmed)).await?;
            }
            // A server that shuts down waits until its last message says that all is flushed, or, if that names no
            // flushed place, that all is received. It must not wait for our checkpoints.
            output.send(&message(received, 0)).await?;
            tokio::time::sleep(interval).await;
        }
    }
}

/// Returns a standby status update in its `CopyData`.
fn message(received: u64, flushed: u64) -> Vec<u8> {
    let mut message = vec![b'd', 0, 0, 0, 38, b'r'];
    let applied = 0;
    [received, flushed, applied].into_iter().for_each(|position| message.put_u64(position));
    let time_us = (now_ms() - EPOCH_MS) * 1_000;
    message.put_i64(time_us);
    // Asks for a keepalive, which has the server's position and shows that it lives.
    message.put_u8(1);
    message
}
