//! Phases of a job, and the transitions between them.

use millrace_types::Timestamp;

use crate::adopting::adoption::Adoption;
use crate::event::WriteId;
use crate::view::JobView;

/// Phase of a job. Phases do not map one-to-one to statuses. For example, a job shows its previous status while its
/// terminal status is being written.
#[derive(Debug)]
pub(crate) enum Phase {
    /// The job has not been started.
    Initializing,
    /// The job takes over tasks that an earlier leader deployed.
    Adopting(Adoption),
    /// Pending regions wait for slots and splits, and until their attempt numbers are recorded. Other regions run.
    Waiting,
    /// All tasks are deployed.
    Running,
    /// The tasks of pending regions are being cancelled; then the delay before the restart passes. The other regions
    /// run.
    Restarting {
        /// Time limits for stopping the tasks.
        stop_deadlines: StopDeadlines,
        /// Time at which the delay is over.
        restart_at: Timestamp,
    },
    /// All tasks are being cancelled.
    Stopping(StopDeadlines),
    /// The job's terminal status is being written.
    Persisting {
        /// Final view of the job.
        view: Box<JobView>,
        /// The write in progress, or the time of the next try.
        write: Result<WriteId, Timestamp>,
    },
    /// The job has ended, and nothing more happens.
    Ended,
}

/// Time limits for stopping tasks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StopDeadlines {
    /// Time at which the cancellation is resent to tasks that have not stopped.
    pub retry_at: Timestamp,
    /// Time at which tasks that have not stopped lose their slots.
    pub give_up_at: Timestamp,
}

impl Phase {
    /// Returns whether a job may change from this phase to another.
    pub fn leads_to(&self, next: &Self) -> bool {
        match next {
            // The tasks could not be taken over: the job starts again.
            Self::Initializing => matches!(self, Self::Adopting(_)),
            Self::Adopting(_) => matches!(self, Self::Initializing),
            Self::Waiting => matches!(self, Self::Initializing | Self::Restarting { .. }),
            Self::Running => matches!(self, Self::Adopting(_) | Self::Waiting),
            // A job may fail before it starts, and a restart in progress may include more regions.
            Self::Restarting { .. } => {
                matches!(self, Self::Initializing | Self::Waiting | Self::Running | Self::Restarting { .. })
            }
            Self::Stopping(_) => !matches!(self, Self::Stopping(_) | Self::Persisting { .. } | Self::Ended),
            // A failed write is retried.
            Self::Persisting { .. } => matches!(self, Self::Running | Self::Stopping(_) | Self::Persisting { .. }),
            Self::Ended => matches!(self, Self::Persisting { .. }),
        }
    }
}
