//! The warning about a transaction that a checkpoint has split.

use anyhow::Result;
use serde_json::json;

use super::drivers::{Reading, on, server};
use super::replica::Replica;

/// The events of this many rows exceed `transaction-size` and fill several polls.
const ROWS: usize = 300;

fn warnings(reading: &Reading) -> usize {
    reading.log.text().matches("SplitTransactions").count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_large_transaction_raises_a_warning_only_if_a_checkpoint_splits_it() -> Result<()> {
    let create = format!("CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t SELECT generate_series(1, {ROWS})");
    let (server, mut psql) = server(&[], &create)?;
    for has_table_states in [false, true] {
        let options =
            json!({ "include": ["t"], "describe": true, "table-states": has_table_states, "transaction-size": 1_000 });
        let mut replica = Replica::start(on(&server, options))?;
        replica.reading.bytes = 500;
        replica.until_equal(&mut psql, "t").await?;
        let reading = &mut replica.reading;

        // The checkpoint follows the last event.
        psql.run("UPDATE t SET v = 1")?;
        reading.texts(ROWS).await?;
        reading.checkpoint();

        psql.run("UPDATE t SET v = 2")?;
        let first_part = reading.texts(ROWS / 2).await?.len();
        assert!(first_part < ROWS && !reading.reader.is_within_transaction());
        assert_eq!(warnings(reading), 0);

        let checkpoint = reading.checkpoint();
        reading.texts(1).await?;
        assert_eq!(warnings(reading), 1);

        // That count is not in the checkpoint, so a job that is restored from it has to count again.
        reading.restore(&checkpoint)?;
        while reading.texts(1).await?.iter().all(|event| event.contains(r#""op":"s""#)) {}
        assert_eq!(warnings(reading), 2);
    }
    Ok(())
}
