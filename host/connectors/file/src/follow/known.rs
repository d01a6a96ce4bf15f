//! What a source remembers about its files from one listing to the next, as checkpoints store it.

use std::collections::HashMap;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use millrace_connector_api::{ConnectorError, FileRoots, OWN_FOLDER_SCHEME};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::file_system::stamp::FoundFile;
use crate::source::options::FileSourceOptions;
use crate::source::split::unreadable;
use crate::text::compression::Codec;
use crate::text::mark::{Fingerprint, Mark};

/// What a source has listed.
pub enum Seen {
    /// The files that a monitor knows.
    Files(Vec<Known>),
    /// The paths of a source without a monitor.
    Paths(Vec<String>),
}

/// The stored form of [`Seen`].
#[derive(Serialize, Deserialize)]
enum Stored {
    V1(Vec<KnownV1>),
    V2(Vec<Known>),
    PathsV2(Vec<String>),
}

#[derive(Serialize, Deserialize)]
struct KnownV1 {
    inode: u64,
    name: u64,
    length: u64,
    modified_ns: i128,
    planned_to: u64,
    head_bytes: u16,
    head: u64,
}

/// A file that was found before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    pub inode: u64,
    pub born_ns: Option<u128>,
    /// See [`name_of`].
    pub name: u64,
    pub modified_ns: i128,
    pub codec: Codec,
    /// Of the file's own bytes, compressed or not, up to the position to which splits have been planned.
    pub fingerprint: Fingerprint,
    pub planned_at_ms: i64,
    /// Whether its bytes were planned as those of another file, of which it is a copy.
    pub is_copy: bool,
    /// Set while no scan finds its bytes.
    pub missed: Option<Missed>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missed {
    pub since_ms: i64,
    /// Whether the file itself is still there, with other content.
    pub was_emptied: bool,
}

impl Known {
    /// Returns a file that is planned up to the end of a fingerprint.
    pub fn new(found: &FoundFile, codec: Codec, fingerprint: Fingerprint, now_ms: i64) -> Self {
        Self {
            inode: found.inode(),
            born_ns: found.born_ns,
            name: name_of(&found.path),
            modified_ns: found.stamp.modified_ns,
            codec,
            fingerprint,
            planned_at_ms: now_ms,
            is_copy: false,
            missed: None,
        }
    }

    pub fn planned_to(&self) -> u64 {
        self.fingerprint.end.position
    }

    /// Returns whether a copy of the file can be recognised, compressed or not.
    pub fn may_be_copied(&self) -> bool {
        self.codec == Codec::None && self.fingerprint.head.bytes > 0
    }

    pub fn was_emptied(&self) -> bool {
        self.missed.is_some_and(|missed| missed.was_emptied)
    }

    /// Returns whether this is the very file, whatever its name and content are now.
    pub fn is_file(&self, found: &FoundFile) -> bool {
        self.inode == found.inode() && self.born_ns.zip(found.born_ns).is_none_or(|(known, now)| known == now)
    }

    /// Returns whether a scan need not open the file.
    pub fn is_unchanged(&self, found: &FoundFile) -> bool {
        self.is_file(found)
            && (self.planned_to(), self.modified_ns) == (found.stamp.length, found.stamp.modified_ns)
            && self.name == name_of(&found.path)
            // Version 1 has no mark of the end.
            && (self.fingerprint.end.is_full() || self.fingerprint.head.bytes == 0)
    }
}

impl From<KnownV1> for Known {
    fn from(old: KnownV1) -> Self {
        let KnownV1 { inode, name, modified_ns, planned_to, head_bytes, head, .. } = old;
        let head = Mark { position: head_bytes.into(), bytes: head_bytes, checksum: head };
        let fingerprint = Fingerprint { head, end: Mark::bare(planned_to) };
        let codec = Codec::None;
        Self {
            inode,
            born_ns: None,
            name,
            modified_ns,
            codec,
            fingerprint,
            planned_at_ms: 0,
            is_copy: false,
            missed: None,
        }
    }
}

impl Seen {
    pub fn decode(seen: &[u8]) -> Result<Self, ConnectorError> {
        Ok(match postcard::from_bytes(seen).map_err(unreadable)? {
            Stored::V1(files) => {
                Self::Files(files.into_iter().filter(|file| file.length > 0).map(Known::from).collect())
            }
            Stored::V2(files) => Self::Files(files),
            Stored::PathsV2(paths) => Self::Paths(paths),
        })
    }

