//! Folders and logs that grow while a job runs.

use std::fs;
use std::io::Write;

use proptest::prelude::*;

use super::{Case, FileSourcePlan, texts};
use crate::FileRoots;

/// A source that monitors its paths, and its state after the last scan.
struct Monitored {
    case: Case,
    seen: Option<Vec<u8>>,
}

impl Monitored {
    fn new(name: &str, options: &str) -> Self {
        let case = Case::new("unused", b"", "");
        let pattern = case.file.with_file_name(name);
        let options = format!(r#"{{"paths": ["{}"], "monitor-interval": "1 s" {options}}}"#, pattern.display());
        fs::remove_file(&case.file).unwrap();
        Self { case: Case { options, ..case }, seen: None }
    }

    fn append(&self, name: &str, text: &str) {
        let path = self.case.file.with_file_name(name);
        let mut file = fs::OpenOptions::new().append(true).create(true).open(path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.case.file.with_file_name(from), self.case.file.with_file_name(to)).unwrap();
    }

    fn look(&mut self) -> Vec<Vec<u8>> {
        let plan = FileSourcePlan::parse(&self.case.options).unwrap();
        let found = plan.enumerate(self.seen.as_deref(), 2, &FileRoots::unrestricted()).unwrap();
        self.seen = found.seen;
        found.splits
    }

    fn read(&self, splits: &[Vec<u8>]) -> Vec<String> {
        splits.iter().flat_map(|split| texts(&self.case.read_split(split, &[]).unwrap().0)).collect()
    }

    fn new_splits(&mut self) -> Vec<String> {
        let splits = self.look();
        self.read(&splits)
    }
}

const NONE: [&str; 0] = [];

#[test]
fn new_files_and_whole_new_lines_are_read_once() {
    let mut source = Monitored::new("", "");
    assert_eq!(source.new_splits(), NONE, "a folder may be empty");
    source.append("a", "1\n2\n3");
    assert_eq!(source.new_splits(), ["1", "2"]);
    assert_eq!(source.new_splits(), NONE);
    source.append("a", "3\n4\n");
    source.append("b", "5\n");
    assert_eq!(source.new_splits(), ["33", "4", "5"]);
    fs::remove_file(source.case.file.with_file_name("a")).unwrap();
    assert_eq!(source.new_splits(), NONE);
    source.append("a", "1\n2\n33\n");
    assert_eq!(source.new_splits(), ["1", "2", "33"], "the first one is forgotten");
}

#[test]
fn a_rotated_log_is_read_to_its_end() {
    let mut source = Monitored::new("log*", "");
    source.append("log", "1\n2\n");
    let first = source.look();
    source.append("log", "3\n");
    source.rename("log", "log.1");
    source.append("log", "4\n5\n6\n7\n");
    assert_eq!(source.read(&first), ["1", "2"], "it was renamed before it was read");
    assert_eq!(source.new_splits(), ["4", "5", "6", "7", "3"]);
    source.rename("log.1", "log.2");
    source.rename("log", "log.1");
    assert_eq!(source.new_splits(), NONE);
}

#[test]
fn a_log_that_was_emptied_is_read_anew() {
    let mut source = Monitored::new("log", "");
    source.append("log", "1\n2\n3\n");
    assert_eq!(source.new_splits(), ["1", "2", "3"]);
    fs::write(source.case.file.with_file_name("log"), "4\n").unwrap();
    assert_eq!(source.new_splits(), ["4"]);
}

#[test]
fn a_copy_of_a_folder_has_the_same_files() {
    let mut source = Monitored::new("*", "");
    source.append("a", "1\n");
    assert_eq!(source.new_splits(), ["1"]);
    // Like a file restored from a backup: another inode, another time.
    source.append("copy", "1\n2\n");
    fs::remove_file(source.case.file.with_file_name("a")).unwrap();
    source.rename("copy", "a");
    assert_eq!(source.new_splits(), ["2"]);
}

#[test]
fn what_cannot_be_read_from_the_middle_is_read_once() {
    let utf16: Vec<u8> = "\u{feff}a\nb\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let mut source = Monitored::new("*", "");
    fs::write(source.case.file.with_file_name("a"), &utf16).unwrap();
    assert_eq!(source.new_splits(), ["a", "b"]);
    fs::write(source.case.file.with_file_name("a"), [&utf16[..], &utf16[2..]].concat()).unwrap();
    assert_eq!(source.new_splits(), NONE);
    let mut source = Monitored::new("*", r#", "format": "csv", "header": false, "columns": ["x"], "multiline": true"#);
    source.append("a", "1\n");
    assert_eq!(source.look().len(), 1);
    source.append("a", "2\n");
    assert_eq!(source.look().len(), 0);
}

/// What can happen to a folder of logs.
#[derive(Debug, Clone)]
enum Event {
    Append(String),
    Rotate,
    Look,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn however_logs_are_written_each_line_is_read_once(events in prop::collection::vec(
        prop_oneof![
            4 => "[a-c]{0,3}\n?".prop_map(Event::Append), 1 => Just(Event::Rotate), 2 => Just(Event::Look)
        ],
        0..40,
    )) {
        let mut source = Monitored::new("log*", r#", "split-size": 1"#);
        let mut logs = vec![String::new()];
        let mut read = Vec::new();
        for event in &events {
            match event {
                Event::Append(text) => {
                    source.append("log", text);
                    logs.last_mut().unwrap().push_str(text);
                }
                Event::Rotate if logs.last().unwrap().is_empty() => {}
                Event::Rotate => {
                    source.rename("log", &format!("log.{}", logs.len()));
                    logs.push(String::new());
                }
                Event::Look => read.extend(source.new_splits()),
            }
        }
        read.extend(source.new_splits());
        let whole = |log: &String| log.rsplit_once('\n').map(|(lines, _)| lines.to_owned());
        let mut lines: Vec<_> = logs.iter().filter_map(whole).flat_map(|log| log.split('\n').map(str::to_owned).collect::<Vec<_>>()).collect();
        lines.sort();
        read.sort();
        prop_assert_eq!(read, lines);
    }
}
