//! Logs that are rotated while a job reads them.

use std::fs;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::process::Command;

use proptest::prelude::*;

use super::monitored::{Monitored, NONE};
use super::{gzip, joined, numbered};

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

#[test]
fn a_renamed_log_is_read_to_its_end() {
    let mut job = Monitored::new("log*", "");
    job.append("log", "1\n2\n");
    job.scan();
    job.append("log", "3\n");
    job.rename("log", "log.1");
    job.append("log", "4\n5\n6\n7\n");
    assert_eq!(job.read(), ["1", "2"], "it was renamed before it was read");
    assert_eq!(job.scan_and_read(), ["3", "4", "5", "6", "7"]);
    job.rename("log.1", "log.2");
    job.rename("log", "log.1");
    assert_eq!(job.scan_and_read(), NONE);
}

/// A listing that a rename overtakes has both names, as if they were hard links.
#[test]
fn a_file_that_is_listed_under_two_names_is_read_once() {
    for (name, next, content) in [("log.1.gz", "log.2.gz", gzip(b"1\n")), ("log.1", "log.2", b"1\n".to_vec())] {
        let mut job = Monitored::new("log*", "");
        job.ahead_ms = 60_000;
        job.append(name, content);
        assert_eq!(job.scan_and_read(), ["1"]);
        fs::hard_link(job.path(name), job.path(next)).unwrap();
        assert_eq!(job.scan_and_read(), NONE);
        job.remove(name);
        assert_eq!(job.scan_and_read(), NONE);
    }
    let mut job = Monitored::new("", "");
    job.append("log", "1\n");
    fs::hard_link(job.path("log"), job.path("current")).unwrap();
    assert_eq!(job.scan_and_read(), ["1"]);
    fs::write(job.path("log"), "22\n").unwrap();
    assert_eq!(job.scan_and_read(), ["22"]);
}

#[test]
fn a_copy_with_a_date_in_its_name_is_not_read_before_its_log_is_emptied() {
    for copy in ["app20261226.log", "app-20261226.log"] {
        let mut job = Monitored::new("", "");
        job.append("app.log", "1\n");
        assert_eq!(job.scan_and_read(), ["1"]);
        job.append(copy, "1\n");
        assert_eq!(job.scan_and_read(), NONE);
        fs::write(job.path("app.log"), "22\n").unwrap();
        job.ahead_ms = 60_000;
        assert_eq!(job.scan_and_read(), ["22"]);
    }
}

#[test]
fn a_reader_goes_on_in_the_copy_when_its_log_is_emptied() {
    let lines = numbered(0..1_000);
    let mut job = Monitored::new("log*", "");
    (job.case.chunk_bytes, job.case.max_bytes) = (100, 100);
    job.restart();
    job.append("log", joined(&lines));
    job.scan();
    job.poll(0).unwrap();
    job.append("log.1.gz", gzip(joined(&lines).as_bytes()));
    fs::write(job.path("log"), joined(&numbered(1_000..3_000))).unwrap();
    assert_eq!(job.scan_and_read(), numbered(0..3_000));
}

#[test]
fn a_copy_that_lacks_the_last_lines_is_not_read_again() {
    for copy in ["app.log.1", "app.1.log"] {
        let mut job = Monitored::new("", "");
        job.append("app.log", joined(&numbered(0..300)));
        job.scan_and_read();
        fs::write(job.path("app.log"), "").unwrap();
        job.append(copy, joined(&numbered(0..299)));
        assert_eq!(job.scan_and_read(), NONE, "{copy}");
    }
}

#[test]
fn a_file_with_an_unrelated_name_is_no_copy_of_an_emptied_one() {
    let mut job = Monitored::new("", "");
    job.append("one.log", "header\n");
    job.scan_and_read();
    fs::write(job.path("one.log"), "").unwrap();
    job.append("two.log", "header\n2\n");
    assert_eq!(job.scan_and_read(), ["header", "2"]);
}

#[test]
fn a_copy_that_begins_like_the_last_copy_of_its_name_is_read_once() {
    let mut job = Monitored::new("", "");
    job.append("log.1", "started\n");
    job.append("log", "started\nrunning\n");
    job.scan_and_read();
    job.append("log.2.gz", gzip(b"started\n"));
    job.deliver("log.1", "started\nrunning\n");
    fs::write(job.path("log"), "").unwrap();
    assert_eq!(job.scan_and_read(), NONE);
}

