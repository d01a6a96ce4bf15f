//! Decides which skipped records get a line in the task's log.
//!
//! A flood of bad records must neither fill the log nor hide a record that is bad in another way, such as the truncate
//! of a table. So each kind of reason has a limit of its own.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// Maximum number of lines for one kind of reason in a period.
const LINES_MAX: u32 = 10;

/// Maximum number of kinds of reasons in a period.
const KINDS_MAX: usize = 100;

const PERIOD: Duration = Duration::from_secs(60);

/// The lines of the current period.
#[derive(Default)]
pub struct SkipLog {
    began: Option<Instant>,
    lines: BTreeMap<String, u32>,
}

impl SkipLog {
    /// Returns the end of the line for a skipped record, or `None` if the record gets no line.
    pub fn admit(&mut self, now: Instant, reason: &str) -> Option<&'static str> {
        if self.began.is_none_or(|began| now >= began + PERIOD) {
            self.began = Some(now);
            self.lines.clear();
        }
        // The first words say what is wrong. Values and positions come after them.
        let kind = reason.split(|letter: char| !letter.is_alphabetic() && letter != ' ').next().unwrap_or_default();
        if self.lines.len() >= KINDS_MAX && !self.lines.contains_key(kind) {
            return None;
        }
        let lines = self.lines.entry(kind.to_owned()).or_default();
        *lines = lines.saturating_add(1);
        match *lines {
            ..LINES_MAX => Some(""),
            LINES_MAX => Some("; for up to a minute, further records like this are only counted"),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_kind_does_not_hide_another_kind() {
        let mut log = SkipLog::default();
        let now = Instant::now();
        let flood = (0..1_000).filter_map(|number| log.admit(now, &format!("invalid type: integer `{number}`")));
        let ends: Vec<_> = flood.collect();
        assert_eq!(ends.len(), LINES_MAX as usize);
        assert!(ends[0].is_empty() && ends[ends.len() - 1].contains("only counted"));
        assert_eq!(log.admit(now, "it is a TRUNCATE of the table, not a change of a row"), Some(""));
        assert_eq!(log.admit(now + PERIOD, "invalid type: null"), Some(""));
    }
}
