//! The task that reads one snapshot of some tables while replication continues.
//!
//! Invariant: a table's first snapshot sees every change of it that was logged before the task started.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::output::Output;
use crate::client::{Connection, Encoding, Mode, fields, number_array};
use crate::error::{Error, Result};
use crate::source::events::{Operation, Origin};
use crate::source::offset::{Snapshot, Storage};
use crate::source::pgoutput::Value;
use crate::source::reading::Reading;
use crate::source::source_table::SourceTable;
use crate::source::{chunks, copying, files, locks};

/// Small tables share a snapshot up to this many rows. A larger one is copied alone, so that no others stay locked.
const GROUP_ROWS_MAX: i64 = 500_000;

/// Maximum number of messages that wait for the stream.
const MESSAGES_AHEAD: usize = 2;

/// The pause between two looks at the locks of tables that cannot be copied yet.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

const ESTIMATES: &str = "\
    SELECT (SELECT coalesce(sum(greatest(reltuples, pg_stat_get_live_tuples(oid))), 0)::int8 \
        FROM tree JOIN pg_class USING (oid) WHERE root = wanted AND relkind = 'r') \
    FROM unnest($1::oid[]) WITH ORDINALITY AS tables(wanted, position) ORDER BY position";

/// Tables are named by their index in the plan.
pub enum Message {
    /// These tables wait for another transaction.
    Blocked(Vec<usize>),
    Began {
        snapshot: Snapshot,
        tables: Vec<(usize, Storage)>,
    },
    /// `last` is the sort key of the last row, or `None` at the end of the table.
    Rows {
        table: usize,
        events: BatchView,
        last: Option<Vec<String>>,
    },
    Failed {
        table: Option<usize>,
        error: Error,
    },
}

pub struct Copier {
    /// Closed when the task has copied its tables, or has given way.
    pub messages: mpsc::Receiver<Message>,
    /// Aborts the task when it is dropped.
    _task: JoinSet<()>,
}

struct Pending {
    index: usize,
    oid: u32,
    /// The sort key after which an interrupted snapshot resumes.
    after: Option<Vec<String>>,
    estimated_rows: i64,
}

struct Task {
    reading: Arc<Reading>,
    tables: Arc<[SourceTable]>,
    batch_bytes: usize,
    sender: mpsc::Sender<Message>,
}

impl Copier {
    /// Returns `None` if no table needs rows.
    pub fn start(reading: &Arc<Reading>, tables: &Arc<[SourceTable]>, output: &Output<'_>) -> Option<Self> {
        let mut pending = Vec::new();
        let mut copied_rows = 0;
        for (index, progress) in output.offset.tables.iter().enumerate() {
            if progress.tracking.phase.needs_rows() {
                let after = progress.ranges.last().and_then(|range| range.last.clone());
                if after.is_some() {
                    copied_rows += progress.storage.as_ref().and_then(|storage| storage.rows).unwrap_or(0);
                }
                pending.push(Pending { index, oid: progress.oid, after, estimated_rows: 0 });
            }
        }
        if pending.is_empty() {
            return None;
        }
        reading.gauges.rows_copied.store(copied_rows, Ordering::Relaxed);

        let (sender, messages) = mpsc::channel(MESSAGES_AHEAD);
        let batch_bytes = output.chunks.wanted_bytes();
        let task = Task { reading: Arc::clone(reading), tables: Arc::clone(tables), batch_bytes, sender };
        let mut spawned = JoinSet::new();
        spawned.spawn(async move {
            let mut table = None;
            if let Err(error) = task.run(pending, &mut table).await {
                task.send(Message::Failed { table, error }).await;
            }
        });
        Some(Self { messages, _task: spawned })
    }
}

impl Task {
    async fn send(&self, message: Message) {
        let _round_has_ended = self.sender.send(message).await;
    }

    /// Keeps the table that is being read in `current`.
    async fn run(&self, pending: Vec<Pending>, current: &mut Option<usize>) -> Result<()> {
        let mut connection = self.reading.connect(Mode::Sql).await?;
        // Row security would hide rows.
        connection.set(&["row_security = off"]).await?;
        if connection.is_linux {
            // If the round ends while the server is sorting, it has to release the locks soon.
            connection.set(&["client_connection_check_interval = '100ms'"]).await?;
        }

        let group = self.choose(&mut connection, pending).await?;

        let mut watcher = self.reading.session();
        watcher.connection().await?;
        let backend = connection.backend().await?;
        let copy = Box::pin(self.copy(&mut connection, &group, current));
        match locks::giving_way(&mut watcher, &backend, copy).await {
            Ok(Some(())) => return Ok(()),
            Ok(None) => self.reading.context.log.line("the snapshot gave way to a statement that waited for its locks"),
            Err(error) if locks::TABLE_UNAVAILABLE.iter().any(|code| error.has_code(code)) => {}
            Err(error) => return Err(error),
        }

        drop(connection);
        sleep(RETRY_PAUSE).await;
        Ok(())
    }

