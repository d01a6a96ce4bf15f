//! Writes values as they are in JSON. Only [`put_string`] adds quotes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::json::put;

/// Returns `"NAME":`.
pub fn label(name: &str) -> Vec<u8> {
    let mut label = Vec::new();
    put_string(&mut label, name);
    label.push(b':');
    label
}

/// Appends a text in quotes that needs no escapes.
#[inline]
pub fn quoted<T>(out: &mut Vec<u8>, text: impl FnOnce(&mut Vec<u8>) -> T) -> T {
    out.push(b'"');
    let result = text(out);
    out.push(b'"');
    result
}

#[inline]
pub fn put_string(out: &mut Vec<u8>, text: &str) {
    // Looks at all bytes without a branch, which the compiler turns into vector instructions.
    if text.bytes().fold(false, |any, byte| any | (byte < b' ') | (byte == b'"') | (byte == b'\\')) {
        put(out, text);
    } else {
        quoted(out, |out| out.extend_from_slice(text.as_bytes()));
    }
}

/// Appends the first `length` bytes of a block. A copy of constant length needs no call.
#[inline]
pub fn put_front<const N: usize>(out: &mut Vec<u8>, block: &[u8; N], length: usize) {
    let end = out.len() + length;
    out.extend_from_slice(block);
    out.truncate(end);
}

/// As [`put_integer`], and faster for the many numbers that have up to four digits.
#[inline]
pub fn put_long(out: &mut Vec<u8>, number: i64) {
    let Ok(small @ ..10_000) = u32::try_from(number.unsigned_abs()) else { return put_integer(out, number) };
    let digits = u32::from_le_bytes([small / 1_000, small / 100 % 10, small / 10 % 10, small % 10].map(|it| it as u8));
    let zeros = (digits | 1 << 24).trailing_zeros() / 8;
    let (text, sign) = (u64::from((digits | 0x3030_3030) >> (8 * zeros)), u32::from(number < 0));
    let signed = text << (8 * sign) | u64::from(u32::from(b'-') * sign);
    put_front(out, &signed.to_le_bytes(), (4 - zeros + sign) as usize);
}

#[inline]
pub fn put_integer(out: &mut Vec<u8>, number: impl itoa::Integer) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

/// Appends `unscaled / 10^scale` with all digits of its scale, such as `-12.30`.
pub fn put_decimal(out: &mut Vec<u8>, unscaled: i128, scale: usize) {
    if unscaled < 0 {
        out.push(b'-');
    }
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(unscaled.unsigned_abs()).as_bytes();
    out.resize(out.len() + (scale + 1).saturating_sub(digits.len()), b'0');
    out.extend_from_slice(digits);
    if scale > 0 {
        out.insert(out.len() - scale, b'.');
    }
}

pub fn put_base64(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(STANDARD.encode(bytes).as_bytes());
}

pub fn put_uuid(out: &mut Vec<u8>, bytes: &[u8]) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    for (at, byte) in bytes.iter().enumerate() {
        if matches!(at, 4 | 6 | 8 | 10) {
            out.push(b'-');
        }
        out.extend([DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_numbers_are_written_as_all_others() {
        for number in (-10_100..10_100).chain([i64::MIN, i64::MAX, 1 << 32]) {
            let mut out = b"x".to_vec();
            put_long(&mut out, number);
            assert_eq!(out, format!("x{number}").as_bytes());
        }
    }
}