#[test]
fn a_reader_reads_what_a_short_copy_has_of_its_split() {
    let copy = joined(&numbered(0..299));
    for (name, copy) in [("log.1", copy.clone().into_bytes()), ("log.1.gz", gzip(copy.as_bytes()))] {
        let mut job = Monitored::new("log*", "");
        job.append("log", joined(&numbered(0..300)));
        job.scan();
        fs::write(job.path("log"), "").unwrap();
        job.append(name, copy);
        assert_eq!(job.scan_and_read(), numbered(0..299));
        assert!(job.case.logged()[0].contains("between the copy and the truncation"));
    }
}

#[test]
fn a_log_that_was_filled_and_copied_between_two_scans_is_read_once() {
    let mut job = Monitored::new("log*", "");
    job.append("log", "1\n");
    assert_eq!(job.scan_and_read(), ["1"]);
    job.rename("log", "log.2");
    job.append("log", "2\n3\n");
    job.append("log.1", "2\n");
    assert_eq!(job.scan_and_read(), ["2", "3"]);
}

#[test]
fn logs_that_begin_alike_are_all_read() {
    let mut job = Monitored::new("app.log*", "");
    for number in 1..4 {
        job.append("app.log", "started\n");
        assert_eq!(job.scan_and_read(), ["started"]);
        job.rename("app.log", &format!("app.log.{number}"));
    }
    job.append("app.log.4", "started\n");
    let born = |name| job.path(name).metadata().unwrap().created().unwrap();
    while !job.path("app.log").exists() || born("app.log") == born("app.log.4") {
        job.deliver("app.log", "started\nrunning\n");
    }
    job.ahead_ms = 60_000;
    assert_eq!(job.scan_and_read(), ["started", "running", "started"], "a log came and went between two scans");
}

#[test]
fn a_writer_that_keeps_its_position_after_the_truncation_leaves_no_zeros_in_the_rows() {
    let mut job = Monitored::new("log*", "");
    job.append("log", "1\n");
    assert_eq!(job.scan_and_read(), ["1"]);
    let writer = fs::File::create(job.path("log")).unwrap();
    // More than the longest record.
    writer.write_all_at(b"2\n3\n", 20_000_001).unwrap();
    assert_eq!(job.scan_and_read(), ["2", "3"]);
}

/// Rotates a log with the real program, with all, some and none of its lines planned and read before.
#[test]
fn logrotate_loses_and_repeats_no_line() {
    let program = ["/usr/sbin/logrotate", "logrotate"].into_iter().find(|path| fs::exists(path).unwrap());
    for (pattern, directives) in [
        ("app.log*", "create"),
        ("app.log*", "create\ncompress"),
        ("app.log*", "create\ncompress\ndelaycompress"),
        ("app.log*", "copytruncate"),
        ("app.log*", "copytruncate\ncompress"),
        ("app.log*", "copytruncate\ncompress\ndelaycompress"),
        ("app.log*", "renamecopy\ncreate"),
        ("app*", "copytruncate\ncompress\nextension .log"),
        ("", "copytruncate\ncreateolddir\nolddir old"),
        ("", "create\ncompress\ncompresscmd /usr/bin/zstd\ncompressext .zst\ncompressoptions -q"),
        ("app.log", "create"),
        ("app.log", "copytruncate"),
    ] {
        let mut job = Monitored::new(pattern, "");
        let configuration = format!("{} {{\nrotate 20\n{directives}\n}}\n", job.path("app.log").display());
        job.append(".conf", configuration);
        fs::set_permissions(job.path(".conf"), fs::Permissions::from_mode(0o600)).unwrap();
        fs::set_permissions(job.path(".conf").parent().unwrap(), fs::Permissions::from_mode(0o700)).unwrap();
        let mut read = Vec::new();
        let mut written = 0;
        let mut write = |job: &Monitored, count: usize| {
            job.append("app.log", joined(&numbered(written..written + count)));
            written += count;
        };
        for round in 0..7 {
            write(&job, [3, 400][round % 2]);
            // A job that sees only the current log cannot notice one that came and went between two scans.
            if round != 4 || pattern == "app.log" {
                job.scan();
            }
            if round % 3 == 0 {
                read.extend(job.read());
            }
            write(&job, round % 4);
            let mut logrotate = Command::new(program.unwrap_or("logrotate"));
            let output = logrotate.arg("-f").arg("-s").args([job.path(".state"), job.path(".conf")]).output();
            let output = output.expect("logrotate is installed");
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
        write(&job, 1);
        read.extend(job.scan_and_read());
        assert!(sorted(read) == sorted(numbered(0..written)), "{pattern}: {directives}");
        assert_eq!(job.case.logged(), NONE, "{pattern}: {directives}");
    }
}

/// What can happen to a folder of logs, and to its job.
#[derive(Debug, Clone)]
enum Event {
    Append(usize),
    Rename,
    /// Takes the next step of a rotation by copy: half of the copy, then its rest, then the truncation.
    Copy,
    /// Takes the next step of the oldest log's compression: half of it, then its rest, then the log's removal.
    Compress,
    Scan,
    Poll,
    Read,
    Restart,
    Pause,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        4 => prop_oneof![1usize..3, 100usize..200].prop_map(Event::Append),
        1 => Just(Event::Rename),
        4 => Just(Event::Copy),
        4 => Just(Event::Compress),
        6 => Just(Event::Scan),
        2 => Just(Event::Poll),
        1 => Just(Event::Read),
        1 => Just(Event::Restart),
        1 => Just(Event::Pause),
    ]
}

