//! Tests and previews of a version. Both commands fail if the code does, so that a pipeline stops before it deploys.

use std::path::Path;

use anyhow::{Result, ensure};
use millrace_client::api::{PreviewVerdict, TestResult, VersionPreview};

use super::form;
use super::showing::print_field;
use crate::cli::VersionArgs;
use crate::commands::uploading::read;
use crate::commands::{client, print_json};
use crate::progress::{plural, println_stdout};

pub(super) async fn test(version: &VersionArgs, inputs: &[String], answers: &[String]) -> Result<()> {
    let mut form = form::of_version(version)?;
    for (field, files) in [("input", inputs), ("answers", answers)] {
        for file in files {
            let (field, path) = match file.split_once('=') {
                Some((connector, path)) if !Path::new(file).exists() => (format!("{field}.{connector}"), path),
                _ => (field.to_owned(), file.as_str()),
            };
            form.inputs.push((field, read(Path::new(path))?));
        }
    }

    let job = &version.job;
    let result = client(&job.cluster)?.test_version(&job.name(), &form).await?;
    if job.cluster.json {
        print_json(&result)?;
    } else {
        print_test(&result);
    }

    ensure!(result.passed, "the test failed: {}", result.errors.join("\n"));
    Ok(())
}

fn print_test(result: &TestResult) {
    for output in &result.output {
        println_stdout(&format!("{}: {}", output.sink, plural(output.count, "record", "records")));
        print_records(' ', &output.records);
    }

    println_stdout(&format!("The code used {} ms of CPU time.", result.cpu_ms));
    print_field("log", &result.log);
    print_field("note", &result.notes);
}

pub(super) async fn preview(version: &VersionArgs) -> Result<()> {
    let job = &version.job;
    let preview = client(&job.cluster)?.preview_version(&job.name(), &form::of_version(version)?).await?;
    if job.cluster.json {
        print_json(&preview)?;
    } else {
        print_preview(&preview);
    }

    ensure!(preview.verdict != PreviewVerdict::Fails, "{}", preview.new.errors.join("\n"));
    Ok(())
}

fn print_preview(preview: &VersionPreview) {
    for difference in &preview.differences {
        println_stdout(&format!(
            "{}: {} unchanged",
            difference.sink,
            plural(difference.unchanged, "record", "records")
        ));
        print_records('-', &difference.removed);
        print_records('+', &difference.added);
    }

    println_stdout(match preview.verdict {
        PreviewVerdict::Same => "Both versions have the same output on the sample.",
        PreviewVerdict::Different => "The output differs on the sample.",
        PreviewVerdict::Fails => "The new version fails on the sample.",
        PreviewVerdict::Unchecked => "The versions could not be compared.",
    });
    // The errors of a version that fails become the command's own error.
    if preview.verdict != PreviewVerdict::Fails {
        print_field("error", &preview.new.errors);
    }
    print_field("note", [preview.new.notes.as_slice(), &preview.notes].concat());
}

fn print_records(mark: char, records: &[String]) {
    for record in records {
        println_stdout(&format!("{mark} {record}"));
    }
}
