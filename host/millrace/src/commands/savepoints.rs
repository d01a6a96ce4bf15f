//! `millrace savepoints`: the stored savepoints of a tenant, and their archives.

use std::path::PathBuf;

use anyhow::Result;
use millrace_types::{Timestamp, format_bytes};
use serde_json::json;

use crate::cli::{Savepoints, SavepointsAction};
use crate::commands::{client, print_done, print_json};
use crate::progress::{Progress, ago, println_stdout};

pub(crate) async fn run(options: Savepoints) -> Result<()> {
    match options.action {
        SavepointsAction::List { cluster } => {
            let found = client(&cluster)?.savepoints().await?;
            if cluster.json {
                return print_json(&found);
            }
            for entry in &found.savepoints {
                let kind = if entry.is_checkpoint { "checkpoint" } else { "savepoint" };
                let (size, age) = (format_bytes(entry.bytes), ago(entry.created_at));
                let job = entry.job_name.as_deref().or(entry.job.as_deref()).unwrap_or("unreadable");
                let expiry =
                    entry.expires_at.map(|at| format!("  kept until {}", Timestamp(at).rfc3339())).unwrap_or_default();
                println_stdout(&format!(
                    "{:<30} {kind:<10} {size:>10} {age:>12}  {}  {job:?}{expiry}",
                    entry.id, entry.location
                ));
            }
            if found.savepoints.is_empty() {
                println_stdout("No savepoints. Take one with `millrace savepoint JOB`.");
            }
            Ok(())
        }
        SavepointsAction::Download { id, file, cluster } => {
            let name = format!("{}.zip", id.replace('/', "-"));
            let file = match file {
                Some(folder) if folder.is_dir() => folder.join(name),
                Some(file) => file,
                None => PathBuf::from(name),
            };
            let progress = Progress::new(cluster.json);
            let shown = progress.transfer(&format!("downloading {id}"), 0, None);
            client(&cluster)?.download_savepoint(&id, &file, shown).await?;
            progress.done();
            let file = file.to_string_lossy();
            print_done(&cluster, &json!({ "id": id, "file": file }), &format!("{id} was saved as {file}."))
        }
        SavepointsAction::Upload { file, cluster } => {
            let progress = Progress::new(cluster.json);
            let bytes = file.metadata().ok().map(|found| found.len());
            let shown = progress.transfer(&format!("uploading {}", file.display()), 0, bytes);
            let stored = client(&cluster)?.upload_savepoint(&file, shown).await?;
            progress.done();
            print_done(&cluster, &stored, &stored.location)
        }
        SavepointsAction::Remove { id, cluster } => {
            client(&cluster)?.remove_savepoint(&id).await?;
            print_done(&cluster, &json!({ "removed": id }), &format!("{id} was deleted."))
        }
    }
}
