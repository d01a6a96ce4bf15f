//! Finds what a plan does as Flink would, but a user of PostgreSQL does not expect: a primary key that replaces no rows,
//! numbers that are compared as text, and a `DECIMAL` without decimal places.
//!
//! Invariant: this only causes warnings, and never changes the plan.

use sql_operators::aggregates::Function;
use sql_scalar::{Counter, Expr, Type};
use sql_syntax::BARE_DECIMAL;

use super::node::{AggregateCall, JoinMode, Node, Op, RIGHT, Rank};
use super::table::ResolvedTable;

const COMPARISONS: &[&str] = &[
    "=",
    "<>",
    "<",
    "<=",
    ">",
    ">=",
    "IN",
    "IS DISTINCT FROM",
    "IS NOT DISTINCT FROM",
    "GREATEST",
    "LEAST",
    "NULLIF",
    "ARRAY_MIN",
    "ARRAY_MAX",
    "ARRAY_SORT",
    "ARRAY_CONTAINS",
];

/// The functions that return an argument, or an element of one, as it is.
const SELECTORS: &[&str] = &["CASE", "IF", "IFNULL", "COALESCE", "NULLIF", "ITEM", "ARRAY"];

/// The scale that the warnings recommend. A cast to it must not cause another warning.
const RECOMMENDED_SCALE: u8 = 10;

/// The warnings to raise, each with the name of its column or table.
#[derive(Default)]
pub(crate) struct Pitfalls(pub Vec<(Counter, String)>);

/// The column of a table from which a value comes.
#[derive(Clone, Copy, Default)]
struct Origin<'a> {
    /// Empty if there is none.
    name: &'a str,
    is_text_number: bool,
    /// Whether its source may have rounded it to a whole number without counting that.
    is_rounded: bool,
}

impl Origin<'_> {
    /// Returns the origin of a value that can come from either.
    fn or(self, other: Self) -> Self {
        if self.name.is_empty() || other.is_text_number || other.is_rounded { other } else { self }
    }
}

/// Checks a query, whose client sorts the result by these columns.
pub(crate) fn query_pitfalls(rel: &Node, sorted_by: impl Iterator<Item = usize>) -> Pitfalls {
    let mut pitfalls = Pitfalls::default();
    let columns = pitfalls.result(rel);
    for column in sorted_by {
        pitfalls.note_compared(columns[column], &rel.columns[column].ty);
    }
    pitfalls
}

/// Checks a query that is written to a table.
pub(crate) fn insert_pitfalls(rel: &Node, target: &ResolvedTable) -> Pitfalls {
    let mut pitfalls = Pitfalls::default();
    let columns = pitfalls.result(rel);
    pitfalls.check_key(target);

    // Queries on a stored table see only a STRING, so this is the last chance to warn.
    if target.is_stored {
        for (origin, column) in columns.into_iter().zip(&rel.columns) {
            pitfalls.note_compared(origin, &column.ty);
        }
    }

    // The cast of a constant has no column to name, except the one that it is written to.
    if let [column] = target.bare_decimals[..] {
        for (_, name) in pitfalls.0.iter_mut().filter(|(_, name)| name.is_empty()) {
            name.clone_from(&target.table.columns[column].name);
        }
    }
    pitfalls
}

fn is_text(ty: &Type) -> bool {
    if let Type::Array(element) = ty { is_text(element) } else { ty.is_string() }
}

fn may_have_fraction(value: &Expr) -> bool {
    let is_whole = matches!(value.as_call(), Some(("ROUND" | "FLOOR" | "CEIL" | "CEILING" | "TRUNCATE", [_])));
    !is_whole && (value.ty.is_string() || matches!(value.ty, Type::Float | Type::Double | Type::Decimal(_, 1..)))
}

/// A string that is compared with a number is cast to that number's scale, so `'10.5' > 10` is false. Returns the string
/// if `operand` is such a cast.
fn string_cast_to_match<'e>(operand: &'e Expr, other: &Expr) -> Option<&'e Expr> {
    let ("CAST", [value]) = operand.as_call()? else { return None };
    let is_other_widened = matches!(other.as_call(), Some(("CAST" | "SATURATING CAST", _)));
    let drops_digits = match operand.ty {
        Type::BigInt | Type::Decimal(38, 0) => true,
        Type::Decimal(38, scale) => scale < RECOMMENDED_SCALE && !is_other_widened,
        _ => false,
    };
    (value.ty.is_string() && drops_digits).then_some(value)
}

fn origin_of<'a>(expr: &Expr, columns: &[Origin<'a>]) -> Origin<'a> {
    let Some((name, arguments)) = expr.as_call() else {
        return expr.as_column().and_then(|column| columns.get(column).copied()).unwrap_or_default();
    };

    let origin = arguments.iter().map(|argument| origin_of(argument, columns)).fold(Origin::default(), Origin::or);
    Origin { is_text_number: origin.is_text_number && SELECTORS.contains(&name), ..origin }
}

fn origins_in(table: &ResolvedTable) -> Vec<Origin<'_>> {
    let has_typed_input = sql_tables::has_typed_input(&table.table);

    let mut origins = Vec::new();
    for (position, column) in table.table.columns.iter().enumerate() {
        origins.push(Origin {
            name: &column.name,
            is_text_number: table.text_numbers.contains(&position),
            is_rounded: has_typed_input && table.bare_decimals.contains(&position),
        });
    }
    origins
}

