//! Measures the processor time that a call used, and the time that it spent blocked.
//!
//! Invariants:
//! - Running time counts only while the call's future is polled and the thread is on a processor. It excludes time in
//!   which the call, its task or its thread was descheduled.
//! - Waiting for the task, in `emit` or for state, counts as neither running nor blocked.
//! - A call that blocks in a WASI function (a sleep, a poll) ends when it reaches its wall-clock limit of blocked time.
//!   So no guest can sleep forever.
//! - A finished HTTP request renews both limits, but only a few times for each record. So a batch of slow requests does
//!   not fail, and a loop of requests does.
//!
//! Reading a thread's CPU clock costs a microsecond on some machines, as much as a whole small call. So the meter uses
//! the wall clock until a tick interrupts the call for the first time. After that it uses the CPU clock.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::time::{Instant, Sleep};
use wasmtime::UpdateDeadline;

use crate::error::Stop;
use crate::query_budget::QueryBudget;
use crate::shares::Claim;

/// Maximum time counted for a poll that was measured by the wall clock: the thread may have been descheduled. It
/// exceeds the time between two slow ticks.
const ROUGH_POLL_NS_MAX: u64 = 10_000_000;

thread_local! {
    static GUEST_NS: Cell<u64> = const { Cell::new(0) };
}

/// Returns how long guests have run on this thread, in nanoseconds. This includes calls that have not returned.
pub fn thread_guest_ns() -> u64 {
    GUEST_NS.get()
}

/// Limits of one call.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallBudget {
    /// Processor time.
    pub run: Duration,
    /// Time blocked in WASI functions.
    pub blocked: Duration,
    /// The number of records or timers in the call.
    pub items: u64,
}

/// How many finished requests of one record or timer renew the limits of its call.
const RENEWALS_PER_ITEM_MAX: u64 = 20;

/// The blocked time that is left after a denied request, if retries are forbidden.
const BLOCKED_TIME_AFTER_DENIAL: Duration = Duration::from_millis(250);

/// Each run of a program has its own deadline, but none starts after its call has used this many.
const DEADLINES_PER_CALL_MAX: u64 = 3;

/// What one call has cost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CallCost {
    /// Running and blocked time.
    pub time: Duration,
    /// The part of it before new processes of a WASI program first read stdin.
    pub startup: Duration,
    /// How many batches it has passed to a program.
    pub runs: u64,
    /// Whether that program keeps running between batches.
    pub is_resident: bool,
}

/// The call was blocked for too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockedTooLong;

/// The usage of an instance. The call's future and its callbacks share the meter, but all run on the polling thread.
/// The atomics only satisfy the type checker, so they use relaxed ordering.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    /// Whether the meter uses the thread's CPU clock. It does so after a call's first slice.
    precise: AtomicBool,
    /// Start of the poll by the current clock, in nanoseconds.
    poll_began_ns: AtomicU64,
    /// Running time of the call's finished polls, in nanoseconds.
    call_ns: AtomicU64,
    /// Running time of all earlier calls, in nanoseconds.
    past_calls_ns: AtomicU64,
    /// Running time since the instance last yielded or waited, over all calls, in nanoseconds.
    slice_ns: AtomicU64,
    /// Limit of the call's running time, in nanoseconds.
    budget_ns: AtomicU64,
    /// The call's running time when a program's latest run began or a request finished, in nanoseconds. The limit counts
    /// from there.
    run_began_ns: AtomicU64,
    /// The rest of the call's [`CallCost`].
    blocked_ns: AtomicU64,
    startup_ns: AtomicU64,
    runs: AtomicU64,
    is_resident: AtomicBool,
    /// Whether an HTTP request has finished since the call was last polled. The request's own task sets this.
    has_finished_request: AtomicBool,
    has_denied_request: AtomicBool,
    /// Whether a call may hardly wait once a request was denied.
    forbids_retries: AtomicBool,
    /// Whether the call waits for its task: for buffers or state.
    in_task: AtomicBool,
    /// Whether the call yielded at the end of a slice.
    yielded: AtomicBool,
}

