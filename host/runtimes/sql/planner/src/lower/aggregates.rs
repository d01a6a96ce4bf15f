//! Aggregations and windows.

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
use super::relations::{passed, unnested_fields};
use crate::exprs::{intern, row, truth};
use crate::plan::{AggregateCall, Node, Op, Role, Window};

/// Returns a call on the columns of `exprs`, to which it adds what it needs.
pub(super) fn physical_call(call: &AggregateCall, exprs: &mut Vec<Expr>) -> Call {
    let is_count_of_rows = call.argument == truth(true) && !call.is_distinct;
    Call {
        function: call.function,
        argument: (!is_count_of_rows).then(|| intern(exprs, call.argument.clone())),
        filter: (call.filter != truth(true)).then(|| intern(exprs, call.filter.clone())),
        is_distinct: call.is_distinct,
        ty: call.ty.clone(),
    }
}

pub(super) fn call_field(call: &Call, input: &Flow) -> Field {
    let function = encoded(&call.function).to_uppercase();
    let distinct = if call.is_distinct { "DISTINCT " } else { "" };
    let argument = call.argument.map_or("*", |column| &input.fields[column].name);
    let filter = call.filter.map(|column| format!(" FILTER ({})", input.fields[column].name));
    new_field(&format!("{function}({distinct}{argument}){}", filter.unwrap_or_default()), &call.ty)
}

pub(super) fn time_of(input: &Node, time: &Expr, exprs: &mut Vec<Expr>) -> Time {
    if input.role_of(time) == Role::ProcessingTime {
        Time::Processing
    } else {
        Time::Event(intern(exprs, time.clone()))
    }
}

fn changing(input: &Flow) -> Option<Changing> {
    let key = input.key.clone().map(|columns| RowKey {
        digest: digest(&columns.iter().map(|column| (column, input.fields[*column].digest)).collect::<Vec<_>>()) as u64,
        replaces: input.changes.sender != Sender::Database,
        columns,
    });
    // A row with a key can come again, and then has to replace what it has added.
    let expires = input.changes.sender == Sender::ExpiringState && key.is_none();
    input.is_updating().then_some(Changing { key, expires })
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
        Assigner::Aligned(windows) => format!("windows of {} ms every {} ms", windows.size, windows.step),
        Assigner::Session(gap) => format!("sessions with a gap of {gap} ms"),
        Assigner::Attached => "the windows of its input".to_owned(),
    }
}

impl Lowering<'_> {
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
        let used = calls.iter().zip(keys.len()..).filter(|(_, column)| needed.contains(column));
        let windows = keys.len() + calls.len()..rel.width();
        let columns = (0..keys.len()).chain(used.clone().map(|(_, column)| column)).chain(windows).collect();
        let calls: Vec<Call> = used.map(|(call, _)| physical_call(call, &mut exprs)).collect();
        let timed = match window {
            Some((window, time)) => Some((window, time_of(input, &input.column(time), &mut exprs))),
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
        let port =
            |windowing: Option<&Windowing>| match Combining::of(&calls, windowing).filter(|_| !flow.is_updating()) {
                Some(combining) => Step::Combine(key.clone(), combining),
                None => Step::Hash(key.clone()),
            };
        let Some((window, time)) = timed else {
            let mut grouped = self.stateful(Stateful {
                name: "GroupAggregate",
                details,
                parameters: &calls.clone(),
                inputs: vec![(&flow, port(None))],
                updates: flow.updates.or((!calls.is_empty()).then_some(rel.at)),
                factory: Rc::new(move |states| Ok(GroupAggregate::open(states, &calls, changing.as_ref()))),
                expires: true,
                fields,
            });
            if grouped.is_updating() {
                grouped.changes.sender = Sender::ExpiringState;
                grouped.changes.replay = match flow.changes.replay {
                    _ if !flow.is_updating() => Replay::LastingKeys,
                    Replay::SameChanges => Replay::SameKeys,
                    _ => Replay::Unknown,
                };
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
            inputs: vec![(&flow, port(Some(&windowing)))],
            factory: Rc::new(move |states| Ok(WindowAggregate::open(states, &windowing, &calls, changing.as_ref()))),
            expires: false,
            fields: [fields, window_fields(window)].concat(),
            updates: None,
        });
        Ok(Partial { flow, columns })
    }

    pub(super) fn window(
        &mut self,
        rel: &Node,
        window: Window,
        time: usize,
        partition: &[Expr],
        needed: &[usize],
    ) -> Result<Partial> {
        let input = &rel.inputs[0];
        let (columns, mut exprs) = passed(input, needed);
        let bounds = input.width()..rel.width();
        if let Assigner::Aligned(windows) = window.assigner {
            exprs.push(input.column(time));
            let flow = self.lower(input, &[], &exprs)?;
            let flow = self.timed_rows(flow, input, Some(Time::Event(exprs.len() - 1)));
            let flow = self.explode(flow, Explode::Windows(windows, self.zone_of(window)), window_fields(window), None);
            return Ok(Partial { flow, columns: columns.into_iter().chain(bounds).collect() });
        }
        // A row's session is known when it ends, so the session collects its rows.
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
