//! Running totals of a sliding window, by the two-stacks algorithm.
//!
//! The window is split into a front and a back. Each pane of the front stores the total from itself to the front's end,
//! so a pane leaves the window without a subtraction. Panes enter at the back, which has a single total. When the front
//! is empty, the whole window becomes the new front. On average a window costs three merges, however many panes it has.
//! The merge function only has to be associative.

use std::mem::needs_drop;

use super::time::TimeWindow;
use crate::data::Data;

/// Maximum encoded size of a total that owns heap memory, in bytes. Totals that grow with their input, such as sets,
/// would otherwise need memory that is quadratic in the number of panes.
const TOTAL_BYTES_MAX: usize = 256;

#[derive(Clone)]
pub(super) struct RunningTotals<C> {
    /// The start and the total of each pane of the front. The earliest pane is on top.
    front: Vec<(i64, C)>,
    back: Option<C>,
    /// The end of the last window.
    end: i64,
}

impl<C> Default for RunningTotals<C> {
    fn default() -> Self {
        Self { front: Vec::new(), back: None, end: i64::MIN }
    }
}

impl<C: Data> RunningTotals<C> {
    /// Advances to a later window and returns its total. Returns `None` if the window is empty or its totals are too
    /// large. `panes_from` returns the starts and contents of the window's panes from a given time on.
    #[inline(never)]
    pub fn advance<P: DoubleEndedIterator<Item = (i64, C)>>(
        &mut self,
        window: TimeWindow,
        panes_from: impl Fn(i64) -> P,
        merge: &impl Fn(C, C) -> C,
    ) -> Option<C> {
        while self.front.last().is_some_and(|(start, _)| *start < window.start) {
            self.front.pop();
        }
        if self.front.is_empty() {
            self.rebuild(panes_from(window.start), merge);
        } else {
            let entering = panes_from(self.end).map(|(_, contents)| contents);
            self.back = self.back.take().into_iter().chain(entering).reduce(merge);
        }
        self.end = window.end;
        let (_, front) = self.front.last()?;
        Some(self.back.iter().cloned().fold(front.clone(), merge))
    }

    /// Makes these panes the front. Leaves the front empty if a total is too large.
    fn rebuild(&mut self, panes: impl DoubleEndedIterator<Item = (i64, C)>, merge: &impl Fn(C, C) -> C) {
        self.back = None;
        for (start, contents) in panes.rev() {
            let total = match self.front.last() {
                Some((_, later)) => merge(contents, later.clone()),
                None => contents,
            };
            if needs_drop::<C>() && total.to_bytes().len() > TOTAL_BYTES_MAX {
                self.front.clear();
                return;
            }
            self.front.push((start, total));
        }
    }
}
