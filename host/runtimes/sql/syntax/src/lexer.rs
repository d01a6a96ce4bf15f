//! Cuts text into tokens.

use crate::error::{Position, Result};

/// Longer symbols come first.
const SYMBOLS: [&str; 28] = [
    "<>", "!=", "<=", ">=", "||", "=>", "::", "(", ")", "[", "]", "{", "}", ",", ";", ".", "+", "-", "*", "/", "%",
    "=", "<", ">", "?", "|", ":", "^",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Word,
    QuotedName,
    String,
    Number,
    Symbol,
    End,
}

#[derive(Clone)]
pub(crate) struct Token {
    pub kind: Kind,
    pub text: String,
    pub at: Position,
    /// The offset of the byte after it.
    pub end: usize,
}

/// Returns the tokens, the last of which is the end. The symbols `/*+` and `*/` enclose those of a hint.
pub(crate) fn tokens(file: usize, text: &str) -> Result<Vec<Token>> {
    let mut tokens = Vec::new();
    scan(Position { file, offset: 0 }, text, &mut tokens).map(|()| tokens)
}

/// Appends the tokens from a position on, up to the first mistake.
pub(crate) fn scan(from: Position, text: &str, tokens: &mut Vec<Token>) -> Result<()> {
    let file = from.file;
    let mut rest = &text[from.offset..];
    let mut is_in_hint = false;
    loop {
        rest = rest.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}');
        let at = Position { file, offset: text.len() - rest.len() };
        let Some(first) = rest.chars().next() else {
            tokens.push(Token {
                kind: Kind::End,
                text: String::new(),
                at: Position { file, offset: text.trim_end().len() },
                end: text.len(),
            });
            return Ok(());
        };
        let hint_mark = if is_in_hint { "*/" } else { "/*+" };
        let (kind, length) = if rest.starts_with(hint_mark) {
            is_in_hint = !is_in_hint;
            (Kind::Symbol, hint_mark.len())
        } else if rest.starts_with("--") || rest.starts_with("//") {
            rest = rest.trim_start_matches(|letter| letter != '\n' && letter != '\r');
            continue;
        } else if let Some(comment) = rest.strip_prefix("/*") {
            rest = comment.split_once("*/").ok_or_else(|| at.error("unterminated comment; close it with */"))?.1;
            continue;
        } else if first == '\'' || first == '`' {
            let content = unquote(&mut rest, first);
            let end = text.len() - rest.len();
            let text = content.ok_or_else(|| at.error(format!("unterminated quote; close it with {first}")))?;
            tokens.push(Token { kind: if first == '`' { Kind::QuotedName } else { Kind::String }, text, at, end });
            continue;
        } else if ["U&'", "u&'"].iter().any(|start| rest.starts_with(start)) {
            rest = &rest[2..];
            let content = unquote(&mut rest, '\'').and_then(|text| unescape(&text));
            let end = text.len() - rest.len();
            let text = content.ok_or_else(|| {
                at.error("invalid Unicode string; write each escape with four hexadecimal digits, as in U&'\\00e9'")
            })?;
            tokens.push(Token { kind: Kind::String, text, at, end });
            continue;
        } else if rest.strip_prefix('.').unwrap_or(rest).starts_with(|letter: char| letter.is_ascii_digit()) {
            let length = number_length(rest);
            if rest[length..].starts_with(is_of_word) {
                return at.fail(
                    "a number is directly followed by a name; separate them with a space, or put a name that begins \
                     with a digit in `backticks`",
                );
            }
            (Kind::Number, length)
        } else if is_of_word(first) {
            (Kind::Word, rest.len() - rest.trim_start_matches(is_of_word).len())
        } else if let Some(symbol) = SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
            (Kind::Symbol, symbol.len())
        } else if first == '"' {
            return at
                .fail("double quotes are not supported; write a name in `backticks`, and text in 'single quotes'");
        } else if first == '~' {
            return at.fail("~ is not supported; to match a regular expression, call REGEXP(text, pattern)");
        } else {
            return at.fail(format!("unexpected {first:?}; write text in 'single quotes', and a name in `backticks`"));
        };
        tokens.push(Token { kind, text: rest[..length].to_owned(), at, end: at.offset + length });
        rest = &rest[length..];
    }
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_' || letter == '$'
}

fn unquote(rest: &mut &str, quote: char) -> Option<String> {
    let mut content = String::new();
    loop {
        let (part, after) = rest[1..].split_once(quote)?;
        content.push_str(part);
        *rest = after;
        if !after.starts_with(quote) {
            return Some(content);
        }
        content.push(quote);
    }
}

fn unescape(mut text: &str) -> Option<String> {
    let mut units = Vec::new();
    while let Some((plain, escape)) = text.split_once('\\') {
        units.extend(plain.encode_utf16());
        let is_backslash = escape.starts_with('\\');
        units.push(if is_backslash { b'\\'.into() } else { u16::from_str_radix(escape.get(..4)?, 16).ok()? });
        text = &escape[if is_backslash { 1 } else { 4 }..];
    }
    units.extend(text.encode_utf16());
    String::from_utf16(&units).ok()
}

fn number_length(text: &str) -> usize {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut rest = text.trim_start_matches(is_digit);
    rest = rest.strip_prefix('.').unwrap_or(rest).trim_start_matches(is_digit);
    let exponent = rest.strip_prefix(['e', 'E']).map(|rest| rest.strip_prefix(['+', '-']).unwrap_or(rest));
    if let Some(digits) = exponent.filter(|digits| digits.starts_with(is_digit)) {
        rest = digits.trim_start_matches(is_digit);
    }
    text.len() - rest.len()
}
