//! The aggregate functions that the others are made of. Their state is a few values, which begin as nulls.

use millrace::{Error, Result};
use sql_scalar::{Type, Value, count_tree};

use super::exact::ExactSum;
use super::lists::{self, ELEMENTS_MAX, kept};
use super::variance_limits::VarianceLimits;
use crate::codec::{float, int, list};

/// A result shares the values of a distribution, so each costs only this part of a value that is copied.
const SHARED_DIVISOR: usize = 8;
const DECIMAL_BOUND: u128 = 10u128.pow(38);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Function {
    Count,
    Sum,
    /// Of integers, whose sum may exceed their type.
    Mean,
    Min,
    Max,
    First,
    Last,
    /// The sum of the squared distances from the mean, of doubles.
    Deviation(VarianceLimits),
    Multiset,
    /// A count tree of rows with a value and its frequency. Only `PERCENTILE OF` can read it.
    Distribution,
    /// All values. This function and the following ones also take nulls.
    Array,
    /// The value that has this many before it.
    Nth(usize),
    /// The value that has this many after it.
    Lag(usize),
    /// The number of values before the newest run of equal ones, plus one.
    Rank,
    /// The number of such runs.
    DenseRank,
    /// The value this many rows ahead. It and the next function need all rows of a partition.
    Lead(usize),
    PartitionSize,
}

impl Function {
    /// Returns whether its state is a count tree and the number of distinct values. Up to release 0.4 it was a list, which is
    /// converted when it first changes.
    fn counts_values(self) -> bool {
        matches!(self, Self::Multiset | Self::Distribution)
    }

    /// Returns whether its state grows with its input.
    pub(super) fn collects(self) -> bool {
        self == Self::Array || self.counts_values()
    }

    pub fn looks_ahead(self) -> bool {
        matches!(self, Self::Lead(_) | Self::PartitionSize)
    }
}

#[derive(Clone)]
pub(crate) struct Accumulator {
    function: Function,
    ty: Type,
    /// Whether the state is a list or a count tree of values.
    pub keeps_values: bool,
    /// Whether the state is a count, an exact sum, and for a deviation that of the squares.
    is_exact: bool,
}

#[inline(always)]
pub(super) fn increase(count: &mut Value, by: i64) {
    count.set(Value::Int(int(count) + by));
}

fn add_to_tree(state: &mut [Value], value: &Value, count: i64) -> Result<()> {
    count_tree::check_room(&state[0], count).map_err(Error::msg)?;
    let added = count_tree::add(&mut state[0], value, count);
    increase(&mut state[1], added.distinct_values);
    if int(&state[1]) > ELEMENTS_MAX as i64 {
        return Err(lists::too_many_values());
    }
    Ok(())
}

impl Accumulator {
    /// `ty` is the type of the result.
    pub fn new(function: Function, ty: &Type, takes_deletes: bool) -> Self {
        let keeps_values = match function {
            Function::Count | Function::Sum | Function::Mean | Function::Deviation(_) | Function::Lag(0) => false,
            Function::Rank | Function::DenseRank | Function::Lead(_) | Function::PartitionSize => false,
            Function::Min | Function::Max | Function::First | Function::Last => takes_deletes,
            Function::Multiset | Function::Distribution | Function::Array | Function::Nth(_) | Function::Lag(_) => true,
        };
        let is_exact = takes_deletes
            && matches!((function, ty), (Function::Sum | Function::Deviation(_), Type::Float | Type::Double));
        Self { function, ty: ty.clone(), keeps_values, is_exact }
    }

    /// Returns the number of values in the state.
    pub fn width(&self) -> usize {
        match self.function {
            Function::Deviation(_) | Function::Rank | Function::DenseRank => 3,
            Function::Sum | Function::Mean => 2,
            _ => 1 + usize::from(self.keeps_values),
        }
    }

    #[inline]
    pub fn takes(&self, value: &Value) -> bool {
        !value.is_null() || matches!(self.function, Function::Array | Function::Nth(_) | Function::Lag(_))
    }

