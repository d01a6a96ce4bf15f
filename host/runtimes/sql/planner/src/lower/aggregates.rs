//! Lowers `GROUP BY`, window aggregations and window table functions.

use std::rc::Rc;

use sql_operators::RowKey;
use sql_operators::aggregates::{
    Assigner, Call, Changing, Combining, Function, GroupAggregate, WindowAggregate, Windowing,
};
use sql_operators::steps::{Explode, Step};
use sql_operators::time::Time;
use sql_scalar::{Expr, Type};
use sql_syntax::Result;

use super::changes::{Replay, Sender};
use super::encoding::{digest, encoded};
use super::flow::{Field, Flow, Partial, new_field};
use super::lowering::{Lowering, Stateful};
use super::relations::{pass_through, unnested_fields};
use super::variances::SharedLimits;
use crate::exprs::{intern, row, truth};
use crate::plan::{AggregateCall, Node, Op, Role, Window};

/// Adds a call's argument and filter to the input projection `exprs`, and returns a call that refers to those columns.
fn physical_call(call: &AggregateCall, exprs: &mut Vec<Expr>) -> Call {
    let is_count_of_rows = call.argument == truth(true) && !call.is_distinct;
    Call {
        function: call.function,
        argument: (!is_count_of_rows).then(|| intern(exprs, call.argument.clone())),
        filter: (call.filter != truth(true)).then(|| intern(exprs, call.filter.clone())),
        is_distinct: call.is_distinct,
        ty: call.ty.clone(),
    }
}

/// Returns the calls whose results are needed, and the columns of those results, which are numbered from
/// `first_column`. Adds what the calls read to the input projection `exprs`.
pub(super) fn needed_calls(
    calls: &[AggregateCall],
    first_column: usize,
    needed: &[usize],
    exprs: &mut Vec<Expr>,
) -> (Vec<Call>, Vec<usize>) {
    let used = calls.iter().zip(first_column..).filter(|(_, column)| needed.contains(column));
    used.map(|(call, column)| (physical_call(call, exprs), column)).unzip()
}

/// Returns the output column of a call, with a name such as `SUM(DISTINCT v)`.
pub(super) fn call_field(call: &Call, input: &Flow) -> Field {
    let function = encoded(&call.function).to_uppercase();
    let distinct = if call.is_distinct { "DISTINCT " } else { "" };
    let argument = call.argument.map_or("*", |column| &input.fields[column].name);
    let filter = call.filter.map(|column| format!(" FILTER ({})", input.fields[column].name));
    new_field(&format!("{function}({distinct}{argument}){}", filter.unwrap_or_default()), &call.ty)
}

/// Returns where an operator finds a row's time. An event time is added to the input projection `exprs`.
pub(super) fn time_of(input: &Node, time: &Expr, exprs: &mut Vec<Expr>) -> Time {
    if input.role_of(time) == Role::ProcessingTime {
        Time::Processing
    } else {
        Time::Event(intern(exprs, time.clone()))
    }
}

/// Describes an updating input to an aggregate operator. Returns `None` for an append-only input.
fn changing(input: &Flow) -> Option<Changing> {
    if !input.is_updating() {
        return None;
    }

    let key = input.key.clone().map(|columns| {
        let digests: Vec<_> = columns.iter().map(|column| (*column, input.fields[*column].digest)).collect();
        RowKey { digest: digest(&digests) as u64, replaces: input.changes.sender != Sender::Database, columns }
    });
    // A row with a key can be inserted again after it has expired, and then has to replace its earlier contribution.
    let expires = input.changes.sender == Sender::ExpiringState && key.is_none();
    Some(Changing { key, expires })
}

/// Returns the port that partitions an aggregate's input. Where possible, it pre-aggregates rows before the shuffle.
fn input_port(input: &Flow, key: &[usize], calls: &[Call], windowing: Option<&Windowing>) -> Step {
    match Combining::of(calls, windowing) {
        Some(combining) if !input.is_updating() => Step::Combine(key.to_vec(), combining),
        _ => Step::Hash(key.to_vec()),
    }
}

/// Returns what a `GROUP BY` on this input emits again after a restore.
fn replay_of_groups(input: &Flow) -> Replay {
    if !input.is_updating() {
        Replay::PermanentKeys
    } else if input.changes.replay == Replay::SameChanges {
        Replay::SameKeys
    } else {
        Replay::Unknown
    }
}

fn window_fields(window: Window) -> Vec<Field> {
    let local = Type::Timestamp(3);
    let time = if window.is_zoned { Type::TimestampLtz(3) } else { local.clone() };
    vec![new_field("window_start", &local), new_field("window_end", &local), new_field("window_time", &time)]
}

fn describe(assigner: Assigner) -> String {
    match assigner {
        Assigner::Aligned(windows) if windows.is_cumulative => {
            format!("windows that grow by {} ms to {} ms", windows.step, windows.size)
        }
        Assigner::Aligned(windows) => {
            format!("windows of {} ms every {} ms", windows.size, windows.step)
        }
        Assigner::Session(gap) => format!("sessions with a gap of {gap} ms"),
        Assigner::Attached => "the windows of its input".to_owned(),
    }
}

