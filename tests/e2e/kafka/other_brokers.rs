//! A relay makes the shared broker look like an older one, or like one that creates no topics.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use millrace_kafka::{
    Client, Fetcher, Isolation, Outcome, Place, Position, Producer, ProducerSettings, Settings, TopicPartition,
};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::wait;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const METADATA: i16 = 3;
const FIND_COORDINATOR: i16 = 10;
const API_VERSIONS: i16 = 18;
const DESCRIBE_CONFIGS: i16 = 32;

#[derive(Clone, Copy)]
enum Release {
    Kafka2_4,
    Kafka3_0,
}

impl Release {
    /// Returns -1 for a request that is not offered, so that a new request of the client has to be listed here.
    fn newest_version(self, key: i16) -> i16 {
        let versions = match key {
            0 => [8, 9],        // Produce
            1 => [11, 12],      // Fetch
            2 => [5, 7],        // ListOffsets
            8 => [8, 8],        // OffsetCommit
            9 => [6, 8],        // OffsetFetch
            22 => [2, 4],       // InitProducerId
            23 => [3, 4],       // OffsetForLeaderEpoch
            24 | 26 => [1, 3],  // AddPartitionsToTxn, EndTxn
            65 | 66 => [-1, 0], // DescribeTransactions, ListTransactions
            METADATA => [9, 11],
            FIND_COORDINATOR => [3, 4],
            API_VERSIONS => [3, 3],
            DESCRIBE_CONFIGS => [2, 4],
            _ => [-1, -1],
        };
        versions[self as usize]
    }
}

#[derive(Clone, Copy)]
struct Relay {
    own: SocketAddr,
    broker: SocketAddr,
    release: Release,
}

impl Relay {
    /// Returns the address of a relay that runs until the test ends.
    async fn start(broker: &KafkaBroker, release: Release) -> Result<String> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let relay = Self { own: listener.local_addr()?, broker: broker.address().parse()?, release };
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay.serve(client));
            }
        });
        Ok(relay.own.to_string())
    }

    async fn serve(self, mut client: TcpStream) -> Result<()> {
        let mut broker = TcpStream::connect(self.broker).await?;
        loop {
            let request = read_frame(&mut client).await?;
            write_frame(&mut broker, &request).await?;

            let mut answer = read_frame(&mut broker).await?;
            match i16::from_be_bytes([request[0], request[1]]) {
                API_VERSIONS => self.lower_versions(&mut answer),
                METADATA | FIND_COORDINATOR => replace(&mut answer, &encoded(self.broker), &encoded(self.own)),
                DESCRIBE_CONFIGS => replace(&mut answer, b"topics.enable\0\x04true", b"topics.enable\0\x05false"),
                _ => {}
            }
            write_frame(&mut client, &answer).await?;
        }
    }

    /// The list follows the correlation id and the error code. An entry has a key, two versions and an empty list of tags.
    fn lower_versions(self, answer: &mut [u8]) {
        let count = usize::from(answer[6]) - 1;
        for entry in answer[7..].chunks_exact_mut(7).take(count) {
            let newest = self.release.newest_version(i16::from_be_bytes([entry[0], entry[1]]));
            entry[4..6].copy_from_slice(&newest.to_be_bytes());
        }
    }
}

async fn read_frame(stream: &mut TcpStream) -> Result<Vec<u8>> {
    let length = stream.read_u32().await?;
    let mut frame = vec![0; length as usize];
    stream.read_exact(&mut frame).await?;
    Ok(frame)
}

async fn write_frame(stream: &mut TcpStream, frame: &[u8]) -> Result<()> {
    let length = u32::try_from(frame.len())?.to_be_bytes();
    Ok(stream.write_all(&[&length[..], frame].concat()).await?)
}

fn encoded(address: SocketAddr) -> Vec<u8> {
    [address.ip().to_string().as_bytes(), &u32::from(address.port()).to_be_bytes()].concat()
}

fn replace(bytes: &mut Vec<u8>, old: &[u8], new: &[u8]) {
    if let Some(at) = bytes.windows(old.len()).position(|window| window == old) {
        bytes.splice(at..at + old.len(), new.iter().copied());
    }
}

