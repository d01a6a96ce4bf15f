//! Walks down a plan with the expressions that are wanted of it.

use std::collections::BTreeSet;
use std::rc::Rc;

use sql_operators::keyed::Factory;
use sql_operators::single_row::SingleRow;
use sql_operators::steps::{Explode, Step};
use sql_scalar::Expr;
use sql_syntax::{Position, Result};

use super::flow::{Field, Flow, Partial, new_field, on_columns};
use super::lowering::Lowering;
use crate::exprs::{columns_in, inline, intern, is_pure, walk};
use crate::plan::{Node, Op};

pub(super) fn check_pure(at: Position, condition: &Expr) -> Result<()> {
    if is_pure(condition) {
        return Ok(());
    }
    at.fail(
        "this join's condition cannot use a user-defined function, the current time or a random number; compute the \
         value in a view, and join that view",
    )
}

pub(super) fn unnested_fields(collection: &sql_scalar::Type) -> Vec<Field> {
    Explode::unnested(collection)
        .iter()
        .enumerate()
        .map(|(position, ty)| new_field(&format!("f{position}"), ty))
        .collect()
}

/// Returns the needed columns that come from an input, and their expressions.
pub(super) fn passed(input: &Node, needed: &[usize]) -> (Vec<usize>, Vec<Expr>) {
    needed.iter().filter(|column| **column < input.width()).map(|column| (*column, input.column(*column))).unzip()
}

fn is_cheap(expr: &Expr) -> bool {
    expr.as_call().is_none_or(|(name, arguments)| name == "FIELD" && is_cheap(&arguments[0]))
}

/// Merges a projection into the expressions on it, unless something would be computed twice.
fn merged(lists: [&[Expr]; 2], projection: &[Expr]) -> Option<[Vec<Expr>; 2]> {
    let mut seen = BTreeSet::new();
    let mut repeats = false;
    for expr in lists.into_iter().flatten() {
        walk(expr, &mut |part| {
            repeats |= part.as_column().is_some_and(|column| !is_cheap(&projection[column]) && !seen.insert(column))
        });
    }
    let inlined = |exprs: &[Expr]| exprs.iter().map(|expr| inline(expr, projection)).collect::<Option<_>>();
    if repeats { None } else { Some([inlined(lists[0])?, inlined(lists[1])?]) }
}