    /// Waits until some tables can be copied, and returns the smallest of those.
    async fn choose(&self, connection: &mut Connection, mut pending: Vec<Pending>) -> Result<Vec<Pending>> {
        let oids: Vec<u32> = pending.iter().map(|table| table.oid).collect();
        let estimates = format!("{} {ESTIMATES}", locks::PARTITION_TREE);
        let estimates = connection.query(&estimates, &[&number_array(oids.clone())]).await?;
        for (table, row) in pending.iter_mut().zip(estimates) {
            table.estimated_rows = row.get(0)?;
        }
        self.reading.gauges.rows_to_copy.store(pending.iter().map(|it| it.estimated_rows).sum(), Ordering::Relaxed);

        let blocked = self.await_unblocked(connection, &pending, &oids).await?;
        pending.retain(|table| !blocked.contains(&table.index));
        pending.sort_by_key(|table| table.estimated_rows);

        let mut group = Vec::new();
        let mut rows = 0;
        for table in pending {
            rows += table.estimated_rows;
            if group.is_empty() || rows <= GROUP_ROWS_MAX {
                group.push(table);
            }
        }
        Ok(group)
    }

    /// Waits until at least one table is not blocked. Returns the others. A table may wait for as long as another
    /// transaction lasts, since its status says so and the stream goes on.
    async fn await_unblocked(
        &self,
        connection: &mut Connection,
        pending: &[Pending],
        oids: &[u32],
    ) -> Result<Vec<usize>> {
        // The stream will not bring all changes of these transactions. They may have written before the table was
        // published, or have logged their commit and wait for a standby. They keep their locks until they are visible.
        let mut writers = HashSet::new();
        for lock in locks::find(connection, oids).await? {
            if lock.may_have_written {
                writers.insert((lock.table, lock.transaction));
            }
        }
        if writers.is_empty() {
            return Ok(Vec::new());
        }

        loop {
            sleep(RETRY_PAUSE).await;
            let mut blocked = Vec::new();
            let locks = locks::find(connection, oids).await?;
            for table in pending {
                let blocks = |lock: &locks::Lock| {
                    let is_writer = writers.contains(&(lock.table, lock.transaction.clone()));
                    lock.blocks_reading || is_writer && table.after.is_none()
                };
                if locks.iter().any(|lock| lock.table == table.oid && blocks(lock)) {
                    blocked.push(table.index);
                }
            }

            self.send(Message::Blocked(blocked.clone())).await;
            if blocked.len() < pending.len() {
                return Ok(blocked);
            }
        }
    }

    async fn copy(&self, connection: &mut Connection, group: &[Pending], current: &mut Option<usize>) -> Result<()> {
        let names: Vec<String> = group.iter().map(|pending| self.tables[pending.index].table.alone()).collect();
        copying::lock_at_once(connection, &names).await?;
        let snapshot = copying::current_snapshot(connection).await?;
        let origin = Origin::of_snapshot(snapshot.lsn);

        let mut storages = files::find(connection, group.iter().map(|pending| pending.oid).collect()).await?;
        files::note_rows(connection, &mut storages).await?;
        let timeout = self.reading.options.timeout.0;
        copying::await_flush(self.reading.session().connection().await?, snapshot.lsn, timeout).await?;
        let tables = group.iter().map(|pending| pending.index).zip(storages).collect();
        self.send(Message::Began { snapshot, tables }).await;

        for pending in group {
            *current = Some(pending.index);
            self.copy_table(connection, pending, origin).await?;
        }
        connection.execute("COMMIT").await.map(drop)
    }

    async fn copy_table(&self, connection: &mut Connection, pending: &Pending, origin: Origin) -> Result<()> {
        let table = &self.tables[pending.index];
        let events = table.events(&self.reading.options);
        let parameters: Vec<_> = pending.after.iter().flatten().map(Some).collect();
        connection.start(&table.rows_sql(pending.after.is_some()), &parameters, Encoding::Text).await?;

        let width = table.columns.len();
        let mut batch = BatchBuilder::new(BatchFlags::default());
        let mut event = Vec::new();
        let mut previous = Bytes::new();
        while let Some(row) = connection.next_row().await? {
            let values = fields(&row)?;
            let (values, sort_key) = values.split_at_checked(width).ok_or(Error::Protocol("a row lacks columns"))?;
            if batch.byte_len() >= self.batch_bytes
                && let Some(last) = copying::boundary(&previous, width, sort_key)?
            {
                self.send(Message::Rows { table: pending.index, events: batch.finish_view(), last: Some(last) }).await;
                // The watcher of the locks runs in the same task.
                tokio::task::yield_now().await;
            }

            let values: Vec<_> = values.iter().map(|value| value.map_or(Value::Null, Value::Text)).collect();
            event.clear();
            events.write(Operation::Read, (None, Some(&values)), origin, &mut event)?;
            chunks::push_checked(&mut batch, &event, &events)?;
            previous = row;
        }

        self.send(Message::Rows { table: pending.index, events: batch.finish_view(), last: None }).await;
        Ok(())
    }
}
