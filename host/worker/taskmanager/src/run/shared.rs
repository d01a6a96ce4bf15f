//! State that all parts of one running task share.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use millrace_connector_api::{ConnectorError, UsedSecrets};
use millrace_network::{ChannelClosed, ExchangeError, GateError};
use millrace_storage::WriteCounter;
use millrace_types::{AttemptId, CheckpointId, Failure, FailureKind, Quota, SteadyClock, Timestamp};
use tokio::sync::{Notify, watch};

use crate::allowance::Allowance;
use crate::log::{Level, TaskLog};
use crate::metrics::TaskMetrics;
use crate::run::stop::{StopSignal, Stopper, stop_signal};
use crate::run::variables::Variables;

/// How often a task that keeps pausing says so.
const PAUSE_LOG_INTERVAL: Duration = Duration::from_secs(600);

/// Reason for a task to stop before its end.
#[derive(Debug)]
pub(crate) enum TaskError {
    /// The task itself failed.
    Failed(Failure),
    /// The task at the other end of a channel is gone. That task's failure is the cause to report.
    PeerGone(Failure),
    /// The task has committed the checkpoint from which its next attempt goes on.
    Moved,
}

impl From<Failure> for TaskError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Returns the failure of a connector, attributed to its operator.
pub(crate) fn connector_failed(name: &str, error: ConnectorError) -> TaskError {
    TaskError::Failed(Failure::from(error).in_operator(name))
}

fn peer_gone(message: String) -> TaskError {
    TaskError::PeerGone(Failure::new(FailureKind::TaskManagerLost, message))
}

impl From<GateError> for TaskError {
    fn from(error: GateError) -> Self {
        peer_gone(error.to_string())
    }
}

impl From<ChannelClosed> for TaskError {
    fn from(error: ChannelClosed) -> Self {
        peer_gone(error.to_string())
    }
}

impl From<ExchangeError> for TaskError {
    fn from(error: ExchangeError) -> Self {
        match error {
            ExchangeError::TimedOut { .. } | ExchangeError::Refused { .. } | ExchangeError::Unreachable { .. } => {
                peer_gone(error.to_string())
            }
            ExchangeError::Duplicate { .. } => Failure::new(FailureKind::Internal, error.to_string()).into(),
        }
    }
}

#[derive(Debug)]
pub(crate) struct TaskShared {
    pub attempt: AttemptId,
    /// The name of the task's vertex.
    name: String,
    pub metrics: Arc<TaskMetrics>,
    log: TaskLog,
    /// What the task has read of its tenant's secrets.
    pub secrets: UsedSecrets,
    variables: Mutex<Variables>,
    /// The oldest checkpoint for which a sink has output that is not committed.
    pub uncommitted: watch::Sender<Option<CheckpointId>>,
    pub allowance: Allowance,
    /// When the log last said that the task pauses.
    pause_logged_at: Mutex<Option<Instant>>,
    /// The full error of a host function that failed a guest's call.
    cause: Mutex<Option<TaskError>>,
    /// Set when user code fails in a call that was not made carefully.
    pub suspects_record: AtomicBool,
    /// Notified when one of the task's instances should rest.
    pub asked_to_rest: Arc<Notify>,
    /// Lets a connector fail the task from its own background work.
    pub stopper: Stopper,
    pub failed: StopSignal,
}

impl TaskShared {
    pub(crate) fn new(attempt: AttemptId, metrics: Arc<TaskMetrics>, log: TaskLog) -> Self {
        let (allowance, pause_logged_at, cause, suspects_record) = Default::default();
        let (stopper, failed) = stop_signal();
        Self {
            attempt,
            name: String::new(),
            secrets: metrics.secrets.clone(),
            metrics,
            log,
            variables: Mutex::default(),
            uncommitted: watch::Sender::default(),
            allowance,
            pause_logged_at,
            cause,
            suspects_record,
            asked_to_rest: Arc::default(),
            stopper,
            failed,
        }
    }

