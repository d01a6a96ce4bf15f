//! `millrace application`: a JobManager that runs one application and exits with it, as in Flink's application mode.

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use millrace_jobmanager::{BundleUpload, Dispatcher, Mandate, RunRequest};
use millrace_storage::BundleLimits;
use millrace_types::{JobId, JobStatus, TenantId};

use crate::cli::Application;
use crate::commands::build::local_runtimes;
use crate::programs::job_arguments;
use crate::progress::println_stdout;
use crate::roles::jobmanager::{Core, Plan, Start, announce, bind_rest};
use crate::roles::{block_on, setup, stop_signal};

pub(crate) fn run(options: &Application) -> Result<()> {
    let plan = Plan::new(&options.common)?;
    let folder = std::env::current_dir().context("cannot determine the current directory")?;
    let name = options.name.iter().map(|name| ("pipeline.name".to_owned(), name.clone()));
    let request = RunRequest {
        job: None,
        replaces: None,
        entry: None,
        args: job_arguments(&options.bundle, &options.args, &folder),
        env: options.variables.to_map(),
        deployed_at: None,
        parallelism: options.parallelism,
        options: name.chain(options.state.options(&folder)).collect(),
    };
    let bytes = std::fs::read(&options.bundle).with_context(|| format!("cannot read {}", options.bundle.display()))?;
    let file = options.bundle.file_name().map_or_else(|| "application".into(), |name| name.to_string_lossy());
    let file = file.into_owned();

    // Nobody can install a runtime before the job is submitted. The upload reports an invalid bundle.
    let bytes = Bytes::from(bytes);
    if let Ok((bundle, _)) = BundleUpload::new(&file, bytes.clone()).into_bundle(&BundleLimits::highest()) {
        local_runtimes::prepare_for(&bundle)?;
    }

    block_on(async move {
        let mut stop = Box::pin(stop_signal()?);
        let core = Core::start(
            &plan.configuration,
            &plan.data_dir,
            plan.policy.clone(),
            Start { adopts: true, uses_cached_runtimes: true, driver: plan.driver.clone(), ..Start::default() },
        )
        .await?;
        let control = plan.listen(&core)?;
        let mut rest = setup::rest_options(&plan.configuration)?;
        rest.submissions = false;
        let server = bind_rest(rest, &core.job_manager).await?;
        announce(&server, control);
        let Some(services) = core.leads(&mut stop).await? else {
            core.close();
            bail!("the process was stopped before the job started\nRestart it with the same --data-dir.");
        };
        let submitting = services.dispatcher.clone();
        let submission = async move { submit(&submitting, &file, bytes, request).await };
        let job = services.spawn(submission).await.context("the submission was aborted")??;
        println_stdout(&format!("Job {job} has been submitted."));
        let (ending, ended) = tokio::sync::oneshot::channel();
        let watched = services.dispatcher.clone();
        let watching = tokio::spawn(async move {
            let status = watched.as_tenant(TenantId::default_tenant(), &Mandate::CLUSTER).wait_until_ended(job).await;
            // Tells the server below to shut down.
            let _ = ending.send(());
            status
        });
        let until = async move {
            tokio::select! {
                () = &mut stop => (),
                _ = ended => (),
            }
        };
        core.serve(server, until).await?;
        let status = if watching.is_finished() {
            Some(watching.await.context("the status of the job is unknown")??)
        } else {
            None
        };
        core.close();
        report(&job, status)
    })
}

/// Starts the application, or returns its job if it was started before a restart of this process.
async fn submit(dispatcher: &Dispatcher, name: &str, bytes: Bytes, request: RunRequest) -> Result<JobId> {
    let tenant = dispatcher.as_tenant(TenantId::default_tenant(), &Mandate::CLUSTER);
    if let Some(unfinished) = tenant.jobs().into_iter().find(|job| !job.record.status.is_terminal()) {
        return Ok(unfinished.record.submission.id);
    }

    let (bundle, upload_warnings) = tenant.upload_bundle(BundleUpload::new(name, bytes)).await?;
    let submitted = tenant.run(&bundle, request).await?;
    let job_warnings = tenant.warnings(submitted.job).await?;
    for warning in [upload_warnings, job_warnings, submitted.notes].concat() {
        tracing::warn!(job = %submitted.job, "{warning}");
    }
    Ok(submitted.job)
}

/// Turns the job's final status into the result of the process. Only a finished job is a success.
fn report(job: &JobId, status: Option<JobStatus>) -> Result<()> {
    match status {
        Some(JobStatus::Finished) => {
            println_stdout(&format!("Job {job} finished."));
            Ok(())
        }
        Some(other) => bail!("job {job} is {other}"),
        None => bail!(
            "the process was stopped while job {job} was running\n\
             Restart it with the same --data-dir to resume the job."
        ),
    }
}
