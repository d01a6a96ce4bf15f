//! Escapes untrusted text for the user's terminal. Job names, failures and guests' logs may contain sequences that
//! recolour, overwrite or hide text, so all output passes through here.

use std::borrow::Cow;

/// Escapes text as a single line.
pub(crate) fn one_line(text: &str) -> Cow<'_, str> {
    escaped(text, |c| c.escape_default().to_string())
}

/// Escapes text of several lines.
pub(crate) fn lines(text: &str) -> String {
    text.lines().map(one_line).collect::<Vec<_>>().join("\n")
}

/// Escapes JSON but keeps its line breaks. All other unsafe characters occur inside strings, so escaping them does not
/// change the parsed value.
pub(crate) fn json(text: &str) -> String {
    text.lines().map(|line| escaped(line, |c| format!("\\u{:04x}", u32::from(c)))).collect::<Vec<_>>().join("\n")
}

fn escaped(text: &str, escape: impl Fn(char) -> String) -> Cow<'_, str> {
    if !text.contains(acts) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(text.chars().map(|c| if acts(c) { escape(c) } else { c.to_string() }).collect())
}

/// Returns whether a terminal would interpret the character instead of showing it: control characters and those that
/// change the direction of text. Tabs are harmless.
fn acts(c: char) -> bool {
    (c.is_control() && c != '\t') || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_shown_and_not_obeyed() {
        assert_eq!(one_line("a\u{1b}[31mb\nc\td"), "a\\u{1b}[31mb\\nc\td");
        assert_eq!(one_line("\u{9b}2J \u{202e}txt"), "\\u{9b}2J \\u{202e}txt");
        assert_eq!(one_line("Überfluß – 日本語 ✓"), "Überfluß – 日本語 ✓");
        assert_eq!(lines("one\r\ntwo\u{7}\n\n\tat three\n"), "one\ntwo\\u{7}\n\n\tat three");
    }

    #[test]
    fn json_says_the_same_to_a_parser() -> Result<(), serde_json::Error> {
        let value = serde_json::json!({ "name": "a\u{9b}31m\u{7f}\u{202e}\nb", "list": ["ü"] });
        let text = json(&serde_json::to_string_pretty(&value)?);
        assert!(!text.contains(|c| acts(c) && c != '\n'), "{text:?}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text)?, value);
        Ok(())
    }
}
