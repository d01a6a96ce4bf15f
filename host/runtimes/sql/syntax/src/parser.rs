//! The cursor over tokens. The other files add the grammar's rules to it.

use sql_scalar::suggestion;

use crate::ast::Name;
use crate::dialects;
use crate::error::{Position, Result};
use crate::lexer::{Kind, Token};
use crate::quoting::quoted_text;

/// Maximum depth of parentheses, calls, subqueries and types within each other.
pub(crate) const NESTING_MAX: usize = 64;
/// Maximum number of characters of a token that an error quotes.
const QUOTED_CHARS_MAX: usize = 40;

/// Words that need backticks to be a name. Flink reserves many more.
const RESERVED: &str = "ALL AND AS BETWEEN BY CASE CREATE CROSS DISTINCT ELSE END EXCEPT EXISTS FALSE FETCH FOR FROM FULL GROUP \
    HAVING IN INNER INSERT INTERSECT INTERVAL INTO IS JOIN LATERAL LEFT LIKE LIMIT MATCH_RECOGNIZE MINUS NATURAL NOT NULL OFFSET ON OR \
    ORDER OUTER OVER QUALIFY RIGHT SELECT TABLE TABLESAMPLE THEN TRUE UNION USING VALUES WHEN WHERE WINDOW WITH";

/// The catalog that lasts for a script, and the only database.
pub(crate) const DEFAULT_PATH: [&str; 2] = ["default_catalog", "default_database"];

pub(crate) struct Parser {
    source: String,
    tokens: Vec<Token>,
    next: usize,
    nesting: usize,
    /// How many parts of nested types were `NOT NULL` so far.
    pub required_parts: usize,
    /// How many decimal types had no precision so far.
    pub bare_decimals: usize,
    /// Whether the statement says `TEMPORARY`.
    pub is_temporary: bool,
}

pub(crate) fn is_reserved(word: &str) -> bool {
    RESERVED.split(' ').any(|reserved| reserved.eq_ignore_ascii_case(word))
}

impl Parser {
    pub fn new(source: &str, tokens: Vec<Token>) -> Self {
        let source = source.to_owned();
        Self { source, tokens, next: 0, nesting: 0, required_parts: 0, bare_decimals: 0, is_temporary: false }
    }

