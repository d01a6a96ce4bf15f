//! Formatting of counts in messages.

use std::fmt::Display;

/// Formats a number with its noun: `1 slot`, `2 slots`.
pub fn counted<N: Copy + Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    let ending = if count == N::from(1) { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_thing_is_no_plural() {
        assert_eq!([0u32, 1, 2].map(|count| counted(count, "slot")), ["0 slots", "1 slot", "2 slots"]);
        assert_eq!(counted(1usize, "key group"), "1 key group");
    }
}
