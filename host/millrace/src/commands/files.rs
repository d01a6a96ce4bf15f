//! `millrace files`: copies, lists and removes the files of a tenant.

use std::path::Path;

use anyhow::{Result, bail, ensure};
use millrace_client::api::{FileInfo, FileList};
use millrace_client::{Client, file_path};
use millrace_types::format_bytes;
use serde_json::json;

use crate::cli::{ClusterArgs, Files, FilesAction};
use crate::commands::copying::{self, SCHEME, Transfer};
use crate::commands::{client, print_done, print_json};
use crate::progress::{Progress, ago, plural, println_stdout};

pub(crate) async fn run(options: Files) -> Result<()> {
    match options.action {
        FilesAction::Cp { sources, target, cluster } => copy(&sources, &target, &cluster).await,
        FilesAction::Ls { path, recursive, all, cluster } => {
            let (client, path) = (client(&cluster)?, without_scheme(path.as_deref().unwrap_or_default()));
            let files = if all {
                client.files_with_hidden(path, recursive).await?
            } else {
                client.files(path, recursive).await?
            };
            if cluster.json {
                return print_json(&FileList { files, more: false });
            }
            files.iter().for_each(|file| println_stdout(&line(file)));
            if files.is_empty() {
                println_stdout("No files. Upload one with `millrace files cp FILE files://`.");
            }
            Ok(())
        }
        FilesAction::Rm { paths, recursive, cluster } => {
            let client = client(&cluster)?;
            let paths = paths.iter().map(|path| file_path(without_scheme(path))).collect::<Result<Vec<_>, _>>()?;
            for path in &paths {
                match client.remove_file(path, recursive).await {
                    // The cluster's message names the request's parameter.
                    Err(error) if error.is_status(409) && !recursive => {
                        bail!("the directory {SCHEME}{path} is not empty: -r deletes it and its contents")
                    }
                    removed => removed?,
                };
                if !cluster.json {
                    println_stdout(&format!("{SCHEME}{path} was deleted."));
                }
            }
            if cluster.json { print_json(&json!({ "removed": paths })) } else { Ok(()) }
        }
    }
}

fn without_scheme(path: &str) -> &str {
    path.strip_prefix(SCHEME).unwrap_or(path)
}

fn line(file: &FileInfo) -> String {
    let (size, mark) = if file.is_folder { (String::new(), "/") } else { (format_bytes(file.bytes), "") };
    format!("{size:>10} {:>12}  {}{mark}", ago(file.modified_at), file.path)
}

async fn copy(sources: &[String], target: &str, cluster: &ClusterArgs) -> Result<()> {
    let remote_target = target.strip_prefix(SCHEME);
    if sources.iter().any(|source| source.starts_with(SCHEME) == remote_target.is_some()) {
        bail!("either the sources or the target must begin with {SCHEME}, and the other side must be local");
    }
    let (client, progress) = (client(cluster)?, Progress::new(cluster.json));
    let files = match remote_target {
        Some(remote) => to_cluster(&client, sources, remote, &progress).await?,
        None => from_cluster(&client, sources, target, &progress).await?,
    };
    progress.done();
    let bytes = copying::total_bytes(&files);
    let entry =
        |file: &Transfer| json!({ "local": file.local.to_string_lossy(), "path": file.remote, "bytes": file.bytes });
    let done = format!("Copied {} ({}).", plural(files.len() as u64, "file", "files"), format_bytes(bytes));
    print_done(cluster, &json!({ "files": files.iter().map(entry).collect::<Vec<_>>(), "bytes": bytes }), &done)
}

async fn to_cluster(client: &Client, sources: &[String], target: &str, progress: &Progress) -> Result<Vec<Transfer>> {
    let is_folder = target.is_empty() || target.ends_with('/') || client.is_folder(target).await? == Some(true);
    ensure!(
        is_folder || sources.len() == 1,
        "the target must be a directory when copying several sources: use {SCHEME}{target}/"
    );
    let mut files = Vec::new();
    for source in sources {
        let remote = if is_folder { format!("{target}/{}", last_name(source)) } else { target.to_owned() };
        files.extend(copying::plan_upload(Path::new(source), &remote, progress)?);
    }
    ensure_distinct(files.iter().map(|file| Path::new(&file.remote)))?;
    copying::upload(client, &files, progress).await?;
    Ok(files)
}

async fn from_cluster(client: &Client, sources: &[String], target: &str, progress: &Progress) -> Result<Vec<Transfer>> {
    let local = Path::new(target);
    let is_folder = target.ends_with('/') || local.is_dir();
    ensure!(
        is_folder || sources.len() == 1,
        "the target must be a directory when copying several sources: use {target}/"
    );
    let mut files = Vec::new();
    for source in sources.iter().map(|source| without_scheme(source)) {
        let local = if is_folder { local.join(last_name(source)) } else { local.to_owned() };
        files.extend(copying::plan_download(client, source, &local).await?);
    }
    ensure_distinct(files.iter().map(|file| file.local.as_path()))?;
    if is_folder {
        copying::make_folder(local)?;
    }
    copying::download(client, &files, progress).await?;
    Ok(files)
}

/// Returns the name that a source gets in a folder. As for `cp`, the contents of `.` go into the folder itself.
fn last_name(source: &str) -> &str {
    source.rsplit('/').find(|name| !name.is_empty()).filter(|name| !matches!(*name, "." | "..")).unwrap_or_default()
}

fn ensure_distinct<'a>(targets: impl Iterator<Item = &'a Path>) -> Result<()> {
    let mut seen = std::collections::BTreeSet::new();
    for target in targets {
        ensure!(
            seen.insert(target),
            "two sources would be copied to {}: copy them to different directories",
            target.display()
        );
    }
    Ok(())
}
