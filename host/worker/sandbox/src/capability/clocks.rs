//! `wasi:clocks`: real clocks for operators, stopped ones for the builder.

use std::time::Duration;

use millrace_types::Timestamp;
use wasmtime::component::Linker;
use wasmtime_wasi::WasiCtxBuilder;
use wasmtime_wasi::clocks::{HostMonotonicClock, HostWallClock, WasiClocks, WasiClocksView};
use wasmtime_wasi::p2::bindings::clocks::{monotonic_clock, wall_clock};

use super::Capability;
use crate::log_gate::SharedLog;
use crate::store::{Phase, StoreData};

/// The builder's default wall clock: 2000-01-01T00:00:00Z, late enough for code that subtracts from it.
const BUILD_TIME: Duration = Duration::from_secs(946_684_800);

/// The builder's monotonic clock: Go's runtime refuses to start at 0.
const BUILD_TICKS: u64 = 1;

pub(super) struct Clocks;

/// Holds the time since 1970.
struct StandingClock(Duration);

/// Makes a builder's wall clock show this time instead of the default.
pub(crate) fn stop_clock_at(time: Timestamp, wasi: &mut WasiCtxBuilder) {
    wasi.wall_clock(StandingClock(Duration::from_millis(time.0)));
}

impl HostWallClock for StandingClock {
    fn resolution(&self) -> Duration {
        Duration::from_millis(1)
    }

    fn now(&self) -> Duration {
        self.0
    }
}

impl HostMonotonicClock for StandingClock {
    fn resolution(&self) -> u64 {
        1_000_000
    }

    fn now(&self) -> u64 {
        BUILD_TICKS
    }
}

impl Capability for Clocks {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        wall_clock::add_to_linker::<_, WasiClocks>(linker, StoreData::clocks)?;
        monotonic_clock::add_to_linker::<_, WasiClocks>(linker, StoreData::clocks)
    }

    fn prepare(&self, phase: Phase, _log: &SharedLog, wasi: &mut WasiCtxBuilder) {
        if phase == Phase::Build {
            wasi.wall_clock(StandingClock(BUILD_TIME)).monotonic_clock(StandingClock(BUILD_TIME));
        }
    }
}
