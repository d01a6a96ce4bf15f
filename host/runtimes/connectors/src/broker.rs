//! A buffered connection to a broker of messages.

use std::time::Duration;

use millrace::custom::ConnectorContext;
use millrace::net::Connection;
use millrace::{Error, Level, Result};
use serde::Deserialize;
use serde_json::Value;

use crate::counters;

/// How long a broker may be silent while a connector waits for its answer.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a source without messages waits before its next poll.
pub const IDLE: Duration = Duration::from_millis(20);

/// Maximum size of a message with its headers, in bytes. In base64, it still fits into a record.
pub const MESSAGE_BYTES_MAX: usize = 10 * 1024 * 1024;

const RECEIVE_BYTES: usize = 64 * 1024;

/// A broker, and how to log in.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Broker {
    pub host: String,
    pub port: u16,
    pub uses_tls: bool,
    #[serde(default)]
    pub tls: Value,
    pub user: Option<String>,
    pub password: Option<String>,
}

/// What a source does when its broker has lost messages.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lost {
    Fail,
    Skip,
}

impl Lost {
    pub fn report(self, context: &ConnectorContext, input: &str, what: &str) -> Result<()> {
        if self == Self::Fail {
            return Err(Error::msg(format_args!(
                "{what}. To continue without the lost messages, set \"lost-messages\" to \"skip\" (SQL: \
                 'scan.lost-messages')"
            )));
        }
        context.log(Level::Warn, what);
        counters::add_lost_input(context, input);
        Ok(())
    }
}

pub struct Wire {
    pub connection: Connection,
    /// The broker's host and port, for errors.
    address: String,
    received: Vec<u8>,
    /// Where the bytes begin that have not been consumed.
    start: usize,
    /// The bytes that the next [`Wire::flush`] sends.
    pub outgoing: Vec<u8>,
}

impl Wire {
    pub fn open(broker: &Broker) -> Result<Self> {
        let (connection, address) =
            (Connection::open(&broker.host, broker.port)?, format!("{}:{}", broker.host, broker.port));
        Ok(Self { connection, address, received: Vec::new(), start: 0, outgoing: Vec::new() })
    }

    pub fn error(&self, what: impl std::fmt::Display) -> Error {
        Error::msg(format_args!("the broker at {} {what}", self.address))
    }

    pub fn silent(&self) -> Error {
        self.error(format_args!("has not answered within {} s", ANSWER_TIMEOUT.as_secs()))
    }

    pub fn unread(&self) -> &[u8] {
        &self.received[self.start..]
    }

    pub fn consume(&mut self, count: usize) -> &[u8] {
        self.start += count;
        &self.received[self.start - count..self.start]
    }

    /// Waits for more bytes. Returns whether any have arrived.
    pub fn fill(&mut self, timeout: Duration) -> Result<bool> {
        let Some(bytes) = self.connection.receive(RECEIVE_BYTES, timeout)? else { return Ok(false) };
        if bytes.is_empty() {
            return Err(self.error("has closed the connection"));
        }
        self.received.drain(..std::mem::take(&mut self.start));
        self.received.extend(bytes);
        Ok(true)
    }

    pub fn flush(&mut self) -> Result<()> {
        if !self.outgoing.is_empty() {
            self.connection.send(&self.outgoing)?;
            self.outgoing.clear();
        }
        Ok(())
    }
}
