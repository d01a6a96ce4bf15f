//! Chaos: a job on one JobManager and three TaskManagers whose processes are killed, stopped, drained and starved of
//! disk at random moments. A group of JobManagers also loses disks, and is restored from a backup. At the end the
//! committed output equals the reference record for record, and no output that was visible before was ever taken back.
//!
//! Invariants: a round's plan is a function of its seed, so a seed replays its events, if not their exact timing; every
//! wait has a limit; processes die with the round.

mod job;
mod limits;
mod output;
mod plan;
mod round;

pub use plan::{Fault, Harm, JobPlan, Moment, Plan, Size};
pub use round::{Outcome, run};
