//! Monitored files with a bad record, which the user corrects or takes away.

use std::fs;

use proptest::prelude::*;

use super::monitored::{Monitored, NONE};
use super::{gzip, joined};

const JSON: &str = r#", "format": "json-lines""#;

fn numbers(range: std::ops::Range<usize>) -> Vec<String> {
    range.map(|number| number.to_string()).collect()
}

/// Reads in small batches up to the bad record, and restarts from there.
fn fail(job: &mut Monitored) {
    job.case.max_bytes = 200;
    job.scan();
    assert!(job.try_read().unwrap_err().to_string().contains("bad record"));
    job.restart();
}

#[test]
fn a_bad_line_of_a_small_log_is_corrected_without_repeating_the_lines_before_it() {
    let mut job = Monitored::new("", JSON);
    job.append("a", "1\n2\n");
    assert_eq!(job.scan_and_read(), ["1", "2"]);
    job.append("a", "three\n4\n");
    fail(&mut job);
    job.deliver("a", "1\n2\n3\n4\n");
    assert_eq!(job.scan_and_read(), ["3", "4"]);
    job.append("a", "5\n");
    assert_eq!(job.scan_and_read(), ["5"]);
}

#[test]
fn a_correction_of_the_same_length_at_the_end_of_a_split_loses_no_line() {
    let lines = numbers(0..6_000);
    let mut job = Monitored::new("", &format!(r#"{JSON}, "split-size": 10000"#));
    job.deliver("a", joined(&lines).replace("\n2000\n", "\nbad!\n"));
    fail(&mut job);
    job.deliver("a", joined(&lines));
    let mut read = job.scan_and_read();
    read.sort_by_key(|line| line.parse::<u32>().unwrap());
    assert!(read == lines, "{} lines", read.len());
}

#[test]
fn a_corrected_compressed_file_is_continued() {
    let lines = numbers(0..2_000);
    let mut job = Monitored::new("", JSON);
    job.deliver("a.gz", gzip(joined(&lines).replace("\n1500\n", "\nbad\n").as_bytes()));
    fail(&mut job);
    job.deliver("a.gz", gzip(joined(&lines).as_bytes()));
    assert_eq!(job.scan_and_read(), lines);
}

#[test]
fn a_bad_file_that_is_replaced_by_another_is_read_anew_and_one_that_is_removed_is_left() {
    let bad = joined(&numbers(0..2_000)) + "bad\n";
    for replacement in [None, Some(numbers(5_000..8_000))] {
        let mut job = Monitored::new("", JSON);
        job.deliver("a", &bad);
        fail(&mut job);
        job.rows.clear();
        job.remove("a");
        if let Some(lines) = &replacement {
            job.deliver("a", joined(lines));
        }
        assert_eq!(job.scan_and_read(), replacement.unwrap_or_default());
        assert!(job.case.logged()[0].contains("/a\" was removed or changed"));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(50))]
    /// With `is_parallel`, other readers have finished all later splits.
    #[test]
    fn each_row_of_a_corrected_file_is_read_once(
        bad_at in 0usize..6_000, correction in prop::option::of("-[1-9][0-9]{0,9}"),
        is_in_place: bool, is_parallel: bool, reads_first: bool,
    ) {
        let mut lines = numbers(0..6_000);
        lines[bad_at] = "no JSON".to_owned();
        let mut job = Monitored::new("", &format!(r#"{JSON}, "split-size": 10000"#));
        job.deliver("a", joined(&lines));
        fail(&mut job);
        let bad_position = joined(&lines[..bad_at]).len() as u64;
        let end = crate::source::split::FileSplit::decode(&job.splits[0].0).unwrap().end;
        // A correction in the bytes that mark a finished split's start makes the file a new one.
        if is_parallel && bad_position + 1_100 < end {
            while job.splits.len() > 1 {
                job.poll(1).unwrap();
            }
            job.restart();
        }
        lines.splice(bad_at..=bad_at, correction);
        if is_in_place { fs::write(job.path("a"), joined(&lines)).unwrap() } else { job.deliver("a", joined(&lines)) }
        if reads_first {
            job.try_read().unwrap();
        }
        let mut read = job.scan_and_read();
        prop_assert_eq!(job.scan_and_read(), NONE);
        read.sort();
        lines.sort();
        prop_assert!(read == lines, "{} rows of {}", read.len(), lines.len());
    }
}

#[test]
fn a_watched_file_with_a_wrong_header_fails_the_job_only_until_it_is_fixed_or_removed() {
    for is_fixed in [false, true] {
        let mut job = Monitored::new("", r#", "format": "csv", "columns": ["item", "amount"]"#);
        job.deliver("a", "name,phone\ntea,2\n");
        job.scan();
        let failure = millrace_types::Failure::from(job.try_read().unwrap_err());
        assert!(failure.message.contains("header") && !failure.kind.is_permanent(), "{failure:?}");

        job.restart();
        if is_fixed {
            job.deliver("a", "item,amount\ntea,2\n");
        } else {
            job.remove("a");
        }
        assert_eq!(job.scan_and_read().len(), usize::from(is_fixed));
    }
}
