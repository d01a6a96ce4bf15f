//! A 16-byte vector: a SIMD register in guests, and a plain integer in native tests.

#[cfg(target_feature = "simd128")]
use std::arch::wasm32::{
    i8x16_lt, i8x16_splat, u8x16_bitmask, u8x16_eq, u8x16_gt, u8x16_lt, u8x16_splat, u8x16_sub, u8x16_swizzle, v128,
    v128_or, v128_xor,
};

#[cfg(target_feature = "simd128")]
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Vector(v128);

#[cfg(not(target_feature = "simd128"))]
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Vector(u128);

impl Vector {
    pub const BYTES: usize = 16;

    #[inline(always)]
    pub fn load(bytes: &[u8; Self::BYTES]) -> Self {
        #[expect(unsafe_code, reason = "Wasm has no safe load of a vector")]
        // SAFETY: the sizes are equal, and every bit pattern is a valid vector.
        unsafe {
            bytes.as_ptr().cast::<Self>().read_unaligned()
        }
    }
}

#[cfg(target_feature = "simd128")]
impl Vector {
    #[inline(always)]
    pub fn or(self, other: Self) -> Self {
        Self(v128_or(self.0, other.0))
    }

    #[inline(always)]
    pub fn is_ascii(self) -> bool {
        u8x16_bitmask(self.0) == 0
    }

    /// Returns a bit mask of the bytes that equal `byte`. Bit 0 stands for the first byte.
    #[inline(always)]
    pub fn equal_to(self, byte: u8) -> u16 {
        u8x16_bitmask(u8x16_eq(self.0, u8x16_splat(byte)))
    }

    /// Returns a bit mask of the bytes that are ASCII white space. Bit 0 stands for the first byte.
    #[inline(always)]
    pub fn white_space(self) -> u16 {
        // A byte below 16 selects its table entry. All other bytes yield zero.
        let table = std::array::from_fn(|byte| if (byte as u8).is_ascii_whitespace() { 0xff } else { 0 });
        let controls = u8x16_swizzle(Self::load(&table).0, self.0);
        u8x16_bitmask(v128_or(controls, u8x16_eq(self.0, u8x16_splat(b' '))))
    }

    /// Returns a bit mask of the quotes, backslashes and control characters.
    #[inline(always)]
    pub fn string_stops(self) -> u16 {
        let quotes_and_controls = u8x16_lt(self.with_quote_after_controls(), u8x16_splat(0x21));
        u8x16_bitmask(v128_or(quotes_and_controls, u8x16_eq(self.0, u8x16_splat(b'\\'))))
    }

    /// Like [`Self::string_stops`], and also marks the bytes above 127.
    #[inline(always)]
    pub fn string_stops_or_not_ascii(self) -> u16 {
        // As signed numbers, those bytes are below all others.
        let marked = i8x16_lt(self.with_quote_after_controls(), i8x16_splat(0x21));
        u8x16_bitmask(v128_or(marked, u8x16_eq(self.0, u8x16_splat(b'\\'))))
    }

    /// Swaps the quote and the space, so that one comparison finds both quotes and control characters.
    #[inline(always)]
    fn with_quote_after_controls(self) -> v128 {
        v128_xor(self.0, u8x16_splat(b'"' ^ b' '))
    }

    /// Returns a bit mask of the bytes that are not decimal digits.
    #[inline(always)]
    pub fn not_digits(self) -> u16 {
        u8x16_bitmask(u8x16_gt(u8x16_sub(self.0, u8x16_splat(b'0')), u8x16_splat(9)))
    }
}

#[cfg(not(target_feature = "simd128"))]
impl Vector {
    #[inline(always)]
    pub fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    #[inline(always)]
    pub fn is_ascii(self) -> bool {
        self.0 & u128::from_ne_bytes([0x80; Self::BYTES]) == 0
    }

    /// Returns a bit mask of the bytes that are ASCII white space. Bit 0 stands for the first byte.
    #[inline(always)]
    pub fn white_space(self) -> u16 {
        self.mask(|byte| byte.is_ascii_whitespace())
    }

    /// Returns a bit mask of the bytes that equal `byte`. Bit 0 stands for the first byte.
    #[inline(always)]
    pub fn equal_to(self, byte: u8) -> u16 {
        self.mask(|other| other == byte)
    }

    /// Returns a bit mask of the quotes, backslashes and control characters.
    #[inline(always)]
    pub fn string_stops(self) -> u16 {
        self.mask(|byte| matches!(byte, b'"' | b'\\' | ..b' '))
    }

    /// Like [`Self::string_stops`], and also marks the bytes above 127.
    #[inline(always)]
    pub fn string_stops_or_not_ascii(self) -> u16 {
        self.mask(|byte| matches!(byte, b'"' | b'\\' | ..b' ' | 128..))
    }

    /// Returns a bit mask of the bytes that are not decimal digits.
    #[inline(always)]
    pub fn not_digits(self) -> u16 {
        self.mask(|byte| !byte.is_ascii_digit())
    }

    #[inline(always)]
    fn mask(self, is_set: impl Fn(u8) -> bool) -> u16 {
        let flags = u128::from_le_bytes(self.0.to_le_bytes().map(|byte| u8::from(is_set(byte))));
        // The product gathers the lowest bits of eight bytes in its highest byte.
        let gather = |flags: u64| (flags.wrapping_mul(0x0102_0408_1020_4080) >> 56) as u8;
        u16::from_le_bytes([gather(flags as u64), gather((flags >> 64) as u64)])
    }
}
