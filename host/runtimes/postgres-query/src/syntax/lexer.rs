//! Splits a statement into tokens. Functions that take `rest` advance it past what they consume.

use crate::error::{Result, fail, sqlstate, unsupported, with_offset};

/// As in PostgreSQL, longer identifiers are truncated.
pub const NAME_BYTES_MAX: usize = 63;
const OPERATOR_CHARS: &str = "+-*/<>=~!@#%^&|`?";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TokenKind {
    /// A keyword or an unquoted identifier, in lower case.
    Word,
    QuotedName,
    String,
    Number,
    Parameter,
    Operator,
    Punctuation,
    End,
}

pub struct Token {
    pub kind: TokenKind,
    /// Without quotes, and with escapes resolved.
    pub text: String,
    pub offset: usize,
}

/// Tokenizes the first non-empty statement. Also returns the offset of the next one, if there is one.
pub fn tokens(text: &str) -> Result<(Vec<Token>, Option<usize>)> {
    let mut tokens = Vec::new();
    let mut rest = text;
    let mut end = None;
    loop {
        with_offset(text.len() - rest.len(), skip_whitespace(&mut rest))?;
        let offset = text.len() - rest.len();
        if let Some(after) = rest.strip_prefix(';') {
            if end.is_none() && !tokens.is_empty() {
                end = Some(offset);
            }
            rest = after;
        } else if rest.is_empty() || end.is_some() {
            tokens.push(Token { kind: TokenKind::End, text: String::new(), offset: end.unwrap_or(offset) });
            return Ok((tokens, (!rest.is_empty()).then_some(offset)));
        } else {
            let (kind, mut text) = with_offset(offset, token(&mut rest))?;
            if matches!(kind, TokenKind::Word | TokenKind::QuotedName) {
                text.truncate(text.floor_char_boundary(NAME_BYTES_MAX));
            }
            tokens.push(Token { kind, text, offset });
        }
    }
}

fn take<'a>(rest: &mut &'a str, length: usize) -> &'a str {
    let taken;
    (taken, *rest) = rest.split_at(length);
    taken
}

fn take_while<'a>(rest: &mut &'a str, predicate: impl Fn(char) -> bool) -> &'a str {
    take(rest, rest.len() - rest.trim_start_matches(predicate).len())
}

/// Skips whitespace and comments. Block comments can nest.
fn skip_whitespace(rest: &mut &str) -> Result<()> {
    let mut depth = 0;
    loop {
        match rest.as_bytes() {
            [b'/', b'*', ..] => {
                depth += 1;
                take(rest, 2);
            }
            [b'*', b'/', ..] if depth > 0 => {
                depth -= 1;
                take(rest, 2);
            }
            [] if depth > 0 => return fail(sqlstate::SYNTAX_ERROR, "unterminated /* comment"),
            [first, ..] if depth > 0 || first.is_ascii_whitespace() => *rest = &rest[rest.ceil_char_boundary(1)..],
            [b'-', b'-', ..] => *rest = rest.trim_start_matches(|ch| !matches!(ch, '\n' | '\r')),
            _ => return Ok(()),
        }
    }
}

fn is_identifier_char(ch: char) -> bool {
    ch.is_ascii_alphanumeric() || ch == '_' || !ch.is_ascii()
}

fn token(rest: &mut &str) -> Result<(TokenKind, String)> {
    Ok(match rest.as_bytes() {
        [b'\'', ..] => (TokenKind::String, unquote(rest, false)?),
        [b'"', ..] => (TokenKind::QuotedName, unquote(rest, false)?),
        [b'e' | b'E', b'\'', ..] => {
            take(rest, 1);
            (TokenKind::String, unquote(rest, true)?)
        }
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => (TokenKind::Number, number(rest)?),
        [b'$', b'0'..=b'9', ..] => {
            take(rest, 1);
            (TokenKind::Parameter, number(rest)?)
        }
        [b'$', ..] => (TokenKind::String, dollar_quoted(rest)?),
        [b':', b':', ..] => (TokenKind::Punctuation, take(rest, 2).to_owned()),
        _ if rest.starts_with(is_identifier_char) => {
            (TokenKind::Word, take_while(rest, |ch| is_identifier_char(ch) || ch == '$').to_ascii_lowercase())
        }
        _ if rest.starts_with(|ch| OPERATOR_CHARS.contains(ch)) => (TokenKind::Operator, operator(rest)),
        _ => (TokenKind::Punctuation, take(rest, 1).to_owned()),
    })
}

/// Reads `$tag$text$tag$`. The tag may be empty.
fn dollar_quoted(rest: &mut &str) -> Result<String> {
    if let Some(body) = rest[1..].trim_start_matches(is_identifier_char).strip_prefix('$') {
        let delimiter = &rest[..rest.len() - body.len()];
        if let Some((text, after)) = body.split_once(delimiter) {
            *rest = after;
            return Ok(text.to_owned());
        }
    }
    fail(sqlstate::SYNTAX_ERROR, "unterminated dollar-quoted string")
}

fn number(rest: &mut &str) -> Result<String> {
    let is_digit = |ch: char| ch.is_ascii_digit();

    let mut after = rest.trim_start_matches(is_digit);
    if let Some(fraction) = after.strip_prefix('.') {
        after = fraction.trim_start_matches(is_digit);
    }
    if let Some(exponent) = after.strip_prefix(['e', 'E']) {
        let digits = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        if digits.starts_with(is_digit) {
            after = digits.trim_start_matches(is_digit);
        }
    }

    if after.starts_with(is_identifier_char) {
        return fail(sqlstate::SYNTAX_ERROR, "trailing junk after numeric literal");
    }
    Ok(take(rest, rest.len() - after.len()).to_owned())
}

/// Reads an operator, which may be any sequence of operator characters up to the start of a comment.
fn operator(rest: &mut &str) -> String {
    let mut lookahead = *rest;
    let mut symbol = take_while(&mut lookahead, |ch| OPERATOR_CHARS.contains(ch));
    for comment in ["--", "/*"] {
        symbol = symbol.split(comment).next().unwrap_or_default();
    }

    // An operator made only of standard characters cannot end in a sign, so `a<-1` means `a < -1`.
    if symbol.chars().all(|ch| "+-*/<>=".contains(ch)) {
        symbol = symbol.trim_end_matches(['+', '-']);
    }
    match take(rest, symbol.len().max(1)) {
        "!=" => "<>",
        other => other,
    }
    .to_owned()
}

/// Reads a quoted string or identifier. `has_escapes` enables the backslash escapes of `E'...'`.
fn unquote(rest: &mut &str, has_escapes: bool) -> Result<String> {
    let mut chars = rest.chars();
    let quote = chars.next();
    let mut text = String::new();
    while let Some(ch) = chars.next() {
        if ch == '\\' && has_escapes {
            text.extend(match chars.next() {
                Some('b') => Some('\x08'),
                Some('f') => Some('\x0c'),
                Some('n') => Some('\n'),
                Some('r') => Some('\r'),
                Some('t') => Some('\t'),
                Some('0'..='7' | 'x' | 'u' | 'U') => {
                    return unsupported("numeric escapes in strings; write the character itself, or use chr()");
                }
                other => other,
            });
        } else if Some(ch) != quote {
            text.push(ch);
        } else if chars.as_str().starts_with(ch) {
            // A doubled quote stands for itself.
            text.extend(chars.next());
        } else {
            *rest = chars.as_str();
            return Ok(text);
        }
    }
    fail(sqlstate::SYNTAX_ERROR, "unterminated quoted string")
}
