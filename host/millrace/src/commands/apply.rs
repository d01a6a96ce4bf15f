//! `millrace apply`: makes the cluster run the jobs that a file declares.
//!
//! The cluster compares and changes each job, and completes a change even if this command is killed. This command
//! checks all jobs before it changes one, and stops at the first change that fails.

mod file;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use millrace_client::Client;
use millrace_client::api::{DeclarationPlan, DeclarationRequest, DeclaredJob, UploadQuery};
use millrace_types::JobStatus;
use serde_json::{Value, json};

use crate::cli::Apply;
use crate::commands::uploading::{pack, send};
use crate::commands::{client, print_json};
use crate::progress::{Progress, println_stdout};
use file::{Declared, Wanted};

/// The exit status of `--check` if the cluster differs from the file.
const DIFFERS: i32 = 3;

const POLL: Duration = Duration::from_millis(100);

/// How long a change may take beyond the job's timeout: for a savepoint, and for going back.
const CHANGE_WITHIN: Duration = Duration::from_secs(3_600);

/// What is to be done for a job, and what has been.
struct Step {
    name: String,
    wanted: Option<Wanted>,
    plan: DeclarationPlan,
    /// The job as the cluster has last shown it.
    job: Option<DeclaredJob>,
    /// `unchanged`, `planned`, `done`, `failed` or `unknown`.
    result: &'static str,
}

pub(crate) async fn run(options: Apply) -> Result<()> {
    let (is_json, is_dry) = (options.cluster.json, options.dry_run || options.check);
    let mut steps = Vec::new();
    let outcome = Box::pin(apply(&options, is_dry, &mut steps)).await;
    let differs = steps.iter().any(Step::changes);
    if is_json {
        let error = outcome.as_ref().err().map(|error| format!("{error:#}"));
        let jobs: Vec<_> = steps.iter().map(Step::json).collect();
        print_json(&json!({ "dryRun": is_dry, "differs": differs, "jobs": jobs, "error": error }))?;
    } else if outcome.is_ok() {
        println_stdout(match (differs, is_dry) {
            (false, _) => "Nothing to change.",
            (true, true) => "Dry run: no changes were applied.",
            (true, false) => "The cluster now matches the file.",
        });
    }
    if outcome.is_ok() && options.check && differs {
        #[expect(clippy::disallowed_methods, reason = "all output is written, and a dry run holds nothing to release")]
        std::process::exit(DIFFERS);
    }
    outcome
}

async fn apply(options: &Apply, is_dry: bool, steps: &mut Vec<Step>) -> Result<()> {
    let Declared { owner, mut jobs } = file::read(&options.file)?;
    let client = client(&options.cluster)?;
    let progress = Progress::new(options.cluster.json);
    let say = |line: &str| {
        if !options.cluster.json {
            progress.output(line);
        }
    };
    let mut known = client.declared_jobs(&owner).await?.jobs;
    for job in &mut known {
        if let Some(change) = job.change.clone() {
            ensure!(
                !is_dry,
                "cannot plan changes while another change to job {} is in progress\n\
                 Retry when that change has finished.",
                job.name
            );
            say(&format!("Waiting for an earlier change to job {} to finish.", job.name));
            *job = wait(&client, &owner, &job.name, &change, CHANGE_WITHIN).await?;
        }
    }
    let is_left = |job: &&DeclaredJob| jobs.get(&job.name).is_none_or(Option::is_none);
    let left: Vec<_> = known.iter().filter(is_left).filter(|job| runs(job) || job.state.is_some()).collect();
    jobs.extend(left.iter().filter(|job| runs(job)).map(|job| (job.name.clone(), None)));
    for (name, mut wanted) in jobs {
        let refused = || format!("nothing was changed: job {name}");

        // The plan depends on the runtime that the upload binds.
        if let Some(wanted) = &mut wanted
            && wanted.is_thin
            && options.rebind
        {
            wanted.version.rebind = true;
            upload(&client, wanted, None, &progress).await.with_context(refused)?;
        }

        let plan = client.preview_declaration(&owner, &name, &request(wanted.as_ref())).await;
        let plan = plan.with_context(refused)?;
        let job = known.iter().find(|job| job.name == name).cloned();
        let result = if plan.action == "keep" { "unchanged" } else { "planned" };
        steps.push(Step { name, wanted, plan, job, result });
    }
    // Jobs that stop free their slots first.
    steps.sort_by_key(|step| step.wanted.is_some());
    steps.iter().flat_map(Step::lines).for_each(|line| say(&line));
    steps.iter().try_for_each(|step| step.check_not_renamed(&left))?;
    if is_dry {
        return Ok(());
    }
    for step in steps.iter_mut().filter(|step| step.changes()) {
        let Some(wanted) = &mut step.wanted else { continue };
        let refused = || format!("nothing was changed: job {}", step.name);
        if !wanted.version.rebind {
            upload(&client, wanted, step.job.as_ref(), &progress).await.with_context(refused)?;
        }
        // Now that the cluster has the bundle, this also builds the job's graph.
        client.preview_declaration(&owner, &step.name, &request(Some(wanted))).await.with_context(refused)?;
    }
    for step in steps.iter_mut().filter(|step| step.changes()) {
        progress.set_step(format!("{}: {}", step.name, step.plan.action));
        step.carry_out(&client, &owner).await.with_context(|| format!("job {}", step.name))?;
        say(&step.outcome());
    }
    progress.done();
    Ok(())
}

