//! The machine's sockets and clock, for native tests.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, SystemTime};

use crate::error::{Error, Result};
use crate::host::Level;

/// The most that one call receives, as in the host.
const RECEIVE_BYTES_MAX: usize = 64 * 1024;

thread_local! {
    /// The secrets of the running test.
    pub(crate) static SECRETS: RefCell<BTreeMap<String, String>> = const { RefCell::new(BTreeMap::new()) };
}

pub(crate) struct Socket(TcpStream);

impl Socket {
    pub fn open(host: &str, port: u16) -> Result<Self> {
        let stream = TcpStream::connect((host.trim_matches(['[', ']']), port));
        let stream =
            stream.map_err(|error| Error::from(error).context(format_args!("cannot connect to {host}:{port}")))?;
        stream.set_nodelay(true)?;
        Ok(Self(stream))
    }

    pub fn start_tls(&mut self, _options: &str) -> Result<()> {
        Err(Error::msg("the test harness has no TLS: test without it, or on a cluster"))
    }

    pub fn send(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.0.write_all(bytes)?)
    }

    pub fn receive(&mut self, bytes_max: usize, timeout: Duration) -> Result<Option<Vec<u8>>> {
        // The operating system takes zero for no timeout.
        self.0.set_read_timeout(Some(timeout.max(Duration::from_micros(1))))?;
        let mut bytes = vec![0; bytes_max.min(RECEIVE_BYTES_MAX)];
        match self.0.read(&mut bytes) {
            Ok(count) => Ok(Some(bytes[..count].to_vec())),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

pub(crate) fn secret(name: &str) -> Result<String> {
    let found = SECRETS.with_borrow(|secrets| secrets.get(name).cloned());
    found.ok_or_else(|| Error::msg(format_args!("the test has no secret '{name}': add it to the options of the check")))
}

#[allow(clippy::disallowed_methods, reason = "a native test has no runtime that this would block")]
pub(crate) fn sleep(time: Duration) {
    std::thread::sleep(time);
}

pub(crate) fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64)
}

pub(crate) fn log(level: Level, message: &str) {
    eprintln!("{level:?}: {message}");
}