async fn connect(release: Release) -> Result<(Client, TopicPartition)> {
    let broker = KafkaBroker::shared().await?;
    let client = Client::connect(Settings::new(vec![Relay::start(broker, release).await?])).await?;
    let topic = client.await_topic(&broker.topic("old"), true).await?;
    Ok((client, TopicPartition { topic: topic.name.into(), partition: 0 }))
}

fn append(producer: &Producer, partition: &TopicPartition) {
    let mut writer = producer.writer();
    let number = writer.number(partition);
    writer.append(number, 0, None, Some("value".as_bytes()), std::iter::empty());
}

#[tokio::test]
async fn reading_and_writing_work_at_the_versions_of_kafka_2_4() -> Result<()> {
    let (client, partition) = connect(Release::Kafka2_4).await?;
    let producer = Producer::new(client.clone(), ProducerSettings::default());
    producer.without_transactions().await?;
    append(&producer, &partition);
    append(&producer, &partition);
    producer.flush().await?;
    assert!(!client.is_compacted(&partition.topic).await?);

    let partitions = std::slice::from_ref(&partition);
    let ends = client.offsets(partitions, Place::Latest, Isolation::ReadCommitted).await?;
    assert_eq!(ends, BTreeMap::from([(partition.clone(), 2)]));
    client.commit_offsets(&partition.topic, &ends).await?;
    assert_eq!(client.committed_offsets(&partition.topic, partitions).await?, ends);

    // The leader has to confirm a position with an epoch.
    let mut position = Position { epoch: Some(0), ..Position::at(1) };
    let fetcher = Fetcher::new(client, Isolation::ReadCommitted, Default::default());
    let mut records = wait::until("a record", async || Ok(fetcher.take(&partition, &mut position)?)).await?;
    assert_eq!(records.next_record()?.context("no record")?.offset, 1);
    Ok(())
}

#[tokio::test]
async fn transactions_work_at_the_versions_of_kafka_3_0() -> Result<()> {
    let (client, partition) = connect(Release::Kafka3_0).await?;
    let timeout = Duration::from_secs(600);
    let prepare = async || {
        let transaction = client.begin_transaction(&partition.topic, timeout).await?;
        let producer = Producer::new(client.clone(), ProducerSettings::default());
        producer.write_in(&transaction);
        append(&producer, &partition);
        producer.flush().await?;
        client.prepare_transaction(transaction, producer.spans()).await
    };

    let first = prepare().await?;
    assert_eq!(client.ongoing_transactions(&partition.topic).await?.len(), 1);
    assert_eq!(client.commit_transaction(&first).await?, Outcome::Committed);

    let second = prepare().await?;
    client.abort_transaction(&second.transaction, timeout).await?;
    assert_eq!(client.commit_transaction(&second).await?, Outcome::Aborted);
    assert_eq!(client.outcome_in_topic(&first.transaction, &partition.topic).await?, Outcome::Committed);
    Ok(())
}

#[tokio::test]
async fn a_sink_is_rejected_if_its_topic_is_missing_and_the_brokers_create_none() -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let topic = broker.topic("missing");
    let address = Relay::start(broker, Release::Kafka2_4).await?;

    let folder = tempfile::tempdir()?;
    let input = folder.path().join("input");
    std::fs::write(&input, "value\n")?;
    let graph = format!(
        "[graph.nodes.from]\nnative-source = {{ connector = 'file', options = {{ paths = [{input:?}] }} }}\n\
         [graph.nodes.to]\nnative-sink = {{ connector = 'kafka', options = {{ topic = '{topic}', \
         guarantee = 'at-least-once', properties = {{ 'bootstrap.servers' = '{address}' }} }} }}\n\
         [[graph.edges]]\nfrom = 'from'\nto = 'to'\npartitioning = 'forward'\nformat = 'raw'\n"
    );

    let cluster = Cluster::start(folder.path(), &[])?;
    let error = cluster.run(&write_bundle(folder.path(), &graph)?, Run::default()).await.unwrap_err();
    assert!(error.to_string().contains("there is no topic"), "{error}");
    Ok(())
}
