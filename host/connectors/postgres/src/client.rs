//! A client of PostgreSQL's protocol, on the messages of `postgres-protocol`. The usual clients cannot replicate.

mod connection;
mod database;
mod login;
mod messages;
mod settings;
mod tls;
mod url;

pub use connection::{Backend, Connection, Encoding, Money, Outcome, Pipeline, Row, number_array};
pub use database::{Database, Mode, Session, default_timeout};
pub use messages::{Input, MESSAGE_BYTES_MAX, Message, Output, fields, take, take_text};
pub use postgres_protocol::escape::escape_identifier as identifier;
pub use url::Url;
