//! Passes the chunks that were read from the server to the task, and confirms what checkpoints have covered.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    Arrived, Backlog, BadRecords, ConnectorError, DataCounter, PollStatus, Polled, SourceContext, SourceReader,
};
use millrace_types::BATCH_BYTES;
use millrace_wire::BatchBuilder;
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::mpsc::{self};
use tokio::task::JoinSet;

use super::chunks::{Chunk, Chunks};
use super::independent;
use super::lsn::Lsn;
use super::offset::Offset;
use super::options::{Options, SnapshotMode};
use super::reading::Reading;
use super::split_transactions::SplitTransactions;
use super::status::Status;

/// The source's only split records whether the job has started with `trim-char`.
pub const SPLIT: &[u8] = b"postgres";
pub const TRIMMED_SPLIT: &[u8] = b"postgres trim-char";

/// Maximum number of chunks that are read ahead.
const CHUNKS_AHEAD: usize = 4;

/// Each chunk has an offset, and costs a switch between tasks.
const CHUNK_BYTES_MIN: usize = 256;

/// The task is woken when a chunk arrives, so this can be long.
const IDLE: PollStatus = PollStatus::Idle { wait_ms: 1_000 };

pub struct Reader {
    reading: Arc<Reading>,
    arrived: Arrived,
    wanted_bytes: Arc<AtomicUsize>,
    may_combine: bool,
    running: Option<Running>,
    /// The positions of the newest checkpoints, which are not confirmed yet.
    checkpointed: VecDeque<Lsn>,
    split_transactions: SplitTransactions,
}

struct Running {
    /// Where the next chunk begins.
    offset: Vec<u8>,
    is_within_transaction: bool,
    chunks: mpsc::Receiver<Result<Chunk, ConnectorError>>,
    /// Aborts the task when it is dropped.
    _task: JoinSet<()>,
}

impl Reader {
    pub fn new(options: Options, context: SourceContext) -> Self {
        let reading = Arc::new(Reading { options, context, status: Status::default(), gauges: Arc::default() });
        Self {
            reading,
            arrived: Arrived::default(),
            wanted_bytes: Arc::default(),
            may_combine: true,
            running: None,
            checkpointed: VecDeque::new(),
            split_transactions: SplitTransactions::default(),
        }
    }

    /// A restored job reads `char(n)` as it did before. Otherwise its deletes would not match the rows in its state.
    fn keep_trimming_of(&mut self, split: &[u8]) {
        let was_trimmed = split == TRIMMED_SPLIT;
        if self.reading.options.trim_char != was_trimmed
            && let Some(reading) = Arc::get_mut(&mut self.reading)
        {
            reading.options.trim_char = was_trimmed;
            let how = if was_trimmed { "without" } else { "with" };
            reading.context.log.line(&format!(
                "any char(n) values are read {how} their trailing spaces, as in the restored state; to change that, \
                 run the job without its savepoint"
            ));
        }
    }

    fn report_split_transaction(&mut self) {
        let SourceContext { checkpointed, log, .. } = &self.reading.context;
        // In a job without checkpoints, the reader treats each poll as one.
        if *checkpointed && let Some(commit) = self.split_transactions.take_split() {
            log.count(DataCounter::SplitTransactions, "", 1);
            log.warn(&format!("a checkpoint has split the transaction that was committed at {commit}"));
        }
    }

    fn start(&self, offset: &[u8]) -> Result<Running, ConnectorError> {
        let (sender, chunks) = mpsc::channel(CHUNKS_AHEAD);
        let log = Arc::clone(&self.reading.context.log);
        let out = Chunks::new(sender, Arc::clone(&self.arrived), Arc::clone(&self.wanted_bytes), self.may_combine, log);
        let mut task = JoinSet::new();
        let reading = Arc::clone(&self.reading);
        if reading.options.has_independent_tables() {
            task.spawn(independent::run(reading, Offset::decode(offset)?, out));
        } else {
            task.spawn(reading.run(Offset::decode(offset)?, out));
        }
        Ok(Running { offset: offset.to_vec(), is_within_transaction: false, chunks, _task: task })
    }
}

#[async_trait]
impl SourceReader for Reader {
    fn arrived(&self) -> Option<Arrived> {
        Some(Arc::clone(&self.arrived))
    }

    fn skip_bad_records(&mut self, _: BadRecords) {
        self.may_combine = false;
    }

    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        Some(self.reading.gauges.clone())
    }

    fn is_ready(&self, _: &[u8]) -> bool {
        self.reading.status.is_streaming.load(Ordering::Relaxed)
    }

    fn is_within_transaction(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.is_within_transaction)
    }

    fn wants_checkpoints(&self) -> bool {
        self.reading.options.snapshot != SnapshotMode::InitialOnly
    }

    fn checkpointed(&mut self, offsets: &[(Bytes, Bytes)]) {
        for offset in offsets.iter().filter_map(|(_, offset)| Offset::decode(offset).ok()) {
            // A resync may replace the slot. After a restore of the database, the old position may lie in its future.
            if !offset.awaits_resync(&self.reading.options) {
                self.checkpointed.extend(offset.log.as_ref().map(|log| offset.retained(log).lsn));
                if let Some(position) = offset.position() {
                    self.split_transactions.checkpointed(position);
                }
            }
        }
        self.report_split_transaction();

        if self.checkpointed.len() >= self.reading.options.retained_checkpoints.get().into() {
            self.checkpointed.pop_front().into_iter().for_each(|lsn| self.reading.status.confirm(lsn));
        }
    }

    /// The size applies to what is read ahead, and an independent table keeps it for its whole snapshot.
    fn poll_bytes_min(&self) -> usize {
        if self.reading.options.has_independent_tables() { BATCH_BYTES as usize } else { CHUNK_BYTES_MIN }
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        self.keep_trimming_of(split);
        self.wanted_bytes.store(max_bytes, Ordering::Relaxed);
        if self.running.is_none() {
            self.split_transactions = SplitTransactions::restored(Offset::decode(offset)?.position());
        }

        let mut running = match self.running.take().filter(|running| running.offset == offset) {
            Some(running) => running,
            None => self.start(offset)?,
        };
        let status = match running.chunks.try_recv() {
            Ok(chunk) => {
                let Chunk { rows, offset, is_last, is_within_transaction, position, commits } = chunk?;
                // The room in the channel has woken the reading task, which Tokio would run only on this thread, after the
                // operators. A newer task takes that place, so another thread can read ahead meanwhile.
                tokio::spawn(async {});
                out.append(&rows);
                running.offset = offset;
                running.is_within_transaction = is_within_transaction;
                self.split_transactions.polled(&commits, position);
                self.report_split_transaction();
                match is_last {
                    true => PollStatus::Finished,
                    false if rows.is_empty() && running.chunks.is_empty() => IDLE,
                    false => PollStatus::More,
                }
            }
            Err(TryRecvError::Empty) => IDLE,
            Err(TryRecvError::Disconnected) => return Err(ConnectorError::Interrupted),
        };
        let offset = self.running.insert(running).offset.clone();
        if !self.reading.context.checkpointed {
            self.checkpointed(&[(Bytes::new(), offset.clone().into())]);
        }
        Ok(Polled { offset, status })
    }
}
