//! Checks what a language gets for a batch of requests, and how its reply is divided.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::cell::RefCell;

use millrace::Result;
use millrace::batch::{BatchReader, BatchWriter, NO_TIMESTAMP};

use super::answer;

/// Returns the inputs of a language that gives this reply, and the responses.
fn exchange(requests: &[&str], reply: &str) -> Result<(Vec<String>, Vec<String>)> {
    let mut batch = BatchWriter::new(false, false);
    for request in requests {
        batch.row(NO_TIMESTAMP, &[], request.as_bytes());
    }
    let rows: Vec<_> = BatchReader::new(batch.finish())?.rows().collect();

    let inputs = RefCell::new(Vec::new());
    let language = |input: &str| -> Result<String> {
        inputs.borrow_mut().push(input.to_owned());
        Ok(reply.to_owned())
    };
    let mut out = BatchWriter::new(false, false);
    answer(&rows, &language, &mut out)?;

    let responses = BatchReader::new(out.finish())?.rows().map(|row| String::from_utf8_lossy(row.payload).into_owned());
    Ok((inputs.take(), responses.collect()))
}

#[test]
fn one_call_answers_requests_with_any_number_of_calls() {
    let requests = [
        r#"["AQ==",[["a",1]],["STRING","INT"]]"#,
        r#"["Ag==",[],["STRING","INT"]]"#,
        r#"["Aw==", [["b",null], ["c",3]], ["STRING","INT"]]"#,
    ];
    let (inputs, responses) = exchange(&requests, "1\nnull\n[3,4]").unwrap();

    assert_eq!(inputs, [r#"{"arguments":["a",1,"b",null,"c",3],"count":3,"types":["STRING","INT"]}"#]);
    assert_eq!(responses, [r#"["AQ==",[1]]"#, r#"["Ag==",[]]"#, r#"["Aw==",[null,[3,4]]]"#]);
}

#[test]
fn arguments_reach_the_language_unchanged() {
    for arguments in ["", r#""]],[""#, r#""\"]","\\","é""#, r#"[[],[1]],{"]":["["]}"#, "9007199254740993,-0.0"] {
        let (inputs, _) = exchange(&[&format!(r#"["AQ==",[[{arguments}]],[]]"#)], "1").unwrap();
        assert_eq!(inputs, [format!(r#"{{"arguments":[{arguments}],"count":1,"types":[]}}"#)]);
    }
}

#[test]
fn requests_without_calls_do_not_reach_the_language() {
    let (inputs, responses) = exchange(&[r#"["AQ==",[],["INT"]]"#], "1").unwrap();
    assert!(inputs.is_empty());
    assert_eq!(responses, [r#"["AQ==",[]]"#]);
}

#[test]
fn a_truncated_request_is_an_error() {
    let start = r#"["AQ==",[["a\"",[1]]],"#;
    for end in 0..=start.len() {
        let error = exchange(&[&start[..end]], "1").unwrap_err();
        assert!(error.to_string().contains("not a request"), "{error}");
    }
}

#[test]
fn a_wrong_number_of_results_is_an_error() {
    for reply in ["", "1\n2"] {
        let error = exchange(&[r#"["AQ==",[[1]],["INT"]]"#], reply).unwrap_err();
        assert!(error.to_string().contains("results for 1"), "{error}");
    }
}
