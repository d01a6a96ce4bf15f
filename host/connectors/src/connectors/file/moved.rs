//! Follows `files://` paths into the folder of another tenant or cluster. All functions block.
//!
//! Invariant: a split moves only to a file with the same name in the folder and the same bytes. Without one, the job
//! does not start, since it would leave out the rest of the file.

use std::collections::HashMap;
use std::path::Path;

use super::content::Content;
use super::known::{Seen, name_of, own_folder_of};
use super::options::FileSourceOptions;
use super::split::{FileSplit, Marks};
use super::stamp::FoundFile;
use crate::connector::Saved;
use crate::{ConnectorError, FileRoots};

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
        let copy = copies.get(&name_of(split.path())).filter(|copy| is_copy(&split, copy, roots));
        let copy = copy.ok_or_else(|| missing(name))?;
        split.path = copy.path.as_os_str().as_encoded_bytes().to_vec();
        (split.stamp.inode, split.stamp.modified_ns) = (copy.stamp.inode, copy.stamp.modified_ns);
        split.origin.changed_ns = Some(copy.changed_ns);
        *bytes = split.encode()?;
    }
    let mut seen = Seen::decode(seen)?;
    if let Seen::Files(files) = &mut seen {
        // The monitor recognises a file by its name and its bytes.
        for known in files {
            known.name = copies.get(&known.name).map_or(known.name, |copy| name_of(&copy.path));
        }
    }
    Ok(Some(Saved { splits, seen: Some(seen.encode(options, roots)?) }))
}

fn relative<'a>(file: &'a FoundFile, folder: &Path) -> Option<&'a Path> {
    file.path.strip_prefix(folder).ok()
}

fn is_copy(split: &FileSplit, file: &FoundFile, roots: &FileRoots) -> bool {
    let has_marks = |marks: Marks| {
        Content::open(&file.path, roots).is_ok_and(|(content, _)| content.has(&marks.fingerprint).unwrap_or(false))
    };
    (split.origin.is_monitored || split.stamp.length == file.stamp.length) && split.origin.marks.is_none_or(has_marks)
}

fn missing(name: &Path) -> ConnectorError {
    ConnectorError::Service {
        message: format!(
            "the savepoint has unread rows of files://{}, and this tenant has no copy of it",
            name.display()
        ),
        remedy: "upload the file under that path, or give the source a new uid and run the job with --allow-non-restored-state",
    }
}
