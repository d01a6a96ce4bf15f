//! The Kafka source reads what librdkafka reads, from seeded random logs (`tests/oracles/kafka/random_logs.py`).

use anyhow::{Context, Result};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::kafka_client::OtherClient;
use millrace_tests::repository;

use crate::kafka::source::Copying;

/// Writes the topics of one of the script's functions. Reads them whole, and between random offsets, with each
/// isolation level.
async fn compare(function: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| Ok(rand::random::<u32>()), |seed| seed.parse())?;
    let is_long = u8::from(std::env::var_os("MILLRACE_ACCEPTANCE").is_some());
    println!("MILLRACE_SEED={seed}");
    let prefix = broker.topic(function);
    let mut python = OtherClient::start(&broker.address())?;
    python.run(&std::fs::read_to_string(repository::root().join("tests/oracles/kafka/random_logs.py"))?)?;
    python.run(&format!("logs = Logs({prefix:?}, {seed}, {is_long}); logs.{function}()"))?;
    for (isolation, is_whole) in [("read_committed", 1), ("read_committed", 0), ("read_uncommitted", 0)] {
        let copying = Copying::new(folder.path(), &format!("{isolation}-{is_whole}"), broker)?;
        let bounds = python.run(&format!("answer(logs.choose_bounds({is_whole}))"))?;
        let bounds = bounds.as_str().context("options")?;
        let options = format!("topic-pattern = \"{prefix}-*\", isolation = \"{isolation}\", {bounds}");
        let parallelism = if is_whole == 1 { 1 } else { 2 };
        let job = cluster.run(&copying.bundle(&options)?, Run { parallelism, ..Run::default() }).await?;
        cluster.wait_finished(&job).await?;
        python.run(&format!("logs.compare({:?}, {isolation:?})", copying.output()))?;
    }
    Ok(())
}

#[tokio::test]
async fn every_codec_is_read_as_librdkafka_and_java_write_it() -> Result<()> {
    compare("codecs").await
}

#[tokio::test]
async fn transactions_are_read_after_compaction_and_retention() -> Result<()> {
    compare("aged").await
}

#[tokio::test]
async fn hundreds_of_partitions_are_read_with_batches_above_the_limits_of_a_fetch() -> Result<()> {
    compare("wide").await
}
