//! The names that an expression can use.

use sql_scalar::{Expr, ExprKind, Type, builds_json};
use sql_syntax::ast::Name;
use sql_syntax::{Position, Result};

use crate::error::unknown;
use crate::exprs;
use crate::plan::{Node, Op};

#[derive(Clone)]
pub(super) struct Named {
    pub table: Option<String>,
    pub name: String,
    pub expr: Expr,
    /// Whether only its table's name leads to it, as for the columns of `USING`.
    pub needs_table: bool,
    pub content: Content,
}

/// What is known about a column beyond its type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Unknown,
    /// The result of a JSON constructor, which another one takes without quotes.
    Json,
    /// A string literal.
    Text,
    /// The timestamp of a connector's record.
    RecordTime,
}

/// Confluent's name for the column with a record's timestamp.
pub(super) const ROWTIME: &str = "$rowtime";

impl Content {
    pub fn of(rel: &Node, column: usize) -> Self {
        match &rel.op {
            Op::Filter(_) | Op::Normalize(_) => Self::of(&rel.inputs[0], column),
            Op::Project(exprs) => match &exprs[column].kind {
                ExprKind::Column(column) => Self::of(&rel.inputs[0], *column),
                ExprKind::Call(name, _) if builds_json(name) => Self::Json,
                ExprKind::Literal(sql_scalar::Value::Str(_)) => Self::Text,
                _ => Self::Unknown,
            },
            Op::Scan(scan) => {
                Self::of_metadata(scan.table.table.columns.get(column).and_then(|own| own.metadata.as_deref()))
            }
            _ => Self::Unknown,
        }
    }

    pub fn of_metadata(key: Option<&str>) -> Self {
        if key == Some("timestamp") { Self::RecordTime } else { Self::Unknown }
    }
}

#[derive(Clone, Default)]
pub(super) struct Scope(pub Vec<Named>);

pub(super) fn field(at: Position, row: &Expr, name: &str) -> Result<Expr> {
    let Type::Row(fields) = &row.ty else {
        return at.fail(format!("a value of the type {} has no field '{name}'; only a ROW has fields", row.ty));
    };
    match fields.iter().position(|field| field.name == name) {
        Some(position) => Ok(exprs::field(row, position, &fields[position].ty)),
        None => at.fail(unknown("field", name, fields.iter().map(|field| field.name.as_str()))),
    }
}

pub(super) fn check_unique<'a>(kind: &str, names: impl IntoIterator<Item = &'a Name>) -> Result<()> {
    let mut seen = std::collections::BTreeSet::new();
    let twice = names.into_iter().find(|name| !seen.insert(&name.text));
    twice.map_or(Ok(()), |name| name.at.fail(format!("the {kind} '{}' occurs twice; rename or remove one", name.text)))
}

/// Replaces names with those of a column list, if there is one.
pub(super) fn renamed(names: Vec<String>, given: &[Name]) -> Result<Vec<String>> {
    let Some(first) = given.first() else { return Ok(names) };
    check_unique("column", given)?;
    if given.len() != names.len() {
        return first.at.fail(format!(
            "the column list has {} names, but needs one for each of {}",
            given.len(),
            names.join(", ")
        ));
    }
    Ok(given.iter().map(|name| name.text.clone()).collect())
}

impl Scope {
    pub fn new(table: Option<&str>, names: &[String], exprs: Vec<Expr>) -> Self {
        let named = |(name, expr): (&String, Expr)| Named {
            table: table.map(str::to_owned),
            name: name.clone(),
            expr,
            needs_table: false,
            content: Content::Unknown,
        };
        Self(names.iter().zip(exprs).map(named).collect())
    }

    pub fn with_contents(mut self, contents: impl IntoIterator<Item = Content>) -> Self {
        self.0.iter_mut().zip(contents).for_each(|(named, content)| named.content = content);
        self
    }

    /// Returns the columns of a table, or without one, those of `*`.
    pub fn columns<'a>(&'a self, table: Option<&'a str>) -> impl Iterator<Item = &'a Named> {
        self.0
            .iter()
            .filter(move |named| if table.is_some() { named.table.as_deref() == table } else { !named.needs_table })
    }

    pub fn has_table(&self, name: &str) -> bool {
        self.columns(Some(name)).next().is_some()
    }

    pub fn map(mut self, change: &dyn Fn(&Expr) -> Expr) -> Self {
        self.0.iter_mut().for_each(|named| named.expr = change(&named.expr));
        self
    }

    pub fn find(&self, at: Position, path: &[String]) -> Result<Option<Expr>> {
        for (table, rest) in [(Some(path[0].as_str()), &path[1..]), (None, path)] {
            let [name, fields @ ..] = rest else { continue };
            let is_rowtime = name == ROWTIME && self.columns(table).all(|named| named.name != ROWTIME);
            let is_meant =
                |named: &&Named| if is_rowtime { named.content == Content::RecordTime } else { named.name == *name };
            let mut found = self.columns(table).filter(is_meant);
            let first = found.next();
            match (first, found.find(|other| first.is_some_and(|first| first.expr != other.expr))) {
                (None, _) => {}
                (Some(only), None) => {
                    return fields.iter().try_fold(only.expr.clone(), |row, name| field(at, &row, name)).map(Some);
                }
                (Some(first), Some(other)) if first.table == other.table => {
                    return at.fail(format!("several columns are named '{name}'; rename one with AS"));
                }
                (Some(first), Some(_)) => {
                    let table = first.table.as_deref().unwrap_or("alias");
                    return at
                        .fail(format!("several tables have a column '{name}'; name the table, as in {table}.{name}"));
                }
            }
        }
        if path.last().is_some_and(|name| name == ROWTIME) && (path.len() == 1 || self.has_table(&path[0])) {
            return at.fail(
                "this table has no $rowtime column; declare a column such as ts TIMESTAMP_LTZ(3) METADATA FROM \
                 'timestamp'",
            );
        }
        if path.len() > 1 && self.has_table(&path[0]) {
            let names = self.columns(Some(&path[0])).map(|named| named.name.as_str());
            return at.fail(format!("in '{}' {}", path[0], unknown("column", &path[1], names)));
        }
        Ok(None)
    }

    pub fn missing<T>(&self, at: Position, path: &[String]) -> Result<T> {
        if path.len() == 1 {
            return at.fail(unknown("column", &path[0], self.columns(None).map(|named| named.name.as_str())));
        }
        let mut tables: Vec<&str> = self.0.iter().filter_map(|named| named.table.as_deref()).collect();
        tables.dedup();
        tables.extend(
            self.0.iter().filter(|named| matches!(named.expr.ty, Type::Row(_))).map(|named| named.name.as_str()),
        );
        at.fail(unknown("table or row", &path[0], tables))
    }
}
