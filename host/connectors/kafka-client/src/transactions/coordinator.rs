//! Requests to the coordinators of transactions, and what a coordinator's record of an id proves.

use std::collections::BTreeSet;
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, DescribeTransactionsRequest, DescribeTransactionsResponse,
    EndTxnRequest, InitProducerIdRequest, InitProducerIdResponse, ListTransactionsRequest, ProducerId, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;

use super::model::{Outcome, Prepared, Transaction};
use crate::client::{Client, Coordinated, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{by_topic, topic_name};

/// Kafka's name for the state of an open transaction.
const ONGOING: &str = "Ongoing";

/// The state of the newest transaction under an id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// A producer has registered, and has written nothing yet.
    Empty,
    Open,
    /// The commit is decided. The markers may still be on their way to the partitions.
    Committed,
    /// The abort is decided.
    Aborted,
    /// A state that proves nothing.
    Other,
}

/// A coordinator's record of an id. It describes the newest transaction only.
#[derive(Debug, Clone)]
pub(super) struct Description {
    pub producer: i64,
    pub epoch: i16,
    pub state: State,
    /// When that transaction began, in milliseconds since 1970.
    pub began_at: Option<i64>,
    pub topics: Vec<String>,
}

impl Description {
    pub(super) fn is_of(&self, transaction: &Transaction) -> bool {
        (self.producer, self.epoch) == (transaction.producer, transaction.epoch)
    }

    /// Returns the outcome of a transaction whose producer is fenced, if this record proves one.
    ///
    /// How far an abort raises the epoch depends on the broker's version, and reusing the id raises it too. So the time
    /// at which a transaction began tells it from later ones. A later one proves the commit of all before it.
    pub(super) fn outcome_of(&self, prepared: &Prepared) -> Option<Outcome> {
        let Prepared { transaction, began_at, .. } = prepared;
        let is_same_producer = self.producer == transaction.producer;
        let raised_by = i32::from(self.epoch) - i32::from(transaction.epoch);
        match (self.state, began_at.zip(self.began_at).map(|(ours, newest)| ours == newest)) {
            (State::Other, _) | (State::Open, Some(true)) => None,
            // An abort and a new registration would have raised the epoch at least twice.
            (State::Empty, _) => (is_same_producer && raised_by == 1).then_some(Outcome::Committed),
            (State::Aborted, Some(true)) => Some(Outcome::Aborted),
            (State::Committed, Some(true)) => Some(Outcome::Committed),
            // A coordinator raises the epoch before it has stored an abort, and calls the transaction open meanwhile.
            (State::Open, None) => (is_same_producer && raised_by > 1).then_some(Outcome::Committed),
            // Redpanda reports the time of the last change, so this may be the transaction itself after its timeout.
            // Reusing the id and then aborting raises Kafka's epoch at least twice.
            (State::Aborted, Some(false)) => (is_same_producer && raised_by > 1).then_some(Outcome::Committed),
            // A deposed coordinator may still describe an earlier transaction.
            (_, Some(false)) | (State::Committed, None) => {
                (is_same_producer && raised_by > 0).then_some(Outcome::Committed)
            }
            (State::Aborted, None) => None,
        }
    }
}

fn transactional_id(id: &str) -> TransactionalId {
    TransactionalId(StrBytes::from_string(id.to_owned()))
}

fn registration(id: &str, timeout: Duration) -> InitProducerIdRequest {
    InitProducerIdRequest::default()
        .with_transactional_id(Some(transactional_id(id)))
        .with_transaction_timeout_ms(i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX))
        .with_producer_id(ProducerId(-1))
        .with_producer_epoch(-1)
}

fn addition(transaction: &Transaction, partitions: &BTreeSet<TopicPartition>) -> AddPartitionsToTxnRequest {
    let topics = by_topic(partitions.iter().map(|partition| (partition.clone(), ()))).into_iter();
    let topics = topics.map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(partition, ())| partition).collect();
        AddPartitionsToTxnTopic::default().with_name(topic_name(&topic)).with_partitions(partitions)
    });
    AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(transactional_id(&transaction.id))
        .with_v3_and_below_producer_id(ProducerId(transaction.producer))
        .with_v3_and_below_producer_epoch(transaction.epoch)
        .with_v3_and_below_topics(topics.collect())
}

