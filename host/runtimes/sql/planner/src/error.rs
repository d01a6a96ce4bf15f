//! Errors as users see them.

use std::fmt;

use millrace::graph::NativeConnector;
use sql_scalar::suggestion;
use sql_syntax::{Error, Position};

/// Maximum number of characters that an excerpt shows on each side of the mistake.
const CONTEXT_CHARS_MAX: usize = 80;
const NAMES_LISTED_MAX: usize = 20;

#[derive(Debug, Clone)]
pub struct File {
    pub name: String,
    pub text: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SqlError {
    pub file: String,
    /// Lines and columns count from 1, and columns count characters.
    pub line: u32,
    pub column: u32,
    pub message: String,
    /// The line, and under it a caret.
    pub excerpt: String,
    /// The input whose schema the script needs.
    pub unknown_schema: Option<Box<NativeConnector>>,
}

impl SqlError {
    /// Returns an error at a byte of one of the files.
    pub fn at(files: &[File], file: usize, offset: usize, message: String) -> Self {
        Self::new(files, Position { file, offset }.error(message))
    }

    pub(crate) fn new(files: &[File], error: Error) -> Self {
        let file = files.get(error.at.file);
        let (before, after) = file.and_then(|file| file.text.split_at_checked(error.at.offset)).unwrap_or_default();
        let start = before.rsplit('\n').next().unwrap_or_default().trim_start_matches('\u{feff}');
        let whole = without_passwords(&[start, after.lines().next().unwrap_or_default()].concat());
        let column = start.chars().count();
        let shown = column.min(CONTEXT_CHARS_MAX);
        let letters = whole.chars().skip(column - shown).take(shown + CONTEXT_CHARS_MAX);
        let line: String = letters.map(|letter| if letter.is_control() { ' ' } else { letter }).collect();
        Self {
            file: file.map(|file| file.name.clone()).unwrap_or_default(),
            line: before.matches('\n').count() as u32 + 1,
            column: column as u32 + 1,
            message: error.message,
            excerpt: format!("{line}\n{}^", " ".repeat(shown)),
            unknown_schema: None,
        }
    }
}

/// Hides the values of options with credentials, since errors end up in logs. Each character keeps its column.
fn without_passwords(line: &str) -> String {
    let names_secret = |text: &str| {
        ["password", "secret", "token", "credential", "jaas", "authorization"]
            .iter()
            .any(|word| text.to_ascii_lowercase().contains(word))
    };
    let parts: Vec<&str> = line.split('\'').collect();
    let mut is_hidden = false;
    let shown = parts.iter().enumerate().map(|(at, part)| {
        match parts[..at] {
            [.., key, sign] if sign.trim() == "=" => {
                is_hidden = (names_secret(key) || part.contains("password=")) && !part.contains("${")
            }
            // A doubled quote continues a string.
            [.., ""] => {}
            _ => is_hidden &= part.is_empty(),
        }
        if is_hidden { "*".repeat(part.chars().count()) } else { (*part).to_owned() }
    });
    shown.collect::<Vec<_>>().join("'")
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}: {}\n{}", self.file, self.line, self.column, self.message, self.excerpt)
    }
}

impl std::error::Error for SqlError {}

/// Returns the message for a name that is none of the known ones.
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
