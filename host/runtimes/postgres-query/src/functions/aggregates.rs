//! The signatures of aggregate and window functions, and the accumulators of aggregates.

use super::overload::undefined_function;
use crate::error::{Result, fail, out_of_range, sqlstate};
use crate::values::interval::or_overflow;
use crate::values::numeric::Numeric;
use crate::values::text::fit_to_type;
use crate::values::types::Type;
use crate::values::value::Value;

/// An aggregate or window function.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Function {
    Count,
    Sum,
    Avg,
    /// Also `bool_and`, because false sorts before true.
    Min,
    /// Also `bool_or`.
    Max,
    StringAgg,
    Array,
    Variance {
        is_sample: bool,
        is_stddev: bool,
    },
    /// Its arguments are the sorted value and the fraction.
    Percentile {
        is_continuous: bool,
    },
    /// Its argument is the sorted value.
    Mode,
    Window(WindowFunction),
}

/// A function that requires `OVER`. `run/windows.rs` evaluates it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    Ntile,
    Lag,
    Lead,
    First,
    Last,
}

impl Function {
    /// Returns `None` if the name is not that of an aggregate or window function.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "count" => Self::Count,
            "sum" => Self::Sum,
            "avg" => Self::Avg,
            "min" | "bool_and" | "every" => Self::Min,
            "max" | "bool_or" => Self::Max,
            "string_agg" => Self::StringAgg,
            "array_agg" => Self::Array,
            "variance" | "var_samp" | "var_pop" | "stddev" | "stddev_samp" | "stddev_pop" => {
                Self::Variance { is_sample: !name.ends_with("pop"), is_stddev: name.starts_with("stddev") }
            }
            "percentile_cont" | "percentile_disc" => Self::Percentile { is_continuous: name.ends_with("cont") },
            "mode" => Self::Mode,
            "row_number" => Self::Window(WindowFunction::RowNumber),
            "rank" => Self::Window(WindowFunction::Rank),
            "dense_rank" => Self::Window(WindowFunction::DenseRank),
            "ntile" => Self::Window(WindowFunction::Ntile),
            "lag" => Self::Window(WindowFunction::Lag),
            "lead" => Self::Window(WindowFunction::Lead),
            "first_value" => Self::Window(WindowFunction::First),
            "last_value" => Self::Window(WindowFunction::Last),
            _ => return None,
        })
    }

    /// Returns the types to which the arguments must be coerced, and the result type.
    pub fn signature(self, name: &str, arguments: &[Type]) -> Result<(Vec<Type>, Type)> {
        use Type::{Bool, Bytea, Float4, Float8, Int2, Int4, Int8, Interval, Json, Numeric, Text, Unknown, Uuid};
        use WindowFunction::{DenseRank, First, Lag, Last, Lead, Ntile, Rank, RowNumber};
        let same = |ty: Type| (vec![ty], ty);
        Ok(match (self, arguments) {
            (Self::Count, [only]) => (vec![*only], Int8),
            (Self::Sum, [only @ (Int2 | Int4)]) => (vec![*only], Int8),
            (Self::Sum, [Float4]) => same(Float4),
            (Self::Sum | Self::Avg, [only @ (Int2 | Int4 | Int8 | Numeric)]) => (vec![*only], Numeric),
            (Self::Sum | Self::Avg | Self::Variance { .. }, [Float4 | Float8]) => same(Float8),
            (Self::Sum | Self::Avg, [Interval]) => same(Interval),
            (Self::Variance { .. }, [Int2 | Int4 | Int8 | Numeric]) => same(Numeric),
            (Self::Min | Self::Max, [_]) if !matches!(name, "min" | "max") => same(Bool),
            (Self::Min | Self::Max, [only]) if only.coerces_to(Text) => same(Text),
            (Self::Min | Self::Max, [only]) if !matches!(only, Bool | Bytea | Json | Uuid) => same(*only),
            (Self::StringAgg, [_, _]) => (vec![Text; 2], Text),
            (Self::Array, [only]) => (vec![*only], only.array()?),
            (Self::Percentile { is_continuous: true }, [_, _]) => (vec![Float8; 2], Float8),
            (Self::Percentile { .. }, [value, _]) => (vec![*value, Float8], *value),
            (Self::Window(RowNumber | Rank | DenseRank), []) => (Vec::new(), Int8),
            (Self::Window(Ntile), [_]) => same(Int4),
            (Self::Mode | Self::Window(First | Last), [only]) if *only != Unknown => same(*only),
            (Self::Window(Lag | Lead), [_] | [_, _] | [_, _, _]) => {
                // The value and the default, which are the first and third arguments, need a common type.
                let ty = Type::common(arguments.iter().copied().step_by(2))?;
                (vec![ty, Int4, ty], ty)
            }
            _ => return undefined_function(name, arguments),
        })
    }
}

