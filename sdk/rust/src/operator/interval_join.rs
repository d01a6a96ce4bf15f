//! Pairs of records whose timestamps are close: Flink's `IntervalJoinOperator`.
//!
//! A record of the first stream at time t pairs with records of the second from t + lower to t + upper. A timer drops
//! each record after the watermark has passed its latest possible partner. As in Flink, a record at the watermark is
//! not late.

use crate::collector::OutputTag;
use crate::data::Data;
use crate::error::{Error, Result};
use crate::host::Clock;
use crate::operator::passed::Passed;
use crate::operator::{KeyedCoProcessFunction, KeyedContext};
use crate::state::{States, ValueState};

/// The bounds of an interval join, both inclusive, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub lower_ms: i64,
    pub upper_ms: i64,
}

impl Bounds {
    /// Returns the bounds as seen from the second stream.
    fn mirrored(self) -> Self {
        Self { lower_ms: self.upper_ms.saturating_neg(), upper_ms: self.lower_ms.saturating_neg() }
    }

    /// Returns the last time at which a record is needed for a match.
    fn last_use(self, at: i64) -> i64 {
        at.saturating_add(self.upper_ms.max(0))
    }

    /// Returns the watermark at which all partners of a record have come or are late.
    fn dropped_at(self, at: i64) -> i64 {
        self.last_use(at).saturating_add(1)
    }

    fn holds(self, at: i64, other_at: i64) -> bool {
        at.saturating_add(self.lower_ms) <= other_at && other_at <= at.saturating_add(self.upper_ms)
    }
}

/// The records of one side, by their timestamps.
type Buffer<T> = Vec<(i64, T)>;

/// Joins two streams. `F` gets each pair.
pub(crate) struct JoinIntervals<A, B, F> {
    pub bounds: Bounds,
    pub late_first: Option<OutputTag<A>>,
    pub late_second: Option<OutputTag<B>>,
    pub function: F,
}

fn add<T: Data>(buffer: &ValueState<Buffer<T>>, at: i64, value: T) {
    buffer.modify(|buffer| {
        let buffer = buffer.get_or_insert_default();
        let place = buffer.partition_point(|(other, _)| *other <= at);
        buffer.insert(place, (at, value));
    });
}

/// Drops the records that can no longer match. Returns whether more records expire in the next millisecond. Those may
/// need a new timer, because earlier versions set their timers one millisecond sooner.
fn drop_old<T: Data>(buffer: &ValueState<Buffer<T>>, bounds: Bounds, timestamp: i64) -> bool {
    let is_old = |at: i64| bounds.dropped_at(at) <= timestamp;
    let (has_old, has_next) = buffer.with(|buffer| {
        let mut times = buffer.into_iter().flatten().map(|(at, _)| *at);
        let has_next = times.clone().any(|at| bounds.last_use(at) == timestamp && !is_old(at));
        (times.any(is_old), has_next)
    });
    if has_old {
        buffer.modify(|buffer| {
            if let Some(records) = buffer {
                records.retain(|(at, _)| !is_old(*at));
                if records.is_empty() {
                    *buffer = None;
                }
            }
        });
    }
    has_next
}

/// Returns the timestamp of a record, or `None` if it is late. `passed` is set only if the join has a late output.
fn on_time<K: Data, U: Data>(ctx: &KeyedContext<K, U>, passed: Option<&Passed>) -> Result<Option<i64>> {
    let Some(at) = ctx.timestamp() else {
        return Err(Error::msg(
            "a record without a timestamp reached an interval join; call assign_timestamps_and_watermarks upstream",
        ));
    };
    let is_late = at < ctx.current_watermark() || passed.map_or(Ok(i64::MIN), Passed::until)? > at;
    Ok((!is_late).then_some(at))
}

/// The buffers of both sides. A join with a late output also reads the progress that an earlier release stored.
type Buffers<A, B> = (ValueState<Buffer<A>>, ValueState<Buffer<B>>, Option<Passed>);

impl<K, A, B, U, F> KeyedCoProcessFunction<K, A, B> for JoinIntervalsTo<A, B, U, F>
where
    K: Data,
    A: Data,
    B: Data,
    U: Data,
    F: Fn(&A, &B, &mut KeyedContext<K, U>) -> Result<()> + 'static,
{
    type Output = U;
    type States = Buffers<A, B>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        let takes_late = self.join.late_first.is_some() || self.join.late_second.is_some();
        let buffers = (states.value("left-buffer")?, states.value("right-buffer")?);
        let passed = if takes_late { Some(Passed::open(states)?) } else { None };
        Ok((buffers.0, buffers.1, passed))
    }

    fn process1(&self, (first, second, passed): &Self::States, value: A, ctx: &mut KeyedContext<K, U>) -> Result<()> {
        let join = &self.join;
        let Some(at) = on_time(ctx, passed.as_ref())? else {
            match &join.late_first {
                Some(tag) => ctx.output(tag, value),
                None => ctx.count_late_record(),
            }
            return Ok(());
        };
        second.with(|others| {
            for (other_at, other) in others.into_iter().flatten().filter(|(other, _)| join.bounds.holds(at, *other)) {
                ctx.output.at = at.max(*other_at);
                (join.function)(&value, other, ctx)?;
            }
            Ok::<(), Error>(())
        })?;
        ctx.register_event_time_timer(join.bounds.dropped_at(at));
        add(first, at, value);
        Ok(())
    }

    fn process2(&self, (first, second, passed): &Self::States, value: B, ctx: &mut KeyedContext<K, U>) -> Result<()> {
        let join = &self.join;
        let bounds = join.bounds.mirrored();
        let Some(at) = on_time(ctx, passed.as_ref())? else {
            match &join.late_second {
                Some(tag) => ctx.output(tag, value),
                None => ctx.count_late_record(),
            }
            return Ok(());
        };
        first.with(|others| {
            for (other_at, other) in others.into_iter().flatten().filter(|(other, _)| bounds.holds(at, *other)) {
                ctx.output.at = at.max(*other_at);
                (join.function)(other, &value, ctx)?;
            }
            Ok::<(), Error>(())
        })?;
        ctx.register_event_time_timer(bounds.dropped_at(at));
        add(second, at, value);
        Ok(())
    }

    fn on_timer(
        &self,
        (first, second, _): &Self::States,
        _: Clock,
        timestamp: i64,
        ctx: &mut KeyedContext<K, U>,
    ) -> Result<()> {
        let has_next =
            [drop_old(first, self.join.bounds, timestamp), drop_old(second, self.join.bounds.mirrored(), timestamp)];
        if has_next.contains(&true) {
            ctx.register_event_time_timer(timestamp.saturating_add(1));
        }
        Ok(())
    }
}

/// The join with the type of its output.
pub(crate) struct JoinIntervalsTo<A, B, U, F> {
    pub join: JoinIntervals<A, B, F>,
    pub output: std::marker::PhantomData<fn() -> U>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_see_the_same_pairs() {
        for bounds in [(-2, 3), (1, 3), (-3, -1), (0, 0)].map(|(lower_ms, upper_ms)| Bounds { lower_ms, upper_ms }) {
            for (one, other) in (-9..9).flat_map(|one| (-9..9).map(move |other| (one, other))) {
                assert_eq!(bounds.holds(one, other), bounds.mirrored().holds(other, one));
                if bounds.holds(one, other) {
                    // In either arrival order, the earlier record is still buffered.
                    assert!(bounds.last_use(one) >= other && bounds.mirrored().last_use(other) >= one);
                }
            }
        }
    }
}
