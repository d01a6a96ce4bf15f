//! Folders whose files come, grow and go while a job runs.

use std::fs;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, FileRoots, PollStatus, SourceReader, now_ms};
use millrace_wire::{BatchBuilder, BatchFlags};
use xxhash_rust::xxh3::xxh3_64;

use super::{Case, FileReader, FileSourceOptions, Rows, enumerate, joined, numbered, texts};
use crate::file_system::stamp::FileStamp;
use crate::follow::known::name_of;
use crate::source::split::FileSplit;

pub const NONE: [&str; 0] = [];

/// A job with a source that monitors its paths.
pub struct Monitored {
    pub case: Case,
    seen: Option<Vec<u8>>,
    /// The splits that are not finished, with their offsets.
    pub splits: Vec<(Bytes, Bytes)>,
    /// What the next scan is told about a restore.
    restored: Vec<(Bytes, Bytes)>,
    pub reader: FileReader,
    /// The rows that were read and not yet taken.
    pub rows: Rows,
    /// How far the clock of the scans is ahead.
    pub ahead_ms: i64,
}

impl Monitored {
    pub fn new(pattern: &str, options: &str) -> Self {
        let case = Case::new("unused", b"", "");
        let pattern = case.file.with_file_name(pattern);
        let options = format!(r#"{{"paths": ["{}"], "monitor-interval": "1 s" {options}}}"#, pattern.display());
        fs::remove_file(&case.file).unwrap();
        Self::of(Case { options, ..case })
    }

    pub fn of(case: Case) -> Self {
        let reader = case.reader();
        Self { case, seen: None, splits: Vec::new(), restored: Vec::new(), reader, rows: Vec::new(), ahead_ms: 0 }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.case.file.with_file_name(name)
    }

    pub fn append(&self, name: &str, bytes: impl AsRef<[u8]>) {
        let mut file = fs::OpenOptions::new().append(true).create(true).open(self.path(name)).unwrap();
        file.write_all(bytes.as_ref()).unwrap();
    }

    /// Puts a new file under a name.
    pub fn deliver(&self, name: &str, bytes: impl AsRef<[u8]>) {
        self.append(".new", bytes);
        self.rename(".new", name);
    }

    pub fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    pub fn remove(&self, name: &str) {
        fs::remove_file(self.path(name)).unwrap();
    }

    pub fn scan(&mut self) {
        let plan = FileSourceOptions::parse(&self.case.options).unwrap();
        let restored = std::mem::take(&mut self.restored);
        let roots = FileRoots::unrestricted();
        let found = enumerate(&plan, self.seen.as_deref(), &restored, 2, &roots, now_ms() + self.ahead_ms).unwrap();
        self.seen = found.seen;
        self.splits.extend(found.splits.into_iter().map(|split| (split.into(), Bytes::new())));
    }

    /// Restarts from a checkpoint that is taken now.
    pub fn restart(&mut self) {
        self.reader = self.case.reader();
        self.restored = self.splits.clone();
    }

    /// Polls a split once.
    pub fn poll(&mut self, at: usize) -> Result<PollStatus, ConnectorError> {
        let mut out = BatchBuilder::new(BatchFlags::default());
        let (split, offset) = &self.splits[at];
        let polled = self.case.runtime.block_on(self.reader.poll(split, offset, &mut out, self.case.max_bytes))?;
        self.rows.extend(out.finish_view().rows().map(|row| row.payload.to_vec()));
        self.splits[at].1 = polled.offset.into();
        if polled.status == PollStatus::Finished {
            self.splits.remove(at);
        }
        Ok(polled.status)
    }

    /// Reads each split until it is finished or waits.
    pub fn try_read(&mut self) -> Result<(), ConnectorError> {
        let mut at = 0;
        while at < self.splits.len() {
            at += usize::from(matches!(self.poll(at)?, PollStatus::Idle { .. }));
        }
        Ok(())
    }

    pub fn read(&mut self) -> Vec<String> {
        self.try_read().unwrap();
        texts(&std::mem::take(&mut self.rows))
    }

    pub fn scan_and_read(&mut self) -> Vec<String> {
        self.scan();
        self.read()
    }

    pub fn drain(&mut self) -> Vec<String> {
        self.reader.drain();
        self.read()
    }
}

#[test]
fn new_files_and_whole_new_lines_are_read_once() {
    let mut job = Monitored::new("", "");
    assert_eq!(job.scan_and_read(), NONE, "a folder may be empty");
    job.append("a", "1\n2\n3");
    assert_eq!(job.scan_and_read(), ["1", "2"]);
    assert_eq!(job.scan_and_read(), NONE);
    job.append("a", "3\n4\n");
    job.append("b", "5\n");
    assert_eq!(job.scan_and_read(), ["33", "4", "5"]);
    job.remove("a");
    assert_eq!(job.scan_and_read(), NONE);
    assert_eq!(job.case.logged(), NONE);

    job.append("a", "1\n2\n33\n");
    assert_eq!(job.scan_and_read(), ["1", "2", "33"], "it is another file");
    assert!(job.case.logged()[0].contains("was rewritten"));
}

#[test]
fn a_file_that_is_made_anew_is_read_from_its_beginning() {
    let header = joined(&numbered(0..200));
    for (old, new) in [("1\n2\n3\n", "4\n"), ("1\n", "2\n"), ("1\n", "2\n3\n")] {
        for header in ["", &header] {
            let mut job = Monitored::new("log", "");
            job.append("log", [header, old].concat());
            job.scan_and_read();
            fs::write(job.path("log"), [header, new].concat()).unwrap();
            // The file system's clock may not have moved.
            fs::File::open(job.path("log")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
            assert_eq!(joined(&job.scan_and_read()), [header, new].concat());
        }
    }
}

#[test]
fn equal_files_are_all_read() {
    let mut job = Monitored::new("", "");
    job.deliver("batch-1.txt", "ok\n");
    job.deliver("batch-2.txt", "ok\n");
    assert_eq!(job.scan_and_read(), ["ok", "ok"]);
    job.deliver("batch-3.txt", "ok\n");
    assert_eq!(job.scan_and_read(), ["ok"], "the others are still there");
    job.deliver("batch-3.1.txt", "ok\n");
    assert_eq!(job.scan_and_read(), NONE, "it may be the first half of a rotation");
    job.ahead_ms = 60_000;
    assert_eq!(job.scan_and_read(), ["ok"]);
    let born = |job: &Monitored, name| job.path(name).metadata().unwrap().created().ok();
    let first = born(&job, "batch-1.txt");
    job.remove("batch-1.txt");
    job.deliver("batch-4.txt", "ok\n");
    while first.is_some() && born(&job, "batch-4.txt") == first {
        job.remove("batch-4.txt");
        job.deliver("batch-4.txt", "ok\n");
    }
    assert_eq!(job.scan_and_read(), ["ok"], "it may have the inode of the removed file");
}

#[test]
fn a_file_that_is_restored_linked_or_briefly_away_is_not_read_again() {
    let mut job = Monitored::new("*", "");
    job.append("a", "1\n");
    std::os::unix::fs::symlink("a", job.path("current")).unwrap();
    assert_eq!(job.scan_and_read(), ["1"]);
    // Like a file restored from a backup: another inode, another time.
    job.deliver("a", "1\n2\n");
    assert_eq!(job.scan_and_read(), ["2"]);
    job.rename("a", ".away");
    job.ahead_ms = 3_600_000;
    assert_eq!(job.scan_and_read(), NONE);
    job.ahead_ms *= 2;
    assert_eq!(job.scan_and_read(), NONE);
    job.rename(".away", "a");
    assert_eq!(job.scan_and_read(), NONE, "an empty folder may be one that is not mounted");
}

#[test]
fn a_file_that_is_removed_before_it_is_read_is_named_in_the_log() {
    for hides in [false, true] {
        let mut job = Monitored::new("", "");
        job.deliver("a", "1\n");
        job.deliver("b", "2\n");
        job.scan();
        if hides {
            job.rename("a", "_a")
        } else {
            job.remove("a")
        }
        assert_eq!(job.scan_and_read(), ["2"]);
        assert!(job.case.logged()[0].contains("/a\" was removed or changed before the job had read it"));
        assert_eq!(job.reader.take_errors(), 1);
    }
    let mut job = Monitored::new("", r#", "lost-files": "fail""#);
    job.deliver("a", "1\n");
    job.scan();
    job.remove("a");
    assert!(matches!(job.try_read(), Err(ConnectorError::FileLost { .. })));
}

#[test]
fn a_file_that_a_readers_machine_has_never_had_is_not_skipped() {
    let mut job = Monitored::new("", "");
    job.deliver("a", "1\n");
    job.scan();
    job.remove("a");
    // As if the JobManager had seen a file that arrived after the last change of this folder.
    let mut split = FileSplit::decode(&job.splits[0].0).unwrap();
    split.origin.changed_ns = split.origin.changed_ns.map(|ns| ns + 3_600_000_000_000);
    job.splits[0].0 = split.encode().unwrap().into();
    assert!(job.try_read().unwrap_err().remedy().unwrap().contains("on every machine"));
}

#[test]
fn a_file_that_is_moved_to_another_monitored_folder_is_found_there() {
    let mut job = Monitored::new("", "");
    job.deliver("a", "1\n");
    job.scan();
    fs::create_dir(job.path("old")).unwrap();
    job.rename("a", "old/b");
    assert_eq!(job.scan_and_read(), ["1"]);
}

#[test]
fn the_state_of_version_1_is_continued() {
    let mut job = Monitored::new("", "");
    job.append("log", "1\n2\n3");
    let metadata = job.path("log").metadata().unwrap();
    let FileStamp { length, modified_ns, inode } = FileStamp::of(&metadata);
    let path = job.path("log").canonicalize().unwrap();
    let known = (metadata.ino(), name_of(&path), length, modified_ns, 4u64, 5u16, xxh3_64(b"1\n2\n3"));
    job.seen = Some(postcard::to_stdvec(&(0u8, vec![known])).unwrap());
    let split = (path.to_str().unwrap(), 0u64, 4u64, (length, modified_ns), 0u8, inode);
    job.splits.push((postcard::to_stdvec(&split).unwrap().into(), 2u64.to_le_bytes().to_vec().into()));
    job.restart();
    assert_eq!(job.scan_and_read(), ["2"]);
    job.append("log", "3\n4\n");
    assert_eq!(job.scan_and_read(), ["33", "4"]);
}

#[test]
fn a_rewritten_file_is_reported_but_a_rotated_log_is_not() {
    let mut job = Monitored::new("*.log", "");
    job.append("a.log", "one\n");
    assert_eq!(job.scan_and_read(), ["one"]);

    job.rename("a.log", "a.log.1");
    job.append("a.log", "two\n");
    job.ahead_ms += 10_000;
    assert_eq!(job.scan_and_read(), ["two"]);
    assert_eq!(job.reader.take_counts(), []);

    job.deliver("a.log", "new\ntwo\n");
    assert_eq!(job.scan_and_read(), ["new", "two"]);
    assert_eq!(job.reader.take_counts(), [("numFilesReadAgain".to_owned(), 1)]);
}