/// The state of one aggregate in one group.
#[derive(Default)]
pub struct Accumulator {
    count: i64,
    integer_sum: i128,
    /// A non-integer sum, the minimum, the maximum, or the fraction of a percentile.
    value: Value,
    /// The input of aggregates that need all of it. For `string_agg`, separators and values alternate.
    items: Vec<Value>,
}

impl Accumulator {
    /// Adds one row. `second` is the second argument, or NULL if there is none. Only the cheapest cases are inlined.
    #[inline(always)]
    pub fn add(&mut self, function: Function, result_type: Type, value: &Value, second: &Value) -> Result<()> {
        if value.is_null() && function != Function::Array {
            return Ok(());
        }

        self.count += 1;
        match (function, value) {
            (Function::Count, _) => {}
            (Function::Sum | Function::Avg, Value::Int(number)) => self.integer_sum += i128::from(*number),
            _ => return self.add_other(function, result_type, value, second),
        }
        Ok(())
    }

    #[inline(never)]
    fn add_other(&mut self, function: Function, result_type: Type, value: &Value, second: &Value) -> Result<()> {
        match (function, &mut self.value, value) {
            (Function::Sum | Function::Avg | Function::Min | Function::Max, Value::Null, _) => {
                self.value = value.clone()
            }
            (Function::Sum | Function::Avg, Value::Numeric(sum), _) => std::rc::Rc::make_mut(sum).add(value.numeric()),
            (Function::Sum | Function::Avg, Value::Float(sum), _) => {
                let next = sum.0 + value.float();
                if next.is_infinite() && sum.0.is_finite() && value.float().is_finite() {
                    return out_of_range(result_type);
                }
                self.value = fit_to_type(next.into(), result_type)?;
            }
            (Function::Sum | Function::Avg, sum, _) => {
                *sum = or_overflow(sum.interval().plus(value.interval()))?.into()
            }
            (Function::Min, least, _) if value <= least => *least = value.clone(),
            (Function::Max, greatest, _) if value >= greatest => *greatest = value.clone(),
            (Function::Count | Function::Min | Function::Max | Function::Window(_), ..) => {}
            (Function::StringAgg, ..) => self.items.extend([second.clone(), value.clone()]),
            (
                Function::Array | Function::Mode | Function::Variance { .. } | Function::Percentile { .. },
                fraction,
                _,
            ) => {
                fraction.clone_from(second);
                self.items.push(value.clone());
            }
        }
        Ok(())
    }

