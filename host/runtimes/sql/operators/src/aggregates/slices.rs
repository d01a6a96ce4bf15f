//! The open windows of a key: the end for which its timer is set, followed by slices in the order of their ends. A slice is a
//! start, an end and the aggregator's state. It is a whole window, or a pane that overlapping windows share.

use std::ops::Range;

use sql_scalar::Value;

use crate::codec::int;

pub(super) struct Slices<'a> {
    pub values: &'a mut Vec<Value>,
    pub stride: usize,
}

impl Slices<'_> {
    pub fn len(&self) -> usize {
        (self.values.len() - 1) / self.stride
    }

    pub fn bounds(&self, slice: usize) -> Option<Range<i64>> {
        let [start, end] = self.values.get(1 + slice * self.stride..)?.first_chunk()?;
        Some(int(start)..int(end))
    }

    pub fn last_end(&self) -> Option<i64> {
        Some(self.bounds(self.len().checked_sub(1)?)?.end)
    }

    pub fn state(&mut self, slice: usize) -> &mut [Value] {
        &mut self.values[1 + slice * self.stride..][2..self.stride]
    }

    /// Returns the first slice that ends at or after a time.
    pub fn search(&self, time: i64) -> usize {
        let mut range = 0..self.len();
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            if int(&self.values[2 + middle * self.stride]) < time {
                range.start = middle + 1
            } else {
                range.end = middle
            }
        }
        range.start
    }

    pub fn set_bounds(&mut self, slice: usize, bounds: &Range<i64>) {
        self.values[1 + slice * self.stride] = Value::Int(bounds.start);
        self.values[2 + slice * self.stride] = Value::Int(bounds.end);
    }

    pub fn insert(&mut self, slice: usize) {
        self.values.resize_with(self.values.len() + self.stride, Value::default);
        self.values[1 + slice * self.stride..].rotate_right(self.stride);
    }

    /// Returns the slice with these bounds, which is likely to be the one given.
    #[inline]
    pub fn find_or_insert(&mut self, bounds: &Range<i64>, likely: usize) -> usize {
        if self.bounds(likely).as_ref() == Some(bounds) {
            return likely;
        }
        let slice = self.search(bounds.end);
        if self.bounds(slice).as_ref() != Some(bounds) {
            self.insert(slice);
            self.set_bounds(slice, bounds);
        }
        slice
    }

    pub fn remove(&mut self, slices: Range<usize>) -> Vec<Value> {
        self.values.drain(1 + slices.start * self.stride..1 + slices.end * self.stride).collect()
    }
}
