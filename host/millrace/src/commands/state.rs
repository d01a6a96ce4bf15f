//! `millrace state`: the state and the timers of a job or a savepoint.

use std::io::{self, BufWriter, ErrorKind, Stdout, Write};
use std::path::Path;

use anyhow::{Context, Result};
use millrace_client::StateOf;
use millrace_client::api::StateReport;
use millrace_jobmanager::Inspection;
use millrace_storage::{S3Options, StorageAccess};
use millrace_types::format_bytes;
use tokio::task::block_in_place;

use crate::cli::State;
use crate::commands::{client, print_json, resolve_job};
use crate::progress::{ago, plural, println_stdout};
use crate::text;

/// Standard output, until it fails.
struct Lines {
    out: BufWriter<Stdout>,
    written: io::Result<()>,
}

impl Lines {
    fn write(&mut self, line: &str) -> bool {
        self.written = writeln!(self.out, "{}", text::json(line));
        self.written.is_ok()
    }

    fn finish(mut self) -> Result<()> {
        match self.written.and_then(|()| self.out.flush()) {
            // The reader has read enough.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            written => written.context("the export is incomplete"),
        }
    }
}

pub(crate) async fn run(options: State) -> Result<()> {
    let operator = options.operator.as_deref();
    let key = options.key.as_deref();
    let mut lines = Lines { out: BufWriter::new(io::stdout()), written: Ok(()) };
    let folder = Path::new(options.of.trim_start_matches("file:").trim_end_matches("/_metadata"));
    let report = if folder.join("_metadata").is_file() {
        let storage = StorageAccess::new(S3Options::default(), std::env::temp_dir());
        let inspection = Inspection::of_folder(&storage, &folder.canonicalize()?.to_string_lossy(), operator).await?;
        if options.export {
            block_in_place(|| inspection.export(|line| lines.write(&line)))?;
            return lines.finish();
        }
        block_in_place(|| inspection.report(key, options.limit))?
    } else {
        let client = client(&options.cluster)?;
        let of = match options.of.chars().all(|digit| digit.is_ascii_hexdigit()) {
            true => StateOf::Job(resolve_job(&client, &options.of).await?),
            false => StateOf::Savepoint(options.of.clone()),
        };
        if let Some(operator) = operator.filter(|_| options.export) {
            client.export_state(&of, operator, |line| lines.write(line)).await.context("the export is incomplete")?;
            return lines.finish();
        }
        client.state(&of, operator, key, options.limit).await?
    };
    if report.truncated {
        eprintln!("The output is truncated. Use --export to see all entries.");
    }
    if options.cluster.json || key.is_some() {
        return print_json(&report);
    }
    show(&report);
    Ok(())
}

fn show(report: &StateReport) {
    for operator in report.operators.iter().flatten() {
        println_stdout(&format!(
            "{:<40} {:>10}  {}",
            operator.uid,
            format_bytes(operator.bytes),
            operator.states.join(", ")
        ));
    }
    for size in report.keys.iter().flatten() {
        let entries = plural(size.entries, "entry", "entries");
        println_stdout(&format!("{:>10} {entries:>16}  {}", format_bytes(size.bytes), text::json(size.key.0.get())));
    }
    let all = match report.key_count {
        Some(count) => plural(count, "key", "keys"),
        None => plural(report.operators.iter().flatten().count() as u64, "operator", "operators"),
    };
    println_stdout(&format!("{all} with state at checkpoint {}, {}.", report.checkpoint, ago(report.taken_at)));
}
