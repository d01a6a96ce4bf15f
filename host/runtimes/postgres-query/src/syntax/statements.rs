//! Parses statements: queries and session commands.

use millrace_postgres_calls::Command;

use super::ast::{Statement, TypeName};
use super::lexer::{TokenKind, tokens};
use super::parser::Parser;
use crate::error::{Result, fail, sqlstate, unsupported, with_offset};

const WRITE_STATEMENTS: [&str; 12] = [
    "alter", "comment", "create", "delete", "drop", "grant", "insert", "merge", "refresh", "revoke", "truncate",
    "update",
];
const UNSUPPORTED_STATEMENTS: [&str; 11] =
    ["analyze", "call", "copy", "do", "execute", "explain", "listen", "lock", "move", "prepare", "vacuum"];
/// Transaction modes that are accepted and have no effect.
const TRANSACTION_MODES: [&str; 7] = [
    ",",
    "isolation level read committed",
    "isolation level read uncommitted",
    "read only",
    "read write",
    "deferrable",
    "not deferrable",
];

/// Parses the first statement of a script. Also returns the offset of the next one.
pub fn first_statement(text: &str) -> Result<(Statement, Option<usize>)> {
    let (tokens, next) = tokens(text)?;
    Ok((Parser::new(tokens).until_end(Parser::statement)?, next))
}

/// Parses the text of a `regtype` literal.
pub fn type_name(text: &str) -> Result<TypeName> {
    Parser::parse_embedded(text, Parser::type_name)
}

impl Parser {
    fn statement(&mut self) -> Result<Statement> {
        if self.starts_query(0) || self.next_is("(") {
            return Ok(Statement::Query(self.query()?.into(), Command::Select));
        }

        if let Some(verb) = self.eat_any(&WRITE_STATEMENTS) {
            let verb = verb.to_uppercase();
            return fail(
                sqlstate::READ_ONLY_SQL_TRANSACTION,
                format!("cannot execute {verb}: the PostgreSQL port is read-only; change tables with `millrace sql`"),
            );
        }

        self.reject(&UNSUPPORTED_STATEMENTS)?;
        if self.eat("show") {
            return self.setting_name().map(Statement::Show);
        }

        if self.eat("declare") {
            let cursor = self.name()?;
            self.eat("no scroll");
            self.expect("cursor")?;
            let is_held = self.eat_any(&["with hold", "without hold"]) == Some("with hold");
            self.expect("for")?;
            return Ok(Statement::Query(self.query()?.into(), Command::Declare { cursor, is_held }));
        }
        self.command().map(Statement::Command)
    }

    fn command(&mut self) -> Result<Command> {
        if let Some(verb) = self.eat_any(&["begin", "start", "commit", "end", "rollback", "abort"]) {
            self.eat_any(&["work", "transaction"]);
            return match verb {
                "begin" | "start" => self.transaction_modes().map(|()| Command::Begin),
                "commit" | "end" => Ok(Command::Commit),
                _ if self.eat_any(&["to savepoint", "to"]).is_some() => self.name().map(Command::RollbackTo),
                _ => Ok(Command::Rollback),
            };
        }

        if self.eat_any(&["set transaction", "set session characteristics as transaction"]).is_some() {
            return self.transaction_modes().map(|()| Command::Other("SET".to_owned()));
        }

        let verbs =
            ["savepoint", "release", "set", "reset", "discard all", "deallocate", "close", "fetch", "unlisten *"];
        Ok(match self.eat_any(&verbs) {
            // If there are tokens, the caller reports them as a syntax error.
            None => Command::Empty,
            Some("savepoint") => Command::Savepoint(self.name()?),
            Some("release") => {
                self.eat("savepoint");
                Command::Release(self.name()?)
            }
            Some("set") => self.set()?,
            Some("reset") => Command::Reset(self.unless_all(Self::setting_name)?),
            Some("discard all") => Command::DiscardAll,
            Some("deallocate") => {
                self.eat("prepare");
                Command::Deallocate(self.unless_all(Self::name)?)
            }
            Some("close") => Command::Close(self.unless_all(Self::name)?),
            Some("fetch") => self.fetch()?,
            Some(_) => Command::Other("UNLISTEN".to_owned()),
        })
    }

    /// Parses `ALL` as `None`, and anything else with `rule`.
    fn unless_all<T>(&mut self, rule: fn(&mut Self) -> Result<T>) -> Result<Option<T>> {
        if self.eat("all") { Ok(None) } else { rule(self).map(Some) }
    }

    fn transaction_modes(&mut self) -> Result<()> {
        while self.eat_any(&TRANSACTION_MODES).is_some() {}
        if self.next_is("isolation") {
            return with_offset(
                self.offset(),
                unsupported("this isolation level; each statement reads the latest checkpoint, as in READ COMMITTED"),
            );
        }
        Ok(())
    }

    fn fetch(&mut self) -> Result<Command> {
        self.reject(&["prior", "first", "last", "absolute", "relative", "backward"])?;
        self.eat_any(&["forward", "next"]);
        let count =
            self.unless_all(|parser| if parser.peek(0).kind == TokenKind::Number { parser.integer() } else { Ok(1) })?;
        if count == Some(0) {
            return unsupported("FETCH 0");
        }

        self.eat_any(&["from", "in"]);
        Ok(Command::Fetch { cursor: self.name()?, count: count.map(|count| count.unsigned_abs().into()) })
    }

    /// Parses the name of a setting, including SQL's special spellings.
    fn setting_name(&mut self) -> Result<String> {
        let aliases = [
            ("time zone", "timezone"),
            ("transaction isolation level", "transaction_isolation"),
            ("names", "client_encoding"),
        ];

        match aliases.iter().find(|(words, _)| self.eat(words)) {
            Some((_, name)) => Ok((*name).to_owned()),
            None => Ok(self.separated(".", Self::label)?.join(".")),
        }
    }

    fn set(&mut self) -> Result<Command> {
        let is_local = self.eat_any(&["local", "session"]) == Some("local");
        let name = self.setting_name()?;
        self.eat_any(&["to", "="]);

        let part = |parser: &mut Self| match parser.take(TokenKind::String).or_else(|| parser.take(TokenKind::Number)) {
            Some(literal) => Ok(literal),
            None => parser.label(),
        };
        let value = if self.eat_any(&["default", "local"]).is_some() {
            None
        } else {
            Some(self.separated(",", part)?.join(", "))
        };
        Ok(Command::Set { name, value, is_local })
    }
}
