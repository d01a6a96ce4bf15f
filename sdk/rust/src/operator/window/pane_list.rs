//! The panes of a key.

use std::cmp::Ordering;

use super::time::TimeWindow;
use crate::data::{Data, DecodeError, Fingerprint, Reader};

/// A pane with records.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct KeptPane<C> {
    pub start: i64,
    /// `None` only while it is being changed.
    pub kept: Option<C>,
}

impl<C> KeptPane<C> {
    #[inline(always)]
    fn is_in(&self, window: TimeWindow) -> bool {
        window.start <= self.start && self.start < window.end
    }
}

/// The panes of a key, and the progress of its windows.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Panes<C> {
    /// All panes except the latest, sorted by start time.
    earlier: Vec<KeptPane<C>>,
    /// The latest pane. Nearly all records belong to it, so it is stored inline.
    last: Option<KeptPane<C>>,
    /// The latest end of a window whose timer has fired.
    pub fired_end: i64,
}

impl<C> Default for Panes<C> {
    fn default() -> Self {
        Self { earlier: Vec::new(), last: None, fired_end: i64::MIN }
    }
}

impl<C: Data> Panes<C> {
    /// Returns the pane that begins at `start`, and whether it is new.
    #[inline]
    pub fn pane(&mut self, start: i64) -> (&mut Option<C>, bool) {
        let order = self.last.as_ref().map(|last| start.cmp(&last.start));
        match order {
            Some(Ordering::Less) => return self.earlier_pane(start),
            Some(Ordering::Greater) => self.earlier.extend(self.last.take()),
            Some(Ordering::Equal) | None => {}
        }
        let last = self.last.get_or_insert_with(|| KeptPane { start, kept: None });
        (&mut last.kept, order != Some(Ordering::Equal))
    }

    #[inline(never)]
    fn earlier_pane(&mut self, start: i64) -> (&mut Option<C>, bool) {
        let place = self.earlier.partition_point(|pane| pane.start < start);
        let is_new = self.earlier.get(place).is_none_or(|pane| pane.start != start);
        if is_new {
            self.earlier.insert(place, KeptPane { start, kept: None });
        }
        (&mut self.earlier[place].kept, is_new)
    }

    /// Returns the first pane.
    pub fn first(&self) -> Option<&KeptPane<C>> {
        self.earlier.first().or(self.last.as_ref())
    }

    /// Marks a window as fired and returns its pane, if that is the only pane and the window has not fired yet.
    #[inline(always)]
    pub fn fire_single(&mut self, window: TimeWindow) -> Option<&mut KeptPane<C>> {
        let is_due = self.earlier.is_empty() && self.fired_end < window.end;
        let pane = self.last.as_mut().filter(|pane| is_due && pane.is_in(window))?;
        self.fired_end = window.end;
        Some(pane)
    }

    /// Returns whether a window has records.
    #[inline(always)]
    pub fn has(&self, window: TimeWindow) -> bool {
        self.last.as_ref().is_some_and(|pane| pane.is_in(window)) || self.earlier.iter().any(|pane| pane.is_in(window))
    }

    /// Returns the merged contents of a window.
    #[inline(always)]
    pub fn merged(&self, window: TimeWindow, merge: impl Fn(C, C) -> C) -> Option<C> {
        let contents = |pane: &KeptPane<C>| if pane.is_in(window) { pane.kept.clone() } else { None };
        let last = self.last.as_ref().and_then(contents);
        if self.earlier.is_empty() { last } else { self.earlier.iter().filter_map(contents).chain(last).reduce(merge) }
    }

    /// Takes the merged contents of a window out of its panes, which are dropped next.
    #[inline(always)]
    pub fn take(&mut self, window: TimeWindow, merge: impl Fn(C, C) -> C) -> Option<C> {
        let contents = |pane: &mut KeptPane<C>| if pane.is_in(window) { pane.kept.take() } else { None };
        let last = self.last.as_mut().and_then(contents);
        if self.earlier.is_empty() {
            last
        } else {
            self.earlier.iter_mut().filter_map(contents).chain(last).reduce(merge)
        }
    }

    /// Drops the panes that begin before a time.
    #[inline(always)]
    pub fn drop_before(&mut self, start: i64) {
        self.last.take_if(|last| last.start < start);
        if !self.earlier.is_empty() {
            self.earlier.retain(|pane| pane.start >= start);
        }
    }
}

impl<C: Data> Data for Panes<C> {
    const MIN_BYTES: usize = 9;

    fn encode(&self, out: &mut Vec<u8>) {
        self.fired_end.encode(out);
        crate::data::encode_length(self.earlier.len() + usize::from(self.last.is_some()), out);
        for pane in self.earlier.iter().chain(&self.last) {
            pane.start.encode(out);
            pane.kept.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let fired_end = i64::decode(input)?;
        let panes = Vec::<(i64, Option<C>)>::decode(input)?;
        let mut earlier: Vec<_> = panes.into_iter().map(|(start, kept)| KeptPane { start, kept }).collect();
        let last = earlier.pop();
        Ok(Self { earlier, last, fired_end })
    }

    fn describe(fingerprint: &mut Fingerprint) {
        fingerprint.generic("panes", &[C::describe]);
    }
}
