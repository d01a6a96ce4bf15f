//! Lowers filters and projections.
//!
//! Most become one stateless step. Two kinds of expression need a node of their own, and are first extracted into
//! columns: calls of user-defined functions, and volatile functions such as `RAND()` on an updating input.

use std::rc::Rc;

use millrace::graph::Chaining;
use sql_operators::changelog::Stabilize;
use sql_operators::steps::{Explode, Step};
use sql_scalar::{Expr, ExprKind, Settings, is_volatile};
use sql_syntax::{Position, Result};

use super::changes::{Changes, Replay};
use super::encoding::digest;
use super::flow::{Field, Flow, on_columns};
use super::lowering::{Lowering, Stateful, relay};
use super::show::show;
use crate::exprs::{
    self, CURRENT_WATERMARK, USER_CALL, all, as_placeholder, calls, case, columns_in, folded, has_volatile, intern,
    is_pure, null, rewrite, test, truth,
};

impl Lowering<'_> {
    /// Lowers `SELECT exprs FROM flow WHERE conditions`.
    pub(super) fn calc(&mut self, at: Position, flow: Flow, conditions: &[Expr], exprs: &[Expr]) -> Result<Flow> {
        self.expand(at, flow, conditions.to_vec(), vec![exprs.to_vec()])
    }

    /// Like [`Self::calc`], but emits one row per projection for each input row, as `VALUES` and `GROUPING SETS` need.
    pub(super) fn expand(
        &mut self,
        at: Position,
        mut flow: Flow,
        mut conditions: Vec<Expr>,
        mut projections: Vec<Vec<Expr>>,
    ) -> Result<Flow> {
        if conditions.iter().chain(projections.iter().flatten()).any(|expr| calls(expr, CURRENT_WATERMARK)) {
            // A node can read the watermark of its input, but not one that it generates itself.
            flow = self.transparent("ReadWatermark", flow, &Step::Forward, &relay());
            // In one chain, the two nodes would share an instance, within which the host passes no rows.
            self.graph.nodes[flow.tails[0].node].node.chaining = Chaining::Head;
        }

        loop {
            self.graph.check_size(at)?;
            let needs_node = |expr: &Expr| calls(expr, USER_CALL) || (flow.is_updating() && has_volatile(expr));

            // Conditions keep their order, because an earlier one may protect a later one from invalid arguments.
            let ready_count = conditions.iter().take_while(|condition| !needs_node(condition)).count();
            let ready: Vec<Expr> = conditions.drain(..ready_count).collect();

            let mut pending: Vec<&mut Expr> = conditions.iter_mut().chain(projections.iter_mut().flatten()).collect();
            if !pending.iter().any(|expr| needs_node(expr)) {
                return Ok(self.step(flow, &ready, &projections));
            }
            flow = self.extract_node(flow, &ready, &mut pending);
        }
    }

    /// Filters a flow, and adds a node for either the volatile calls in `pending` or one call of a user-defined
    /// function. Rewrites `pending` to read that node's output.
    ///
    /// ```sql
    /// -- before
    /// SELECT id, f(a) + 1 FROM t WHERE a > 0 AND f(a) < 9
    /// -- after
    /// SELECT id, r + 1 FROM (SELECT id, f(a) AS r FROM t WHERE a > 0) WHERE r < 9
    /// ```
    fn extract_node(&mut self, flow: Flow, conditions: &[Expr], pending: &mut [&mut Expr]) -> Flow {
        let width = flow.width();
        let mut extracted = if flow.is_updating() { extract_volatile(pending, width) } else { Vec::new() };
        let mut function = None;
        if extracted.is_empty()
            && let Some((number, arguments)) = extract_call(pending, width)
        {
            function = Some(self.catalog.function_at(number));
            extracted.push(arguments);
        }
        let extracted_columns = width..width + extracted.len();
        let nested_fields = extract_fields(pending, width, extracted_columns.end);

        // The node gets the key and the columns that are still needed, followed by the extracted ones.
        let mut used = columns_in(pending.iter().map(|expr| &**expr));
        used.extend(flow.stated_key().into_iter().flatten());
        let mut columns: Vec<usize> = used.into_iter().filter(|column| !extracted_columns.contains(column)).collect();
        let stable_width = columns.len();
        columns.extend(extracted_columns);

        for expr in pending {
            **expr = on_columns(expr, &columns);
        }
        let available = [flow.all_columns(), extracted, nested_fields].concat();
        let projection = columns.iter().map(|column| available[*column].clone()).collect();
        let flow = self.step(flow, conditions, &[projection]);

        match function {
            Some(function) => {
                self.remote(flow, &function.remote, &function.target, &function.arguments, &function.result)
            }
            None => self.stabilize(&flow, stable_width),
        }
    }

    /// Appends a step that filters and projects. Unlike [`Self::expand`], it evaluates all expressions in place.
    pub(super) fn step(&mut self, mut flow: Flow, conditions: &[Expr], projections: &[Vec<Expr>]) -> Flow {
        if conditions.is_empty() && projections == [flow.all_columns()] {
            return flow;
        }

        let multiplies_rows = projections.len() > 1;
        let input = std::mem::take(&mut flow.fields);
        for (position, expr) in projections[0].iter().enumerate() {
            let digests = projections.iter().map(|row| self.digest_of(&row[position], &input));
            let digest = digests.reduce(|earlier, next| digest(&(earlier, next))).unwrap_or_default();
            let is_unnamed = multiplies_rows && expr.as_column().is_none();
            let name = if is_unnamed { format!("EXPR${position}") } else { show(expr, &input) };
            flow.fields.push(Field { name, ty: expr.ty.clone(), digest });
        }

        for condition in conditions {
            flow.rows = digest(&(flow.rows, self.digest_of(condition, &input)));
        }
        if multiplies_rows {
            flow.rows = digest(&(flow.rows, projections.len()));
            flow.key = None;
        }

        // The key survives if all its columns are selected.
        let new_position = |column| projections[0].iter().position(|expr| expr.as_column() == Some(column));
        flow.key = flow.key.and_then(|key| key.into_iter().map(new_position).collect());
        if flow.key.is_none() || !conditions.is_empty() {
            flow.changes.replay = flow.changes.replay.without_keys();
        }

        let settings = &self.session.settings;
        let filter = folded_condition(&all(conditions.to_vec()), settings);
        let mut text = format!("select ({})", flow.names(0..flow.width()));
        if multiplies_rows {
            text += &format!(" in {} variants", projections.len());
        }
        if let Some(filter) = &filter {
            text += &format!(" where {}", show(filter, &input));
        }

        let projections =
            projections.iter().map(|row| row.iter().map(|expr| folded(expr, settings)).collect()).collect();
        self.graph.append(&mut flow, &Step::Calc { filter, projections }, settings, &text);
        flow
    }

    /// Stores the columns after the first `stable_width`, whose values cannot be computed a second time.
    ///
    /// A delete has to carry the values that were inserted. Without this operator, `SELECT id, RAND() FROM changelog`
    /// would insert `(1, 0.3)` and later delete `(1, 0.8)`.
    pub(super) fn stabilize(&mut self, flow: &Flow, stable_width: usize) -> Flow {
        let key = flow.stated_key().cloned();
        let partition = key.clone().unwrap_or_else(|| (0..stable_width).collect());
        let stabilized = self.add_stateful(Stateful {
            name: "Stabilize",
            details: flow.names(stable_width..flow.width()),
            parameters: &stable_width,
            inputs: vec![(flow, Step::Hash(partition))],
            factory: Rc::new(move |states| Ok(Box::new(Stabilize::new(states, stable_width)))),
            expires: true,
            fields: flow.fields.clone(),
            updates: flow.updates,
        });

        let replay = if flow.key.is_some() { flow.changes.replay } else { Replay::Unknown };
        Flow { key, changes: Changes { replay, ..flow.changes.clone() }, ..stabilized }
    }

    /// Appends a step that emits a row for each element, repetition or window of a flow's last column, and replaces
    /// that column with `fields`. `outer` is the condition of a left join: a row without a match is then padded with
    /// nulls.
    pub(super) fn explode(
        &mut self,
        mut flow: Flow,
        explode: Explode,
        fields: Vec<Field>,
        outer: Option<Expr>,
    ) -> Flow {
        let last = flow.fields.remove(flow.width() - 1);
        let (verb, parameters) = match &explode {
            Explode::Unnest(_) => ("unnest", None),
            Explode::Repeat => ("repeat by", None),
            Explode::Windows(windows, zone) => ("assign windows by", Some((windows, zone.zone_name()))),
        };

        let rows = digest(&(flow.rows, last.digest, parameters));
        for (position, field) in fields.into_iter().enumerate() {
            flow.fields.push(Field { digest: digest(&(rows, position)), ..field });
        }
        let outer_digest = outer.as_ref().map(|condition| self.digest_of(condition, &flow.fields));
        flow.rows = digest(&(rows, outer_digest));
        flow.key = None;
        flow.changes.replay = flow.changes.replay.without_keys();

        let settings = &self.session.settings;
        let outer = outer.map(|condition| folded(&condition, settings));
        self.graph.append(&mut flow, &Step::Explode { explode, outer }, settings, &format!("{verb} {}", last.name));
        flow
    }
}

