//! The parser's place among the tokens, and names.

use super::lexer::{Token, TokenKind, tokens};
use crate::error::{Result, SYNTAX, fail, located, unsupported};

/// Maximum depth of the syntax tree. All later steps recurse as deep.
const DEPTH_MAX: usize = 200;

const RESERVED: &[&str] = &[
    "all",
    "analyse",
    "analyze",
    "and",
    "any",
    "array",
    "as",
    "asc",
    "asymmetric",
    "authorization",
    "binary",
    "both",
    "case",
    "cast",
    "check",
    "collate",
    "collation",
    "column",
    "concurrently",
    "constraint",
    "create",
    "cross",
    "current_catalog",
    "current_date",
    "current_role",
    "current_schema",
    "current_time",
    "current_timestamp",
    "current_user",
    "default",
    "deferrable",
    "desc",
    "distinct",
    "do",
    "else",
    "end",
    "except",
    "false",
    "fetch",
    "for",
    "foreign",
    "freeze",
    "from",
    "full",
    "grant",
    "group",
    "having",
    "ilike",
    "in",
    "initially",
    "inner",
    "intersect",
    "into",
    "is",
    "isnull",
    "join",
    "lateral",
    "leading",
    "left",
    "like",
    "limit",
    "localtime",
    "localtimestamp",
    "natural",
    "not",
    "notnull",
    "null",
    "offset",
    "on",
    "only",
    "or",
    "order",
    "outer",
    "overlaps",
    "placing",
    "primary",
    "references",
    "returning",
    "right",
    "select",
    "session_user",
    "similar",
    "some",
    "symmetric",
    "table",
    "tablesample",
    "then",
    "to",
    "trailing",
    "true",
    "union",
    "unique",
    "user",
    "using",
    "variadic",
    "verbose",
    "when",
    "where",
    "window",
    "with",
];

/// These can name a column, but PostgreSQL writes them in quotes.
const COLUMN_KEYWORDS: &str = "between bigint bit boolean char character coalesce dec decimal exists extract float greatest \
    grouping inout int integer interval least national nchar none normalize nullif numeric out overlay position precision real \
    row setof smallint substring time timestamp treat trim values varchar xmlattributes xmlconcat xmlelement xmlexists \
    xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable";

pub fn keywords() -> impl Iterator<Item = &'static str> {
    RESERVED.iter().copied().chain(COLUMN_KEYWORDS.split(' '))
}

/// Writes a name, in quotes if it needs them.
pub fn quoted(name: &str) -> String {
    let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_'))
        && keywords().all(|word| word != name);
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

/// Reads a text such as `public."Sales"`.
pub fn name_parts(text: &str) -> Result<Vec<String>> {
    Parser::whole(text, |parser| parser.separated(".", Parser::label))
}

pub struct Parser {
    tokens: Vec<Token>,
    pub next: usize,
    depth: usize,
}

impl Parser {
    pub fn new(tokens: Vec<Token>) -> Self {
        Self { tokens, next: 0, depth: 0 }
    }

    /// Parses a value of a statement, in which the error has no place.
    pub fn whole<T>(text: &str, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let parsed = tokens(text).and_then(|(tokens, _)| Self::new(tokens).until_end(rule));
        parsed.or_else(|_| fail("42602", format!("\"{text:.80}\" is not a valid name")))
    }

    pub fn until_end<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let parsed = rule(self)?;
        if self.peek(0).kind == TokenKind::End { Ok(parsed) } else { self.unexpected() }
    }

    pub fn peek(&self, ahead: usize) -> &Token {
        &self.tokens[(self.next + ahead).min(self.tokens.len() - 1)]
    }

    pub fn at(&self) -> usize {
        self.peek(0).at
    }

    pub fn unexpected<T>(&self) -> Result<T> {
        let Token { kind, text, at } = self.peek(0);
        let place = if *kind == TokenKind::End { "end of input".to_owned() } else { format!("or near \"{text:.80}\"") };
        located(*at, fail(SYNTAX, format!("syntax error, or syntax that Millrace does not support, at {place}")))
    }

    pub fn is(&self, ahead: usize, word: &str) -> bool {
        let token = self.peek(ahead);
        token.text == word && !matches!(token.kind, TokenKind::String | TokenKind::QuotedName)
    }

    /// Takes words or signs with blanks between them.
    pub fn sees(&self, words: &str) -> bool {
        words.starts_with(&self.peek(0).text) && words.split(' ').enumerate().all(|(ahead, word)| self.is(ahead, word))
    }

    pub fn eat(&mut self, words: &str) -> bool {
        let is_seen = self.sees(words);
        if is_seen {
            self.next += words.split(' ').count();
        }
        is_seen
    }

    pub fn eat_any(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        choices.iter().copied().find(|words| self.eat(words))
    }

    pub fn expect(&mut self, words: &str) -> Result<()> {
        if self.eat(words) { Ok(()) } else { self.unexpected() }
    }

    pub fn refuse(&self, choices: &[&str]) -> Result<()> {
        let seen = choices.iter().find(|words| self.sees(words));
        located(self.at(), seen.map_or(Ok(()), |words| unsupported(words.trim_end_matches(" (").to_uppercase())))
    }

    pub fn take(&mut self, kind: TokenKind) -> Option<String> {
        let text = Some(self.peek(0)).filter(|token| token.kind == kind)?.text.clone();
        self.next += 1;
        Some(text)
    }

    pub fn integer(&mut self) -> Result<i32> {
        self.take(TokenKind::Number).and_then(|digits| digits.parse().ok()).map_or_else(|| self.unexpected(), Ok)
    }

    /// Reads a name where a reserved word can be one.
    pub fn label(&mut self) -> Result<String> {
        self.take(TokenKind::Word).or_else(|| self.take(TokenKind::QuotedName)).map_or_else(|| self.unexpected(), Ok)
    }

    pub fn sees_name(&self) -> bool {
        let Token { kind, text, .. } = self.peek(0);
        *kind == TokenKind::QuotedName || (*kind == TokenKind::Word && RESERVED.binary_search(&text.as_str()).is_err())
    }

    pub fn name(&mut self) -> Result<String> {
        if self.sees_name() { self.label() } else { self.unexpected() }
    }

    pub fn clause<T>(&mut self, words: &str, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        self.eat(words).then(|| rule(self)).transpose()
    }

    pub fn separated<T>(&mut self, separator: &str, rule: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![rule(self)?];
        while self.eat(separator) {
            items.push(rule(self)?);
        }
        Ok(items)
    }

    /// Reads a list after some words, or nothing.
    pub fn list_after<T>(&mut self, words: &str, rule: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.eat(words) { self.separated(",", rule) } else { Ok(Vec::new()) }
    }

    pub fn enclosed<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect("(")?;
        let parsed = rule(self)?;
        self.expect(")").map(|()| parsed)
    }

    pub fn enclosed_list<T>(&mut self, rule: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.enclosed(|parser| parser.separated(",", rule))
    }

    /// Counts a level of the tree until the enclosing [`Self::nested`] ends.
    pub fn deepen(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            fail("54001", format!("the statement is nested over {DEPTH_MAX} levels deep"))
        } else {
            Ok(())
        }
    }

    pub fn nested<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let depth = self.depth;
        let parsed = self.deepen().and_then(|()| rule(self));
        self.depth = depth;
        parsed
    }
}
