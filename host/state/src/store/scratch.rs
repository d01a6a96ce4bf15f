//! Stores keyed entries in a scratch file, so that state can exceed memory.
//!
//! The store starts with the entries of an in-memory store that became too large. Changes go to a buffer in memory. The
//! store freezes a full or sealed buffer, and each later call moves some frozen entries to the file. Reads check the
//! active buffer, then the frozen buffer, then the file.
//!
//! Invariants:
//! - While changes are tracked, the buffer holds exactly the changes since the last freeze. The caller of `freeze`
//!   writes them to a segment.
//! - Expired entries are removed only from the file: a newer entry in a buffer hides the old one, and is moved later.
//! - Memory holds two buffers and the file's cache. Each exceeds its share of the budget by at most one call's changes.

use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use millrace_wire::Change;
use redb::{AccessGuard, Database, Durability, ReadOnlyTable, ReadableDatabase, TableDefinition};

use crate::address::Space;
use crate::error::Refusal;
use crate::expiry::Sweep;
use crate::limits::StateLimits;
use crate::store::buffer::{Buffer, place, split_place};
use crate::store::disk::ScratchFile;
use crate::store::table::{ScanRange, Table};

const ENTRIES: TableDefinition<'static, &[u8], &[u8]> = TableDefinition::new("entries");

/// Minimum number of frozen entries that each call moves to the file.
const MOVED_MIN: usize = 512;

/// Number of expired entries that are collected before they are removed from the file together.
const EXPIRED_MAX: usize = 512;

/// Location and limits of a scratch file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScratchOptions {
    /// Folder of the scratch file. The file is unnamed, so it disappears when the process ends, even in a crash. The
    /// folder also holds segments that are cut before a checkpoint.
    pub folder: PathBuf,
    /// Total size of buffers and cache, in bytes. The store is slow with less than a few MiB. If the changes since the
    /// last seal exceed a quarter of this size, the backend cuts a segment early.
    pub memory_bytes: u64,
    /// Maximum length of the file, in bytes.
    pub disk_bytes_max: u64,
}

/// The entries in the file at one moment.
pub(crate) type Picture = ReadOnlyTable<&'static [u8], &'static [u8]>;

/// The tables of all keyed states.
pub(crate) struct ScratchStore {
    spaces: Vec<Space>,
    buffer: Buffer,
    frozen: Option<Arc<Buffer>>,
    /// The last place of the frozen buffer that was moved to the file.
    moved: Option<Vec<u8>>,
    /// The places of expired entries in the file. These entries are removed before anything else is written.
    expired: Vec<Vec<u8>>,
    /// The place in the file after which the next sweep starts; `None`: at the first entry of a table.
    swept: Option<Vec<u8>>,
    /// The latest state of the file; `None`: a transaction failed.
    picture: Option<Arc<Picture>>,
    database: Database,
    disk_bytes: Arc<AtomicU64>,
    disk_bytes_max: u64,
    buffer_bytes_max: usize,
    folder: PathBuf,
}

impl std::fmt::Debug for ScratchStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScratchStore")
            .field("spaces", &self.spaces)
            .field("folder", &self.folder)
            .finish_non_exhaustive()
    }
}

/// Turns a failure of the file into a refusal that names the operation.
fn failed<E: Into<redb::Error>>(call: &'static str) -> impl Fn(E) -> Refusal {
    move |error| Refusal::Scratch { call, cause: error.into().to_string() }
}

