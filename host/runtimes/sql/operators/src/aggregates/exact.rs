//! Sums of doubles from which values are removed again. A rounded sum would keep a trace of each, and a NaN for ever.
//!
//! A sum is the counts of the three values that are not finite, followed by Shewchuk's expansion of the others: doubles of
//! rising size whose sum is exact.

use millrace::{Error, Result};
use sql_scalar::Value;

use crate::codec::{float, list};

const NOT_FINITE: [f64; 3] = [f64::NAN, f64::INFINITY, f64::NEG_INFINITY];

#[derive(Default)]
pub(super) struct ExactSum {
    counts: [f64; 3],
    parts: Vec<f64>,
}

impl ExactSum {
    pub fn read(state: &Value) -> Self {
        let mut numbers = list(state).iter().map(float);
        Self { counts: [(); 3].map(|()| numbers.next().unwrap_or(0.0)), parts: numbers.collect() }
    }

    /// Adds `a * b` to a stored sum with the weight 1, or removes it with -1.
    pub fn update(state: &mut Value, a: f64, b: f64, weight: i64) -> Result<()> {
        let mut sum = Self::read(state);
        sum.add_product(a, b, weight as f64);
        if !sum.parts.iter().all(|part| part.is_finite()) {
            return Err(Error::msg("a sum exceeds the range of DOUBLE; scale its values down"));
        }
        *state = Value::List(sum.counts.into_iter().chain(sum.parts).map(Value::Float).collect());
        Ok(())
    }

    fn add_product(&mut self, a: f64, b: f64, sign: f64) {
        let product = a * b;
        if product.is_finite() {
            self.add(sign * product);
            self.add(sign * a.mul_add(b, -product));
        } else {
            self.counts[NOT_FINITE.iter().position(|kind| *kind == product).unwrap_or(0)] += sign;
        }
    }

    fn add(&mut self, mut carry: f64) {
        self.parts.retain_mut(|part| {
            let rounded = carry + *part;
            let taken = rounded - carry;
            *part = (carry - (rounded - taken)) + (*part - taken);
            carry = rounded;
            *part != 0.0
        });
        self.parts.push(carry);
    }

    pub fn total(&self) -> f64 {
        let present = NOT_FINITE.iter().zip(self.counts).filter(|(_, count)| *count > 0.0).map(|(kind, _)| kind);
        self.parts.iter().chain(present).fold(0.0, |sum, part| sum + part)
    }

    /// Returns the sum of the squared distances from the mean.
    pub fn deviation(&self, squares: &Self, count: f64) -> f64 {
        let mut scaled = Self::default();
        squares.parts.iter().for_each(|part| scaled.add_product(*part, count, 1.0));
        for a in &self.parts {
            self.parts.iter().for_each(|b| scaled.add_product(-a, *b, 1.0));
        }
        if squares.total().is_finite() { scaled.total().abs() / count } else { f64::NAN }
    }
}
