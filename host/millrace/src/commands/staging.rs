//! `--upload` and `--download` of `millrace run`: local paths that stand for paths in a folder of this run.
//!
//! Invariant: nothing on the cluster is deleted unless the job has finished and all its output is on the local disk.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_client::{Client, fresh_id};

use crate::commands::copying::{self, SCHEME};
use crate::progress::Progress;

/// The most characters of a local name that its copy keeps.
const NAME_CHARS_MAX: usize = 100;

pub(super) struct Staging {
    /// The folder of this run.
    folder: String,
    /// The path on the cluster for each local one.
    uploads: BTreeMap<String, String>,
    downloads: BTreeMap<String, String>,
    /// Whether the folder may exist.
    is_used: bool,
}

impl Staging {
    /// Checks the paths against the application's arguments.
    pub(super) fn new(uploads: &[String], downloads: &[String], args: &[String]) -> Result<Self> {
        for (flag, paths) in [("--upload", uploads), ("--download", downloads)] {
            for path in paths {
                ensure!(
                    args.iter().any(|argument| before_value(argument, path).is_some()),
                    "{flag} {path} matches none of the application's arguments\n\
                     Pass the same path to the application after `--`."
                );
            }
        }
        for path in uploads {
            Path::new(path).metadata().with_context(|| format!("cannot read {path}"))?;
        }
        for path in downloads {
            let is_used = Path::new(path).read_dir().is_ok_and(|mut entries| entries.next().is_some());
            ensure!(
                !is_used,
                "--download {path}: the directory is not empty\n\
                 Choose an empty or new directory for the job's output."
            );
        }
        let folder = format!("runs/{}", fresh_id());
        let all: BTreeSet<&String> = uploads.iter().chain(downloads).collect();
        let placed = |paths: &[String]| {
            let numbered = all.iter().enumerate().filter(|(_, path)| paths.contains(path));
            numbered.map(|(at, &path)| (path.clone(), format!("{folder}/{at}-{}", plain_name(path)))).collect()
        };
        let (uploads, downloads) = (placed(uploads), placed(downloads));
        Ok(Self { folder, uploads, downloads, is_used: false })
    }

    /// Returns the arguments with the paths on the cluster.
    pub(super) fn arguments(&self, args: &[String]) -> Vec<String> {
        let replaced = |argument: &String| {
            let mut paths = self.uploads.iter().chain(&self.downloads);
            let found = paths.find_map(|(local, remote)| Some((before_value(argument, local)?, remote)));
            found.map_or_else(|| argument.clone(), |(before, remote)| format!("{before}{SCHEME}{remote}"))
        };
        args.iter().map(replaced).collect()
    }

    /// Returns the folder of this run, if it may have files.
    pub(super) fn left(&self) -> Option<String> {
        self.is_used.then(|| format!("{SCHEME}{}", self.folder))
    }

    pub(super) async fn upload(&mut self, client: &Client, progress: &Progress) -> Result<()> {
        let mut files = Vec::new();
        for (local, remote) in &self.uploads {
            let found = copying::plan_upload(Path::new(local), remote, progress)?;
            ensure!(!found.is_empty(), "--upload {local}: the directory has no files");
            files.extend(found);
        }
        self.is_used = !(self.uploads.is_empty() && self.downloads.is_empty());
        copying::upload(client, &files, progress).await
    }

    /// Fetches the output of a job that has finished, and then deletes the folder of the run.
    pub(super) async fn conclude(&mut self, client: &Client, job: &str, progress: &Progress) -> Result<()> {
        if !self.is_used {
            return Ok(());
        }
        let mut is_complete = true;
        for (local, remote) in &self.downloads {
            if client.is_folder(remote).await?.is_none() {
                progress.warn(&format!("The job wrote nothing to {SCHEME}{remote}, so {local} was not created."));
                is_complete = false;
                continue;
            }
            let local = Path::new(local);
            local.parent().map_or(Ok(()), copying::make_folder)?;
            let files = copying::plan_download(client, remote, local).await?;
            copying::download(client, &files, progress).await?;
        }
        // A job that was stopped has finished, too. A job that starts from its savepoint needs the same files.
        let has_savepoint = client.checkpoints(job).await.map_or(true, |found| found.latest.savepoint.is_some());
        if is_complete && !has_savepoint {
            match client.remove_file(&self.folder, true).await {
                Ok(_) => self.is_used = false,
                Err(error) => {
                    progress.warn(&format!("Could not delete the job's temporary files from the cluster: {error}"))
                }
            }
        }
        Ok(())
    }
}

/// Returns what precedes a value in an argument that is `VALUE` or `--name=VALUE`.
fn before_value<'a>(argument: &'a str, value: &str) -> Option<&'a str> {
    let before = argument.strip_suffix(value)?;
    let is_option = before.starts_with("--") && before.find('=') == Some(before.len() - 1);
    (before.is_empty() || is_option).then_some(before)
}

/// Returns the end of a path's last name, since an extension selects the compression. Characters that a connector or an
/// application could take for a pattern or a list are replaced.
fn plain_name(path: &str) -> String {
    let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
    let kept = name.chars().skip(name.chars().count().saturating_sub(NAME_CHARS_MAX));
    kept.map(|c| if c.is_ascii_alphanumeric() || matches!(c, '.' | '-') { c } else { '_' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_arguments_and_values_are_replaced() -> Result<()> {
        let args = ["x/a*.gz", "--to=x/a*.gz", "y/x/a*.gz", "--to=b=x/a*.gz", "k=x/a*.gz", "a*.gz"].map(str::to_owned);
        let staging = Staging::new(&[], &["x/a*.gz".to_owned(), "a*.gz".to_owned()], &args)?;
        let replaced = staging.arguments(&args).join(" ").replace(&staging.folder, "RUN");
        let expected =
            "files://RUN/1-a_.gz --to=files://RUN/1-a_.gz y/x/a*.gz --to=b=x/a*.gz k=x/a*.gz files://RUN/0-a_.gz";
        assert_eq!(replaced, expected);
        assert!(Staging::new(&[], &["x".to_owned()], &args).is_err());
        Ok(())
    }
}
