//! Row numbers, `OVER` and patterns.

use std::rc::Rc;

use sql_operators::SortKey;
use sql_operators::aggregates::{Call, Function};
use sql_operators::keyed::Factory;
use sql_operators::ordering::{
    ByTime, Changes, ChangingOver, FirstRows, Frame, InOrder, Lead, Matcher, Over, Pattern, ROWS_MAX, Ranks, TopN,
    TopOne,
};
use sql_operators::steps::Step;
use sql_operators::time::Time;
use sql_scalar::{Expr, Type};
use sql_syntax::Result;

use super::aggregates::{call_field, physical_call, time_of};
use super::changes::{Replay, Sender};
use super::flow::{Flow, Partial, new_field, on_columns};
use super::lowering::{Lowering, Stateful};
use super::relations::passed;
use crate::exprs::{columns_in, folded, intern, truth};
use crate::plan::{AggregateCall, Node, Order, Rank, RankStrategy, Role, time_order};

/// The input of an operator that sorts: the columns that it passes on, and then its keys.
struct Sorted {
    columns: Vec<usize>,
    exprs: Vec<Expr>,
    partition: Vec<usize>,
    /// The time by which rows are taken before `order` counts.
    time: Option<Time>,
    order: Vec<SortKey>,
    /// Whether the order ends with descending processing time, which is that of arrival.
    newest_first: bool,
}

impl Sorted {
    fn new(rel: &Node, partition: &[Expr], mut order: &[Order], is_by_time: bool, needed: &[usize]) -> Result<Self> {
        let input = &rel.inputs[0];
        let (columns, mut exprs) = passed(input, needed);
        let partition = partition.iter().map(|key| intern(&mut exprs, key.clone())).collect();
        let arrival = order.iter().position(|key| input.role_of(&key.expr) == Role::ProcessingTime);
        if arrival.is_some() && input.is_updating {
            return rel.at.fail(
                "an input with updates or deletes cannot be ordered by processing time; order by a column of the row",
            );
        }
        let newest_first = arrival.is_some_and(|position| order[position].is_descending);
        order = &order[..arrival.unwrap_or(order.len())];
        let time = is_by_time
            .then(|| order.split_off_first().map_or(Time::Processing, |first| time_of(input, &first.expr, &mut exprs)));
        let key = |key: &Order| SortKey {
            column: intern(&mut exprs, key.expr.clone()),
            is_descending: key.is_descending,
            nulls_first: key.nulls_first,
        };
        Ok(Self { columns, partition, time, order: order.iter().map(key).collect(), exprs, newest_first })
    }

    fn details(&self, flow: &Flow) -> String {
        let time = self
            .time
            .map(|time| if let Time::Event(column) = time { flow.names([column]) } else { "arrival".to_owned() });
        let keys = self.order.iter().map(|key| flow.names([key.column]) + if key.is_descending { " DESC" } else { "" });
        let keys: Vec<String> =
            time.into_iter().chain(keys).chain(self.newest_first.then(|| "arrival DESC".to_owned())).collect();
        format!("by ({}) in the order ({})", flow.names(self.partition.clone()), keys.join(", "))
    }

    fn with_results(mut self, flow: Flow, results: impl IntoIterator<Item = usize>) -> Partial {
        self.columns.resize(self.exprs.len(), Partial::NONE);
        self.columns.extend(results);
        Partial { flow, columns: self.columns }
    }
}

fn changes_of(input: &Flow) -> Changes {
    Changes { takes_deletes: input.is_updating(), forgotten_key: input.forgotten_key() }
}

