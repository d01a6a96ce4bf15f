//! Running operators and whole applications natively, under `cargo test`: Flink's test harnesses.
//!
//! [`run_pipeline`] runs an application on rows in memory; [`OperatorHarness`] feeds one operator record by record,
//! and [`PipelineHarness`] a whole application.
//! All run the code that runs in a component, against a host that keeps state and timers in memory. With
//! [`PipelineOptions::discard_instances`], the host flushes and discards instances at random. It also splits the graph
//! into random segments and uses tiny caches. None of this may change the application's output.
//!
//! ```
//! use millrace::prelude::*;
//! use millrace::testing::{PipelineOptions, run_pipeline};
//!
//! fn shout(env: &Environment, _args: &Args) -> Result<()> {
//!     env.from_source(FileSource::lines(["in"]), "lines")
//!         .map(|line| line.to_uppercase())
//!         .sink_to(FileSink::lines("out"), "rows");
//!     Ok(())
//! }
//!
//! let output = run_pipeline(shout, &PipelineOptions::new().lines("lines", ["a", "b"])).unwrap();
//! assert_eq!(output.lines("rows").unwrap(), ["A", "B"]);
//! ```

mod connectors;
mod engine;
pub(crate) mod host;
mod layout;
mod operator;
mod pipeline;
mod random;
mod replay;
mod replay_host;
mod route;
mod splits;
mod stand_ins;
mod stepper;
mod stored;
mod task;

pub use connectors::{CheckOptions, check_sink, check_source};
pub use operator::OperatorHarness;
pub use pipeline::{PipelineOptions, PipelineOutput, run_pipeline};
pub use replay::replay;
pub use replay_host::{ReplayHost, Replayed};
pub use stepper::PipelineHarness;
pub use stored::{StoredEntry, StoredTimer};
