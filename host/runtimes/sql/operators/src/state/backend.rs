//! One state of the host. Writes are sent in batches, and before any read.

use std::cell::Cell;
use std::rc::Rc;

use millrace::Result;
use millrace::batch::{BatchReader, BatchWriter};
use millrace::host::Host;
use millrace::raw::RawContext;
use millrace::runtime::{StateDescriptor, StateKind};

use super::keys::{are_equal, hash};
use crate::codec::{damaged, take};

const PENDING_BYTES_MAX: usize = 64 * 1024;
/// How much a cache may grow before its operator returns, in bytes. One batch can read far more than an instance holds.
pub(super) const GROWTH_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The size of a scan's answer.
pub(super) const PAGE_BYTES: usize = 16 * 1024;

const DELETE: u8 = 0;
pub(super) const SET: u8 = 1;
const DELETE_ALL: u8 = 3;

/// A key, and the beginning of its sub-keys.
#[derive(Clone, Copy, Default)]
pub(crate) struct Scope<'a> {
    pub key: &'a [u8],
    pub prefix: &'a [u8],
}

impl<'a> Scope<'a> {
    #[inline]
    pub fn of(key: &'a [u8]) -> Self {
        Self { key, prefix: &[] }
    }

    /// Appends a state key.
    #[inline]
    pub fn write(self, rest: &[u8], out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.key.len() as u32).to_le_bytes());
        for part in [self.key, self.prefix, rest] {
            if !part.is_empty() {
                millrace::raw::append(out, part);
            }
        }
    }

    /// Returns whether [`Self::write`] gives this state key.
    #[inline(always)]
    pub fn is_in(self, rest: &[u8], mut state_key: &[u8]) -> bool {
        take(&mut state_key) == Some((self.key.len() as u32).to_le_bytes())
            && state_key.len() == self.key.len() + self.prefix.len() + rest.len()
            && are_equal(&state_key[..self.key.len()], self.key)
            && (self.prefix.is_empty() || are_equal(&state_key[self.key.len()..][..self.prefix.len()], self.prefix))
            && (rest.is_empty() || are_equal(&state_key[state_key.len() - rest.len()..], rest))
    }

    #[inline(always)]
    pub fn hash(self, rest: &[u8]) -> u32 {
        hash(hash(hash(0, self.key), self.prefix), rest) as u32
    }

    pub fn state_key(self, rest: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(4 + self.key.len() + self.prefix.len() + rest.len());
        self.write(rest, &mut out);
        out
    }
}

pub trait Cache {
    fn flush(&mut self);
    /// Returns the size of its flat buffers.
    fn bytes(&self) -> usize;
    /// Frees some of those, by writing what was not used lately to the host. Enough calls free all.
    fn evict_part(&mut self);
    /// Returns whether it has had none of the keys that were looked up since [`Self::tidy`].
    fn has_only_missed(&self) -> bool {
        false
    }
    /// Returns the number of its objects, whose memory only the allocator knows.
    fn objects(&self) -> usize {
        0
    }
    /// Returns how many of the first keys it can load at once, which is at least one.
    fn affordable(&self, keys: &[&[u8]]) -> usize {
        keys.len()
    }
    /// Frees those objects.
    fn release(&mut self) {}
    /// Called when no slot is in use.
    fn tidy(&mut self) {}
}

/// What an operator shares with its states.
#[derive(Default)]
pub(crate) struct Progress {
    pub wall_clock_ms: Cell<i64>,
    /// When the operator last had a time to live, or the least number if it never had one. What had expired by then stays forgotten.
    pub ttl_end_ms: Cell<i64>,
    pub sequence: Cell<i64>,
    /// The size of the longest value of a table that was stored or read.
    pub value_bytes_max: Cell<usize>,
    /// Whether the operator has a state that release 0.3 would not keep up, and so must not be restored by it.
    pub has_derived_state: Cell<bool>,
}

impl Progress {
    /// Returns a number that is larger than all that any subtask has used for this subtask's keys.
    pub fn next_sequence(&self) -> i64 {
        self.sequence.set(self.sequence.get() + 1);
        self.sequence.get()
    }
}

/// Declares an operator's states.
pub struct States<'a, 'b> {
    pub(crate) context: &'a mut RawContext<'b>,
    pub(crate) fingerprint: &'a str,
    pub(crate) ttl_ms: Option<i64>,
    pub(crate) progress: Rc<Progress>,
}

impl States<'_, '_> {
    pub(crate) fn declare(&mut self, name: &str, kind: StateKind, may_expire: bool) -> Backend {
        self.declare_variant(name, "", kind, may_expire)
    }

