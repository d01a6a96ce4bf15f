//! Creates aggregations. One that groups by the windows of its input assigns them itself, and so can share panes.

use sql_operators::aggregates::{Assigner, Function};
use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::{Position, Result};

use super::build::{make, project};
use super::node::{AggregateCall, Op, Rel};
use super::pushdown::join;
use crate::exprs::{case, columns_in, has_volatile, inline, int, intern, test};

/// Returns a relation of the keys and the calls.
pub(crate) fn aggregate(at: Position, input: Rel, keys: Vec<Expr>, calls: Vec<AggregateCall>) -> Result<Rel> {
    let fused = with_window(at, &input, &keys, &calls);
    fused.unwrap_or_else(|| make(at, Op::Aggregate { keys, calls, window: None }, vec![input]))
}

/// Gives an aggregation of stored tables without keys its row also if they have none. Only a stream cannot know that.
pub(crate) fn with_row_if_empty(rel: Rel) -> Result<Rel> {
    let Op::Aggregate { keys, calls, window: None } = &rel.op else { return Ok(rel) };
    // The join of a correlated subquery does the same.
    if !keys.is_empty() || rel.is_correlated || !reads_stored(&rel) {
        return Ok(rel);
    }
    let joined = join(rel.at, JoinKind::Left, [make(rel.at, Op::Unit, Vec::new())?, rel.clone()], Vec::new())?;
    let results = calls.iter().zip(joined.all_columns()).map(or_empty).collect();
    project(joined, results)
}

/// Returns the result of a call from a column that is null if there was no row.
pub(super) fn or_empty((call, column): (&AggregateCall, Expr)) -> Expr {
    match call.function {
        Function::Count => case(test("IS NULL", &[&column]), int(0), column),
        _ => column,
    }
}

fn reads_stored(rel: &Rel) -> bool {
    matches!(&rel.op, Op::Scan(scan) if scan.table.is_stored) || rel.inputs.iter().any(reads_stored)
}

pub(crate) fn distinct(input: Rel) -> Result<Rel> {
    let keys = input.all_columns();
    aggregate(input.at, input, keys, Vec::new())
}

fn with_window(at: Position, rel: &Rel, keys: &[Expr], calls: &[AggregateCall]) -> Option<Result<Rel>> {
    let input = rel.inputs.first()?;
    if let Op::Project(exprs) = &rel.op {
        let below = |expr| inline(expr, exprs).filter(|inlined| !has_volatile(inlined));
        let keys: Vec<_> = keys.iter().map(below).collect::<Option<_>>()?;
        let calls = calls.iter().map(|call| {
            Some(AggregateCall { argument: below(&call.argument)?, filter: below(&call.filter)?, ..call.clone() })
        });
        return with_window(at, input, &keys, &calls.collect::<Option<Vec<_>>>()?);
    }
    let Op::Window { window, time, partition } = &rel.op else { return None };
    let start = input.width();
    let window_part = |key: &Expr| key.as_column()?.checked_sub(start);
    let mut own: Vec<Expr> = keys.iter().filter(|key| window_part(key).is_none()).cloned().collect();
    let op = Op::Aggregate { keys: own.clone(), calls: calls.to_vec(), window: Some((*window, *time)) };
    let can_merge = !input.is_updating && !calls.iter().any(|call| call.is_distinct);
    let is_partition = own.iter().all(|key| partition.contains(key)) && partition.iter().all(|key| own.contains(key));
    let fits = [start, start + 1].iter().all(|bound| keys.contains(&rel.column(*bound)))
        && columns_in(op.exprs()).last().is_none_or(|last| *last < start)
        && (can_merge && is_partition || !matches!(window.assigner, Assigner::Session(_)));
    fits.then(|| {
        let fused = make(at, op, vec![input.clone()])?;
        let results = own.len()..own.len() + calls.len();
        let keys = keys
            .iter()
            .map(|key| window_part(key).map_or_else(|| intern(&mut own, key.clone()), |part| results.end + part));
        let exprs = keys.chain(results.clone()).map(|column| fused.column(column)).collect();
        project(fused, exprs)
    })
}