/// Folds the constants in a condition. Returns `None` if it is always true.
pub(super) fn folded_condition(condition: &Expr, settings: &Settings) -> Option<Expr> {
    let condition = folded(condition, settings);
    if condition == truth(true) { None } else { Some(condition) }
}

/// Replaces volatile calls with new columns, numbered from `first`, and returns the calls.
///
/// ```sql
/// -- before
/// SELECT id FROM t WHERE RAND() < 0.5
/// -- after
/// SELECT id FROM (SELECT id, RAND() AS r FROM t) WHERE r < 0.5
/// ```
fn extract_volatile(exprs: &mut [&mut Expr], first: usize) -> Vec<Expr> {
    let mut extracted = Vec::new();
    for expr in exprs {
        **expr = rewrite(expr, &mut |part| {
            let (name, _) = part.as_call()?;
            if !is_volatile(name) || calls(part, USER_CALL) {
                return None;
            }

            let column = first + extracted.len();
            extracted.push(part.clone());
            Some(Expr::column(column, part.ty.clone()))
        });
    }
    extracted
}

/// Replaces nested fields of the first `width` columns with new columns, numbered from `first`, and returns the fields.
/// This avoids sending a whole `ROW` value to the next node.
///
/// ```sql
/// -- before
/// SELECT address.city, r FROM (SELECT address, f(a) AS r FROM t)
/// -- after
/// SELECT city, r FROM (SELECT address.city AS city, f(a) AS r FROM t)
/// ```
fn extract_fields(exprs: &mut [&mut Expr], width: usize, first: usize) -> Vec<Expr> {
    let mut extracted = Vec::new();
    for expr in exprs {
        **expr = rewrite(expr, &mut |part| {
            let ("FIELD", [row, _]) = part.as_call()? else {
                return None;
            };
            if row.as_column()? >= width {
                return None;
            }

            let column = first + intern(&mut extracted, part.clone());
            Some(Expr::column(column, part.ty.clone()))
        });
    }
    extracted
}

