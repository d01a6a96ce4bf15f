//! Copies the records of an aborted transaction from Kafka's log into the transaction that is being written.
//!
//! The copies are committed with the job's next checkpoint, which no longer names the aborted transaction. A restart
//! before then aborts them and copies again. So a job writes them once.

use millrace_connector_api::ConnectorError;
use millrace_kafka::{Client, Fetched, KafkaError, Producer, SpanReader, TopicPartition};

use crate::losses::Loss;
use crate::remedies::explain;

/// Writes the records again, unchanged, in their order and to their partitions.
///
/// # Errors
/// If Kafka no longer has all of them.
pub async fn rewrite(client: &Client, producer: &Producer, loss: &Loss) -> Result<(), ConnectorError> {
    let prepared = &loss.written.prepared;
    let mut copied = 0;
    for span in &prepared.spans {
        let mut reader = SpanReader::new(client, &prepared.transaction, span);
        while let Some(batches) = reader.next_batches().await.map_err(explain)? {
            for batch in batches {
                producer.ready().await.map_err(explain)?;
                copied += copy(batch, &span.of, producer).map_err(explain)?;
            }
        }
    }
    if copied == loss.written.records {
        return Ok(());
    }
    Err(ConnectorError::Service {
        message: format!("{}. They cannot be written again: only {copied} were found in the log", loss.describe(None)),
        remedy: "restore an earlier checkpoint or savepoint, or set \"lost\" to \"log\" to continue without these \
                 records (SQL: 'sink.lost-transactions'; mirror: --sink lost=log)",
    })
}

/// Returns the number of records.
fn copy(mut batch: Fetched, to: &TopicPartition, producer: &Producer) -> Result<u64, KafkaError> {
    let mut writer = producer.writer();
    let number = writer.number(to);
    let mut count = 0;
    while let Some(record) = batch.next_record()? {
        writer.append(number, record.timestamp, record.key, record.value, record.headers);
        count += 1;
    }
    Ok(count)
}