fn clock_ns(clock: ClockId) -> u64 {
    let now = clock_gettime(clock);
    u64::try_from(now.tv_sec).unwrap_or(0).saturating_mul(1_000_000_000) + u64::try_from(now.tv_nsec).unwrap_or(0)
}

impl Meter {
    fn begin_call(&self, budget: CallBudget) {
        let before = self.call_ns.swap(0, Ordering::Relaxed);
        self.past_calls_ns.fetch_add(before, Ordering::Relaxed);
        let budget_ns = u64::try_from(budget.run.as_nanos()).unwrap_or(u64::MAX);
        self.budget_ns.store(budget_ns, Ordering::Relaxed);
        for counter in [&self.run_began_ns, &self.blocked_ns, &self.startup_ns, &self.runs] {
            counter.store(0, Ordering::Relaxed);
        }
        // A call that was cancelled while it waited leaves its flags set.
        self.in_task.store(false, Ordering::Relaxed);
        self.has_finished_request.store(false, Ordering::Relaxed);
        self.precise.store(false, Ordering::Relaxed);
        self.yielded.store(false, Ordering::Relaxed);
    }

    fn now_ns(&self) -> u64 {
        let precise = self.precise.load(Ordering::Relaxed);
        clock_ns(if precise { ClockId::ThreadCPUTime } else { ClockId::Monotonic })
    }

    /// Returns the running time of the current poll.
    fn poll_ns(&self) -> u64 {
        let ran = self.now_ns().saturating_sub(self.poll_began_ns.load(Ordering::Relaxed));
        if self.precise.load(Ordering::Relaxed) { ran } else { ran.min(ROUGH_POLL_NS_MAX) }
    }

    fn begin_poll(&self) {
        if self.yielded.swap(false, Ordering::Relaxed) {
            self.precise.store(true, Ordering::Relaxed);
        }
        self.poll_began_ns.store(self.now_ns(), Ordering::Relaxed);
    }

    /// Returns the running time of the poll, in nanoseconds.
    fn end_poll(&self, is_pending: bool) -> u64 {
        let ran_ns = self.poll_ns();
        self.call_ns.fetch_add(ran_ns, Ordering::Relaxed);
        GUEST_NS.set(GUEST_NS.get().saturating_add(ran_ns));
        let slice_ns = if is_pending { 0 } else { self.slice_ns.load(Ordering::Relaxed) + ran_ns };
        self.slice_ns.store(slice_ns, Ordering::Relaxed);
        ran_ns
    }

    /// Ends the current slice if the finished calls have used it up. Returns whether they have.
    pub(crate) fn end_slice(&self, slice: Duration) -> bool {
        let is_over = Duration::from_nanos(self.slice_ns.load(Ordering::Relaxed)) >= slice;
        if is_over {
            self.slice_ns.store(0, Ordering::Relaxed);
        }
        is_over
    }

    /// Returns the running time of the current call's finished polls.
    pub(crate) fn call_time(&self) -> Duration {
        Duration::from_nanos(self.call_ns.load(Ordering::Relaxed))
    }

