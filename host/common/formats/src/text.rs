//! Writes values as they are in JSON. Only [`write_string`] adds quotes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Returns `"NAME":`.
pub fn label(name: &str) -> Vec<u8> {
    let mut label = Vec::new();
    write_string(name, &mut label);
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
fn first_to_escape(text: &[u8]) -> Option<usize> {
    let needs_escape = |byte: &u8| matches!(byte, ..b' ' | b'"' | b'\\');
    let each = |byte| u64::from_le_bytes([byte; 8]);
    // Has a high bit set exactly if some byte is below the bound.
    let below = |word: u64, bound| word.wrapping_sub(each(bound)) & !word;
    let is_plain = |bytes: &&[u8; 8]| {
        let word = u64::from_le_bytes(**bytes);
        (below(word, b' ') | below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1)) & each(0x80) == 0
    };
    let plain = 8 * text.as_chunks().0.iter().take_while(is_plain).count();
    text[plain..].iter().position(needs_escape).map(|at| plain + at)
}

#[inline]
pub fn write_string(text: &(impl AsRef<[u8]> + ?Sized), out: &mut Vec<u8>) {
    out.push(b'"');
    let mut rest = text.as_ref();
    while let Some(at) = first_to_escape(rest) {
        out.extend_from_slice(&rest[..at]);
        out.push(b'\\');
        match rest[at] {
            8 => out.push(b'b'),
            12 => out.push(b'f'),
            b'\n' => out.push(b'n'),
            b'\r' => out.push(b'r'),
            b'\t' => out.push(b't'),
            byte @ ..b' ' => out.extend_from_slice(format!("u{byte:04X}").as_bytes()),
            byte => out.push(byte),
        }
        rest = &rest[at + 1..];
    }
    out.extend_from_slice(rest);
    out.push(b'"');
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
