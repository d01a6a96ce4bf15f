//! Merges and trims log entries. An entry's text begins with its time, which sorts chronologically.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{KEPT_LOG_BYTES_MAX, LogEntry};
use millrace_types::JobId;

/// Size of the text that is kept for all jobs of one name, in bytes.
const NAME_BYTES_MAX: usize = 4 * KEPT_LOG_BYTES_MAX;

fn time_of(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

/// Adds entries to a log, which may have some of them already. Keeps the newest ones of each job and of the whole log,
/// so that a noisy version does not push out the last lines of its predecessor.
pub(super) fn merge(log: &mut Vec<LogEntry>, more: impl IntoIterator<Item = LogEntry>) {
    log.extend(more);
    log.sort_by(|a, b| (time_of(&b.text), b.number, b).cmp(&(time_of(&a.text), a.number, a)));
    log.dedup();

    let mut total_bytes = 0;
    let mut bytes_by_job = BTreeMap::<JobId, usize>::new();
    log.retain(|entry| {
        let job_bytes = bytes_by_job.entry(entry.job).or_default();
        let has_room = *job_bytes < KEPT_LOG_BYTES_MAX && total_bytes < NAME_BYTES_MAX;
        if has_room {
            *job_bytes += entry.text.len();
            total_bytes += entry.text.len();
        }
        has_room
    });
    log.reverse();
}

/// Returns the logs that TaskManagers still have, with the kept entries that they lack, ordered by time.
pub(crate) fn combine(kept: &[LogEntry], live: &[String]) -> String {
    let live: Vec<&str> = live.iter().flat_map(|log| split(log)).collect();
    let known: BTreeSet<&str> = live.iter().copied().collect();

    let mut all: Vec<&str> = kept.iter().map(|entry| entry.text.as_str()).collect();
    all.retain(|text| !known.contains(text));
    all.extend(live);
    all.sort_by(|a, b| time_of(a).cmp(time_of(b)));
    all.concat()
}

/// Splits a log into its entries. A line that begins with a tab continues an entry.
fn split(log: &str) -> Vec<&str> {
    let mut entries = Vec::new();
    let mut start = 0;
    for (end, _) in log.match_indices('\n') {
        if !log[end + 1..].starts_with('\t') {
            entries.push(&log[start..=end]);
            start = end + 1;
        }
    }
    entries
}

#[cfg(test)]
mod tests {
    use millrace_types::VertexId;

    use super::*;

    fn entry(job: u8, number: u64, text: &str) -> LogEntry {
        let vertex = VertexId::from_bytes([1; 16]);
        LogEntry { job: JobId::from_bytes([job; 16]), vertex, subtask: 0, number, text: text.to_owned() }
    }

    #[test]
    fn resent_entries_appear_once_but_repeated_lines_stay() {
        let sent = [entry(1, 0, "1 z\n"), entry(1, 1, "1 a\n"), entry(1, 2, "1 a\n"), entry(1, 3, "3 b\n\tc\n")];
        let mut log = Vec::new();
        merge(&mut log, sent[1..].to_vec());
        merge(&mut log, sent.clone());
        assert_eq!(log, sent);

        let live = ["3 b\n\tc\n4 d\n".to_owned(), "2 e\n".to_owned()];
        assert_eq!(combine(&log, &live), "1 z\n1 a\n1 a\n2 e\n3 b\n\tc\n4 d\n");
    }

    #[test]
    fn a_name_keeps_the_end_of_each_of_its_newest_jobs() {
        let mut log = Vec::new();
        for job in 1..=6 {
            let text = format!("{job} {}", "x".repeat(1022));
            merge(&mut log, (0..500).map(|number| entry(job, number, &text)));
        }

        assert_eq!(log.len(), 256);
        assert_eq!(log[0].job, JobId::from_bytes([3; 16]));
        assert_eq!(log[0].number, 500 - 64);
    }
}