impl Lowering<'_> {
    /// Returns a flow of expressions on those rows of a relation that meet the conditions.
    pub(super) fn lower(&mut self, rel: &Node, conditions: &[Expr], exprs: &[Expr]) -> Result<Flow> {
        self.lower_with(rel, conditions, exprs, false)
    }

    /// With `keeps_key`, the key of rows that change follows in hidden columns, if it is known.
    pub(super) fn lower_with(
        &mut self,
        rel: &Node,
        conditions: &[Expr],
        exprs: &[Expr],
        keeps_key: bool,
    ) -> Result<Flow> {
        if let Op::Filter(own) = &rel.op {
            return self.lower_with(&rel.inputs[0], &[own, conditions].concat(), exprs, keeps_key);
        }
        if let Op::Project(projection) = &rel.op
            && let Some([conditions, exprs]) = merged([conditions, exprs], projection)
        {
            return self.lower_with(&rel.inputs[0], &conditions, &exprs, keeps_key);
        }
        let needed: Vec<usize> = columns_in(conditions.iter().chain(exprs)).into_iter().collect();
        let has_state = matches!(rel.op, Op::Aggregate { .. } | Op::Join { .. } | Op::Rank(_) | Op::Over { .. });
        let enclosing = self.feeds_state;
        self.feeds_state |= has_state;
        let partial = match &rel.op {
            Op::Scan(scan) => self.filtered_scan(rel.at, scan, &needed, conditions, false)?,
            _ => self.operation(rel, &needed)?,
        };
        self.feeds_state = enclosing;
        let [conditions, mut exprs] =
            [conditions, exprs].map(|list| list.iter().map(|expr| partial.rewrite(expr)).collect::<Vec<_>>());
        let wanted = exprs.len();
        // Other expressions need operators, whose uids would change.
        if keeps_key && partial.flow.is_updating() && conditions.iter().chain(&exprs).all(is_pure) {
            partial.flow.key.iter().flatten().for_each(|column| _ = intern(&mut exprs, partial.flow.column(*column)));
        }
        Ok(Flow { hidden: exprs.len() - wanted, ..self.calc(rel.at, partial.flow, &conditions, &exprs)? })
    }

    fn single_row(&mut self, input: &Node, needed: &[usize]) -> Result<Flow> {
        const COUNT: usize = 1;
        let picked = |columns: &[Expr]| needed.iter().map(|column| columns[*column].clone()).collect::<Vec<_>>();
        if !needed.contains(&COUNT) {
            return self.lower(input, &[], &picked(&input.all_columns()));
        }
        let flow = self.lower(input, &[], &input.all_columns())?;
        let is_bounded = !self.graph.has_endless_source;
        let factory: Factory = Rc::new(move |states| Ok(Box::new(SingleRow::new(states, COUNT, is_bounded))));
        let flow = self.transparent("SingleRow", flow, &Step::Hash((COUNT + 1..input.width()).collect()), &factory);
        let exprs = picked(&flow.all_columns());
        Ok(self.step(flow, &[], &[exprs]))
    }

    fn operation(&mut self, rel: &Node, needed: &[usize]) -> Result<Partial> {
        let pick = |exprs: &[Expr]| needed.iter().map(|column| exprs[*column].clone()).collect::<Vec<_>>();
        let flow = match &rel.op {
            Op::Scan(scan) => return self.scan(rel.at, scan, needed, false),
            Op::Normalize(key) => return self.normalize(&rel.inputs[0], key, needed),
            Op::Unnest { collection, outer } => return self.unnest(rel, collection, outer.as_ref(), needed),
            Op::Window { window, time, partition } => return self.window(rel, *window, *time, partition, needed),
            Op::Aggregate { keys, calls, window } => return self.aggregate(rel, keys, calls, *window, needed),
            Op::Join { kind, conditions, mode } => return self.join(rel, *kind, conditions, mode, needed),
            Op::Rank(rank) => return self.rank(rel, rank, needed),
            Op::Over { partition, order, frame, calls } => {
                return self.over(rel, partition, order, *frame, calls, needed);
            }
            Op::Match { partition, order, pattern } => return self.pattern(rel, partition, order, pattern),
            Op::SingleRow => self.single_row(&rel.inputs[0], needed)?,
            Op::Unit => self.unit(&0),
            Op::Filter(_) => self.lower(rel, &[], &pick(&rel.all_columns()))?,
            Op::Project(exprs) => self.lower(&rel.inputs[0], &[], &pick(exprs))?,
            Op::Expand(rows) => {
                let input = &rel.inputs[0];
                let picked: Vec<_> = rows.iter().map(|row| pick(row)).collect();
                let (columns, exprs) =
                    passed(input, &columns_in(picked.iter().flatten()).into_iter().collect::<Vec<_>>());
                let flow = if matches!(input.op, Op::Unit) { self.unit(rows) } else { self.lower(input, &[], &exprs)? };
                let rows =
                    picked.iter().map(|row| row.iter().map(|expr| on_columns(expr, &columns)).collect()).collect();
                self.expand(rel.at, flow, Vec::new(), rows)?
            }
            Op::Repeat(count) => {
                let flow =
                    self.lower(&rel.inputs[0], &[], &[pick(&rel.all_columns()), vec![count.clone()]].concat())?;
                self.explode(flow, Explode::Repeat, Vec::new(), None)
            }
            Op::Union => {
                let flows = rel.inputs.iter().map(|input| self.lower(input, &[], &pick(&input.all_columns())));
                Flow::union(flows.collect::<Result<_>>()?)
            }
        };
        Ok(Partial { flow, columns: needed.to_vec() })
    }

    fn unnest(&mut self, rel: &Node, collection: &Expr, outer: Option<&Expr>, needed: &[usize]) -> Result<Partial> {
        let input = &rel.inputs[0];
        outer.map(|condition| check_pure(rel.at, condition)).transpose()?;
        let mut used = columns_in(outer);
        used.extend(needed);
        let (mut columns, mut exprs) = passed(input, &used.into_iter().collect::<Vec<_>>());
        exprs.push(collection.clone());
        columns.extend(input.width()..rel.width());
        let flow = self.lower(input, &[], &exprs)?;
        let outer = outer.map(|condition| on_columns(condition, &columns));
        let flow = self.explode(flow, Explode::Unnest(collection.ty.clone()), unnested_fields(&collection.ty), outer);
        Ok(Partial { flow, columns })
    }
}
