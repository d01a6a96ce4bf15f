//! Aggregate functions, and the operators of `GROUP BY`.

mod aggregator;
mod backlog;
mod calls;
mod combiner;
mod exact;
mod function;
mod generations;
mod group;
mod lists;
mod members;
mod results;
mod short_keys;
mod slices;
mod spans;
mod spilled;
mod sum_overflow;
mod variance_limits;
mod window;

pub(crate) use aggregator::Aggregator;
pub use calls::Call;
pub(crate) use combiner::Combiner;
pub use combiner::Combining;
pub(crate) use function::Accumulator;
pub use function::Function;
pub(crate) use generations::Generations;
pub use group::GroupAggregate;
pub use members::Changing;
pub(crate) use sum_overflow::{Withheld, check_sums};
pub use variance_limits::VarianceLimits;
pub use window::{Assigner, WindowAggregate, Windowing};
