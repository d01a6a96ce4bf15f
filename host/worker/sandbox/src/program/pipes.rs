//! The standard streams of a running program.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use bytes::Bytes;

use crate::error::Stop;
use crate::excerpt::Excerpt;
use crate::host::LogSource;
use crate::log_gate::SharedLog;
use crate::meter::Meter;

/// How much of one write to stderr reaches the log, in bytes. The host cannot be interrupted while it handles a write.
const STDERR_WRITE_BYTES_MAX: usize = 64 * 1024;

/// Shared by a program's store and the adapter's call that drives the program.
#[derive(Clone)]
pub(crate) struct Pipes {
    buffers: Arc<Mutex<Buffers>>,
    log: SharedLog,
    meter: Arc<Meter>,
    stdout_bytes_max: u64,
}

#[derive(Default)]
struct Buffers {
    stdin: Bytes,
    is_closed: bool,
    has_read: bool,
    has_read_end: bool,
    is_waiting: bool,
    is_log_muted: bool,
    stdout: Vec<u8>,
    stderr: Excerpt,
}

impl Pipes {
    pub(super) fn new(log: SharedLog, meter: Arc<Meter>, stdout_bytes_max: u64) -> Self {
        Self { buffers: Arc::default(), log, meter, stdout_bytes_max }
    }

    fn buffers(&self) -> MutexGuard<'_, Buffers> {
        self.buffers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Provides the next batch. The program has read all of the previous one.
    pub(super) fn feed(&self, input: Vec<u8>, is_last: bool) {
        let mut buffers = self.buffers();
        buffers.stdout.reserve(input.len());
        buffers.stdin = input.into();
        buffers.is_closed = is_last;
        buffers.stderr = Excerpt::default();
    }

    /// Waits for input or its end. This needs no waker, because whoever feeds the program polls it next.
    pub(super) async fn readable(&self) {
        poll_fn(|_| {
            let mut buffers = self.buffers();
            buffers.is_waiting = buffers.stdin.is_empty() && !buffers.is_closed;
            if buffers.is_waiting { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    /// Returns whether the program has waited for input since the last call of this function.
    pub(super) fn take_is_waiting(&self) -> bool {
        std::mem::take(&mut self.buffers().is_waiting)
    }

    /// Takes the available input, up to a limit. Returns `None` at the end of stdin.
    pub(super) fn read(&self, bytes_max: usize) -> Option<Bytes> {
        let mut buffers = self.buffers();
        if !std::mem::replace(&mut buffers.has_read, true) {
            self.meter.end_startup();
        }

        if buffers.stdin.is_empty() && buffers.is_closed {
            buffers.has_read_end = true;
            return None;
        }

        let length = bytes_max.min(buffers.stdin.len());
        Some(buffers.stdin.split_to(length))
    }

    /// Returns the number of unread bytes, which is 0 at the end of stdin. Returns `None` if a read would wait.
    pub(super) fn available_bytes(&self) -> Option<usize> {
        let buffers = self.buffers();
        (buffers.is_closed || !buffers.stdin.is_empty()).then_some(buffers.stdin.len())
    }

    pub(super) fn has_read(&self) -> bool {
        self.buffers().has_read
    }

    pub(super) fn has_read_end(&self) -> bool {
        self.buffers().has_read_end
    }

    pub(super) fn write_stdout(&self, bytes: &[u8]) -> Result<(), Stop> {
        let mut buffers = self.buffers();
        if (buffers.stdout.len() + bytes.len()) as u64 > self.stdout_bytes_max {
            return Err(Stop::Stdout { limit: self.stdout_bytes_max });
        }

        buffers.stdout.extend_from_slice(bytes);
        Ok(())
    }

    pub(super) fn take_stdout(&self) -> Vec<u8> {
        std::mem::take(&mut self.buffers().stdout)
    }

    pub(super) fn write_stderr(&self, bytes: &[u8]) {
        if !self.buffers().is_log_muted {
            let logged = &bytes[..bytes.len().min(STDERR_WRITE_BYTES_MAX)];
            self.log.with(|gate, now| gate.bytes(now, LogSource::Stderr, logged));
        }
        self.buffers().stderr.push(bytes);
    }

    /// Keeps stderr out of the job's log. An error still quotes it.
    pub(super) fn mute_log(&self) {
        self.buffers().is_log_muted = true;
    }

    /// Quotes what the program has written to stderr during this batch, for an error.
    pub(super) fn quoted_stderr(&self) -> String {
        self.buffers().stderr.quoted("stderr")
    }
}
