//! Progress line of long operations. It is shown only on a terminal, and on standard error, so that output can be
//! piped.

use std::io::{IsTerminal, Write};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use millrace_client::api::JobDetails;
use millrace_types::format_bytes;

use crate::text;

/// Interval between updates of the line.
const TICK: Duration = Duration::from_millis(100);

/// How long a command waits for a compilation before it tells the user why.
const EXPLAIN_WAIT_AFTER: Duration = Duration::from_secs(2);

/// A line that shows the current step.
pub(crate) struct Progress {
    bar: ProgressBar,
    is_quiet: bool,
}

impl Progress {
    /// Creates a progress line; `hidden` suppresses it.
    pub(crate) fn new(hidden: bool) -> Self {
        let target = if hidden { ProgressDrawTarget::hidden() } else { ProgressDrawTarget::stderr() };
        let bar = ProgressBar::with_draw_target(None, target);
        bar.set_style(ProgressStyle::default_spinner());
        bar.enable_steady_tick(TICK);
        Self { bar, is_quiet: hidden }
    }

    /// Sets the current step.
    pub(crate) fn set_step(&self, text: impl Into<String>) {
        self.bar.set_message(text::one_line(&text.into()).into_owned());
    }

    /// Begins a transfer as the current step, and returns the function that shows its bytes so far. `before` bytes of
    /// `total` belong to earlier steps.
    pub(crate) fn transfer(
        &self,
        step: &str,
        before: u64,
        total: Option<u64>,
    ) -> impl Fn(u64) + Send + Sync + Clone + use<> {
        let (bar, step) = (self.bar.clone(), text::one_line(step).into_owned());
        let total = total.map(|total| format!(" of {}", format_bytes(total))).unwrap_or_default();
        let show = move |bytes: u64| {
            bar.set_message(format!("{step} · {}{total}", format_bytes(before.saturating_add(bytes))));
        };
        show(0);
        show
    }

    /// Prints a line of output above the progress line.
    pub(crate) fn output(&self, line: &str) {
        self.bar.suspend(|| println_stdout(line));
    }

    /// Prints a record above the progress line. Without a terminal it is written unchanged.
    pub(crate) fn record(&self, record: &str) {
        let mut output = std::io::stdout();
        let shown = if output.is_terminal() { text::one_line(record) } else { record.into() };
        let _ = self.bar.suspend(|| writeln!(output, "{shown}"));
    }

    /// Prints a warning to standard error, above the progress line.
    pub(crate) fn warn(&self, text: &str) {
        self.bar.suspend(|| eprintln!("{}", text::lines(text)));
    }

    /// Prints a cluster's warnings to standard error.
    pub(crate) fn warnings(&self, warnings: &[String]) {
        for warning in warnings {
            self.warn(&format!("Warning: {warning}."));
        }
    }

    /// Prints a note to standard error, even without a terminal, unless progress is suppressed.
    pub(crate) fn note(&self, text: &str) {
        if !self.is_quiet {
            self.warn(text);
        }
    }

    /// Removes the progress line.
    pub(crate) fn done(&self) {
        self.bar.finish_and_clear();
    }
}

/// Awaits work that may have to compile WebAssembly, and calls `explain` if it takes long.
pub(crate) async fn explain_if_slow<T>(work: impl Future<Output = T>, explain: impl FnOnce()) -> T {
    let mut work = Box::pin(work);
    if let Ok(result) = tokio::time::timeout(EXPLAIN_WAIT_AFTER, &mut work).await {
        return result;
    }

    explain();
    work.await
}

/// Prints text to standard output as a single line, with control characters escaped. A closed pipe is not an error: the
/// reader has read enough.
pub(crate) fn println_stdout(line: &str) {
    let _ = writeln!(std::io::stdout().lock(), "{}", text::one_line(line));
}

/// Prints several lines.
pub(crate) fn print_lines(text: &str) {
    text.lines().for_each(println_stdout);
}

pub(crate) fn print_json_text(text: &str) {
    let _ = writeln!(std::io::stdout().lock(), "{}", text::json(text));
}

/// Formats a count with its noun: `1 slot`, `2 slots`.
pub(crate) fn plural(count: u64, one: &str, many: &str) -> String {
    format!("{} {}", grouped(count), if count == 1 { one } else { many })
}

/// Formats a job's state as one line: `RUNNING · 2 of 2 tasks run, 0 finished · 1,204,331 records, 68.2 MiB exchanged`.
pub(crate) fn job_line(job: &JobDetails) -> String {
    use millrace_types::ExecutionState::{Finished, Initializing, Running};
    let count = |state| job.vertices.iter().filter_map(|vertex| vertex.tasks.get(&state)).sum::<u32>();
    let total: u32 = job.vertices.iter().map(|vertex| vertex.parallelism).sum();
    let records: u64 = job.vertices.iter().map(|vertex| vertex.metrics.write_records).sum();
    let bytes: u64 = job.vertices.iter().map(|vertex| vertex.metrics.write_bytes).sum();
    let mut line = format!("{} · {} of {total} tasks run, {} finished", job.state, count(Running), count(Finished));
    if records > 0 {
        line.push_str(&format!(" · {} records, {} exchanged", grouped(records), format_bytes(bytes)));
    }
    if count(Initializing) > 0 {
        line.push_str(" · compiling code or restoring state");
    }
    if let Some(waiting) = &job.waiting_for {
        line.push_str(&format!(" · {waiting}"));
    }
    line
}

/// Formats a number with thousands separators.
pub(crate) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a duration in milliseconds.
pub(crate) fn span(ms: i64) -> String {
    match ms {
        ..0 => "-".to_owned(),
        0..1_000 => format!("{ms} ms"),
        1_000..60_000 => format!("{}.{} s", ms / 1_000, ms % 1_000 / 100),
        _ => format!("{} min {} s", ms / 60_000, ms % 60_000 / 1_000),
    }
}

/// Formats a duration in milliseconds by its largest unit: `12 s`, `5 h`, `90 days`.
pub(crate) fn rough_span(ms: u64) -> String {
    match ms / 1_000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// Formats a time in milliseconds since 1970 as its age: `5 min ago`.
pub(crate) fn ago(at_ms: u64) -> String {
    format!("{} ago", rough_span(millrace_jobmanager::now().0.saturating_sub(at_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_long_wait_is_explained() {
        for (wait, expected) in [(EXPLAIN_WAIT_AFTER / 2, false), (EXPLAIN_WAIT_AFTER * 2, true)] {
            let mut is_explained = false;
            explain_if_slow(tokio::time::sleep(wait), || is_explained = true).await;
            assert_eq!(is_explained, expected);
        }
    }

    #[test]
    fn numbers_and_spans_read_well() {
        assert_eq!((grouped(0), grouped(1_234_567)), ("0".to_owned(), "1,234,567".to_owned()));
        assert_eq!((span(12), span(1_250), span(61_000)), ("12 ms".into(), "1.2 s".into(), "1 min 1 s".into()));
        assert_eq!([119_999, 120_000, 7_200_000, 172_800_000].map(rough_span), ["119 s", "2 min", "2 h", "2 days"]);
    }
}
