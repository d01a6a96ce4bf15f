//! Malformed records, JSON layouts, encodings and path columns, in combination with splits, restarts and growth.

use std::collections::BTreeMap;
use std::fs::File;
use std::time::{Duration, UNIX_EPOCH};

use millrace_connector_api::SourceReader;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::monitored::{Monitored, NONE};
use super::{Case, Rows, fields, gzip, texts};
use crate::source::split::FileSplit;

const JSON: &str = r#", "format": "json""#;
const SKIP: &str = r#", "undecodable": "skip""#;
const CSV: &str = r#", "format": "csv", "multiline": true"#;

/// Returns the rows and the counters, after checking that reading can resume from every offset.
pub(super) fn read_counting(case: &Case) -> (Rows, BTreeMap<String, u64>) {
    let mut reader = case.reader();
    let mut rows = Vec::new();
    for split in case.splits().unwrap() {
        let (mut offset, mut is_finished) = (Vec::new(), false);
        while !is_finished {
            let more;
            (more, offset, is_finished) = case.poll(&mut reader, &split, &offset).unwrap();
            rows.extend(more);
        }
    }
    case.check(&rows).unwrap();
    (rows, reader.take_counts().into_iter().collect())
}

fn values(rows: &Rows) -> Vec<Value> {
    rows.iter().map(|row| serde_json::from_slice(row).unwrap()).collect()
}