    /// Also returns the text that a rule has read, with the values of its variables. It has no comments, which may hold
    /// a password.
    pub fn written<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, String)> {
        let first = self.next;
        let parsed = rule(self)?;
        let mut text = String::new();
        let mut end = self.tokens[first].at.offset;
        for token in &self.tokens[first..self.next] {
            let gap = &self.source[std::mem::replace(&mut end, token.end)..token.at.offset];
            match gap.rsplit_once('\n') {
                _ if gap.trim().is_empty() => text += gap,
                Some((_, indent)) if indent.trim().is_empty() => text.extend(["\n", indent]),
                _ => text.push(' '),
            }
            match token.kind {
                Kind::String => text += &quoted_text(&token.text),
                _ => text += &self.source[token.at.offset..token.end],
            }
        }
        Ok((parsed, text))
    }

    pub fn peek(&self, ahead: usize) -> &Token {
        &self.tokens[(self.next + ahead).min(self.tokens.len() - 1)]
    }

    pub fn at(&self) -> Position {
        self.peek(0).at
    }

    pub fn take(&mut self) -> Name {
        let token = self.peek(0);
        let name = Name { text: token.text.clone(), at: token.at };
        self.next = (self.next + 1).min(self.tokens.len() - 1);
        name
    }

    pub fn sees_at(&self, ahead: usize, word: &str) -> bool {
        let token = self.peek(ahead);
        matches!(token.kind, Kind::Word | Kind::Symbol) && token.text.eq_ignore_ascii_case(word)
    }

    /// Returns whether these keywords and symbols, with blanks between them, come next.
    pub fn sees(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(ahead, word)| self.sees_at(ahead, word))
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
        if self.eat(words) { Ok(()) } else { self.expected(&format!("'{words}'")) }
    }

    pub fn expect_any(&mut self, choices: &[&'static str]) -> Result<&'static str> {
        self.eat_any(choices).map_or_else(|| self.expected(&format!("one of {}", choices.join(", "))), Ok)
    }

    /// Fails if these words come next.
    pub fn refuse(&self, words: &str, advice: &str) -> Result<()> {
        if self.sees(words) { self.at().fail(format!("{words} is not supported; {advice}")) } else { Ok(()) }
    }

    pub fn expected<T>(&self, what: &str) -> Result<T> {
        if let Some(error) = dialects::syntax_error(&self.tokens, self.next) {
            return Err(error);
        }

        let token = self.peek(0);
        if token.kind == Kind::End {
            return token.at.fail(format!("expected {what}, but reached the end of the input"));
        }
        // A misspelled keyword passes for an alias, so the error comes one token later.
        let words = self.tokens[self.next.saturating_sub(1)..=self.next].iter();
        let mut words = words.filter(|word| word.kind == Kind::Word && word.text.len() > 3 && !is_reserved(&word.text));
        let advice = words.find_map(|word| {
            let meant = suggestion(&word.text, RESERVED.split(' '))?;
            Some(format!("; did you mean {meant} instead of {}?", word.text))
        });
        let found: String = token.text.chars().take(QUOTED_CHARS_MAX).collect();
        token.at.fail(format!("expected {what}, but found '{found}'{}", advice.unwrap_or_default()))
    }

    pub fn sees_name(&self) -> bool {
        let token = self.peek(0);
        token.kind == Kind::QuotedName || token.kind == Kind::Word && !is_reserved(&token.text)
    }

    pub fn name(&mut self) -> Result<Name> {
        if self.sees_name() {
            Ok(self.take())
        } else if self.peek(0).kind == Kind::Word {
            let word = self.take();
            word.at.fail(format!("expected a name, but {0} is a keyword; to use it as a name, write `{0}`", word.text))
        } else {
            self.expected("a name")
        }
    }

    /// Reads the name of a table, view or function.
    pub fn object_name(&mut self) -> Result<Name> {
        let mut name = self.name()?;
        while self.eat(".") {
            if !DEFAULT_PATH.contains(&name.text.as_str()) {
                return name
                    .at
                    .fail(format!("names cannot be qualified with a catalog or database; remove '{}.'", name.text));
            }
            name = self.name()?;
        }
        Ok(name)
    }

    pub fn string(&mut self) -> Result<Name> {
        if self.peek(0).kind == Kind::String { Ok(self.take()) } else { self.expected("text in single quotes") }
    }

    pub fn count(&mut self) -> Result<u64> {
        let token = self.peek(0);
        let Some(count) = token.text.parse().ok().filter(|_| token.kind == Kind::Number) else {
            return self.expected("a whole number");
        };
        self.take();
        Ok(count)
    }

    /// Reads items with commas between them.
    pub fn list<T>(&mut self, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Reads a list in parentheses, which may be empty.
    pub fn enclosed<T>(&mut self, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.expect("(")?;
        let items = if self.sees(")") { Vec::new() } else { self.list(item)? };
        if self.eat(")") { Ok(items) } else { self.expected("',' or ')'") }
    }

    /// Reads a clause if its keywords come next.
    pub fn clause<T>(&mut self, words: &str, content: fn(&mut Self) -> Result<T>) -> Result<Option<T>> {
        self.eat(words).then(|| content(self)).transpose()
    }

    pub fn list_clause<T>(&mut self, words: &str, item: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.eat(words) { self.list(item) } else { Ok(Vec::new()) }
    }

    /// Goes one level deeper, until the enclosing [`Self::nested`] ends.
    pub fn descend(&mut self) -> Result<()> {
        self.nesting += 1;
        if self.nesting > NESTING_MAX {
            return self
                .at()
                .fail(format!("the statement is nested more than {NESTING_MAX} levels deep; move a part into a view"));
        }
        Ok(())
    }

    pub fn nested<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let nesting = self.nesting;
        self.descend()?;
        let parsed = rule(self);
        self.nesting = nesting;
        parsed
    }
}
