//! Checks that bytes are text.

/// Returns the bytes as text, if they are UTF-8. In Wasm, `str::from_utf8` takes longer than all the rest of decoding.
#[inline(always)]
pub fn utf8(bytes: &[u8]) -> Option<&str> {
    let word = |bytes: &[u8; 8]| u64::from_le_bytes(*bytes);
    let bits = match bytes.last_chunk() {
        Some(last) => bytes.as_chunks().0.iter().fold(word(last), |bits, next| bits | word(next)),
        None => bytes.iter().fold(0, |bits, byte| bits | u64::from(*byte)),
    };
    if bits & word(&[0x80; 8]) != 0 {
        return simdutf8::basic::from_utf8(bytes).ok();
    }
    #[expect(unsafe_code, reason = "`as_ascii` is not stable")]
    // SAFETY: all bytes are ASCII.
    Some(unsafe { str::from_utf8_unchecked(bytes) })
}