    /// Adds a value with the weight 1, or removes one with -1.
    #[inline(always)]
    pub fn add(&self, state: &mut [Value], value: &Value, weight: i64) -> Result<()> {
        // Integers are by far the most common.
        match (self.function, &mut *state, value) {
            _ if self.keeps_values => return self.add_any(state, value, weight),
            (Function::Count, [count, ..], _) if !value.is_null() => increase(count, weight),
            (Function::Min, [Value::Int(least), ..], Value::Int(number)) => *least = *number.min(least),
            (Function::Max, [Value::Int(most), ..], Value::Int(number)) => *most = *number.max(most),
            (Function::Sum | Function::Mean, [Value::Int(count @ 1..), Value::Int(sum), ..], Value::Int(number))
                if weight == 1 && sum.checked_add(*number).is_some() =>
            {
                *count += 1;
                *sum += number;
            }
            (Function::Sum | Function::Mean, [count @ Value::Null, sum, ..], Value::Int(number)) if weight == 1 => {
                count.set(Value::Int(1));
                sum.set(Value::Int(*number));
            }
            (Function::Sum, [Value::Int(count @ 1..), Value::Float(sum), ..], Value::Float(number))
                if weight == 1 && matches!(self.ty, Type::Double) =>
            {
                *count += 1;
                *sum += number;
            }
            _ => return self.add_any(state, value, weight),
        }
        Ok(())
    }

    fn add_any(&self, state: &mut [Value], value: &Value, weight: i64) -> Result<()> {
        match self.function {
            _ if !self.takes(value) => {}
            Function::Count => increase(&mut state[0], weight),
            _ if self.function.counts_values() => self.add_counted(state, value, weight)?,
            _ if self.keeps_values => self.add_kept(state, value, weight)?,
            _ if self.is_exact => self.add_exact(state, float(value), weight)?,
            Function::Sum | Function::Mean => self.add_sum(state, value, weight)?,
            Function::Deviation(_) => add_deviation(state, weight, float(value), 0.0),
            Function::Rank | Function::DenseRank => {
                increase(&mut state[0], 1);
                if state[1] != *value {
                    state[1] = value.clone();
                    state[2] =
                        Value::Int(if self.function == Function::Rank { int(&state[0]) } else { int(&state[2]) + 1 });
                }
            }
            Function::Min if !state[0].is_null() && *value >= state[0] => {}
            Function::Max if *value <= state[0] => {}
            Function::First if !state[0].is_null() => {}
            _ => state[0] = value.clone(),
        }
        Ok(())
    }

    fn add_exact(&self, state: &mut [Value], number: f64, weight: i64) -> Result<()> {
        increase(&mut state[0], weight);
        let mut sums = state[1..self.width()].iter_mut().zip([1.0, number]);
        sums.try_for_each(|(sum, factor)| ExactSum::update(sum, number, factor, weight))
    }

    fn has_tree(&self, state: &[Value]) -> bool {
        self.function.counts_values() && matches!(state[0], Value::List(_))
    }

    fn convert_list_to_tree(&self, state: &mut [Value]) -> Result<()> {
        if !matches!(state[0], Value::Int(_)) {
            return Ok(());
        }
        let old = [std::mem::take(&mut state[0]), std::mem::take(&mut state[1])];
        kept(&old).iter().try_for_each(|value| self.add_counted(state, value, 1))
    }

    fn add_counted(&self, state: &mut [Value], value: &Value, weight: i64) -> Result<()> {
        self.convert_list_to_tree(state)?;
        match (self.function, list(value)) {
            (Function::Distribution, [value, frequency]) => add_to_tree(state, value, weight * int(frequency)),
            _ => add_to_tree(state, value, weight),
        }
    }

    /// Returns the cost of loading and emitting the state, as a number of values.
    pub(super) fn size(&self, state: &[Value]) -> usize {
        match self.function {
            Function::Distribution if self.has_tree(state) => int(&state[1]) as usize / SHARED_DIVISOR,
            Function::Multiset if self.has_tree(state) => int(&state[1]) as usize,
            function if function.collects() => kept(state).len(),
            _ => 0,
        }
    }