/// Replaces the first call of a user-defined function with `column`. Returns the function's number, and its arguments
/// as one row. That row is null where short-circuit evaluation would skip the call, and the function is then not
/// called.
///
/// ```sql
/// -- before
/// SELECT COALESCE(a, f(b)) FROM t
/// -- after
/// SELECT COALESCE(a, r) FROM (SELECT a, CASE WHEN a IS NULL THEN f(b) END AS r FROM t)
/// ```
fn extract_call(exprs: &mut [&mut Expr], column: usize) -> Option<(usize, Expr)> {
    let mut guards = Vec::new();
    let place = exprs.iter_mut().find_map(|expr| first_call(expr, &mut guards))?;
    let result = Expr::column(column, place.ty.clone());
    let call = std::mem::replace(place, result.clone());

    let (function, arguments) = as_placeholder(&call, USER_CALL)?;
    let arguments = exprs::row(arguments.to_vec());
    if !guards.is_empty() {
        let skipped = null(&arguments.ty);
        return Some((function, case(all(guards), arguments, skipped)));
    }

    // The call is made for every row, so equal calls can reuse its result.
    if !has_volatile(&call) {
        for expr in exprs {
            **expr = rewrite(expr, &mut |part| (*part == call).then(|| result.clone()));
        }
    }
    Some((function, arguments))
}

/// Returns the call of a user-defined function that is evaluated first, and collects the conditions under which it is
/// reached.
fn first_call<'a>(expr: &'a mut Expr, guards: &mut Vec<Expr>) -> Option<&'a mut Expr> {
    let Some(position) = exprs::arguments(expr).iter().position(|argument| calls(argument, USER_CALL)) else {
        return calls(expr, USER_CALL).then_some(expr);
    };
    let ExprKind::Call(name, arguments) = &mut expr.kind else {
        return None;
    };

    for (index, earlier) in arguments[..position].iter().enumerate() {
        let holds = |predicate| test(predicate, &[earlier]);
        let fails = |predicate| test("NOT", &[&holds(predicate)]);
        // The arguments of CASE alternate between WHEN and THEN.
        let is_when = index % 2 == 0;
        let guard = match &**name {
            "AND" => fails("IS FALSE"),
            "OR" => fails("IS TRUE"),
            "COALESCE" | "IFNULL" => holds("IS NULL"),
            "CASE" | "IF" if is_when && index + 1 == position => holds("IS TRUE"),
            "CASE" | "IF" if is_when => fails("IS TRUE"),
            _ => continue,
        };

        // A guard evaluates `earlier` a second time, which has to give the same result.
        if is_pure(&guard) {
            guards.push(guard);
        }
    }
    first_call(&mut arguments[position], guards)
}
