//! Parses an application's arguments from a single string, as in `programArgs`.

/// Splits a text at white space. Single or double quotes at the start of an argument or of its value group words and
/// are removed: `--text="two words"`. Other quotes, such as in `don't`, and backslashes are ordinary characters.
pub fn split_arguments(text: &str) -> Result<Vec<String>, String> {
    let mut arguments = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let mut argument = String::new();
        while let Some(next) = rest.chars().next().filter(|next| !next.is_whitespace()) {
            rest = &rest[next.len_utf8()..];
            let is_opening = matches!(next, '"' | '\'') && (argument.is_empty() || argument.ends_with('='));
            if !is_opening {
                argument.push(next);
                continue;
            }
            let Some((quoted, after)) = rest.split_once(next) else {
                let start: String = rest.chars().take(40).collect();
                return Err(format!("the quote before \"{start}\" is not closed"));
            };
            argument.push_str(quoted);
            rest = after;
        }
        arguments.push(argument);
        rest = rest.trim_start();
    }
    Ok(arguments)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn quotes_hold_words_together() {
        for (text, arguments) in [
            ("", &[][..]),
            ("  --input a  --top\t3 ", &["--input", "a", "--top", "3"]),
            ("--text \"two words\"", &["--text", "two words"]),
            ("--text='two  \"words\"' x", &["--text=two  \"words\"", "x"]),
            ("--empty \"\" x", &["--empty", "", "x"]),
            ("--text don't {\"a\":1} C:\\x", &["--text", "don't", "{\"a\":1}", "C:\\x"]),
            ("\"ü b\"", &["ü b"]),
        ] {
            assert_eq!(split_arguments(text).unwrap(), arguments, "{text}");
        }
        assert!(format!("{:?}", split_arguments("--text \"two").unwrap_err()).contains("not closed"));
    }
}
