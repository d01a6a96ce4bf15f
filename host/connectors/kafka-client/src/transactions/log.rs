//! What the partitions of a transaction prove about its outcome, and the records that it has left there.
//!
//! A transaction ends alike in all of its partitions, so any one of them is proof. That a transaction is *not* listed
//! as aborted proves a commit only while its records are there: compaction removes an aborted transaction with its
//! entry in that list.

use std::sync::Arc;

use kafka_protocol::ResponseError;

use super::batches::{Batch, Kind};
use super::model::{Outcome, Prepared, Span, Transaction};
use crate::client::{Client, TopicPartition};
use crate::error::KafkaError;
use crate::offsets::{Isolation, Place};
use crate::records::Fetched;

/// Maximum bytes that are read to find the marker of one transaction.
const SEARCH_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Looks for the marker of a transaction in the batches of a partition.
struct Search<'a> {
    transaction: &'a Transaction,
    /// Whether records of the transaction have come by. The producer's next marker then ends it, whatever its epoch.
    has_records: bool,
}

impl Search<'_> {
    /// Returns the result once there is one.
    fn step(&mut self, batch: &Batch) -> Option<Outcome> {
        if batch.producer != self.transaction.producer || batch.epoch < self.transaction.epoch {
            return None;
        }
        // A commit leaves the epoch as it is. A marker with a later epoch may be that of a later transaction, and an
        // abort marker with this epoch that of an earlier one.
        let is_own_commit = batch.epoch == self.transaction.epoch;
        match batch.kind {
            Kind::Records if batch.is_of(self.transaction) => {
                self.has_records = true;
                None
            }
            Kind::Commit if self.has_records || is_own_commit => Some(Outcome::Committed),
            Kind::Abort if self.has_records => Some(Outcome::Aborted),
            _ => Some(unknown("its records are no longer in the log")),
        }
    }
}

fn unknown(reason: &str) -> Outcome {
    Outcome::Unknown(reason.to_owned())
}

/// Turns the errors that a retry cannot mend into an unknown outcome.
fn unless_unreadable(result: Result<Outcome, KafkaError>) -> Result<Outcome, KafkaError> {
    match result {
        Err(KafkaError::NoTopic { topic }) => Ok(Outcome::Unknown(format!("the topic \"{topic}\" no longer exists"))),
        Err(KafkaError::Refused { code: ResponseError::OffsetOutOfRange, .. }) => {
            Ok(unknown("its records are no longer in the log"))
        }
        Err(KafkaError::Refused { code: ResponseError::TopicAuthorizationFailed, .. }) => {
            Ok(unknown("the user is not authorized to read its topic"))
        }
        other => other,
    }
}

impl Client {
    /// Looks for the outcome of a transaction at the offsets of its records.
    pub(super) async fn outcome_in_log(&self, prepared: &Prepared) -> Result<Outcome, KafkaError> {
        let mut outcome = unknown("the offsets of its records are not known");
        let mut budget = SEARCH_BYTES_MAX;
        for span in &prepared.spans {
            outcome = unless_unreadable(self.outcome_at(&prepared.transaction, span, &mut budget).await)?;
            if !matches!(outcome, Outcome::Unknown(_)) {
                break;
            }
        }
        Ok(outcome)
    }

    /// Looks for the outcome of a transaction whose offsets are not known, from the beginning of a topic.
    ///
    /// # Errors
    /// If a leader does not respond.
    pub async fn outcome_in_topic(&self, transaction: &Transaction, topic: &str) -> Result<Outcome, KafkaError> {
        let searching = async {
            let partitions = self.partitions_of(topic).await?;
            let mut outcome = unknown("its records are no longer in the log");
            let mut budget = SEARCH_BYTES_MAX;
            for (of, first) in self.offsets(&partitions, Place::Earliest, Isolation::ReadUncommitted).await? {
                outcome = self.search(transaction, &of, first, &mut budget).await?;
                if !matches!(outcome, Outcome::Unknown(_)) {
                    break;
                }
            }
            Ok(outcome)
        };
        unless_unreadable(searching.await)
    }

    async fn partitions_of(&self, topic: &str) -> Result<Vec<TopicPartition>, KafkaError> {
        let partitions = self.topics(&[topic.to_owned()], false).await?.into_iter().flat_map(|topic| topic.partitions);
        Ok(partitions.map(|partition| TopicPartition { topic: Arc::from(topic), partition }).collect())
    }

