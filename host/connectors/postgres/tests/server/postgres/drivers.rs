//! Calls the connectors as a task does.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    AccessPolicy, CollectSender, ConnectorError, DataCounter, PollStatus, RestoredSink, Sink, SinkContext,
    SourceConnector, SourceContext, SourceReader, TaskLog,
};
use millrace_connector_postgres::CONNECTORS;
use millrace_test_servers::{PostgresServer, Psql};
use millrace_types::{CheckpointId, CrashPoints, JobId, NodeId, SnapshotKind, Timestamp};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

pub const PATIENCE: Duration = Duration::from_secs(90);

/// Returns `MILLRACE_SEED` or a random number, and prints it.
pub fn first_seed() -> u64 {
    let given = std::env::var("MILLRACE_SEED").ok().map(|seed| seed.parse().unwrap());
    let seed = given.unwrap_or_else(|| RandomState::new().hash_one(0) % 1_000_000_000);
    eprintln!("MILLRACE_SEED={seed}");
    seed
}

/// Starts a server, and runs statements on it.
pub fn server(settings: &[&str], sql: &str) -> Result<(PostgresServer, Psql)> {
    let server = PostgresServer::start(settings)?;
    let mut psql = server.psql("postgres")?;
    psql.run(sql)?;
    Ok((server, psql))
}

/// Adds the server's address to options.
pub fn on(server: &PostgresServer, mut options: Value) -> Value {
    options["url"] = json!(server.url("postgres"));
    options
}

/// Returns the text of an error that has to occur.
pub fn error<T, E: ToString>(result: Result<T, E>) -> String {
    result.map(drop).map_err(|error| error.to_string()).unwrap_err()
}

#[derive(Default)]
pub struct Log(Mutex<String>);

impl Log {
    pub fn text(&self) -> String {
        self.0.lock().unwrap().clone()
    }
}

impl TaskLog for Log {
    fn count(&self, counter: DataCounter, detail: &str, _count: u64) {
        self.line(&format!("{counter:?}: {detail}"));
    }

    fn line(&self, text: &str) {
        *self.0.lock().unwrap() += &format!("{text}\n");
    }
}

#[async_trait]
impl CollectSender for Log {
    async fn send(&self, _: Vec<Vec<u8>>) -> Result<(), ConnectorError> {
        Err(ConnectorError::Interrupted)
    }
}

pub fn source(options: &Value) -> Result<Box<dyn SourceConnector>> {
    Ok((CONNECTORS.sources[0].read)(&options.to_string())?)
}

/// A job that reads the source.
pub struct Reading {
    pub options: Value,
    pub reader: Box<dyn SourceReader>,
    pub offset: Vec<u8>,
    pub log: Arc<Log>,
    pub context: SourceContext,
    /// The size of a poll.
    pub bytes: usize,
    pub is_finished: bool,
}

impl Reading {
    pub fn start(options: Value) -> Result<Self> {
        static JOBS: AtomicU8 = AtomicU8::new(0);
        let (job, log) = (JobId::from_bytes([JOBS.fetch_add(1, Ordering::Relaxed); 16]), Arc::new(Log::default()));
        let context = SourceContext {
            job,
            checkpointed: true,
            ..SourceContext::alone(AccessPolicy::unrestricted(), log.clone())
        };
        let reader = source(&options)?.reader(context.clone())?;
        Ok(Self { options, reader, offset: Vec::new(), log, context, bytes: 64 * 1024, is_finished: false })
    }

    /// Replaces the reader with one that goes on from an offset.
    pub fn restore(&mut self, offset: &[u8]) -> Result<()> {
        self.reader = source(&self.options)?.reader(self.context.clone())?;
        self.offset = offset.to_vec();
        Ok(())
    }

    pub fn checkpoint(&mut self) -> Vec<u8> {
        self.reader.checkpointed(&[(Bytes::new(), self.offset.clone().into())]);
        self.offset.clone()
    }

