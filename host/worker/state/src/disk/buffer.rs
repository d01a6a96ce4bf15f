//! Changes that are not in a run yet, with the keys that they will have there. A marked entry is a delete.

use crate::packed::{PackedEntry, PackedMap};
use crate::segment::SegmentError;
use crate::segment::cursor::{AnyCursor, Cursor};

/// Returns the value of a change; `None`: it is a delete.
pub(super) fn value_of(change: PackedEntry<'_>) -> Option<&[u8]> {
    (!change.is_marked).then_some(change.value)
}

/// Returns the changes from a key on.
pub(super) fn cursor<'a>(changes: &'a PackedMap, from: &[u8]) -> AnyCursor<'a> {
    let mut rest = changes.from(from);
    Box::new(BufferCursor { current: rest.next(), rest })
}

struct BufferCursor<'a, I> {
    current: Option<PackedEntry<'a>>,
    rest: I,
}

impl<'a, I: Iterator<Item = PackedEntry<'a>>> Cursor for BufferCursor<'a, I> {
    fn key(&self) -> Option<&[u8]> {
        Some(self.current?.key)
    }

    fn value(&self) -> Option<&[u8]> {
        value_of(self.current?)
    }

    fn advance(&mut self) -> Result<(), SegmentError> {
        self.current = self.rest.next();
        Ok(())
    }
}
