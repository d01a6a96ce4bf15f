//! Runs a guest's sink through the two phases of a commit.
//!
//! A job without checkpoints commits at each tick instead.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::Pending;
use millrace_connector_api::{AccessPolicy, ConnectorError, Sink, SinkConnector, SinkContext, TaskLog};
use millrace_graph::{Format, GUEST_CONNECTOR};
use millrace_sandbox::{ConnectorInstance, ConnectorRole};
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use crate::code::{self, Code, Subtask, failed};
use crate::instance::{Shared, Ticked};
use crate::spec::Spec;
use crate::transaction::{Recovery, Transaction};

/// Maximum size of a subtask's uncommitted transactions in a checkpoint, in bytes.
const PENDING_BYTES_MAX: usize = 1024 * 1024;

/// How long a task that has failed or was cancelled tries to abort its open transaction.
const ABORT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// How long a restarted sink keeps its restored counter. Barriers fall elsewhere in a replay, and would change its keys.
const REPLAY_TIME: std::time::Duration = std::time::Duration::from_secs(10);

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: GUEST_CONNECTOR };

/// A transaction and the result of its `prepare`. Checkpoints store this, so add new forms only at the end.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Committable {
    V1(Transaction, String),
}

pub(crate) struct GuestSink {
    pub spec: Spec,
    pub code: Option<Code>,
}

#[async_trait]
impl SinkConnector for GuestSink {
    fn accepts(&self, format: Format) -> bool {
        matches!(format, Format::Raw | Format::Json)
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.spec.check(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.spec.probe(policy).await
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let SinkContext { job, submitted_at, node, subtask, parallelism, attempt, checkpointed, .. } = context;
        let (policy, log) = (context.policy.clone(), Arc::clone(&context.log));
        let opened =
            Subtask { role: ConnectorRole::Writer, index: subtask, parallelism, attempt, checkpointed, policy, log };
        let instance = code::open(self.code.as_ref(), &self.spec, opened).await?;
        let sink = xxh3_64(format!("{} {job} {} {node}", context.policy.leader.tenant(), submitted_at.0).as_bytes());
        let after = context.restored.as_ref().map_or(0, |restored| restored.checkpoint.0);
        let open = Transaction { after, sink, subtask, attempt, number: 0 };
        let mut writing = Writing { instance, open, has_rows: false, checkpointed };
        writing.commit(context.restored.as_ref().map_or(&[], |restored| &restored.committables)).await?;
        writing.recover(&Recovery { first: open, parallelism, predecessor: predecessor(&context) }).await?;
        Ok(Box::new(Writer {
            writing: Shared::start(writing, Arc::clone(&context.log)),
            log: context.log,
            subtask,
            key_counter: (self.spec.derives_keys && checkpointed).then_some(after),
            is_restarted: attempt > 0,
            first_request: None,
            pending: Pending::new(&format!("the sink {}", context.node)),
            lineage: format!("{job} {sink:x}"),
            rows_per_write: self.spec.rows_per_write,
            checkpointed,
        }))
    }
}

/// Returns the sink that has taken the restored checkpoint, unless its job still runs.
fn predecessor(context: &SinkContext) -> Option<u64> {
    let (job, sink) = context.lineage.as_ref()?.split_once(' ')?;
    let still_runs = context.other_jobs.iter().any(|other| other.to_string() == job);
    u64::from_str_radix(sink, 16).ok().filter(|_| !still_runs)
}

struct Writing {
    instance: ConnectorInstance,
    /// The transaction that gets the next rows.
    open: Transaction,
    has_rows: bool,
    checkpointed: bool,
}

impl Writing {
    async fn write(&mut self, rows: &[u8]) -> Result<(), ConnectorError> {
        self.has_rows = true;
        self.instance.write(&self.open.to_string(), rows).await.map_err(failed)
    }

    /// Prepares the open transaction if it has rows, and begins the next one.
    async fn prepare(&mut self) -> Result<Option<Bytes>, ConnectorError> {
        if !self.has_rows {
            return Ok(None);
        }
        let prepared = self.instance.prepare(&self.open.to_string()).await.map_err(failed)?;
        let committable = postcard::to_stdvec(&Committable::V1(self.open, prepared)).map_err(|_| UNREADABLE)?;
        self.has_rows = false;
        self.open.number = self.open.number.wrapping_add(1);
        Ok(Some(committable.into()))
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let decoded = committables.iter().map(|bytes| postcard::from_bytes(bytes).map_err(|_| UNREADABLE));
        let mut decoded: Vec<Committable> = decoded.collect::<Result<_, _>>()?;
        decoded.sort();
        for Committable::V1(transaction, prepared) in decoded {
            self.instance.commit(&transaction.to_string(), &prepared).await.map_err(failed)?;
        }
        Ok(())
    }

