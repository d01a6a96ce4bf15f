//! The resources that all states of an operator share: the host, the encoded keys and a batch buffer.
//!
//! A *state key* identifies an entry in the host. It consists of the record's key, which determines the key group, and
//! a sub-key. Only this module builds state keys, when it writes a batch for the host.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::rc::Rc;

use super::hash::Packed;
use crate::batch::{BatchReader, BatchWriter, append};
use crate::error::{Error, Result};
use crate::host::Host;

/// Target size of a `put` batch, in bytes.
const PUT_BYTES: usize = 64 * 1024;

/// Markers that delete or set a value in `put`, and tell whether a value exists in the reply to `get`.
pub(crate) const ABSENT: u8 = 0;
pub(crate) const PRESENT: u8 = 1;
/// Change markers of `put`: append the bytes that follow; delete all entries with this prefix.
pub(crate) const APPEND: u8 = 2;
pub(crate) const DELETE_ALL: u8 = 3;

/// The host, and the bytes of the keys by slot.
pub(crate) struct Backing {
    pub host: Rc<dyn Host>,
    packed: RefCell<Vec<Packed>>,
    /// The bytes of the keys that are too long to pack. It ends after the last slot that has had one.
    long: RefCell<Vec<Box<[u8]>>>,
    batch: RefCell<BatchWriter>,
    /// The wall clock, cached for the current call.
    now_ms: Cell<Option<i64>>,
}

impl Backing {
    pub fn new(host: Rc<dyn Host>) -> Rc<Self> {
        let batch = RefCell::new(BatchWriter::new(false, true));
        Rc::new(Self { host, packed: RefCell::default(), long: RefCell::default(), batch, now_ms: Cell::new(None) })
    }

    /// Returns the wall clock, in milliseconds since 1970. It is read once per call and stays the same during it.
    pub fn now_ms(&self) -> i64 {
        let now = self.now_ms.get().unwrap_or_else(|| self.host.now_ms());
        self.now_ms.set(Some(now));
        now
    }

    /// Clears the cached wall-clock time. Runs at the start and end of a call.
    pub fn forget_time(&self) {
        self.now_ms.set(None);
    }

    /// Calls a function with the key bytes of an occupied slot. The bytes are empty for unkeyed state.
    #[inline(always)]
    pub fn with_key<R>(&self, slot: u32, look: impl FnOnce(&[u8]) -> R) -> R {
        match self.packed().get(slot as usize) {
            Some(packed) if packed.is_long() => look(&self.long.borrow()[slot as usize]),
            Some(packed) => packed.with_bytes(look),
            None => look(&[]),
        }
    }