    async fn outcome_at(
        &self,
        transaction: &Transaction,
        span: &Span,
        budget: &mut usize,
    ) -> Result<Outcome, KafkaError> {
        let replaced = || Outcome::Unknown(format!("the topic \"{}\" is not the one that it wrote to", span.of.topic));
        if !self.partitions_of(&span.of.topic).await?.contains(&span.of) {
            return Ok(replaced());
        }
        // This takes one request, however far away the marker is. It shows nothing behind an open transaction.
        let (batches, aborted) = self.batches(&span.of, span.last, Isolation::ReadCommitted).await?;
        match batches.first().filter(|batch| batch.first <= span.last) {
            Some(batch) if batch.is_of(transaction) => {
                let is_aborted =
                    aborted.iter().any(|one| *one.producer_id == transaction.producer && one.first_offset <= span.last);
                Ok(if is_aborted { Outcome::Aborted } else { Outcome::Committed })
            }
            Some(_) => Ok(replaced()),
            None => self.search(transaction, &span.of, span.last, budget).await,
        }
    }

    /// Reads a partition from an offset to the transaction's marker, and subtracts the bytes from `budget`.
    async fn search(
        &self,
        transaction: &Transaction,
        of: &TopicPartition,
        mut offset: i64,
        budget: &mut usize,
    ) -> Result<Outcome, KafkaError> {
        let mut search = Search { transaction, has_records: false };
        while *budget > 0 {
            let (batches, _) = self.batches(of, offset, Isolation::ReadUncommitted).await?;
            let Some(last) = batches.last() else { return Ok(unknown("its commit or abort marker is not in the log")) };
            offset = last.end;
            if let Some(outcome) = batches.iter().find_map(|batch| search.step(batch)) {
                return Ok(outcome);
            }
            *budget = budget.saturating_sub(batches.iter().map(|batch| batch.bytes.len()).sum());
        }
        Ok(Outcome::Unknown(format!(
            "no commit or abort marker was found within {} MiB of the log",
            SEARCH_BYTES_MAX >> 20
        )))
    }
}

/// Reads the records of a transaction in one partition, even if it was aborted.
pub struct SpanReader<'a> {
    client: &'a Client,
    transaction: &'a Transaction,
    span: &'a Span,
    offset: i64,
}

impl<'a> SpanReader<'a> {
    pub fn new(client: &'a Client, transaction: &'a Transaction, span: &'a Span) -> Self {
        Self { client, transaction, span, offset: span.first }
    }

    /// Returns the next batches, or `None` at the end. Records that Kafka has deleted are missing, so count them.
    ///
    /// # Errors
    /// If the partition cannot be read.
    pub async fn next_batches(&mut self) -> Result<Option<Vec<Fetched>>, KafkaError> {
        if self.offset > self.span.last {
            return Ok(None);
        }
        let batches = match self.client.batches(&self.span.of, self.offset, Isolation::ReadUncommitted).await {
            Err(KafkaError::Refused { code: ResponseError::OffsetOutOfRange, .. }) => return Ok(None),
            fetched => fetched?.0,
        };
        let Some(last) = batches.last() else { return Ok(None) };
        self.offset = last.end;
        let own = batches.into_iter().filter(|batch| batch.is_of(self.transaction));
        own.map(|batch| Fetched::of_batch(batch.bytes)).collect::<Result<_, _>>().map(Some)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    /// Searches batches of a kind, a producer and an epoch for the transaction of producer 1 in epoch 5.
    fn search(batches: &[(Kind, i64, i16)]) -> Option<Outcome> {
        let transaction = Transaction { id: "a".to_owned(), producer: 1, epoch: 5 };
        let mut search = Search { transaction: &transaction, has_records: false };
        let batch = |(kind, producer, epoch)| Batch { first: 0, end: 1, producer, epoch, kind, bytes: Bytes::new() };
        let found = batches.iter().copied().find_map(|fields| search.step(&batch(fields)));
        found.filter(|outcome| !matches!(outcome, Outcome::Unknown(_)))
    }

    #[test]
    fn the_first_marker_after_its_records_ends_a_transaction() {
        let records = (Kind::Records, 1, 5);
        assert_eq!(
            search(&[(Kind::Abort, 1, 4), records, (Kind::Abort, 2, 5), (Kind::Commit, 1, 5)]),
            Some(Outcome::Committed)
        );
        for epoch in 5..=7 {
            assert_eq!(search(&[records, (Kind::Commit, 2, 5), (Kind::Abort, 1, epoch)]), Some(Outcome::Aborted));
        }
        assert_eq!(search(&[records]), None);
    }

    #[test]
    fn after_compaction_only_a_commit_with_the_same_epoch_is_proof() {
        assert_eq!(search(&[(Kind::Commit, 1, 5)]), Some(Outcome::Committed));
        assert_eq!(search(&[(Kind::Commit, 1, 6)]), None);
        assert_eq!(search(&[(Kind::Abort, 1, 6)]), None);
        assert_eq!(search(&[(Kind::Records, 1, 6), (Kind::Commit, 1, 6)]), None);
        assert_eq!(search(&[(Kind::Records, 1, 5), (Kind::OtherMarker, 1, 5), (Kind::Abort, 1, 6)]), None);
    }
}
