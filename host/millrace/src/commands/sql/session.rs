//! Sends statements to the cluster, each with the declarations before it.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::api::{DataWarning, SqlDescription, SqlOutcome, SqlRequest, SqlStarted};
use millrace_client::{Client, ClientError, fresh_id};
use serde_json::json;
use tokio::signal::ctrl_c;

use super::{query, view};
use crate::commands::run::{follow, report};
use crate::commands::{data_warnings, print_json};
use crate::progress::{Progress, explain_if_slow, println_stdout};
use crate::text;

/// How often an interrupted query is run again.
const RERUNS_MAX: u32 = 5;

/// How long to wait for a job to end after its last row or its cancellation. Only then are its counters final.
const END_WAIT_MAX: Duration = Duration::from_secs(2);
const END_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The user has pressed Ctrl-C.
#[derive(Debug)]
pub(super) struct Cancelled;

impl std::fmt::Display for Cancelled {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the statement was cancelled")
    }
}

/// Whether the client waits for the end of an `INSERT`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Waits {
    Always,
    IfBounded,
    Never,
}

pub(super) struct Session {
    pub(super) client: Client,
    /// What all requests have in common.
    pub(super) request: SqlRequest,
    pub(super) json: bool,
    pub(super) waits: Waits,
}

fn print_warnings(warnings: &[String]) {
    for warning in warnings {
        eprintln!("Warning: {}.", text::one_line(warning));
    }
}

impl Session {
    /// Adds a file that may only have declarations.
    pub(super) async fn declare(&mut self, name: String, statement: String) -> Result<()> {
        let request = SqlRequest { name: Some(name.clone()), statement, ..self.request.clone() };
        let description = self.check(&request).await?;
        ensure!(
            matches!(description.outcome, SqlOutcome::Declared | SqlOutcome::Catalog),
            "the init file {name} may contain only CREATE, ALTER, DROP, USE and SET: run other statements with -f"
        );
        if description.outcome == SqlOutcome::Catalog {
            self.attempt(&request).await?;
        } else {
            print_warnings(&description.warnings);
        }
        self.request.declarations = description.declarations;
        Ok(())
    }

    /// Runs a script and shows its result. Ctrl-C cancels its job.
    pub(super) async fn execute(&mut self, name: Option<String>, statement: String) -> Result<SqlOutcome> {
        let mut request = SqlRequest { name, statement, ..self.request.clone() };
        let description = self.check(&request).await?;
        // As in Flink, a table of `CREATE TABLE … AS` stays declared if its job fails.
        self.request.declarations = description.declarations;
        if description.outcome == SqlOutcome::Declared {
            print_warnings(&description.warnings);
            return Ok(SqlOutcome::Declared);
        }
        let mut reruns = 0;
        loop {
            request.jobid = Some(fresh_id());
            match self.attempt(&request).await {
                Err(error) if error.is::<query::Interrupted>() && reruns < RERUNS_MAX => {
                    eprintln!("Restarting the query because {}.", text::one_line(&error.to_string()));
                    reruns += 1;
                }
                outcome => return outcome,
            }
        }
    }

    /// Returns the statements of a text.
    pub(super) async fn split(&self, text: &str) -> Result<Vec<String>> {
        let description = self.describe(&SqlRequest { statement: text.to_owned(), ..SqlRequest::default() }).await?;
        Ok(description.statements)
    }

    async fn check(&self, request: &SqlRequest) -> Result<SqlDescription> {
        match self.describe(request).await? {
            SqlDescription { error: Some(error), .. } => bail!("{error}"),
            description => Ok(description),
        }
    }

    /// Plans a script. This is what may take long, and it can be given up without leaving a job behind.
    async fn describe(&self, request: &SqlRequest) -> Result<SqlDescription> {
        let explain = || {
            if !self.json {
                eprintln!(
                    "Waiting for the query plan. A new cluster first compiles the SQL runtime, and then caches it."
                );
            }
        };
        let description = tokio::select! {
            description = explain_if_slow(self.client.check_sql(request), explain) => description,
            _ = ctrl_c() => bail!(Cancelled),
        };
        Ok(description?)
    }

    async fn attempt(&self, request: &SqlRequest) -> Result<SqlOutcome> {
        // A signal during the submission is kept until there is a job to cancel.
        let mut interrupt = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt())?;
        let started = self.client.run_sql(request).await?;
        let description = &started.description;
        print_warnings(&started.warnings);
        let Some(job) = &started.jobid else {
            match &started.rows {
                Some(rows) => view::print_rows(description, rows, self.json)?,
                None if description.outcome == SqlOutcome::Answer => view::print_answer(description, self.json)?,
                None => {}
            }
            return Ok(description.outcome);
        };
        let is_query = description.outcome == SqlOutcome::Query;
        let outcome = tokio::select! {
            biased;
            _ = interrupt.recv() => {
                self.cancel(job).await.with_context(|| format!("job {job} could not be cancelled"))?;
                data_warnings::print_new(&self.final_warnings(job).await, &description.warnings);
                bail!(Cancelled)
            }
            outcome = self.query(job, description), if is_query => outcome,
            outcome = self.insert(job, &started), if !is_query => outcome,
        };
        outcome.map(|()| description.outcome)
    }

    async fn query(&self, job: &str, description: &SqlDescription) -> Result<()> {
        let outcome = query::read(&self.client, job, description, self.json).await;
        // It may still run, after a LIMIT or an error. Should this fail, the cluster cancels it later.
        let _ = self.cancel(job).await;
        let table = outcome?;

        let warnings = self.final_warnings(job).await;
        if let Some(table) = table {
            view::print_table(description, &table, &warnings, self.json)?;
        }
        data_warnings::print_new(&warnings, &description.warnings);
        Ok(())
    }

    /// Returns the warnings of a job that is about to end.
    async fn final_warnings(&self, job: &str) -> Vec<DataWarning> {
        let ended = async {
            while self.client.status(job).await.is_ok_and(|answer| !answer.status.is_terminal()) {
                tokio::time::sleep(END_POLL_INTERVAL).await;
            }
        };
        // Tasks that take longer report their current counts instead.
        let _ = tokio::time::timeout(END_WAIT_MAX, ended).await;
        data_warnings::fetch(&self.client, job).await
    }

    async fn cancel(&self, job: &str) -> Result<(), ClientError> {
        if self.client.status(job).await?.status.is_terminal() {
            return Ok(());
        }
        self.client.cancel(job).await.map(drop)
    }

    async fn insert(&self, job: &str, started: &SqlStarted) -> Result<()> {
        if !self.json {
            println_stdout(&format!("Job {job} has been submitted."));
        }
        let mut summary = json!({ "jobid": job, "warnings": started.warnings });
        if self.waits == Waits::Always || (self.waits == Waits::IfBounded && started.description.bounded) {
            let progress = Progress::new(self.json);
            let details = follow(&self.client, job, &progress, &mut |row| progress.record(&row)).await?;
            progress.done();
            let warnings = data_warnings::fetch(&self.client, job).await;
            data_warnings::print_new(&warnings, &started.warnings);
            summary["data-warnings"] = json!(warnings);
            report(&self.client, &details, self.json).await?;
            summary["status"] = json!(details.state);
            summary["duration"] = json!(details.duration);
        }
        if self.json { print_json(&summary) } else { Ok(()) }
    }
}
