//! The joins that keep rows.

use std::rc::Rc;

use sql_operators::joins::{BroadcastJoin, Interval, IntervalJoin, Join, JoinKind, RegularJoin, TemporalJoin};
use sql_operators::keyed::Factory;
use sql_operators::steps::Step;
use sql_operators::time::Time;
use sql_scalar::{Expr, Settings, Type, Value};
use sql_syntax::Result;

use super::aggregates::time_of;
use super::changes::Sender;
use super::encoding::{Digest, digest};
use super::flow::{Flow, Partial, new_field, on_columns};
use super::lowering::{Lowering, Stateful};
use super::relations::{check_pure, passed};
use super::show::show;
use crate::exprs::{all, case, columns_in, folded, int, intern, null, test, truth};
use crate::plan::{JoinMode, JoinParts, Node, Op, Strategy};

/// One input of a join.
struct Side {
    flow: Flow,
    /// The join's column at each position.
    columns: Vec<usize>,
    key: Vec<usize>,
    time: Time,
}

impl Side {
    fn is_unique(&self) -> bool {
        self.flow.key.as_ref().is_some_and(|unique| unique.iter().all(|column| self.key.contains(column)))
    }
}

/// Returns whether a relation consists of `VALUES` alone.
fn is_constant(rel: &Node) -> bool {
    !matches!(rel.op, Op::Scan(_)) && rel.inputs.iter().all(|input| is_constant(input))
}

fn outline(rel: &Node) -> Digest {
    let parameters = match &rel.op {
        Op::SingleRow => return outline(&rel.inputs[0]),
        Op::Scan(scan) => digest(&scan.table.table.columns),
        Op::Window { window, time, .. } => digest(&(window, time)),
        Op::Aggregate { calls, window, .. } => digest(&(calls, window)),
        Op::Join { kind, .. } => digest(kind),
        Op::Rank(rank) => digest(rank),
        Op::Over { order, frame, calls, .. } => digest(&(order, frame, calls)),
        Op::Match { order, pattern, .. } => digest(&(order, pattern)),
        _ => digest(&rel.width()),
    };
    digest(&(rel.op.exprs(), parameters, rel.inputs.iter().map(|input| outline(input)).collect::<Vec<_>>()))
}

/// Keys match by their bytes, but for `=`, -0.0 is 0.0 and NaN equals nothing.
fn comparable(key: &Expr, matches_nulls: bool) -> Expr {
    if matches_nulls || !matches!(key.ty, Type::Float | Type::Double) {
        return key.clone();
    }
    let zero = Expr::literal(Value::Float(0.0), key.ty.clone());
    case(test("=", &[key, &zero]), zero, case(test("=", &[key, key]), key.clone(), null(&key.ty)))
}

