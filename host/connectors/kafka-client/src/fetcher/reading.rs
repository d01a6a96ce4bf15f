//! The state of one partition in a fetcher: where to fetch from, from which broker, and what has arrived. Does no IO.
//!
//! Invariants:
//! - A partition is fetched only from a leader that has confirmed the position, and only from the position's own log.
//! - The reader gets all records that arrived before it gets an error.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::error::KafkaError;
use crate::position::{Cause, Position};
use crate::records::Fetched;
use crate::route::{Located, Route};

/// How long brokers have to report another log before the position counts as lost. Brokers learn of changes at slightly
/// different times.
const REPLACED_AFTER: Duration = Duration::from_secs(3);

/// How long a partition has to be unknown before it counts as deleted. A broker that has just started may not know its
/// topics yet.
const DELETED_AFTER: Duration = Duration::from_secs(10);

/// How long brokers have to name a leader from before the position's epoch until that leader is asked. It would call
/// the position truncated, which is true only if the whole cluster has gone back in time.
const OLDER_LEADER_AFTER: Duration = Duration::from_secs(30);

/// How long a leader may have no records before it is looked up again. A leader that is cut off from its cluster keeps
/// answering, and never says that it has been replaced.
const SILENCE_MAX: Duration = Duration::from_secs(30);

pub(super) struct Reading {
    /// Where the next fetch begins.
    pub position: Position,
    /// `None` until the leader is looked up.
    pub route: Option<Route>,
    routed_at: Option<Instant>,
    /// The epoch of the last leader that confirmed the position.
    confirmed_in: Option<i32>,
    waiting: VecDeque<Fetched>,
    pub waiting_bytes: usize,
    /// The least number of bytes to ask for, if the partition's batches exceed its share of a fetch.
    pub needed_bytes: usize,
    /// When records last arrived.
    pub served_at: Option<Instant>,
    pub failed: Option<KafkaError>,
    is_answered: bool,
    /// When requests for this partition began to fail.
    failing_since: Option<Instant>,
    /// Since when the brokers' metadata contradicts the position.
    doubted_since: Option<Instant>,
}

impl Reading {
    pub fn new(position: Position) -> Self {
        Self {
            position,
            route: None,
            routed_at: None,
            confirmed_in: None,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            needed_bytes: 0,
            served_at: None,
            failed: None,
            is_answered: false,
            failing_since: None,
            doubted_since: None,
        }
    }

    /// Returns whether the next records that [`Self::take`] returns are those at this position.
    pub fn continues(&self, position: &Position) -> bool {
        let offset = self.waiting.front().map_or(self.position.offset, Fetched::next_offset);
        offset == position.offset && self.position.log.replaced_by(&position.log).is_none()
    }

    pub fn take(&mut self) -> Result<Option<Fetched>, KafkaError> {
        let Some(fetched) = self.waiting.pop_front() else { return self.failed.take().map_or(Ok(None), Err) };
        self.waiting_bytes -= fetched.unread_bytes();
        Ok(Some(fetched))
    }

    /// Returns whether a broker has said what there is to read.
    pub fn is_answered(&self) -> bool {
        self.is_answered
    }

    /// Returns whether the last lookup or request did not succeed.
    pub fn is_troubled(&self) -> bool {
        self.failing_since.is_some() || self.doubted_since.is_some()
    }

    /// Applies the brokers' metadata. Returns a cause if the position is lost.
    pub fn locate(&mut self, located: Located, now: Instant) -> Option<Cause> {
        let doubted_for = now - *self.doubted_since.get_or_insert(now);
        let route = match located {
            Located::Led(route) => route,
            Located::Absent(log) => {
                self.is_answered = true;
                self.failing_since = None;
                let cause = self.position.log.replaced_by(&log).unwrap_or(Cause::Deleted);
                return (doubted_for >= DELETED_AFTER).then_some(cause);
            }
        };
        if let Some(cause) = self.position.log.replaced_by(&route.log) {
            return (doubted_for >= REPLACED_AFTER).then_some(cause);
        }
        // Metadata from before the position's epoch is probably stale. If it stays, the leader has to decide.
        let is_stale = route.epoch.zip(self.position.epoch).is_some_and(|(leader, read)| leader < read);
        if !is_stale || doubted_for >= OLDER_LEADER_AFTER {
            self.doubted_since = None;
            self.position.log.complete(&route.log);
            self.route = Some(route);
            self.routed_at = Some(now);
        }
        None
    }

    /// Returns whether the leader may lack records before the position, and has to be asked.
    pub fn needs_confirmation(&self) -> bool {
        let leader = self.route.as_ref().and_then(|route| route.epoch);
        leader.is_some() && self.position.epoch.is_some() && ![self.position.epoch, self.confirmed_in].contains(&leader)
    }

