//! Aggregate functions, and those of windows.

use super::overload::missing;
use crate::error::{BAD_ARGUMENT, Result, fail, out_of_range};
use crate::values::interval::checked;
use crate::values::numeric::Numeric;
use crate::values::text::fitted;
use crate::values::types::Type;
use crate::values::value::Value;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Function {
    Count,
    Sum,
    Mean,
    Min,
    Max,
    Strings,
    Array,
    Variance {
        is_sample: bool,
        is_root: bool,
    },
    /// Its arguments are the sorted value and the fraction.
    Percentile {
        is_continuous: bool,
    },
    /// Its argument is the sorted value.
    Mode,
    Window(WindowFunction),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    Tile,
    Lag,
    Lead,
    First,
    Last,
}

impl Function {
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "count" => Self::Count,
            "sum" => Self::Sum,
            "avg" => Self::Mean,
            "min" | "bool_and" | "every" => Self::Min,
            "max" | "bool_or" => Self::Max,
            "string_agg" => Self::Strings,
            "array_agg" => Self::Array,
            "variance" | "var_samp" | "var_pop" | "stddev" | "stddev_samp" | "stddev_pop" => {
                Self::Variance { is_sample: !name.ends_with("pop"), is_root: name.starts_with("stddev") }
            }
            "percentile_cont" | "percentile_disc" => Self::Percentile { is_continuous: name.ends_with("cont") },
            "mode" => Self::Mode,
            "row_number" => Self::Window(WindowFunction::RowNumber),
            "rank" => Self::Window(WindowFunction::Rank),
            "dense_rank" => Self::Window(WindowFunction::DenseRank),
            "ntile" => Self::Window(WindowFunction::Tile),
            "lag" => Self::Window(WindowFunction::Lag),
            "lead" => Self::Window(WindowFunction::Lead),
            "first_value" => Self::Window(WindowFunction::First),
            "last_value" => Self::Window(WindowFunction::Last),
            _ => return None,
        })
    }

    /// Returns the types that the arguments have to turn into, and that of the result.
    pub fn signature(self, name: &str, arguments: &[Type]) -> Result<(Vec<Type>, Type)> {
        use Type::{Bool, Bytea, Float4, Float8, Int2, Int4, Int8, Interval, Json, Numeric, Text, Unknown, Uuid};
        use WindowFunction::{DenseRank, First, Lag, Last, Lead, Rank, RowNumber, Tile};
        let same = |of: Type| (vec![of], of);
        Ok(match (self, arguments) {
            (Self::Count, [only]) => (vec![*only], Int8),
            (Self::Sum, [only @ (Int2 | Int4)]) => (vec![*only], Int8),
            (Self::Sum, [Float4]) => same(Float4),
            (Self::Sum | Self::Mean, [only @ (Int2 | Int4 | Int8 | Numeric)]) => (vec![*only], Numeric),
            (Self::Sum | Self::Mean | Self::Variance { .. }, [Float4 | Float8]) => same(Float8),
            (Self::Sum | Self::Mean, [Interval]) => same(Interval),
            (Self::Variance { .. }, [Int2 | Int4 | Int8 | Numeric]) => same(Numeric),
            (Self::Min | Self::Max, [_]) if !matches!(name, "min" | "max") => same(Bool),
            (Self::Min | Self::Max, [only]) if only.turns_into(Text) => same(Text),
            (Self::Min | Self::Max, [only]) if !matches!(only, Bool | Bytea | Json | Uuid) => same(*only),
            (Self::Strings, [_, _]) => (vec![Text; 2], Text),
            (Self::Array, [only]) => (vec![*only], only.array()?),
            (Self::Percentile { is_continuous: true }, [_, _]) => (vec![Float8; 2], Float8),
            (Self::Percentile { .. }, [value, _]) => (vec![*value, Float8], *value),
            (Self::Window(RowNumber | Rank | DenseRank), []) => (Vec::new(), Int8),
            (Self::Window(Tile), [_]) => same(Int4),
            (Self::Mode | Self::Window(First | Last), [only]) if *only != Unknown => same(*only),
            (Self::Window(Lag | Lead), [_] | [_, _] | [_, _, _]) => {
                let of = Type::common(arguments.iter().copied().step_by(2))?;
                (vec![of, Int4, of], of)
            }
            _ => return missing(name, arguments),
        })
    }
}

/// The state of one aggregate in one group.
#[derive(Default)]
pub struct Accumulator {
    count: i64,
    integer_sum: i128,
    /// Any other sum, the least or the greatest value, or a percentile's fraction.
    value: Value,
    items: Vec<Value>,
}