/// Writes a copy in two steps. Returns whether it was complete before.
fn write_by_halves(job: &mut Monitored, name: &str, content: &[u8]) -> bool {
    match job.path(name).metadata().map(|metadata| metadata.len() as usize) {
        Err(_) => {
            // A file and its copy that are both new to a job count as two deliveries.
            job.scan();
            job.append(name, &content[..content.len() / 2]);
        }
        Ok(length) if length < content.len() => job.append(name, &content[length..]),
        Ok(_) => return true,
    }
    false
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]
    #[test]
    fn however_logs_are_rotated_each_line_is_read_once(events in prop::collection::vec(event(), 0..60)) {
        let mut job = Monitored::new("log*", r#", "split-size": 1000"#);
        (job.case.chunk_bytes, job.case.max_bytes) = (300, 200);
        job.restart();
        job.append("log", "");
        let (mut written, mut rotated, mut compressed) = (0, 0, 0);
        let mut happen = |job: &mut Monitored, event: &Event| {
            let log = fs::read(job.path("log")).unwrap();
            let next = format!("log.{rotated}");
            let oldest = format!("log.{compressed}");
            match event {
                Event::Append(count) => {
                    job.append("log", joined(&numbered(written..written + count)));
                    written += count;
                }
                Event::Rename if !log.is_empty() && !job.path(&next).exists() => {
                    job.rename("log", &next);
                    job.append("log", "");
                    rotated += 1;
                }
                Event::Copy if !log.is_empty() && write_by_halves(job, &next, &log) => {
                    fs::write(job.path("log"), "").unwrap();
                    rotated += 1;
                }
                Event::Compress if compressed < rotated => {
                    let content = gzip(&fs::read(job.path(&oldest)).unwrap());
                    if write_by_halves(job, &format!("{oldest}.gz"), &content) {
                        job.remove(&oldest);
                        compressed += 1;
                    }
                }
                Event::Scan => job.scan(),
                Event::Poll if !job.splits.is_empty() => drop(job.poll(0).unwrap()),
                Event::Read => job.try_read().unwrap(),
                Event::Restart => job.restart(),
                Event::Pause => job.ahead_ms += 6_000,
                _ => {}
            }
        };
        for event in events.iter().chain(&[Event::Pause, Event::Scan, Event::Scan]) {
            happen(&mut job, event);
        }
        // A reader may wait for a compression in progress.
        let begun = format!("log.{compressed}.gz");
        if job.path(&begun).exists() {
            let content = gzip(&fs::read(job.path(&format!("log.{compressed}"))).unwrap());
            write_by_halves(&mut job, &begun, &content);
            job.scan();
        }
        let read = sorted(job.read());
        prop_assert_eq!(job.case.logged(), NONE);
        prop_assert!(read == sorted(numbered(0..written)), "{} lines of {}", read.len(), written);
    }
}
