//! Reads splits of the `datagen` source.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use millrace_connector_api::{Backlog, ConnectorError, PollStatus, Polled, SourceReader};
use millrace_protocol::PendingRecords;
use millrace_wire::BatchBuilder;
use tokio::time::Instant;

use super::rate::Limiter;
use super::{Row, Split, bad_split};

/// Makes rows.
pub struct DatagenReader {
    row: Row,
    buffer: Vec<u8>,
    /// Unfinished splits, by their encoded form; at most all splits of the source. They all stay open because
    /// rate-limited splits are read in turns. Each split earns rows for the time since its own last turn.
    open: BTreeMap<Vec<u8>, OpenSplit>,
    due: Arc<Due>,
}

/// The splits that have a rate, by their first row: each as its last poll left it, with the number of rows made.
#[derive(Debug, Default)]
struct Due(Mutex<BTreeMap<u64, (OpenSplit, u64)>>);

impl Due {
    fn splits(&self) -> MutexGuard<'_, BTreeMap<u64, (OpenSplit, u64)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Backlog for Due {
    fn pending(&self) -> Option<PendingRecords> {
        let records = self.splits().values().map(|(open, made)| open.behind(*made)).reduce(u64::saturating_add)?;
        Some(PendingRecords { records, per_waiting_split: 0 })
    }
}

/// An open split. A resumed split does not catch up on the rows that it missed while the job was down.
#[derive(Debug, Clone)]
struct OpenSplit {
    split: Split,
    limiter: Option<(Instant, Limiter)>,
}

impl OpenSplit {
    fn open(id: &[u8]) -> Result<Self, ConnectorError> {
        let split: Split = postcard::from_bytes(id).map_err(|_| bad_split())?;
        let limiter = split.rate.map(|rate| (Instant::now(), Limiter::new(rate)));
        Ok(Self { split, limiter })
    }

    fn rest(&self, made: u64) -> u64 {
        self.split.rows.map_or(u64::MAX, |rows| rows.saturating_sub(made))
    }

    /// Returns how many more rows the rate has asked for, after `made` rows.
    fn behind(&self, made: u64) -> u64 {
        self.limiter.as_ref().map_or(0, |(begin, limiter)| limiter.behind(elapsed_ms(*begin))).min(self.rest(made))
    }

    /// Returns how many more rows may be made now, after `made` rows.
    fn allowed(&mut self, made: u64) -> u64 {
        let rest = self.rest(made);
        match &mut self.limiter {
            None => rest,
            Some((begin, limiter)) => rest.min(limiter.allowed(elapsed_ms(*begin))),
        }
    }

    fn made(&mut self, rows: u64) {
        if let Some((_, limiter)) = &mut self.limiter {
            limiter.made(rows);
        }
    }

    /// Returns the status after `made` rows in total.
    fn status(&self, made: u64, full: bool) -> PollStatus {
        if self.split.rows.is_some_and(|rows| made >= rows) {
            return PollStatus::Finished;
        }
        match &self.limiter {
            Some((_, limiter)) if !full => PollStatus::Idle { wait_ms: limiter.wait_ms() },
            _ => PollStatus::More,
        }
    }
}

fn elapsed_ms(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}

impl DatagenReader {
    pub(super) fn new(row: Row) -> Self {
        Self { row, buffer: Vec::new(), open: BTreeMap::new(), due: Arc::default() }
    }
}

#[async_trait]
impl SourceReader for DatagenReader {
    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        Some(self.due.clone())
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        // The offset is the number of rows made so far.
        let begin = match offset {
            [] => 0,
            bytes => u64::from_le_bytes(bytes.try_into().map_err(|_| bad_split())?),
        };
        if !self.open.contains_key(split) {
            self.open.insert(split.to_vec(), OpenSplit::open(split)?);
        }
        let current = self.open.get_mut(split).ok_or_else(bad_split)?;
        let target = out.byte_len().saturating_add(max_bytes.max(1));
        let allowed = current.allowed(begin);
        let mut made = 0;
        while made < allowed && out.byte_len() < target {
            let ordinal = begin.wrapping_add(made);
            let index = current.split.first.wrapping_add(current.split.step.wrapping_mul(ordinal));
            self.row.write(index, &mut self.buffer);
            out.push(None, None, &self.buffer);
            made += 1;
        }
        current.made(made);
        let end = begin.saturating_add(made);
        let status = current.status(end, made < allowed);
        if current.limiter.is_some() {
            self.due.splits().insert(current.split.first, (current.clone(), end));
        }
        if status == PollStatus::Finished {
            self.open.remove(split);
        }
        Ok(Polled { offset: end.to_le_bytes().to_vec(), status })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use millrace_wire::BatchFlags;
    use proptest::prelude::*;

    use super::super::Datagen;
    use super::*;

    /// Reads all rows of a split; with `reopen`, by a new reader for each poll.
    async fn read(plan: &Datagen, split: &[u8], max_bytes: usize, reopen: bool) -> Vec<String> {
        let mut reader = DatagenReader::new(plan.row);
        let mut rows = Vec::new();
        let mut offset = Vec::new();
        loop {
            let mut out = BatchBuilder::new(BatchFlags::default());
            let polled = reader.poll(split, &offset, &mut out, max_bytes).await.unwrap();
            rows.extend(out.finish_view().rows().map(|row| String::from_utf8(row.payload.to_vec()).unwrap()));
            offset = polled.offset;
            if polled.status == PollStatus::Finished {
                return rows;
            }
            assert_eq!(polled.status, PollStatus::More);
            if reopen {
                reader = DatagenReader::new(plan.row);
            }
        }
    }