/// Returns each topic's own errors. If there are any, the coordinator has added no partition.
fn addition_errors(answer: &AddPartitionsToTxnResponse) -> impl Iterator<Item = (&str, ResponseError)> {
    let errors = answer.results_by_topic_v3_and_below.iter().flat_map(|topic| {
        let codes = topic.results_by_partition.iter().map(|result| result.partition_error_code);
        codes.filter_map(ResponseError::try_from_code).map(|code| (&**topic.name, code))
    });
    errors.filter(|(_, code)| *code != ResponseError::OperationNotAttempted)
}

impl Client {
    /// Registers a producer for a transactional id. Fences earlier producers, and aborts their open transaction.
    ///
    /// # Errors
    /// If the client may not use the id, or the timeout exceeds the cluster's limit.
    pub async fn begin_transaction(&self, id: &str, timeout: Duration) -> Result<Transaction, KafkaError> {
        let action = format!("begin the transaction \"{id}\"");
        let of = Coordinated::Transaction(id.to_owned());
        let answer =
            self.call_coordinator(&of, &action, &registration(id, timeout), |answer| answer.error_code).await?;
        Ok(Transaction { id: id.to_owned(), producer: *answer.producer_id, epoch: answer.producer_epoch })
    }

    /// Asks the coordinator to raise the epoch of an id, which aborts its open transaction. A busy coordinator may not.
    pub(super) async fn fence(&self, id: &str, timeout: Duration) -> Result<(), KafkaError> {
        // The coordinator begins the abort, and asks to register again later. That would erase its record of the abort.
        let code = |answer: &InitProducerIdResponse| {
            if answer.error_code == ResponseError::ConcurrentTransactions.code() { 0 } else { answer.error_code }
        };
        let action = format!("abort the transaction \"{id}\"");
        let of = Coordinated::Transaction(id.to_owned());
        self.call_coordinator(&of, &action, &registration(id, timeout), code).await?;
        Ok(())
    }

