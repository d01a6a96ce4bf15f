//! The transactions of one subtask of a sink.
//!
//! A transaction covers the records between two barriers. Its id is `PREFIX-SINK-JOB-SUBTASK-ATTEMPT-NUMBER`. Attempts
//! never share ids, so an abandoned attempt cannot disturb its successor. Invariants:
//! - An id committed for checkpoint N is reused only after a later checkpoint completes. Until then, a commit that is
//!   repeated after a crash finds the transaction unchanged.
//! - If a savepoint refers to a transaction, that transaction's id is never reused.

use std::collections::BTreeSet;

use bytes::Bytes;
use millrace_kafka::{Client, Committed, Transaction};
use millrace_types::SnapshotKind;
use serde::{Deserialize, Serialize};

use super::sink_options::{Lost, SinkOptions};
use crate::{ConnectorError, SinkContext};

/// Number of characters of a job's id in the ids of its transactions.
const JOB_CHARS: usize = 8;

/// The stored form of a transaction in a checkpoint.
#[derive(Serialize, Deserialize)]
enum Committable {
    V1 { id: String, producer: i64, epoch: i16, records: u64 },
}

/// A transaction, and the number of records written in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub transaction: Transaction,
    pub records: u64,
}

fn bad_committable() -> ConnectorError {
    ConnectorError::BadCommittable { connector: "kafka" }
}

impl Written {
    fn encode(&self) -> Result<Bytes, ConnectorError> {
        let Transaction { id, producer, epoch } = self.transaction.clone();
        let committable = Committable::V1 { id, producer, epoch, records: self.records };
        postcard::to_stdvec(&committable).map(Bytes::from).map_err(|_| bad_committable())
    }

    fn decode(bytes: &Bytes) -> Result<Self, ConnectorError> {
        let Committable::V1 { id, producer, epoch, records } =
            postcard::from_bytes(bytes).map_err(|_| bad_committable())?;
        Ok(Self { transaction: Transaction { id, producer, epoch }, records })
    }
}

/// The transactions of a subtask.
pub struct Transactions {
    client: Client,
    options: SinkOptions,
    /// The common beginning of all ids, without the number.
    prefix: String,
    next_number: u32,
    /// Ids that can be reused.
    free: Vec<String>,
    /// Ids that were committed with the newest complete checkpoint.
    committed: Vec<String>,
    /// Ids that savepoints refer to.
    kept: BTreeSet<String>,
    current: Option<Written>,
    /// Transactions that are prepared but not committed.
    prepared: Vec<Written>,
    log: std::sync::Arc<dyn crate::TaskLog>,
}

impl Transactions {
    /// Commits the prepared transactions of the restored checkpoint. Aborts all others that earlier attempts left open,
    /// because an open transaction blocks `read_committed` consumers.
    pub async fn open(client: Client, options: SinkOptions, context: &SinkContext) -> Result<Self, ConnectorError> {
        let stated = options.transactional_id_prefix.clone();
        let of_sink = format!("{}-{}", stated.unwrap_or_else(|| format!("millrace-{}", context.job)), context.node);
        // Jobs that start from each other's savepoints may have the same prefix.
        let job: String = context.job.to_string().chars().take(JOB_CHARS).collect();
        let transactions = Self {
            client,
            options,
            prefix: format!("{of_sink}-{job}-{}-{}", context.subtask, context.attempt),
            next_number: 0,
            free: Vec::new(),
            committed: Vec::new(),
            kept: BTreeSet::new(),
            current: None,
            prepared: Vec::new(),
            log: context.log.clone(),
        };
        for committable in context.restored.iter().flat_map(|restored| &restored.committables) {
            transactions.publish(&Written::decode(committable)?).await?;
        }
        let prefix = format!("{of_sink}-");
        for id in transactions.client.ongoing_transactions(&prefix).await? {
            let subtask = subtask_of(id.strip_prefix(&prefix).unwrap_or_default());
            // The ids of subtasks that no longer exist are distributed among the others, like their committables.
            if subtask.is_some_and(|subtask| subtask % context.parallelism.max(1) == context.subtask) {
                let timeout = transactions.options.transaction_timeout();
                transactions.client.begin_transaction(&id, timeout).await?;
            }
        }
        Ok(transactions)
    }