    proptest! {
        #[test]
        fn splits_partition_the_sequence(rows in 0u64..500, parallelism in 1u32..9, max_bytes in 1usize..300, reopen: bool) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let plan = Datagen::parse(&format!(r#"{{"rows": {rows}}}"#)).unwrap();
            let mut found = Vec::new();
            for split in plan.enumerate(parallelism).unwrap() {
                found.extend(runtime.block_on(read(&plan, &split, max_bytes, reopen)));
            }
            prop_assert_eq!(found, (0..rows).map(|index| index.to_string()).collect::<Vec<_>>());
        }
    }

    #[tokio::test]
    async fn unbounded_splits_interleave_and_never_finish() {
        let plan = Datagen::parse("").unwrap();
        let splits = plan.enumerate(3).unwrap();
        assert_eq!(splits.len(), 3);
        let mut out = BatchBuilder::new(BatchFlags::default());
        let polled = DatagenReader::new(plan.row).poll(&splits[1], &u64::to_le_bytes(4), &mut out, 1).await.unwrap();
        assert_eq!((out.finish_view().row(0).payload, polled.status), (&b"13"[..], PollStatus::More));
    }

    #[tokio::test]
    async fn random_rows_depend_on_seed_and_index_alone() {
        let plan = |seed| Datagen::parse(&format!(r#"{{"rows": 50, "kind": "random", "seed": {seed}, "length": 21}}"#));
        let mut all = BTreeSet::new();
        for seed in [1, 2] {
            let plan = plan(seed).unwrap();
            let whole = read(&plan, &plan.enumerate(1).unwrap()[0], 100, true).await;
            let mut parts = Vec::new();
            for split in plan.enumerate(4).unwrap() {
                parts.extend(read(&plan, &split, 1 << 20, false).await);
            }
            assert_eq!(whole, parts);
            assert!(whole.iter().all(|row| row.len() == 21 && row.bytes().all(|byte| byte.is_ascii_hexdigit())));
            all.extend(whole);
        }
        assert_eq!(all.len(), 100);
    }

    #[tokio::test]
    async fn a_rate_says_when_to_come_back() {
        let plan = Datagen::parse(r#"{"rows": 10, "rows-per-second": 1}"#).unwrap();
        let split = &plan.enumerate(2).unwrap()[0];
        let mut out = BatchBuilder::new(BatchFlags::default());
        let polled = DatagenReader::new(plan.row).poll(split, &[], &mut out, 1 << 16).await.unwrap();
        assert!(matches!(polled.status, PollStatus::Idle { wait_ms: 1_000..=2_000 }), "{polled:?}");
        assert_eq!((out.rows(), polled.offset), (0, 0u64.to_le_bytes().to_vec()));
    }

    /// Returns the number of rows that one poll made, and the next offset.
    async fn poll(reader: &mut DatagenReader, split: &[u8], offset: &[u8]) -> (usize, Vec<u8>) {
        let mut out = BatchBuilder::new(BatchFlags::default());
        let polled = reader.poll(split, offset, &mut out, 1 << 16).await.unwrap();
        (out.rows(), polled.offset)
    }

    #[tokio::test(start_paused = true)]
    async fn splits_of_a_rate_that_one_reader_reads_in_turns_all_get_their_rows() {
        let plan = Datagen::parse(r#"{"rows-per-second": 2000}"#).unwrap();
        let splits = plan.enumerate(2).unwrap();
        let mut reader = DatagenReader::new(plan.row);
        let mut made = [0, 0];
        let mut offsets = [Vec::new(), Vec::new()];
        for _ in 0..100 {
            for at in 0..2 {
                let (rows, offset) = poll(&mut reader, &splits[at], &offsets[at]).await;
                made[at] += rows;
                offsets[at] = offset;
            }
            tokio::time::advance(std::time::Duration::from_millis(10)).await;
        }
        assert_eq!(made, [990, 990]);
        assert_eq!(offsets[1], u64::to_le_bytes(990));
    }

    #[tokio::test(start_paused = true)]
    async fn a_split_that_is_gone_on_from_makes_up_for_nothing() {
        let plan = Datagen::parse(r#"{"rows-per-second": 1000}"#).unwrap();
        let split = &plan.enumerate(1).unwrap()[0];
        let mut reader = DatagenReader::new(plan.row);
        poll(&mut reader, split, &[]).await;
        tokio::time::advance(std::time::Duration::from_millis(300)).await;
        let (rows, offset) = poll(&mut reader, split, &[]).await;
        assert_eq!(rows, 300);
        // The job was down for an hour.
        tokio::time::advance(std::time::Duration::from_secs(3600)).await;
        let mut restored = DatagenReader::new(plan.row);
        let (rows, offset) = poll(&mut restored, split, &offset).await;
        assert_eq!((rows, &offset), (0, &u64::to_le_bytes(300).to_vec()));
        tokio::time::advance(std::time::Duration::from_millis(5)).await;
        let mut out = BatchBuilder::new(BatchFlags::default());
        restored.poll(split, &offset, &mut out, 1 << 16).await.unwrap();
        let rows: Vec<_> = out.finish_view().rows().map(|row| row.payload.to_vec()).collect();
        assert_eq!(rows, ["300", "301", "302", "303", "304"].map(|row| row.as_bytes().to_vec()));
    }

    #[test]
    fn wrong_options_are_named() {
        for (options, named) in [
            (r#"{"rows": -1}"#, "option \"rows\""),
            (r#"{"rows-per-second": 0}"#, "\"rows-per-second\""),
            (r#"{"row": 1}"#, "did you mean \"rows\"?"),
            (r#"{"length": 3}"#, "\"length\": it needs \"kind\": \"random\""),
            (r#"{"kind": "random", "length": 2000000}"#, "\"length\""),
        ] {
            let error = Datagen::parse(options).unwrap_err().to_string();
            assert!(error.contains(named), "{options}: {error}");
        }
    }
}
