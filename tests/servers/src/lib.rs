//! Starts the real servers that tests and benchmarks use. `scripts/setup --tests` installs them, and programs in other
//! languages start them through `millrace-test-server`.
//!
//! Invariants: a server listens only on the loopback address, on ports from [`free_port`]. It ends with the thread that
//! started it, however that thread ends. All functions block.

mod broker;
pub mod kafka;
mod paths;
mod pooler;
mod ports;
mod postgres;
mod s3;
mod server;

pub use broker::Broker;
pub use paths::{cache, programs};
pub use pooler::Pooler;
pub use ports::{free_address, free_port};
pub use postgres::{PostgresServer, Psql};
pub use s3::S3Server;
pub use server::bound_to_this_thread;
