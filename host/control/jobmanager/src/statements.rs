//! The service for SQL statements. It plans them in the sandbox, and passes the result on.
//!
//! | A statement that | is served by | in |
//! | --- | --- | --- |
//! | changes the catalog | the table service | `running.rs` |
//! | inserts, or queries a stream | a job, which the Dispatcher runs | `running.rs`, `streaming_queries.rs` |
//! | queries stored tables | the streaming SQL runtime, on a thread of its own | `table_queries.rs` |
//! | comes from the PostgreSQL port | the PostgreSQL query engine, on the shared query threads | `postgres.rs` |

mod held_snapshots;
mod idle_instances;
mod limits;
mod planning;
mod postgres;
mod postgres_host;
mod postgres_view;
mod query;
mod running;
pub(crate) mod service;
mod streaming_queries;
mod table_queries;
