//! The transactions of one subtask of a sink. A transaction covers the records between two barriers.
//!
//! Invariants:
//! - A transaction counts as committed only if that is proved. Any other outcome is reported.
//! - An id is reused only after this attempt has committed its transaction. So a later transaction under an id proves
//!   the commit of the earlier ones, which the restore of an older checkpoint relies on.
//! - A prepared transaction stays open when the subtask ends, since a checkpoint or savepoint may refer to it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_connector_api::Pending;
use millrace_connector_api::{ConnectorError, DataCounter, SinkContext, TaskLog};
use millrace_kafka::{Client, Outcome, Span, Transaction};
use tokio::time::Instant;

use crate::columns::Column;
use crate::committable::Written;
use crate::losses::{self, Loss};
use crate::remedies::explain;
use crate::sink_options::{Lost, SinkOptions};
use crate::transactional_ids::{Leftover, TransactionalIds};

/// When a restarted subtask looks again for transactions of its earlier attempts, counted from its start. A TaskManager
/// that counts as lost may go on writing for a while, and a coordinator that has just moved lists nothing.
const SWEEPS_AFTER: [Duration; 4] =
    [Duration::ZERO, Duration::from_secs(5), Duration::from_secs(30), Duration::from_secs(120)];

/// Time limit for such a search, which delays a checkpoint.
const SWEEP_TIMEOUT: Duration = Duration::from_secs(5);

/// The transactions of a subtask.
pub struct Transactions {
    client: Client,
    options: SinkOptions,
    ids: TransactionalIds,
    parallelism: u32,
    /// Ids that can be reused, in the order of their commits. A coordinator is busy for a moment after a commit.
    free: VecDeque<String>,
    current: Option<Transaction>,
    /// Transactions that are prepared but not committed.
    prepared: Pending<Written>,
    /// The searches for leftovers that are still to come.
    sweeps_at: Vec<Instant>,
    log: Arc<dyn TaskLog>,
}

impl Transactions {
    /// Commits the prepared transactions of the restored checkpoint. Aborts all others that its predecessors left open,
    /// because an open transaction blocks `read_committed` consumers. Also returns the aborted transactions whose
    /// records the caller has to write again.
    pub async fn open(
        client: Client,
        options: SinkOptions,
        context: &SinkContext,
    ) -> Result<(Self, Vec<Loss>), ConnectorError> {
        let committables = context.restored.iter().flat_map(|restored| &restored.committables);
        let restored = committables.map(Written::decode).collect::<Result<Vec<_>, _>>()?;
        let restored_ids = restored.iter().map(|written| written.prepared.transaction.id.as_str());
        let ids = TransactionalIds::new(options.transactional_id_prefix.as_deref(), context, restored_ids);
        let transactions = Self {
            client,
            options,
            ids,
            parallelism: context.parallelism,
            free: VecDeque::new(),
            current: None,
            prepared: Pending::new("Kafka"),
            sweeps_at: SWEEPS_AFTER
                .iter()
                .filter(|_| context.attempt > 0)
                .map(|after| Instant::now() + *after)
                .collect(),
            log: Arc::clone(&context.log),
        };
        // One loss must not keep the other transactions open until they are lost, too.
        let mut losses = Vec::new();
        for written in restored {
            let id = &written.prepared.transaction.id;
            if transactions.ids.is_of_running_job(id) && transactions.is_for_other_topics(&written) {
                context.warn_left_to_original_job(&format!("the transaction \"{id}\""));
                continue;
            }
            losses.extend(transactions.publish(written).await?);
        }
        let rewrites = transactions.options.lost == Lost::Rewrite;
        let (again, losses): (Vec<_>, Vec<_>) =
            losses.into_iter().partition(|loss| rewrites && loss.can_be_rewritten());
        transactions.report(losses)?;
        transactions.abort_leftovers(&[Leftover::Own, Leftover::Relative]).await?;
        Ok((transactions, again))
    }

    /// Returns the sink's topic, unless records choose their own.
    fn only_topic(&self) -> Option<&String> {
        if self.options.fields.contains(&Column::Topic) { None } else { self.options.topic.as_ref() }
    }

    fn is_for_other_topics(&self, written: &Written) -> bool {
        let Some(topic) = self.only_topic() else { return false };
        let spans = &written.prepared.spans;
        !spans.is_empty() && spans.iter().all(|span| *span.of.topic != **topic)
    }

    async fn abort_leftovers(&self, kinds: &[Leftover]) -> Result<(), ConnectorError> {
        let only_topic = self.only_topic();
        for id in self.client.ongoing_transactions("").await.map_err(explain)? {
            let Some(leftover) = self.ids.leftover(&id).filter(|leftover| kinds.contains(leftover)) else { continue };
            let Some(open) = self.client.open_transaction(&id).await.map_err(explain)? else { continue };
            // A job that writes elsewhere is a copy, as for a test, and the original may well be alive.
            if leftover == Leftover::Own || only_topic.is_none_or(|topic| open.topics.contains(topic)) {
                self.client
                    .abort_transaction(&open.transaction, self.options.transaction_timeout())
                    .await
                    .map_err(explain)?;
                self.log.line(&format!("aborted the transaction \"{id}\", which began after the restored state"));
            }
        }
        Ok(())
    }

