//! Tells the user about the rows that a job has dropped or skipped.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use millrace_client::Client;
use millrace_client::api::DataWarning;

use crate::text;

/// How often a running job is asked for its warnings.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Returns a job's warnings. If they are unknown, it says so on standard error.
pub(super) async fn fetch(client: &Client, job: &str) -> Vec<DataWarning> {
    match client.accumulators(job).await {
        Ok(accumulators) => accumulators.data_warnings,
        Err(error) => {
            eprintln!(
                "Warning: cannot tell whether job {job} has dropped rows: {}",
                text::one_line(&error.to_string())
            );
            Vec::new()
        }
    }
}

/// Prints warnings to standard error.
fn print(warnings: &[DataWarning]) {
    for warning in warnings {
        eprintln!("Warning: {}", describe(warning));
    }
}

/// Prints the warnings that were not among those of the job's plan.
pub(super) fn print_new(warnings: &[DataWarning], of_plan: &[String]) {
    let new: Vec<_> = warnings.iter().filter(|warning| !of_plan.contains(&warning.to_string())).cloned().collect();
    print(&new);
}

/// Prints a job's warnings to standard error, and returns them.
pub(super) async fn report(client: &Client, job: &str) -> Vec<DataWarning> {
    let warnings = fetch(client, job).await;
    print(&warnings);
    warnings
}

fn describe(warning: &DataWarning) -> String {
    let DataWarning { counter, count, reason, remedy } = warning;
    text::one_line(&format!("{reason} ({counter} = {count}). {remedy}.")).into_owned()
}

/// Reports each kind of warning once while a job runs, because the job may never end.
pub(super) struct Watch {
    asked_at: Instant,
    reported: BTreeSet<String>,
}

impl Watch {
    pub(super) fn new() -> Self {
        Self { asked_at: Instant::now(), reported: BTreeSet::new() }
    }

    pub(super) async fn new_lines(&mut self, client: &Client, job: &str) -> Vec<String> {
        if self.asked_at.elapsed() < POLL_INTERVAL {
            return Vec::new();
        }
        self.asked_at = Instant::now();

        // The next poll makes up for one that fails.
        let warnings = client.accumulators(job).await.map(|all| all.data_warnings).unwrap_or_default();
        let new = warnings.iter().filter(|warning| self.reported.insert(warning.counter.clone()));
        new.map(|warning| format!("Warning (so far): {}", describe(warning))).collect()
    }
}
