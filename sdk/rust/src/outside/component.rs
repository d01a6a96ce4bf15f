//! The interface `outside` of the contract.

use std::time::Duration;

use crate::error::{Error, Result};
use crate::glue::bindings::millrace::app::host;
use crate::glue::bindings::millrace::connector::outside;
use crate::host::Level;

pub(crate) struct Socket(outside::Connection);

fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

impl Socket {
    pub fn open(host: &str, port: u16) -> Result<Self> {
        outside::Connection::open(host, port).map(Self).map_err(Error::msg)
    }

    pub fn start_tls(&mut self, options: &str) -> Result<()> {
        self.0.start_tls(options).map_err(Error::msg)
    }

    pub fn send(&mut self, bytes: &[u8]) -> Result<()> {
        self.0.send(bytes).map_err(Error::msg)
    }

    pub fn receive(&mut self, bytes_max: usize, timeout: Duration) -> Result<Option<Vec<u8>>> {
        self.0.receive(bytes_max as u32, millis(timeout)).map_err(Error::msg)
    }
}

pub(crate) fn secret(name: &str) -> Result<String> {
    outside::secret(name).map_err(Error::msg)
}

pub(crate) fn sleep(time: Duration) {
    outside::sleep(millis(time));
}

pub(crate) fn now_ms() -> i64 {
    host::now_ms()
}

pub(crate) fn log(level: Level, message: &str) {
    host::log(crate::glue::convert::level(level), message);
}
