//! Transactions, which one process can begin and another can end.
//!
//! A transaction is identified by its transactional id and the epoch of its producer. Any process that knows both can
//! commit or abort it. Repeating a commit or abort succeeds until another transaction begins under the same id.

use std::collections::BTreeSet;
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, DescribeTransactionsRequest, EndTxnRequest,
    InitProducerIdRequest, ListTransactionsRequest, ProducerId, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;

use crate::client::{Client, Coordinated, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{by_topic, topic_name};

/// The state of an open transaction.
const ONGOING: &str = "Ongoing";

/// The state of an aborted transaction.
const ABORTED: &str = "CompleteAbort";

/// A producer with a transactional id: identifies a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    pub id: String,
    /// The producer's id.
    pub producer: i64,
    /// The producer's epoch.
    pub epoch: i16,
}

/// The result of committing a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Committed {
    /// The transaction's records are visible.
    Yes,
    /// The transaction has already ended, most likely with a commit. Its id has since been reused or has expired.
    Earlier,
    /// The cluster aborted the transaction, for example after a timeout. The records are lost.
    Aborted,
}

fn transactional_id(id: &str) -> TransactionalId {
    TransactionalId(StrBytes::from_string(id.to_owned()))
}

impl Client {
    /// Registers a producer for a transactional id. Fences earlier producers, and aborts their open transaction.
    ///
    /// # Errors
    /// If the client may not use the id, or the timeout exceeds the cluster's limit.
    pub async fn begin_transaction(&self, id: &str, timeout: Duration) -> Result<Transaction, KafkaError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(transactional_id(id)))
            .with_transaction_timeout_ms(i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX))
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1);
        let action = format!("begin the transaction \"{id}\"");
        let of = Coordinated::Transaction(id.to_owned());
        let answer = self.call_coordinator(&of, &action, &request, |answer| answer.error_code).await?;
        Ok(Transaction { id: id.to_owned(), producer: *answer.producer_id, epoch: answer.producer_epoch })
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
        let topics = by_topic(partitions.iter().map(|partition| (partition.clone(), ()))).into_iter();
        let topics = topics.map(|(topic, partitions)| {
            let partitions = partitions.into_iter().map(|(partition, ())| partition).collect();
            AddPartitionsToTxnTopic::default().with_name(topic_name(&topic)).with_partitions(partitions)
        });
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(transactional_id(&transaction.id))
            .with_v3_and_below_producer_id(ProducerId(transaction.producer))
            .with_v3_and_below_producer_epoch(transaction.epoch)
            .with_v3_and_below_topics(topics.collect());
        let action = format!("add partitions to the transaction \"{}\"", transaction.id);
        let of = Coordinated::Transaction(transaction.id.clone());
        let first_error = |answer: &AddPartitionsToTxnResponse| {
            let topics = answer.results_by_topic_v3_and_below.iter();
            let mut codes =
                topics.flat_map(|topic| &topic.results_by_partition).map(|result| result.partition_error_code);
            codes.find(|code| *code != 0 && *code != ResponseError::OperationNotAttempted.code()).unwrap_or_default()
        };
        self.call_coordinator(&of, &action, &request, first_error).await?;
        Ok(())
    }

    /// Commits a transaction, whichever process began it. Committing it again changes nothing.
    ///
    /// # Errors
    /// If the coordinator does not respond or refuses the commit. A transaction that has already ended is not an error.
    pub async fn commit_transaction(&self, transaction: &Transaction) -> Result<Committed, KafkaError> {
        match self.end_transaction(transaction, true).await {
            Ok(()) => Ok(Committed::Yes),
            Err(KafkaError::Refused { code: ResponseError::InvalidTxnState, .. }) => Ok(Committed::Aborted),
            Err(error) if error.is_fenced() => self.explain_fencing(transaction).await,
            Err(error) => Err(error),
        }
    }

    /// Aborts a transaction. Does nothing if it has ended.
    ///
    /// # Errors
    /// If the coordinator does not respond.
    pub async fn abort_transaction(&self, transaction: &Transaction) -> Result<(), KafkaError> {
        match self.end_transaction(transaction, false).await {
            Err(KafkaError::Refused { code: ResponseError::InvalidTxnState, .. }) => Ok(()),
            Err(error) if error.is_fenced() => Ok(()),
            ended => ended,
        }
    }

    async fn end_transaction(&self, transaction: &Transaction, commit: bool) -> Result<(), KafkaError> {
        let request = EndTxnRequest::default()
            .with_transactional_id(transactional_id(&transaction.id))
            .with_producer_id(ProducerId(transaction.producer))
            .with_producer_epoch(transaction.epoch)
            .with_committed(commit);
        let action = format!("{} the transaction \"{}\"", if commit { "commit" } else { "abort" }, transaction.id);
        let of = Coordinated::Transaction(transaction.id.clone());
        self.call_coordinator(&of, &action, &request, |answer| answer.error_code).await?;
        Ok(())
    }

    /// Finds out why another producer has a later epoch. Either the cluster aborted the transaction after its timeout,
    /// or the id was used again after the transaction had ended.
    async fn explain_fencing(&self, transaction: &Transaction) -> Result<Committed, KafkaError> {
        let request =
            DescribeTransactionsRequest::default().with_transactional_ids(vec![transactional_id(&transaction.id)]);
        let action = format!("describe the transaction \"{}\"", transaction.id);
        let of = Coordinated::Transaction(transaction.id.clone());
        let code = |answer: &kafka_protocol::messages::DescribeTransactionsResponse| {
            answer.transaction_states.first().map_or(0, |state| state.error_code)
        };
        let answer = match self.call_coordinator(&of, &action, &request, code).await {
            // The transaction is so old that the cluster has forgotten the id.
            Err(error) if error.is_fenced() => return Ok(Committed::Earlier),
            answer => answer?,
        };
        let timed_out = answer.transaction_states.first().is_some_and(|state| {
            let is_next = *state.producer_id == transaction.producer
                && i32::from(state.producer_epoch) == i32::from(transaction.epoch) + 1;
            is_next && &*state.transaction_state == ABORTED
        });
        Ok(if timed_out { Committed::Aborted } else { Committed::Earlier })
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