impl Lowering<'_> {
    /// Lowers an aggregation. `window` includes the input's time column.
    ///
    /// The operator evaluates no expressions, so a projection computes its keys, arguments and filters first:
    ///
    /// ```sql
    /// -- before
    /// SELECT a + b, SUM(v * 2) FILTER (WHERE v > 0) FROM t GROUP BY a + b
    /// -- after
    /// SELECT k, SUM(x) FILTER (WHERE c) FROM (SELECT a + b AS k, v * 2 AS x, v > 0 AS c FROM t) GROUP BY k
    /// ```
    pub(super) fn aggregate(
        &mut self,
        rel: &Node,
        keys: &[Expr],
        calls: &[AggregateCall],
        window: Option<(Window, usize)>,
        needed: &[usize],
    ) -> Result<Partial> {
        let input = &rel.inputs[0];
        let mut exprs = keys.to_vec();
        let window_columns = keys.len() + calls.len()..rel.width();
        let (calls, call_columns) = needed_calls(calls, keys.len(), needed, &mut exprs);
        let limits = SharedLimits::new(&self.variance_uses, rel, &call_columns);
        let final_limits = limits.clone();
        let columns = (0..keys.len()).chain(call_columns).chain(window_columns).collect();

        let timed = match window {
            Some((window, time)) => Some((window, time_of(input, &input.column(time), &mut exprs))),
            // Grouping by the bounds of a window that the input has assigned is also a window aggregation.
            None => input
                .window_in(keys)
                .map(|(window, end)| (Window { assigner: Assigner::Attached, ..window }, Time::WindowEnd(end))),
        };
        let flow = self.lower_with(input, &[], &exprs, true)?;
        let flow = self.timed_rows(flow, input, timed.map(|(_, time)| time));
        let changing = changing(&flow);

        let key: Vec<usize> = (0..keys.len()).collect();
        let results: Vec<Field> = calls.iter().map(|call| call_field(call, &flow)).collect();
        let names: Vec<&str> = results.iter().map(|field| field.name.as_str()).collect();
        let details = format!("({}) by ({})", names.join(", "), flow.names(key.clone()));
        let fields = [&flow.fields[..keys.len()], &results].concat();

        let Some((window, time)) = timed else {
            // Without calls this is a DISTINCT, which never updates a row that it has emitted.
            let own_updates = if calls.is_empty() { None } else { Some(rel.at) };
            let key_width = key.len();
            let mut grouped = self.stateful(Stateful {
                name: "GroupAggregate",
                details,
                parameters: &calls.clone(),
                inputs: vec![(&flow, input_port(&flow, &key, &calls, None))],
                updates: flow.updates.or(own_updates),
                factory: Rc::new(move |states| {
                    Ok(GroupAggregate::open(states, key_width, &final_limits.applied_to(&calls), changing.as_ref()))
                }),
                expires: true,
                fields,
            });
            self.graph.limit_variances(&grouped, limits);

            if grouped.is_updating() {
                grouped.changes.sender = Sender::ExpiringState;
                grouped.changes.replay = replay_of_groups(&flow);
            }
            return Ok(Partial { flow: Flow { key: Some(key), ..grouped }, columns });
        };

        let windowing = Windowing {
            assigner: window.assigner,
            time,
            zone: self.zone_of(window),
            collects: matches!(rel.op, Op::Window { .. }),
        };
        let flow = self.stateful(Stateful {
            name: "WindowAggregate",
            details: format!("{details} in {}", describe(window.assigner)),
            parameters: &(calls.clone(), window.assigner, time, windowing.zone.zone_name().to_owned()),
            inputs: vec![(&flow, input_port(&flow, &key, &calls, Some(&windowing)))],
            factory: Rc::new(move |states| {
                Ok(WindowAggregate::open(states, &windowing, &final_limits.applied_to(&calls), changing.as_ref()))
            }),
            expires: false,
            fields: [fields, window_fields(window)].concat(),
            updates: None,
        });
        self.graph.limit_variances(&flow, limits);
        Ok(Partial { flow, columns })
    }

    /// Lowers a window table function whose rows are not aggregated directly.
    ///
    /// `TUMBLE`, `HOP` and `CUMULATE` are stateless steps. The bounds of a session are only known when it ends, so it
    /// collects its rows and unnests them:
    ///
    /// ```sql
    /// -- before
    /// SELECT v, window_end FROM SESSION(…)
    /// -- after
    /// SELECT r.v, window_end
    /// FROM (SELECT window_end, ARRAY_AGG(ROW(v)) AS collected FROM SESSION(…) GROUP BY k, window_start, window_end)
    /// CROSS JOIN UNNEST(collected) AS r (v)
    /// ```
    pub(super) fn window(
        &mut self,
        rel: &Node,
        window: Window,
        time: usize,
        partition: &[Expr],
        needed: &[usize],
    ) -> Result<Partial> {
        let input = &rel.inputs[0];
        let (columns, mut exprs) = pass_through(input, needed);
        let bounds = input.width()..rel.width();

        if let Assigner::Aligned(windows) = window.assigner {
            exprs.push(input.column(time));
            let flow = self.lower(input, &[], &exprs)?;
            let flow = self.timed_rows(flow, input, Some(Time::Event(exprs.len() - 1)));
            let flow = self.explode(flow, Explode::Windows(windows, self.zone_of(window)), window_fields(window), None);
            return Ok(Partial { flow, columns: columns.into_iter().chain(bounds).collect() });
        }

        let argument = row(exprs);
        let ty = Type::Array(argument.ty.clone().into());
        let rows = AggregateCall {
            function: Function::Array,
            argument,
            filter: truth(true),
            is_distinct: false,
            ty: ty.clone(),
        };
        let flow = self.aggregate(rel, partition, &[rows], Some((window, time)), &[partition.len()])?.flow;

        // Drop the partition keys, and move the array behind the window's columns, where `explode` expects it.
        let mut exprs = flow.all_columns().split_off(partition.len());
        exprs.rotate_left(1);
        let flow = self.step(flow, &[], &[exprs]);
        let fields = unnested_fields(&ty);
        Ok(Partial {
            flow: self.explode(flow, Explode::Unnest(ty), fields, None),
            columns: bounds.chain(columns).collect(),
        })
    }
}
