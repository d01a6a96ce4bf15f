//! A tenant's catalog, and the lifecycle of its tables as a pure state machine.
//!
//! A stored table's rows are the state in the newest checkpoint of the job that fills it. A materialized table has one
//! such table for each *version* of its query. Readers get the current version. A changed query is built beside it as
//! the next version, and is *swapped* in once it has caught up.
//!
//! | To see | Read |
//! | --- | --- |
//! | the stored states and their transitions | `states.rs` |
//! | what `CREATE`, `ALTER` and `DROP` do | `statements.rs` |
//! | where a table's rows are | `listing.rs` |
//! | what the leader does in the background | `pass.rs`, and one file per phase in `pass/` |
//!
//! Invariants, which `tests/simulation/tests/tables` checks while it kills the leader at every step:
//! - Readers never go back in time: a read reflects at least the input that any earlier read of the table reflected.
//! - No table is lost: the catalog or a job's record points to its rows until it is dropped.
//! - A version's objects on other servers are removed only after its last job has ended.
//! - Every step can be repeated. A new leader needs only the catalog, the declarations and the records of jobs.

mod catalog;
mod listing;
mod messages;
mod pass;
mod statements;
mod states;
#[cfg(test)]
mod tests;

pub use catalog::{
    Catalog, Discarded, FileChecks, Leftover, Materialized, Object, OwnedObject, TableCheckpoint, TableQuery,
    TableVersion, is_version,
};
pub use listing::{ListedTable, Listing, TableSink};
pub use messages::{Command, DeclarationStatus, Input, Obstacle, SourceEnds, Target};
pub use pass::{Pass, Phase, READING_MS_MAX, Swaps};
pub use statements::{Definition, Effect, Rejection};
pub use states::{Activity, DeclarationState, InputCheck, SwapPolicy, TableState};
