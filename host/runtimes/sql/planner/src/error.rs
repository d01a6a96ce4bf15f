//! Errors as users see them.

use std::fmt;

use millrace::graph::NativeConnector;
use millrace_sql_catalog::InputColumns;
use sql_scalar::suggestion;
use sql_syntax::ast::Name;
use sql_syntax::{Error, Position};

/// Maximum number of characters that an excerpt shows on each side of the mistake.
const CONTEXT_CHARS_MAX: usize = 80;
/// Maximum number of alternatives that the message about an unknown name lists.
const NAMES_LISTED_MAX: usize = 20;
/// An excerpt masks the value of an option whose key contains one of these.
const SECRET_WORDS: [&str; 7] = ["password", "secret", "token", "credential", "jaas", "authorization", "headers."];

/// One source file of a script.
#[derive(Debug, Clone)]
pub struct File {
    pub name: String,
    pub text: String,
}

/// An error in a script, with its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SqlError {
    pub file: String,
    /// Lines and columns count from 1, and columns count characters.
    pub line: u32,
    pub column: u32,
    pub message: String,
    /// The source line, and a second line with a caret under the error.
    pub excerpt: String,
    /// Set if planning needs this source's schema. The caller can fetch it, add it to `Options::schemas`, and retry.
    pub unknown_schema: Option<Box<NativeConnector>>,
    /// Set if a schema was inferred from `Options::sample`. The caller adds it to `Options::schemas` under the key,
    /// shows the warnings, and retries.
    pub inferred_schema: Option<Box<(String, InputColumns, Vec<String>)>>,
}

impl SqlError {
    /// Creates an error at a byte offset in one of the files.
    pub fn at(files: &[File], file: usize, offset: usize, message: String) -> Self {
        Self::new(files, Position { file, offset }.error(message))
    }

    pub(crate) fn new(files: &[File], error: Error) -> Self {
        let file = files.get(error.at.file);
        let (before, after) = file.and_then(|file| file.text.split_at_checked(error.at.offset)).unwrap_or_default();
        let line_before = before.rsplit('\n').next().unwrap_or_default().trim_start_matches('\u{feff}');
        let line_after = after.lines().next().unwrap_or_default();
        let whole_line = without_passwords(&[line_before, line_after].concat());

        let column = line_before.chars().count();
        let caret_column = column.min(CONTEXT_CHARS_MAX);
        let visible = whole_line.chars().skip(column - caret_column).take(caret_column + CONTEXT_CHARS_MAX);
        let line: String = visible.map(|letter| if letter.is_control() { ' ' } else { letter }).collect();

        Self {
            file: file.map(|file| file.name.clone()).unwrap_or_default(),
            line: before.matches('\n').count() as u32 + 1,
            column: column as u32 + 1,
            message: error.message,
            excerpt: format!("{line}\n{}^", " ".repeat(caret_column)),
            unknown_schema: None,
            inferred_schema: None,
        }
    }
}

/// Hides the values of options with credentials, since errors end up in logs. Each character keeps its column.
fn without_passwords(line: &str) -> String {
    // The line may not parse, so it is only split at quotes: `'key' = 'value'` gives `key`, ` = ` and `value`.
    let parts: Vec<&str> = line.split('\'').collect();

    let mut shown = Vec::new();
    let mut is_hidden = false;
    for (position, &part) in parts.iter().enumerate() {
        match parts[..position] {
            [.., key, sign] if sign.trim() == "=" => {
                let key = key.to_ascii_lowercase();
                let is_secret = SECRET_WORDS.iter().any(|word| key.contains(word)) || part.contains("password=");
                let is_reference = part.contains("${");
                is_hidden = is_secret && !is_reference;
            }
            // An empty part is the middle of a doubled quote, which continues the string.
            [.., ""] => {}
            _ if part.is_empty() => {}
            _ => is_hidden = false,
        }
        shown.push(if is_hidden { "*".repeat(part.chars().count()) } else { part.to_owned() });
    }
    shown.join("'")
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}: {}\n{}", self.file, self.line, self.column, self.message, self.excerpt)
    }
}

impl std::error::Error for SqlError {}

/// Returns the position of a name among the known ones, or fails with the message of [`unknown`].
pub(crate) fn position_of<'a>(
    kind: &str,
    name: &Name,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Result<usize, Error> {
    match known.clone().position(|candidate| candidate == name.text) {
        Some(position) => Ok(position),
        None => name.at.fail(unknown(kind, &name.text, known)),
    }
}

/// Returns the message for an unknown name. It suggests a similar name, or else lists the known ones.
pub(crate) fn unknown<'a>(kind: &str, name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    let advice = match suggestion(name, known.iter().copied()) {
        Some(meant) => format!("did you mean '{meant}'?"),
        None if known.is_empty() => "none is declared here".to_owned(),
        None if known.len() > NAMES_LISTED_MAX => {
            format!("expected one of {}, …", known[..NAMES_LISTED_MAX].join(", "))
        }
        None => format!("expected one of {}", known.join(", ")),
    };
    format!("there is no {kind} '{name}'; {advice}")
}
