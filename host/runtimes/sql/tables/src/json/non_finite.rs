//! Accepts the bare `NaN` and `Infinity` that Python writes, although JSON has no such numbers.

use std::borrow::Cow;

const WORDS: [&[u8]; 3] = [b"NaN", b"Infinity", b"-Infinity"];

/// Puts these words in quotes, unless they are within a string.
pub fn quote_non_finite(json: &[u8]) -> Cow<'_, [u8]> {
    let word_at = |at: usize| WORDS.into_iter().find(|word| json[at..].starts_with(word));
    if !memchr::memchr2_iter(b'N', b'I', json).any(|at| word_at(at).is_some()) {
        return Cow::Borrowed(json);
    }

    let mut quoted = Vec::with_capacity(json.len());
    let mut is_in_string = false;
    let mut is_escaped = false;
    let mut at = 0;
    while let Some(&byte) = json.get(at) {
        if !is_in_string && let Some(word) = word_at(at) {
            quoted.extend([b"\"", word, b"\""].concat());
            at += word.len();
            continue;
        }

        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        quoted.push(byte);
        at += 1;
    }
    Cow::Owned(quoted)
}