/// Uploads a job's bundle, and replaces the expected id with the one that the cluster has assigned.
async fn upload(client: &Client, wanted: &mut Wanted, job: Option<&DeclaredJob>, progress: &Progress) -> Result<()> {
    let (bundle, warnings) = pack(&wanted.bundle, &wanted.attach)?;
    ensure!(
        bundle.digest == wanted.version.jar_id.digest(),
        "{} has just changed on disk, so the plan is out of date\nRerun `millrace apply`.",
        wanted.bundle.display()
    );

    let query = UploadQuery { rebind: wanted.version.rebind, job: job.and_then(|job| job.job_id.clone()) };
    let uploaded = send(client, &wanted.bundle, bundle.bytes, warnings, &query, progress).await?;
    wanted.version.jar_id = uploaded.id.parse()?;
    Ok(())
}

fn runs(job: &DeclaredJob) -> bool {
    job.status.is_some_and(|status| !status.is_terminal())
}

fn request(wanted: Option<&Wanted>) -> DeclarationRequest {
    DeclarationRequest { version: wanted.map(|wanted| wanted.version.clone()) }
}

/// Waits until a change has ended.
async fn wait(client: &Client, owner: &str, name: &str, change: &str, limit: Duration) -> Result<DeclaredJob> {
    const UNKNOWN: &str = "the result of the change is unknown, but the cluster continues to apply it: rerun \
                           `millrace apply` to see the result";
    let began = Instant::now();
    loop {
        let job = client.declared_job(owner, name).await.context(UNKNOWN)?;
        if job.change.as_deref() != Some(change) {
            return Ok(job);
        }
        ensure!(began.elapsed() < limit, UNKNOWN);
        tokio::time::sleep(POLL).await;
    }
}

impl Step {
    fn changes(&self) -> bool {
        self.result != "unchanged"
    }

