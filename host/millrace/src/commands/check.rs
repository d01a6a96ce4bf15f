//! `millrace check`: finds out whether a WASI program's output depends on how its input is divided into batches.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};

use anyhow::{Context, Result, bail, ensure};
use millrace_client::api::{RunRequest, UploadQuery};
use millrace_client::{Client, ClientOptions};
use millrace_connector_api::PLACEHOLDER;
use millrace_jobmanager::batch_dependence;
use millrace_types::BATCH_BYTES;
use tempfile::NamedTempFile;

use crate::cli::{Check, ProgramArgs};
use crate::commands::own_cluster::OwnCluster;
use crate::commands::run::{follow, report};
use crate::commands::uploading::{pack, upload};
use crate::programs::{runs_program, with_own_arguments};
use crate::progress::{Progress, plural, println_stdout};
use crate::roles::stop_signal;

const CLUSTER_OPTIONS: [&str; 3] = [
    // One call of the host starts the program once for each record of the sample, which takes an interpreter long.
    "taskmanager.sandbox.call-deadline=5 min",
    "restart-strategy.type=none",
    // A fast machine would read a small sample before it forwards the first watermark, and find no late record.
    "execution.buffer-timeout.interval=0 ms",
];

/// More than the file source reads at once. A blank line of this length ends the source's batch, and calls ignore it.
const BATCH_BREAK_BYTES: usize = 2 * BATCH_BYTES as usize;

pub(crate) async fn run(options: Check) -> Result<()> {
    // Returning, unlike being killed, deletes the temporary cluster's data.
    tokio::select! {
        outcome = check(&options) => outcome,
        () = stop_signal()? => bail!("the check was interrupted"),
    }
}

async fn check(options: &Check) -> Result<()> {
    let capabilities = pack(&options.bundle, &[])?.0.manifest.capabilities;
    ensure!(runs_program(&options.bundle), "{} is not a WASI program", options.bundle.display());
    ensure!(!options.program.processing_time, "results with --processing-time cannot be repeated: check with --time");
    ensure!(
        !options.variables.to_map().values().chain(&options.args).any(|text| text.contains(PLACEHOLDER)),
        "the check runs on a temporary cluster, which has no secrets: pass a test value instead"
    );
    let (sample, lines) = read_sample(options, "")?;

    let cluster = OwnCluster::start_for_command(1, capabilities, &[], &CLUSTER_OPTIONS).await?;
    let client = Client::new(&cluster.address, &ClientOptions::default())?;
    let progress = Progress::new(false);
    let bundle =
        upload(&client, &options.bundle, &options.program.attach, &UploadQuery::default(), &progress).await?.id;

    let mut program = options.program.clone();
    program.from = Some(sample.path().display().to_string());
    program.to = None;
    program.to_option.clear();
    program.batch_size = None;
    let together = output_of(&client, &bundle, &program, options, &progress).await?;

    // The watermark advances only between the source's batches, and decides when timers fire and windows close.
    let is_binary = program.options().iter().any(|option| option == "--binary" || option == "--binary-in");
    let is_json_lines = !program.text && !is_binary && program.from_option.is_empty();
    let has_event_time = program.time.is_some() && is_json_lines;
    let separator = if has_event_time { " ".repeat(BATCH_BREAK_BYTES) + "\n" } else { String::new() };
    let (separated, _) = read_sample(options, &separator)?;
    program.from = Some(separated.path().display().to_string());
    program.batch_size = Some("1".to_owned());
    program.resident = false;
    let singly = output_of(&client, &bundle, &program, options, &progress).await?;
    progress.done();

    if let Some(difference) = batch_dependence(&together, &singly) {
        bail!(difference);
    }
    ensure!(
        !together.is_empty(),
        "the program wrote nothing, so nothing was checked: use another sample, or more --lines"
    );
    let records = plural(together.len() as u64, "record", "records");
    println_stdout(&format!(
        "The output does not depend on batches: {lines} lines gave the same {records} both times."
    ));
    Ok(())
}

/// Copies the first lines of the input to a file, with a separator after each. Also returns their number.
fn read_sample(options: &Check, separator: &str) -> Result<(NamedTempFile, usize)> {
    let path = options.program.from.as_ref().context("name a local text file of sample records with --from")?;
    let unreadable = || format!("cannot read {path}: the sample must be a local text file");
    let input = BufReader::new(File::open(path).with_context(unreadable)?);

    let mut sample = NamedTempFile::with_prefix("sample-")?;
    let mut lines = 0;
    for line in input.lines().take(options.lines.get()) {
        write!(sample, "{}\n{separator}", line.with_context(unreadable)?)?;
        lines += 1;
    }

    ensure!(lines > 1, "the sample needs at least two lines");
    Ok((sample, lines))
}

async fn output_of(
    client: &Client,
    bundle: &str,
    program: &ProgramArgs,
    options: &Check,
    progress: &Progress,
) -> Result<Vec<String>> {
    let args = with_own_arguments(program.options(), &options.args);
    let request = RunRequest {
        program_args_list: Some(args),
        env: options.variables.to_map(),
        parallelism: Some(1),
        ..RunRequest::default()
    };
    let job = client.run(bundle, &request).await?.jobid;

    let mut records = Vec::new();
    let details = follow(client, &job, progress, &mut |record| records.push(record)).await?;
    report(client, &details, true).await?;

    // Different keys have no order among each other.
    if program.key.is_some() {
        records.sort();
    }
    Ok(records)
}
