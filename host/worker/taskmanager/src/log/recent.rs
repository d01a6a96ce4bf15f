//! The newest log entries of each job, which heartbeats carry to the leader so that they outlive this TaskManager.
//!
//! Entries stay for a while after they are sent, because the leader may fail before it has stored them.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use millrace_protocol::{KEPT_LOG_BYTES_MAX, LogEntry};
use millrace_types::{JobId, VertexId};

/// How long a job's entries stay after the last of them was sent.
const RESEND_WITHIN: Duration = Duration::from_secs(300);

/// The size at which a heartbeat takes the entries of no further job, in bytes.
const HEARTBEAT_BYTES_MAX: usize = 256 * 1024;

#[derive(Debug, Default)]
struct JobEntries {
    entries: VecDeque<LogEntry>,
    bytes: usize,
    /// Number of entries at the end that have yet to be sent.
    unsent: usize,
    sent_at: Option<Instant>,
}

impl JobEntries {
    fn take_unsent(&mut self, now: Instant) -> Vec<LogEntry> {
        self.sent_at = Some(now);
        let first = self.entries.len() - std::mem::take(&mut self.unsent);
        self.entries.range(first..).cloned().collect()
    }
}

#[derive(Debug, Default)]
pub(crate) struct RecentLogs {
    jobs: BTreeMap<JobId, JobEntries>,
    next_number: u64,
}

impl RecentLogs {
    pub(super) fn add(&mut self, job: JobId, vertex: VertexId, subtask: u32, text: String) {
        let entry = LogEntry { job, vertex, subtask, number: self.next_number, text };
        self.next_number += 1;

        let job = self.jobs.entry(job).or_default();
        job.bytes += entry.text.len();
        while job.bytes > KEPT_LOG_BYTES_MAX
            && let Some(oldest) = job.entries.pop_front()
        {
            job.bytes -= oldest.text.len();
        }
        job.entries.push_back(entry);
        job.unsent = job.entries.len().min(job.unsent + 1);
    }

    /// Returns the entries for a heartbeat. The jobs that have waited longest go first.
    pub(crate) fn take_unsent(&mut self, now: Instant) -> Vec<LogEntry> {
        self.jobs.retain(|_, job| job.unsent > 0 || job.sent_at.is_some_and(|at| now < at + RESEND_WITHIN));
        let mut waiting: Vec<_> = self.jobs.values_mut().filter(|job| job.unsent > 0).collect();
        waiting.sort_by_key(|job| job.sent_at);

        let mut taken = Vec::new();
        let mut bytes = 0;
        for job in waiting {
            let entries = job.take_unsent(now);
            bytes += entries.iter().map(|entry| entry.text.len()).sum::<usize>();
            taken.extend(entries);
            if bytes >= HEARTBEAT_BYTES_MAX {
                break;
            }
        }
        taken
    }

    pub(crate) fn take_unsent_of(&mut self, job: JobId, now: Instant) -> Vec<LogEntry> {
        self.jobs.get_mut(&job).map(|job| job.take_unsent(now)).unwrap_or_default()
    }

    /// Marks all entries as unsent, for a new leader.
    pub(crate) fn resend(&mut self) {
        for job in self.jobs.values_mut() {
            job.unsent = job.entries.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(logs: &mut RecentLogs, job: u8, text: &str) {
        logs.add(JobId::from_bytes([job; 16]), VertexId::from_bytes([1; 16]), 0, text.to_owned());
    }

    fn sent(logs: &mut RecentLogs, now: Instant) -> String {
        logs.take_unsent(now).iter().map(|entry| &entry.text[..1]).collect()
    }

    #[test]
    fn entries_are_sent_once_and_again_to_a_new_leader_while_they_are_recent() {
        let mut logs = RecentLogs::default();
        let now = Instant::now();
        add(&mut logs, 1, "a");
        assert_eq!(sent(&mut logs, now), "a");
        add(&mut logs, 1, "b");
        assert_eq!(sent(&mut logs, now), "b");

        logs.resend();
        assert_eq!(sent(&mut logs, now), "ab");
        assert_eq!(sent(&mut logs, now + RESEND_WITHIN), "");
        assert!(logs.jobs.is_empty());
    }

    #[test]
    fn noisy_jobs_lose_their_oldest_entries_and_starve_no_other_job() {
        let mut logs = RecentLogs::default();
        let now = Instant::now();
        add(&mut logs, 9, "q");

        for expected in ["nnnn", "qnnnn"] {
            for job in 0..4 {
                add(&mut logs, job, "old");
                add(&mut logs, job, &"n".repeat(KEPT_LOG_BYTES_MAX));
            }
            assert_eq!(sent(&mut logs, now), expected);
        }
    }
}