/// Merges rows of `width` columns each into one.
fn merged<'a>(rows: &[Origin<'a>], width: usize) -> Vec<Origin<'a>> {
    let column = |at| rows.iter().skip(at).step_by(width).copied().fold(Origin::default(), Origin::or);
    (0..width).map(column).collect()
}

/// Returns the origins of a relation's columns, given those of all its inputs.
fn output_origins<'a>(rel: &'a Node, inputs: &[Origin<'a>]) -> Vec<Origin<'a>> {
    let of_expr = |expr: &Expr| origin_of(expr, inputs);
    let of_call = |call: &AggregateCall| of_expr(&call.argument);

    let mut origins: Vec<Origin<'a>> = match &rel.op {
        Op::Scan(scan) => origins_in(&scan.table),
        Op::Project(exprs) => exprs.iter().map(of_expr).collect(),
        Op::Expand(rows) => merged(&rows.iter().flatten().map(of_expr).collect::<Vec<_>>(), rel.width()),
        Op::Union => merged(inputs, rel.width()),
        Op::Aggregate { keys, calls, .. } => keys.iter().map(of_expr).chain(calls.iter().map(of_call)).collect(),
        Op::Over { calls, .. } => inputs.iter().copied().chain(calls.iter().map(of_call)).collect(),
        Op::Unnest { collection, .. } => inputs.iter().copied().chain([of_expr(collection)]).collect(),
        Op::Match { partition, pattern, .. } => {
            partition.iter().chain(pattern.references.iter().map(|it| &it.argument)).map(of_expr).collect()
        }
        Op::Join { kind, .. } if !kind.emits_pairs() => inputs[..rel.inputs[0].width()].to_vec(),
        _ => inputs.to_vec(),
    };
    origins.resize(rel.width(), Origin::default());
    origins
}

/// Returns the values that an operation sorts or groups by, or of which it finds the extremes.
fn compared_values(op: &Op) -> Vec<&Expr> {
    let mut values: Vec<&Expr> = match op {
        Op::Aggregate { keys, .. } | Op::Window { partition: keys, .. } => keys.iter().collect(),
        Op::Rank(Rank { partition, order, .. })
        | Op::Over { partition, order, .. }
        | Op::Match { partition, order, .. } => partition.iter().chain(order.iter().map(|key| &key.expr)).collect(),
        _ => Vec::new(),
    };

    if let Op::Aggregate { calls, .. } | Op::Over { calls, .. } = op {
        let compares =
            |call: &&AggregateCall| call.is_distinct || matches!(call.function, Function::Min | Function::Max);
        values.extend(calls.iter().filter(compares).map(|call| &call.argument));
    }
    values
}

impl Pitfalls {
    fn result<'a>(&mut self, rel: &'a Node) -> Vec<Origin<'a>> {
        let columns = self.relation(rel, false);
        for origin in &columns {
            self.note_used(*origin);
        }
        columns
    }

    /// Checks a relation, and returns the origins of its columns. `is_keyed` says that a join finds its rows by their key.
    fn relation<'a>(&mut self, rel: &'a Node, is_keyed: bool) -> Vec<Origin<'a>> {
        let joins_by_key = matches!(rel.op, Op::Join { mode: JoinMode::Temporal { .. } | JoinMode::Lookup, .. });
        let mut inputs = Vec::new();
        for (side, input) in rel.inputs.iter().enumerate() {
            inputs.extend(self.relation(input, is_keyed || (joins_by_key && side == RIGHT)));
        }

        if !is_keyed && let Op::Scan(scan) = &rel.op {
            self.check_key(&scan.table);
        }
        for expr in rel.op.exprs() {
            self.check_calls(expr, &inputs);
        }
        for value in compared_values(&rel.op) {
            self.note_compared(origin_of(value, &inputs), &value.ty);
        }

        let outputs = output_origins(rel, &inputs);
        if let Op::Match { partition, pattern, .. } = &rel.op {
            for term in &pattern.terms {
                self.check_calls(&term.condition, &outputs[partition.len()..]);
            }
        }
        outputs
    }

    fn check_calls(&mut self, expr: &Expr, columns: &[Origin<'_>]) {
        let Some((name, arguments)) = expr.as_call() else { return };
        for argument in arguments {
            self.check_calls(argument, columns);
            if COMPARISONS.contains(&name) {
                self.note_compared(origin_of(argument, columns), &argument.ty);
            }
        }

        match (name, arguments) {
            ("<" | "<=" | ">" | ">=", [left, right]) => {
                if let Some(string) = string_cast_to_match(left, right).or_else(|| string_cast_to_match(right, left)) {
                    self.note_compared(origin_of(string, columns), &string.ty);
                }
            }
            ("CAST" | "TRY_CAST", [value]) if expr.ty == BARE_DECIMAL && may_have_fraction(value) => {
                self.0.push((Counter::BareDecimals, origin_of(value, columns).name.to_owned()));
            }
            _ => {}
        }
    }

    fn check_key(&mut self, table: &ResolvedTable) {
        if sql_tables::ignores_key(&table.table) {
            self.0.push((Counter::UnenforcedKeys, table.table.name.clone()));
        }
    }

    fn note_compared(&mut self, origin: Origin<'_>, ty: &Type) {
        self.note_used(origin);
        if origin.is_text_number && is_text(ty) {
            self.0.push((Counter::TextNumbers, origin.name.to_owned()));
        }
    }

    fn note_used(&mut self, origin: Origin<'_>) {
        if origin.is_rounded {
            self.0.push((Counter::BareDecimals, origin.name.to_owned()));
        }
    }
}