    /// For a source with `files://` paths, the folder that they stand for follows.
    pub fn encode(self, options: &FileSourceOptions, roots: &FileRoots) -> Result<Vec<u8>, ConnectorError> {
        let stored = match self {
            Self::Files(files) => Stored::V2(files),
            Self::Paths(paths) => Stored::PathsV2(paths),
        };
        let own = roots.own_folder().filter(|_| options.paths.iter().any(|path| path.starts_with(OWN_FOLDER_SCHEME)));
        let mut bytes = postcard::to_stdvec(&stored).map_err(unreadable)?;
        bytes.extend(own.map_or(&[][..], |own| own.as_os_str().as_bytes()));
        Ok(bytes)
    }
}

/// Returns the folder that `files://` stood for when an encoded [`Seen`] was listed.
pub fn own_folder_of(seen: &[u8]) -> Result<Option<&Path>, ConnectorError> {
    let (_, folder) = postcard::take_from_bytes::<Stored>(seen).map_err(unreadable)?;
    Ok((!folder.is_empty()).then(|| Path::new(std::ffi::OsStr::from_bytes(folder))))
}

/// Returns the checksum of a path.
pub fn name_of(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes())
}

/// Returns the checksums of the paths that this one extends, as `app.log.1.gz` extends `app.log.1` and `app.log`.
pub fn names_extended_by(path: &Path) -> impl Iterator<Item = u64> {
    let bytes = path.as_os_str().as_bytes();
    let name_start = bytes.len() - path.file_name().map_or(0, |name| name.len());
    let ends = (name_start + 1..bytes.len()).rev().filter(move |&end| is_name_separator(&bytes[end]));
    ends.map(move |end| xxh3_64(&bytes[..end]))
}

/// Returns whether rotation puts this character before a number or a date.
pub fn is_name_separator(byte: &u8) -> bool {
    b".-_~".contains(byte)
}

/// The known files that a scan has not found yet.
#[derive(Default)]
pub struct Unmatched {
    files: Vec<Option<Known>>,
    by_inode: HashMap<u64, Vec<usize>>,
    by_name: HashMap<u64, Vec<usize>>,
}

impl Unmatched {
    pub fn new(files: Vec<Known>) -> Self {
        let mut unmatched = Self::default();
        for file in files {
            unmatched.add(file);
        }
        unmatched
    }

    pub fn add(&mut self, file: Known) {
        self.by_inode.entry(file.inode).or_default().push(self.files.len());
        self.by_name.entry(file.name).or_default().push(self.files.len());
        self.files.push(Some(file));
    }

    /// Returns the places of the files with an inode that satisfy a condition.
    pub fn with_inode(&self, inode: u64, condition: impl Fn(&Known) -> bool) -> Vec<usize> {
        self.among(self.by_inode.get(&inode).into_iter().flatten().copied(), condition)
    }

    pub fn with_name(&self, name: u64, condition: impl Fn(&Known) -> bool) -> Vec<usize> {
        self.among(self.by_name.get(&name).into_iter().flatten().copied(), condition)
    }

    /// Returns whether the last scan knew a file of this name, matched by now or not.
    pub fn knew_name(&self, name: u64) -> bool {
        self.by_name.contains_key(&name)
    }

    pub fn all(&self, condition: impl Fn(&Known) -> bool) -> Vec<usize> {
        self.among(0..self.files.len(), condition)
    }

    pub fn among(&self, places: impl Iterator<Item = usize>, condition: impl Fn(&Known) -> bool) -> Vec<usize> {
        places.filter(|&at| self.get(at).is_some_and(&condition)).collect()
    }

    pub fn get(&self, at: usize) -> Option<&Known> {
        self.files.get(at)?.as_ref()
    }

    pub fn get_mut(&mut self, at: usize) -> Option<&mut Known> {
        self.files.get_mut(at)?.as_mut()
    }

    pub fn take(&mut self, at: usize) -> Option<Known> {
        self.files.get_mut(at)?.take()
    }

    pub fn into_rest(self) -> Vec<Known> {
        self.files.into_iter().flatten().collect()
    }
}
