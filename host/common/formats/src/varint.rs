//! Variable-length integers in zigzag encoding, as used by Kafka, Avro and Protocol Buffers.

/// Maximum length of an integer, in bytes.
const BYTES_MAX: usize = 10;

/// Maps signed to unsigned integers, so that small absolute values stay small.
#[inline]
fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

/// Appends an integer.
#[inline(always)]
pub fn put(out: &mut Vec<u8>, value: i64) {
    // Nearly all integers in a record have one or two bytes.
    match zigzag(value) {
        short @ 0..0x80 => out.push(short as u8),
        short @ 0x80..0x4000 => out.extend_from_slice(&[short as u8 | 0x80, (short >> 7) as u8]),
        long => put_long(out, long),
    }
}

fn put_long(out: &mut Vec<u8>, mut rest: u64) {
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// Returns the number of bytes that [`put`] writes.
#[inline(always)]
pub fn len(value: i64) -> usize {
    match zigzag(value) {
        0..0x80 => 1,
        0x80..0x4000 => 2,
        long => (64 - long.leading_zeros() as usize).div_ceil(7),
    }
}

/// An encoded integer of at most four bytes, in a register.
#[derive(Debug, Clone, Copy)]
pub struct Short {
    /// The bytes, in little-endian order.
    pub bytes: u64,
    pub len: usize,
}

impl Short {
    /// Returns `None` if the integer needs more than four bytes.
    #[inline(always)]
    pub fn new(value: i64) -> Option<Self> {
        let value = zigzag(value);
        let group = |at: u32| (value >> (7 * at) & 0x7f) << (8 * at);
        let (bytes, len) = match value {
            0..0x80 => (value, 1),
            0x80..0x4000 => (group(0) | group(1) | 0x80, 2),
            0x4000..0x20_0000 => (group(0) | group(1) | group(2) | 0x8080, 3),
            0x20_0000..0x1000_0000 => (group(0) | group(1) | group(2) | group(3) | 0x80_8080, 4),
            _ => return None,
        };
        Some(Self { bytes, len })
    }
}

/// Takes an integer off the front. Returns `None` if the bytes end too early.
#[inline(always)]
pub fn take(bytes: &mut &[u8]) -> Option<i64> {
    // Nearly all integers in a record have one or two bytes.
    match **bytes {
        [first @ 0..0x80, ref rest @ ..] => {
            *bytes = rest;
            Some(i64::from(first >> 1) ^ -i64::from(first & 1))
        }
        [first, second @ 0..0x80, ref rest @ ..] => {
            *bytes = rest;
            let value = i64::from(first & 0x7f) | i64::from(second) << 7;
            Some((value >> 1) ^ -(value & 1))
        }
        _ => {
            let (value, rest) = take_long(bytes)?;
            *bytes = rest;
            Some(value)
        }
    }
}

/// The slow path of `take`. It gets the slice by value, because `&mut &[u8]` would force the caller to keep the slice
/// in memory instead of registers.
fn take_long(mut bytes: &[u8]) -> Option<(i64, &[u8])> {
    take_unsigned(&mut bytes).map(|value| ((value >> 1) as i64 ^ -((value & 1) as i64), bytes))
}

/// Takes an integer without a sign.
pub fn take_unsigned(rest: &mut &[u8]) -> Option<u64> {
    let bytes = rest.split_off(..=rest.iter().take(BYTES_MAX).position(|byte| *byte < 0x80)?)?;
    Some(bytes.iter().rfold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_survive_and_their_lengths_are_known() {
        for value in [0, -1, 1, 63, -64, 64, 8_191, 8_192, i64::from(i32::MAX), i64::MIN, i64::MAX] {
            let mut bytes = Vec::new();
            put(&mut bytes, value);
            assert_eq!(bytes.len(), len(value), "{value}");
            let mut rest = bytes.as_slice();
            assert_eq!((take(&mut rest), rest.len()), (Some(value), 0));
            assert_eq!(take(&mut &bytes[..bytes.len() - 1]), None);
        }
    }
}
