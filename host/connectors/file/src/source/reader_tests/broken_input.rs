//! Invalid input: every error says where it is and what to do.

use std::fs;
use std::time::{Duration, SystemTime};

use millrace_connector_api::{BadRecords, ConnectorError, PollStatus};
use millrace_types::{Failure, FailureKind, NodeId, RECORD_BYTES_MAX};

use super::{Case, fields, texts};

/// Returns where and why a record was refused.
fn bad_record(case: &Case) -> (u64, String, &'static str) {
    match case.read().unwrap_err() {
        ConnectorError::BadRecord { path, line, offset, reason, remedy } => {
            assert_eq!(path, case.file.display().to_string());
            let before = &fs::read(&case.file).unwrap()[..offset as usize];
            assert_eq!(line, Some(before.iter().filter(|byte| **byte == b'\n').count() as u64 + 1));
            (offset, reason, remedy)
        }
        other => panic!("{other}"),
    }
}

#[test]
fn bytes_that_are_no_utf8_are_found() {
    for format in ["lines", "json-lines", "csv"] {
        for chunk_bytes in [1, 7, 1 << 16] {
            let options = format!(r#", "format": "{format}""#);
            let case = Case::new("t", b"1\n2\n\"\xc3\xa9\xff\"\n", &options).sized(chunk_bytes, 1 << 16);
            let (offset, reason, remedy) = bad_record(&case);
            assert_eq!((offset, reason.as_str()), (4, "byte 7 is not valid UTF-8"), "{format}");
            assert!(remedy.contains("charset"));
        }
    }
}

#[test]
fn a_character_that_is_cut_off_by_the_end_is_found() {
    let (offset, ..) = bad_record(&Case::new("t", b"one\ntwo\xe2\x82", ""));
    assert_eq!(offset, 4);
}

#[test]
fn rows_before_a_bad_one_are_read() {
    let case = Case::new("t", b"one\ntwo\n\xff\n", "").sized(1 << 16, 4);
    let split = &case.splits().unwrap()[0];
    let mut reader = case.reader();
    let (rows, offset, _) = case.poll(&mut reader, split, &[]).unwrap();
    assert_eq!(texts(&rows), ["one"]);
    assert_eq!(texts(&case.poll(&mut reader, split, &offset).unwrap().0), ["two"]);
}

#[test]
fn a_record_has_a_limit() {
    let longest = vec![b'x'; RECORD_BYTES_MAX as usize];
    for end in [&b""[..], b"\n", b"\r\n"] {
        let content = [b"a\n", &longest[..], end].concat();
        assert_eq!(Case::new("t", &content, "").read().unwrap()[1].len(), longest.len());
        for (format, offset) in [("lines", 2), ("json-lines", 2), ("csv", 2)] {
            let content = [b"a\n", &longest[..], b"x", end].concat();
            let options = format!(r#", "format": "{format}", "split-size": 1000000"#);
            let content = if format == "json-lines" { [b"1\n", &content[2..]].concat() } else { content };
            let (found, reason, _) = bad_record(&Case::new("t", &content, &options));
            assert_eq!(found, offset);
            assert!(reason.contains("longer than 16777216 bytes"), "{reason}");
        }
    }
    let content = [b"a\n\"", &longest[..longest.len() / 2], b"\n", &longest[..longest.len() / 2], b"\""].concat();
    let case = Case::new("t", &content, r#", "format": "csv", "multiline": true"#);
    assert_eq!(bad_record(&case).0, 2);
}

#[test]
fn json_has_to_be_one_value_a_line() {
    for (text, offset) in [("{}\n{\n", 3), ("1 2\n", 0), ("{}\nnull x\n", 3), ("[1,]\n", 0), ("{\"a\": \"\n\"}", 0)] {
        let (found, reason, _) = bad_record(&Case::new("t", text.as_bytes(), r#", "format": "json-lines""#));
        assert_eq!(found, offset, "{text}");
        assert!(reason.contains("not one JSON value"), "{reason}");
    }
}

#[test]
fn unchecked_json_is_left_to_its_reader() {
    let case = Case::new("t", b"{}\n{\n1 2\n", r#", "format": "json-lines", "unchecked": true"#);
    assert_eq!(case.read().unwrap().iter().map(|line| line.len()).collect::<Vec<_>>(), [2, 1, 3]);
}

#[test]
fn csv_that_does_not_fit_its_header_is_refused() {
    for (text, offset, named) in [
        ("a,b\n1,2\n3\n", 8, "it has 1 fields instead of the 2"),
        ("a,b\n1,2,3\n", 4, "3 fields instead of the 2"),
        ("a,b\n\"1\",2,3\n", 4, "3 fields instead of the 2"),
        ("a,b\n1,\"2\n", 4, "a quote is not closed before the line ends"),
        ("a,\"b\n", 0, "a quote is not closed before the line ends"),
        ("a,b\n\"x \"y\", z\",1\n", 4, "a quote inside of a quoted field is not doubled"),
    ] {
        let (found, reason, _) = bad_record(&Case::new("t", text.as_bytes(), r#", "format": "csv""#));
        assert_eq!(found, offset, "{text}");
        assert!(reason.contains(named), "{reason}");
    }
}

#[test]
fn columns_that_are_not_there_are_named_with_those_that_are() {
    let case = |text: &str, options: &str| Case::new("t", text.as_bytes(), &format!(r#", "format": "csv" {options}"#));
    for (text, options, named) in [
        ("a,b\r1,2\n", r#", "columns": ["a"]"#, "carriage returns"),
        ("a,b\n1,2\n", r#", "columns": ["c"]"#, "it has no column \"c\"; its columns are \"a\", \"b\""),
        (
            "a;b\n1;2\n",
            r#", "columns": ["a"], "delimiter": ",""#,
            "its columns are \"a;b\" (should \"delimiter\" be \";\"? In SQL",
        ),
        ("a\u{feff} ,b\n1,2\n", r#", "columns": ["a"]"#, "its columns are \"a\\u{feff} \", \"b\""),
        ("a,a\n1,2\n", r#", "columns": ["a"]"#, "several columns \"a\""),
        ("Id,ID\n1,2\n", r#", "columns": ["id"]"#, "several columns \"id\"; its columns are \"Id\", \"ID\""),
        ("t,b\n1,2\n", r#", "columns": ["t", "T"]"#, "only one of the columns \"t\" and \"T\""),
        ("1,2\n", r#", "columns": ["a"], "header": false"#, "its first record has 2 fields, but \"columns\" names 1"),
    ] {
        let case = case(text, options);
        let error = case.read().unwrap_err();
        assert!(matches!(error, ConnectorError::Header { .. }));
        assert!(error.to_string().contains(named) && error.to_string().contains("/t\""), "{error}");
    }
    let rows = case("a,b\n1,2\n", r#", "columns": ["b", "a", "b"]"#).read().unwrap();
    assert_eq!(fields(&rows), [["2", "1", "2"]]);
    let rows = case("ID, GRÖSSE ,t,T\n1,2,3,4\n", r#", "columns": ["grösse", "Id", "T", "t"]"#).read().unwrap();
    assert_eq!(fields(&rows), [["2", "1", "4", "3"]], "letter case counts only where it has to");
    assert_eq!(case("a,b\n", "").read().unwrap(), Vec::<Vec<u8>>::new());
    assert_eq!(case("\n\n", "").read().unwrap(), Vec::<Vec<u8>>::new());
}

#[test]
fn a_changed_file_is_refused() {
    let changes: [fn(&Case); 3] = [
        |case| fs::write(&case.file, "o\n").unwrap(),
        |case| {
            let file = fs::File::options().write(true).open(&case.file).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(7)).unwrap();
        },
        |case| fs::File::options().write(true).open(&case.file).unwrap().set_len(5).unwrap(),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        for polls in 0..2 {
            let case = Case::new("t", b"one\ntwo\nthree\n", "").sized(4, 1);
            let split = &case.splits().unwrap()[0];
            let mut reader = case.reader();
            let mut offset = Vec::new();
            for _ in 0..polls {
                offset = case.poll(&mut reader, split, &offset).unwrap().1;
            }
            change(&case);
            let error = loop {
                match case.poll(&mut reader, split, &offset) {
                    Ok((_, next, finished)) => {
                        assert!(!finished, "change {number} after {polls} polls was not seen");
                        offset = next;
                    }
                    Err(error) => break error,
                }
            };
            assert!(
                matches!(error, ConnectorError::Changed { .. } | ConnectorError::FileLost { .. }),
                "{number} {polls}: {error}"
            );
        }
    }
}

#[test]
fn a_file_that_is_gone_is_named_in_the_failure() {
    let case = Case::new("t", b"one\n", "");
    let split = &case.splits().unwrap()[0];
    fs::remove_file(&case.file).unwrap();
    let failure = Failure::from(case.poll(&mut case.reader(), split, &[]).unwrap_err());
    assert_eq!(failure.kind, FailureKind::Connector);
    assert!(failure.message.contains(&case.file.display().to_string()), "{failure}");
    assert!(failure.remedy.unwrap().contains("\"lost-files\" to \"skip\""));
    let case = Case { options: case.options.replace("] ", r#"], "lost-files": "skip""#), ..case };
    assert!(case.poll(&mut case.reader(), split, &[]).unwrap().2, "the option goes on");
    assert!(case.logged()[0].contains(&case.file.display().to_string()));
}

#[test]
fn an_abandoned_poll_loses_nothing() {
    use std::task::{Context, Waker};

    use millrace_connector_api::SourceReader;
    use millrace_wire::{BatchBuilder, BatchFlags};

    let case = Case::new("t", b"one\ntwo\n", "").sized(4, 1);
    let split = &case.splits().unwrap()[0];
    let mut reader = case.reader();
    let (_, offset, _) = case.poll(&mut reader, split, &[]).unwrap();
    {
        let _entered = case.runtime.enter();
        let mut out = BatchBuilder::new(BatchFlags::default());
        let mut poll = reader.poll(split, &offset, &mut out, 1);
        let _dropped_while_it_reads = poll.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    }
    let (rows, offset, finished) = case.poll(&mut reader, split, &offset).unwrap();
    assert_eq!(texts(&rows), ["two"]);
    let mut out = BatchBuilder::new(BatchFlags::default());
    let polled = case.runtime.block_on(reader.poll(split, &offset, &mut out, 1)).unwrap();
    assert!(finished || polled.status == PollStatus::Finished);
    assert!(out.is_empty());
}

#[test]
fn a_line_of_csv_is_skipped_only_if_it_is_surely_one_bad_record() {
    for (content, options, rows_and_skipped) in [
        ("a,b\n1,\"x\n2,y\n", r#""multiline": false"#, Some((1, 1))),
        ("a,b\n1,\"x\n2,y\nz\"\n", r#""header": true"#, None),
        ("a,b\n1\n2,y\n", r#""header": true"#, Some((1, 1))),
        ("1\n2,y\n3,z\n", r#""header": false"#, None),
        ("2,y\n1\n3,z\n", r#""header": false, "columns": ["a", "b"]"#, Some((2, 1))),
    ] {
        let mut case = Case::new("t", content.as_bytes(), &format!(r#", "format": "csv", {options}"#));
        case.bad_records = BadRecords::of(NodeId(0));
        let found = case.read().ok().map(|rows| (rows.len(), case.bad_records.take().len()));
        assert_eq!(found, rows_and_skipped, "{content:?} with {options}");
    }
}
