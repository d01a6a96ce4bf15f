//! Integers and decimals as text, without a detour through floats.

/// A number times ten to the power of a scale. The magnitudes saturate.
pub struct Scaled {
    pub truncated: i128,
    pub rounded: i128,
    pub is_exact: bool,
}

pub fn parse_scaled(text: &str, scale: u8) -> Option<Scaled> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let text = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let mut wanted = whole.len() as i64 + i64::from(exponent.parse::<i32>().ok()?) + i64::from(scale);
    let mut magnitude = 0i128;
    let mut rounds_up = false;
    let mut is_exact = true;
    for byte in whole.bytes().chain(fraction.bytes()) {
        let digit = char::from(byte).to_digit(10)?;
        if wanted > 0 {
            magnitude = magnitude.saturating_mul(10).saturating_add(digit.into());
        } else {
            rounds_up |= wanted == 0 && digit >= 5;
            is_exact &= digit == 0;
        }
        wanted -= 1;
    }
    magnitude = magnitude.saturating_mul(10i128.saturating_pow(wanted.clamp(0, 39) as u32));
    let rounded = sign * magnitude.saturating_add(rounds_up.into());
    (whole.len() + fraction.len() > 0).then_some(Scaled { truncated: sign * magnitude, rounded, is_exact })
}

#[inline]
pub fn write_integer(number: impl itoa::Integer, out: &mut Vec<u8>) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

/// Writes all digits of the scale, which may be negative.
pub fn write_plain(unscaled: i128, scale: i32, out: &mut Vec<u8>) {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(unscaled.unsigned_abs()).as_bytes();
    let places = scale.unsigned_abs() as usize;
    if unscaled < 0 {
        out.push(b'-');
    }
    if scale <= 0 {
        out.extend_from_slice(digits);
        out.resize(out.len() + places, b'0');
    } else {
        out.resize(out.len() + (places + 1).saturating_sub(digits.len()), b'0');
        out.extend_from_slice(digits);
        out.insert(out.len() - places, b'.');
    }
}

pub fn without_trailing_zeros(mut unscaled: i128, mut scale: i32) -> (i128, i32) {
    if unscaled == 0 {
        return (0, 0);
    }
    while unscaled % 10 == 0 {
        unscaled /= 10;
        scale -= 1;
    }
    (unscaled, scale)
}

/// Writes what Java's `BigDecimal` prints after `stripTrailingZeros`.
pub fn write_scientific(unscaled: i128, scale: i32, out: &mut Vec<u8>) {
    let (unscaled, scale) = without_trailing_zeros(unscaled, scale);
    let further_digits = unscaled.unsigned_abs().checked_ilog10().unwrap_or(0) as i32;
    let exponent = further_digits - scale;
    if scale >= 0 && exponent >= -6 {
        return write_plain(unscaled, scale, out);
    }
    write_plain(unscaled, further_digits, out);
    out.extend_from_slice(if exponent < 0 { b"E" } else { b"E+" });
    write_integer(exponent, out);
}

/// Returns the number of bytes that hold any decimal with this many digits in two's complement.
pub fn decimal_bytes(precision: u8) -> usize {
    let bits = u128::BITS - (10_u128.pow(precision.into()) - 1).leading_zeros();
    (bits as usize + 1).div_ceil(8)
}

/// Returns an integer in big-endian two's complement, unless it needs more than 128 bits.
pub fn from_signed_bytes(bytes: &[u8]) -> Option<i128> {
    let sign = -i128::from(bytes.first().is_some_and(|first| first & 0x80 != 0));
    bytes.iter().try_fold(sign, |number, byte| Some(number.checked_mul(256)? | i128::from(*byte)))
}

/// Writes at least `width` digits, and at most 20.
#[inline]
pub fn write_padded(number: i64, width: usize, out: &mut String) {
    let mut digits = [b'0'; 20];
    let mut start = digits.len();
    let mut rest = number.unsigned_abs();
    while rest > 0 {
        start -= 1;
        digits[start] += (rest % 10) as u8;
        rest /= 10;
    }
    if number < 0 {
        out.push('-');
    }
    for digit in &digits[start.min(digits.len().saturating_sub(width))..] {
        out.push(char::from(*digit & 0x7f));
    }
}
