//! Filters and projections. Calls of users' functions become nodes of their own, and values that cannot be computed twice are
//! stored for the deletes of their rows.

use std::rc::Rc;

use millrace::graph::Chaining;
use sql_operators::changelog::Stabilize;
use sql_operators::keyed::Factory;
use sql_operators::relay::Relay;
use sql_operators::steps::{Explode, Step};
use sql_scalar::{Expr, is_volatile};
use sql_syntax::{Position, Result};

use super::changes::{Changes, Replay};
use super::encoding::digest;
use super::flow::{Field, Flow, on_columns};
use super::lowering::{Lowering, Stateful};
use super::show::show;
use crate::exprs::{
    self, CURRENT_WATERMARK, USER_CALL, all, as_placeholder, calls, case, columns_in, folded, has_volatile, intern,
    is_pure, null, rewrite, test, truth,
};

/// Returns the innermost first call of a user's function, and adds the conditions under which it is evaluated.
fn first_call<'a>(expr: &'a mut Expr, guards: &mut Vec<Expr>) -> Option<&'a mut Expr> {
    let Some(position) = exprs::arguments(expr).iter().position(|argument| calls(argument, USER_CALL)) else {
        return calls(expr, USER_CALL).then_some(expr);
    };
    let sql_scalar::ExprKind::Call(name, arguments) = &mut expr.kind else { return None };
    let is_not = |name, earlier| test("NOT", &[&test(name, &[earlier])]);
    let conditions = arguments[..position].iter().enumerate().filter_map(|(at, earlier)| match &**name {
        "AND" => Some(is_not("IS FALSE", earlier)),
        "OR" => Some(is_not("IS TRUE", earlier)),
        "COALESCE" | "IFNULL" => Some(test("IS NULL", &[earlier])),
        "CASE" | "IF" if at % 2 == 0 => {
            Some(if at + 1 == position { test("IS TRUE", &[earlier]) } else { is_not("IS TRUE", earlier) })
        }
        _ => None,
    });
    guards.extend(conditions.filter(is_pure));
    first_call(&mut arguments[position], guards)
}

