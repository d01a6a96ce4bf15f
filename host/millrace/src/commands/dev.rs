//! `millrace dev`: runs a project or a source file, and replaces the running code at each save.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use millrace_client::api::{RunRequest, UpgradeRequest, UploadQuery};
use millrace_client::{Client, ClientOptions};

use crate::cli::{Build, Dev};
use crate::commands::own_cluster::OwnCluster;
use crate::commands::uploading::upload;
use crate::commands::{build, upgrade};
use crate::config::parse_definitions;
use crate::paths::absolute_arguments;
use crate::progress::{Progress, println_stdout, span};
use crate::roles::stop_signal;
use crate::text;

/// Interval between checks for changed files.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum number of files in a project. With more, the folder is probably not a single project.
const FILES_MAX: usize = 20_000;

/// A sink shows its rows at checkpoints, so a job has them often unless the user says otherwise.
const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "1 s");

pub(crate) async fn run(options: Dev) -> Result<()> {
    let folder = std::env::current_dir().context("cannot determine the current directory")?;
    let own = match options.jobmanager {
        Some(_) => None,
        None => Some(OwnCluster::start(&options.project, options.parallelism.unwrap_or_default(), &[]).await?),
    };
    let address = options.jobmanager.as_deref().or(own.as_ref().map(|own| own.address.as_str())).unwrap_or_default();
    println_stdout(&format!(
        "The dashboard is at {address}. Save a file to replace the running code; Ctrl-C cancels the job."
    ));
    let mut session = Session {
        client: Client::new(address, &ClientOptions::default())?,
        attached: options.attach.clone(),
        args: absolute_arguments(&options.args, &folder),
        env: options.variables.to_map(),
        parallelism: options.parallelism.map(i64::from),
        configuration: parse_definitions(&options.define)?,
        job: None,
        results_from: 0,
    };
    session.configuration.entry(CHECKPOINTS.0.to_owned()).or_insert_with(|| CHECKPOINTS.1.to_owned());
    // With checkpoints, a job would otherwise restart for ever, and its failure would not be printed.
    session.configuration.entry("restart-strategy.type".to_owned()).or_insert_with(|| "none".to_owned());
    let project = std::path::absolute(&options.project)?;
    // The application's input and output are not part of its source.
    let data: Vec<PathBuf> = session.args.iter().map(PathBuf::from).filter(|path| path.is_absolute()).collect();
    // Catch signals so that destructors run: they stop the cluster and remove its data.
    let mut stop = pin!(stop_signal()?);
    let mut seen = None;
    loop {
        let (bundle, began) = tokio::select! {
            built = session.next_bundle(&project, &data, &mut seen) => built?,
            () = &mut stop => break,
        };
        let mut deploying = pin!(session.deploy(bundle, began));
        tokio::select! {
            () = &mut deploying => continue,
            () = &mut stop => {}
        }
        if own.is_some() {
            return Ok(());
        }
        // The cluster goes on with the request, and only its answer names the job that has to be cancelled.
        eprintln!(
            "Waiting for the new code to start before cancelling its job. Press Ctrl-C again to exit and leave the \
             job running."
        );
        tokio::select! {
            () = deploying => break,
            () = stop_signal()? => anyhow::bail!("the job was not cancelled: see `millrace list`"),
        }
    }
    session.cancel().await
}

fn print_error(error: &anyhow::Error) {
    eprintln!("error: {}", text::lines(&format!("{error:#}")));
}

/// The files of a project with their modification times.
type Sources = BTreeMap<PathBuf, SystemTime>;

fn sources(project: &Path, data: &[PathBuf]) -> Result<Sources> {
    if let Ok(about) = project.metadata()
        && about.is_file()
    {
        return Ok(Sources::from([(project.to_owned(), about.modified()?)]));
    }

    let mut found = BTreeMap::new();
    let mut folders = vec![project.to_owned()];
    while let Some(folder) = folders.pop() {
        // Editors may create and remove files meanwhile.
        let Ok(entries) = std::fs::read_dir(&folder) else { continue };
        for entry in entries.flatten() {
            let path = entry.path();
            let name = entry.file_name().to_string_lossy().into_owned();
            if build::files::belongs_to_tools(&name) || data.contains(&path) {
                continue;
            }
            let Ok(about) = path.metadata() else { continue };
            if about.is_dir() {
                folders.push(path);
            } else {
                found.insert(path, about.modified()?);
            }
        }
        anyhow::ensure!(
            found.len() <= FILES_MAX,
            "{} has more than {FILES_MAX} files to watch: pass the project's own directory",
            project.display()
        );
    }
    Ok(found)
}

struct Session {
    client: Client,
    attached: Vec<PathBuf>,
    args: Vec<String>,
    env: BTreeMap<String, String>,
    parallelism: Option<i64>,
    configuration: BTreeMap<String, String>,
    /// The running job.
    job: Option<String>,
    /// The number of its collected rows that have been printed.
    results_from: u64,
}

