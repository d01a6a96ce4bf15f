//! How Parquet, Avro and Iceberg all store times and decimals.

use millrace_formats::typed::Cell;

/// Returns the digits of the smallest unit that a time needs: milliseconds, microseconds or nanoseconds.
#[inline]
pub fn unit_digits(digits: u8) -> u8 {
    digits.max(1).next_multiple_of(3)
}

/// Returns a time or a timestamp in its unit.
#[inline]
pub fn in_unit(seconds: i64, nanos: u32, digits: u8) -> Result<i64, String> {
    let far = || "it is too far from 1970 for 64 bits: declare fewer digits of a fraction".to_owned();
    Cell::fractions(seconds, nanos, unit_digits(digits)).ok_or_else(far)
}

/// Returns the number of bytes that hold any decimal with this many digits in two's complement.
pub fn decimal_bytes(precision: u8) -> usize {
    let bits = u128::BITS - (10_u128.pow(precision.into()) - 1).leading_zeros();
    (bits as usize + 1).div_ceil(8)
}
