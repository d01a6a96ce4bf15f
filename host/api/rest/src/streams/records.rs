//! Turns the body of a request into records.

use std::io::Write;

use axum::http::{HeaderMap, StatusCode, header};
use millrace_jobmanager::Append;
use millrace_metadata_core::AppendRules;
use millrace_types::{STREAM_RECORD_BYTES_MAX, format_bytes};
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::error::RestError;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

pub(super) fn has_json_type(headers: &HeaderMap) -> bool {
    let stated = headers.get(header::CONTENT_TYPE).and_then(|stated| stated.to_str().ok()).unwrap_or_default();
    let media_type = stated.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    media_type == "application/json" || media_type.ends_with("+json")
}

pub(super) fn without_byte_order_mark(body: &[u8]) -> &[u8] {
    body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body)
}

/// Checks a whole body, and returns its records. `is_one_value`: the request says that the body is one JSON value.
pub(super) fn of_request(
    body: Vec<u8>,
    headers: &HeaderMap,
    mut is_one_value: bool,
    rules: &AppendRules,
) -> Result<Append, RestError> {
    let content = without_byte_order_mark(&body);
    check_text(content)?;
    if rules.requires_json && rules.headers.is_some() {
        // The job gets the exact body, and has to be able to parse it as it is.
        serde_json::from_slice::<IgnoredAny>(&body).map_err(|error| {
            RestError::bad_request(format!("This stream accepts only a body that is one JSON value ({error})"))
        })?;
    } else if is_one_value {
        check_one_value(content)?;
    } else if rules.requires_json {
        is_one_value = serde_json::from_slice::<IgnoredAny>(content).is_ok();
        if !is_one_value {
            check_json_lines(content)?;
        }
    }

    match &rules.headers {
        // A redelivery may have a new signature or time, so only its body has to be the same.
        Some(kept) => {
            let lines = envelope(&body, headers, kept)?.into();
            Ok(Append { lines, content: Some(body.into()), ..Append::default() })
        }
        None => Ok(Append { lines: lines(body, is_one_value)?.into(), ..Append::default() }),
    }
}

fn check_text(body: &[u8]) -> Result<(), RestError> {
    let Err(error) = std::str::from_utf8(body) else { return Ok(()) };
    let line = memchr::memchr_iter(b'\n', body).take_while(|end| *end < error.valid_up_to()).count() + 1;
    Err(RestError::bad_request(format!("Line {line} is not UTF-8: convert it, or send binary data as Base64")))
}

fn check_one_value(body: &[u8]) -> Result<(), RestError> {
    let Err(error) = serde_json::from_slice::<IgnoredAny>(body) else { return Ok(()) };
    let advice = "to send one JSON value per line, use Content-Type: application/x-ndjson";
    Err(RestError::bad_request(format!("The body is not one JSON value ({error}): {advice}")))
}

fn check_json_lines(body: &[u8]) -> Result<(), RestError> {
    for (number, line) in (1..).zip(body.split(|byte| *byte == b'\n')) {
        // Sources skip blank lines.
        if !line.trim_ascii().is_empty()
            && let Err(error) = serde_json::from_slice::<IgnoredAny>(line)
        {
            return Err(RestError::bad_request(format!(
                "Line {number} is not valid JSON at column {}, and this stream accepts only JSON: send one JSON value, \
                 or one on each line. Nothing was appended",
                error.column()
            )));
        }
    }
    Ok(())
}

