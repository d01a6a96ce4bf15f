//! Follows a mirror's job, and reports its failures and each change of a table's state. Nothing here changes the job.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::MirroredState;
use millrace_jobmanager::MirrorPlan;

use super::status::{RESYNC_ADVICE, Status, table_line};
use crate::commands::failures::Failures;
use crate::commands::run as running;
use crate::progress::{Progress, job_line, plural};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A sink that reports no table states, such as Kafka's, has published a row after this many further checkpoints.
const CHECKPOINTS_UNTIL_VISIBLE: u64 = 2;

pub(super) enum Start {
    /// The source has sent tables, and a checkpoint has completed since.
    Accepted(Status),
    Failed(String),
    Ended,
}

struct Reading {
    status: Status,
    checkpoints: u64,
    new_failures: Vec<String>,
}

pub(super) struct Watcher<'a> {
    client: &'a Client,
    job: &'a str,
    progress: &'a Progress,
    failures: Failures,
    /// The line that was last shown for each table.
    shown: BTreeSet<String>,
}

impl<'a> Watcher<'a> {
    pub fn new(client: &'a Client, job: &'a str, progress: &'a Progress) -> Self {
        Self { client, job, progress, failures: Failures::default(), shown: BTreeSet::new() }
    }

    /// Updates the progress line. Returns `None` once the job has ended.
    async fn read(&mut self) -> Result<Option<Reading>> {
        let history = self.failures.ask(self.client, self.job).await?;
        let details = self.client.job(self.job).await?;
        if details.state.is_terminal() {
            return running::report(self.client, &details, false).await.map(|()| None);
        }

        let checkpoints = self.client.checkpoints(self.job).await?.counts.completed;
        let status = Status::of(self.client, self.job).await?;
        self.progress.set_step(status.summary().unwrap_or_else(|| job_line(&details)));
        let new_failures =
            history.map(|history| self.failures.new_failures(history, details.state)).unwrap_or_default();
        Ok(Some(Reading { status, checkpoints, new_failures }))
    }

    pub async fn await_start(&mut self) -> Result<Start> {
        let mut checkpoints_at_first_table = None;
        while let Some(Reading { status, checkpoints, mut new_failures }) = self.read().await? {
            if let Some(failure) = new_failures.pop() {
                return Ok(Start::Failed(failure));
            }

            let has_sent_tables = status.gauge("snapshotRows") > Some(0) || status.gauge("tablesToCopy") == Some(0);
            if has_sent_tables && checkpoints > *checkpoints_at_first_table.get_or_insert(checkpoints) {
                return Ok(Start::Accepted(status));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(Start::Ended)
    }

    /// Shows the mirror until its job ends.
    pub async fn follow(&mut self, plan: &MirrorPlan) -> Result<()> {
        let mut checkpoints_at_last_row = None;
        let mut announced = None;
        while let Some(Reading { status, checkpoints, new_failures }) = self.read().await? {
            for failure in new_failures {
                self.progress.warn(&format!("The job failed and is restarting: {failure}"));
            }
            self.show_changed_tables(&status);

            if status.tables_to_copy() != Some(0) {
                checkpoints_at_last_row = None;
                announced = None;
            } else {
                let visible_at = *checkpoints_at_last_row.get_or_insert(checkpoints) + CHECKPOINTS_UNTIL_VISIBLE;
                if checkpoints >= visible_at && announced != Some(status.tables_paused()) {
                    announced = Some(status.tables_paused());
                    self.announce_copied(&status, plan);
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    fn show_changed_tables(&mut self, status: &Status) {
        let lines: BTreeSet<String> = status.tables.iter().map(table_line).collect();
        if lines.is_empty() {
            return;
        }

        for line in lines.difference(&self.shown) {
            self.progress.warn(line);
        }
        if status.tables_in(MirroredState::Paused).any(|table| !self.shown.contains(&table_line(table))) {
            self.progress.warn(RESYNC_ADVICE);
        }
        self.shown = lines;
    }

    fn announce_copied(&self, status: &Status, plan: &MirrorPlan) {
        // A job of release 0.4 reports no tables.
        let reports_commits = plan.has_sink_states() && !status.tables.is_empty();
        match status.tables_paused() {
            0 if plan.delays_commits() && !reports_commits => {
                self.progress.warn("All tables are read, and appear with the next commit. Now streaming changes.");
            }
            0 => self.progress.warn("All tables are copied. Now streaming changes."),
            count => self.progress.warn(&format!(
                "{} not being mirrored; `millrace logs {}` says why. Now streaming the changes of the others.",
                plural(count, "table is", "tables are"),
                self.job
            )),
        }
        if let Some(summary) = status.summary() {
            self.progress.note(&summary);
        }
    }
}
