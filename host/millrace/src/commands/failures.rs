//! The failures that a job recovers from: each is shown once, even if it occurs again.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::ExceptionHistory;
use millrace_types::JobStatus;

/// Interval between requests for the failures.
const INTERVAL: Duration = Duration::from_secs(1);

/// Number of failures that are remembered as shown. After this many others, a failure is shown again.
const SHOWN_MAX: usize = 100;

/// The failures of a job that were shown.
#[derive(Debug, Default)]
pub(super) struct Failures {
    shown: VecDeque<String>,
    asked_at: Option<Instant>,
}

impl Failures {
    /// Requests the job's failures if the interval has passed. Request the job's status afterwards, so that
    /// `new_failures` can leave out a failure that has ended the job. Such a failure is reported elsewhere.
    pub(super) async fn ask(&mut self, client: &Client, job: &str) -> Result<Option<ExceptionHistory>> {
        if self.asked_at.is_some_and(|at| at.elapsed() < INTERVAL) {
            return Ok(None);
        }
        self.asked_at = Some(Instant::now());
        Ok(Some(client.exceptions(job).await?.exception_history))
    }

    /// Returns the failures that were not shown yet, oldest first. Returns none if the job is failing or has ended.
    pub(super) fn new_failures(&mut self, history: ExceptionHistory, status: JobStatus) -> Vec<String> {
        if status.is_terminal() || status == JobStatus::Failing {
            return Vec::new();
        }
        let mut new_failures = Vec::new();
        for entry in history.entries.into_iter().rev() {
            if self.shown.contains(&entry.stacktrace) {
                continue;
            }
            if self.shown.len() == SHOWN_MAX {
                self.shown.pop_front();
            }
            self.shown.push_back(entry.stacktrace.clone());
            new_failures.push(entry.stacktrace);
        }
        new_failures
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use millrace_client::api::ExceptionEntry;

    use super::*;

    /// Failures as the cluster lists them, the newest first.
    fn history(texts: &[&str]) -> ExceptionHistory {
        let entry = |(at, text): (usize, &&str)| ExceptionEntry {
            exception_name: "MR-SOURCE".to_owned(),
            stacktrace: (*text).to_owned(),
            remedy_codes: Vec::new(),
            timestamp: -(at as i64),
            first_timestamp: -(at as i64),
            occurrences: 1,
            failure_labels: BTreeMap::new(),
            task_name: None,
            endpoint: None,
            task_manager_id: None,
            concurrent_exceptions: Vec::new(),
        };
        ExceptionHistory { entries: texts.iter().enumerate().map(entry).collect(), truncated: false }
    }

    #[test]
    fn each_failure_is_shown_once_while_the_job_keeps_running() {
        let mut failures = Failures::default();
        assert!(failures.new_failures(history(&["no column nmae"]), JobStatus::Failing).is_empty());
        assert_eq!(failures.new_failures(history(&["no column nmae"]), JobStatus::Restarting), ["no column nmae"]);
        let again = ["no column nmae", "a TaskManager is gone", "no column nmae", "no column nmae"];
        assert_eq!(failures.new_failures(history(&again), JobStatus::Running), ["a TaskManager is gone"]);
        assert!(failures.new_failures(history(&["the last one"]), JobStatus::Failed).is_empty());
        let many: Vec<String> = (0..3 * SHOWN_MAX).map(|number| number.to_string()).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        assert_eq!(failures.new_failures(history(&many), JobStatus::Running).len(), many.len());
        assert_eq!(failures.shown.len(), SHOWN_MAX);
    }
}
