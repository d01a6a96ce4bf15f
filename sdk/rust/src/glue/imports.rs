//! The host's functions.

use super::bindings::millrace::app::host;
use super::convert;
use crate::batch::{BatchWriter, NO_TIMESTAMP};
use crate::host::{Addition, Clock, Host, Level, Subtask};
use crate::runtime::care::{Care, care};
use crate::runtime::operator_name;

/// The port for rows that cannot be decoded.
const REJECTED_PORT: u32 = u32::MAX;

/// Added to the number of a port for records that it defers.
const DEFERRED_PORTS: u32 = 1 << 31;

/// The host that runs this component.
pub(super) struct Imports {
    pub subtask: Subtask,
    /// The nodes that have a configuration.
    pub configs: Vec<(u32, String)>,
    pub future_ms_max: Option<i64>,
    pub restored_watermark_max: Option<i64>,
}

impl Host for Imports {
    fn timestamp_max(&self) -> i64 {
        self.future_ms_max.map_or(i64::MAX, |ms| self.now_ms().saturating_add(ms))
    }

    fn restored_watermark_max(&self) -> i64 {
        self.restored_watermark_max.unwrap_or(i64::MAX)
    }

    fn config(&self, node: u32) -> &str {
        self.configs.iter().find(|(own, _)| *own == node).map_or("", |(_, config)| config)
    }

    fn emit(&self, node: u32, port: u32, batch: &[u8]) {
        host::emit(node, port, batch);
    }

    fn reject(&self, node: u32, row: u32, reason: &str) -> bool {
        let mut batch = BatchWriter::new(false, false);
        batch.row(NO_TIMESTAMP, &[], &[&row.to_le_bytes(), reason.as_bytes()].concat());
        // This traps unless the host skips the row.
        host::emit(node, REJECTED_PORT, batch.finish());
        true
    }

    fn defers_rows(&self) -> bool {
        care() == Care::Searching
    }

    fn defer_rows(&self, node: u32, port: u32, batch: &[u8]) {
        host::emit(node, DEFERRED_PORTS + port, batch);
    }

    fn subtask(&self) -> Subtask {
        self.subtask
    }

    fn emit_watermark(&self, node: u32, timestamp: i64) {
        host::emit_watermark(node, timestamp);
    }

    fn get(&self, state: u32, keys: &[u8]) -> Vec<u8> {
        host::get(state, keys)
    }

    fn scan(&self, state: u32, prefix: &[u8], after: Option<&[u8]>, bytes_max: u32) -> Vec<u8> {
        host::scan(state, prefix, after, bytes_max)
    }

    fn put(&self, state: u32, changes: &[u8]) {
        host::put(state, changes);
    }

    fn set_timers(&self, node: u32, clock: Clock, changes: &[u8]) {
        host::set_timers(node, convert::clock(clock), changes);
    }

    fn accumulate(&self, additions: &[Addition<'_>]) {
        let additions: Vec<_> = additions.iter().map(convert::addition).collect();
        host::accumulate(&additions);
    }

    fn now_ms(&self) -> i64 {
        host::now_ms()
    }

    fn log(&self, level: Level, message: &str) {
        host::log(convert::level(level), message);
    }
}

/// Reports the reason of a panic to the host, because a trap alone has no message.
pub(super) fn report_panics() {
    std::panic::set_hook(Box::new(|info| {
        let formatted = info.payload().downcast_ref::<String>().map(String::as_str);
        let reason = formatted.or(info.payload().downcast_ref::<&str>().copied()).unwrap_or("without a message");
        let place = info.location().map(|place| format!(" at {place}")).unwrap_or_default();
        let operator = operator_name().map(|name| format!("operator '{name}' ")).unwrap_or_default();
        host::report_panic(&format!("{operator}panicked{place}: {reason}"));
    }));
}
