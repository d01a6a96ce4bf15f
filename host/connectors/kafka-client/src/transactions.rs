//! Transactions, which one process can begin and another can end.
//!
//! A transaction is identified by its transactional id and the epoch of its producer. Any process that knows both can
//! commit it. A commit that comes after the id has got a later epoch is refused, whatever became of the transaction.
//! The outcome is then proved by the coordinator's record of the id, or else by the log
//! (`docs/decisions/051-kafka-transactions.md`).
//!
//! Invariant: [`Outcome::Committed`] and [`Outcome::Aborted`] rest on proof. Part of that proof is a rule for callers:
//! they begin another transaction under an id only after they have committed the previous one, and no two writers
//! share an id.

mod batches;
mod coordinator;
mod log;
mod model;

use std::time::Duration;

use kafka_protocol::ResponseError;

use self::coordinator::State;
pub use self::log::SpanReader;
pub use self::model::{OpenTransaction, Outcome, Prepared, Span, Transaction};
use crate::client::Client;
use crate::error::KafkaError;

impl Client {
    /// Returns what a later commit has to know about a transaction whose records are all stored.
    ///
    /// # Errors
    /// If the coordinator does not respond, or has aborted the transaction.
    pub async fn prepare_transaction(
        &self,
        transaction: Transaction,
        spans: Vec<Span>,
    ) -> Result<Prepared, KafkaError> {
        match self.describe_transaction(&transaction.id).await? {
            Some(found) if found.state == State::Open && found.is_of(&transaction) => {
                Ok(Prepared { transaction, began_at: found.began_at, spans })
            }
            _ => {
                let action = format!("continue the transaction \"{}\", which it has aborted", transaction.id);
                Err(KafkaError::refused(action, ResponseError::ProducerFenced))
            }
        }
    }

    /// Commits a transaction, whichever process began it. If it has ended before, finds out how.
    ///
    /// # Errors
    /// If a broker does not respond, or the client may not use the id.
    pub async fn commit_transaction(&self, prepared: &Prepared) -> Result<Outcome, KafkaError> {
        match self.request_commit(&prepared.transaction).await {
            Ok(()) => return Ok(Outcome::Committed),
            // The coordinator checks the epoch before the state, so this answer is about this very transaction.
            Err(KafkaError::Refused { code: ResponseError::InvalidTxnState, .. }) => return Ok(Outcome::Aborted),
            Err(error) if error.is_fenced() => {}
            Err(error) => return Err(error),
        }

        let found = self.describe_transaction(&prepared.transaction.id).await?;
        let recorded = found.as_ref().and_then(|found| found.outcome_of(prepared));
        let gap = match (found.map(|found| found.state), &recorded) {
            (_, Some(Outcome::Aborted)) => return Ok(Outcome::Aborted),
            (Some(State::Committed), Some(Outcome::Committed)) => return Ok(Outcome::Committed),
            (Some(_), _) => "its transactional id has a later epoch",
            (None, _) => "the brokers have forgotten its transactional id",
        };

        // Any other commit is inferred from how Kafka keeps epochs and start times. Compatible servers differ in both,
        // so the log takes precedence.
        Ok(match self.outcome_in_log(prepared).await? {
            Outcome::Unknown(reason) => recorded.unwrap_or_else(|| Outcome::Unknown(format!("{gap}, and {reason}"))),
            proved => proved,
        })
    }

    /// Aborts a transaction and fences its producer, which can then neither continue it nor begin it again. Does
    /// nothing if the transaction has ended. `timeout` is any transaction timeout that the cluster allows.
    ///
    /// # Errors
    /// If the coordinator does not respond.
    pub async fn abort_transaction(&self, transaction: &Transaction, timeout: Duration) -> Result<(), KafkaError> {
        let action = format!("abort the transaction \"{}\"", transaction.id);
        let mut patience = self.patience(action.clone());
        let mut is_first = true;
        while let Some(found) = self.describe_transaction(&transaction.id).await?
            && found.is_of(transaction)
            && matches!(found.state, State::Empty | State::Open)
        {
            if !std::mem::take(&mut is_first) {
                patience.after(KafkaError::refused(action.clone(), ResponseError::ConcurrentTransactions)).await?;
            }
            self.fence(&transaction.id, timeout).await?;
        }
        Ok(())
    }

    /// Returns the transaction that is open under an id, if there is one.
    ///
    /// # Errors
    /// If the coordinator does not respond.
    pub async fn open_transaction(&self, id: &str) -> Result<Option<OpenTransaction>, KafkaError> {
        let found = self.describe_transaction(id).await?.filter(|found| found.state == State::Open);
        Ok(found.map(|found| OpenTransaction {
            transaction: Transaction { id: id.to_owned(), producer: found.producer, epoch: found.epoch },
            topics: found.topics,
        }))
    }
}
