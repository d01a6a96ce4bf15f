//! The clauses of the JSON functions. Each becomes an argument, also if it is left out.

use sql_scalar::{Type, Value};

use crate::ast::{Expr, ExprKind};
use crate::error::Result;
use crate::parser::Parser;

impl Parser {
    fn null_of(&self, ty: Type) -> Expr {
        Expr::new(self.at(), ExprKind::Literal(sql_scalar::Expr::literal(Value::Null, ty)))
    }

    fn keyword(&self, word: &str) -> Expr {
        Expr::text(self.at(), word)
    }

    fn document_and_path(&mut self) -> Result<Vec<Expr>> {
        let document = self.operand()?;
        self.expect(",")?;
        Ok(vec![document, self.operand()?])
    }

    fn returning(&mut self) -> Result<Expr> {
        let ty = self.clause("RETURNING", Self::data_type)?;
        Ok(self.null_of(ty.unwrap_or(Type::STRING)))
    }

    /// Returns the behaviour and the default value for ON EMPTY, and then for ON ERROR.
    fn behaviours(&mut self, choices: &[&'static str]) -> Result<[[Expr; 2]; 2]> {
        let mut clauses = [(); 2].map(|()| [self.keyword("NULL"), self.null_of(Type::Null)]);
        while let Some(choice) = self.eat_any(choices) {
            let default = if choice == "DEFAULT" { self.operand()? } else { self.null_of(Type::Null) };
            let is_error = self.expect_any(&["ON EMPTY", "ON ERROR"])? == "ON ERROR";
            clauses[usize::from(is_error)] = [self.keyword(choice), default];
        }
        Ok(clauses)
    }

    pub fn json_exists_arguments(&mut self) -> Result<Vec<Expr>> {
        let mut arguments = self.document_and_path()?;
        let choice = self.eat_any(&["TRUE ON ERROR", "FALSE ON ERROR", "UNKNOWN ON ERROR", "ERROR ON ERROR"]);
        arguments.push(self.keyword(choice.map_or("FALSE", |choice| choice.trim_end_matches(" ON ERROR"))));
        Ok(arguments)
    }

    pub fn json_value_arguments(&mut self) -> Result<Vec<Expr>> {
        let mut arguments = self.document_and_path()?;
        arguments.push(self.returning()?);
        arguments.extend(self.behaviours(&["NULL", "ERROR", "DEFAULT"])?.into_iter().flatten());
        Ok(arguments)
    }

    pub fn json_query_arguments(&mut self) -> Result<Vec<Expr>> {
        let mut arguments = self.document_and_path()?;
        arguments.push(self.returning()?);
        let wrapper = self.eat_any(&["WITHOUT", "WITH CONDITIONAL", "WITH UNCONDITIONAL", "WITH"]);
        if wrapper.is_some() {
            self.expect_any(&["ARRAY WRAPPER", "WRAPPER"])?;
        }
        arguments.push(self.keyword(match wrapper {
            None | Some("WITHOUT") => "WITHOUT",
            Some("WITH CONDITIONAL") => "CONDITIONAL",
            Some(_) => "UNCONDITIONAL",
        }));
        arguments.extend(self.behaviours(&["NULL", "ERROR", "EMPTY ARRAY", "EMPTY OBJECT"])?.map(|[choice, _]| choice));
        Ok(arguments)
    }

    pub fn json_object_arguments(&mut self) -> Result<Vec<Expr>> {
        self.json_constructor("NULL", |parser| {
            // A column can be named key.
            if !parser.sees_at(1, "VALUE") {
                parser.eat("KEY");
            }
            let key = parser.operand()?;
            parser.expect_any(&["VALUE", ":", ","])?;
            Ok(vec![key, parser.expr()?])
        })
    }

    pub fn json_array_arguments(&mut self) -> Result<Vec<Expr>> {
        self.json_constructor("ABSENT", |parser| Ok(vec![parser.expr()?]))
    }

    fn json_constructor(&mut self, on_null: &str, part: fn(&mut Self) -> Result<Vec<Expr>>) -> Result<Vec<Expr>> {
        let clauses = ["NULL ON NULL", "ABSENT ON NULL"];
        let is_empty = self.sees(")") || clauses.iter().any(|clause| self.sees(clause));
        let parts = if is_empty { Vec::new() } else { self.list(part)? };
        let on_null = self.eat_any(&clauses).map_or(on_null, |clause| clause.trim_end_matches(" ON NULL"));
        Ok([self.keyword(on_null)].into_iter().chain(parts.into_iter().flatten()).collect())
    }
}