    fn add_kept(&self, state: &mut [Value], value: &Value, weight: i64) -> Result<()> {
        if weight < 0 {
            lists::remove(state, value);
            return Ok(());
        }
        match self.function {
            Function::Nth(before) if kept(state).len() > before => return Ok(()),
            Function::Lag(after) if kept(state).len() > after => lists::remove_at(state, 0),
            _ => {}
        }
        lists::push(state, value)
    }

    /// Adds the sum of `count` values, or subtracts it if `count` is negative.
    fn add_sum(&self, state: &mut [Value], value: &Value, count: i64) -> Result<()> {
        let sign = count.signum();
        increase(&mut state[0], count);
        state[1] = match self.ty {
            _ if int(&state[0]) == 0 => Value::Null,
            Type::Double => Value::Float(float(&state[1]) + float(value) * sign as f64),
            Type::Float => Value::Float(f64::from(float(&state[1]) as f32 + float(value) as f32 * sign as f32)),
            _ => {
                let sum =
                    state[1].unscaled().unwrap_or(0).checked_add(value.unscaled().unwrap_or(0) * i128::from(sign));
                let sum = sum.filter(|sum| sum.unsigned_abs() < DECIMAL_BOUND);
                Value::decimal(sum.ok_or_else(|| {
                    Error::msg("a SUM has over 38 digits; cast its argument to DOUBLE, or to a smaller scale")
                })?)
            }
        };
        Ok(())
    }

    /// Adds the values of a later state.
    #[inline]
    pub fn merge(&self, state: &mut [Value], other: &[Value]) -> Result<()> {
        match (self.function, &mut *state, other) {
            (Function::Count, [count, ..], [more, ..]) => increase(count, int(more)),
            (
                Function::Sum | Function::Mean,
                [Value::Int(count @ 1..), Value::Int(sum), ..],
                [Value::Int(more), Value::Int(added), ..],
            ) if sum.checked_add(*added).is_some() => {
                *count += more;
                *sum += added;
            }
            _ => return self.merge_any(state, other),
        }
        Ok(())
    }

    fn merge_any(&self, state: &mut [Value], other: &[Value]) -> Result<()> {
        match self.function {
            _ if self.has_tree(other) && state[0].is_null() => {
                state[..2].clone_from_slice(&other[..2]);
                Ok(())
            }
            _ if self.has_tree(other) => {
                self.convert_list_to_tree(state)?;
                count_tree::entries(&other[0])
                    .into_iter()
                    .try_for_each(|(value, count)| add_to_tree(state, value, count))
            }
            _ if self.keeps_values => kept(other).iter().try_for_each(|value| self.add(state, value, 1)),
            Function::Sum | Function::Mean => self.add_sum(state, &other[1], int(&other[0])),
            Function::Deviation(_) => {
                add_deviation(state, int(&other[0]), float(&other[1]), float(&other[2]));
                Ok(())
            }
            _ => self.add(state, &other[0], 1),
        }
    }

    pub(super) fn may_overflow(&self) -> bool {
        self.is_integer_sum() || matches!(self.function, Function::Deviation(limits) if !limits.is_unlimited())
    }

    fn is_integer_sum(&self) -> bool {
        self.function == Function::Sum && self.ty.is_integer()
    }

    /// Returns `false` if [`Self::result`] is a sum of integers that has wrapped around, or gives a variance that is out of range.
    #[inline(always)]
    pub fn fits(&self, state: &[Value]) -> bool {
        match state {
            [_, Value::Int(sum), ..] if self.function == Function::Sum => self.wrapped(*sum) == *sum,
            [count, ..] if let Function::Deviation(limits) = self.function => {
                limits.is_unlimited() || limits.allow(float(&self.any_result(state)), int(count))
            }
            [_, Value::Wide(_), ..] => !self.is_integer_sum(),
            _ => true,
        }
    }

    #[inline(always)]
    fn wrapped(&self, sum: i64) -> i64 {
        match self.ty {
            Type::TinyInt => (sum as i8).into(),
            Type::SmallInt => (sum as i16).into(),
            Type::Int => (sum as i32).into(),
            _ => sum,
        }
    }

