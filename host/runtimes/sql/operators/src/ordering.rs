//! The operators that need the rows of a key in order: top-N, deduplication, `OVER` and `MATCH_RECOGNIZE`.

mod by_time;
mod changing_over;
mod first_rows;
mod lead;
mod over;
mod partition;
mod pattern;
mod segments;
mod tail;
mod top;
mod top_n;
mod top_one;

pub use by_time::{ByTime, InOrder};
pub use changing_over::ChangingOver;
pub use first_rows::FirstRows;
pub use lead::Lead;
pub use over::{Frame, Over};
pub use partition::{Changes, ROWS_MAX};
pub use pattern::{Matcher, Pattern, Reference, Skip, Term};
pub use top_n::{Ranks, TopN};
pub use top_one::TopOne;
