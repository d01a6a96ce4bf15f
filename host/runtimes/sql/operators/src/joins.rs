//! The joins. Input 0 is the left one. Equal keys match even if they are null; the planner keeps such rows apart.

mod broadcast;
mod interval;
mod pair;
mod partners;
mod range_index;
mod ranges;
mod regular;
mod side;
mod temporal;

pub use broadcast::BroadcastJoin;
pub use interval::{Interval, IntervalJoin};
pub use pair::{Join, JoinKind};
pub use regular::RegularJoin;
pub use temporal::TemporalJoin;
