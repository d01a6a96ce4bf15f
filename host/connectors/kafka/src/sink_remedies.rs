//! What users can do when Kafka refuses to store records or to continue a transaction.

use millrace_kafka::{KafkaError, ResponseError};

/// Returns the remedy, if the error is one that only writers get.
pub fn remedy(error: &KafkaError) -> Option<&'static str> {
    let KafkaError::Refused { code, .. } = error else { return None };
    let is_aborted = matches!(code, ResponseError::InvalidTxnState | ResponseError::TransactionAbortable);
    Some(match code {
        _ if is_aborted || error.is_fenced() => {
            "make sure that \"transaction-timeout-ms\" (SQL: 'properties.transaction.timeout.ms') exceeds the \
             checkpoint interval, and that no job on another cluster was restored from this job's state. These \
             records are not part of a checkpoint, so a restart writes them again"
        }
        ResponseError::MessageTooLarge | ResponseError::RecordListTooLarge => {
            "raise the topic's max.message.bytes, set the sink's \"compression\" (SQL: 'properties.compression.type'; \
             mirror: --sink compression=zstd), or make the record smaller"
        }
        ResponseError::InvalidTimestamp => {
            "correct the record's timestamp, or raise the topic's message.timestamp.before.max.ms or \
             message.timestamp.after.max.ms"
        }
        ResponseError::OutOfOrderSequenceNumber => {
            "check whether the topic was recreated or had an unclean leader election: the partition has lost \
             acknowledged records. A restart rewrites the records since the last checkpoint"
        }
        ResponseError::InvalidRecord => {
            "fix the records upstream of the sink; a compacted topic needs a key in every record"
        }
        ResponseError::InvalidTransactionTimeout => {
            "lower \"transaction-timeout-ms\" (SQL: 'properties.transaction.timeout.ms'; mirror: --sink \
             transaction-timeout-ms=N), or raise the brokers' transaction.max.timeout.ms"
        }
        ResponseError::TransactionalIdAuthorizationFailed => {
            "grant the Kafka user write access to transactional ids that begin with the \"transactional-id-prefix\" \
             (SQL: 'sink.transactional-id-prefix'), which is \"millrace-\" by default"
        }
        _ => return None,
    })
}
