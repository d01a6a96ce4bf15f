//! Finds a stream by its name.

use millrace_connector_api::{ConnectorError, LeaderLink, unexpected_answer};
use millrace_protocol::{LeaderAnswer, LeaderCall};
use millrace_types::{StreamId, StreamName, StreamNameError};

/// A stream, and the records that it has now.
pub struct Opened {
    pub stream: StreamId,
    pub first: u64,
    pub next: u64,
}

pub fn parse_name(kind: &'static str, name: &str) -> Result<StreamName, ConnectorError> {
    name.parse().map_err(|error: StreamNameError| ConnectorError::Options {
        kind,
        connector: "stream",
        reason: format!("option \"name\": {error}"),
    })
}

/// Returns the stream of a name, which is created if there is none.
pub async fn open(leader: &LeaderLink, name: &StreamName) -> Result<Opened, ConnectorError> {
    match leader.call(LeaderCall::OpenStream { name: name.clone() }).await? {
        LeaderAnswer::Stream { stream, first, next } => Ok(Opened { stream, first, next }),
        _ => Err(unexpected_answer()),
    }
}