    #[inline(always)]
    pub fn result(&self, state: &[Value]) -> Value {
        match (self.function, state, &self.ty) {
            (Function::Count, [count, ..], _) => Value::Int(int(count)),
            (Function::Sum, [Value::Int(1..), Value::Int(sum), ..], Type::BigInt | Type::Decimal(..)) => {
                Value::Int(*sum)
            }
            _ => self.any_result(state),
        }
    }

    /// Returns the position in the state of a value that is the result if it is an integer that [fits](Self::range_fits).
    pub(super) fn integer_result_position(&self) -> Option<usize> {
        match self.function {
            _ if self.keeps_values || self.is_exact => None,
            Function::Count | Function::Min | Function::Max | Function::First | Function::Last => Some(0),
            Function::Sum => Some(1),
            _ => None,
        }
    }

    /// Returns whether the type of the result has all integers from `-magnitude - 1` to `magnitude`.
    pub(super) fn range_fits(&self, magnitude: i64) -> bool {
        self.wrapped(magnitude) == magnitude
    }

    fn any_result(&self, state: &[Value]) -> Value {
        match (self.function, &self.ty) {
            (Function::Distribution, _) if self.has_tree(state) => state[0].clone(),
            (Function::Multiset, _) if self.has_tree(state) => {
                let entries = count_tree::entries(&state[0]).into_iter();
                Value::List(entries.flat_map(|(value, count)| [value.clone(), Value::Int(count)]).collect())
            }
            _ if self.keeps_values => self.result_of_list(state).unwrap_or_default(),
            (Function::Sum | Function::Mean | Function::Deviation(_), _) if int(&state[0]) == 0 => Value::Null,
            (Function::Mean, _) if let [Value::Int(count @ 1..), Value::Int(sum), ..] = state => {
                Value::Int(sum / count)
            }
            (Function::Mean, _) => Value::decimal(state[1].unscaled().unwrap_or(0) / i128::from(int(&state[0]))),
            (Function::Deviation(_), _) if self.is_exact => {
                Value::Float(ExactSum::read(&state[1]).deviation(&ExactSum::read(&state[2]), int(&state[0]) as f64))
            }
            (_, Type::Float) if self.is_exact => Value::Float((ExactSum::read(&state[1]).total() as f32).into()),
            _ if self.is_exact => Value::Float(ExactSum::read(&state[1]).total()),
            _ if self.is_integer_sum() => Value::Int(self.wrapped(state[1].unscaled().unwrap_or(0) as i64)),
            _ => state[self.width() - 1].clone(),
        }
    }

    fn result_of_list(&self, state: &[Value]) -> Option<Value> {
        let values = kept(state);
        match self.function {
            Function::Min => values.iter().min().cloned(),
            Function::Max => values.iter().max().cloned(),
            Function::First => values.first().cloned(),
            Function::Last => values.last().cloned(),
            Function::Nth(before) => values.get(before).cloned(),
            Function::Lag(after) => values.iter().rev().nth(after).cloned(),
            Function::Multiset => {
                let mut sorted = values.to_vec();
                sorted.sort_unstable();
                let runs = sorted.chunk_by(Value::eq);
                Some(Value::List(runs.flat_map(|run| [run[0].clone(), Value::Int(run.len() as i64)]).collect()))
            }
            _ => (!values.is_empty()).then(|| Value::List(lists::remaining(state))),
        }
    }
}

/// Chan's form of Welford's method, since sums of squares lose all digits when the mean is large.
fn add_deviation(state: &mut [Value], count: i64, mean: f64, deviation: f64) {
    let known = int(&state[0]);
    let total = known + count;
    if total <= 0 {
        return state[..3].fill(Value::Null);
    }
    let distance = mean - float(&state[1]);
    let shift = distance * count as f64 / total as f64;
    let deviation = float(&state[2]) + deviation + distance * (shift * known as f64);
    state[0] = Value::Int(total);
    state[1] = Value::Float(float(&state[1]) + shift);
    state[2] = Value::Float(deviation);
}
