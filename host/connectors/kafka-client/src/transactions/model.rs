//! What identifies a transaction, and how it can end.

use crate::client::TopicPartition;

/// A producer with a transactional id: identifies a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    pub id: String,
    /// The producer's id.
    pub producer: i64,
    /// The producer's epoch.
    pub epoch: i16,
}

/// A transaction that has not ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenTransaction {
    pub transaction: Transaction,
    /// The topics whose readers of committed records wait for it.
    pub topics: Vec<String>,
}

/// The records of a transaction in one partition. Records of other producers may lie between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    pub of: TopicPartition,
    /// The offset of the first record.
    pub first: i64,
    /// The offset of the last record.
    pub last: i64,
    pub records: u64,
}

/// A transaction whose records are all stored, with the facts that can prove its outcome later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prepared {
    pub transaction: Transaction,
    /// When it began by its coordinator's clock, in milliseconds since 1970, if that is known.
    pub began_at: Option<i64>,
    /// Where its records are. Empty if that is not known.
    pub spans: Vec<Span>,
}

/// How a transaction has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Readers of committed records see its records.
    Committed,
    /// Readers of committed records skip its records.
    Aborted,
    /// Neither can be proved, for this reason.
    Unknown(String),
}
