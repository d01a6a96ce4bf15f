//! Input around the sizes of the reader's own buffers and limits.

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::FIELDS_MAX;

use super::monitored::Monitored;
use super::{Case, fields, gzip, joined, numbered, texts};
use crate::text::content::CHUNK_BYTES;
use crate::text::mark::MARK_BYTES;
use crate::text::text_form::HEAD_BYTES;

#[test]
fn a_line_end_and_a_character_may_lie_across_the_end_of_each_buffer() {
    // The last size is how far the reader searches for the first line end.
    for size in [MARK_BYTES, HEAD_BYTES, 32 * 1024, 64 * 1024, CHUNK_BYTES, 1024 * 1024] {
        for short in 1..=7 {
            let lines = ["a".repeat(size - short) + "𝄞", "b".to_owned()];
            let text = lines.join("\r\n");
            let mut files = vec![("t", text.clone().into_bytes()), ("t.gz", gzip(text.as_bytes()))];
            if size <= 64 * 1024 {
                files.push(("t", format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect()));
            }
            for (name, content) in files {
                assert!(texts(&Case::new(name, &content, "").read().unwrap()) == lines, "{name}: {size} - {short}");
            }
        }
    }
}

#[test]
fn csv_has_a_limit_of_columns() {
    let read = |count: usize| {
        let line = numbered(0..count).join(",");
        Case::new("t", joined(&[line.clone(), line]).as_bytes(), r#", "format": "csv""#).read()
    };
    assert_eq!(fields(&read(FIELDS_MAX).unwrap()), [numbered(0..FIELDS_MAX)]);
    assert!(read(FIELDS_MAX + 1).unwrap_err().to_string().contains("more than 10000 fields"));
}

#[test]
fn deeply_nested_json_needs_no_stack() {
    let line = "[".repeat(200_000) + &"]".repeat(200_000);
    assert_eq!(Case::new("t", line.as_bytes(), r#", "format": "json-lines""#).read().unwrap(), [line.into_bytes()]);
}

#[test]
fn a_zstd_frame_may_not_ask_for_more_than_128_mib() {
    let frame = |window_log: u8| [&b"\x28\xb5\x2f\xfd\0"[..], &[(window_log - 10) << 3], b"\x11\0\0a\n"].concat();
    assert_eq!(texts(&Case::new("t.zst", &frame(27), "").read().unwrap()), ["a"]);
    assert!(matches!(Case::new("t.zst", &frame(28), "").read(), Err(ConnectorError::Compression { .. })));
}

#[test]
fn a_split_is_found_among_more_rotated_logs_than_a_search_opens() {
    let mut job = Monitored::new("log*", "");
    for number in 2..200 {
        job.append(&format!("log.{number}.gz"), gzip(format!("{number}\n").as_bytes()));
    }
    assert_eq!(job.scan_and_read().len(), 198);
    job.append("log", "new\n");
    job.scan();
    job.append("log.1.gz", gzip(b"new\n"));
    job.remove("log");
    assert_eq!(job.scan_and_read(), ["new"]);
}
