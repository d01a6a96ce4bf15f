//! Files that are written while a job reads them.

use std::fs;
use std::io::Write;

use millrace_connector_api::ConnectorError;

use super::{Case, gzip, texts};

/// Returns the rows of all splits. Calls `change` after `polls` polls of the first split.
fn read_around(case: &Case, polls: usize, change: impl FnOnce()) -> Result<Vec<String>, ConnectorError> {
    let splits = case.splits().unwrap();
    let mut reader = case.reader();
    let mut offset = Vec::new();
    let mut rows = Vec::new();
    for _ in 0..polls {
        let (more, next, _) = case.poll(&mut reader, &splits[0], &offset)?;
        rows.extend(more);
        offset = next;
    }
    change();
    for (number, split) in splits.iter().enumerate() {
        let mut offset = if number == 0 { std::mem::take(&mut offset) } else { Vec::new() };
        loop {
            let (more, next, finished) = case.poll(&mut reader, split, &offset)?;
            rows.extend(more);
            offset = next;
            if finished {
                break;
            }
        }
    }
    Ok(texts(&rows))
}

fn append(case: &Case, text: &[u8]) {
    fs::OpenOptions::new().append(true).open(&case.file).unwrap().write_all(text).unwrap();
}

#[test]
fn what_was_there_when_the_job_began_is_read() {
    for options in ["", r#", "split-size": 5"#, r#", "format": "json-lines""#] {
        for chunk_bytes in [3, 1 << 16] {
            for polls in 0..3 {
                let case = Case::new("log", b"11\n22\n33\n", options).sized(chunk_bytes, 1);
                let rows = read_around(&case, polls, || append(&case, b"44\n55")).unwrap();
                assert_eq!(rows, ["11", "22", "33"], "{options}");
            }
        }
    }
}

#[test]
fn the_last_line_is_read_to_its_end() {
    let case = Case::new("log", b"11\n2", "");
    assert_eq!(read_around(&case, 0, || append(&case, b"2\n33\n")).unwrap(), ["11", "22"]);
}

#[test]
fn a_compressed_file_is_read_as_far_as_it_went() {
    let case = Case::new("log.gz", &gzip(b"1\n2\n"), "").sized(1 << 16, 1);
    let more = gzip(b"3\n");
    // Appends half of a gzip member, as if its writer were not done yet.
    assert_eq!(read_around(&case, 0, || append(&case, &more[..more.len() / 2])).unwrap(), ["1", "2"]);
}

#[test]
fn a_log_that_was_emptied_and_has_grown_again_is_not_gone_on_with() {
    let case = Case::new("log", b"1\n2\n3\n", "").sized(3, 1);
    let split = &case.splits().unwrap()[0];
    let (_, offset, _) = case.poll(&mut case.reader(), split, &[]).unwrap();
    // An offset of version 1 has only the position.
    for (text, offset) in [("another text, and longer\n", &offset[..8]), ("7\n8\n9\n10\n", &offset)] {
        fs::write(&case.file, text).unwrap();
        let error = case.poll(&mut case.reader(), split, offset).unwrap_err();
        assert!(error.to_string().contains("it has other content before byte 2"), "{error}");
    }
}

#[test]
fn another_file_of_the_same_name_is_not_taken_for_the_same_one() {
    let rotate = |case: &Case| {
        fs::rename(&case.file, case.file.with_extension("1")).unwrap();
        fs::write(&case.file, "another\nfile\nthat is longer\n").unwrap();
    };
    let replace = |case: &Case| {
        rotate(case);
        fs::remove_file(case.file.with_extension("1")).unwrap();
    };
    let case = || Case::new("log", b"1\n2\n3\n", "").sized(3, 1);
    for polls in 0..2 {
        let case = case();
        assert_eq!(read_around(&case, polls, || rotate(&case)).unwrap(), ["1", "2", "3"], "it has another name");
    }
    let replaced = case();
    let error = read_around(&replaced, 0, || replace(&replaced)).unwrap_err();
    assert!(matches!(error, ConnectorError::FileLost { .. }), "{error}");
    let replaced = case();
    assert_eq!(
        read_around(&replaced, 1, || replace(&replaced)).unwrap(),
        ["1", "2", "3"],
        "the open one is still there"
    );
}