    /// Aborts what earlier attempts have left open since the last search, if another one is due or the input has ended.
    /// Relatives are spared, since they may have started after this job.
    pub async fn sweep(&mut self, is_last: bool) {
        let now = Instant::now();
        if !self.sweeps_at.iter().any(|at| is_last || *at <= now) {
            return;
        }
        // After a failure the search stays due.
        if let Ok(Ok(())) = tokio::time::timeout(SWEEP_TIMEOUT, self.abort_leftovers(&[Leftover::Own])).await {
            self.sweeps_at.retain(|at| *at > now);
        }
    }

    /// Returns what snapshots keep, so that successors recognize the transactions of this sink.
    pub fn lineage(&self) -> String {
        self.ids.lineage()
    }

    /// Begins a transaction and returns it, unless one is being written.
    pub async fn begin(&mut self) -> Result<Option<&Transaction>, ConnectorError> {
        if self.current.is_some() {
            return Ok(None);
        }
        let id = self.free.pop_front().unwrap_or_else(|| self.ids.unused());
        let transaction =
            self.client.begin_transaction(&id, self.options.transaction_timeout()).await.map_err(explain)?;
        self.current = Some(transaction);
        Ok(self.current.as_ref())
    }

    /// Marks the current transaction, whose records are stored at `spans`, as prepared. Returns all uncommitted
    /// transactions. Fails if Kafka has aborted the current one: no checkpoint covers it yet, so a restart loses nothing.
    pub async fn prepare(&mut self, spans: Vec<Span>) -> Result<Vec<Bytes>, ConnectorError> {
        // A batch may yield no record, for example if all its rows are skipped or refused. There is then nothing to
        // commit. If partitions were added, the next use of the id aborts the empty transaction.
        if spans.is_empty()
            && let Some(unused) = self.current.take()
        {
            self.free.push_back(unused.id);
        }

        if let Some(current) = self.current.clone() {
            let written = Written::new(self.client.prepare_transaction(current, spans).await.map_err(explain)?);
            self.prepared.push(written.encode()?, written)?;
            self.current = None;
        }
        Ok(self.prepared.prepare())
    }

    /// Makes the records of prepared transactions visible.
    pub async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let mut losses = Vec::new();
        for written in self.prepared.due(committables) {
            let (id, committable) = (written.prepared.transaction.id.clone(), written.encode()?);
            match self.publish(written).await? {
                None => self.free.push_back(id),
                Some(loss) => losses.push(loss),
            }
            // The id must become free only once.
            self.prepared.remove(&[committable]);
        }
        self.report(losses)
    }

    /// Returns whether there are records that no checkpoint covers.
    pub fn is_writing(&self) -> bool {
        self.current.is_some()
    }

    /// Aborts the current transaction, since no checkpoint can refer to it.
    pub async fn abort(&mut self) {
        if let Some(current) = self.current.take()
            && let Err(error) = self.client.abort_transaction(&current, self.options.transaction_timeout()).await
        {
            self.log.line(&format!("a transaction stays open until its timeout: {error}"));
        }
    }

    /// Commits a transaction. Returns the loss unless the commit is certain.
    async fn publish(&self, written: Written) -> Result<Option<Loss>, ConnectorError> {
        let prepared = &written.prepared;
        let mut outcome = self.client.commit_transaction(prepared).await.map_err(explain)?;
        // The first version of committables has no offsets.
        if matches!(outcome, Outcome::Unknown(_))
            && let Some(topic) = self.options.topic.as_deref().filter(|_| prepared.spans.is_empty())
            && let proved @ (Outcome::Committed | Outcome::Aborted) =
                self.client.outcome_in_topic(&prepared.transaction, topic).await.map_err(explain)?
        {
            outcome = proved;
        }
        Ok(match outcome {
            Outcome::Committed => None,
            Outcome::Aborted => Some(Loss { written, doubt: None }),
            Outcome::Unknown(doubt) => Some(Loss { written, doubt: Some(doubt) }),
        })
    }

    /// Logs losses, and fails for those that the option `lost` does not accept.
    fn report(&self, mut losses: Vec<Loss>) -> Result<(), ConnectorError> {
        let topic = self.options.topic.as_deref();
        for loss in &losses {
            loss.log(topic, &*self.log);
            self.log.count(DataCounter::LostOutput, "", loss.written.records);
        }
        losses.retain(|loss| match self.options.lost {
            Lost::Fail | Lost::Rewrite => true,
            Lost::LogUnknown => loss.doubt.is_none(),
            Lost::Log => false,
        });
        if losses.is_empty() { Ok(()) } else { Err(losses::failure(&losses, topic, self.parallelism)) }
    }
}
