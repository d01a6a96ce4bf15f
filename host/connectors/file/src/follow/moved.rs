//! Follows `files://` paths into the folder of another tenant or cluster. All functions block.
//!
//! Invariant: a split moves only to a file with the same name in the folder and the same bytes. Without one, the job
//! does not start, since it would leave out the rest of the file.

use std::collections::HashMap;
use std::path::Path;

use millrace_connector_api::{ConnectorError, FileRoots, Saved};

use super::known::{Seen, name_of, own_folder_of};
use crate::file_system::stamp::FoundFile;
use crate::source::options::FileSourceOptions;
use crate::source::split::FileSplit;
use crate::text::content::Content;
use crate::text::mark::Fingerprint;

/// Returns the state as it would be had it been saved in this tenant's folder; `None` if it was.
pub fn follow_own_folder(
    saved: &Saved,
    options: &FileSourceOptions,
    roots: &FileRoots,
    listed: &[FoundFile],
) -> Result<Option<Saved>, ConnectorError> {
    let (Some(seen), Some(own)) = (&saved.seen, roots.own_folder()) else { return Ok(None) };
    let Some(former) = own_folder_of(seen)?.filter(|former| *former != own) else { return Ok(None) };
    let with_former_name = |file| Some((name_of(&former.join(relative(file, own)?)), file));
    let copies: HashMap<u64, &FoundFile> = listed.iter().filter_map(with_former_name).collect();
    let mut splits = saved.splits.clone();
    for (bytes, _) in &mut splits {
        let mut split = FileSplit::decode(bytes)?;
        let Ok(name) = split.path().strip_prefix(former) else { continue };
        let path = own.join(name);
        // The split of a file that the paths no longer name is dropped, as it would be without a move.
        let listed = copies.get(&name_of(split.path()));
        if listed.is_some() || !path.exists() {
            let copy = listed.filter(|copy| is_copy(&split, copy, roots)).ok_or_else(|| missing(name))?;
            (split.stamp.inode, split.stamp.modified_ns) = (copy.stamp.inode, copy.stamp.modified_ns);
            split.origin.changed_ns = Some(copy.changed_ns);
        }
        split.path = path.into_os_string().into_encoded_bytes();
        *bytes = split.encode()?;
    }
    let mut seen = Seen::decode(seen)?;
    if let Seen::Files(files) = &mut seen {
        // The monitor recognises a file by its name and its bytes.
        for known in files {
            let Some(copy) = copies.get(&known.name) else { continue };
            if known.missed.is_none() && !has(copy, &known.fingerprint, roots) {
                return Err(ConnectorError::Service {
                    message: format!(
                        "files://{} is not the file that the job was reading when its state was saved",
                        relative(copy, own).unwrap_or(own).display()
                    ),
                    remedy: "upload the original file, or rename this file so that it is read from the beginning",
                });
            }
            known.name = name_of(&copy.path);
        }
    }
    Ok(Some(Saved { splits, seen: Some(seen.encode(options, roots)?) }))
}

fn relative<'a>(file: &'a FoundFile, folder: &Path) -> Option<&'a Path> {
    file.path.strip_prefix(folder).ok()
}

fn has(file: &FoundFile, fingerprint: &Fingerprint, roots: &FileRoots) -> bool {
    Content::open(&file.path, roots).is_ok_and(|(content, _)| content.has(fingerprint).unwrap_or(false))
}

fn is_copy(split: &FileSplit, file: &FoundFile, roots: &FileRoots) -> bool {
    (split.origin.is_monitored || split.stamp.length == file.stamp.length)
        && split.origin.marks.is_some_and(|marks| has(file, &marks.fingerprint, roots))
}

fn missing(name: &Path) -> ConnectorError {
    ConnectorError::Service {
        message: format!(
            "the savepoint has unread rows of files://{}, and this tenant has no copy of it",
            name.display()
        ),
        remedy: "upload the file under that path. To discard the source's state instead, give it a new uid and run \
                 the job with --allow-non-restored-state (SQL: start without the savepoint)",
    }
}
