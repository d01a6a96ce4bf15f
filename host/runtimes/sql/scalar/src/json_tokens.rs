//! Finds and checks the ends of strict JSON's tokens, many bytes at a time.
//!
//! Each function takes the text and a position, and returns a later position. They are separate arguments because Wasm
//! passes a struct through memory. They fail if a vector is not wholly inside the text, so the text must extend
//! [`PADDING_BYTES`] beyond the last token.

use millrace_formats::json::json_escape;
use wide::i8x16;

use crate::span::Span;
use crate::utf8::utf8;
use crate::vectors::{VECTOR_BYTES, equal_to, vector};

pub const PADDING_BYTES: usize = Span::BLOCK_BYTES;
/// Maximum nesting of a value that is skipped.
const DEPTH_MAX: u32 = 32;
/// The JSON functions reject an exponent that does not fit 32 bits.
const EXPONENT_DIGITS_MAX: usize = 9;

#[inline(always)]
pub fn byte(json: &[u8], at: usize) -> u8 {
    json.get(at).copied().unwrap_or(0)
}

#[inline(always)]
pub fn block<const N: usize>(json: &[u8], at: usize) -> Option<[u8; N]> {
    json.get(at..at.wrapping_add(N))?.first_chunk().copied()
}

#[inline(always)]
pub fn skip_blanks(json: &[u8], at: usize) -> usize {
    if byte(json, at) > b' ' {
        return at;
    }
    if byte(json, at) == b' ' && byte(json, at + 1) > b' ' {
        return at + 1;
    }
    skip_many_blanks(json, at)
}

#[inline(never)]
fn skip_many_blanks(json: &[u8], mut at: usize) -> usize {
    while matches!(byte(json, at), b' ' | b'\t' | b'\r' | b'\n') {
        at += 1;
    }
    at
}

/// Skips a punctuation mark, and the blanks around it.
#[inline(always)]
pub fn skip_separator(json: &[u8], mut at: usize, separator: u8) -> Option<usize> {
    if byte(json, at) != separator {
        at = skip_blanks(json, at);
        if byte(json, at) != separator {
            return None;
        }
    }
    Some(skip_blanks(json, at + 1))
}

/// Skips blanks and then a closing bracket.
#[inline(always)]
pub fn skip_bracket(json: &[u8], at: usize, bracket: u8) -> Option<usize> {
    let at = skip_blanks(json, at);
    (byte(json, at) == bracket).then_some(at + 1)
}

/// Returns the position of the first byte that `marks` selects.
#[inline(always)]
fn find(json: &[u8], mut at: usize, marks: impl Fn(i8x16) -> i8x16) -> Option<usize> {
    // Most tokens end in their first vector, and so avoid the loop's epoch check.
    let mut found = marks(vector(block(json, at)?)).to_bitmask();
    while found == 0 {
        at += VECTOR_BYTES;
        found = marks(vector(block(json, at)?)).to_bitmask();
    }
    Some(at + found.trailing_zeros() as usize)
}

/// Skips the printable ASCII of a string, up to a quote or an escape.
#[inline(always)]
pub fn skip_ascii(json: &[u8], at: usize) -> Option<usize> {
    // Flipping one bit puts the quote right after the control characters. Bytes above 127 are negative.
    find(json, at, |bytes| equal_to(bytes, b'\\') | (bytes ^ i8x16::splat(2)).simd_lt(i8x16::splat(0x21)))
}

/// Skips the UTF-8 of a string, up to a quote, an escape or a control character.
#[inline(always)]
fn skip_unescaped(json: &[u8], at: usize) -> Option<usize> {
    let start = skip_ascii(json, at)?;
    if byte(json, start).is_ascii() {
        return Some(start);
    }

    let controls = |bytes| equal_to(bytes & i8x16::splat(!0x1f), 0);
    let end = find(json, start, |bytes| equal_to(bytes, b'"') | equal_to(bytes, b'\\') | controls(bytes))?;
    utf8(&json[start..end]).map(|_| end)
}

/// Returns the character that an escape stands for, and the position after the escape.
#[inline(always)]
fn escape(json: &[u8], at: usize) -> Option<(char, usize)> {
    let [b'\\', kind, digits @ ..] = block::<6>(json, at)? else { return None };
    // A string that holds JSON is full of these.
    if kind == b'"' {
        return Some(('"', at + 2));
    }
    if kind == b'u' {
        let [first, second, third, fourth] = digits.map(|digit| i32::from(HEX_DIGITS[usize::from(digit)]));
        if let Some(letter) = char::from_u32((first << 12 | second << 8 | third << 4 | fourth) as u32) {
            return Some((letter, at + 6));
        }
    }
    json_escape(&json[at + 1..]).map(|(letter, length)| (letter, at + 1 + length))
}

