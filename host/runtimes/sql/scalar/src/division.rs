//! Divides columns of integers as doubles. Processors have vector instructions for that, whereas one division of 64-bit integers
//! can take longer than the rest of an expression.
//!
//! The results are exact. If `a / b` is not an integer, it is at least `1 / |b|` away from one. Rounding moves it by at most
//! `|a / b| / 2^53`, which is less, so truncating it still gives the integer quotient.

use crate::access::wrap;
use crate::chunk::Chunk;
use crate::column::Column;
use crate::kernels::{BLOCK_ROWS, INTS, float, float_word, on_all_rows};

/// Operands must be in `-BOUND..BOUND`.
const BOUND: i64 = 1 << 50;
/// The doubles within 2^51 of this one are consecutive integers, and so are their bits. That allows a conversion by additions;
/// Wasm has no vector instruction that converts 64-bit integers.
const BIAS: f64 = (3u64 << 51) as f64;
/// If fewer than one in this many rows are selected, it is faster to divide only those.
const SPARSENESS_MAX: usize = 4;

#[inline(never)]
pub fn quotients(inputs: &[Column], chunk: Chunk<'_>, spare_bits: u32) -> Option<Column> {
    divide(inputs, chunk, |a, b| wrap(to_integer((a / b).trunc()), spare_bits))
}

/// A remainder has the type of its divisor, so it never wraps around.
#[inline(never)]
pub fn remainders(inputs: &[Column], chunk: Chunk<'_>) -> Option<Column> {
    divide(inputs, chunk, |a, b| to_integer(a - (a / b).trunc() * b))
}

/// Returns `None` if the chunk has to be divided as integers.
#[inline(always)]
fn divide(inputs: &[Column], chunk: Chunk<'_>, body: impl Fn(f64, f64) -> i64) -> Option<Column> {
    let [dividends, divisors] = inputs else { return None };
    let is_dense = chunk.rows.len() * SPARSENESS_MAX >= chunk.end();
    if !is_dense || !are_in_range(&dividends.words()[..chunk.end()], &divisors.words()[..chunk.end()]) {
        return None;
    }
    on_all_rows(inputs, chunk, INTS, |a, b| body(to_double(a), to_double(b)))
}

/// Returns whether all operands are within the bound, and no divisor is zero.
#[inline(never)]
fn are_in_range(dividends: &[i64], divisors: &[i64]) -> bool {
    let (dividend_blocks, last_dividends) = dividends.as_chunks::<BLOCK_ROWS>();
    let (divisor_blocks, last_divisors) = divisors.as_chunks::<BLOCK_ROWS>();
    for (dividends, divisors) in dividend_blocks.iter().zip(divisor_blocks) {
        if !is_block_in_range(dividends, divisors) {
            return false;
        }
    }
    is_block_in_range(last_dividends, last_divisors)
}

/// Has no early exit, so that it is vectorised.
#[inline(always)]
fn is_block_in_range(dividends: &[i64], divisors: &[i64]) -> bool {
    let mut bits = 0;
    for (dividend, divisor) in dividends.iter().zip(divisors) {
        let all_if_zero = -i64::from(*divisor == 0);
        bits |= dividend.wrapping_add(BOUND) | divisor.wrapping_add(BOUND) | all_if_zero;
    }
    (0..2 * BOUND).contains(&bits)
}

#[inline(always)]
fn to_double(integer: i64) -> f64 {
    float(float_word(BIAS) + integer) - BIAS
}

#[inline(always)]
fn to_integer(double: f64) -> i64 {
    float_word(double + BIAS) - float_word(BIAS)
}