    /// Waits until the offset moves. Returns the events before it, as text.
    pub async fn next_texts(&mut self) -> Result<Vec<String>> {
        Ok(self.next_batch().await?.rows().map(|row| String::from_utf8(row.payload.to_vec()).unwrap()).collect())
    }

    pub async fn next_batch(&mut self) -> Result<BatchView> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let mut rows = BatchBuilder::new(BatchFlags::default());
            let polled = self.reader.poll(b"", &self.offset, &mut rows, self.bytes).await?;
            self.is_finished = polled.status == PollStatus::Finished;
            if std::mem::replace(&mut self.offset, polled.offset) != self.offset || self.is_finished || !rows.is_empty()
            {
                return Ok(rows.finish_view());
            }
            if polled.status != PollStatus::More {
                timeout_at(deadline, self.reader.arrived().unwrap().notified())
                    .await
                    .map_err(|_| anyhow!("no event comes"))?;
            }
        }
    }

    pub async fn texts(&mut self, count: usize) -> Result<Vec<String>> {
        let (mut texts, deadline) = (Vec::new(), Instant::now() + PATIENCE);
        while texts.len() < count && !self.is_finished && Instant::now() < deadline {
            texts.extend(self.next_texts().await?);
        }
        Ok(texts)
    }

    /// Returns at least this many events, each as `[op, before, after]`.
    pub async fn events(&mut self, count: usize) -> Result<Value> {
        let brief = |text: String| {
            serde_json::from_str(&text).map(|event: Value| json!([event["op"], event["before"], event["after"]]))
        };
        Ok(self.texts(count).await?.into_iter().map(brief).collect::<Result<_, _>>()?)
    }
}

/// Waits until a query is true, and meanwhile calls a function.
pub async fn until(psql: &mut Psql, sql: &str, mut meanwhile: impl AsyncFnMut() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while psql.run(sql)? != "t" {
        if Instant::now() > deadline {
            bail!("it is never true: {sql}");
        }
        meanwhile().await?;
        sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

/// An attempt of the sink's only subtask.
pub struct Writing {
    pub sink: Box<dyn Sink>,
    pub log: Arc<Log>,
}

impl Writing {
    pub async fn open(options: &Value, restored: &[Bytes]) -> Result<Self> {
        let log = Arc::new(Log::default());
        let context = SinkContext {
            job: JobId::from_bytes([1; 16]),
            submitted_at: Timestamp(1),
            other_jobs: Vec::new(),
            node: NodeId(1),
            takes_json: true,
            subtask: 0,
            parallelism: 1,
            attempt: 0,
            checkpointed: true,
            restored: (!restored.is_empty()).then(|| RestoredSink {
                is_fallback: false,
                checkpoint: CheckpointId(1),
                committables: restored.to_vec(),
            }),
            lineage: None,
            policy: AccessPolicy::unrestricted(),
            crash_points: CrashPoints::default(),
            log: log.clone(),
            collect: log.clone(),
        };
        let connector = (CONNECTORS.sinks[0].read)(&options.to_string())?;
        connector.probe(&context.policy).await?;
        Ok(Self { sink: connector.open(context).await?, log })
    }

    pub async fn write(&mut self, records: impl IntoIterator<Item = impl ToString>) -> Result<()> {
        let mut rows = BatchBuilder::new(BatchFlags::default());
        records.into_iter().for_each(|record| rows.push(None, None, record.to_string().as_bytes()));
        Ok(self.sink.write(&rows.finish_view()).await?)
    }

    pub async fn prepare(&mut self) -> Result<Vec<Bytes>> {
        Ok(self.sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await?)
    }

    /// Writes records and commits them.
    pub async fn commit(&mut self, records: impl IntoIterator<Item = impl ToString>) -> Result<()> {
        self.write(records).await?;
        let prepared = self.prepare().await?;
        Ok(self.sink.commit(&prepared).await?)
    }
}
