//! The inequalities in a join's condition. They give each row a range, and rows can only match if their ranges overlap.
//!
//! A range is made of numbers that sort like its values, but may be equal for different ones. So it only leaves out rows that
//! the condition would.

use std::ops::RangeInclusive;

use millrace::Result;
use sql_scalar::{Evaluator, Expr, Value};

use super::pair::Join;

const SIGN: u64 = 1 << 63;

pub(super) type Range = RangeInclusive<u64>;

pub(super) struct Ranges {
    /// The lower and the upper end of each side's range. A side has at least one.
    ends: [[Option<Evaluator>; 2]; 2],
    /// Whether the condition is nothing but one inequality.
    pub is_single: bool,
}

fn conjuncts(condition: &Expr) -> Vec<&Expr> {
    match condition.as_call() {
        Some(("AND", operands)) => operands.iter().flat_map(conjuncts).collect(),
        _ => vec![condition],
    }
}

/// Returns the side whose expression is at most the other's, and the expression of each side.
fn inequality(condition: &Expr, left_width: usize) -> Option<(usize, [&Expr; 2])> {
    let (name @ ("<" | "<=" | ">" | ">="), [one, other]) = condition.as_call()? else { return None };
    let side = |expr: &Expr| {
        let sides: Vec<_> = expr.columns().into_iter().map(|column| usize::from(column >= left_width)).collect();
        sides.first().copied().filter(|first| sides.iter().all(|side| side == first))
    };
    let first = side(one).filter(|first| side(other) == Some(1 - first))?;
    Some((if name.starts_with('<') { first } else { 1 - first }, if first == 0 { [one, other] } else { [other, one] }))
}

fn position(value: &Value) -> Option<u64> {
    let leading = |bytes: &[u8]| u64::from_be_bytes(std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0)));
    Some(match value {
        Value::Null => return None,
        Value::Float(number) if number.is_nan() => return None,
        Value::Bool(truth) => u64::from(*truth),
        Value::Int(number) | Value::Timestamp(number, _) => *number as u64 ^ SIGN,
        Value::Wide(number) => {
            if **number < 0 {
                0
            } else {
                u64::MAX
            }
        }
        // The sum turns -0 into 0.
        Value::Float(number) if *number >= 0.0 => (number + 0.0).to_bits() | SIGN,
        Value::Float(number) => !number.to_bits(),
        Value::Str(text) => leading(text.as_bytes()),
        Value::Bytes(bytes) => leading(bytes),
        Value::List(_) => 0,
    })
}

impl Ranges {
    pub fn of(join: &Join) -> Result<Option<Self>> {
        let all = join.condition.iter().flat_map(conjuncts).collect::<Vec<_>>();
        let found: Vec<_> = all.iter().filter_map(|condition| inequality(condition, join.widths[0])).collect();
        let with_lower = |side: usize| found.iter().filter(move |(lower, _)| *lower == side).map(|(_, exprs)| *exprs);
        // Two bounds of one value make the narrowest ranges.
        let mut pairs = with_lower(0).flat_map(|one| with_lower(1).map(move |other| [one, other]));
        let chosen = match pairs.find(|[one, other]| one[0] == other[0] || one[1] == other[1]) {
            Some(pair) => pair.map(Some),
            None => [0, 1].map(|side| with_lower(side).next()),
        };
        let end = |lower: usize, side: usize| {
            chosen[lower].map(|exprs| Evaluator::new(exprs[side], &join.settings)).transpose()
        };
        let ends = [[end(0, 0)?, end(1, 0)?], [end(1, 1)?, end(0, 1)?]];
        Ok((!found.is_empty()).then_some(Self { ends, is_single: all.len() == 1 }))
    }

    /// Returns the ends of a side's row in a pair, or `None` if one is null or NaN, so that it matches nothing.
    fn ends(&self, side: usize, pair: &[Value]) -> Option<[Option<u64>; 2]> {
        let mut ends = [None; 2];
        for (end, expr) in ends.iter_mut().zip(&self.ends[side]) {
            match expr.as_ref().map(|expr| expr.eval(pair)) {
                Some(Ok(value)) => *end = Some(position(&value)?),
                // The rest of the condition may guard against the failure, or else reports it.
                Some(Err(_)) => return Some([Some(0), Some(u64::MAX)]),
                None => {}
            }
        }
        Some(ends)
    }

    /// Returns the range under which a row is stored. With one end, that is a point.
    pub fn stored(&self, side: usize, pair: &[Value]) -> Option<Range> {
        let [lower, upper] = self.ends(side, pair)?;
        Some(lower.or(upper)?..=upper.or(lower)?)
    }

    /// Returns what lies between two sought ranges that are open at one end, unless the bound of one has failed.
    pub fn between(&self, side: usize, old: &Range, new: &Range) -> Option<Range> {
        let [one, other] =
            [old, new].map(|range| *if self.ends[side][0].is_some() { range.start() } else { range.end() });
        [old, new].iter().all(|range| **range != (0..=u64::MAX)).then(|| one.min(other)..=one.max(other))
    }

    /// Returns the range that the stored range of any match of a row overlaps.
    pub fn sought(&self, side: usize, pair: &[Value]) -> Option<Range> {
        self.ends(side, pair).map(|[lower, upper]| lower.unwrap_or(0)..=upper.unwrap_or(u64::MAX))
    }
}
