//! Bounds on what an expression may build.

/// The longest string that a function builds from shorter ones.
pub const RESULT_BYTES_MAX: usize = 16 << 20;
/// The longest array that a function builds from a string.
pub const ELEMENTS_MAX: usize = 1 << 20;
/// The longest regular expression, date pattern or JSON path.
const PATTERN_BYTES_MAX: usize = 64 << 10;
/// How much of a value an error shows.
const SHOWN_CHARS_MAX: usize = 100;

pub fn check_size(bytes: u64) -> Result<(), String> {
    if bytes > RESULT_BYTES_MAX as u64 {
        return Err(format!("the result would be longer than the limit of {} MiB", RESULT_BYTES_MAX >> 20));
    }
    Ok(())
}

pub fn check_count(elements: usize) -> Result<(), String> {
    if elements > ELEMENTS_MAX {
        return Err(format!("the result would have more than the limit of {ELEMENTS_MAX} elements"));
    }
    Ok(())
}

pub fn append(out: &mut String, text: &str) -> Result<(), String> {
    check_size(out.len() as u64 + text.len() as u64)?;
    out.push_str(text);
    Ok(())
}

/// Shortens a text for an error, and escapes its control characters.
pub fn excerpt(text: &str) -> String {
    let mut out = String::new();
    for (at, letter) in text.chars().enumerate() {
        match letter {
            _ if at == SHOWN_CHARS_MAX => return out + "...",
            _ if letter.is_control() => out.extend(letter.escape_default()),
            _ => out.push(letter),
        }
    }
    out
}

pub fn check_pattern(pattern: &str) -> Result<(), String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("the pattern is longer than the limit of {} KiB", PATTERN_BYTES_MAX >> 10));
    }
    Ok(())
}
