//! The processor load of this process, guests included.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Measures the process's load between samples. Cheap to clone; all clones share one state.
#[derive(Debug, Clone, Default)]
pub struct ProcessLoad {
    last: Arc<Mutex<CpuSample>>,
}

/// A sample of the process's load.
#[derive(Debug, Default)]
struct CpuSample {
    at: Option<Instant>,
    cpu_ns: u64,
    millionths: u64,
}

/// Minimum time between samples; earlier calls return the last one.
const LOOK_INTERVAL: Duration = Duration::from_millis(400);

impl ProcessLoad {
    /// Returns the process's share of the machine's processors between the last two samples, in millionths. Takes a new
    /// sample if the last one is old enough. `cpu_ns` is the processor time that the process has used so far.
    pub fn millionths(&self, cpu_ns: u64) -> u64 {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        match last.at.map(|then| now.saturating_duration_since(then)) {
            Some(elapsed) if elapsed < LOOK_INTERVAL => {}
            elapsed => {
                let cores = std::thread::available_parallelism().map_or(1, usize::from) as u128;
                let available_ns = elapsed.unwrap_or_default().as_nanos() * cores;
                let used_ns = u128::from(cpu_ns.saturating_sub(last.cpu_ns));
                let share = (used_ns * 1_000_000).checked_div(available_ns).unwrap_or(0).min(1_000_000);
                *last = CpuSample { at: Some(now), cpu_ns, millionths: u64::try_from(share).unwrap_or(0) };
            }
        }
        last.millionths
    }
}
