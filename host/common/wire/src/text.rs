//! Texts of limited length.

/// Truncates a text to at most `bytes_max` bytes, at a character boundary.
pub(crate) fn bounded_text(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}