    /// Records that the leader of this epoch has accepted the position.
    pub fn confirm(&mut self, epoch: Option<i32>) {
        self.confirmed_in = epoch;
        self.is_answered = true;
        self.failing_since = None;
    }

    /// Forgets a leader that has had no records for long.
    pub fn doubt_silent_leader(&mut self, now: Instant) {
        if self.routed_at.max(self.served_at).is_some_and(|heard_at| now - heard_at >= SILENCE_MAX) {
            self.route = None;
        }
    }

    pub fn arrive(&mut self, fetched: Fetched, now: Instant) {
        self.position.offset = fetched.end();
        self.position.epoch = fetched.last_epoch().or(self.position.epoch);
        self.needed_bytes = self.needed_bytes.min(2 * fetched.largest_batch_bytes());
        self.served_at = Some(now);
        self.waiting_bytes += fetched.unread_bytes();
        self.waiting.push_back(fetched);
    }

    /// Records a failed request. The reader gets the error if it is permanent or outlasts `patience`.
    pub fn fail(&mut self, error: KafkaError, patience: Duration, now: Instant) {
        self.route = None;
        let since = *self.failing_since.get_or_insert(now);
        if !error.is_transient() || now - since > patience {
            self.failed = Some(error);
        }
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::ResponseError;

    use super::*;
    use crate::position::LogId;

    fn log(topic: u8) -> LogId {
        LogId { cluster: Some("a".into()), topic: Some([topic; 16]) }
    }

    fn led(topic: u8, epoch: i32) -> Located {
        Located::Led(Route { address: "a:1".into(), epoch: Some(epoch), log: log(topic) })
    }

    fn reading() -> Reading {
        Reading::new(Position { offset: 100, epoch: Some(4), log: log(1) })
    }

    #[test]
    fn each_new_leader_has_to_confirm_the_position_once() {
        let now = Instant::now();
        let mut reading = reading();
        reading.locate(led(1, 4), now);
        assert!(!reading.needs_confirmation(), "this leader wrote the last record");
        for epoch in [5, 6] {
            reading.fail(KafkaError::refused("fetch", ResponseError::FencedLeaderEpoch), DELETED_AFTER, now);
            assert!(reading.route.is_none() && reading.failed.is_none());
            reading.locate(led(1, epoch), now);
            assert!(reading.needs_confirmation());
            reading.confirm(Some(epoch));
            assert!(!reading.needs_confirmation());
        }
    }

    #[test]
    fn one_broker_with_stale_metadata_loses_no_position() {
        for stale in [led(2, 4), led(1, 3), Located::Absent(LogId::default())] {
            let now = Instant::now();
            let mut reading = reading();
            for now in [now, now + 2 * DELETED_AFTER] {
                reading.route = None;
                assert_eq!((reading.locate(stale.clone(), now), &reading.route), (None, &None));
                assert_eq!(reading.locate(led(1, 4), now + REPLACED_AFTER), None);
                assert!(reading.route.is_some());
            }
        }
    }

    #[test]
    fn a_leader_without_records_is_looked_up_again() {
        let now = Instant::now();
        let mut reading = reading();
        reading.locate(led(1, 4), now);
        reading.doubt_silent_leader(now + SILENCE_MAX / 2);
        assert!(reading.route.is_some());
        reading.doubt_silent_leader(now + SILENCE_MAX);
        assert!(reading.route.is_none() && !reading.is_troubled());
    }

    #[test]
    fn metadata_that_keeps_contradicting_the_position_names_the_cause() {
        let elsewhere = Located::Absent(LogId { cluster: Some("b".into()), topic: None });
        for (located, cause) in [
            (led(2, 0), Cause::Recreated),
            (Located::Absent(LogId { topic: None, ..log(1) }), Cause::Deleted),
            (elsewhere, Cause::OtherCluster { was: "a".into(), is: "b".into() }),
        ] {
            let now = Instant::now();
            let mut reading = reading();
            assert_eq!(reading.locate(located.clone(), now), None);
            assert_eq!(reading.locate(located, now + DELETED_AFTER), Some(cause));
            assert!(reading.route.is_none());
        }
    }

    #[test]
    fn a_bare_offset_takes_the_ids_of_the_first_log_that_it_meets() {
        let mut reading = Reading::new(Position::at(7));
        reading.locate(led(1, 4), Instant::now());
        assert_eq!(reading.position, Position { offset: 7, epoch: None, log: log(1) });
        assert!(!reading.needs_confirmation());
    }
}
