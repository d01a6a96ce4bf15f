//! Measures compile children: their CPU time for the tenant's bill, and their memory for the memory budget.
//!
//! A child reports on standard output while it works, so the time of one that exceeds a limit counts too.

use std::cell::Cell;
use std::io::Write;
use std::time::Duration;

use millrace_os::process::process_use;
use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// How often a child reports.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_millis(50);

/// Maximum output that is read from a child, in bytes. This holds the reports of several hours.
const REPORTS_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Precedes the microseconds and bytes of a report. A wrapper of the compiler may print other lines.
const PREFIX: &str = "used ";

tokio::task_local! {
    static CHARGED: Cell<Duration>;
}

/// Runs `work`, and also returns the CPU time of the compilations of a tenant's own code that it started.
pub async fn with_compiler_time<T>(work: impl Future<Output = T>) -> (T, Duration) {
    let measured = async {
        let output = work.await;
        (output, CHARGED.with(Cell::get))
    };
    CHARGED.scope(Cell::default(), measured).await
}

/// Adds to the result of the enclosing [`with_compiler_time`], if there is one.
pub(super) fn bill(time: Duration) {
    let _ = CHARGED.try_with(|charged| charged.set(charged.get().saturating_add(time)));
}

/// What a child has used so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Report {
    pub cpu_time: Duration,
    pub resident_bytes: u64,
}

impl Report {
    fn parse(line: &str) -> Option<Self> {
        let (us, bytes) = line.strip_prefix(PREFIX)?.split_once(' ')?;
        Some(Self { cpu_time: Duration::from_micros(us.parse().ok()?), resident_bytes: bytes.parse().ok()? })
    }
}

/// Reports what this process has used so far.
pub(super) fn report() {
    let time: Duration = clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default();
    // If the parent is gone, nobody needs the report.
    let _ = writeln!(std::io::stdout(), "{PREFIX}{} {}", time.as_micros(), process_use().resident_bytes);
}

/// Passes on a child's reports until its output ends.
pub(super) async fn read_reports(output: impl AsyncRead + Unpin, mut on_report: impl FnMut(Report)) {
    let mut lines = BufReader::new(output.take(REPORTS_BYTES_MAX)).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        if let Some(report) = Report::parse(&String::from_utf8_lossy(&line)) {
            on_report(report);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_report_of_each_child_is_billed() {
        let mut resident_bytes = Vec::new();
        let children = async {
            for output in [&b"used 5 1\n\xff wrapper\nused 70 2\n42\n"[..], b"used 3 9\n", b""] {
                let mut latest = Report::default();
                read_reports(output, |report| latest = report).await;
                bill(latest.cpu_time);
                resident_bytes.push(latest.resident_bytes);
            }
        };
        assert_eq!(with_compiler_time(children).await.1, Duration::from_micros(73));
        assert_eq!(resident_bytes, [2, 9, 0]);
    }
}