    /// Declares a state whose layout depends on more than the operator's uid. Another variant cannot restore it.
    pub(crate) fn declare_variant(&mut self, name: &str, variant: &str, kind: StateKind, may_expire: bool) -> Backend {
        let ttl_ms = self.ttl_ms.filter(|_| may_expire);
        let id = self.context.states.len() as u32;
        self.context.states.push(StateDescriptor {
            node: self.context.node,
            name: name.to_owned(),
            fingerprint: [self.fingerprint, variant].concat(),
            kind,
            expires: ttl_ms.is_some(),
        });
        let host = Rc::clone(&self.context.host);
        Backend { host, id, ttl_ms, progress: Rc::clone(&self.progress), pending: BatchWriter::new(false, true) }
    }
}

pub(crate) struct Backend {
    host: Rc<dyn Host>,
    id: u32,
    ttl_ms: Option<i64>,
    pub(super) progress: Rc<Progress>,
    pending: BatchWriter,
}

/// A value of the host, which may have expired.
pub(crate) struct Stored<'a> {
    pub expiry: i64,
    pub ttl_end_ms: i64,
    pub value: &'a [u8],
}

impl Backend {
    /// Returns when a value that is written now expires.
    #[inline]
    pub fn expiry(&self) -> i64 {
        self.ttl_ms.map_or(i64::MAX, |ttl_ms| self.progress.wall_clock_ms.get().saturating_add(ttl_ms))
    }

    #[inline]
    pub fn expires(&self) -> bool {
        self.ttl_ms.is_some()
    }

    #[inline]
    pub fn is_live(&self, expiry: i64) -> bool {
        expiry > self.progress.wall_clock_ms.get()
    }

    #[inline(always)]
    fn begin_change(&mut self, state_key: &[u8], operation: u8) -> &mut Vec<u8> {
        self.pending.key(
            #[inline(always)]
            |out| millrace::raw::append(out, state_key),
        );
        let payload = self.pending.payload();
        payload.push(operation);
        payload
    }

    #[inline(always)]
    fn end_change(&mut self) {
        self.pending.end_row();
        if self.pending.size_bytes() >= PENDING_BYTES_MAX {
            self.send();
        }
    }

    #[inline(always)]
    pub fn set(&mut self, state_key: &[u8], expiry: i64, write: impl FnOnce(&mut Vec<u8>)) {
        let expires = self.ttl_ms.is_some();
        let out = self.begin_change(state_key, SET);
        if expires {
            out.extend_from_slice(&expiry.to_le_bytes());
        }
        write(out);
        self.end_change();
    }

    pub fn delete(&mut self, state_key: &[u8]) {
        self.begin_change(state_key, DELETE);
        self.end_change();
    }

    pub fn delete_all(&mut self, prefix: &[u8]) {
        self.begin_change(prefix, DELETE_ALL);
        self.end_change();
    }

    pub fn send(&mut self) {
        if !self.pending.is_empty() {
            self.host.put(self.id, self.pending.finish());
            self.pending.clear();
        }
    }

    fn stored<'a>(&self, mut value: &'a [u8]) -> Result<Stored<'a>> {
        let expiry = if self.ttl_ms.is_some() { take(&mut value).map(i64::from_le_bytes) } else { Some(i64::MAX) };
        Ok(Stored { expiry: expiry.ok_or_else(damaged)?, ttl_end_ms: self.progress.ttl_end_ms.get(), value })
    }

    /// Asks for values. The answer has a row for each of the first keys, and at least one.
    pub fn get<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) -> Vec<u8> {
        self.send();
        for key in keys {
            self.pending.row(0, key, &[]);
            if self.pending.size_bytes() >= PENDING_BYTES_MAX {
                break;
            }
        }
        let answer = self.host.get(self.id, self.pending.finish());
        self.pending.clear();
        answer
    }

    /// Returns the value in a row of such an answer, unless there is none, or it has expired.
    #[inline]
    pub fn live<'a>(&self, row: &'a [u8]) -> Result<Option<Stored<'a>>> {
        let [1, value @ ..] = row else { return Ok(None) };
        Ok(Some(self.stored(value)?).filter(|stored| self.is_live(stored.expiry)))
    }

    /// Reads a page of entries, which is empty at the end. `after` and the visited keys are what follows the prefix.
    pub fn scan(
        &mut self,
        prefix: &[u8],
        after: Option<&[u8]>,
        visit: &mut dyn FnMut(&[u8], Stored<'_>),
    ) -> Result<()> {
        self.send();
        let after = after.map(|after| [prefix, after].concat());
        let answer = self.host.scan(self.id, prefix, after.as_deref(), PAGE_BYTES as u32);
        for row in BatchReader::new(&answer)?.rows() {
            visit(&row.key[prefix.len()..], self.stored(row.payload)?);
        }
        Ok(())
    }
}
