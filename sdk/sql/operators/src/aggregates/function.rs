//! The aggregate functions that the others are made of. Their state is a few values, which begin as nulls.

use std::rc::Rc;

use millrace::{Error, Result};
use sql_scalar::{Type, Value};

use super::exact::ExactSum;
use crate::codec::{float, int, list};

/// Maximum number of values that one accumulator keeps.
const ELEMENTS_MAX: usize = 1_000_000;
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
    Deviation,
    Multiset,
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
    pub fn looks_ahead(self) -> bool {
        matches!(self, Self::Lead(_) | Self::PartitionSize)
    }
}

#[derive(Clone)]
pub(crate) struct Accumulator {
    function: Function,
    ty: Type,
    /// Whether the state is a length and a list of values, with room for more.
    pub keeps_values: bool,
    /// Whether the state is a count, an exact sum, and for a deviation that of the squares.
    is_exact: bool,
}

#[inline(always)]
pub(super) fn increase(count: &mut Value, by: i64) {
    count.set(Value::Int(int(count) + by));
}

pub(super) fn kept(state: &[Value]) -> &[Value] {
    &list(&state[1])[..int(&state[0]) as usize]
}

fn keep(state: &mut [Value], value: &Value) -> Result<()> {
    let length = kept(state).len();
    if length == ELEMENTS_MAX {
        return Err(Error::msg(format_args!(
            "an aggregate would have to store over {ELEMENTS_MAX} values for one group; use smaller groups"
        )));
    }
    if length == list(&state[1]).len() {
        state[1] =
            Value::List(kept(state).iter().cloned().chain(std::iter::repeat_n(Value::Null, length / 2 + 1)).collect());
    }
    if let Value::List(values) = &mut state[1] {
        Rc::make_mut(values)[length] = value.clone();
    }
    state[0] = Value::Int(length as i64 + 1);
    Ok(())
}

fn forget(state: &mut [Value], position: usize) {
    let length = kept(state).len();
    if let Value::List(values) = &mut state[1] {
        let rest = &mut Rc::make_mut(values)[position..length];
        rest[0] = Value::Null;
        rest.rotate_left(1);
    }
    state[0] = Value::Int(length as i64 - 1);
}

impl Accumulator {
    /// `ty` is the type of the result.
    pub fn new(function: Function, ty: &Type, takes_deletes: bool) -> Self {
        let keeps_values = match function {
            Function::Count | Function::Sum | Function::Mean | Function::Deviation | Function::Lag(0) => false,
            Function::Rank | Function::DenseRank | Function::Lead(_) | Function::PartitionSize => false,
            Function::Min | Function::Max | Function::First | Function::Last => takes_deletes,
            Function::Multiset | Function::Array | Function::Nth(_) | Function::Lag(_) => true,
        };
        let is_exact = takes_deletes
            && matches!((function, ty), (Function::Sum | Function::Deviation, Type::Float | Type::Double));
        Self { function, ty: ty.clone(), keeps_values, is_exact }
    }

    /// Returns the number of values in the state.
    pub fn width(&self) -> usize {
        match self.function {
            Function::Deviation | Function::Rank | Function::DenseRank => 3,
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
            _ if self.keeps_values => self.add_kept(state, value, weight)?,
            _ if self.is_exact => self.add_exact(state, float(value), weight)?,
            Function::Sum | Function::Mean => self.add_sum(state, value, weight)?,
            Function::Deviation => add_deviation(state, weight, float(value), 0.0),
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

    fn add_kept(&self, state: &mut [Value], value: &Value, weight: i64) -> Result<()> {
        if weight < 0 {
            if let Some(position) = kept(state).iter().position(|other| other == value) {
                forget(state, position);
            }
            return Ok(());
        }
        match self.function {
            Function::Nth(before) if kept(state).len() > before => return Ok(()),
            Function::Lag(after) if kept(state).len() > after => forget(state, 0),
            _ => {}
        }
        keep(state, value)
    }

    /// Adds the sum of `count` values, or subtracts it if `count` is negative.
    fn add_sum(&self, state: &mut [Value], value: &Value, count: i64) -> Result<()> {
        let sign = count.signum();
        increase(&mut state[0], count);
        state[1] = match self.ty {
            _ if int(&state[0]) == 0 => Value::Null,
            Type::Double => Value::Float(float(&state[1]) + float(value) * sign as f64),
            Type::Float => Value::Float(f64::from(float(&state[1]) as f32 + float(value) as f32 * sign as f32)),
            _ if self.function == Function::Mean || matches!(self.ty, Type::Decimal(..)) => {
                let sum =
                    state[1].unscaled().unwrap_or(0).checked_add(value.unscaled().unwrap_or(0) * i128::from(sign));
                let sum = sum.filter(|sum| sum.unsigned_abs() < DECIMAL_BOUND);
                Value::decimal(sum.ok_or_else(|| {
                    Error::msg("a SUM has over 38 digits; cast its argument to DOUBLE, or to a smaller scale")
                })?)
            }
            _ => Value::Int(int(&state[1]).wrapping_add(int(value).wrapping_mul(sign))),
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
            _ if self.keeps_values => kept(other).iter().try_for_each(|value| self.add(state, value, 1)),
            Function::Sum | Function::Mean => self.add_sum(state, &other[1], int(&other[0])),
            Function::Deviation => {
                add_deviation(state, int(&other[0]), float(&other[1]), float(&other[2]));
                Ok(())
            }
            _ => self.add(state, &other[0], 1),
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

    fn any_result(&self, state: &[Value]) -> Value {
        match (self.function, &self.ty) {
            _ if self.keeps_values => self.result_of(kept(state)).unwrap_or_default(),
            (Function::Sum | Function::Mean | Function::Deviation, _) if int(&state[0]) == 0 => Value::Null,
            (Function::Mean, _) if let [Value::Int(count @ 1..), Value::Int(sum), ..] = state => {
                Value::Int(sum / count)
            }
            (Function::Mean, _) => Value::decimal(state[1].unscaled().unwrap_or(0) / i128::from(int(&state[0]))),
            (Function::Deviation, _) if self.is_exact => {
                Value::Float(ExactSum::read(&state[1]).deviation(&ExactSum::read(&state[2]), int(&state[0]) as f64))
            }
            (_, Type::Float) if self.is_exact => Value::Float((ExactSum::read(&state[1]).total() as f32).into()),
            _ if self.is_exact => Value::Float(ExactSum::read(&state[1]).total()),
            (Function::Sum, Type::TinyInt) => Value::Int((int(&state[1]) as i8).into()),
            (Function::Sum, Type::SmallInt) => Value::Int((int(&state[1]) as i16).into()),
            (Function::Sum, Type::Int) => Value::Int((int(&state[1]) as i32).into()),
            _ => state[self.width() - 1].clone(),
        }
    }

    fn result_of(&self, values: &[Value]) -> Option<Value> {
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
            _ => (!values.is_empty()).then(|| Value::List(values.into())),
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
