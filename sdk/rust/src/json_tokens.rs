//! Finds and checks the ends of strict JSON's tokens, many bytes at a time. The SDK's reader of records and SQL
//! both use it. `None` does not prove that the text is wrong: callers then ask a slower parser.
//!
//! Each function takes the text and a position, and returns a later position. They are separate arguments because Wasm
//! passes a struct through memory. They fail if a vector is not wholly inside the text, so the text must extend
//! [`PADDING_BYTES`] beyond the last token.

use crate::batch::{Vector, append, utf8};

/// Number of bytes that must follow the last token.
pub const PADDING_BYTES: usize = 32;
/// Maximum nesting of a value that is skipped.
const DEPTH_MAX: u32 = 32;
/// SQL's JSON functions reject an exponent that does not fit 32 bits.
const EXPONENT_DIGITS_MAX: usize = 9;

/// Returns the byte at a position, or 0 beyond the end.
#[inline(always)]
pub fn byte(json: &[u8], at: usize) -> u8 {
    json.get(at).copied().unwrap_or(0)
}

/// Returns the bytes at a position.
#[inline(always)]
pub fn block<const N: usize>(json: &[u8], at: usize) -> Option<[u8; N]> {
    json.get(at..at.wrapping_add(N))?.first_chunk().copied()
}

/// Skips white space.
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
fn find(json: &[u8], mut at: usize, marks: impl Fn(Vector) -> u16) -> Option<usize> {
    // Most tokens end in their first vector, and so avoid the loop's epoch check.
    let mut found = marks(Vector::load(&block(json, at)?));
    while found == 0 {
        at += Vector::BYTES;
        found = marks(Vector::load(&block(json, at)?));
    }
    Some(at + found.trailing_zeros() as usize)
}

/// Skips the printable ASCII of a string, up to a quote or an escape.
#[inline(always)]
pub fn skip_ascii(json: &[u8], at: usize) -> Option<usize> {
    find(json, at, Vector::string_stops_or_not_ascii)
}

/// Returns the value and the end of the string at `at`, if it is ASCII without escapes.
#[inline(always)]
pub(crate) fn ascii_string(json: &[u8], at: usize) -> Option<(&str, usize)> {
    let end = skip_ascii(json, at + 1)?;
    if byte(json, at) != b'"' || byte(json, end) != b'"' {
        return None;
    }

    let value = json.get(at + 1..end)?;
    #[expect(unsafe_code, reason = "a second check would take as long as the scan")]
    // SAFETY: `skip_ascii` stops at the first byte that is not ASCII.
    Some((unsafe { str::from_utf8_unchecked(value) }, end + 1))
}

/// Skips the UTF-8 of a string, up to a quote, an escape or a control character.
#[inline(always)]
fn skip_unescaped(json: &[u8], at: usize) -> Option<usize> {
    let start = skip_ascii(json, at)?;
    if byte(json, start).is_ascii() {
        return Some(start);
    }

    let end = find(json, start, Vector::string_stops)?;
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
        let unit = code_unit(digits);
        return match char::from_u32(unit as u32) {
            Some(letter) => Some((letter, at + 6)),
            None => surrogate_pair(json, at),
        };
    }

    let letter = match kind {
        b'\\' | b'/' => char::from(kind),
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        _ => return None,
    };
    Some((letter, at + 2))
}

/// Returns the value of four hexadecimal digits, or a negative number if they are something else.
#[inline(always)]
fn code_unit(digits: [u8; 4]) -> i32 {
    let [first, second, third, fourth] = digits.map(|digit| i32::from(HEX_DIGITS[usize::from(digit)]));
    first << 12 | second << 8 | third << 4 | fourth
}

/// Reads two escapes that are one character. Parsers disagree about half of a pair, so that is left to them.
#[inline(never)]
fn surrogate_pair(json: &[u8], at: usize) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let [b'\\', b'u', digits @ ..] = block::<6>(json, at)? else { return None };
        u16::try_from(code_unit(digits)).ok()
    };
    let letter = char::decode_utf16([unit(at)?, unit(at + 6)?]).next()?.ok()?;
    Some((letter, at + 12))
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
            append_part(json, at, end, text);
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

/// Returns the value and the end of the string at `at`.
#[inline(never)]
pub(crate) fn owned_string(json: &[u8], at: usize) -> Option<(String, usize)> {
    if byte(json, at) != b'"' {
        return None;
    }

    let mut text = Vec::new();
    let end = read_string(json, at, &mut text)?;
    #[expect(unsafe_code, reason = "see `ascii_string`")]
    // SAFETY: `read_string` appends only whole characters, and checks those that it copies.
    Some((unsafe { String::from_utf8_unchecked(text) }, end))
}

/// Appends a part of the text. Copying a whole block and dropping the excess needs no branch on the length.
#[inline(always)]
fn append_part(json: &[u8], start: usize, end: usize, text: &mut Vec<u8>) {
    match block::<PADDING_BYTES>(json, start) {
        Some(block) if end - start <= PADDING_BYTES => {
            let length = text.len() + end - start;
            text.extend_from_slice(&block);
            text.truncate(length);
        }
        _ => append(text, &json[start..end]),
    }
}

/// Skips at least one digit.
#[inline(always)]
fn skip_digits(json: &[u8], at: usize) -> Option<usize> {
    find(json, at, Vector::not_digits).filter(|end| *end > at)
}

/// Returns the value and the end of the number at `at`, if it is an integer of at most 15 digits without a sign.
#[inline(always)]
pub(crate) fn short_integer(json: &[u8], at: usize) -> Option<(u64, usize)> {
    let count = Vector::load(&block(json, at)?).not_digits().trailing_zeros() as usize;
    let end = at + count;
    let next = byte(json, end);
    let has_leading_zero = byte(json, at) == b'0' && count > 1;
    if count == 0 || count == Vector::BYTES || has_leading_zero || next == b'.' || next | 0x20 == b'e' {
        return None;
    }

    if count <= 8 {
        return Some((leading_digits(block(json, at)?, count), end));
    }
    let high = leading_digits(block(json, at)?, count - 8);
    Some((high * 100_000_000 + leading_digits(block(json, end - 8)?, 8), end))
}

/// Returns the value of the first `count` bytes, which are between one and eight digits.
#[inline(always)]
fn leading_digits(bytes: [u8; 8], count: usize) -> u64 {
    // The shift pads the number with leading zeros. Each step then joins neighbours: into pairs, fours, and all eight.
    let digits = (u64::from_le_bytes(bytes) & 0x0f0f_0f0f_0f0f_0f0f) << (8 * (8 - count));
    let pairs = (digits * 10 + (digits >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    (fours * 10_000 + (fours >> 32)) & 0xffff_ffff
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

/// Skips a value of any kind.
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
