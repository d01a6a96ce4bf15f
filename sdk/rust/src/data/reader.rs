//! Reads and checks encoded bytes.

use std::fmt;

/// Maximum depth of nested lists, maps and boxes, so that decoding cannot exhaust the stack.
const DEPTH_MAX: u16 = 200;

/// The reason why bytes are not a value of the expected type.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum DecodeError {
    /// The bytes end before the value does.
    Truncated {
        /// The number of bytes needed here.
        needed: usize,
        /// The number of bytes left.
        left: usize,
    },
    /// There are bytes after the value.
    Trailing {
        /// The number of extra bytes.
        bytes: usize,
    },
    /// A length or a number is not in its canonical form.
    BadLength,
    /// A byte string is not UTF-8.
    BadUtf8,
    /// A byte or number has no meaning for the type.
    BadValue {
        /// The type.
        type_name: &'static str,
        /// The value that was read.
        value: u64,
    },
    /// The keys of a map or set are not in ascending order of their bytes, or not unique.
    BadOrder,
    /// The value nests too deeply.
    TooDeep,
    /// The format's own reader rejected the bytes.
    Refused(String),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Truncated { needed, left } => write!(f, "the data is truncated: {needed} bytes needed, {left} left"),
            Self::Trailing { bytes } => write!(f, "{bytes} unexpected bytes at the end"),
            Self::BadLength => f.write_str("a length is not a minimal LEB128 number"),
            Self::BadUtf8 => f.write_str("a string is not UTF-8"),
            Self::BadValue { type_name, value } => write!(f, "{value} is not a valid {type_name}"),
            Self::BadOrder => f.write_str("the keys of a map are not ascending"),
            Self::TooDeep => write!(f, "values nest more than {DEPTH_MAX} deep"),
            Self::Refused(reason) => f.write_str(reason),
        }
    }
}

impl std::error::Error for DecodeError {}

/// A position in encoded bytes.
#[derive(Debug, Clone)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    /// The whole input, followed by any readable memory past its end.
    whole: &'a [u8],
    /// The original length of the input, in bytes.
    count: usize,
    depth: u16,
}

impl<'a> Reader<'a> {
    /// Creates a reader of these bytes.
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, whole: bytes, count: bytes.len(), depth: 0 }
    }

    /// Creates a reader of the first `count` bytes; those after them are not part of the value.
    #[inline(always)]
    pub(crate) fn within(whole: &'a [u8], count: usize) -> Self {
        let bytes = whole.get(..count).unwrap_or(whole);
        Self { bytes, whole, count, depth: 0 }
    }

    /// Returns the remaining input and any readable memory after it, so that callers can load whole words.
    #[inline(always)]
    pub(crate) fn front(&self) -> &'a [u8] {
        self.whole.get(self.count.wrapping_sub(self.bytes.len())..).unwrap_or(self.bytes)
    }

    /// Returns the number of remaining bytes.
    #[inline]
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    /// Fails if bytes are left.
    #[inline]
    pub fn end(&self) -> Result<(), DecodeError> {
        if self.bytes.is_empty() { Ok(()) } else { Err(DecodeError::Trailing { bytes: self.bytes.len() }) }
    }

    /// Reads the next `count` bytes.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        match self.bytes.split_at_checked(count) {
            Some((taken, rest)) => {
                self.bytes = rest;
                Ok(taken)
            }
            None => Err(DecodeError::Truncated { needed: count, left: self.bytes.len() }),
        }
    }

    /// Reads the next `N` bytes.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        match self.bytes.split_first_chunk::<N>() {
            Some((taken, rest)) => {
                self.bytes = rest;
                Ok(*taken)
            }
            None => Err(DecodeError::Truncated { needed: N, left: self.bytes.len() }),
        }
    }

    /// Reads a length or a variant's number.
    #[inline]
    pub fn length(&mut self) -> Result<usize, DecodeError> {
        let [first] = self.array::<1>()?;
        if first < 0x80 {
            return Ok(usize::from(first));
        }
        // Pass the bytes by value. Passing the reader's address would keep it out of registers everywhere.
        let (length, bytes) = Self::long_length(self.bytes, first)?;
        self.bytes = bytes;
        Ok(length)
    }

    #[cold]
    #[inline(never)]
    fn long_length(bytes: &'a [u8], first: u8) -> Result<(usize, &'a [u8]), DecodeError> {
        let mut rest = Self::new(bytes);
        let mut value = u64::from(first & 0x7f);
        // Five bytes hold 35 bits. That is enough, because even a batch's length fits in 32 bits.
        for shift in [7, 14, 21, 28] {
            let [byte] = rest.array::<1>()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                let is_valid = byte != 0 && value <= u64::from(u32::MAX);
                return if is_valid { Ok((value as usize, rest.bytes)) } else { Err(DecodeError::BadLength) };
            }
        }
        Err(DecodeError::BadLength)
    }

    /// Reads an item count. Fails unless the remaining input has at least `min_bytes` for each item.
    #[inline]
    pub fn count(&mut self, min_bytes: usize) -> Result<usize, DecodeError> {
        let count = self.length()?;
        let needed = count.saturating_mul(min_bytes);
        if needed > self.bytes.len() {
            return Err(DecodeError::Truncated { needed, left: self.bytes.len() });
        }
        Ok(count)
    }

    /// Runs a decoder one level deeper.
    #[inline]
    pub fn nested<T>(&mut self, decode: impl FnOnce(&mut Self) -> Result<T, DecodeError>) -> Result<T, DecodeError> {
        if self.depth >= DEPTH_MAX {
            return Err(DecodeError::TooDeep);
        }
        self.depth += 1;
        let value = decode(self)?;
        self.depth -= 1;
        Ok(value)
    }
}
