//! Formatting of log records, which may contain names, failures and messages of users.
//!
//! Invariant: a logged value cannot forge a log record. Its continuation lines are indented. Control characters are
//! escaped, so that a terminal does not interpret them.

use tracing_subscriber::field::MakeExt;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::debug_fn;

/// Prefix of a value's continuation lines.
const INDENT: &str = "    ";

/// Formats records as `message name=value name=value`.
pub(super) fn log_fields() -> impl for<'writer> FormatFields<'writer> + Send + Sync + 'static {
    let fields = debug_fn(|writer, field, value| {
        let text = contained(&format!("{value:?}"));
        match field.name() {
            "message" => write!(writer, "{text}"),
            name if writer.has_ansi_escapes() => write!(writer, "\u{1b}[3m{name}\u{1b}[0m={text}"),
            name => write!(writer, "{name}={text}"),
        }
    });
    fields.delimited(" ")
}

fn contained(text: &str) -> String {
    let mut contained = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' => contained.extend(["\n", INDENT]),
            '\t' => contained.push(c),
            _ if c.is_control() => contained.extend(c.escape_default()),
            _ => contained.push(c),
        }
    }
    contained
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::io::Write;
    use std::sync::{Arc, Mutex};

    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[derive(Clone, Default)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl Write for Written {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn text_of_users_begins_no_record_and_steers_no_terminal() {
        let written = Written::default();
        let writer = written.clone();
        let layer = tracing_subscriber::fmt::layer().with_ansi(false).without_time().fmt_fields(log_fields());
        let subscriber = tracing_subscriber::registry().with(layer.with_writer(move || writer.clone()));
        let name = "a\u{1b}[31m\r\n ERROR forged\u{9b}2J";
        tracing::subscriber::with_default(subscriber, || tracing::warn!(%name, count = 3, "the job {name} runs"));
        let text = String::from_utf8(written.0.lock().unwrap().clone()).unwrap();
        assert_eq!(text.lines().filter(|line| !line.starts_with(INDENT)).count(), 1, "{text}");
        assert!(!text.chars().any(|c| c.is_control() && c != '\n'), "{text:?}");
        assert!(text.contains("the job a\\u{1b}[31m") && text.contains(" count=3"), "{text}");
    }
}
