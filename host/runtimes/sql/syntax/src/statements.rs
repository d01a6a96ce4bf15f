//! Statements.

use crate::ast::{Function, Insert, Located, Name, ObjectKind, OnConflict, Options, Returns, Statement, View};
use crate::error::Result;
use crate::lexer::{Kind, Token, tokens};
use crate::parser::{DEFAULT_PATH, Parser};

/// Parses a file. Variables replace `${name}` within string literals, so their values cannot change the statement.
pub fn parse(file: usize, text: &str, variables: &[(String, String)]) -> Result<Vec<Located>> {
    let mut tokens = tokens(file, text)?;
    tokens.iter_mut().filter(|token| token.kind == Kind::String).for_each(|token| substitute(token, variables));
    let mut parser = Parser::new(text, tokens);
    let mut statements = Vec::new();
    loop {
        while parser.eat(";") {}
        if parser.peek(0).kind == Kind::End {
            return Ok(statements);
        }
        let at = parser.at();
        let statement = parser.statement()?;
        let is_temporary = std::mem::take(&mut parser.is_temporary);
        statements.push(Located { at, statement, end: parser.at().offset, is_temporary });
        if !parser.sees(";") && parser.peek(0).kind != Kind::End {
            return parser.expected("';' at the end of the statement");
        }
    }
}

fn substitute(token: &mut Token, variables: &[(String, String)]) {
    let mut parts = token.text.split("${");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let mut known = variables.iter().rev();
        let found = known.find_map(|(name, value)| Some([value.as_str(), part.strip_prefix(name)?.strip_prefix('}')?]));
        text.extend(found.unwrap_or(["${", part]));
    }
    token.text = text;
}

impl Parser {
    fn statement(&mut self) -> Result<Statement> {
        for word in ["UPDATE", "DELETE", "MERGE", "TRUNCATE"] {
            self.refuse(
                word,
                "to replace rows, INSERT INTO a table that has a primary key; a stream also needs \
                 'changelog-mode' = 'upsert'",
            )?;
        }
        if self.eat("ALTER TABLE") {
            return self.alter_table();
        }
        if self.eat("ALTER MATERIALIZED TABLE") {
            return self.alter_materialized();
        }
        if let Some(verb) = self.eat_any(&["USE CATALOG", "USE"]) {
            let name = self.object_name()?;
            return match (verb, DEFAULT_PATH.contains(&name.text.as_str())) {
                ("USE", true) => Ok(Statement::NoEffect),
                ("USE", false) => name
                    .at
                    .fail("the only database is default_database; to persist definitions, run USE CATALOG millrace"),
                (_, true) => Ok(Statement::UseCatalog { is_persistent: false }),
                _ if name.text == "millrace" => Ok(Statement::UseCatalog { is_persistent: true }),
                _ => name.at.fail("unknown catalog; use default_catalog (temporary) or millrace (persistent)"),
            };
        }
        for words in ["CREATE CATALOG", "CREATE DATABASE"] {
            self.refuse(words, "to persist table definitions, run USE CATALOG millrace before CREATE TABLE")?;
        }
        self.refuse(
            "ALTER",
            "use ALTER TABLE or ALTER MATERIALIZED TABLE, or CREATE OR REPLACE for a view or function",
        )?;
        Ok(match self.eat_any(&["CREATE", "DROP", "SET", "RESET", "EXPLAIN", "SHOW", "DESCRIBE", "DESC"]) {
            None => self.job()?,
            Some("CREATE") => self.create()?,
            Some("DROP") => Statement::Drop {
                kind: self.object_kind()?,
                if_exists: self.eat("IF EXISTS"),
                name: self.object_name()?,
            },
            Some("SET") if self.sees(";") || self.peek(0).kind == Kind::End => Statement::ShowSettings,
            Some("SET") => self.option().map(|(key, value)| Statement::Set(key, value))?,
            Some("RESET") => Statement::Reset((self.peek(0).kind == Kind::String).then(|| self.take())),
            Some("EXPLAIN") => {
                self.eat_any(&["PLAN FOR", "CHANGELOG_MODE"]);
                Statement::Explain(self.job()?.into())
            }
            Some("SHOW") => self.show()?,
            Some(_) => Statement::Describe(self.object_name()?),
        })
    }

    fn show(&mut self) -> Result<Statement> {
        let choices =
            ["TABLES", "VIEWS", "USER FUNCTIONS", "MATERIALIZED TABLES", "CREATE", "CATALOGS", "CURRENT CATALOG"];
        Ok(match self.expect_any(&choices)? {
            "TABLES" => Statement::Show(ObjectKind::Table),
            "VIEWS" => Statement::Show(ObjectKind::View),
            "USER FUNCTIONS" => Statement::Show(ObjectKind::Function),
            "MATERIALIZED TABLES" => Statement::Show(ObjectKind::MaterializedTable),
            "CREATE" => Statement::ShowCreate(self.object_kind()?, self.object_name()?),
            other => Statement::ShowCatalogs { only_current: other != "CATALOGS" },
        })
    }

