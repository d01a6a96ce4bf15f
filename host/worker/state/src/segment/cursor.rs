//! Cursors over sorted entries, and the one that merges several.

use std::cmp::Ordering;

use super::error::SegmentError;
use crate::search::compare;

/// Walks over entries in the order of their keys. A new cursor is at its first entry.
pub(crate) trait Cursor {
    /// Returns `None` after the last entry.
    fn key(&self) -> Option<&[u8]>;

    /// Returns `None` for a delete.
    fn value(&self) -> Option<&[u8]>;

    fn advance(&mut self) -> Result<(), SegmentError>;

    /// Visits the current entry, and perhaps the next few whose keys are below a limit. Then advances beyond them.
    fn take_some(&mut self, _limit: Option<&[u8]>, visit: &mut Visitor<'_>) -> Result<(), SegmentError> {
        visit(self.key().unwrap_or_default(), self.value());
        self.advance()
    }
}

/// Gets the key and the value of an entry.
pub(crate) type Visitor<'a> = dyn FnMut(&[u8], Option<&[u8]>) + 'a;

pub(crate) type AnyCursor<'a> = Box<dyn Cursor + 'a>;

/// The entries of several cursors. Of those with the same key, it shows the newest.
pub(crate) struct Merger<'a> {
    /// The cursors that have an entry, with their ages. Their keys differ, and the least one is last.
    cursors: Vec<(usize, AnyCursor<'a>)>,
}

impl<'a> Merger<'a> {
    pub fn new(newest_first: Vec<AnyCursor<'a>>) -> Result<Self, SegmentError> {
        let mut merger = Self { cursors: Vec::with_capacity(newest_first.len()) };
        newest_first.into_iter().enumerate().try_for_each(|aged| merger.insert(aged))?;
        Ok(merger)
    }

    /// Visits at least one entry and at most a leaf's. Returns false at the end.
    #[inline]
    pub fn take_next(&mut self, visit: &mut Visitor<'_>) -> Result<bool, SegmentError> {
        let Some(mut least) = self.cursors.pop() else { return Ok(false) };
        least.1.take_some(self.key(), visit)?;
        self.insert(least).map(|()| true)
    }

    #[inline]
    fn insert(&mut self, mut aged: (usize, AnyCursor<'a>)) -> Result<(), SegmentError> {
        while let Some(key) = aged.1.key() {
            let order = |other: &AnyCursor<'_>| compare(key, other.key().unwrap_or_default());
            // Most entries follow one of the same cursor.
            let found = match self.cursors.split_last() {
                None => Err(0),
                Some(((_, least), others)) => match order(least) {
                    Ordering::Less => Err(others.len() + 1),
                    Ordering::Equal => Ok(others.len()),
                    Ordering::Greater => others.binary_search_by(|(_, other)| order(other)),
                },
            };
            match found {
                Ok(same) if aged.0 < self.cursors[same].0 => std::mem::swap(&mut aged, &mut self.cursors[same]),
                Ok(_) => {}
                Err(at) => {
                    self.cursors.insert(at, aged);
                    break;
                }
            }
            aged.1.advance()?;
        }
        Ok(())
    }
}

impl Cursor for Merger<'_> {
    #[inline]
    fn key(&self) -> Option<&[u8]> {
        self.cursors.last()?.1.key()
    }

    #[inline]
    fn value(&self) -> Option<&[u8]> {
        self.cursors.last()?.1.value()
    }

    #[inline]
    fn advance(&mut self) -> Result<(), SegmentError> {
        let Some(mut least) = self.cursors.pop() else { return Ok(()) };
        least.1.advance()?;
        self.insert(least)
    }
}

/// The entries of a cursor whose keys pass a test.
pub(crate) struct Filtered<'a, F>(AnyCursor<'a>, F);

impl<'a, F: Fn(&[u8]) -> bool> Filtered<'a, F> {
    pub fn new(cursor: AnyCursor<'a>, passes: F) -> Result<Self, SegmentError> {
        let mut filtered = Self(cursor, passes);
        filtered.skip().map(|()| filtered)
    }

    fn skip(&mut self) -> Result<(), SegmentError> {
        while self.0.key().is_some_and(|key| !self.1(key)) {
            self.0.advance()?;
        }
        Ok(())
    }
}

impl<F: Fn(&[u8]) -> bool> Cursor for Filtered<'_, F> {
    fn key(&self) -> Option<&[u8]> {
        self.0.key()
    }

    fn value(&self) -> Option<&[u8]> {
        self.0.value()
    }

    fn advance(&mut self) -> Result<(), SegmentError> {
        self.0.advance()?;
        self.skip()
    }
}