/// The value of each byte as a hexadecimal digit, or -1.
static HEX_DIGITS: [i8; 256] = {
    let mut values = [-1; 256];
    let mut byte = 0;
    while byte < values.len() {
        if let Some(value) = (byte as u8 as char).to_digit(16) {
            values[byte] = value as i8;
        }
        byte += 1;
    }
    values
};

/// Skips a string whose opening quote is at `at`.
#[inline(always)]
pub fn skip_string(json: &[u8], at: usize) -> Option<usize> {
    let end = skip_ascii(json, at + 1)?;
    if byte(json, end) == b'"' { Some(end + 1) } else { skip_rest_of_string(json, end) }
}

#[inline(never)]
fn skip_rest_of_string(json: &[u8], mut at: usize) -> Option<usize> {
    loop {
        if byte(json, at) != b'\\' {
            at = skip_unescaped(json, at)?;
            if byte(json, at) == b'"' {
                return Some(at + 1);
            }
        }
        at = escape(json, at)?.1;
    }
}

/// Like [`skip_string`], but also replaces the contents of `text` with the string's value.
#[inline(never)]
pub fn read_string(json: &[u8], mut at: usize, text: &mut Vec<u8>) -> Option<usize> {
    text.clear();
    at += 1;
    loop {
        if byte(json, at) != b'\\' {
            let end = skip_unescaped(json, at)?;
            Span::of(json).part(at, end).append_to(text);
            if byte(json, end) == b'"' {
                return Some(end + 1);
            }
            at = end;
        }

        // A copy of a constant length needs no call.
        let (letter, end) = escape(json, at)?;
        let mut encoded = [0; 4];
        let length = text.len() + letter.encode_utf8(&mut encoded).len();
        text.extend_from_slice(&encoded);
        text.truncate(length);
        at = end;
    }
}

/// Skips at least one digit.
#[inline(always)]
fn skip_digits(json: &[u8], at: usize) -> Option<usize> {
    let others = |bytes: i8x16| bytes.simd_lt(i8x16::splat(b'0' as i8)) | bytes.simd_gt(i8x16::splat(b'9' as i8));
    find(json, at, others).filter(|end| *end > at)
}

#[inline(always)]
fn skip_number(json: &[u8], at: usize) -> Option<usize> {
    let start = at + usize::from(byte(json, at) == b'-');
    let mut at = skip_digits(json, start)?;
    if byte(json, start) == b'0' && at > start + 1 {
        return None;
    }

    if byte(json, at) == b'.' {
        at = skip_digits(json, at + 1)?;
    }
    if byte(json, at) | 0x20 == b'e' {
        let has_sign = matches!(byte(json, at + 1), b'+' | b'-');
        let exponent = at + 1 + usize::from(has_sign);
        at = skip_digits(json, exponent).filter(|end| end - exponent <= EXPONENT_DIGITS_MAX)?;
    }
    Some(at)
}

#[inline(always)]
pub fn skip_value(json: &[u8], at: usize) -> Option<usize> {
    skip_levels(json, at, DEPTH_MAX)
}

/// A `match` would become an indirect jump, which is slower than these comparisons.
#[inline(always)]
fn skip_levels(json: &[u8], at: usize, levels: u32) -> Option<usize> {
    let first = byte(json, at);
    if first == b'"' {
        return skip_string(json, at);
    }
    if first <= b'9' {
        return skip_number(json, at);
    }
    // The two opening brackets differ in one bit.
    if first | 0x20 == b'{' {
        return skip_nested(json, at, levels.checked_sub(1)?);
    }

    let is_false = first == b'f';
    let start = at + usize::from(is_false);
    let word = block(json, start)?;
    let is_valid = if is_false { word == *b"alse" } else { word == *b"true" || word == *b"null" };
    is_valid.then_some(start + word.len())
}

/// Skips an array or an object, whose values may have this many levels.
#[inline(never)]
fn skip_nested(json: &[u8], mut at: usize, levels: u32) -> Option<usize> {
    let close = if byte(json, at) == b'{' { b'}' } else { b']' };
    at = skip_blanks(json, at + 1);
    if byte(json, at) == close {
        return Some(at + 1);
    }

    loop {
        if close == b'}' {
            if byte(json, at) != b'"' {
                return None;
            }
            at = skip_separator(json, skip_string(json, at)?, b':')?;
        }
        at = skip_levels(json, at, levels)?;

        let Some(next) = skip_separator(json, at, b',') else { return skip_bracket(json, at, close) };
        at = next;
    }
}
