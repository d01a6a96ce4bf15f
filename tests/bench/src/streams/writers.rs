//! Clients that send the same records again and again, and wait for each acknowledgement. Each has a connection of its
//! own, and does little per request, since it shares the processors with the server.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use millrace_kafka::{Client, Producer, ProducerSettings, Settings, TopicPartition};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

pub const RECORD_BYTES: usize = 100;
const RECORD: [u8; RECORD_BYTES] = [b'x'; RECORD_BYTES];

/// Where records go: an address, and a stream or a topic with one partition.
#[derive(Clone, Copy)]
pub enum Target<'a> {
    Stream(&'a str, &'a str),
    Topic(&'a str, &'a str),
}

pub enum Writer {
    Http { socket: BufReader<TcpStream>, request: Vec<u8> },
    Kafka { producer: Producer, partition: usize, records: usize },
}

impl Writer {
    /// Connects a client whose requests have this many records.
    pub async fn connect(target: Target<'_>, records: usize) -> Result<Self> {
        match target {
            Target::Stream(address, stream) => {
                let socket = TcpStream::connect(address).await?;
                socket.set_nodelay(true)?;
                let body = [&RECORD[..], b"\n"].concat().repeat(records);
                let length = body.len();
                let head = format!(
                    "POST /v1/streams/{stream} HTTP/1.1\r\nHost: {address}\r\nContent-Length: {length}\r\n\r\n"
                );
                Ok(Self::Http { socket: BufReader::new(socket), request: [head.into_bytes(), body].concat() })
            }
            Target::Topic(address, topic) => {
                let client = Client::connect(Settings::new(vec![address.to_owned()])).await?;
                client.topics(&[topic.to_owned()], false).await?;
                let producer = Producer::new(client, ProducerSettings::default());
                producer.without_transactions().await?;
                let partition = producer.writer().number(&TopicPartition { topic: Arc::from(topic), partition: 0 });
                Ok(Self::Kafka { producer, partition, records })
            }
        }
    }

    /// Sends one request, and waits for its acknowledgement.
    pub async fn write(&mut self) -> Result<()> {
        match self {
            Self::Http { socket, request } => {
                socket.write_all(request).await?;
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    ensure!(socket.read_line(&mut head).await? > 0, "the connection was closed");
                }
                let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
                let mut body = vec![0; length.context("an answer without a length")?.parse()?];
                socket.read_exact(&mut body).await?;
                ensure!(head.starts_with("HTTP/1.1 200"), "{head}{}", String::from_utf8_lossy(&body));
            }
            Self::Kafka { producer, partition, records } => {
                producer.writer().append_values(*partition, std::iter::repeat_n((0, &RECORD[..]), *records));
                producer.flush().await?;
            }
        }
        Ok(())
    }
}

/// Clients that write at the same time.
pub struct Writers(Vec<Writer>);

impl Writers {
    pub async fn connect(target: Target<'_>, clients: usize, records: usize) -> Result<Self> {
        Ok(Self(futures::future::try_join_all((0..clients).map(|_| Writer::connect(target, records))).await?))
    }

    /// Writes for this long. Returns the acknowledged requests per second.
    pub async fn rate(&mut self, time: Duration) -> Result<f64> {
        let began = Instant::now();
        let requests = self.write_while(|_| began.elapsed() < time).await?;
        Ok(requests as f64 / began.elapsed().as_secs_f64())
    }

    /// Sends this many requests in all.
    pub async fn send(&mut self, requests: usize) -> Result<()> {
        let each = requests / self.0.len();
        self.write_while(|sent| sent < each).await.map(drop)
    }

    async fn write_while(&mut self, goes_on: impl Fn(usize) -> bool) -> Result<usize> {
        let write = async |writer: &mut Writer| {
            let mut sent = 0;
            while goes_on(sent) {
                writer.write().await?;
                sent += 1;
            }
            anyhow::Ok(sent)
        };
        Ok(futures::future::try_join_all(self.0.iter_mut().map(write)).await?.into_iter().sum())
    }
}
