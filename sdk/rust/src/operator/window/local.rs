//! Reduces the records of a window in each subtask, before an exchange.
//!
//! The operator holds a window's reduced record only until the end of the call, so it needs no state. It must not wait
//! for the watermark: if the subtask became idle, the window would fire downstream without that record. The operator
//! after the exchange reduces the records of all calls and subtasks.

use super::NO_TIMESTAMP_HINT;
use super::time::{Grid, TimeWindow};
use crate::batch::{BatchReader, NO_TIMESTAMP};
use crate::chunk::Chunk;
use crate::collector::Collector;
use crate::error::Result;
use crate::host::Clock;
use crate::runtime::assembly::Control;
use crate::runtime::receiver::Receiver;

/// Maximum number of windows with a held record. If there are more, the earliest record is sent at once.
const WINDOWS_MAX: usize = 64;

/// The records of a window so far, reduced to one.
struct Held<T> {
    window: TimeWindow,
    /// `None` only while it is being reduced.
    value: Option<T>,
    /// The latest timestamp.
    at: i64,
}

/// Reduces the records of each window.
pub(crate) struct LocalReduce<T, F> {
    function: F,
    grid: Grid,
    output: Collector<T>,
    /// One entry per window. Most records belong to the last entry.
    held: Vec<Held<T>>,
    watermark: i64,
}

impl<T, F: Fn(T, T) -> T> LocalReduce<T, F> {
    pub fn new(function: F, grid: Grid, output: Collector<T>) -> Self {
        Self { function, grid, output, held: Vec::new(), watermark: i64::MIN }
    }

    /// Fast path: reduces a chunk in one loop if all its records belong to the last window, which is nearly always the
    /// case. Otherwise returns `false`.
    #[inline(never)]
    fn add_all(&mut self, chunk: &mut Chunk<T>) -> bool {
        let Some(held) = self.held.last_mut() else { return false };
        let Some((earliest, latest)) = chunk.span() else { return false };
        if latest == NO_TIMESTAMP || earliest < held.window.start || latest >= held.window.end {
            return false;
        }
        held.value = held.value.take().map(|so_far| chunk.take().0.fold(so_far, &self.function));
        held.at = held.at.max(latest);
        chunk.clear();
        true
    }

    #[inline]
    fn add(&mut self, value: T, at: i64) {
        let holds = |held: &Held<T>| held.window.start <= at && at < held.window.end;
        // A late record that matches no held window is forwarded, because the next operator may still accept it.
        match self.held.iter_mut().rfind(|held| holds(held)) {
            Some(held) => {
                held.value = match held.value.take() {
                    Some(so_far) => Some((self.function)(so_far, value)),
                    None => Some(value),
                };
                held.at = held.at.max(at);
            }
            None if at <= self.watermark => self.output.collect_at(value, at),
            None => {
                if self.held.len() >= WINDOWS_MAX {
                    self.emit_earliest();
                }
                let start = self.grid.last_start(at);
                let window = self.grid.windows(at).next().unwrap_or(TimeWindow { start, end: at.saturating_add(1) });
                self.held.push(Held { window, value: Some(value), at });
            }
        }
    }

    fn emit_earliest(&mut self) {
        let first = self.held.iter().enumerate().min_by_key(|(_, held)| held.window);
        if let Some(place) = first.map(|(place, _)| place) {
            self.emit(place);
        }
    }

    fn emit(&mut self, place: usize) {
        let Held { value, at, .. } = self.held.remove(place);
        if let Some(value) = value {
            self.output.collect_at(value, at);
        }
    }
}

impl<T, F: Fn(T, T) -> T> Receiver<T> for LocalReduce<T, F> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        self.output.label().enter();
        if self.add_all(chunk) {
            return Ok(());
        }
        for (value, at) in chunk.drain() {
            if at == NO_TIMESTAMP {
                return Err(self.output.label().error(NO_TIMESTAMP_HINT));
            }
            self.add(value, at);
        }
        self.output.check()
    }
}

impl<T, F: Fn(T, T) -> T> Control for LocalReduce<T, F> {
    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Err(self.output.label().error("received timers, but this operator sets none"))
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.watermark = timestamp;
        Ok(())
    }

    fn set_watermark(&mut self, watermark: i64) {
        self.watermark = watermark;
    }

    fn end_call(&mut self) {}

    fn emit_held(&mut self) -> Result<()> {
        while !self.held.is_empty() {
            self.emit(0);
        }
        self.output.check()
    }

    fn flush(&mut self) {}
}