/// Returns one record with a request's headers and its exact body, which must be UTF-8.
fn envelope(body: &[u8], headers: &HeaderMap, kept: &[String]) -> Result<Vec<u8>, RestError> {
    let too_large = || {
        let limit = format_bytes(STREAM_RECORD_BYTES_MAX as u64);
        let text = format!("This stream stores a request as one JSON record, which would exceed the limit of {limit}");
        RestError::new(StatusCode::PAYLOAD_TOO_LARGE, text)
    };

    let mut values = Map::new();
    for name in kept.iter().filter(|name| headers.contains_key(*name)) {
        let all: Vec<_> = headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
        values.insert(name.clone(), Value::from(all.join(", ")));
    }

    // Escaping can make a body six times as long, so it is written into a buffer of the most that may be needed.
    let start = format!(r#"{{"headers":{},"body":"#, Value::Object(values));
    let mut record = vec![0; STREAM_RECORD_BYTES_MAX.min(start.len() + 6 * body.len() + 3)];
    let mut free = &mut record[..];
    free.write_all(start.as_bytes()).map_err(|_| too_large())?;
    serde_json::to_writer(&mut free, &String::from_utf8_lossy(body)).map_err(|_| too_large())?;
    free.write_all(b"}").map_err(|_| too_large())?;

    let unused = free.len();
    Ok([&record[..record.len() - unused], b"\n"].concat())
}

/// Turns a body into records that each end with a line feed.
fn lines(mut body: Vec<u8>, is_one_value: bool) -> Result<Vec<u8>, RestError> {
    if body.starts_with(BYTE_ORDER_MARK) {
        body.drain(..BYTE_ORDER_MARK.len());
    }
    if is_one_value {
        // In JSON, line breaks stand only between tokens.
        body.retain(|byte| !matches!(byte, b'\r' | b'\n'));
    }
    if body.last().is_some_and(|last| *last != b'\n') {
        body.push(b'\n');
    }
    let (mut start, mut kept) = (0, 0);
    for line in 1.. {
        let Some(length) = memchr::memchr(b'\n', &body[start..]) else { break };
        let record = body[start..start + length].strip_suffix(b"\r").map_or(length, <[u8]>::len);
        if record > STREAM_RECORD_BYTES_MAX {
            let text = format!(
                "Line {line} is longer than the record size limit of {}",
                format_bytes(STREAM_RECORD_BYTES_MAX as u64)
            );
            return Err(RestError::new(StatusCode::PAYLOAD_TOO_LARGE, text));
        }
        if kept < start {
            body.copy_within(start..start + record, kept);
        }
        body[kept + record] = b'\n';
        (start, kept) = (start + length + 1, kept + record + 1);
    }
    body.truncate(kept);
    // The stream keeps recent records in memory, and counts only their length.
    body.shrink_to_fit();
    Ok(body)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_body_has_the_lines_that_the_standard_library_finds(text in "([aé ]|\r\n|\n|\ra)*") {
            let expected: String = text.lines().map(|line| format!("{line}\n")).collect();
            prop_assert_eq!(lines(format!("\u{feff}{text}").into(), false).unwrap(), expected.as_bytes());
        }
    }

    #[test]
    fn a_json_value_becomes_one_line_and_keeps_its_digits() {
        let body = "{\r\n \"a\": \"x\\ny\",\n \"n\": 12345678901234567890123.10}\n";
        assert_eq!(lines(body.into(), true).unwrap(), b"{ \"a\": \"x\\ny\", \"n\": 12345678901234567890123.10}\n");
    }

    #[test]
    fn a_json_stream_takes_one_value_or_one_on_each_line() {
        let rules = AppendRules { requires_json: true, ..AppendRules::default() };
        let records = |body: &str| of_request(body.into(), &HeaderMap::new(), false, &rules).map(|append| append.lines);

        assert_eq!(records("{\n \"a\": 1\n}").unwrap(), "{ \"a\": 1}\n");
        assert_eq!(records("1\r\n\n[2]").unwrap(), "1\n\n[2]\n");
        let refusal = records("1\noops\n").unwrap_err().into_body().errors.concat();
        assert!(refusal.starts_with("Line 2 is not valid JSON"), "{refusal}");
    }

    #[test]
    fn a_json_stream_that_keeps_the_exact_body_takes_only_one_plain_value() {
        let rules = AppendRules { requires_json: true, headers: Some(Vec::new()), key_header: None };
        let is_taken = |body: &str| of_request(body.into(), &HeaderMap::new(), false, &rules).is_ok();
        assert_eq!(["{\n}\n", "1\n2\n", "\u{feff}{}", ""].map(is_taken), [true, false, false, false]);
    }

    proptest! {
        #[test]
        fn an_envelope_has_the_exact_body(body in "(\u{feff}|\r|\n|\x01|\"|\\\\|é|a)*") {
            let mut headers = HeaderMap::new();
            for (name, value) in [("x-a", "1"), ("x-a", "2"), ("x-other", "3")] {
                headers.append(name, value.parse().unwrap());
            }

            let record = envelope(body.as_bytes(), &headers, &["x-a".to_owned(), "x-absent".to_owned()]).unwrap();
            prop_assert_eq!(memchr::memchr(b'\n', &record), Some(record.len() - 1));
            let expected = serde_json::json!({ "headers": { "x-a": "1, 2" }, "body": body });
            prop_assert_eq!(serde_json::from_slice::<Value>(&record).unwrap(), expected);
        }
    }

    #[test]
    fn the_size_of_an_envelope_counts_after_escaping() {
        let status = |byte| {
            envelope(&vec![byte; STREAM_RECORD_BYTES_MAX / 2], &HeaderMap::new(), &[]).err().map(|error| error.status())
        };
        assert_eq!([status(b'a'), status(b'\n')], [None, Some(StatusCode::PAYLOAD_TOO_LARGE)]);
    }
}