    /// Counts records that are about to be written. Returns the transaction if it is new.
    pub async fn write(&mut self, records: u64) -> Result<Option<Transaction>, ConnectorError> {
        if let Some(current) = &mut self.current {
            current.records += records;
            return Ok(None);
        }
        let id = self.free.pop().unwrap_or_else(|| {
            self.next_number += 1;
            format!("{}-{}", self.prefix, self.next_number)
        });
        let timeout = self.options.transaction_timeout();
        let transaction = self.client.begin_transaction(&id, timeout).await?;
        self.current = Some(Written { transaction: transaction.clone(), records });
        Ok(Some(transaction))
    }

    /// Marks the current transaction as prepared, and returns all uncommitted transactions. Flush the producer first.
    pub fn prepare(&mut self, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.prepared.extend(self.current.take());
        if matches!(kind, SnapshotKind::Savepoint { .. }) {
            self.kept.extend(self.prepared.iter().map(|written| written.transaction.id.clone()));
        }
        self.prepared.iter().map(Written::encode).collect()
    }

    /// Makes the records of prepared transactions visible.
    pub async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let mut committed = Vec::new();
        for committable in committables {
            let written = Written::decode(committable)?;
            self.publish(&written).await?;
            self.prepared.retain(|prepared| *prepared != written);
            committed.push(written.transaction.id);
        }
        let reusable = std::mem::replace(&mut self.committed, committed).into_iter();
        self.free.extend(reusable.filter(|id| !self.kept.contains(id)));
        Ok(())
    }

    /// Commits everything that was written, for jobs without checkpoints.
    pub async fn commit_all(&mut self) -> Result<(), ConnectorError> {
        let committables = self.prepare(SnapshotKind::Checkpoint)?;
        self.commit(&committables).await
    }

    /// Returns whether there are records that no checkpoint covers.
    pub fn is_writing(&self) -> bool {
        self.current.is_some()
    }

    /// Aborts the current transaction, since no checkpoint can refer to it.
    pub async fn abort(&mut self) {
        if let Some(current) = self.current.take()
            && let Err(error) = self.client.abort_transaction(&current.transaction).await
        {
            self.log.line(&format!("a transaction stays open until its timeout: {error}"));
        }
    }

    async fn publish(&self, written: &Written) -> Result<(), ConnectorError> {
        let Written { transaction, records } = written;
        match self.client.commit_transaction(transaction).await? {
            Committed::Yes | Committed::Earlier => Ok(()),
            Committed::Aborted => {
                let message = format!(
                    "Kafka has aborted the transaction \"{}\" before it could be committed, and dropped its {records} records: \
                     it was open for longer than its timeout",
                    transaction.id
                );
                if self.options.lost == Lost::Log {
                    self.log.line(&message);
                    return Ok(());
                }
                Err(explain_lost(message))
            }
        }
    }
}

fn explain_lost(message: String) -> ConnectorError {
    ConnectorError::Service {
        message,
        remedy: "restore an earlier checkpoint or savepoint, or set \"lost\" to \"log\" to continue without them; and \
                 raise \"transaction-timeout-ms\", and the brokers' transaction.max.timeout.ms with it",
    }
}

/// Returns the subtask in `JOB-SUBTASK-ATTEMPT-NUMBER`.
fn subtask_of(rest: &str) -> Option<u32> {
    let (_, numbers) = rest.split_once('-')?;
    let mut numbers = numbers.split('-').map(str::parse::<u32>);
    match (numbers.next(), numbers.next(), numbers.next(), numbers.next()) {
        (Some(Ok(subtask)), Some(Ok(_)), Some(Ok(_)), None) => Some(subtask),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn committables_and_ids_are_read_as_they_were_written() {
        let transaction = Transaction { id: "a-0-1-2".to_owned(), producer: 7, epoch: 3 };
        let written = Written { transaction, records: 9 };
        assert_eq!(Written::decode(&written.encode().unwrap()).unwrap(), written);
        assert!(Written::decode(&Bytes::from_static(b"\x07")).is_err());
        assert_eq!((subtask_of("ab-3-0-12"), subtask_of("3-0-12"), subtask_of("x-ab-3-0-12")), (Some(3), None, None));
    }
}
