//! Divides columns of integers as doubles. Processors have vector instructions for that, whereas one division of 64-bit integers
//! can take longer than the rest of an expression.
//!
//! The results are exact. If `a / b` is not an integer, it is at least `1 / |b|` away from one. Rounding moves it by at most
//! `|a / b| / 2^53`, which is less, so truncating it still gives the integer quotient.

use crate::access::wrap;
use crate::chunk::Chunk;
use crate::column::Column;
use crate::kernels::{INTS, float, float_word, on_all_rows};

/// Operands must be in `-BOUND..BOUND`.
const BOUND: i64 = 1 << 50;
/// The doubles within 2^51 of this one are consecutive integers, and so are their bits. That allows a conversion by additions;
/// Wasm has no vector instruction that converts 64-bit integers.
const BIAS: f64 = (3u64 << 51) as f64;
/// If fewer than one in this many rows are selected, it is faster to divide only those.
const SPARSENESS_MAX: usize = 4;

/// Returns whether a chunk can be given to [`quotients`] and [`remainders`].
#[inline(never)]
pub fn suits(inputs: &[Column], chunk: Chunk<'_>) -> bool {
    let [dividends, divisors] = inputs else { return false };
    if chunk.rows.len() * SPARSENESS_MAX < chunk.end() {
        return false;
    }

    // This loop has no early exit, so that it is vectorised.
    let mut bits = 0;
    for (dividend, divisor) in dividends.words()[..chunk.end()].iter().zip(divisors.words()) {
        let all_if_zero = -i64::from(*divisor == 0);
        bits |= dividend.wrapping_add(BOUND) | divisor.wrapping_add(BOUND) | all_if_zero;
    }
    (0..2 * BOUND).contains(&bits)
}

#[inline(never)]
pub fn quotients(inputs: &[Column], chunk: Chunk<'_>, spare_bits: u32) -> Option<Column> {
    on_all_rows(inputs, chunk, INTS, |a, b| wrap(to_integer((to_double(a) / to_double(b)).trunc()), spare_bits))
}

/// A remainder has the type of its divisor, so it never wraps around.
#[inline(never)]
pub fn remainders(inputs: &[Column], chunk: Chunk<'_>) -> Option<Column> {
    on_all_rows(inputs, chunk, INTS, |a, b| {
        let dividend = to_double(a);
        let divisor = to_double(b);
        to_integer(dividend - (dividend / divisor).trunc() * divisor)
    })
}

#[inline(always)]
fn to_double(integer: i64) -> f64 {
    float(float_word(BIAS) + integer) - BIAS
}

#[inline(always)]
fn to_integer(double: f64) -> i64 {
    float_word(double + BIAS) - float_word(BIAS)
}
