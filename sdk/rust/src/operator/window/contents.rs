//! The contents of windows.

use std::marker::PhantomData;

use crate::data::Data;
use crate::operator::aggregate::AggregateFunction;

/// The way in which a window keeps its records.
pub(crate) trait Contents<T>: 'static {
    /// The type of the contents; `None` if the window has no records.
    type Kept: Data;

    /// Adds a record.
    fn add(&self, kept: &mut Option<Self::Kept>, value: T);

    /// Merges the contents of two windows, or panes.
    fn merge(&self, one: Self::Kept, other: Self::Kept) -> Self::Kept;
}

/// The records, reduced to one.
pub(crate) struct Reduced<F>(pub F);

impl<T: Data, F: Fn(T, T) -> T + 'static> Contents<T> for Reduced<F> {
    type Kept = T;

    #[inline]
    fn add(&self, kept: &mut Option<T>, value: T) {
        *kept = Some(match kept.take() {
            Some(so_far) => (self.0)(so_far, value),
            None => value,
        });
    }

    fn merge(&self, one: T, other: T) -> T {
        (self.0)(one, other)
    }
}

/// An accumulator.
pub(crate) struct Aggregated<F>(pub std::rc::Rc<F>);

impl<T, F: AggregateFunction<T>> Contents<T> for Aggregated<F> {
    type Kept = F::Accumulator;

    #[inline]
    fn add(&self, kept: &mut Option<F::Accumulator>, value: T) {
        self.0.add(kept.get_or_insert_with(|| self.0.create()), value);
    }

    fn merge(&self, mut one: F::Accumulator, other: F::Accumulator) -> F::Accumulator {
        self.0.merge(&mut one, other);
        one
    }
}

/// All records, in the order of their arrival.
pub(crate) struct Collected;

impl<T: Data> Contents<T> for Collected {
    type Kept = Vec<T>;

    fn add(&self, kept: &mut Option<Vec<T>>, value: T) {
        push(kept.get_or_insert_default(), value);
    }

    fn merge(&self, mut one: Vec<T>, other: Vec<T>) -> Vec<T> {
        one.extend(other);
        one
    }
}

/// Adds a record to a list. Many lists hold only one record, so this avoids `Vec`'s initial capacity of four.
#[inline]
fn push<T>(records: &mut Vec<T>, value: T) {
    if records.capacity() == 0 {
        *records = Vec::with_capacity(1);
    }
    records.push(value);
}

/// A record of either of two streams: Flink's `TaggedUnion`.
#[derive(Clone, Debug)]
pub enum Either<A, B> {
    /// From the first stream.
    First(A),
    /// From the second stream.
    Second(B),
}

/// All records of two streams, in separate lists.
pub(crate) struct CollectedApart<A, B>(pub PhantomData<fn(A, B)>);

impl<A: Data, B: Data> Contents<Either<A, B>> for CollectedApart<A, B> {
    type Kept = (Vec<A>, Vec<B>);

    fn add(&self, kept: &mut Option<(Vec<A>, Vec<B>)>, value: Either<A, B>) {
        let (first, second) = kept.get_or_insert_default();
        match value {
            Either::First(value) => push(first, value),
            Either::Second(value) => push(second, value),
        }
    }

    fn merge(&self, mut one: (Vec<A>, Vec<B>), other: (Vec<A>, Vec<B>)) -> (Vec<A>, Vec<B>) {
        one.0.extend(other.0);
        one.1.extend(other.1);
        one
    }
}
