//! Fits the splits of a savepoint to the paths of the job that starts from it.

use std::collections::BTreeSet;

use super::listing::{Need, list_files};
use super::options::FileSourceOptions;
use super::split::FileSplit;
use crate::connector::{Revision, Saved};
use crate::{ConnectorError, FileRoots};

/// Drops the splits of files that the options no longer name. Keeps those of files that are gone, since a reader may
/// find them under another name, and reports them otherwise.
///
/// # Errors
/// If there are such splits and the source is not monitored. Such a source does not record which files it has finished,
/// so it could not tell which of the named files are new.
pub fn revise(
    saved: &Saved,
    options: &FileSourceOptions,
    roots: &FileRoots,
) -> Result<Option<Revision>, ConnectorError> {
    if saved.splits.is_empty() {
        return Ok(None);
    }
    let named: BTreeSet<_> =
        list_files(&options.paths, roots, Need::Nothing)?.into_iter().map(|file| file.path).collect();
    let mut splits = Vec::new();
    let mut dropped = BTreeSet::new();
    for (bytes, offset) in &saved.splits {
        let split = FileSplit::decode(bytes)?;
        if named.contains(split.path()) || !split.path().exists() {
            splits.push((bytes.clone(), offset.clone()));
        } else {
            dropped.insert(split.path().to_owned());
        }
    }
    let Some(first) = dropped.first() else { return Ok(None) };
    let others = if dropped.len() > 1 { format!(" and {} more", dropped.len() - 1) } else { String::new() };
    let message = format!("the savepoint has unread rows of \"{}\"{others}, outside of \"paths\"", first.display());
    if options.monitor_interval.is_none() {
        let remedy = "keep \"paths\" as it was, or give the source a new uid and run the job with \
                      --allow-non-restored-state";
        return Err(ConnectorError::Service { message, remedy });
    }
    let notes = vec![format!("{message}: they are not read")];
    Ok(Some(Revision { saved: Saved { splits, seen: saved.seen.clone() }, notes }))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_graph::NativeConnector;

    use crate::connector::Saved;
    use crate::{FileRoots, Reach};

    #[tokio::test]
    async fn splits_of_files_that_the_paths_no_longer_name_are_dropped_or_refused() {
        let temp = tempfile::tempdir().unwrap();
        let [a, b] = ["a", "b"].map(|name| temp.path().join(name));
        for file in [&a, &b] {
            std::fs::write(file, "row\n").unwrap();
        }
        let reach = Reach { files: FileRoots::only([temp.path()]).unwrap(), ..Reach::none() };
        for more in ["", r#", "monitor-interval": "1 s""#] {
            let source = |paths: &[_]| {
                let options = format!(r#"{{"paths": {paths:?}{more}}}"#);
                crate::source(&NativeConnector { connector: "file".to_owned(), options }).unwrap()
            };
            let listing = source(&[&a, &b]).splits(None, 1, &reach).await.unwrap();
            let splits = listing.splits.into_iter().map(|split| (split, Vec::new())).collect();
            let saved = Saved { splits, seen: listing.seen };
            assert_eq!(source(&[&b, &a]).revise(&saved, &reach).await.unwrap(), None);
            match source(&[&b]).revise(&saved, &reach).await {
                Ok(revision) => assert!(!more.is_empty() && revision.unwrap().saved.splits == saved.splits[1..]),
                Err(error) => assert!(more.is_empty() && error.to_string().contains("/a\""), "{error}"),
            }
        }
    }
}
