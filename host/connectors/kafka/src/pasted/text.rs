//! Reads the text of a Java properties file.

use serde_json::Value;

/// Returns the names and values, in order.
pub fn parse(text: &str) -> Vec<(String, Value)> {
    let mut properties = Vec::new();
    let mut lines = text.lines().map(str::trim);
    while let Some(first) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut line = first.to_owned();
        // An odd number of backslashes at the end continues the line.
        while (line.len() - line.trim_end_matches('\\').len()) % 2 == 1 {
            line.pop();
            line.push_str(lines.next().unwrap_or_default());
        }
        let (name, rest) = line.split_at(line.find(['=', ':', ' ', '\t']).unwrap_or(line.len()));
        let rest = rest.trim_start();
        let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
        // A line without a value may be the rest of a password, and errors repeat names.
        let is_stray = rest.is_empty() || (!name.contains('.') && value.trim_matches('=').is_empty());
        let name = if is_stray || !is_name(name) { "(a line that is not NAME=VALUE)" } else { name };
        properties.push((name.to_owned(), Value::from(unescaped(value))));
    }
    properties
}

fn is_name(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

fn unescaped(text: &str) -> String {
    let mut plain = String::new();
    let mut chars = text.chars();
    while let Some(next) = chars.next() {
        plain.extend(match next {
            '\\' => match chars.next() {
                Some('n') => Some('\n'),
                Some('r') => Some('\r'),
                Some('t') => Some('\t'),
                Some('u') => {
                    let digits: String = chars.by_ref().take(4).collect();
                    u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32).or(Some(char::REPLACEMENT_CHARACTER))
                }
                other => other,
            },
            other => Some(other),
        });
    }
    plain
}