    /// Publishes the open transaction without a checkpoint.
    async fn publish(&mut self) -> Result<(), ConnectorError> {
        let prepared = self.prepare().await?;
        self.commit(prepared.as_slice()).await
    }

    async fn recover(&mut self, recovery: &Recovery) -> Result<(), ConnectorError> {
        for name in self.instance.recover().await.map_err(failed)? {
            if Transaction::parse(&name).is_some_and(|found| recovery.aborts(found)) {
                self.instance.abort(&name).await.map_err(failed)?;
            }
        }
        Ok(())
    }
}

#[async_trait]
impl Ticked for Writing {
    fn instance(&self) -> &ConnectorInstance {
        &self.instance
    }

    async fn tick(&mut self) -> Result<(), ConnectorError> {
        if !self.checkpointed {
            self.publish().await?;
        }
        self.instance.tick().await.map_err(failed)
    }
}

struct Writer {
    writing: Shared<Writing>,
    log: Arc<dyn TaskLog>,
    subtask: u32,
    /// For a sink that derives keys: the first barrier after its last rows. Unlike the last barrier, this is the same after
    /// a restore, whichever idle checkpoint that uses.
    key_counter: Option<u64>,
    is_restarted: bool,
    /// The counter of the first request, and when that was sent.
    first_request: Option<(u64, Instant)>,
    /// The prepared transactions that are not committed yet.
    pending: Pending<Bytes>,
    lineage: String,
    rows_per_write: Option<usize>,
    checkpointed: bool,
}

impl Writer {
    fn counter_for_request(&mut self) -> Option<u64> {
        let counter = self.key_counter?;
        let (first_counter, sent_at) = *self.first_request.get_or_insert_with(|| (counter, Instant::now()));
        Some(if self.is_restarted && sent_at.elapsed() < REPLAY_TIME { first_counter } else { counter })
    }
}

#[async_trait]
impl Sink for Writer {
    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        let Some(rows_max) = self.rows_per_write else {
            return self.writing.lock().await?.connector.write(batch.as_bytes()).await;
        };
        let (mut rows, mut part) = (batch.rows().peekable(), BatchBuilder::new(BatchFlags::default()));
        while rows.peek().is_some() {
            rows.by_ref().take(rows_max).for_each(|row| part.push(None, None, row.payload));
            let counter = self.counter_for_request();
            let writing = &mut self.writing.lock().await?.connector;
            writing.open.after = counter.unwrap_or(writing.open.after);
            writing.write(&part.finish()).await?;
            self.log.request_finished();
        }
        Ok(())
    }

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    fn lineage(&self) -> Option<String> {
        Some(self.lineage.clone())
    }

    fn rows_per_request(&self) -> Option<usize> {
        self.rows_per_write.filter(|rows| *rows > 1)
    }

    fn counter(&self) -> Option<(u32, u64)> {
        Some((self.subtask, self.key_counter?))
    }

    fn restore_counter(&mut self, counter: u64) {
        self.key_counter = self.key_counter.and(Some(counter));
    }

    async fn prepare(&mut self, checkpoint: CheckpointId, _: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        let writing = &mut self.writing.lock().await?.connector;
        if let Some(counter) = self.key_counter.as_mut().filter(|_| writing.has_rows) {
            *counter = checkpoint.0.max(*counter);
        }

        match self.checkpointed {
            true => writing.prepare().await?.map_or(Ok(()), |it| self.pending.push(it.clone(), it))?,
            false => writing.publish().await?,
        }
        if checkpoint.0 > writing.open.after {
            writing.open = Transaction { after: checkpoint.0, number: 0, ..writing.open };
        }
        let bytes = self.pending.byte_len();
        if bytes > PENDING_BYTES_MAX {
            return Err(ConnectorError::Limit {
                what: format!(
                    "the results of `prepare` for {} transactions have {bytes} bytes",
                    self.pending.items().len()
                ),
                limit: PENDING_BYTES_MAX as u64,
                remedy: "stage the rows in the target system and return only a reference from `prepare`, and check \
                         that checkpoints complete",
            });
        }
        Ok(self.pending.prepare())
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let due = self.pending.due(committables);
        self.pending.remove(committables);
        self.writing.lock().await?.connector.commit(&due).await
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        let writing = &mut self.writing.lock().await?.connector;
        self.pending.check_end(self.checkpointed, writing.has_rows)?;
        writing.publish().await
    }

    async fn abort(&mut self) {
        let aborting = async {
            let writing = &mut self.writing.lock().await?.connector;
            // The ticker must not publish it either.
            if std::mem::take(&mut writing.has_rows) {
                writing.instance.abort(&writing.open.to_string()).await.map_err(failed)?;
            }
            Ok::<(), ConnectorError>(())
        };
        // The next attempt aborts what this one leaves.
        let _ = tokio::time::timeout(ABORT_TIMEOUT, aborting).await;
    }
}
