//! Runs one task.

mod alignment;
mod asynchronous;
mod chain;
mod checkpoints;
mod collect;
mod disk;
mod effects;
mod failed_records;
mod generators;
mod guest;
mod host;
mod input;
mod open;
mod orders;
mod outlet;
mod overtaken;
mod poll_size;
mod rejected;
mod replay;
mod restore;
mod segment;
mod shared;
mod snapshot;
mod source;
mod state;
mod stop;
mod task;
mod upgrade;
mod uploads;
mod waiting;

pub(crate) use disk::CacheSpace;
pub(crate) use open::TaskEnvironment;
pub(crate) use orders::OrderBox;
pub(crate) use source::ASSIGNMENTS_MAX;
pub(crate) use stop::{Stop, Stopper, stop_signal};
pub(crate) use task::{TaskEnd, TaskLinks, run_task, task_report};