impl Lowering<'_> {
    fn side(
        &mut self,
        rel: &Node,
        side: usize,
        kind: JoinKind,
        parts: &JoinParts,
        mode: &JoinMode,
        used: &[usize],
    ) -> Result<Side> {
        let input = &rel.inputs[side];
        let first = side * rel.inputs[0].width();
        let (own, mut exprs) =
            passed(input, &used.iter().filter_map(|column| column.checked_sub(first)).collect::<Vec<_>>());
        let mut key: Vec<usize> =
            parts.keys.iter().map(|key| intern(&mut exprs, comparable(&key.sides[side], key.matches_nulls))).collect();
        let time = match (mode, parts.strategy) {
            (&JoinMode::Temporal { times, .. }, _) | (_, Strategy::Interval { times, .. }) => {
                time_of(input, &input.column(times[side]), &mut exprs)
            }
            (_, Strategy::Window(_, end)) => Time::WindowEnd(key[end]),
            (_, Strategy::Regular) => Time::Processing,
        };
        // Null keys must not meet. A side drops them if it can; in a full join, a further key keeps them apart.
        let strict = parts.keys.iter().filter(|key| !key.matches_nulls);
        let mut conditions: Vec<Expr> =
            strict.map(|key| test("IS NOT NULL", &[&comparable(&key.sides[side], false)])).collect();
        if kind == JoinKind::Full && !conditions.is_empty() {
            key.push(intern(&mut exprs, case(all(conditions.clone()), int(0), int(side as i64 + 1))));
        }
        conditions.retain(|_| !kind.keeps_unmatched(side));
        let flow = match (&input.op, mode) {
            (Op::Scan(scan), JoinMode::Lookup) if side == 1 => {
                let table = self.scan(input.at, scan, &columns_in(&exprs).into_iter().collect::<Vec<_>>(), true)?;
                self.calc(rel.at, table.flow, &conditions, &exprs)?
            }
            _ => self.lower(input, &conditions, &exprs)?,
        };
        let flow = self.timed_rows(flow, input, Some(time));
        let mut columns: Vec<usize> = own.into_iter().map(|column| column + first).collect();
        columns.resize(exprs.len(), Partial::NONE);
        Ok(Side { flow, columns, key, time })
    }

    fn sides(
        &mut self,
        rel: &Node,
        kind: JoinKind,
        parts: &JoinParts,
        mode: &JoinMode,
        used: &[usize],
    ) -> Result<[Side; 2]> {
        let is_lookup = matches!(mode, JoinMode::Lookup);
        let last = usize::from(is_lookup || !is_constant(&rel.inputs[0]));
        let first = self.side(rel, 1 - last, kind, parts, mode, used)?;
        let enclosing = self.graph.reader;
        if is_lookup || is_constant(&rel.inputs[last]) {
            let query = (kind, rel.op.exprs(), used, self.session.settings.zone_name());
            self.graph.reader = Some(digest(&(enclosing, first.flow.digest(), query, outline(&rel.inputs[last]))));
        }
        let second = self.side(rel, last, kind, parts, mode, used)?;
        self.graph.reader = enclosing;
        Ok(if last == 1 { [first, second] } else { [second, first] })
    }

    pub(super) fn join(
        &mut self,
        rel: &Node,
        kind: JoinKind,
        conditions: &[Expr],
        mode: &JoinMode,
        needed: &[usize],
    ) -> Result<Partial> {
        let parts = JoinParts::of(kind, conditions, mode, &rel.inputs);
        let rest = all(parts.rest.clone());
        check_pure(rel.at, &rest)?;
        if matches!(mode, JoinMode::Lookup)
            && let Some(found) = self.lookup(rel, kind, conditions, &parts, needed)?
        {
            return Ok(found);
        }
        let left_width = rel.inputs[0].width();
        let mut used = columns_in([&rest]);
        used.extend(needed.iter().filter(|column| kind.emits_pairs() || **column < left_width));
        let used: Vec<usize> = used.into_iter().collect();
        let [left, right] = self.sides(rel, kind, &parts, mode, &used)?;
        let mut columns = [&left.columns[..], &right.columns].concat();
        let mut fields = [&left.flow.fields[..], &right.flow.fields].concat();
        let settings = &self.session.settings;
        let condition = Some(folded(&on_columns(&rest, &columns), settings)).filter(|rest| *rest != truth(true));
        let mut details =
            format!("{kind:?} on ({}) = ({})", left.flow.names(left.key.clone()), right.flow.names(right.key.clone()));
        details.extend(condition.as_ref().map(|condition| format!(" and {}", show(condition, &fields))));
        if !kind.emits_pairs() {
            columns.truncate(left.flow.width());
            fields.truncate(left.flow.width());
            columns.push(left_width);
            fields.extend((kind == JoinKind::Mark).then(|| new_field("has_match", &Type::Boolean)));
        }
        let flows = [&left.flow, &right.flow];
        let join = Join {
            kind,
            widths: flows.map(Flow::width),
            takes_deletes: flows.map(Flow::is_updating),
            forgotten_keys: flows.map(Flow::forgotten_key),
            has_key: flows.map(|flow| flow.key.is_some()),
            is_unique: [&left, &right].map(Side::is_unique),
            is_constant: [0, 1].map(|side| is_constant(&rel.inputs[side])),
            condition: condition.clone(),
            settings: settings.clone(),
        };
        let times = [left.time, right.time];
        let keys = [left.key, right.key];
        let interval = match parts.strategy {
            Strategy::Regular => None,
            Strategy::Interval { lower, upper, .. } => {
                Some(Interval { times, lower, upper, zone: Settings::default() })
            }
            Strategy::Window(window, _) => Some(Interval { times, lower: 0, upper: 0, zone: self.zone_of(window) }),
        };
        // A table that never changes gives the same rows in a regular join, which can take deletes.
        let is_broadcast = matches!(mode, JoinMode::Lookup) && !rel.is_updating;
        let ports = if is_broadcast { [Step::Forward, Step::Broadcast] } else { keys.clone().map(Step::Hash) };
        let (name, factory) = operator(join, interval.clone(), times, is_broadcast.then(|| keys.clone()));
        let bounds = interval.as_ref().map(|interval| [interval.lower, interval.upper]);
        let mut flow = self.stateful(Stateful {
            name,
            details,
            parameters: &(kind, condition, &keys, times, bounds, settings.zone_name()),
            inputs: flows.into_iter().zip(ports).collect(),
            factory,
            expires: interval.is_none() && !matches!(mode, JoinMode::Lookup),
            fields,
            updates: rel.is_updating.then(|| left.flow.updates.or(right.flow.updates).unwrap_or(rel.at)),
        });
        if flow.is_updating() && matches!((mode, parts.strategy), (JoinMode::Plain, Strategy::Regular)) {
            flow.key = unique_key(kind, flows, &keys);
            flow.is_key_derived = true;
            let has_constant = rel.inputs.iter().any(|input| is_constant(input));
            if matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Right) && !has_constant {
                flow.changes.sender = Sender::ExpiringState;
            }
        }
        if let (Some(interval), Time::Event(_)) = (interval, times[0]) {
            self.delay_watermark(&flow, interval.retention(0).max(interval.retention(1)).max(0));
        }
        Ok(Partial { flow, columns })
    }
}

