//! Creates a relation, and derives its columns and whether it changes.

use std::rc::Rc;

use sql_operators::aggregates::Assigner;
use sql_operators::joins::JoinKind;
use sql_operators::steps::Explode;
use sql_scalar::{Expr, Type};
use sql_syntax::{Position, Result};
use sql_tables::ChangelogMode;

use super::joins::{JoinParts, Strategy};
use super::node::{Column, JoinMode, Node, Op, Order, Rel, Role, Window};
use super::ranks::{RankStrategy, time_order};
use crate::exprs::{CURRENT_WATERMARK, OUTER, arguments, calls, size};

const SIZE_MAX: usize = 300_000;
const DEPTH_MAX: usize = 200;

pub(crate) fn make(at: Position, op: Op, inputs: Vec<Rel>) -> Result<Rel> {
    let (columns, is_updating) = derive(&op, &inputs);
    let exprs = op.exprs();
    exprs.iter().try_for_each(|expr| check_watermarks(at, expr, &inputs))?;
    let terms: usize = exprs.iter().map(|expr| size(expr)).sum();
    let size = 1 + columns.len() + terms + inputs.iter().map(|input| input.size).sum::<usize>();
    let depth = 1 + inputs.iter().map(|input| input.depth).max().unwrap_or(0);
    if size > SIZE_MAX || depth > DEPTH_MAX {
        return at.fail(format!(
            "the query is too large: with its views expanded, it has more than {SIZE_MAX} terms or {DEPTH_MAX} \
             levels of nesting; split it into several jobs"
        ));
    }
    let is_correlated = exprs.iter().any(|expr| calls(expr, OUTER)) || inputs.iter().any(|input| input.is_correlated);
    Ok(Rc::new(Node { op, inputs, at, columns, is_updating, is_correlated, size, depth }))
}

fn check_watermarks(at: Position, expr: &Expr, inputs: &[Rel]) -> Result<()> {
    if let (Some((CURRENT_WATERMARK, [time])), [input]) = (expr.as_call(), inputs)
        && input.columns.get(time.as_column().unwrap_or(usize::MAX)).is_none_or(|column| column.role != Role::EventTime)
    {
        return at.fail("CURRENT_WATERMARK takes an event time; give it a column with a WATERMARK");
    }
    arguments(expr).iter().try_for_each(|part| check_watermarks(at, part, inputs))
}

pub(crate) fn project(input: Rel, exprs: Vec<Expr>) -> Result<Rel> {
    if exprs == input.all_columns() { Ok(input) } else { make(input.at, Op::Project(exprs), vec![input]) }
}

fn plain(ty: &Type) -> Column {
    Column { ty: ty.clone(), role: Role::Plain }
}

/// The roles that columns keep behind an operation. Processing time always stays.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kept {
    All,
    /// The operation waits for this column, so other event times fall behind the watermark.
    Time(usize),
    None,
}

fn passed(input: &Node, kept: Kept) -> Vec<Column> {
    let stays = |position, role| kept == Kept::All || role == Role::ProcessingTime || kept == Kept::Time(position);
    let columns = input.columns.iter().enumerate();
    columns
        .map(|(position, column)| if stays(position, column.role) { column.clone() } else { plain(&column.ty) })
        .collect()
}

fn kept_in_order(input: &Node, order: &[Order]) -> Kept {
    let time = order.first().filter(|first| input.role_of(&first.expr) == Role::EventTime);
    time.and_then(|time| time.expr.as_column()).map_or(Kept::All, Kept::Time)
}

fn projected(input: &Node, exprs: &[Expr]) -> Vec<Column> {
    exprs.iter().map(|expr| Column { ty: expr.ty.clone(), role: input.role_of(expr) }).collect()
}

fn common(rows: impl Iterator<Item = Vec<Column>>) -> Vec<Column> {
    let merge = |(a, b): (Column, Column)| if a.role == b.role { a } else { plain(&a.ty) };
    rows.reduce(|a, b| a.into_iter().zip(b).map(merge).collect()).unwrap_or_default()
}

fn window_columns(window: Window, time: &Column) -> [Column; 3] {
    let bound =
        |role| Column { ty: Type::Timestamp(3), role: if time.role == Role::EventTime { role } else { Role::Plain } };
    let ty = if window.is_zoned { Type::TimestampLtz(3) } else { Type::Timestamp(3) };
    [bound(Role::WindowStart(window)), bound(Role::WindowEnd(window)), Column { ty, role: time.role }]
}