    /// Returns whether the call has used up its budget. Valid only while it is polled.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.run_ns() > self.budget_ns.load(Ordering::Relaxed)
    }

    /// Returns the running time of the call, or of its program's latest run. Valid only while the call is polled.
    fn run_ns(&self) -> u64 {
        let ran = self.call_ns.load(Ordering::Relaxed).saturating_add(self.poll_ns());
        ran.saturating_sub(self.run_began_ns.load(Ordering::Relaxed))
    }

    /// Gives a run of a program its own deadline.
    pub(crate) fn begin_run(&self, is_resident: bool) -> Result<(), Stop> {
        let began_ns = self.run_began_ns.load(Ordering::Relaxed) + self.run_ns();
        let call_ns_max = self.budget_ns.load(Ordering::Relaxed).saturating_mul(DEADLINES_PER_CALL_MAX);
        if began_ns > call_ns_max {
            return Err(Stop::Deadline { budget: Duration::from_nanos(call_ns_max) });
        }

        self.run_began_ns.store(began_ns, Ordering::Relaxed);
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.is_resident.store(is_resident, Ordering::Relaxed);
        Ok(())
    }

    /// Notes that a new process reads stdin for the first time.
    pub(crate) fn end_startup(&self) {
        self.startup_ns.fetch_add(self.run_ns(), Ordering::Relaxed);
    }

    /// Returns the cost of the call that has just ended.
    pub(crate) fn cost(&self) -> CallCost {
        CallCost {
            time: self.call_time() + Duration::from_nanos(self.blocked_ns.load(Ordering::Relaxed)),
            startup: Duration::from_nanos(self.startup_ns.load(Ordering::Relaxed)),
            runs: self.runs.load(Ordering::Relaxed),
            is_resident: self.is_resident.load(Ordering::Relaxed),
        }
    }

    /// Stops the guest if the call has used up its budget, and otherwise makes it yield.
    pub(crate) fn end_epoch(&self) -> wasmtime::Result<UpdateDeadline> {
        if self.is_exhausted() {
            let budget = Duration::from_nanos(self.budget_ns.load(Ordering::Relaxed));
            return Err(Stop::Deadline { budget }.into());
        }

        self.mark_yield();
        // Tokio's own yield lets the runtime check its sockets and timers before this task continues.
        Ok(UpdateDeadline::YieldCustom(1, Box::pin(tokio::task::yield_now())))
    }

    pub(crate) fn request_finished(&self) {
        self.has_finished_request.store(true, Ordering::Relaxed);
    }

    pub(crate) fn request_denied(&self) {
        self.has_denied_request.store(true, Ordering::Relaxed);
    }

    pub(crate) fn forbid_retries(&self) {
        self.forbids_retries.store(true, Ordering::Relaxed);
    }

    /// Returns whether a wait is probably for a forbidden retry.
    pub(crate) fn suspects_retry(&self) -> bool {
        self.forbids_retries.load(Ordering::Relaxed) && self.has_denied_request.load(Ordering::Relaxed)
    }

    fn take_finished_request(&self) -> bool {
        self.has_finished_request.load(Ordering::Relaxed) && self.has_finished_request.swap(false, Ordering::Relaxed)
    }

    /// Marks that the call is about to yield.
    pub(crate) fn mark_yield(&self) {
        self.yielded.store(true, Ordering::Relaxed);
    }

    /// Marks whether the call waits for its task: for buffers or state.
    pub(crate) fn mark_in_task(&self, waiting: bool) {
        self.in_task.store(waiting, Ordering::Relaxed);
    }

    /// Returns the running time of all calls, including the current one.
    pub(crate) fn total(&self) -> Duration {
        let call = self.call_ns.load(Ordering::Relaxed);
        Duration::from_nanos(self.past_calls_ns.load(Ordering::Relaxed).saturating_add(call))
    }

    pub(crate) fn has_yielded(&self) -> bool {
        self.yielded.load(Ordering::Relaxed)
    }

    fn is_blocked(&self) -> bool {
        !self.in_task.load(Ordering::Relaxed) && !self.has_yielded()
    }
}

/// The remaining blocked time of a call, and the alarm for its end.
struct BlockedTime {
    left: Duration,
    since: Option<Instant>,
    alarm: Option<Pin<Box<Sleep>>>,
}

impl BlockedTime {
    fn end(&mut self, meter: &Meter) {
        if let Some(since) = self.since.take() {
            let blocked = since.elapsed();
            self.left = self.left.saturating_sub(blocked);
            meter.blocked_ns.fetch_add(u64::try_from(blocked.as_nanos()).unwrap_or(0), Ordering::Relaxed);
        }
    }

    fn begin(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        // The timer rounds up: an alarm set for now would fire a millisecond later, again and again.
        if self.left.is_zero() {
            return Poll::Ready(());
        }
        let now = Instant::now();
        self.since = Some(now);
        let deadline = now + self.left;
        let alarm = self.alarm.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline)));
        alarm.as_mut().reset(deadline);
        alarm.as_mut().poll(cx)
    }
}