/// Returns the key of a regular join's result. It has to be the join's own, or else a row could move to another subtask.
fn unique_key(kind: JoinKind, sides: [&Flow; 2], keys: &[Vec<usize>; 2]) -> Option<Vec<usize>> {
    let is_unique = |side: usize| sides[side].has_key(&keys[side]) && sides[side].forgotten_key().is_some();
    match kind {
        JoinKind::Inner | JoinKind::Left if is_unique(0) && is_unique(1) => sides[0].key.clone(),
        JoinKind::Semi | JoinKind::Anti | JoinKind::Mark if is_unique(0) => sides[0].key.clone(),
        _ => None,
    }
}

fn operator(
    join: Join,
    interval: Option<Interval>,
    times: [Time; 2],
    broadcast_keys: Option<[Vec<usize>; 2]>,
) -> (&'static str, Factory) {
    if let Some(interval) = interval {
        let name = if interval.is_window() { "WindowJoin" } else { "IntervalJoin" };
        (name, Rc::new(move |states| Ok(Box::new(IntervalJoin::new(states, &join, &interval)?))))
    } else if let [Time::Event(left), Time::Event(right)] = times {
        ("TemporalJoin", Rc::new(move |states| Ok(Box::new(TemporalJoin::new(states, &join, [left, right])?))))
    } else if let Some(keys) = broadcast_keys {
        ("BroadcastJoin", Rc::new(move |states| Ok(Box::new(BroadcastJoin::new(states, &join, &keys)?))))
    } else {
        ("Join", Rc::new(move |states| Ok(Box::new(RegularJoin::new(states, &join)?))))
    }
}
