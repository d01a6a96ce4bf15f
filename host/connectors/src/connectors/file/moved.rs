//! Follows `files://` paths into the folder of another tenant or cluster. All functions block.
//!
//! Invariant: a split moves only to a file with the same name in the folder and the same bytes. Without one, the job
//! does not start, since it would leave out the rest of the file.

use std::path::Path;

use super::content::Content;
use super::known::Seen;
use super::options::FileSourceOptions;
use super::split::{FileSplit, Marks};
use super::stamp::FoundFile;
use crate::connector::Saved;
use crate::{ConnectorError, FileRoots, OWN_FOLDER_SCHEME};

/// Returns the state with the splits that lay in another own folder moved to the `listed` files.
pub fn follow_own_folder(
    saved: &Saved,
    seen: Option<&Seen>,
    options: &FileSourceOptions,
    roots: &FileRoots,
    listed: &[FoundFile],
) -> Result<Saved, ConnectorError> {
    let before = if let Some(Seen::Paths(before)) = seen { before } else { &options.paths };
    let names_own = |paths: &[String]| paths.iter().any(|path| path.starts_with(OWN_FOLDER_SCHEME));
    let mut moved = saved.clone();
    let Some(own) = roots.own_folder().filter(|_| names_own(before) && names_own(&options.paths)) else {
        return Ok(moved);
    };
    let has_same_paths = matches!(seen, Some(Seen::Paths(before)) if *before == options.paths);
    for (bytes, _) in &mut moved.splits {
        let mut split = FileSplit::decode(bytes)?;
        let path = split.path();
        if path.starts_with(own) || listed.iter().any(|file| file.path == path) {
            continue;
        }
        let namesakes = listed.iter().filter(|file| file.path.strip_prefix(own).is_ok_and(|name| path.ends_with(name)));
        let copy = namesakes.filter(|file| is_copy(&split, file, roots)).max_by_key(|file| file.path.as_os_str().len());
        match copy {
            Some(copy) => {
                split.path = copy.path.as_os_str().as_encoded_bytes().to_vec();
                (split.stamp.inode, split.stamp.modified_ns) = (copy.stamp.inode, copy.stamp.modified_ns);
                split.origin.changed_ns = Some(copy.changed_ns);
                *bytes = split.encode()?;
            }
            None if roots.resolve_path(path).is_err() || (has_same_paths && are_all_own(before)) => {
                return Err(missing(path));
            }
            None => {}
        }
    }
    Ok(moved)
}

fn are_all_own(paths: &[String]) -> bool {
    paths.iter().all(|path| path.starts_with(OWN_FOLDER_SCHEME))
}

fn is_copy(split: &FileSplit, file: &FoundFile, roots: &FileRoots) -> bool {
    let has_marks = |marks: Marks| {
        Content::open(&file.path, roots).is_ok_and(|(content, _)| content.has(&marks.fingerprint).unwrap_or(false))
    };
    (split.origin.is_monitored || split.stamp.length == file.stamp.length) && split.origin.marks.is_none_or(has_marks)
}

fn missing(path: &Path) -> ConnectorError {
    ConnectorError::Service {
        message: format!(
            "the savepoint has unread rows of \"{}\", and this tenant's folder has no copy of it",
            path.display()
        ),
        remedy: "upload the file under the path that it had after files://, or give the source a new uid and run the job \
                 with --allow-non-restored-state",
    }
}
