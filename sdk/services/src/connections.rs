//! The TCP connections and secrets of connectors. Languages know a connection by a number.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::net::Connection;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::Value;

/// A request of a connector. Bytes are base64.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Connects to a host and port, and returns the connection's number.
    Connect(String, u16),
    /// Switches to TLS, with these options.
    StartTls(u32, Value),
    Send(u32, String),
    /// Returns up to this many bytes, `""` if the peer has closed, or `null` after this many milliseconds.
    Receive(u32, u32, u64),
    Close(u32),
    Secret(String),
}

/// The open connections. The host limits their number.
#[derive(Default)]
pub struct Connections {
    open: BTreeMap<u32, Connection>,
    last: u32,
}

impl Connections {
    /// Answers a request. `secret` looks up a secret by its name.
    ///
    /// # Errors
    /// If the host refuses, or the connection fails.
    pub fn answer(&mut self, request: Request, secret: impl FnOnce(&str) -> Result<String>) -> Result<Value> {
        Ok(match request {
            Request::Connect(host, port) => {
                self.last = self.last.wrapping_add(1);
                self.open.insert(self.last, Connection::open(&host, port)?);
                self.last.into()
            }
            Request::StartTls(number, options) => self.get(number)?.start_tls(&options)?.into(),
            Request::Send(number, bytes) => self.get(number)?.send(&BASE64.decode(bytes).map_err(Error::msg)?)?.into(),
            Request::Receive(number, bytes_max, timeout_ms) => {
                let received = self.get(number)?.receive(bytes_max as usize, Duration::from_millis(timeout_ms))?;
                received.map(|bytes| BASE64.encode(bytes)).into()
            }
            Request::Close(number) => {
                self.open.remove(&number);
                Value::Null
            }
            Request::Secret(name) => secret(&name)?.into(),
        })
    }

    /// Closes all connections, as the end of an instance does.
    pub fn close_all(&mut self) {
        self.open.clear();
    }

    fn get(&mut self, number: u32) -> Result<&mut Connection> {
        self.open.get_mut(&number).ok_or_else(|| Error::msg("the connection is closed"))
    }
}