    /// Registers a producer without transactions. Brokers store its batches once, however often they are sent.
    pub(crate) async fn new_producer(&self) -> Result<(i64, i16), KafkaError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1);
        let mut patience = self.patience("assign a producer id");
        loop {
            let answer = self.call_any(&request).await;
            let checked = answer.and_then(|answer| {
                check(|| "assign a producer id".to_owned(), answer.error_code)?;
                Ok((*answer.producer_id, answer.producer_epoch))
            });
            match checked {
                Ok(producer) => return Ok(producer),
                Err(error) => patience.after(error).await?,
            }
        }
    }

    /// Tells a transaction's coordinator which partitions the transaction writes to. Must be called before the first
    /// record is sent.
    pub(crate) async fn add_partitions(
        &self,
        transaction: &Transaction,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<(), KafkaError> {
        let request = addition(transaction, partitions);
        let action = format!("add partitions to the transaction \"{}\"", transaction.id);
        let of = Coordinated::Transaction(transaction.id.clone());
        let first_error = |answer: &_| addition_errors(answer).next().map_or(0, |(_, code)| code.code());
        self.call_coordinator(&of, &action, &request, first_error).await?;
        Ok(())
    }

    /// Like [`Self::add_partitions`], but if a topic is unknown or forbidden, adds nothing and returns it with its error.
    pub(crate) async fn try_add_partitions(
        &self,
        transaction: &Transaction,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Option<(String, KafkaError)>, KafkaError> {
        const OF_TOPICS: [ResponseError; 2] =
            [ResponseError::UnknownTopicOrPartition, ResponseError::TopicAuthorizationFailed];

        let action = format!("add partitions to the transaction \"{}\"", transaction.id);
        let of = Coordinated::Transaction(transaction.id.clone());
        let other_error = |answer: &_| {
            addition_errors(answer).find(|(_, code)| !OF_TOPICS.contains(code)).map_or(0, |(_, code)| code.code())
        };
        let answer = self.call_coordinator(&of, &action, &addition(transaction, partitions), other_error).await?;

        let refused = addition_errors(&answer).next();
        Ok(refused.map(|(topic, code)| (topic.to_owned(), KafkaError::refused(format!("write to \"{topic}\""), code))))
    }

    pub(super) async fn request_commit(&self, transaction: &Transaction) -> Result<(), KafkaError> {
        let request = EndTxnRequest::default()
            .with_transactional_id(transactional_id(&transaction.id))
            .with_producer_id(ProducerId(transaction.producer))
            .with_producer_epoch(transaction.epoch)
            .with_committed(true);
        let action = format!("commit the transaction \"{}\"", transaction.id);
        let of = Coordinated::Transaction(transaction.id.clone());
        self.call_coordinator(&of, &action, &request, |answer| answer.error_code).await?;
        Ok(())
    }

    /// Returns the coordinator's record of an id, or `None` if it has none.
    pub(super) async fn describe_transaction(&self, id: &str) -> Result<Option<Description>, KafkaError> {
        let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![transactional_id(id)]);
        let action = format!("describe the transaction \"{id}\"");
        let of = Coordinated::Transaction(id.to_owned());
        let code = |answer: &DescribeTransactionsResponse| {
            answer.transaction_states.first().map_or(0, |found| found.error_code)
        };
        let answer = match self.call_coordinator(&of, &action, &request, code).await {
            Err(KafkaError::Refused { code: ResponseError::TransactionalIdNotFound, .. }) => return Ok(None),
            answer => answer?,
        };
        Ok(answer.transaction_states.first().map(|found| Description {
            producer: *found.producer_id,
            epoch: found.producer_epoch,
            state: match &*found.transaction_state {
                "Empty" => State::Empty,
                ONGOING => State::Open,
                "PrepareCommit" | "CompleteCommit" => State::Committed,
                "PrepareAbort" | "CompleteAbort" => State::Aborted,
                _ => State::Other,
            },
            began_at: Some(found.transaction_start_time_ms).filter(|at| *at > 0),
            topics: found.topics.iter().map(|topic| topic.topic.to_string()).collect(),
        }))
    }

    /// Returns the transactional ids with this prefix that have an open transaction.
    ///
    /// # Errors
    /// If a broker does not respond.
    pub async fn ongoing_transactions(&self, prefix: &str) -> Result<Vec<String>, KafkaError> {
        let mut patience = self.patience("list its transactions");
        loop {
            match self.ongoing_transactions_once(prefix).await {
                Ok(ids) => return Ok(ids),
                Err(error) => patience.after(error).await?,
            }
        }
    }

    async fn ongoing_transactions_once(&self, prefix: &str) -> Result<Vec<String>, KafkaError> {
        let request = ListTransactionsRequest::default().with_state_filters(vec![StrBytes::from_static_str(ONGOING)]);
        let mut ids = Vec::new();
        self.refresh_brokers().await?;
        // Each broker only knows the transactions that it coordinates.
        for address in self.brokers() {
            let answer = self.call(&address, &request, Duration::ZERO).await?;
            check(|| "list its transactions".to_owned(), answer.error_code)?;
            let found = answer.transaction_states.iter().map(|state| state.transactional_id.to_string());
            ids.extend(found.filter(|id| id.starts_with(prefix)));
        }
        Ok(ids)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_proves_only_what_its_record_cannot_mean_otherwise() {
        let (committed, aborted) = (Some(Outcome::Committed), Some(Outcome::Aborted));
        // The transaction has the epoch 5, and began at the time 100.
        for (what, state, epoch, began_at, with_time, without_time) in [
            ("aborted by 3.9 or 4.1", State::Aborted, 6, Some(100), &aborted, &None),
            ("aborted by 4.0", State::Aborted, 7, Some(100), &aborted, &None),
            ("timed out on Redpanda", State::Aborted, 6, Some(200), &None, &None),
            ("the next one was aborted", State::Aborted, 7, Some(200), &committed, &None),
            ("the next one is open", State::Open, 6, Some(200), &committed, &None),
            ("a later one is open", State::Open, 7, Some(200), &committed, &committed),
            ("the abort is not stored yet", State::Open, 6, Some(100), &None, &None),
            ("a stale record of the one before", State::Committed, 4, Some(50), &None, &None),
            ("a later one was committed", State::Committed, 9, Some(200), &committed, &committed),
            ("the next one has no records yet", State::Empty, 6, None, &committed, &committed),
            ("another client has registered", State::Empty, 7, None, &None, &None),
            ("a new state", State::Other, 6, Some(200), &None, &None),
        ] {
            let found = Description { producer: 1, epoch, state, began_at, topics: Vec::new() };
            let transaction = Transaction { id: "a".to_owned(), producer: 1, epoch: 5 };
            let prepared = Prepared { transaction, began_at: Some(100), spans: Vec::new() };
            assert_eq!(&found.outcome_of(&prepared), with_time, "{what}");
            assert_eq!(&found.outcome_of(&Prepared { began_at: None, ..prepared }), without_time, "{what}");
        }
    }
}
