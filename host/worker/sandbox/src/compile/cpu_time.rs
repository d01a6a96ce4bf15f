//! Measures the CPU time of compile children, for the tenant's bill.
//!
//! A child reports its time on standard output while it works, so the time of one that exceeds a limit counts too.

use std::cell::Cell;
use std::io::Write;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// How often a child reports.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_millis(200);

/// Maximum output that is read from a child, in bytes. This holds the reports of several hours.
const REPORTS_BYTES_MAX: u64 = 1024 * 1024;

/// Precedes the microseconds in a report. A wrapper of the compiler may print other lines.
const PREFIX: &str = "cpu-us ";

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
pub(super) fn charge(time: Duration) {
    let _ = CHARGED.try_with(|charged| charged.set(charged.get().saturating_add(time)));
}

/// Reports the CPU time of this process so far.
pub(super) fn report() {
    let time: Duration = clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default();
    // If the parent is gone, nobody needs the report.
    let _ = writeln!(std::io::stdout(), "{PREFIX}{}", time.as_micros());
}

/// Keeps a child's latest report in `time`, until its output ends.
pub(super) async fn read_reports(output: impl AsyncRead + Unpin, time: &mut Duration) {
    let mut lines = BufReader::new(output.take(REPORTS_BYTES_MAX)).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        if let Some(number) = String::from_utf8_lossy(&line).strip_prefix(PREFIX)
            && let Ok(us) = number.parse()
        {
            *time = Duration::from_micros(us);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_report_of_each_child_is_charged() {
        let children = async {
            for output in [&b"cpu-us 5\n\xff wrapper\ncpu-us 70\n42\n"[..], b"cpu-us 3\n", b""] {
                let mut time = Duration::ZERO;
                read_reports(output, &mut time).await;
                charge(time);
            }
        };
        assert_eq!(with_compiler_time(children).await.1, Duration::from_micros(73));
    }
}
