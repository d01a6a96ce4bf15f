//! A reader's progress in one partition, and how it continues if its position is lost.

use millrace_connector_api::{ConnectorError, DataCounter, TaskLog};
use millrace_kafka::{Cause, Fetched, Fetcher, KafkaError, Lost, Position};

use crate::remedies::explain;
use crate::source_options::Missing;
use crate::split::{Split, decode_position, encode_position};

pub struct Progress {
    pub split: Split,
    pub position: Position,
    /// Records that were fetched and not read yet. They begin at `position`.
    pub fetched: Option<Fetched>,
    /// The position as the last poll returned it.
    encoded: Vec<u8>,
    /// The leader epoch at the end of `fetched`.
    last_epoch: Option<i32>,
    /// Whether the split begins at the first available record, and no reader has got any records yet.
    seeks_first: bool,
    /// Whether the log already says that the partition was deleted.
    is_deletion_logged: bool,
}

impl Progress {
    /// Returns the progress at `offset`. Keeps the fetched records of `known` if the last poll ended there.
    pub fn at(known: Option<Self>, split: &[u8], offset: &[u8]) -> Result<Self, ConnectorError> {
        if let Some(known) = known.filter(|known| known.encoded == offset) {
            return Ok(known);
        }
        let split = Split::decode(split)?;
        let position = decode_position(offset)?;
        Ok(Self {
            seeks_first: split.is_from_first && position.is_none(),
            position: position.unwrap_or_else(|| split.start.clone()),
            split,
            fetched: None,
            encoded: Vec::new(),
            last_epoch: None,
            is_deletion_logged: false,
        })
    }

    pub fn is_over(&self) -> bool {
        self.split.end.is_some_and(|end| self.position.offset >= end)
    }

    /// Takes the next records from the fetcher, if none are left and some have arrived.
    pub fn refill(&mut self, fetcher: &Fetcher, missing: Missing, log: &dyn TaskLog) -> Result<(), ConnectorError> {
        while self.fetched.is_none() && !self.is_over() {
            match fetcher.take(&self.split.of, &mut self.position) {
                Ok(None) => break,
                Ok(Some(fetched)) => {
                    self.last_epoch = fetched.last_epoch();
                    self.fetched = Some(fetched);
                    self.seeks_first = false;
                }
                Err(KafkaError::Lost(lost)) => {
                    let offset = self.position.offset;
                    let is_same_log = lost.cause == Cause::OutOfRange;
                    let Some(note) = self.recover(lost, missing)? else { continue };
                    log.line(&note);

                    let repeats = is_same_log && missing == Missing::Earliest && self.position.offset < offset;
                    let counter = if repeats { DataCounter::RepeatedInput } else { DataCounter::LostInput };
                    log.count(counter, &format!("the topic \"{}\"", self.split.of.topic), 1);
                }
                Err(error) => return Err(explain(error)),
            }
        }
        Ok(())
    }

    /// Continues as the user has chosen. Returns a line for the log.
    fn recover(&mut self, lost: Box<Lost>, missing: Missing) -> Result<Option<String>, ConnectorError> {
        let has_expired = lost.cause == Cause::OutOfRange
            && lost.remains.as_ref().is_some_and(|(first, _)| first.offset > lost.offset);
        let missing = if self.seeks_first && has_expired { Missing::Earliest } else { missing };
        if missing == Missing::Fail {
            return Err(explain(KafkaError::Lost(lost)));
        }
        // The records up to the end of a bounded split were all in the log that is gone.
        if let Some(end) = self.split.end.filter(|_| lost.cause != Cause::OutOfRange) {
            self.position.offset = end;
            return Ok(Some(format!("{lost}; the job stops reading this partition")));
        }
        let was_logged = std::mem::replace(&mut self.is_deletion_logged, lost.remains.is_none());
        let Some((first, end)) = &lost.remains else {
            return Ok((!was_logged).then(|| format!("{lost}; the job continues without this partition")));
        };
        self.position = if missing == Missing::Earliest { first.clone() } else { end.clone() };
        Ok(Some(format!("{lost}; the job continues at offset {}", self.position.offset)))
    }

    /// Records that all before `offset` was read. Returns the position to store.
    pub fn advance(&mut self, offset: i64) -> Result<Vec<u8>, ConnectorError> {
        let epoch = self.fetched.as_ref().map_or_else(|| self.last_epoch.take(), Fetched::epoch);
        self.position.offset = offset;
        self.position.epoch = epoch.or(self.position.epoch);
        self.encoded = encode_position(&self.position)?;
        Ok(self.encoded.clone())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_kafka::TopicPartition;

    use super::*;

    /// Returns a split that begins at the first available record, which was at offset 10.
    fn progress(end: Option<i64>, offset: Option<i64>) -> Progress {
        let of = TopicPartition { topic: "a".into(), partition: 0 };
        let split = Split { of, start: Position::at(10), is_from_first: true, end }.encode().unwrap();
        let offset = offset.map(|offset| encode_position(&Position::at(offset)).unwrap());
        Progress::at(None, &split, &offset.unwrap_or_default()).unwrap()
    }

    fn recover(progress: &mut Progress, cause: Cause, missing: Missing) -> Result<Option<String>, ConnectorError> {
        let remains = (cause != Cause::Deleted).then(|| (Position::at(20), Position::at(50)));
        progress.recover(Box::new(Lost { topic: "a".into(), partition: 0, offset: 10, cause, remains }), missing)
    }

    #[test]
    fn records_may_expire_before_reading_begins_but_not_after_a_checkpoint() {
        let mut new = progress(None, None);
        assert!(recover(&mut new, Cause::OutOfRange, Missing::Fail).unwrap().unwrap().contains("at offset 20"));
        assert!(recover(&mut progress(None, None), Cause::Recreated, Missing::Fail).is_err());
        let error = recover(&mut progress(None, Some(10)), Cause::OutOfRange, Missing::Fail).unwrap_err();
        assert!(error.remedy().unwrap().contains("\"missing\""), "{error}");
    }

    #[test]
    fn the_option_missing_chooses_where_to_continue() {
        for cause in [Cause::OutOfRange, Cause::Truncated(None), Cause::Recreated] {
            for (missing, offset) in [(Missing::Earliest, 20), (Missing::Latest, 50)] {
                let mut progress = progress(None, Some(10));
                recover(&mut progress, cause.clone(), missing).unwrap().unwrap();
                assert_eq!(progress.position.offset, offset);
            }
        }
    }

    #[test]
    fn a_bounded_split_ends_with_its_log() {
        for (cause, is_over) in [(Cause::OutOfRange, false), (Cause::Recreated, true), (Cause::Deleted, true)] {
            let mut progress = progress(Some(90), Some(10));
            recover(&mut progress, cause, Missing::Earliest).unwrap().unwrap();
            assert_eq!(progress.is_over(), is_over);
        }
    }

    #[test]
    fn a_deleted_partition_is_logged_once_and_keeps_its_position() {
        let mut progress = progress(None, Some(10));
        assert!(recover(&mut progress, Cause::Deleted, Missing::Earliest).unwrap().is_some());
        assert!(recover(&mut progress, Cause::Deleted, Missing::Earliest).unwrap().is_none());
        assert_eq!(progress.position.offset, 10);
    }
}
