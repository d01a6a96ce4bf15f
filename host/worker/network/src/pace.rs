//! Keeps little data queued in front of a slow consumer, because a barrier has to wait for all of it.
//!
//! An edge begins with single records, one at a time in each channel. It measures how fast they are taken, and makes its
//! batches as large as a consumer can process in [`BATCH_TIME`]. Once that is a full batch, the usual credits apply.

use std::time::Duration;

use tokio::time::Instant;

/// How long a consumer should need for one batch.
const BATCH_TIME: Duration = Duration::from_secs(1);

/// A measurement spans this many batches for each channel. The first few only fill the queues on the way to a slow step.
const BATCHES_PER_ROUND: u64 = 12;

/// A measurement ends early once the producer has waited this long.
const WAIT_PER_ROUND_MAX: Duration = Duration::from_secs(4);

/// Small batches say little about the time of large ones, so they grow by at most this factor in a round.
const GROWTH_MAX: u64 = 8;

#[derive(Debug)]
pub(crate) struct Pace {
    channels: u64,
    batch_bytes: usize,
    round: Round,
}

#[derive(Debug)]
struct Round {
    began: Instant,
    batches: u64,
    bytes: u64,
    waited: Duration,
}

impl Round {
    fn new(began: Instant) -> Self {
        Self { began, batches: 0, bytes: 0, waited: Duration::ZERO }
    }
}

impl Pace {
    pub(crate) fn new(channels: usize, now: Instant) -> Self {
        Self { channels: channels.max(1) as u64, batch_bytes: 0, round: Round::new(now) }
    }

    /// Returns the size at which a batch is sent. It has at least one record.
    pub(crate) fn batch_bytes(&self) -> usize {
        self.batch_bytes
    }

    /// Notes a wait for credit.
    pub(crate) fn waited(&mut self, time: Duration) {
        self.round.waited += time;
    }

    /// Notes that a batch was sent. Returns whether [`Self::end_round`] is due.
    pub(crate) fn sent(&mut self, bytes: usize) -> bool {
        self.round.batches += 1;
        self.round.bytes += bytes as u64;
        self.round.batches >= BATCHES_PER_ROUND * self.channels || self.round.waited >= WAIT_PER_ROUND_MAX
    }

    pub(crate) fn end_round(&mut self, now: Instant) {
        let Round { began, batches, bytes, waited } = std::mem::replace(&mut self.round, Round::new(now));
        let bytes_per_channel = bytes as f64 / self.channels as f64;
        let batch_bytes_if_it_took = |time: Duration| (bytes_per_channel * BATCH_TIME.div_duration_f64(time)) as usize;

        // The consumers have needed at most the whole round, and at least the time for which they kept the producer waiting.
        let proven = batch_bytes_if_it_took(now.saturating_duration_since(began));
        let possible = batch_bytes_if_it_took(waited);

        let grown = proven.min((GROWTH_MAX * bytes / batches.max(1)) as usize);
        self.batch_bytes = self.batch_bytes.max(grown).min(possible);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD_BYTES: usize = 100;

    /// Sends rounds of batches to one consumer, and returns the records of the last batch.
    fn records_after(pace: &mut Pace, rounds: u32, record_time: Duration, pause: Duration) -> usize {
        let records = |pace: &Pace| pace.batch_bytes().div_ceil(RECORD_BYTES).clamp(1, 1_000);
        for _ in 0..rounds {
            let mut now = pace.round.began;
            loop {
                let wait = record_time * records(pace) as u32;
                now += wait + pause;
                pace.waited(wait);
                if pace.sent(records(pace) * RECORD_BYTES) {
                    break;
                }
            }
            pace.end_round(now);
        }
        records(pace)
    }

    #[test]
    fn a_batch_has_what_its_consumer_can_process_in_a_second() {
        for (record_ms, expected) in [(2_000, 1), (100, 10), (4, 250), (0, 1_000)] {
            let mut pace = Pace::new(1, Instant::now());
            assert_eq!(records_after(&mut pace, 4, Duration::from_millis(record_ms), Duration::ZERO), expected);
        }
    }

    #[test]
    fn a_trickle_proves_no_speed_and_forgets_none() {
        let (no_time, pause) = (Duration::ZERO, Duration::from_secs(3));
        let mut pace = Pace::new(1, Instant::now());
        assert_eq!(records_after(&mut pace, 9, no_time, pause), 1);
        assert_eq!(records_after(&mut pace, 4, no_time, no_time), 1_000);
        assert_eq!(records_after(&mut pace, 9, no_time, pause), 1_000);
    }

    #[test]
    fn batches_shrink_when_their_consumer_slows_down() {
        let mut pace = Pace::new(1, Instant::now());
        records_after(&mut pace, 4, Duration::ZERO, Duration::ZERO);
        assert_eq!(records_after(&mut pace, 1, Duration::from_secs(2), Duration::ZERO), 1);
    }
}
