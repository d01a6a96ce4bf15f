//! The ASCII forms of characters that word processors and East Asian keyboards put into numbers and dates.

/// Replaces full-width characters, typographic signs and special spaces with their ASCII forms.
pub fn to_ascii_forms(text: &str) -> String {
    const FULL_WIDTH_OFFSET: u32 = 0xFEE0;

    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text.to_owned();
    }

    let plain = |letter: char| match letter {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(letter) - FULL_WIDTH_OFFSET).unwrap_or(letter),
        '\u{2212}' | '\u{2013}' => '-',
        '\u{2019}' => '\'',
        _ if letter.is_whitespace() => ' ',
        _ => letter,
    };
    text.chars().map(plain).collect()
}

/// Splits a text after its leading digits.
pub fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

pub fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}