impl Session {
    /// Waits until the source changes and builds. Returns the uploaded bundle, and when its build began.
    async fn next_bundle(
        &mut self,
        project: &Path,
        data: &[PathBuf],
        seen: &mut Option<Sources>,
    ) -> Result<(String, Instant)> {
        loop {
            let mut now = sources(project, data)?;
            for path in &self.attached {
                now.extend(sources(path, data)?);
            }

            if seen.as_ref() != Some(&now) {
                *seen = Some(now);
                let began = Instant::now();
                match self.build(project).await {
                    Ok(bundle) => return Ok((bundle, began)),
                    Err(error) => print_error(&error),
                }
            }
            self.print_outcome().await?;
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }

    async fn cancel(&self) -> Result<()> {
        if let Some(job) = &self.job {
            self.client.cancel(job).await?;
        }
        Ok(())
    }

    async fn build(&self, project: &Path) -> Result<String> {
        let bundle = if project.is_dir() {
            let options = Build::of(project.to_owned());
            tokio::task::spawn_blocking(move || build::bundle(&options, None)).await??
        } else {
            project.to_owned()
        };

        let query = UploadQuery { rebind: false, job: self.job.clone() };
        Ok(upload(&self.client, &bundle, &self.attached, &query, &Progress::new(true)).await?.id)
    }

    /// Starts a job, or upgrades the running job.
    async fn deploy(&mut self, bundle: String, began: Instant) {
        let done = match self.job.clone() {
            Some(job) => self.upgrade(job, bundle).await,
            None => self.start(&bundle).await,
        };
        match done {
            Ok(done) => println_stdout(&format!("{done} after {}.", span(began.elapsed().as_millis() as i64))),
            Err(error) => print_error(&error),
        }
    }

    async fn start(&mut self, bundle: &str) -> Result<String> {
        let request = RunRequest {
            program_args_list: Some(self.args.clone()),
            env: self.env.clone(),
            parallelism: self.parallelism,
            flink_configuration: Some(self.configuration.clone()),
            ..RunRequest::default()
        };
        let started = self.client.run(bundle, &request).await?;
        Progress::new(true).warnings(&started.warnings);
        self.job = Some(started.jobid.clone());
        self.results_from = 0;
        Ok(format!("Job {} runs", started.jobid))
    }

    async fn upgrade(&mut self, job: String, bundle: String) -> Result<String> {
        let mut request = UpgradeRequest { jar_id: bundle, may_restart: Some(true), ..UpgradeRequest::default() };
        let mut outcome = upgrade::ask(&self.client, &job, &request).await?;
        // A new step changes the default uids of those after it.
        if let Some(unrestored) = &outcome.unrestored_state {
            eprintln!(
                "warning: {}. This state is dropped: operators need a uid to keep their state.",
                text::lines(unrestored)
            );
            request.allow_non_restored_state = Some(true);
            outcome = upgrade::ask(&self.client, &job, &request).await?;
        }
        upgrade::warn_of_unverified_state(&outcome);
        let successor = outcome.job_id.unwrap_or_else(|| job.clone());
        if successor != job {
            self.results_from = 0;
        }
        self.job = Some(successor.clone());
        if let Some(cause) = outcome.failure_cause {
            anyhow::bail!("job {successor} continues with the old code: {}", cause.stack_trace);
        }
        Ok(format!("Job {successor} runs the new code"))
    }

    /// Prints the rows of `collect` sinks, and how the job has ended, if it has.
    async fn print_outcome(&mut self) -> Result<()> {
        let Some(job) = &self.job else { return Ok(()) };
        let details = self.client.job(job).await?;
        let results = self.client.results(job, self.results_from, 0).await?;
        self.results_from = results.next;
        results.rows.iter().for_each(|row| println_stdout(&text::lines(row)));
        if !details.state.is_terminal() || !results.rows.is_empty() {
            return Ok(());
        }
        println_stdout(&format!("Job {job} is {} after {}.", details.state, span(details.duration)));
        if let Some(failure) = self.client.exceptions(job).await?.exception_history.entries.first() {
            eprintln!("{}", text::lines(&failure.stacktrace));
        }
        self.job = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_source_is_what_people_write() {
        let folder = tempfile::tempdir().unwrap();
        for path in ["src/app.ts", "target/app.js", ".git/index", "counts/part-0", "in.txt"] {
            let path = folder.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        let data = ["counts", "in.txt"].map(|name| folder.path().join(name));
        let found = sources(folder.path(), &data).unwrap();
        assert_eq!(found.into_keys().collect::<Vec<_>>(), [folder.path().join("src/app.ts")]);

        let file = folder.path().join("src/app.ts");
        assert_eq!(sources(&file, &data).unwrap().into_keys().collect::<Vec<_>>(), [file]);
    }
}
