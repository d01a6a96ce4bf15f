//! Records that are passed between two fused operators, a few at a time.
//!
//! Virtual calls connect the operators of a segment. A call per record would cost more than many user functions. So
//! operators pass records on in chunks, and each runs its own loop over a chunk. Invariants: chunks are empty between
//! host calls; either all records of a chunk have timestamps, or none does.

use std::mem::needs_drop;

use crate::batch::{NO_TIMESTAMP, Rows};

/// Approximate size of a chunk's records: a fraction of the L1 cache.
const CHUNK_BYTES: usize = 8192;
/// Assumed minimum size of a record that may own heap memory, such as a `String`, in bytes.
const OWNER_BYTES: usize = 64;
/// Minimum number of records needed to amortize the virtual call.
const RECORDS_MIN: usize = 32;
/// Maximum number of records. Larger chunks save no more time.
const RECORDS_MAX: usize = 256;

/// Several records in order, with their timestamps.
pub(crate) struct Chunk<T> {
    values: Vec<T>,
    /// One for each value; empty if the records have none.
    times: Vec<i64>,
}

impl<T> Chunk<T> {
    /// Maximum number of records in a chunk.
    const CAPACITY: usize = {
        let bytes = if needs_drop::<T>() && size_of::<T>() < OWNER_BYTES { OWNER_BYTES } else { size_of::<T>() };
        let fit = CHUNK_BYTES / if bytes == 0 { 1 } else { bytes };
        if fit < RECORDS_MIN {
            RECORDS_MIN
        } else if fit > RECORDS_MAX {
            RECORDS_MAX
        } else {
            fit
        }
    };