impl ScratchStore {
    pub(crate) fn open(options: &ScratchOptions) -> Result<Self, Refusal> {
        let io = |error: std::io::Error| Refusal::Scratch { call: "creating", cause: error.to_string() };
        let (file, disk_bytes) = ScratchFile::create(&options.folder).map_err(io)?;
        let memory = usize::try_from(options.memory_bytes).unwrap_or(usize::MAX);
        let database = redb::Builder::new().set_cache_size(memory / 2).create_with_backend(file);
        let mut store = Self {
            spaces: Vec::new(),
            buffer: Buffer::default(),
            frozen: None,
            moved: None,
            expired: Vec::new(),
            swept: None,
            picture: None,
            database: database.map_err(failed("creating"))?,
            disk_bytes,
            disk_bytes_max: options.disk_bytes_max,
            buffer_bytes_max: memory / 4,
            folder: options.folder.clone(),
        };
        // Creates the table.
        store.write([].into_iter())?;
        Ok(store)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn disk_bytes(&self) -> u64 {
        self.disk_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&mut self, space: Space) -> usize {
        self.spaces.push(space);
        self.spaces.len() - 1
    }

    fn place(&self, table: usize, slot: usize, key: &[u8]) -> Vec<u8> {
        let group = self.spaces.get(table).map_or(0, |space| space.group(slot).0);
        place(table, group, key)
    }

    /// Takes over all entries of in-memory tables. Later calls move them to the file. Returns their former size in
    /// memory, including overhead.
    pub(crate) fn take_over(&mut self, tables: &mut [Table]) -> u64 {
        let mut entries = Buffer::default();
        let mut cost = 0;
        for (number, table) in tables.iter_mut().enumerate() {
            self.spaces.push(table.space());
            cost += table.visit_all(|group, key, value| entries.set(&place(number, group.0, key), Some(value)));
        }
        self.frozen = Some(Arc::new(entries));
        cost
    }

    /// Returns whether the buffer has used up its share of the memory.
    pub(crate) fn is_full(&self) -> bool {
        self.buffer.bytes() >= self.buffer_bytes_max
    }

    pub(crate) fn get<R>(
        &self,
        table: usize,
        slot: usize,
        key: &[u8],
        show: impl FnOnce(Option<&[u8]>) -> R,
    ) -> Result<R, Refusal> {
        let place = self.place(table, slot, key);
        if let Some(known) = self.buffered_value(&place) {
            return Ok(show(known));
        }
        let stored = self.stored(&place)?;
        Ok(show(stored.as_ref().map(AccessGuard::value)))
    }

    fn buffered_value(&self, place: &[u8]) -> Option<Option<&[u8]>> {
        self.buffer.get(place).or_else(|| self.frozen.as_ref().and_then(|frozen| frozen.get(place)))
    }

    fn stored(&self, place: &[u8]) -> Result<Option<AccessGuard<'static, &'static [u8]>>, Refusal> {
        self.picture()?.get(place).map_err(failed("reading"))
    }

    fn picture(&self) -> Result<&Arc<Picture>, Refusal> {
        let gone = || Refusal::Scratch { call: "reading", cause: "an earlier call failed".to_owned() };
        self.picture.as_ref().ok_or_else(gone)
    }

    pub(crate) fn scan(
        &self,
        table: usize,
        range: ScanRange<'_>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), Refusal> {
        let ScanRange { slots, prefix, after } = range;
        if slots.is_empty() {
            return Ok(());
        }
        if prefix.is_empty() {
            // The key groups of a table are next to each other.
            let from = match after {
                Some((slot, key)) => self.place(table, slot, key),
                None => self.place(table, *slots.start(), &[]),
            };
            let from = if after.is_some() { Bound::Excluded(&from[..]) } else { Bound::Included(&from[..]) };
            self.visit(from, &(table as u32).to_be_bytes(), visit)?;
            return Ok(());
        }
        for slot in slots {
            let begin = self.place(table, slot, prefix);
            let last = after.filter(|(first, after)| slot == *first && *after >= prefix);
            let last = last.map(|(slot, after)| self.place(table, slot, after));
            let from = last.as_ref().map_or(Bound::Included(&begin[..]), |last| Bound::Excluded(&last[..]));
            if !self.visit(from, &begin, visit)? {
                break;
            }
        }
        Ok(())
    }

    /// Visits the current entries whose places begin with `prefix`, starting at the given bound. Returns false if
    /// `visit` stopped the scan.
    fn visit(
        &self,
        from: Bound<&[u8]>,
        prefix: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<bool, Refusal> {
        let mut buffered = self.buffer.range(from, prefix).peekable();
        let mut frozen = self.frozen.iter().flat_map(|frozen| frozen.range(from, prefix)).peekable();
        let stored = self.picture()?.range::<&[u8]>((from, Bound::Unbounded)).map_err(failed("reading"))?;
        let mut stored = stored.map(|entry| entry.map_err(failed("reading"))).peekable();
        loop {
            if matches!(stored.peek(), Some(Err(_))) {
                return stored.next().map_or(Ok(true), |failed| failed.map(|_| true));
            }
            let next = stored.peek().and_then(|entry| entry.as_ref().ok());
            let next = next.filter(|(place, _)| place.value().starts_with(prefix));
            let places = [buffered.peek().map(|(place, _)| *place), frozen.peek().map(|(place, _)| *place)];
            let least = places.into_iter().flatten().chain(next.map(|(place, _)| place.value())).min();
            let Some(least) = least else { return Ok(true) };
            // A newer entry hides older ones.
            let [in_buffer, in_frozen] = places.map(|place| place == Some(least));
            let in_file = next.is_some_and(|(place, _)| place.value() == least);
            let value = if in_buffer {
                buffered.peek().and_then(|(_, value)| *value)
            } else if in_frozen {
                frozen.peek().and_then(|(_, value)| *value)
            } else {
                next.map(|(_, value)| value.value())
            };
            let more = value.is_none_or(|value| visit(split_place(least).1, value));
            if !more {
                return Ok(false);
            }
            if in_buffer {
                buffered.next();
            }
            if in_frozen {
                frozen.next();
            }
            if in_file {
                stored.next();
            }
        }
    }

    pub(crate) fn change(
        &mut self,
        table: usize,
        slot: usize,
        key: &[u8],
        change: Change<'_>,
        limits: &StateLimits,
    ) -> Result<(), Refusal> {
        let place = self.place(table, slot, key);
        match change {
            Change::Delete => self.buffer.set(&place, None),
            Change::Set(bytes) => {
                limits.check_entry(key, bytes.len())?;
                self.buffer.set(&place, Some(bytes));
            }
            Change::Append(bytes) => {
                let old = match self.buffered_value(&place) {
                    Some(known) => known.map_or(0, <[u8]>::len),
                    None => self.stored(&place)?.map_or(0, |value| value.value().len()),
                };
                limits.check_entry(key, old + bytes.len())?;
                if !self.buffer.append(&place, bytes) {
                    let mut value = Vec::with_capacity(old + bytes.len());
                    self.get(table, slot, key, |old| value.extend_from_slice(old.unwrap_or_default()))?;
                    value.extend_from_slice(bytes);
                    self.buffer.set(&place, Some(&value));
                }
            }
            Change::DeletePrefix => {
                let mut keys = Vec::new();
                self.visit(Bound::Included(&place), &place, &mut |key, _| {
                    keys.push(key.to_vec());
                    true
                })?;
                for key in keys {
                    let place = self.place(table, slot, &key);
                    self.buffer.set(&place, None);
                }
            }
        }
        Ok(())
    }

    /// Continues to collect the expired entries of a table in the file. Returns false if the sweep's budget ran out
    /// before the table's end. Skips buffered changes, since they reach the file soon.
    pub(crate) fn sweep(&mut self, table: usize, sweep: &mut Sweep) -> Result<bool, Refusal> {
        let prefix = (table as u32).to_be_bytes();
        let mut last = self.swept.take();
        let mut stopped = true;
        {
            let from = last.as_deref().map_or(Bound::Included(&prefix[..]), Bound::Excluded);
            let entries = self.picture()?.range::<&[u8]>((from, Bound::Unbounded)).map_err(failed("reading"))?;
            let mut entries = entries.map(|entry| entry.map_err(failed("reading")));
            while sweep.goes_on() {
                let next = entries.next().transpose()?.filter(|(place, _)| place.value().starts_with(&prefix));
                let Some((place, value)) = next else {
                    stopped = false;
                    break;
                };
                if sweep.drops(value.value()) {
                    self.expired.push(place.value().to_vec());
                }
                let last = last.get_or_insert_default();
                last.clear();
                last.extend_from_slice(place.value());
            }
        }
        if self.expired.len() >= EXPIRED_MAX {
            self.write([].into_iter())?;
        }
        self.swept = last.filter(|_| stopped);
        Ok(!stopped)
    }

    /// Freezes the buffer and starts another one. `None`: there were no changes.
    pub(crate) fn freeze(&mut self) -> Result<Option<Arc<Buffer>>, Refusal> {
        self.move_frozen(usize::MAX)?;
        if self.buffer.is_empty() {
            return Ok(None);
        }
        let frozen = Arc::new(std::mem::take(&mut self.buffer));
        self.frozen = Some(Arc::clone(&frozen));
        Ok(Some(frozen))
    }

    /// Returns a snapshot of all entries. The buffer must be empty.
    pub(crate) fn take_picture(&mut self) -> Result<Arc<Picture>, Refusal> {
        debug_assert!(self.buffer.is_empty(), "frozen before");
        self.move_frozen(usize::MAX)?;
        Ok(Arc::clone(self.picture()?))
    }

    /// Moves some frozen entries to the file. Moves more than `changed`, so that the frozen buffer drains in time.
    pub(crate) fn move_some(&mut self, changed: usize) -> Result<(), Refusal> {
        self.move_frozen(changed.saturating_mul(4).max(MOVED_MIN))
    }

    fn move_frozen(&mut self, count: usize) -> Result<(), Refusal> {
        let Some(frozen) = self.frozen.clone() else { return Ok(()) };
        let moved = self.moved.take();
        let from = moved.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut last = None;
        let mut left = 0;
        let entries = frozen.range(from, &[]).take(count).inspect(|(place, _)| {
            last = Some(*place);
            left += 1;
        });
        self.write(entries)?;
        if left < count {
            self.frozen = None;
        } else {
            self.moved = last.map(<[u8]>::to_vec);
        }
        let max = self.disk_bytes_max;
        if self.disk_bytes.load(Ordering::Relaxed) > max { Err(Refusal::DiskTooLarge { max }) } else { Ok(()) }
    }

    fn write<'a>(&mut self, entries: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>) -> Result<(), Refusal> {
        // The file cannot reuse the pages of an old snapshot until that snapshot is dropped.
        self.picture = None;
        let mut transaction = self.database.begin_write().map_err(failed("writing"))?;
        transaction.set_durability(Durability::None).map_err(failed("writing"))?;
        {
            let mut table = transaction.open_table(ENTRIES).map_err(failed("writing"))?;
            for place in self.expired.drain(..) {
                table.remove(&place[..]).map_err(failed("writing"))?;
            }
            for (place, value) in entries {
                match value {
                    Some(value) => table.insert(place, value).map_err(failed("writing"))?,
                    None => table.remove(place).map_err(failed("writing"))?,
                };
            }
        }
        transaction.commit().map_err(failed("writing"))?;
        let reading = self.database.begin_read().map_err(failed("reading"))?;
        self.picture = Some(Arc::new(reading.open_table(ENTRIES).map_err(failed("reading"))?));
        Ok(())
    }
}