    /// Returns the aggregate of the rows so far.
    pub fn result(&self, function: Function, result_type: Type) -> Result<Value> {
        let count = self.count;
        Ok(match (function, &self.value) {
            (Function::Count, _) => count.into(),
            _ if count == 0 => Value::Null,
            (Function::Sum, Value::Null) if result_type == Type::Int8 => {
                i64::try_from(self.integer_sum).or_else(|_| out_of_range(result_type))?.into()
            }
            (Function::Sum, Value::Null) => Numeric::new(self.integer_sum, 0).into(),
            (Function::Avg, Value::Null) => Numeric::new(self.integer_sum, 0).divide(&Numeric::new(count, 0))?.into(),
            (Function::Avg, Value::Numeric(sum)) => sum.divide(&Numeric::new(count, 0))?.into(),
            // Adding zero turns -0 into 0, because PostgreSQL's sum starts at 0 here.
            (Function::Avg, Value::Float(sum)) => ((0.0 + sum.0) / count as f64).into(),
            (Function::Avg, sum) => or_overflow(sum.interval().scaled(|field| field / count as f64))?.into(),
            (Function::StringAgg, _) => {
                // The first value has no separator before it.
                self.items[1..].iter().filter_map(Value::non_null).map(Value::text).collect::<String>().into()
            }
            (Function::Mode, _) => {
                // The input is sorted. Reversing it makes the first of several equally frequent values win.
                self.items.chunk_by(Value::eq).rev().max_by_key(|run| run.len()).map(|run| run[0].clone()).into()
            }
            (Function::Array, _) => self.items.clone().into(),
            (Function::Variance { is_sample: true, .. }, _) if count == 1 => Value::Null,
            (Function::Variance { is_sample, is_stddev }, _) if result_type == Type::Numeric => {
                let variance = self.exact_variance(count - i64::from(is_sample))?;
                if is_stddev { variance.sqrt() } else { variance }.into()
            }
            (Function::Variance { is_sample, is_stddev }, _) => {
                let variance = self.squared_deviations()? / (count - i64::from(is_sample)) as f64;
                if is_stddev { variance.sqrt() } else { variance }.into()
            }
            (Function::Percentile { is_continuous }, Value::Float(fraction)) => {
                self.percentile(fraction.0, is_continuous)?
            }
            (_, value) => value.clone(),
        })
    }

    /// Computes `(n * sum(x²) - sum(x)²) / (n * degrees_of_freedom)`.
    fn exact_variance(&self, degrees_of_freedom: i64) -> Result<Numeric> {
        let mut sum = Numeric::default();
        let mut squares = Numeric::default();
        for number in self.items.iter().map(Value::numeric) {
            sum.add(number);
            squares.add(&number.multiply(number));
        }

        let numerator = squares.multiply(&Numeric::new(self.count, 0)).aligned(&sum.multiply(&sum), |a, b| a - b);
        if numerator.signum() == 0 {
            Ok(Numeric::default())
        } else {
            numerator.divide(&Numeric::new(self.count * degrees_of_freedom, 0))
        }
    }

    /// Sums the squared deviations from the mean. The Youngs-Cramer algorithm gives the same rounding as in PostgreSQL.
    fn squared_deviations(&self) -> Result<f64> {
        if self.items.iter().any(|item| !item.float().is_finite()) {
            return Ok(f64::NAN);
        }

        let mut sum = self.items[0].float();
        let mut squares = 0.0;
        for (number, count) in self.items[1..].iter().map(Value::float).zip((2..).map(f64::from)) {
            sum += number;
            squares += (number * count - sum).powi(2) / (count * (count - 1.0));
        }
        if squares.is_finite() { Ok(squares) } else { out_of_range(Type::Float8) }
    }

    fn percentile(&self, fraction: f64, is_continuous: bool) -> Result<Value> {
        if !(0.0..=1.0).contains(&fraction) {
            return fail(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!("percentile value {fraction} is not between 0 and 1"),
            );
        }

        if !is_continuous {
            return Ok(self.items[((fraction * self.count as f64).ceil() as usize).saturating_sub(1)].clone());
        }

        let position = fraction * (self.count - 1) as f64;
        let low = self.items[position.floor() as usize].float();
        let high = self.items[position.ceil() as usize].float();
        let interpolated = if position.fract() == 0.0 { low } else { low + position.fract() * (high - low) };
        Ok(interpolated.into())
    }
}