    /// Returns the plan in words.
    fn lines(&self) -> Vec<String> {
        let from = self.plan.from.as_ref().map_or_else(|| "WITHOUT STATE".to_owned(), |from| format!("from {from}"));
        let status = self.job.as_ref().and_then(|job| job.status);
        let last = match status {
            Some(JobStatus::Finished) if self.wanted.is_some() && !self.changes() => {
                "has read all its input".to_owned()
            }
            Some(JobStatus::Finished) | None => "is stopped".to_owned(),
            Some(status) => format!("is {status}"),
        };
        let may_drop = self.wanted.as_ref().is_some_and(|wanted| wanted.version.allow_non_restored_state);
        let dropped = if may_drop { "; the state of removed operators is DROPPED" } else { "" };
        let (sign, what) = match self.plan.action.as_str() {
            "keep" => ('=', format!("no change; it {last}")),
            "start" => ('+', format!("start {from}")),
            "resume" => ('+', format!("it {last}; resume {from}{dropped}")),
            "reset" => ('!', format!("abandon its current state and restart {from}")),
            "stop" => ('-', "stop with a savepoint".to_owned()),
            action => ('~', format!("{action} with its state{dropped}")),
        };
        let differences = self.plan.differences.iter().map(|difference| format!("    {difference}"));
        std::iter::once(format!("{sign} {}: {what}", self.name)).chain(differences).collect()
    }

    /// Refuses to start a job without state while the file leaves the state of another job of its bundle unused.
    fn check_not_renamed(&self, left: &[&DeclaredJob]) -> Result<()> {
        let Some(wanted) = self.wanted.as_ref().filter(|wanted| self.plan.action == "start" && !wanted.states_start)
        else {
            return Ok(());
        };
        let file_name = wanted.version.jar_id.file_name();
        let is_alike = |job: &&&DeclaredJob| job.jar_id.as_ref().is_some_and(|id| id.file_name() == file_name);
        let Some(old) = left.iter().find(is_alike) else { return Ok(()) };
        let remedy = match &old.state {
            Some(state) => format!("Set start-from to {state}"),
            None => format!("Stop {} first and set start-from to its savepoint", old.name),
        };
        bail!(
            "nothing was changed: job {} looks like job {} under a new name, and would lose its state\n\
             {remedy}, or set start-from = \"nothing\" to start without state.",
            self.name,
            old.name
        )
    }

    async fn carry_out(&mut self, client: &Client, owner: &str) -> Result<()> {
        let accepted = client.declare(owner, &self.name, &request(self.wanted.as_ref())).await;
        let is_refused = matches!(&accepted, Err(millrace_client::ClientError::Refused { status: ..500, .. }));
        self.result = if is_refused { "failed" } else { "unknown" };
        let mut job = accepted?;
        let mut error = None;
        if let Some(change) = job.change.clone() {
            let early_warnings = std::mem::take(&mut job.warnings);
            let early_codes = std::mem::take(&mut job.warning_codes);
            let timeout = Duration::from_millis(self.wanted.as_ref().map_or(0, |wanted| wanted.version.timeout_ms));
            job = wait(client, owner, &self.name, &change, timeout + CHANGE_WITHIN).await?;
            ensure!(
                job.last_change == Some(change),
                "another client changed the job at the same time\nRerun `millrace apply`."
            );
            job.warnings.splice(..0, early_warnings);
            job.warning_codes.splice(..0, early_codes);
            error.clone_from(&job.error);
            for why in &job.unverified {
                eprintln!("warning: unverified state in job {}: {why}", self.name);
            }
            for warning in &job.warnings {
                eprintln!("warning: job {}: {warning}", self.name);
            }
        }
        self.job = Some(job);
        self.result = if error.is_some() { "failed" } else { "done" };
        error.map_or(Ok(()), |error| bail!(error))
    }

    fn outcome(&self) -> String {
        let (name, job) = (&self.name, self.job.as_ref());
        let id = job.and_then(|job| job.job_id.as_deref()).unwrap_or_default();
        match job.and_then(|job| job.state.as_ref()) {
            Some(state) => format!("Job {name} has stopped. Its state is saved at {state}"),
            None if job.is_some_and(runs) => format!("Job {name} is running with id {id}."),
            None => format!("Job {name} has ended. Its id was {id}."),
        }
    }

    fn json(&self) -> Value {
        let job = self.job.as_ref();
        json!({
            "name": self.name,
            "action": self.plan.action,
            "differences": self.plan.differences,
            "from": self.plan.from,
            "result": self.result,
            "jobid": job.map(|job| &job.job_id),
            "status": job.map(|job| job.status),
            "state": job.map(|job| &job.state),
        })
    }
}
