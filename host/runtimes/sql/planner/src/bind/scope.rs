//! Scopes map the names that an expression can use to columns.

use sql_scalar::{Expr, ExprKind, Type, builds_json};
use sql_syntax::ast::Name;
use sql_syntax::{Position, Result};

use crate::error::unknown;
use crate::exprs;
use crate::plan::{Node, Op};

/// A column that is in scope.
#[derive(Clone)]
pub(super) struct ScopeColumn {
    /// The table name or alias that qualifies it.
    pub table: Option<String>,
    pub name: String,
    pub expr: Expr,
    /// Whether another column hides its unqualified name, as the merged column of `USING` does. `*` omits it then.
    pub needs_qualifier: bool,
    pub content: Content,
}

/// What is known about a column beyond its type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Unknown,
    /// The result of a JSON constructor, which another JSON constructor embeds without quoting it.
    Json,
    /// A string literal.
    Text,
    /// The timestamp of a connector's record.
    RecordTime,
}

/// Confluent's name for the column with a record's timestamp.
pub(super) const ROWTIME: &str = "$rowtime";

impl Content {
    /// Traces a column through filters and projections to its definition.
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

    /// Returns the content of a table's column from its `METADATA` key.
    pub fn of_metadata(key: Option<&str>) -> Self {
        if key == Some("timestamp") { Self::RecordTime } else { Self::Unknown }
    }
}

/// The visible columns, in the order in which `*` lists them.
#[derive(Clone, Default)]
pub(super) struct Scope(pub Vec<ScopeColumn>);

/// Binds `row.name`.
pub(super) fn field(at: Position, row: &Expr, name: &str) -> Result<Expr> {
    let Type::Row(fields) = &row.ty else {
        return at.fail(format!("a value of the type {} has no field '{name}'; only a ROW has fields", row.ty));
    };
    match fields.iter().position(|field| field.name == name) {
        Some(position) => Ok(exprs::field(row, position, &fields[position].ty)),
        None => at.fail(unknown("field", name, fields.iter().map(|field| field.name.as_str()))),
    }
}

/// Fails at the first repeated name. `kind` is the noun for the message.
pub(super) fn check_unique<'a>(kind: &str, names: impl IntoIterator<Item = &'a Name>) -> Result<()> {
    let mut seen = std::collections::BTreeSet::new();
    for name in names {
        if !seen.insert(&name.text) {
            return name.at.fail(format!("the {kind} '{}' occurs twice; rename or remove one", name.text));
        }
    }
    Ok(())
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
    /// Creates a scope with one column for each name.
    pub fn new(table: Option<&str>, names: &[String], exprs: Vec<Expr>) -> Self {
        let named = |(name, expr): (&String, Expr)| ScopeColumn {
            table: table.map(str::to_owned),
            name: name.clone(),
            expr,
            needs_qualifier: false,
            content: Content::Unknown,
        };
        Self(names.iter().zip(exprs).map(named).collect())
    }

    /// Sets the content of each column.
    pub fn with_contents(mut self, contents: impl IntoIterator<Item = Content>) -> Self {
        for (column, content) in self.0.iter_mut().zip(contents) {
            column.content = content;
        }
        self
    }

    /// Returns the columns of `table.*`, or of `*` if there is no table.
    pub fn columns<'a>(&'a self, table: Option<&'a str>) -> impl Iterator<Item = &'a ScopeColumn> {
        self.0.iter().filter(move |column| match table {
            Some(_) => column.table.as_deref() == table,
            None => !column.needs_qualifier,
        })
    }

    /// Returns whether this name qualifies any column.
    pub fn has_table(&self, name: &str) -> bool {
        self.columns(Some(name)).next().is_some()
    }

    /// Adapts the scope of a join's right input to the columns of the join.
    pub fn shifted(mut self, left_width: usize) -> Self {
        for column in &mut self.0 {
            column.expr = exprs::shift_columns(&column.expr, left_width);
        }
        self
    }

    /// Hides the columns with these names from unqualified references.
    pub fn require_qualifier(&mut self, names: &[String]) {
        for column in self.0.iter_mut().filter(|column| names.contains(&column.name)) {
            column.needs_qualifier = true;
        }
    }

    /// Looks up one column, and fails if its name is ambiguous.
    fn find_column(&self, at: Position, table: Option<&str>, name: &str) -> Result<Option<Expr>> {
        let means_record_time = name == ROWTIME && self.columns(table).all(|column| column.name != ROWTIME);
        let mut candidates = self.columns(table).filter(|column| {
            if means_record_time { column.content == Content::RecordTime } else { column.name == name }
        });

        let Some(first) = candidates.next() else { return Ok(None) };
        let Some(other) = candidates.find(|other| other.expr != first.expr) else {
            return Ok(Some(first.expr.clone()));
        };

        if first.table == other.table {
            return at.fail(format!("several columns are named '{name}'; rename one with AS"));
        }
        let table = first.table.as_deref().unwrap_or("alias");
        at.fail(format!("several tables have a column '{name}'; name the table, as in {table}.{name}"))
    }

    /// Resolves a dotted name. Returns `None` if it may belong to an enclosing query.
    pub fn find(&self, at: Position, path: &[String]) -> Result<Option<Expr>> {
        // `a.b` is column b of table a, or else field b of column a.
        for (table, rest) in [(Some(path[0].as_str()), &path[1..]), (None, path)] {
            let [name, fields @ ..] = rest else { continue };
            if let Some(mut value) = self.find_column(at, table, name)? {
                for name in fields {
                    value = field(at, &value, name)?;
                }
                return Ok(Some(value));
            }
        }

        if path.last().is_some_and(|name| name == ROWTIME) && (path.len() == 1 || self.has_table(&path[0])) {
            return at.fail(
                "this table has no $rowtime column; declare a column such as ts TIMESTAMP_LTZ(3) METADATA FROM \
                 'timestamp'",
            );
        }
        if path.len() > 1 && self.has_table(&path[0]) {
            let names = self.columns(Some(&path[0])).map(|column| column.name.as_str());
            return at.fail(format!("in '{}' {}", path[0], unknown("column", &path[1], names)));
        }
        Ok(None)
    }

    /// Fails with the error for a name that was not found.
    pub fn missing<T>(&self, at: Position, path: &[String]) -> Result<T> {
        if path.len() == 1 {
            return at.fail(unknown("column", &path[0], self.columns(None).map(|column| column.name.as_str())));
        }

        let mut tables: Vec<&str> = self.0.iter().filter_map(|column| column.table.as_deref()).collect();
        tables.dedup();
        tables.extend(
            self.0.iter().filter(|column| matches!(column.expr.ty, Type::Row(_))).map(|column| column.name.as_str()),
        );
        at.fail(unknown("table or row", &path[0], tables))
    }
}
