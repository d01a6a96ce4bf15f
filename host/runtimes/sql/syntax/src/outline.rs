//! What can be said about a text without parsing it, and so also if it has mistakes.

use crate::error::Position;
use crate::lexer::{Kind, Token, scan};

pub struct Statements<'a> {
    /// Each with its semicolon, if it has one.
    pub texts: Vec<&'a str>,
    /// Whether the last one has its semicolon, and no comment is left open.
    pub is_complete: bool,
}

/// Returns the tokens without the end. A mistake is a symbol, and so is a quote or comment that is left open.
fn lenient_tokens(text: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut from = Position::default();
    while let Err(error) = scan(from, text, &mut tokens) {
        tokens.push(Token { kind: Kind::Symbol, text: String::new(), at: error.at, end: error.at.offset });
        let rest = &text[error.at.offset..];
        let skipped = match rest.strip_prefix('"').and_then(|name| name.find('"')) {
            Some(length) => length + 2,
            None if rest.starts_with(['\'', '`', '/']) => return tokens,
            None => rest.chars().next().map_or(0, char::len_utf8),
        };
        from.offset = error.at.offset + skipped;
    }
    tokens.pop();
    tokens
}

fn are(tokens: &[Token], words: [&str; 2]) -> bool {
    let is = |(token, word): (&Token, &str)| {
        matches!(token.kind, Kind::Word | Kind::Symbol) && token.text.eq_ignore_ascii_case(word)
    };
    tokens.iter().zip(words).all(is)
}

/// Returns whether the tokens begin a statement set, and lack its `END`.
fn is_open_set(tokens: &[Token]) -> bool {
    tokens.windows(2).take(4).any(|pair| are(pair, ["STATEMENT", "SET"]))
        && !tokens.windows(2).next_back().is_some_and(|pair| are(pair, [";", "END"]) || are(pair, ["BEGIN", "END"]))
}

pub fn statements(text: &str) -> Statements<'_> {
    let tokens = lenient_tokens(text);
    let mut texts = Vec::new();
    let mut first = 0;
    for (position, token) in tokens.iter().enumerate() {
        if token.kind == Kind::Symbol && token.text == ";" && !is_open_set(&tokens[first..position]) {
            texts.extend((first < position).then(|| &text[tokens[first].at.offset..=token.at.offset]));
            first = position + 1;
        }
    }
    texts.extend(tokens.get(first).map(|token| text[token.at.offset..].trim_end()));
    Statements { texts, is_complete: first == tokens.len() }
}

/// Returns the value of each string literal, with the offset at which it begins.
pub fn string_literals(text: &str) -> impl Iterator<Item = (usize, String)> {
    lenient_tokens(text)
        .into_iter()
        .filter(|token| token.kind == Kind::String)
        .map(|token| (token.at.offset, token.text))
}
