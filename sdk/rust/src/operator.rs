//! The operators, which process the records.

pub(crate) mod aggregate;
pub(crate) mod broadcast;
pub(crate) mod bulk;
pub(crate) mod chain;
pub(crate) mod connected;
pub(crate) mod interval_join;
pub(crate) mod keyed;
pub(crate) mod map_bytes;
pub(crate) mod map_rows;
pub(crate) mod passed;
pub(crate) mod process;
pub(crate) mod source;
pub(crate) mod stateful;
pub(crate) mod stateless;
pub(crate) mod watermarks;
pub(crate) mod window;

pub use aggregate::AggregateFunction;
pub use broadcast::{BroadcastContext, BroadcastProcessFunction, KeyedBroadcastProcessFunction};
pub use keyed::{KeyedCoProcessFunction, KeyedContext, KeyedProcessFunction, OnEnd};
pub use map_bytes::RecordBuffer;
pub use process::ProcessContext;
pub use source::{Source, SourceOutput, SourceStatus};
pub use stateful::ProcessFunction;
pub use watermarks::{WatermarkGenerator, WatermarkOutput, WatermarkStrategy};
