//! The producer against the limits of topics and brokers, with seeded random records that librdkafka reads.

use std::sync::Arc;

use anyhow::Result;
use millrace_kafka::{Client, Compression, Outcome, Producer, ProducerSettings, Settings, TopicPartition};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::kafka_client::OtherClient;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// A record's timestamp, key, value and the value of its only header.
type Record = (i64, String, String, String);

struct Round {
    partitions: usize,
    /// The topic's limit of a batch.
    message_bytes: usize,
    records: usize,
    /// Upper limit of a record's value, and of its header.
    field_bytes: usize,
    compression: Compression,
}

fn text(random: &mut StdRng, bytes_max: usize) -> String {
    let length = if random.random_ratio(1, 50) { bytes_max } else { random.random_range(0..=bytes_max.min(200)) };
    (0..length).map(|_| char::from(random.random_range(b'0'..=b'z'))).collect()
}

impl Round {
    /// Writes records in one transaction, and checks that each partition holds its own, in order.
    async fn run(&self, broker: &KafkaBroker, random: &mut StdRng) -> Result<()> {
        let topic = broker.topic("sizes");
        let mut other = OtherClient::start(&broker.address())?;
        let config = format!("{{'max.message.bytes': '{}', 'segment.index.bytes': '65536'}}", self.message_bytes);
        other.run(&format!("topic = {topic:?}\ncreate(topic, {}, {config})", self.partitions))?;
        let client = Client::connect(Settings::new(vec![broker.address()])).await?;
        let settings = ProducerSettings { compression: self.compression, ..ProducerSettings::default() };
        let producer = Producer::new(client.clone(), settings);
        let transaction = client.begin_transaction(&topic, std::time::Duration::from_secs(600)).await?;
        producer.write_in(&transaction);
        let mut expected: Vec<Vec<Record>> = vec![Vec::new(); self.partitions];
        for number in 0..self.records {
            if number % 5_000 == 0 {
                producer.ready().await?;
            }
            let partition = random.random_range(0..self.partitions);
            let timestamp = random.random_range(1..1_700_000_000_000);
            let (key, value, header) =
                (number.to_string(), text(random, self.field_bytes), text(random, self.field_bytes));
            let mut writer = producer.writer();
            let of = writer.number(&TopicPartition { topic: Arc::from(topic.as_str()), partition: partition as i32 });
            let headers = std::iter::once((&b"h"[..], Some(header.as_bytes())));
            writer.append(of, timestamp, Some(key.as_bytes()), Some(value.as_bytes()), headers);
            expected[partition].push((timestamp, key, value, header));
        }
        producer.flush().await?;
        let prepared = client.prepare_transaction(transaction, producer.spans()).await?;
        for span in &prepared.spans {
            let count = expected[span.of.partition as usize].len();
            assert_eq!((span.first, span.last + 1, span.records), (0, count as i64, count as u64));
        }
        assert_eq!(client.commit_transaction(&prepared).await?, Outcome::Committed);
        let found: Vec<Vec<Record>> = serde_json::from_value(other.run(
            "settle(topic)\nfound = [[] for _ in range(partition_count(topic))]\n\
             for r in records(topic): found[r.partition()].append(\
             [r.timestamp()[1], *[(part or b'').decode() for part in (r.key(), r.value(), r.headers()[0][1])]])\n\
             delete(topic)\nanswer(found)",
        )?)?;
        assert!(found == expected, "{} of {} records", found.iter().map(Vec::len).sum::<usize>(), self.records);
        Ok(())
    }
}

fn seeded() -> Result<StdRng> {
    let seed = std::env::var("MILLRACE_SEED").map_or(Ok(u64::from(std::process::id())), |seed| seed.parse())?;
    println!("MILLRACE_SEED={seed}");
    Ok(StdRng::seed_from_u64(seed))
}

#[tokio::test]
async fn records_arrive_in_order_whatever_batches_their_topic_takes() -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let mut random = seeded()?;
    let codecs = [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
    let compression = codecs[random.random_range(0..codecs.len())];
    for round in [
        Round {
            partitions: 1,
            message_bytes: 262_144,
            records: 10_000,
            field_bytes: 100,
            compression: Compression::None,
        },
        Round { partitions: 3, message_bytes: 10_000, records: 2_000, field_bytes: 4_500, compression },
        // Single records exceed the producer's batches.
        Round {
            partitions: 2,
            message_bytes: 1_500_000,
            records: 100,
            field_bytes: 700_000,
            compression: Compression::None,
        },
        Round {
            partitions: 40,
            message_bytes: 1_000,
            records: 1_000,
            field_bytes: 400,
            compression: Compression::None,
        },
    ] {
        round.run(broker, &mut random).await?;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "acceptance"]
async fn a_thousand_partitions_are_written_through_a_broker_that_takes_small_requests() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::start_with(folder.path(), "socket.request.max.bytes=1100000\n").await?;
    let round = Round {
        partitions: 1_000,
        message_bytes: 1_000_000,
        records: 100_000,
        field_bytes: 10_000,
        compression: Compression::None,
    };
    round.run(&broker, &mut seeded()?).await
}