    fn job(&mut self) -> Result<Statement> {
        self.eat("EXECUTE");
        if self.eat_any(&["STATEMENT SET BEGIN", "BEGIN STATEMENT SET ;"]).is_some() {
            let mut inserts = Vec::new();
            while inserts.is_empty() || !self.eat("END") {
                inserts.push(self.insert()?);
                self.expect(";")?;
            }
            Ok(Statement::Inserts(inserts))
        } else if self.sees("INSERT") {
            Ok(Statement::Inserts(vec![self.insert()?]))
        } else if ["SELECT", "WITH", "VALUES", "TABLE", "("].iter().any(|word| self.sees(word)) {
            Ok(Statement::Query(self.query()?.into()))
        } else {
            self.expected("a statement such as SELECT, INSERT or CREATE")
        }
    }

    fn insert(&mut self) -> Result<Insert> {
        self.refuse("INSERT OVERWRITE", "a streaming job only adds to a table; use INSERT INTO")?;
        self.expect("INSERT INTO")?;
        let table = self.object_name()?;
        let options = self.table_hints()?;
        let value = |parser: &mut Self| Ok((parser.name()?, parser.clause("=", Self::operand)?));
        let partition = if self.eat("PARTITION") { self.enclosed(value)? } else { Vec::new() };
        let insert = Insert { table, options, partition, columns: self.column_names()?, query: self.query()? };
        self.eat("ON CONFLICT DO DEDUPLICATE");
        Ok(insert)
    }

    fn object_kind(&mut self) -> Result<ObjectKind> {
        if self.eat("MATERIALIZED TABLE") {
            return Ok(ObjectKind::MaterializedTable);
        }
        self.is_temporary = self.eat_any(&["TEMPORARY SYSTEM", "TEMPORARY"]).is_some();
        Ok(match self.expect_any(&["TABLE", "VIEW", "FUNCTION"])? {
            "TABLE" => ObjectKind::Table,
            "VIEW" => ObjectKind::View,
            _ => ObjectKind::Function,
        })
    }

    fn create(&mut self) -> Result<Statement> {
        let replaces = self.eat("OR REPLACE") || (self.sees("OR ALTER MATERIALIZED") && self.eat("OR ALTER"));
        let on_conflict = if replaces { OnConflict::Replace } else { OnConflict::Fail };
        let kind = self.object_kind()?;
        let on_conflict = if self.eat("IF NOT EXISTS") { OnConflict::Keep } else { on_conflict };
        let name = self.object_name()?;
        Ok(match kind {
            ObjectKind::Table => {
                let table = self.table_definition(name)?.into();
                let query = self.clause("AS", Self::query)?.map(Box::new);
                let has_data = query.is_some() && !self.eat("WITH NO DATA");
                Statement::CreateTable { table, on_conflict, query, has_data }
            }
            ObjectKind::MaterializedTable => {
                Statement::CreateMaterialized { table: self.materialized_table(name)?.into(), on_conflict }
            }
            ObjectKind::View => {
                let (view, written) = self.written(|parser| parser.view_definition(name))?;
                Statement::CreateView { view: view.into(), on_conflict, written }
            }
            ObjectKind::Function => {
                let (function, written) = self.written(|parser| parser.function_definition(name))?;
                Statement::CreateFunction { function, on_conflict, written }
            }
        })
    }

    fn view_definition(&mut self, name: Name) -> Result<View> {
        let columns = self.column_names()?;
        self.clause("COMMENT", Self::string)?;
        self.expect("AS")?;
        Ok(View { name, columns, query: self.query()? })
    }

    fn function_definition(&mut self, name: Name) -> Result<Function> {
        if !self.sees("(") {
            return self.at().fail(
                "a function must declare its argument and result types, as in CREATE FUNCTION f(s STRING) \
                     RETURNS INT AS 'component.f'",
            );
        }
        let arguments = self.enclosed(|parser| {
            if parser.peek(1).kind == Kind::Word {
                parser.name()?;
            }
            parser.data_type()
        })?;
        self.expect("RETURNS")?;
        let returns = if self.eat("TABLE") {
            Returns::Table(self.enclosed(Self::field)?)
        } else {
            Returns::Scalar(self.data_type()?)
        };
        self.expect("AS")?;
        let target = self.string()?;
        self.clause("LANGUAGE", Self::name)?;
        Ok(Function { name, arguments, returns, target })
    }

    fn option(&mut self) -> Result<(Name, String)> {
        let key = self.string()?;
        self.expect("=")?;
        Ok((key, self.string()?.text))
    }

    pub fn options(&mut self) -> Result<Options> {
        let mut values = std::collections::BTreeMap::new();
        let mut options = Vec::new();
        for (key, value) in self.enclosed(Self::option)? {
            match values.insert(key.text.clone(), value.clone()) {
                None => options.push((key, value)),
                Some(earlier) if earlier == value => {}
                Some(_) => return key.at.fail(format!("the option '{}' has two values; remove one", key.text)),
            }
        }
        Ok(options)
    }
}