    pub(crate) fn with_name(self, name: String) -> Self {
        Self { name, ..self }
    }

    pub(crate) fn with_allowance(self, allowance: Allowance) -> Self {
        Self { allowance, ..self }
    }

    pub(crate) fn variables(&self) -> Variables {
        self.variables.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the environment of the instances that open from now on.
    pub(crate) fn set_variables(&self, variables: Variables) {
        *self.variables.lock().unwrap_or_else(PoisonError::into_inner) = variables;
    }

    /// Counts processor time for the task and its tenant.
    pub(crate) fn charge_processor(&self, guest_ns: u64, host_ns: u64) {
        self.metrics.add_processor_time(guest_ns, host_ns);
        self.allowance.charge_processor(guest_ns + host_ns);
    }

    /// Returns the counter for the files of the task's state.
    pub(crate) fn write_counter(&self) -> WriteCounter {
        let metrics = Arc::clone(&self.metrics);
        WriteCounter::new(move || metrics.count_storage_write())
    }

    /// Yields to the other tasks on this thread now and then, and pauses while the tenant is beyond its processor time.
    pub(crate) async fn take_turns(&self) {
        let Some(until) = self.allowance.pause_until() else { return tokio::task::consume_budget().await };
        let is_news = {
            let mut logged_at = self.pause_logged_at.lock().unwrap_or_else(PoisonError::into_inner);
            logged_at.take_if(|at| at.elapsed() >= PAUSE_LOG_INTERVAL);
            logged_at.is_none() && logged_at.replace(Instant::now()).is_none()
        };
        if is_news {
            let reached = Quota::ProcessorPercent.reached(self.allowance.processor_percent.unwrap_or_default());
            self.line(Level::Warn, "", &format!("the task is being throttled: {reached}"));
        }
        tokio::time::sleep_until(until).await;
    }

    /// Records the host-side cause of a guest's failure. Keeps only the first cause.
    pub(crate) fn blame(&self, cause: TaskError) {
        self.cause.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(cause);
    }

    /// Returns the error of a guest's call. Prefers the cause that the host recorded, and adds the guest's stack to it.
    /// If that cause names no operator, the error names the called operator.
    pub(crate) fn guest_failed(&self, seen: Failure) -> TaskError {
        let cause = self.cause.lock().unwrap_or_else(PoisonError::into_inner).take();
        match cause {
            None => TaskError::Failed(seen),
            Some(TaskError::Failed(mut cause)) => {
                cause.operator = cause.operator.or(seen.operator);
                TaskError::Failed(cause.with_backtrace(seen.backtrace))
            }
            Some(peer_gone) => peer_gone,
        }
    }

    /// Writes a line to the task's log. Without an operator, the line names the task.
    pub(crate) fn line(&self, level: Level, operator: &str, text: &str) {
        let operator = if operator.is_empty() { &self.name } else { operator };
        self.log.line(wall_clock(), level, operator, &self.secrets.hide(text));
    }
}

/// Returns the wall clock as guests read it, in milliseconds since 1970.
pub(crate) fn wall_clock_ms() -> i64 {
    i64::try_from(wall_clock().0).unwrap_or(i64::MAX)
}

/// Returns the wall clock. It may be adjusted at any time: durations are measured by [`steady_clock`].
pub(crate) fn wall_clock() -> Timestamp {
    Timestamp(u64::try_from(wall().as_millis()).unwrap_or(u64::MAX))
}

static CLOCK: LazyLock<Mutex<SteadyClock>> = LazyLock::new(|| Mutex::new(SteadyClock::new(wall(), Instant::now())));

/// Returns the time of day from a clock that never jumps. The JobManager uses the same kind of clock, so their times
/// are comparable.
pub(crate) fn steady_clock() -> Timestamp {
    let mut clock = CLOCK.lock().unwrap_or_else(PoisonError::into_inner);
    clock.read(wall(), Instant::now())
}

#[allow(clippy::disallowed_methods, reason = "guests are to see it, and the clock that never jumps follows it")]
fn wall() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}
