//! What users can do when Kafka refuses to store records or to continue a transaction.

use millrace_kafka::{KafkaError, ResponseError};

/// Returns the remedy, if the error is one that only writers get.
pub fn remedy(error: &KafkaError) -> Option<&'static str> {
    let KafkaError::Refused { code, .. } = error else { return None };
    let is_aborted = matches!(code, ResponseError::InvalidTxnState | ResponseError::TransactionAbortable);
    Some(match code {
        _ if is_aborted || error.is_fenced() => {
            "the transaction was open for longer than \"transaction-timeout-ms\", which has to exceed the interval of \
             checkpoints, or a job on another cluster has started from a snapshot of this one. No checkpoint covers \
             these records, so a restart writes them again"
        }
        ResponseError::MessageTooLarge | ResponseError::RecordListTooLarge => {
            "raise the topic's max.message.bytes, set the sink's \"compression\", or shorten the record"
        }
        ResponseError::InvalidTimestamp => {
            "correct the record's timestamp, or raise the topic's message.timestamp.before.max.ms or \
             message.timestamp.after.max.ms"
        }
        ResponseError::OutOfOrderSequenceNumber => {
            "the partition has lost records that it had confirmed, since its topic was made anew or its leader was \
             elected uncleanly. A restart writes the records since the last checkpoint again"
        }
        ResponseError::InvalidRecord => "correct the records before the sink; a compacted topic needs a key in each",
        ResponseError::InvalidTransactionTimeout => {
            "lower \"transaction-timeout-ms\", or raise the brokers' transaction.max.timeout.ms"
        }
        ResponseError::TransactionalIdAuthorizationFailed => {
            "allow the user to write transactional ids that begin with \"transactional-id-prefix\", by default \
             \"millrace-\""
        }
        _ => return None,
    })
}
