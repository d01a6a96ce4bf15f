//! Bounds on what an expression may build.

pub use millrace_formats::limits::{check_pattern, excerpt};

/// The longest string that a function builds from shorter ones.
pub const RESULT_BYTES_MAX: usize = 16 << 20;
/// The longest array that a function builds from a string.
pub const ELEMENTS_MAX: usize = 1 << 20;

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