impl Accumulator {
    /// `second` is the other argument, or null.
    #[inline(always)]
    pub fn add(&mut self, function: Function, result: Type, value: &Value, second: &Value) -> Result<()> {
        if value.is_null() && function != Function::Array {
            return Ok(());
        }
        self.count += 1;
        match (function, value) {
            (Function::Count, _) => {}
            (Function::Sum | Function::Mean, Value::Int(number)) => self.integer_sum += i128::from(*number),
            _ => return self.add_other(function, result, value, second),
        }
        Ok(())
    }

    #[inline(never)]
    fn add_other(&mut self, function: Function, result: Type, value: &Value, second: &Value) -> Result<()> {
        match (function, &mut self.value, value) {
            (Function::Sum | Function::Mean | Function::Min | Function::Max, Value::Null, _) => {
                self.value = value.clone()
            }
            (Function::Sum | Function::Mean, Value::Numeric(sum), _) => std::rc::Rc::make_mut(sum).add(value.numeric()),
            (Function::Sum | Function::Mean, Value::Float(sum), _) => match sum.0 + value.float() {
                next if next.is_infinite() && sum.0.is_finite() && value.float().is_finite() => {
                    return out_of_range(result);
                }
                next => self.value = fitted(next.into(), result)?,
            },
            (Function::Sum | Function::Mean, sum, _) => *sum = checked(sum.interval().plus(value.interval()))?.into(),
            (Function::Min, least, _) if value <= least => *least = value.clone(),
            (Function::Max, greatest, _) if value >= greatest => *greatest = value.clone(),
            (Function::Count | Function::Min | Function::Max | Function::Window(_), ..) => {}
            (Function::Strings, ..) => self.items.extend([second.clone(), value.clone()]),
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

    pub fn result(&self, function: Function, result: Type) -> Result<Value> {
        let count = self.count;
        Ok(match (function, &self.value) {
            (Function::Count, _) => count.into(),
            _ if count == 0 => Value::Null,
            (Function::Sum, Value::Null) if result == Type::Int8 => {
                i64::try_from(self.integer_sum).or_else(|_| out_of_range(result))?.into()
            }
            (Function::Sum, Value::Null) => Numeric::new(self.integer_sum, 0).into(),
            (Function::Mean, Value::Null) => Numeric::new(self.integer_sum, 0).divided(&Numeric::new(count, 0))?.into(),
            (Function::Mean, Value::Numeric(sum)) => sum.divided(&Numeric::new(count, 0))?.into(),
            (Function::Mean, Value::Float(sum)) => ((0.0 + sum.0) / count as f64).into(),
            (Function::Mean, sum) => checked(sum.interval().scaled(|field| field / count as f64))?.into(),
            (Function::Strings, _) => {
                self.items[1..].iter().filter_map(Value::non_null).map(Value::text).collect::<String>().into()
            }
            (Function::Mode, _) => {
                self.items.chunk_by(Value::eq).rev().max_by_key(|equal| equal.len()).map(|it| it[0].clone()).into()
            }
            (Function::Array, _) => self.items.clone().into(),
            (Function::Variance { is_sample: true, .. }, _) if count == 1 => Value::Null,
            (Function::Variance { is_sample, is_root }, _) if result == Type::Numeric => {
                let variance = self.exact_variance(count - i64::from(is_sample))?;
                if is_root { variance.root() } else { variance }.into()
            }
            (Function::Variance { is_sample, is_root }, _) => {
                let variance = self.squared_deviations()? / (count - i64::from(is_sample)) as f64;
                if is_root { variance.sqrt() } else { variance }.into()
            }
            (Function::Percentile { is_continuous }, Value::Float(fraction)) => {
                self.percentile(fraction.0, is_continuous)?
            }
            (_, value) => value.clone(),
        })
    }

    fn exact_variance(&self, freedom: i64) -> Result<Numeric> {
        let mut sum = Numeric::default();
        let mut squares = Numeric::default();
        for number in self.items.iter().map(Value::numeric) {
            sum.add(number);
            squares.add(&number.times(number));
        }
        let spread = squares.times(&Numeric::new(self.count, 0)).aligned(&sum.times(&sum), |a, b| a - b);
        if spread.signum() == 0 {
            Ok(Numeric::default())
        } else {
            spread.divided(&Numeric::new(self.count * freedom, 0))
        }
    }

    /// By the method of Youngs and Cramer, as in PostgreSQL.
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
            return fail(BAD_ARGUMENT, format!("percentile value {fraction} is not between 0 and 1"));
        }
        if !is_continuous {
            return Ok(self.items[((fraction * self.count as f64).ceil() as usize).saturating_sub(1)].clone());
        }
        let place = fraction * (self.count - 1) as f64;
        let [low, high] = [place.floor(), place.ceil()].map(|at| self.items[at as usize].float());
        Ok(if place.fract() == 0.0 { low } else { low + place.fract() * (high - low) }.into())
    }
}