    /// Returns the packed keys, by slot.
    #[inline(always)]
    pub fn packed(&self) -> Ref<'_, [Packed]> {
        Ref::map(self.packed.borrow(), Vec::as_slice)
    }

    /// Sets the key of a free slot.
    #[inline(always)]
    pub fn set_key(&self, slot: u32, packed: Packed, bytes: &[u8]) {
        let mut all = self.packed.borrow_mut();
        if all.len() <= slot as usize {
            all.resize(slot as usize + 1, Packed::new(&[]));
        }
        all[slot as usize] = packed;
        if packed.is_long() {
            self.set_long_key(slot, bytes);
        }
    }

    /// Sets the bytes of a long key. Empty bytes free the old ones.
    #[cold]
    #[inline(never)]
    pub fn set_long_key(&self, slot: u32, bytes: &[u8]) {
        let mut long = self.long.borrow_mut();
        if long.len() <= slot as usize {
            long.resize_with(slot as usize + 1, Box::default);
        }
        long[slot as usize] = bytes.into();
    }

    /// Appends the state key of an entry.
    #[inline(always)]
    pub fn write_state_key(&self, slot: u32, sub_key: &[u8], out: &mut Vec<u8>) {
        self.with_key(slot, |key| {
            out.extend_from_slice(&(key.len() as u32).to_le_bytes());
            append(out, key);
        });
        out.extend_from_slice(sub_key);
    }

    /// Returns a buffer for a batch with keys. Only one may be in use at a time, and none while a `Put` is open.
    pub fn batch(&self, is_timestamped: bool) -> RefMut<'_, BatchWriter> {
        let mut batch = self.batch.borrow_mut();
        batch.reset(is_timestamped, true);
        batch
    }

    /// Reads `count` entries. One host call is enough unless the values are large. `place` returns each entry's slot
    /// and sub-key, and `take` receives its value.
    pub fn get<'a>(
        &self,
        state: u32,
        count: usize,
        place: impl Fn(usize) -> (u32, SubKey<'a>),
        mut take: impl FnMut(usize, Option<&[u8]>) -> Result<()>,
    ) -> Result<()> {
        let mut next = 0;
        while next < count {
            let mut batch = self.batch(false);
            for index in next..count {
                let (slot, sub_key) = place(index);
                batch.begin_row(0);
                batch.key(|out| sub_key.with(|sub_key| self.write_state_key(slot, sub_key, out)));
                batch.end_row();
            }
            let answer = self.host.get(state, batch.finish());
            drop(batch);
            let rows = BatchReader::new(&answer)?;
            if rows.is_empty() || rows.len() > count - next {
                return Err(Error::msg(format_args!(
                    "the host returned {} values for {} keys",
                    rows.len(),
                    count - next
                )));
            }
            for row in rows.rows() {
                match row.payload.split_first() {
                    Some((&ABSENT, [])) => take(next, None)?,
                    Some((&PRESENT, value)) => take(next, Some(value))?,
                    _ => return Err(Error::msg("the host returned neither a value nor the marker for an absent one")),
                }
                next += 1;
            }
        }
        Ok(())
    }

    /// Reads the entries whose state keys begin with `prefix`, in pages of about `bytes_max` bytes. Passes each page to
    /// `take`, and stops when `take` returns `false`. Returns whether all entries were read.
    pub fn scan(
        &self,
        state: u32,
        prefix: &[u8],
        bytes_max: u32,
        mut take: impl FnMut(&BatchReader<'_>, usize) -> Result<bool>,
    ) -> Result<bool> {
        let mut after: Option<Vec<u8>> = None;
        loop {
            let answer = self.host.scan(state, prefix, after.as_deref(), bytes_max);
            let rows = BatchReader::new(&answer)?;
            if rows.is_empty() {
                return Ok(true);
            }
            if !take(&rows, answer.len())? {
                return Ok(false);
            }
            after = rows.rows().last().map(|row| row.key.to_vec());
        }
    }

    /// Starts to write changes to the host.
    pub fn put(&self, state: u32) -> Put<'_> {
        Put { backing: self, state, batch: self.batch(false) }
    }
}

/// A sub-key, as a slice or packed into words.
pub(crate) enum SubKey<'a> {
    Bytes(&'a [u8]),
    Packed(Packed),
}

impl SubKey<'_> {
    pub fn with<R>(&self, look: impl FnOnce(&[u8]) -> R) -> R {
        match self {
            Self::Bytes(bytes) => look(bytes),
            Self::Packed(packed) => packed.with_bytes(look),
        }
    }
}

/// Splits a state key into the key and the sub-key.
pub(crate) fn split_state_key(state_key: &[u8]) -> Result<(&[u8], &[u8])> {
    let parts = state_key.split_first_chunk().and_then(|(length, rest)| {
        let length = u32::from_le_bytes(*length) as usize;
        rest.split_at_checked(length)
    });
    parts.ok_or_else(|| Error::msg("the host gave a state key that is shorter than its key"))
}

/// Changes that are written to the host, a batch at a time. [`finish`](Self::finish) writes the last batch.
pub(crate) struct Put<'a> {
    backing: &'a Backing,
    state: u32,
    batch: RefMut<'a, BatchWriter>,
}

impl Put<'_> {
    /// Adds a change. Returns how many bytes `value` wrote.
    pub fn change(&mut self, slot: u32, sub_key: &[u8], marker: u8, value: impl FnOnce(&mut Vec<u8>)) -> usize {
        self.batch.begin_row(0);
        self.batch.key(|out| self.backing.write_state_key(slot, sub_key, out));
        self.batch.payload().push(marker);
        let start = self.batch.payload().len();
        value(self.batch.payload());
        let bytes = self.batch.payload().len() - start;
        self.batch.end_row();
        if self.batch.size_bytes() >= PUT_BYTES {
            self.send();
        }
        bytes
    }

    fn send(&mut self) {
        self.backing.host.put(self.state, self.batch.finish());
        self.batch.clear();
    }

    /// Writes the remaining changes.
    pub fn finish(mut self) {
        if !self.batch.is_empty() {
            self.send();
        }
    }
}
