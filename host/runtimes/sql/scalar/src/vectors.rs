//! Vectors of bytes, with which text is scanned.

use wide::i8x16;

pub const VECTOR_BYTES: usize = 16;

#[inline(always)]
pub fn vector(bytes: [u8; VECTOR_BYTES]) -> i8x16 {
    i8x16::from_array(bytes.map(|byte| byte as i8))
}

#[inline(always)]
pub fn equal_to(bytes: i8x16, byte: u8) -> i8x16 {
    bytes.simd_eq(i8x16::splat(byte as i8))
}