/// Runs and measures a call. Claims a processor for the call, and enforces its limit of blocked time. The epoch
/// callback enforces the limit of running time with [`Meter::is_exhausted`].
pub(crate) async fn metered<F: Future>(
    meter: Arc<Meter>,
    budget: CallBudget,
    mut claim: Claim<'_>,
    call: F,
) -> Result<F::Output, BlockedTooLong> {
    let mut call = pin!(call);
    let mut blocked = BlockedTime { left: budget.blocked, since: None, alarm: None };
    let mut renewals_left = budget.items.saturating_mul(RENEWALS_PER_ITEM_MAX);
    meter.begin_call(budget);
    let query = QueryBudget::current();
    let mut pause = query.as_ref().and_then(QueryBudget::pause);
    poll_fn(|cx| {
        blocked.end(&meter);
        if meter.take_finished_request() && renewals_left > 0 {
            renewals_left -= 1;
            blocked.left = budget.blocked;
            meter.run_began_ns.store(meter.call_ns.load(Ordering::Relaxed), Ordering::Relaxed);
        }

        if let Some(pause) = &mut pause {
            ready!(pause.as_mut().poll(cx));
        }
        pause = None;

        ready!(claim.poll_begin(cx));
        meter.begin_poll();
        let polled = call.as_mut().poll(cx);
        let ran_ns = meter.end_poll(polled.is_pending());

        // A query must not pause within a host function, which may hold a permit that other tenants need.
        let has_yielded = polled.is_pending() && meter.has_yielded();
        if has_yielded {
            pause = query.as_ref().and_then(QueryBudget::pause);
        }
        claim.end(ran_ns, has_yielded && pause.is_none());

        match polled {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending if meter.is_blocked() => {
                if meter.suspects_retry() {
                    blocked.left = blocked.left.min(BLOCKED_TIME_AFTER_DENIAL);
                }
                blocked.begin(cx).map(|()| Err(BlockedTooLong))
            }
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_types::{SandboxLimits, TenantId};

    use super::*;
    use crate::query_budget::QueryScheduler;
    use crate::shares::{Member, Shares};

    const BUDGET: CallBudget = CallBudget { run: Duration::from_secs(1), blocked: Duration::from_millis(20), items: 1 };

    fn alone() -> Member {
        Shares::new(1, 1).join(&TenantId::default_tenant(), &SandboxLimits::default()).unwrap()
    }

    fn meter() -> Arc<Meter> {
        Arc::new(Meter::default())
    }

    #[tokio::test]
    async fn a_call_that_is_blocked_for_too_long_ends() {
        let result = metered(meter(), BUDGET, alone().claim(), std::future::pending::<()>()).await;
        assert_eq!(result, Err(BlockedTooLong));
    }

    #[tokio::test(start_paused = true)]
    async fn finished_requests_renew_the_limit_a_few_times_for_each_record() {
        let make_requests = async |items: u64, requests: u64| {
            let meter = meter();
            let call = async {
                for _ in 0..requests {
                    let meter = Arc::clone(&meter);
                    let request = async move {
                        tokio::time::sleep(BUDGET.blocked.mul_f64(0.75)).await;
                        meter.request_finished();
                    };
                    tokio::spawn(request).await.unwrap();
                }
            };
            metered(Arc::clone(&meter), CallBudget { items, ..BUDGET }, alone().claim(), call).await
        };

        assert_eq!(make_requests(100, 100).await, Ok(()));
        assert_eq!(make_requests(1, 100).await, Err(BlockedTooLong));
    }

    #[tokio::test(start_paused = true)]
    async fn a_trial_does_not_wait_for_the_retry_of_a_denied_request() {
        let meter = meter();
        let budget = CallBudget { blocked: Duration::from_secs(10), ..BUDGET };
        let sleep =
            async || metered(Arc::clone(&meter), budget, alone().claim(), tokio::time::sleep(budget.blocked / 2)).await;

        meter.forbid_retries();
        assert_eq!(sleep().await, Ok(()));
        meter.request_denied();
        assert_eq!(sleep().await, Err(BlockedTooLong));
    }

    #[tokio::test]
    async fn waiting_in_task_is_not_being_blocked() {
        let meter = meter();
        let inner = Arc::clone(&meter);
        let member = alone();
        let result = metered(meter, BUDGET, member.claim(), async move {
            inner.mark_in_task(true);
            tokio::time::sleep(3 * BUDGET.blocked).await;
            inner.mark_in_task(false);
            7
        });
        assert_eq!(result.await, Ok(7));
    }

    /// Runs for this long, then yields like a guest at the end of a slice.
    async fn spin(meter: &Meter, duration: Duration) {
        let began = clock_ns(ClockId::ThreadCPUTime);
        while clock_ns(ClockId::ThreadCPUTime) - began < u64::try_from(duration.as_nanos()).unwrap() {}
        meter.mark_yield();
        tokio::task::yield_now().await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_throttled_query_leaves_its_processor_to_other_tenants() {
        let shares = Shares::new(1, 2);
        let tenants = ["throttled", "other"].map(|name| TenantId::new(name).unwrap());
        let [throttled, other] =
            tenants.each_ref().map(|tenant| shares.join(tenant, &SandboxLimits::default()).unwrap());
        let budget = Arc::new(QueryScheduler::default()).begin(tenants[0].clone(), Some(1));

        let meter = meter();
        let call = pin!(metered(Arc::clone(&meter), BUDGET, throttled.claim(), async {
            for _ in 0..2 {
                spin(&meter, Duration::from_millis(2)).await;
            }
        }));
        let mut query = pin!(budget.run(call));
        let mut context = Context::from_waker(std::task::Waker::noop());
        for _ in 0..5 {
            assert!(query.as_mut().poll(&mut context).is_pending());
        }
        assert!(other.claim().poll_begin(&mut context).is_ready());
    }

    #[tokio::test]
    async fn short_calls_use_up_a_slice_together() {
        const SLICE: Duration = Duration::from_millis(1);
        let meter = meter();
        let member = alone();
        let short_call = async || {
            let began = clock_ns(ClockId::ThreadCPUTime);
            while clock_ns(ClockId::ThreadCPUTime) - began < 300_000 {}
        };
        for _ in 0..4 {
            metered(Arc::clone(&meter), BUDGET, member.claim(), short_call()).await.unwrap();
        }
        assert!(meter.end_slice(SLICE));
        assert!(!meter.end_slice(SLICE), "a new slice has begun");
    }

    #[test]
    fn each_run_of_a_program_has_its_own_deadline_until_the_call_has_used_three() {
        let meter = meter();
        meter.begin_call(BUDGET);
        meter.begin_poll();

        for _ in 0..4 {
            meter.begin_run(false).unwrap();
            meter.call_ns.fetch_add(900_000_000, Ordering::Relaxed);
            assert!(!meter.is_exhausted());
        }
        assert!(meter.begin_run(false).is_err());
    }

    #[tokio::test]
    async fn running_counts_and_waiting_does_not() {
        let meter = meter();
        let inner = Arc::clone(&meter);
        // Far above the short spins, which a busy machine stretches.
        let budget = CallBudget { run: Duration::from_millis(400), blocked: Duration::from_secs(5), items: 1 };
        let call = async move {
            spin(&inner, Duration::from_millis(2)).await;
            let early = inner.is_exhausted();
            tokio::time::sleep(budget.run).await;
            spin(&inner, Duration::from_millis(2)).await;
            let rested = inner.is_exhausted();
            spin(&inner, budget.run).await;
            [early, rested, inner.is_exhausted()]
        };
        assert_eq!(metered(Arc::clone(&meter), budget, alone().claim(), call).await, Ok([false, false, true]));
        assert!(meter.total() >= budget.run, "{:?}", meter.total());
        let before = meter.total();
        metered(Arc::clone(&meter), budget, alone().claim(), std::future::ready(())).await.unwrap();
        assert!(meter.total() >= before && !meter.is_exhausted(), "a call begins anew and earlier ones count");
    }
}