fn derive(op: &Op, inputs: &[Rel]) -> (Vec<Column>, bool) {
    let mut is_updating = inputs.iter().any(|input| input.is_updating);
    let mut columns = Vec::new();
    match op {
        Op::Unit => {}
        Op::Scan(scan) => {
            is_updating = scan.mode != ChangelogMode::Append;
            columns.extend(scan.table.table.columns.iter().map(|column| plain(&column.ty)));
            if let Some(watermark) = &scan.watermark {
                match watermark.time.as_column() {
                    Some(stored) => columns[stored].role = Role::EventTime,
                    None => columns.push(Column { ty: watermark.time.ty.clone(), role: Role::EventTime }),
                }
            }
        }
        Op::Normalize(_) | Op::Filter(_) | Op::Repeat(_) | Op::Union | Op::SingleRow => {
            columns = common(inputs.iter().map(|input| input.columns.clone()));
        }
        Op::Project(exprs) => columns = projected(&inputs[0], exprs),
        Op::Expand(rows) => columns = common(rows.iter().map(|row| projected(&inputs[0], row))),
        Op::Unnest { collection, .. } => {
            columns = passed(&inputs[0], Kept::All);
            columns.extend(Explode::unnested(&collection.ty).iter().map(plain));
        }
        Op::Window { window, time, .. } => {
            is_updating &= !matches!(window.assigner, Assigner::Session(_));
            columns = passed(&inputs[0], Kept::None);
            columns.extend(window_columns(*window, &inputs[0].columns[*time]));
        }
        Op::Aggregate { keys, calls, window } => {
            let is_attached = window.is_none() && inputs[0].window_in(keys).is_some();
            is_updating = window.is_none() && !is_attached && (is_updating || !calls.is_empty());
            columns =
                if is_attached { projected(&inputs[0], keys) } else { keys.iter().map(|key| plain(&key.ty)).collect() };
            columns.extend(calls.iter().map(|call| plain(&call.ty)));
            columns.extend(window.iter().flat_map(|(window, time)| window_columns(*window, &inputs[0].columns[*time])));
        }
        Op::Join { kind, conditions, mode } => return derive_join(*kind, conditions, mode, inputs),
        Op::Rank(rank) => {
            let strategy = rank.strategy(&inputs[0]);
            is_updating = matches!(strategy, RankStrategy::Top | RankStrategy::All);
            let kept = match strategy {
                RankStrategy::InWindow(..) => Kept::All,
                _ if !is_updating || rank.is_deduplication(&inputs[0]) => kept_in_order(&inputs[0], &rank.order),
                _ => Kept::None,
            };
            columns = passed(&inputs[0], kept);
            columns.push(plain(&Type::BigInt));
        }
        Op::Over { order, calls, .. } => {
            is_updating =
                time_order(&inputs[0], order).is_none() || calls.iter().any(|call| call.function.looks_ahead());
            columns = passed(&inputs[0], if is_updating { Kept::None } else { kept_in_order(&inputs[0], order) });
            columns.extend(calls.iter().map(|call| plain(&call.ty)));
        }
        Op::Match { partition, order, pattern } => {
            columns.extend(partition.iter().map(|key| plain(&key.ty)));
            columns.extend(pattern.references.iter().map(|reference| plain(&reference.ty)));
            columns[partition.len()].role = inputs[0].role_of(&order[0].expr);
        }
    }
    (columns, is_updating)
}

fn derive_join(kind: JoinKind, conditions: &[Expr], mode: &JoinMode, inputs: &[Rel]) -> (Vec<Column>, bool) {
    let left_changes = inputs[0].is_updating;
    let (kept, is_updating) = match (mode, JoinParts::of(kind, conditions, mode, inputs).strategy) {
        (JoinMode::Lookup, _) => ([Kept::All, Kept::None], left_changes),
        (JoinMode::Temporal { times, .. }, _) => ([Kept::Time(times[0]), Kept::None], left_changes),
        (_, Strategy::Interval { times, .. }) => (times.map(Kept::Time), false),
        (_, Strategy::Window(..)) => {
            ([1, 0].map(|other| if kind.keeps_unmatched(other) { Kept::None } else { Kept::All }), false)
        }
        (_, Strategy::Regular) => (
            [Kept::None; 2],
            left_changes || inputs[1].is_updating || !matches!(kind, JoinKind::Inner | JoinKind::Semi),
        ),
    };
    let mut columns = passed(&inputs[0], kept[0]);
    match kind {
        JoinKind::Semi | JoinKind::Anti => {}
        JoinKind::Mark => columns.push(plain(&Type::Boolean)),
        _ => columns.extend(passed(&inputs[1], kept[1])),
    }
    (columns, is_updating)
}
