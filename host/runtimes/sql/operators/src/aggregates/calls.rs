//! Where the calls of an aggregation have their states, and what they are given.
//!
//! A group's state is its number of rows, followed by the state of each call. A partial aggregate is such a state, followed by
//! its distinct values. Each of those has a number before it: its lane in the upper half, and the lane's calls that have it.

use sql_scalar::{Type, Value};

use super::function::{Accumulator, Function};
use crate::codec::int;

/// A lane has a bit for each of its calls.
const LANE_CALLS_MAX: usize = u32::BITS as usize;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub function: Function,
    /// A column; `None` for `COUNT(*)`.
    pub argument: Option<usize>,
    pub filter: Option<usize>,
    pub is_distinct: bool,
    pub ty: Type,
}

pub(super) struct Running {
    pub call: Call,
    pub accumulator: Accumulator,
    pub offset: usize,
    pub has_candidates: bool,
    pub has_overflow: bool,
}

/// `DISTINCT` calls with the same argument. They share a set of seen values, with a count for each call in its entries.
pub(super) struct Lane {
    pub column: usize,
    pub set: u16,
    /// The number of the set's calls in earlier lanes, and in all.
    pub first: usize,
    pub set_calls: usize,
    pub calls: Vec<Running>,
}

/// What is added to a group.
#[derive(Clone, Copy)]
pub(crate) enum Input<'a> {
    Row(&'a [Value]),
    Partial(&'a [Value]),
}

/// A value, and a bit for each call of its lane that gets it.
#[derive(Clone, Copy)]
pub(super) struct Distinct<'a> {
    pub lane: usize,
    pub calls: u32,
    pub value: &'a Value,
}

impl Distinct<'_> {
    /// Returns the positions of the calls in their lane.
    #[inline(always)]
    pub fn positions(self) -> impl Iterator<Item = usize> + use<> {
        let rest = |bits: u32| Some(bits).filter(|bits| *bits != 0);
        std::iter::successors(rest(self.calls), move |bits| rest(bits & (bits - 1)))
            .map(|bits| bits.trailing_zeros() as usize)
    }
}

pub(super) struct Calls {
    /// The calls that are not `DISTINCT`.
    pub plain: Vec<Running>,
    pub lanes: Vec<Lane>,
    /// The accumulator and the offset of each call, in their order.
    pub results: Vec<(Accumulator, usize)>,
    pub width: usize,
}

impl Calls {
    pub fn new(calls: &[Call], takes_deletes: bool) -> Self {
        let mut all = Self { plain: Vec::new(), lanes: Vec::new(), results: Vec::new(), width: 1 };
        for call in calls {
            let has_candidates = takes_deletes && matches!(call.function, Function::Min | Function::Max);
            let has_overflow = takes_deletes && matches!(call.function, Function::First | Function::Last);
            let accumulator = Accumulator::new(call.function, &call.ty, takes_deletes && !has_candidates);
            let offset = all.width;
            all.width += accumulator.width();
            all.results.push((accumulator.clone(), offset));
            let running = Running { call: call.clone(), accumulator, offset, has_candidates, has_overflow };
            match call.argument.filter(|_| call.is_distinct) {
                Some(column) => all.add_distinct(column, running),
                None => all.plain.push(running),
            }
        }
        all
    }

    fn add_distinct(&mut self, column: usize, running: Running) {
        let sets = self.lanes.iter().map(|lane| lane.set + 1).max().unwrap_or(0);
        let last = self.lanes.iter_mut().rfind(|lane| lane.column == column);
        let (set, first) = last.as_ref().map_or((sets, 0), |last| (last.set, last.set_calls));
        match last.filter(|last| last.calls.len() < LANE_CALLS_MAX) {
            Some(lane) => lane.calls.push(running),
            None => self.lanes.push(Lane { column, set, first, set_calls: 0, calls: vec![running] }),
        }
        self.lanes.iter_mut().filter(|lane| lane.set == set).for_each(|lane| lane.set_calls = first + 1);
    }

    pub fn all(&self) -> impl Iterator<Item = &Running> {
        self.plain.iter().chain(self.lanes.iter().flat_map(|lane| &lane.calls))
    }

    #[inline(always)]
    pub fn distinct_values<'a>(&'a self, input: Input<'a>) -> impl Iterator<Item = Distinct<'a>> {
        (0..).map_while(move |position| match input {
            Input::Row(row) => {
                let lane = self.lanes.get(position)?;
                let value = &row[lane.column];
                let gets = |Running { call, accumulator, .. }: &Running| {
                    call.filter.is_none_or(|column| row[column].is_true()) & accumulator.takes(value)
                };
                let calls = lane.calls.iter().rev().fold(0, |bits, running| bits << 1 | u32::from(gets(running)));
                Some(Distinct { lane: position, calls, value })
            }
            Input::Partial(partial) => {
                let [number, value] = partial.get(self.width + 2 * position..)?.first_chunk()?;
                Some(Distinct { lane: (int(number) >> 32) as usize, calls: int(number) as u32, value })
            }
        })
    }
}
