//! `millrace:app/host`: the functions that operators call on their task. Checks that each call is allowed in the
//! current phase and stays within the output limit, then forwards the call to [`crate::OperatorHost`].

use bytes::Bytes;
use millrace_types::{Accumulated, NodeId, TimerClock};
use wasmtime::StoreContextMut;
use wasmtime::component::{HasSelf, Linker, WasmList};

use super::Capability;
use crate::bindings::millrace::app::{graph, host};
use crate::error::Stop;
use crate::host::{HostError, LogLevel, LogSource, OperatorHost};
use crate::log_gate::LINE_BYTES_MAX;
use crate::store::{Phase, StoreData};

const INTERFACE: &str = "millrace:app/host@0.4.0";

pub(super) struct MillraceHost;

impl Capability for MillraceHost {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        graph::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)?;
        host::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)?;
        linker.allow_shadowing(true);
        linker.instance(INTERFACE)?.func_wrap_async("emit", emit)?;
        linker.allow_shadowing(false);
        Ok(())
    }
}

/// Replaces the generated binding of `emit`, whose loop copies a batch half as fast as `memcpy`.
fn emit(
    mut store: StoreContextMut<'_, StoreData>,
    (node, port, batch): (u32, u32, WasmList<u8>),
) -> Box<dyn Future<Output = wasmtime::Result<()>> + Send + '_> {
    let batch = batch.as_le_slice(&store).to_vec();
    Box::new(async move { host::Host::emit(store.data_mut(), node, port, batch).await })
}

impl StoreData {
    /// Returns the task, if the function may be called now.
    fn task(&mut self, function: &'static str) -> wasmtime::Result<&mut dyn OperatorHost> {
        match (self.phase, &mut self.host) {
            (Phase::Operate, Some(host)) => Ok(host.as_mut()),
            _ => Err(Stop::NotWhileBuilding { function }.into()),
        }
    }

    /// Like [`Self::task`], for a function that may wait. Pass its result to [`Self::waited`].
    fn wait_for_task(&mut self, function: &'static str) -> wasmtime::Result<&mut dyn OperatorHost> {
        self.meter.mark_in_task(true);
        self.task(function)
    }

    pub(super) fn waited<T>(&self, function: &'static str, result: Result<T, HostError>) -> wasmtime::Result<T> {
        self.meter.mark_in_task(false);
        result.map_err(|error| refused(function, error))
    }

    /// Counts the bytes that the guest hands over in this call, and fails beyond the limit.
    fn admit_output(&mut self, bytes: usize) -> wasmtime::Result<()> {
        self.call.output_bytes = self.call.output_bytes.saturating_add(bytes as u64);
        if self.call.output_bytes > self.output_bytes_max {
            let bytes = self.call.output_bytes;
            let limit = self.output_bytes_max;
            return Err(Stop::Output { bytes, limit }.into());
        }
        Ok(())
    }

    /// Refuses to emit during `flush`.
    fn admit_emit(&self, function: &'static str) -> wasmtime::Result<()> {
        if self.call.name == "flush" { Err(Stop::NotWhileFlushing { function }.into()) } else { Ok(()) }
    }
}

/// Creates the error of a function that the host refused.
fn refused(function: &'static str, error: HostError) -> wasmtime::Error {
    Stop::Host { function, error }.into()
}

fn clock(clock: host::Clock) -> TimerClock {
    match clock {
        host::Clock::EventTime => TimerClock::EventTime,
        host::Clock::ProcessingTime => TimerClock::ProcessingTime,
    }
}

fn accumulated(added: host::Accumulated) -> Accumulated {
    match added {
        host::Accumulated::LongCounter(sum) => Accumulated::LongCounter(sum),
        host::Accumulated::DoubleCounter(sum) => Accumulated::DoubleCounter(sum),
        host::Accumulated::DoubleMinimum(least) => Accumulated::DoubleMinimum(least),
        host::Accumulated::DoubleMaximum(largest) => Accumulated::DoubleMaximum(largest),
        host::Accumulated::AverageAccumulator((sum, count)) => Accumulated::Average { sum, count },
    }
}

impl graph::Host for StoreData {}

impl host::Host for StoreData {
    async fn emit(&mut self, node: u32, port: u32, batch: Vec<u8>) -> wasmtime::Result<()> {
        self.task("emit")?;
        self.admit_emit("emit")?;
        self.admit_output(batch.len())?;
        self.drain_log();
        let emitted = self.wait_for_task("emit")?.emit(NodeId(node), port, Bytes::from(batch)).await;
        self.waited("emit", emitted)
    }

    fn emit_watermark(&mut self, node: u32, timestamp: i64) -> wasmtime::Result<()> {
        self.admit_emit("emit-watermark")?;
        let task = self.task("emit-watermark")?;
        task.emit_watermark(NodeId(node), timestamp).map_err(|error| refused("emit-watermark", error))
    }

    async fn get(&mut self, state: u32, keys: Vec<u8>) -> wasmtime::Result<Vec<u8>> {
        let values = self.wait_for_task("get")?.get(state, keys.into()).await;
        self.waited("get", values)
    }

    async fn scan(
        &mut self,
        state: u32,
        prefix: Vec<u8>,
        after: Option<Vec<u8>>,
        max_bytes: u32,
    ) -> wasmtime::Result<Vec<u8>> {
        let entries = self.wait_for_task("scan")?.scan(state, &prefix, after.as_deref(), max_bytes).await;
        self.waited("scan", entries)
    }

    async fn put(&mut self, state: u32, changes: Vec<u8>) -> wasmtime::Result<()> {
        self.task("put")?;
        self.admit_output(changes.len())?;
        let put = self.wait_for_task("put")?.put(state, changes.into()).await;
        self.waited("put", put)
    }

    async fn set_timers(&mut self, node: u32, timers_clock: host::Clock, changes: Vec<u8>) -> wasmtime::Result<()> {
        self.task("set-timers")?;
        self.admit_output(changes.len())?;
        let set = self.wait_for_task("set-timers")?.set_timers(NodeId(node), clock(timers_clock), changes.into()).await;
        self.waited("set-timers", set)
    }

    fn accumulate(&mut self, additions: Vec<host::Addition>) -> wasmtime::Result<()> {
        let task = self.task("accumulate")?;
        for host::Addition { node, name, added } in additions {
            let result = task.accumulate(NodeId(node), &name, accumulated(added));
            result.map_err(|error| refused("accumulate", error))?;
        }
        Ok(())
    }

    fn now_ms(&mut self) -> wasmtime::Result<i64> {
        Ok(self.task("now-ms")?.now_ms())
    }

    fn log(&mut self, level: host::Level, message: String) -> wasmtime::Result<()> {
        let level = match level {
            host::Level::Error => LogLevel::Error,
            host::Level::Warn => LogLevel::Warn,
            host::Level::Info => LogLevel::Info,
            host::Level::Debug => LogLevel::Debug,
        };
        self.log.with(|gate, now| gate.line(now, level, LogSource::Log, &message));
        self.drain_log();
        Ok(())
    }

    fn report_panic(&mut self, mut message: String) -> wasmtime::Result<()> {
        message.truncate(message.floor_char_boundary(LINE_BYTES_MAX));
        self.panic = Some(message);
        Ok(())
    }
}