fn laid_out(records: &[Value], layout: usize) -> String {
    let compact: Vec<String> = records.iter().map(Value::to_string).collect();
    let pretty: Vec<String> = records.iter().map(|record| format!("{record:#}")).collect();
    match layout {
        0 => compact.join("\n"),
        1 => compact.concat(),
        2 => pretty.join("\n"),
        3 => json!(records).to_string(),
        4 => format!("{:#}\n", json!(records)).replace('\n', "\r\n"),
        5 => records.chunks(2).flat_map(|pair| [json!(pair).to_string(), "\n".to_owned()]).collect(),
        _ => format!("```json\n// [\"{{\n[ /* ] */ {},\n]\n```\n", pretty.join(", ").replace("\n}", ", // }\n}")),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 2_000 } else { 100 }))]
    #[test]
    fn json_has_the_same_records_in_every_layout_and_however_it_grows(
        strings in prop::collection::vec(r#"[\]\[{}",:/*\\ é\n]{0,5}"#, 1..6), layout in 0usize..7,
        is_compressed: bool, skips: bool, chunk_bytes in 5usize..80,
        pieces in prop::collection::vec((1usize..40, any::<bool>()), 0..12),
    ) {
        let records: Vec<Value> = strings.iter().map(|text| json!({"a": [{"b": text}, {}, 1], "c": text})).collect();
        let text = laid_out(&records, layout).into_bytes();
        let (name, content) = if is_compressed { ("a.gz", gzip(&text)) } else { ("a", text) };
        let options = format!(r#"{JSON}, "split-size": 30 {}"#, if skips { SKIP } else { "" });

        let (rows, counts) = read_counting(&Case::new(name, &content, &options).sized(chunk_bytes, 1));
        prop_assert_eq!(&values(&rows), &records);
        prop_assert!(counts.is_empty());

        let mut job = Monitored::new("", &format!(r#"{options}, "last-line-timeout": "1 h""#));
        let mut rest = &content[..];
        for (length, restarts) in pieces {
            job.append(name, rest.split_off(..length.min(rest.len())).unwrap());
            job.scan();
            if restarts {
                job.restart();
            }
            job.try_read().unwrap();
        }
        job.append(name, rest);
        job.scan();
        job.reader.drain();
        job.try_read().unwrap();
        prop_assert_eq!(values(&job.rows), records);
        prop_assert_eq!(job.case.logged(), NONE);
    }

    #[test]
    fn exactly_the_bad_csv_records_are_skipped(
        kinds in prop::collection::vec(0usize..8, 0..12), is_compressed: bool, chunk_bytes in 3usize..50,
    ) {
        const GOOD: [&str; 3] = ["plain", "a\n7,b,c\n\nd", "say \"hi\", twice"];
        const BAD: [&[u8]; 5] = [b"\"stray,x", b"a,b,c", b"\"a\n7,b\",c,d", b"\"caf\xe9\n7,b\",c", b"short"];

        let mut text = b"id,note,last\n".to_vec();
        let mut expected = Vec::new();
        for (id, kind) in kinds.iter().enumerate() {
            if let Some(note) = GOOD.get(*kind) {
                text.extend(format!("{id},\"{}\",z\n", note.replace('"', "\"\"")).bytes());
                expected.push([id.to_string(), (*note).to_owned(), "z".to_owned()]);
            } else {
                text.extend([b"0,", BAD[kind - GOOD.len()], b"\n"].concat());
            }
        }

        let (name, content) = if is_compressed { ("a.gz", gzip(&text)) } else { ("a", text) };
        let (rows, counts) = read_counting(&Case::new(name, &content, &format!("{CSV}{SKIP}")).sized(chunk_bytes, 1));
        let skipped = counts.get("numRecordsSkipped").copied().unwrap_or(0);
        prop_assert_eq!(skipped, (kinds.len() - expected.len()) as u64);
        prop_assert_eq!(fields(&rows), expected);
    }

    #[test]
    fn any_text_is_read_to_its_end_if_bad_records_are_skipped(text in r#"[\]\[{}",:/*\\`a1 \n\r\x0b]{0,40}"#, format in 0usize..3) {
        let table = format!(r#"{CSV}, "table": true, "header": false, "columns": ["a", "b"]"#);
        let options = [JSON, r#", "format": "json", "multiline": true"#, &table][format];
        let case = Case::new("a", text.as_bytes(), &format!(r#"{options}{SKIP}, "split-size": 9"#)).sized(7, 1);

        // The one exception is a record that may hide others, which must not be skipped.
        if let Err(error) = case.read() {
            prop_assert!(error.to_string().contains("not clear where the next record begins"), "{error}");
        }
    }
}

#[test]
fn a_damaged_json_record_costs_only_itself() {
    for bad_at in 0..3 {
        let record = |id| json!({"id": id, "tags": [{"k": if id == bad_at { "bad" } else { "ok" }}], "z": id + 70});
        let mut records: Vec<Value> = (0..3).map(record).collect();
        let files = [0, 2, 4].map(|layout| laid_out(&records, layout));
        records.remove(bad_at);

        for text in files {
            let at = text.find("bad").unwrap();
            let after = |from: usize, sign: char| from + text[from..].find(sign).unwrap();
            let opening = text[..at].rfind('[').unwrap();
            let lost = [after(at, '"'), after(at, '}'), after(at, ']'), after(after(at, 'z'), '}'), opening];

            for (position, byte) in lost.map(|position| (position, b' ')).into_iter().chain([(at, 0xe9)]) {
                let mut damaged = text.clone().into_bytes();
                damaged[position] = byte;
                let shown = String::from_utf8_lossy(&damaged);
                assert!(Case::new("a", &damaged, JSON).read().is_err(), "{shown}");

                let (rows, counts) = read_counting(&Case::new("a", &damaged, &format!("{JSON}{SKIP}")));
                assert_eq!((&values(&rows), counts["numRecordsSkipped"]), (&records, 1), "{shown}");
            }
        }
    }
}

#[test]
fn a_truncated_array_is_an_error() {
    for text in ["[", "[{}", "[{},\n", "[{},{\"a\""] {
        let error = Case::new("a", text.as_bytes(), JSON).read().unwrap_err();
        assert!(error.to_string().contains("closed"), "{text}: {error}");
    }
}

#[test]
fn json_splits_of_earlier_releases_still_go_by_lines() {
    let mut case = Case::new("a", b"[{},{},{}]\n[{}]\n", r#", "format": "json-lines", "split-size": 6"#);
    let mut first = case.splits().unwrap().remove(0);
    first.truncate(first.len() - 2);
    assert!(!FileSplit::decode(&first).unwrap().origin.may_be_document);

    case.options = case.options.replace("json-lines", "json");
    assert_eq!(texts(&case.read_split(&first, &[]).unwrap().0), ["[{},{},{}]"]);
}

#[test]
fn a_log_whose_first_line_is_broken_is_still_read_line_by_line() {
    for first in ["{", "{\"a\":", "{\"a\":[", "{\"a\":\"b", "[INFO] started", "b\"}"] {
        let mut job = Monitored::new("", &format!("{JSON}{SKIP}"));
        job.append("a", format!("{first}\n{{}}\n{{}}\n"));
        assert_eq!(job.scan_and_read(), ["{}", "{}"], "{first}");
    }
}

#[test]
fn a_stray_quote_does_not_hold_up_a_log() {
    let mut job = Monitored::new("", &format!("{CSV}{SKIP}"));
    for text in ["a,b\n1,\"x\n2,y\n", "3,z\n"] {
        job.append("a", text);
        job.scan();
        job.try_read().unwrap();
    }

    File::open(job.path("a")).unwrap().set_modified(UNIX_EPOCH).unwrap();
    job.try_read().unwrap();
    assert_eq!(fields(&job.rows), [["2", "y"], ["3", "z"]]);
    assert_eq!(job.reader.take_counts(), [("numRecordsSkipped".to_owned(), 1)]);
}

#[test]
fn a_slowly_written_csv_file_has_no_timeout_that_would_split_its_last_line() {
    let mut job = Monitored::new("", CSV);
    job.append("a", "a,b\n1,2");
    let file = File::open(job.path("a")).unwrap();
    // Not every file system records when a file was created.
    let Ok(created) = file.metadata().unwrap().created() else { return };

    file.set_modified(created + Duration::from_secs(2)).unwrap();
    assert_eq!(job.scan_and_read(), NONE);
    assert!(job.reader.is_ready(&job.splits[0].0), "only a line with a timeout holds the watermark");

    job.append("a", "3\n");
    file.set_modified(created + Duration::from_secs(20)).unwrap();
    job.scan();
    job.try_read().unwrap();
    assert_eq!(fields(&job.rows), [["1", "23"]]);
    assert_eq!(job.case.logged(), NONE);
}

#[test]
fn lines_above_a_header_are_not_dropped_if_they_may_be_data() {
    let case = Case::new("a", b"1,2\na,b\n3,4\n", r#", "format": "csv", "columns": ["a"]"#);
    assert!(case.read().unwrap_err().to_string().contains("skip-lines"));
}

#[test]
fn an_invalid_sequence_in_another_encoding_costs_only_its_line() {
    let case = Case::new("a", b"\x95\x5c\n\x81\n\x82\xa0\n", &format!(r#", "charset": "Shift_JIS"{SKIP}"#));
    let (rows, counts) = read_counting(&case.sized(2, 1));
    assert_eq!(texts(&rows), ["表", "あ"]);
    assert_eq!(counts["numRecordsSkipped"], 1);
}

const TABLE: &str = r#", "format": "csv", "multiline": true, "table": true"#;

fn read_text(name: &str, text: &str, options: &str) -> (Rows, BTreeMap<String, u64>) {
    read_counting(&Case::new(name, text.as_bytes(), options).sized(5, 1))
}

#[test]
fn rows_between_a_stray_quote_and_an_inch_mark_are_read_or_counted() {
    for header in ["a,b,c\n", ""] {
        let options = format!(r#"{TABLE}{SKIP}, "columns": ["a", "b", "c"], "header": {}"#, !header.is_empty());
        for (first, read, skipped) in [("1,\"x,p", 3, 1), ("1,\"x", 1, 3)] {
            let (rows, counts) = read_text("a", &format!("{header}{first}\n2,y,p\n3,z,5\"\n4,k,p"), &options);
            assert_eq!((rows.len(), counts["numRecordsSkipped"]), (read, skipped), "{header}{first}");
        }
    }
}

#[test]
fn a_broken_element_does_not_silently_take_the_rest_of_its_line() {
    let options = format!("{JSON}{SKIP}");
    let (rows, counts) = read_text("a", r#"[{"a":1},{"a":2,"c":{"d":1,{"a":3},{"a":4}]"#, &options);
    assert_eq!((rows.len(), counts["numRecordsSkipped"]), (3, 1));

    for text in [
        r#"[{"a":2,"c":[1,{"a":3},{"a":4}]"#,
        r#"[{"a":"x}, {"a":3}]"#,
        r#"[{"a":"5" x"},{"a":3},{"a":"6" x"}]"#,
        r#"[{"a":2,"c":[1,{"b":3},{"d":4}]"#,
        r#"[{"a":"5" x"},{"b":3},{"c":"6" x"}]"#,
    ] {
        let error = Case::new("a", text.as_bytes(), &options).read().unwrap_err();
        assert!(error.to_string().contains("next record"), "{error}");
    }
}

#[test]
fn a_first_line_that_only_begins_like_a_document_invents_no_rows() {
    for first in ["[1] started", "[1] [2] started", "[] started", r#"{"a":98},{"a":99}]}"#] {
        let (rows, counts) = read_text("a", &format!("{first}\n{{}}\nretry, {{}}\n"), &format!("{JSON}{SKIP}"));
        assert_eq!((rows.len(), counts["numRecordsSkipped"]), (1, 2), "{first}");
    }
}

#[test]
fn a_doubled_carriage_return_is_data_only_inside_quotes() {
    let options = format!(r#"{CSV}, "columns": ["a", "b"]"#);
    let (rows, _) = read_text("a", "a,b\r\r\n1,x\r\r\n2,\"y\r\r\nz\"\r\r\n", &options);
    assert_eq!(fields(&rows), [["1", "x"], ["2", "y\r\r\nz"]]);
}

#[test]
fn a_path_value_is_not_silently_replaced() {
    let options = format!(r#"{TABLE}, "columns": ["a", "b"], "header": false"#);
    assert!(read_text("b=x/f", "1,\n2,", &options).0[0].ends_with(b"1\xfex"));
    assert!(read_text("b=NULL/f", "1", &options).0[0].ends_with(b"1\xfeNULL"));
    assert!(read_text("b=x/f", "1,x", &options).1.is_empty());
    assert_eq!(read_text("b=x/f", "1,extra", &options).1["numFilesContradictingPath"], 1);

    let (rows, _) = read_text("b=x/f", "{\"b\":\"y\"}\n{\"c\":{\"b\":1}}", &format!(r#"{JSON}, "columns": ["b"]"#));
    assert_eq!(values(&rows), [json!({"b": "y"}), json!({"b": "x", "c": {"b": 1}})]);
}

#[test]
fn empty_csv_rows_are_counted_or_kept() {
    let options = format!(r#"{TABLE}, "columns": ["a"]"#);
    for text in ["a,b\n1,x\n,\n\n2,y\n", "a\n1\n\n3\n"] {
        let (rows, counts) = read_text("a", text, &format!(r#"{options}, "skip-empty-rows": true"#));
        assert_eq!((rows.len(), counts["numEmptyRowsSkipped"]), (2, 1));
        assert_eq!(read_text("a", text, &options).0.len(), 3);
    }
}

#[test]
fn concatenated_json_files_may_have_byte_order_marks() {
    for (part, options) in [("{}\n", JSON), ("[{}]\n", JSON), ("{}\n", r#", "format": "json-lines""#)] {
        assert_eq!(texts(&read_text("a", &format!("\u{feff}{part}").repeat(2), options).0), ["{}", "{}"]);
    }
}

#[test]
fn an_array_that_is_saved_with_further_elements_gives_each_once() {
    let records: Vec<Value> = (0..4).map(|id| json!({"id": id, "text": "x".repeat(400)})).collect();
    for (layout, ending, keeps_up) in [(3, "", true), (3, "\n", true), (3, "\n", false), (4, "", true)] {
        let mut job = Monitored::new("", JSON);
        for count in 1..=records.len() {
            std::fs::write(job.path("a"), laid_out(&records[..count], layout) + ending).unwrap();
            job.scan();
            if keeps_up {
                job.try_read().unwrap();
            }
        }
        job.try_read().unwrap();
        assert_eq!(values(&job.rows), records);
    }
}

#[test]
fn lines_with_the_skip_prefix_do_not_decide_the_layout() {
    for (text, has_header) in [("# by x, on y, at z\na,b\n1,2\n", true), ("# by x\n1,2\n", false)] {
        let options = format!(r##"{CSV}, "columns": ["a", "b"], "header": {has_header}, "skip-prefix": "#""##);
        let (rows, _) = read_counting(&Case::new("a", text.as_bytes(), &options));
        assert_eq!(fields(&rows), [["1", "2"]], "{text}");
    }
}
