//! TCP connections for [connectors](crate::custom). The host opens them, and does TLS.

use std::io::{self, ErrorKind, Read, Write};
use std::time::Duration;

use serde_json::Value;

use crate::error::Result;
use crate::outside::Socket;

/// How long [`Read::read`] waits for bytes.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// A TCP connection, which closes when it is dropped.
pub struct Connection(Socket);

impl Connection {
    /// Connects to a host and port that are granted: `millrace tenant allow TENANT tcp=HOST:PORT`.
    pub fn open(host: &str, port: u16) -> Result<Self> {
        Socket::open(host, port).map(Self)
    }

    /// Switches to TLS. `options` is null, or like the option `tls` of the host's connectors. Native tests have no TLS.
    pub fn start_tls(&mut self, options: &Value) -> Result<()> {
        self.0.start_tls(&if options.is_null() { String::new() } else { options.to_string() })
    }

    /// Sends all bytes.
    pub fn send(&mut self, bytes: &[u8]) -> Result<()> {
        self.0.send(bytes)
    }

    /// Returns up to `bytes_max` as soon as there are any, and `None` if nothing arrives in time. No bytes mean that the
    /// peer has closed the connection.
    pub fn receive(&mut self, bytes_max: usize, timeout: Duration) -> Result<Option<Vec<u8>>> {
        self.0.receive(bytes_max, timeout)
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let received = self.receive(buffer.len(), READ_TIMEOUT).map_err(|error| io::Error::other(error.to_string()))?;
        received.ok_or(ErrorKind::TimedOut)?.as_slice().read(buffer)
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.send(bytes).map(|()| bytes.len()).map_err(|error| io::Error::other(error.to_string()))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
