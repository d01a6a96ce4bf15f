//! `millrace failed` and `millrace capture`: the records on which a job's code has failed.

use std::cmp::Reverse;

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::{FailedRecord, FailedRecords};
use serde_json::json;

use crate::cli::{Capture, Failed};
use crate::commands::{client, print_done, print_json, resolve_job};
use crate::progress::{ago, plural, println_stdout};

const SHOWN_BY_DEFAULT: u64 = 20;

const READ_AGAIN: &str = "no checkpoint covers this skip, so a job that continues this one gets the record again";

/// Maximum length of a line, in characters.
const LINE_CHARS_MAX: usize = 500;

pub(crate) async fn list(options: Failed) -> Result<()> {
    let client = client(&options.cluster)?;
    let jobs = jobs_of(&client, &options.job).await?;
    let limit = options.limit.unwrap_or(if options.cluster.json { u64::MAX } else { SHOWN_BY_DEFAULT });

    let mut records = Vec::new();
    let mut total = 0;
    for job in &jobs {
        let of_job = newest_records(&client, job, limit - records.len() as u64).await?;
        records.splice(..0, of_job.records);
        total += of_job.total;
    }

    let job = records.last().map_or(&jobs[0], |record| &record.job).clone();
    if options.cluster.json {
        return print_json(&FailedRecords { records, total });
    }
    records.iter().for_each(show);
    println_stdout(&match total {
        0 => format!("Job {job} has no failed records."),
        _ => format!(
            "Showing {} of {}. Add --json for stack traces. To save a record for a test, run `millrace capture \
             {job:.8} --record ID`.",
            records.len(),
            plural(total, "failed record", "failed records")
        ),
    });
    Ok(())
}

/// Returns the ids of all jobs with a name, the newest first, or else that of the one job that an id's prefix names.
async fn jobs_of(client: &Client, text: &str) -> Result<Vec<String>> {
    let mut named = client.jobs().await?.jobs;
    named.retain(|job| job.name == text);
    if named.is_empty() {
        return Ok(vec![resolve_job(client, text).await?]);
    }

    named.sort_by_key(|job| Reverse(job.start_time));
    Ok(named.into_iter().map(|job| job.jid).collect())
}

async fn newest_records(client: &Client, job: &str, limit: u64) -> Result<FailedRecords> {
    let total = client.failed_records(job, 0, 0).await?.total;
    let mut from = total.saturating_sub(limit);
    let mut records = Vec::new();
    while from < total {
        let page = client.failed_records(job, from, total - from).await?.records;
        from = if page.is_empty() { total } else { from + page.len() as u64 };
        records.extend(page);
    }
    Ok(FailedRecords { records, total })
}

fn show(record: &FailedRecord) {
    let FailedRecord { id, operator, uid, code, error, .. } = record;
    let outcome = if record.skipped { "skipped by" } else { "failed in" };
    println_stdout(&format!("{id}  {}  {outcome} \"{operator}\" (uid {uid})", ago(record.failed_at)));
    let parts = [
        ("error", Some(format!("{code}: {error}"))),
        ("record", Some(record.content.readable())),
        ("key", record.key.clone()),
        ("input", record.input.as_ref().map(|input| input.readable())),
        ("read from", record.origin.clone()),
        ("note", record.read_again.then(|| READ_AGAIN.to_owned())),
    ];
    for (mut label, text) in parts {
        for line in text.iter().flat_map(|text| text.lines()) {
            let cut = if line.chars().nth(LINE_CHARS_MAX).is_some() { "…" } else { "" };
            println_stdout(&format!("  {:<10} {line:.LINE_CHARS_MAX$}{cut}", std::mem::take(&mut label)));
        }
    }
    println_stdout("");
}

pub(crate) async fn capture(options: Capture) -> Result<()> {
    let client = client(&options.cluster)?;
    let job = jobs_of(&client, &options.job).await?.remove(0);
    let file = options.output.unwrap_or_else(|| format!("{job:.8}.capture").into());
    client.download_capture(&job, &options.record.unwrap_or_default(), !options.no_component, &file).await?;
    let file = file.to_string_lossy();
    let sentence = format!(
        "The record and its state were saved as {file}. Replay it with `millrace replay` or the SDK's test \
             harness."
    );
    print_done(&options.cluster, &json!({ "jobid": job, "file": file }), &sentence)
}