    pub const fn new() -> Self {
        Self { values: Vec::new(), times: Vec::new() }
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    #[inline]
    fn is_timed(&self) -> bool {
        !self.times.is_empty()
    }

    /// Adds a record. It must have a timestamp if the other records do.
    #[inline(always)]
    pub fn push(&mut self, value: T, at: i64) {
        if at != NO_TIMESTAMP {
            self.times.push(at);
        }
        self.values.push(value);
    }

    /// Empties the chunk, and reserves the memory that [`Self::append`] needs.
    pub fn prepare(&mut self) {
        self.clear();
        self.values.reserve_exact(Self::CAPACITY);
        self.times.reserve_exact(Self::CAPACITY);
    }

    /// Adds a record to a prepared chunk. Returns whether the chunk has to be passed on now: it is full, or the record
    /// does not fit the others ([`Self::take_misfit`]).
    ///
    /// The check comes after the push, so that no function is called while the record is in registers.
    #[inline(always)]
    pub fn append(&mut self, value: T, at: i64) -> bool {
        let records = self.values.len();
        let times = self.times.len();
        push_reserved(&mut self.values, value);
        if at == NO_TIMESTAMP {
            return records + 1 == Self::CAPACITY || times != 0;
        }
        push_reserved(&mut self.times, at);
        records + 1 == Self::CAPACITY || times != records
    }

    /// Removes the last record if it is the only one with a timestamp, or the only one without. `at` is its timestamp.
    pub fn take_misfit(&mut self, at: i64) -> Option<T> {
        if !self.is_timed() || self.times.len() == self.values.len() {
            return None;
        }
        if at != NO_TIMESTAMP {
            self.times.clear();
        }
        self.values.pop()
    }

    /// Returns the records.
    pub fn values(&self) -> &[T] {
        &self.values
    }

    /// Returns the timestamps, which are empty if the records have none.
    pub fn times(&self) -> &[i64] {
        &self.times
    }

    /// Returns the earliest and the latest timestamp; `None` if the records have none.
    #[inline]
    pub fn span(&self) -> Option<(i64, i64)> {
        span(&self.times)
    }

    pub fn clear(&mut self) {
        self.values.clear();
        self.times.clear();
    }

    /// Moves all records from another chunk, applies `map` and keeps their timestamps. This chunk must be empty.
    #[inline]
    pub fn map_from<S>(&mut self, other: &mut Chunk<S>, map: impl FnMut(S) -> T) {
        std::mem::swap(&mut self.times, &mut other.times);
        self.values.extend(other.values.drain(..).map(map));
        other.times.clear();
    }

    /// Takes the records of another chunk for which `map` returns a value, with their timestamps. This chunk has to be
    /// empty.
    #[inline]
    pub fn filter_map_from<S>(&mut self, other: &Chunk<S>, mut map: impl FnMut(&S) -> Option<T>) {
        self.values.reserve(other.values.len());
        self.times.reserve(other.times.len());
        let values = self.values.spare_capacity_mut();
        let mut kept = 0;
        if other.is_timed() {
            let times = self.times.spare_capacity_mut();
            for (value, at) in other.values.iter().zip(&other.times) {
                if let Some(value) = map(value) {
                    values[kept].write(value);
                    times[kept].write(*at);
                    kept += 1;
                }
            }
        } else {
            for value in other.values.iter().filter_map(map) {
                values[kept].write(value);
                kept += 1;
            }
        }
        #[expect(unsafe_code, reason = "pushing would keep two lengths and two capacities in registers")]
        // SAFETY: the first `kept` spare elements were written, those of `times` only if the records have timestamps.
        unsafe {
            self.values.set_len(self.values.len() + kept);
            self.times.set_len(self.times.len() + if other.is_timed() { kept } else { 0 });
        }
    }

    /// Fills this empty, prepared chunk with the next rows of a batch. After an error, it holds the rows before the one
    /// that failed.
    #[inline(never)]
    pub fn decode_from<E>(&mut self, rows: &mut Rows<'_>, decode: impl Fn(&[u8]) -> Result<T, E>) -> Result<(), E> {
        let (times, payloads) = rows.take_payloads(Self::CAPACITY);
        if let Some(times) = times {
            self.times.extend(times);
        }
        // In a local vector, the length stays in a register.
        let mut values = std::mem::take(&mut self.values);
        let mut result = Ok(());
        for payload in payloads {
            match decode(payload) {
                Ok(value) => push_reserved(&mut values, value),
                Err(error) => {
                    result = Err(error);
                    break;
                }
            }
        }
        self.times.truncate(values.len());
        self.values = values;
        result
    }

    /// Sets the timestamps, computed from the records and their current timestamps.
    #[inline]
    pub fn set_times(&mut self, mut time_of: impl FnMut(&T, Option<i64>) -> i64) {
        if self.is_timed() {
            for (value, at) in self.values.iter().zip(&mut self.times) {
                *at = time_of(value, (*at != NO_TIMESTAMP).then_some(*at));
            }
        } else {
            self.times.extend(self.values.iter().map(|value| time_of(value, None)));
        }
    }

    /// Sets the timestamps, one for each record.
    pub fn replace_times(&mut self, times: Vec<i64>) {
        self.times = times;
    }

    /// Keeps the records for which `keeps` returns `true`.
    #[inline]
    pub fn retain(&mut self, mut keeps: impl FnMut(&T) -> bool) {
        if self.is_timed() {
            let times = &mut self.times;
            let mut read = 0;
            let mut written = 0;
            self.values.retain(|value| {
                let is_kept = keeps(value);
                if is_kept {
                    times[written] = times[read];
                    written += 1;
                }
                read += 1;
                is_kept
            });
            times.truncate(written);
        } else {
            self.values.retain(keeps);
        }
    }

    /// Takes the records out, and returns them with their timestamps, which are empty if the records have none. Call
    /// `clear` afterwards.
    pub fn take(&mut self) -> (impl ExactSizeIterator<Item = T>, &[i64]) {
        (self.values.drain(..), &self.times)
    }

    /// Takes the records out, with their timestamps or `NO_TIMESTAMP`.
    #[inline]
    pub fn drain(&mut self) -> impl Iterator<Item = (T, i64)> {
        let mut times = self.times.drain(..);
        self.values.drain(..).map(move |value| (value, times.next().unwrap_or(NO_TIMESTAMP)))
    }
}

/// Returns the earliest and the latest timestamp.
#[inline(never)]
fn span(times: &[i64]) -> Option<(i64, i64)> {
    let first = *times.first()?;
    let last = *times.last()?;
    // Usually these two are the answer. Checking that needs only subtractions, whereas Wasm has no vector instruction
    // for the maximum of 64-bit numbers. A timestamp outside of the span sets the sign bit.
    let signs = times.iter().fold(0, |signs, at| signs | at.wrapping_sub(first) | last.wrapping_sub(*at));
    if signs >= 0 && first <= last && last.checked_sub(first).is_some() {
        return Some((first, last));
    }
    Some(times.iter().fold((first, first), |(earliest, latest), at| (earliest.min(*at), latest.max(*at))))
}

/// Pushes into reserved capacity, so that the compiler omits the code that grows the vector.
#[inline(always)]
fn push_reserved<T>(values: &mut Vec<T>, value: T) {
    assert!(values.len() != values.capacity(), "room was reserved");
    values.push(value);
}

impl<T: Clone> Clone for Chunk<T> {
    fn clone(&self) -> Self {
        Self { values: self.values.clone(), times: self.times.clone() }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn chunk(records: &[(u32, i64)]) -> Chunk<u32> {
        let mut chunk = Chunk::new();
        for (value, at) in records {
            chunk.push(*value, *at);
        }
        chunk
    }

    #[test]
    fn timestamps_stay_with_their_records() {
        let mut timed = chunk(&[(1, 10), (2, 20), (3, 30), (4, 40)]);
        timed.retain(|value| value % 2 == 0);
        let mut mapped = Chunk::new();
        mapped.map_from(&mut timed, |value| value + 100);
        assert!(timed.is_empty() && timed.times().is_empty());
        let mut found = Chunk::new();
        found.filter_map_from(&mapped, |value| (*value == 104).then_some(value + 1));
        assert_eq!(found.drain().collect::<Vec<_>>(), [(105, 40)]);
        assert_eq!(mapped.drain().collect::<Vec<_>>(), [(102, 20), (104, 40)]);
        assert!(mapped.is_empty() && mapped.times().is_empty());
    }

    #[test]
    fn filtered_records_without_timestamps_get_none() {
        let mut odd = Chunk::new();
        let numbers = chunk(&[1, 2, 3].map(|value| (value, NO_TIMESTAMP)));
        odd.filter_map_from(&numbers, |value| (value % 2 == 1).then(|| value.to_string()));
        assert_eq!(odd.values(), ["1", "3"]);
        assert!(odd.times().is_empty());
    }

    #[test]
    fn records_with_and_without_timestamps_do_not_mix() {
        for (usual, other) in [(NO_TIMESTAMP, 5), (5, NO_TIMESTAMP)] {
            for records in 1..4 {
                let mut mixed = Chunk::new();
                mixed.prepare();
                assert!((0..records).all(|_| !mixed.append(1, usual)));
                assert!(mixed.append(2, other));
                assert_eq!(mixed.take_misfit(other), Some(2));
                assert_eq!(mixed.drain().collect::<Vec<_>>(), vec![(1, usual); records]);
            }
        }
    }

    #[test]
    fn new_timestamps_are_computed_from_the_old_ones() {
        for (old, new) in [(5, 26), (NO_TIMESTAMP, 21)] {
            let mut one = chunk(&[(3, old)]);
            one.set_times(|value, at| i64::from(*value) * 7 + at.unwrap_or(0));
            assert_eq!(one.drain().collect::<Vec<_>>(), [(3, new)]);
        }
    }

    #[test]
    fn the_earliest_and_latest_timestamps_are_found_in_every_place() {
        for place in 0..19 {
            let mut records = [(0, 5); 19];
            records[place].1 = 9;
            records[(place + 1) % 19].1 = -3;
            assert_eq!(chunk(&records).span(), Some((-3, 9)));
        }
        let extremes = [i64::MIN, i64::MIN + 1, -1, 0, 1, i64::MAX];
        for times in extremes.map(|a| extremes.map(|b| extremes.map(|c| [a, b, c]))).as_flattened().as_flattened() {
            assert_eq!(span(times), times.iter().copied().min().zip(times.iter().copied().max()));
        }
        assert_eq!(span(&[]), None);
    }

    #[test]
    fn a_chunk_is_bounded() {
        let mut full = Chunk::new();
        full.prepare();
        assert_eq!((1..).find(|_| full.append(7u8, 5)), Some(RECORDS_MAX));
        assert_eq!(full.take_misfit(5), None);
        assert_eq!((Chunk::<()>::CAPACITY, Chunk::<[u64; 8]>::CAPACITY), (RECORDS_MAX, 128));
        assert_eq!(Chunk::<[u8; CHUNK_BYTES]>::CAPACITY, RECORDS_MIN);
    }
}
