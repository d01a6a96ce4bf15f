//! Cuts a text into tokens.

use crate::error::{Result, SYNTAX, fail, located, unsupported};

const NAME_BYTES_MAX: usize = 63;
const OPERATOR_SIGNS: &str = "+-*/<>=~!@#%^&|`?";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TokenKind {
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
    pub text: String,
    pub at: usize,
}

/// Returns the tokens of the first statement that has any, and the offset of the next such statement.
pub fn tokens(text: &str) -> Result<(Vec<Token>, Option<usize>)> {
    let mut tokens = Vec::new();
    let mut rest = text;
    let mut end = None;
    loop {
        located(text.len() - rest.len(), skip_blanks(&mut rest))?;
        let at = text.len() - rest.len();
        if let Some(after) = rest.strip_prefix(';') {
            end = end.or(tokens.first().map(|_| at));
            rest = after;
        } else if rest.is_empty() || end.is_some() {
            tokens.push(Token { kind: TokenKind::End, text: String::new(), at: end.unwrap_or(at) });
            return Ok((tokens, (!rest.is_empty()).then_some(at)));
        } else {
            let (kind, mut text) = located(at, token(&mut rest))?;
            if matches!(kind, TokenKind::Word | TokenKind::QuotedName) {
                text.truncate(text.floor_char_boundary(NAME_BYTES_MAX));
            }
            tokens.push(Token { kind, text, at });
        }
    }
}

fn take<'a>(rest: &mut &'a str, length: usize) -> &'a str {
    let taken;
    (taken, *rest) = rest.split_at(length);
    taken
}

fn take_while<'a>(rest: &mut &'a str, fits: impl Fn(char) -> bool) -> &'a str {
    take(rest, rest.len() - rest.trim_start_matches(fits).len())
}

fn skip_blanks(rest: &mut &str) -> Result<()> {
    let mut depth = 0;
    loop {
        match rest.as_bytes() {
            [b'/', b'*', ..] => (depth, *rest) = (depth + 1, &rest[2..]),
            [b'*', b'/', ..] if depth > 0 => (depth, *rest) = (depth - 1, &rest[2..]),
            [] if depth > 0 => return fail(SYNTAX, "unterminated /* comment"),
            [first, ..] if depth > 0 || first.is_ascii_whitespace() => *rest = &rest[rest.ceil_char_boundary(1)..],
            [b'-', b'-', ..] => *rest = rest.trim_start_matches(|letter| !matches!(letter, '\n' | '\r')),
            _ => return Ok(()),
        }
    }
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_' || !letter.is_ascii()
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
        [b'$', ..] => {
            let tag = rest[1..]
                .trim_start_matches(is_letter)
                .strip_prefix('$')
                .map(|after| rest.split_at(rest.len() - after.len()));
            let Some((text, after)) = tag.and_then(|(tag, after)| after.split_once(tag)) else {
                return fail(SYNTAX, "unterminated dollar-quoted string");
            };
            *rest = after;
            (TokenKind::String, text.to_owned())
        }
        [b':', b':', ..] => (TokenKind::Punctuation, take(rest, 2).to_owned()),
        _ if rest.starts_with(is_letter) => {
            (TokenKind::Word, take_while(rest, |letter| is_letter(letter) || letter == '$').to_ascii_lowercase())
        }
        _ if rest.starts_with(|sign| OPERATOR_SIGNS.contains(sign)) => (TokenKind::Operator, operator(rest)),
        _ => (TokenKind::Punctuation, take(rest, 1).to_owned()),
    })
}

fn number(rest: &mut &str) -> Result<String> {
    fn after_digits(text: &str) -> &str {
        text.trim_start_matches(|digit: char| digit.is_ascii_digit())
    }
    let mut after = after_digits(rest);
    after = after.strip_prefix('.').map_or(after, after_digits);
    let exponent = after.strip_prefix(['e', 'E']).map(|signed| signed.strip_prefix(['+', '-']).unwrap_or(signed));
    after = exponent.filter(|digits| after_digits(digits).len() < digits.len()).map_or(after, after_digits);
    if after.starts_with(is_letter) {
        return fail(SYNTAX, "trailing junk after numeric literal");
    }
    Ok(take(rest, rest.len() - after.len()).to_owned())
}

/// An operator ends before a comment. One of SQL's own signs does not end in `+` or `-`, so that `a<-1` compares.
fn operator(rest: &mut &str) -> String {
    let mut signs = take_while(&mut &**rest, |sign| OPERATOR_SIGNS.contains(sign));
    for comment in ["--", "/*"] {
        signs = signs.split(comment).next().unwrap_or_default();
    }
    if signs.chars().all(|sign| "+-*/<>=".contains(sign)) {
        signs = signs.trim_end_matches(['+', '-']);
    }
    match take(rest, signs.len().max(1)) {
        "!=" => "<>",
        other => other,
    }
    .to_owned()
}

fn unquote(rest: &mut &str, has_escapes: bool) -> Result<String> {
    let mut letters = rest.chars();
    let quote = letters.next();
    let mut text = String::new();
    while let Some(letter) = letters.next() {
        if letter == '\\' && has_escapes {
            text.extend(match letters.next() {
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
        } else if Some(letter) != quote {
            text.push(letter);
        } else if letters.as_str().starts_with(letter) {
            text.extend(letters.next());
        } else {
            *rest = letters.as_str();
            return Ok(text);
        }
    }
    fail(SYNTAX, "unterminated quoted string")
}