impl Lowering<'_> {
    /// Rows of the watermark's own time may still come, and must not be late for what follows.
    fn wait_for_peers(&mut self, flow: &Flow, time: Option<Time>, further_ms: i64) {
        if let Some(Time::Event(_)) = time {
            self.delay_watermark(flow, 1 + further_ms);
        }
    }

    pub(super) fn rank(&mut self, rel: &Node, rank: &Rank, needed: &[usize]) -> Result<Partial> {
        let input = &rel.inputs[0];
        let strategy = rank.strategy(input);
        if strategy == RankStrategy::All {
            let count = AggregateCall {
                function: Function::Count,
                argument: truth(true),
                filter: truth(true),
                is_distinct: false,
                ty: Type::BigInt,
            };
            return self.over(
                rel,
                &rank.partition,
                &rank.order,
                Frame { is_rows: true, preceding: None },
                &[count],
                needed,
            );
        }
        let sorted = Sorted::new(rel, &rank.partition, &rank.order, strategy == RankStrategy::ByTime, needed)?;
        let flow = self.lower(input, &[], &sorted.exprs)?;
        let flow = self.timed_rows(flow, input, sorted.time);
        let changes = changes_of(&flow);
        let is_top_one = rank.last == Some(1) && !changes.takes_deletes && strategy == RankStrategy::Top;
        let window = if let RankStrategy::InWindow(window, end) = strategy {
            Some((sorted.partition[end], self.zone_of(window)))
        } else {
            None
        };
        // Behind a window function, the event time is a plain timestamp.
        let keeps_last = matches!(&rank.order[..], [key] if key.is_descending && key.expr.ty.is_timestamp())
            && (rank.is_deduplication(input) || window.is_some() && rank.last == Some(1));
        let ranks = Ranks {
            order: sorted.order.clone(),
            newest_first: sorted.newest_first || keeps_last,
            first: rank.first,
            last: rank.last.unwrap_or(i64::MAX),
            is_numbered: needed.contains(&input.width()) || rank.last == Some(rank.first),
            window,
        };
        let Ranks { first, last, newest_first, is_numbered, .. } = ranks;
        let window = ranks.window.as_ref().map(|(end, zone)| (*end, zone.zone_name().to_owned()));
        let (name, factory): (_, Factory) = if let Some(time) = sorted.time {
            (
                "FirstRows",
                Rc::new(move |states| {
                    Ok(Box::new(ByTime::new(
                        Box::new(FirstRows::new(states, first..=last)),
                        states,
                        time,
                        &ranks.order,
                    )))
                }),
            )
        } else if last > ROWS_MAX as i64 {
            return rel.at.fail(format!("top-N keeps at most {ROWS_MAX} rows per partition; lower the limit"));
        } else if is_top_one {
            ("TopOne", Rc::new(move |states| Ok(Box::new(TopOne::new(states, &ranks)))))
        } else {
            ("TopN", Rc::new(move |states| Ok(Box::new(TopN::new(states, &ranks, &changes)))))
        };
        let mut ranked = self.stateful(Stateful {
            name,
            details: rank.last.map(|last| format!("{first} to {last} ")).unwrap_or_default() + &sorted.details(&flow),
            parameters: &(sorted.time, &sorted.order, [first, last], [newest_first, is_numbered], &window),
            inputs: vec![(&flow, Step::Hash(sorted.partition.clone()))],
            factory,
            expires: window.is_none() && !(rank.partition.is_empty() && sorted.time.is_some()),
            fields: [&flow.fields[..], &[new_field("ROW_NUMBER()", &Type::BigInt)]].concat(),
            updates: rel.is_updating.then(|| flow.updates.unwrap_or(rel.at)),
        });
        self.wait_for_peers(&ranked, sorted.time, 0);
        ranked.key = is_numbered
            .then(|| sorted.partition.iter().copied().chain((first < last).then_some(flow.width())).collect());
        if is_top_one {
            ranked.changes.sender = Sender::ExpiringState;
        }
        if ranked.is_updating() && is_numbered && !flow.is_updating() {
            ranked.changes.replay = Replay::LastingKeys;
        }
        Ok(sorted.with_results(ranked, [input.width()]))
    }

    pub(super) fn over(
        &mut self,
        rel: &Node,
        partition: &[Expr],
        order: &[Order],
        frame: Frame,
        calls: &[AggregateCall],
        needed: &[usize],
    ) -> Result<Partial> {
        let input = &rel.inputs[0];
        let has = |is_meant: fn(Function) -> bool| calls.iter().any(|call| is_meant(call.function));
        let is_by_time = time_order(input, order).is_some() && !has(|function| function == Function::PartitionSize);
        let looks_ahead = has(Function::looks_ahead);
        let mut sorted = Sorted::new(rel, partition, order, is_by_time, needed)?;
        let used = calls.iter().zip(input.width()..).filter(|(_, column)| needed.contains(column));
        let (mut calls, results): (Vec<Call>, Vec<usize>) =
            used.map(|(call, column)| (physical_call(call, &mut sorted.exprs), column)).unzip();
        let flow = self.lower(input, &[], &sorted.exprs)?;
        if calls.is_empty() {
            return Ok(sorted.with_results(flow, []));
        }
        let flow = self.timed_rows(flow, input, sorted.time);
        if sorted.time == Some(Time::Processing) {
            // No two rows arrive at the same moment.
            let ranks = calls.iter_mut().filter(|call| matches!(call.function, Function::Rank | Function::DenseRank));
            ranks.for_each(|call| (call.function, call.argument) = (Function::Count, None));
        }
        let needs_time = !frame.is_rows && frame.preceding.is_some() || calls.iter().any(|call| call.is_distinct);
        if sorted.newest_first || sorted.time.is_none() && needs_time {
            return rel.at.fail(
                "this OVER window needs an append-only input, ordered by an ascending time attribute; change its \
                 ORDER BY",
            );
        }
        let changes = changes_of(&flow);
        let time = sorted.time;
        let order = sorted.order.clone();
        let over = self.stateful(Stateful {
            name: if time.is_some() { "OverAggregate" } else { "ChangingOverAggregate" },
            details: sorted.details(&flow),
            parameters: &(time, &sorted.order, frame, calls.clone()),
            inputs: vec![(&flow, Step::Hash(sorted.partition.clone()))],
            // A row that expired within a frame would never be subtracted from its results.
            expires: time.is_some() && frame.preceding.is_none(),
            fields: flow.fields.iter().cloned().chain(calls.iter().map(|call| call_field(call, &flow))).collect(),
            updates: rel.is_updating.then(|| flow.updates.unwrap_or(rel.at)),
            factory: Rc::new(move |states| {
                Ok(match time {
                    Some(time) => {
                        let inner: Box<dyn InOrder> = match looks_ahead {
                            true => Box::new(Lead::new(states, &calls)),
                            false => Box::new(Over::new(states, time, frame, &calls)),
                        };
                        Box::new(ByTime::new(inner, states, time, &order))
                    }
                    None => Box::new(ChangingOver::new(states, &order, frame, &calls, &changes)),
                })
            }),
        });
        self.wait_for_peers(&over, time, 0);
        Ok(sorted.with_results(over, results))
    }

    pub(super) fn pattern(
        &mut self,
        rel: &Node,
        partition: &[Expr],
        order: &[Order],
        pattern: &Pattern,
    ) -> Result<Partial> {
        let used: Vec<usize> =
            columns_in(pattern.references.iter().map(|reference| &reference.argument)).into_iter().collect();
        let sorted = Sorted::new(rel, partition, order, true, &used)?;
        let flow = self.lower(&rel.inputs[0], &[], &sorted.exprs)?;
        let flow = self.timed_rows(flow, &rel.inputs[0], sorted.time);
        let settings = self.session.settings.clone();
        let sum_overflow = self.sum_overflow();
        let within_ms = pattern.within_ms;
        let mut pattern = pattern.clone();
        pattern
            .references
            .iter_mut()
            .for_each(|reference| reference.argument = folded(&on_columns(&reference.argument, &used), &settings));
        pattern.terms.iter_mut().for_each(|term| term.condition = folded(&term.condition, &settings));
        let keys = sorted.partition.iter().map(|column| flow.fields[*column].clone());
        let values = pattern
            .references
            .iter()
            .enumerate()
            .map(|(position, reference)| new_field(&format!("m{position}"), &reference.ty));
        let time = sorted.time.unwrap_or(Time::Processing);
        let order = sorted.order.clone();
        let flow = self.stateful(Stateful {
            name: "Match",
            details: sorted.details(&flow),
            parameters: &(time, &sorted.order, pattern.clone(), settings.zone_name().to_owned()),
            inputs: vec![(&flow, Step::Hash(sorted.partition.clone()))],
            expires: false,
            fields: keys.chain(values).collect(),
            updates: None,
            factory: Rc::new(move |states| {
                Ok(Box::new(ByTime::new(
                    Box::new(Matcher::new(states, time, &pattern, &settings, sum_overflow)?),
                    states,
                    time,
                    &order,
                )))
            }),
        });
        // A match waits for the runs that began before it.
        self.wait_for_peers(&flow, sorted.time, within_ms.unwrap_or(0));
        Ok(Partial { flow, columns: (0..rel.width()).collect() })
    }
}