impl Lowering<'_> {
    pub(super) fn calc(&mut self, at: Position, flow: Flow, conditions: &[Expr], exprs: &[Expr]) -> Result<Flow> {
        self.expand(at, flow, conditions.to_vec(), vec![exprs.to_vec()])
    }

    pub(super) fn expand(
        &mut self,
        at: Position,
        mut flow: Flow,
        mut conditions: Vec<Expr>,
        mut rows: Vec<Vec<Expr>>,
    ) -> Result<Flow> {
        if conditions.iter().chain(rows.iter().flatten()).any(|expr| calls(expr, CURRENT_WATERMARK)) {
            // A node knows the watermark of its input, but not the one that it makes.
            let relay: Factory = Rc::new(|_| Ok(Box::new(Relay)));
            flow = self.transparent("ReadWatermark", flow, &Step::Forward, &relay);
            // In one chain, the two nodes would share an instance, within which the host passes no rows.
            self.graph.nodes[flow.tails[0].node].node.chaining = Chaining::Head;
        }
        loop {
            self.graph.check_size(at)?;
            let is_local = |expr: &Expr| !(calls(expr, USER_CALL) || flow.is_updating() && has_volatile(expr));
            let ready: Vec<Expr> =
                conditions.drain(..conditions.iter().take_while(|expr| is_local(expr)).count()).collect();
            let mut rest: Vec<&mut Expr> = conditions.iter_mut().chain(rows.iter_mut().flatten()).collect();
            if rest.iter().all(|expr| is_local(expr)) {
                return Ok(self.step(flow, &ready, &rows));
            }
            let mut appended = if flow.is_updating() { take_volatile(&mut rest, flow.width()) } else { Vec::new() };
            let call = if appended.is_empty() { take_call(&mut rest, flow.width()) } else { None };
            appended.extend(call.as_ref().map(|(_, arguments)| arguments.clone()));
            let results = flow.width()..flow.width() + appended.len();
            let fields = take_fields(&mut rest, flow.width(), results.end);
            let mut columns = columns_in(rest.iter().map(|expr| &**expr));
            columns.extend(flow.stated_key().into_iter().flatten());
            let columns: Vec<usize> =
                columns.into_iter().filter(|column| !results.contains(column)).chain(results.clone()).collect();
            let stable = columns.len() - appended.len();
            let available = [flow.all_columns(), appended, fields].concat();
            let projection = columns.iter().map(|column| available[*column].clone()).collect();
            rest.into_iter().for_each(|expr| *expr = on_columns(expr, &columns));
            flow = self.step(flow, &ready, &[projection]);
            flow = match call.map(|(number, _)| self.catalog.function_at(number)) {
                Some(function) => {
                    self.remote(flow, &function.remote, &function.target, &function.arguments, &function.result)
                }
                None => self.stabilize(&flow, stable),
            };
        }
    }

    /// Adds a step that evaluates its expressions itself.
    pub(super) fn step(&mut self, mut flow: Flow, conditions: &[Expr], rows: &[Vec<Expr>]) -> Flow {
        if conditions.is_empty() && rows == [flow.all_columns()] {
            return flow;
        }
        let input = std::mem::take(&mut flow.fields);
        for (position, expr) in rows[0].iter().enumerate() {
            let digests = rows.iter().map(|row| self.digest_of(&row[position], &input));
            let digest = digests.reduce(|a, b| digest(&(a, b))).unwrap_or_default();
            let is_varied = rows.len() > 1 && expr.as_column().is_none();
            let name = if is_varied { format!("EXPR${position}") } else { show(expr, &input) };
            flow.fields.push(Field { name, ty: expr.ty.clone(), digest });
        }
        flow.rows =
            conditions.iter().fold(flow.rows, |rows, condition| digest(&(rows, self.digest_of(condition, &input))));
        let position = |column| rows[0].iter().position(|expr| expr.as_column() == Some(column));
        flow.key = flow.key.filter(|_| rows.len() == 1).and_then(|key| key.into_iter().map(position).collect());
        if flow.key.is_none() || !conditions.is_empty() {
            flow.changes.replay = flow.changes.replay.without_keys();
        }
        let settings = &self.session.settings;
        let filter = Some(folded(&all(conditions.to_vec()), settings)).filter(|filter| *filter != truth(true));
        let mut text = format!("select ({})", flow.names(0..flow.width()));
        if rows.len() > 1 {
            flow.rows = digest(&(flow.rows, rows.len()));
            text += &format!(" in {} variants", rows.len());
        }
        text.extend(filter.as_ref().map(|filter| format!(" where {}", show(filter, &input))));
        let projections = rows.iter().map(|row| row.iter().map(|expr| folded(expr, settings)).collect()).collect();
        self.graph.append(&mut flow, &Step::Calc { filter, projections }, settings, &text);
        flow
    }

    pub(super) fn stabilize(&mut self, flow: &Flow, stable: usize) -> Flow {
        let stabilized = self.add_stateful(Stateful {
            name: "Stabilize",
            details: flow.names(stable..flow.width()),
            parameters: &stable,
            inputs: vec![(flow, Step::Hash(flow.stated_key().cloned().unwrap_or_else(|| (0..stable).collect())))],
            factory: Rc::new(move |states| Ok(Box::new(Stabilize::new(states, stable)))),
            expires: true,
            fields: flow.fields.clone(),
            updates: flow.updates,
        });
        let changes = Changes {
            replay: if flow.key.is_some() { flow.changes.replay } else { Replay::Unknown },
            ..flow.changes.clone()
        };
        Flow { key: flow.stated_key().cloned(), changes, ..stabilized }
    }

    /// Replaces a flow's last column with `fields`.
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
        let numbered = fields.into_iter().enumerate();
        flow.fields.extend(numbered.map(|(position, field)| Field { digest: digest(&(rows, position)), ..field }));
        flow.rows = digest(&(rows, outer.as_ref().map(|condition| self.digest_of(condition, &flow.fields))));
        flow.key = None;
        flow.changes.replay = flow.changes.replay.without_keys();
        let settings = &self.session.settings;
        let outer = outer.map(|condition| folded(&condition, settings));
        self.graph.append(&mut flow, &Step::Explode { explode, outer }, settings, &format!("{verb} {}", last.name));
        flow
    }
}

/// Replaces the calls of clocks and random numbers with columns from `first` on, and returns them.
fn take_volatile(exprs: &mut [&mut Expr], first: usize) -> Vec<Expr> {
    let mut taken = Vec::new();
    for expr in exprs {
        **expr = rewrite(expr, &mut |part| {
            part.as_call().filter(|(name, _)| is_volatile(name) && !calls(part, USER_CALL))?;
            taken.push(part.clone());
            Some(Expr::column(first + taken.len() - 1, part.ty.clone()))
        });
    }
    taken
}

/// Replaces the fields of the first `width` columns with columns from `first` on, so that their whole rows need not travel.
fn take_fields(exprs: &mut [&mut Expr], width: usize, first: usize) -> Vec<Expr> {
    let mut taken = Vec::new();
    for expr in exprs {
        **expr = rewrite(expr, &mut |part| {
            let ("FIELD", [row, _]) = part.as_call()? else { return None };
            (row.as_column()? < width).then(|| Expr::column(first + intern(&mut taken, part.clone()), part.ty.clone()))
        });
    }
    taken
}

/// Replaces a call of a user's function with a column. Returns the function, and its arguments as a row that is null where the
/// call is not reached.
fn take_call(exprs: &mut [&mut Expr], column: usize) -> Option<(usize, Expr)> {
    let mut guards = Vec::new();
    let place = exprs.iter_mut().find_map(|expr| first_call(expr, &mut guards))?;
    let result = Expr::column(column, place.ty.clone());
    let call = std::mem::replace(place, result.clone());
    let (function, arguments) = as_placeholder(&call, USER_CALL)?;
    let arguments = exprs::row(arguments.to_vec());
    if !guards.is_empty() {
        let none = null(&arguments.ty);
        return Some((function, case(all(guards), arguments, none)));
    }
    if !has_volatile(&call) {
        exprs.iter_mut().for_each(|expr| **expr = rewrite(expr, &mut |part| (*part == call).then(|| result.clone())));
    }
    Some((function, arguments))
}
