//! The same text as saved by different programs.

use super::{Case, fields, texts};

/// Returns a text as saved with different line ends, marks and encodings.
fn ways_to_save(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{text}");
    let windows = text.replace('\n', "\r\n");
    let mac = text.replace('\n', "\r");
    vec![
        ("plain", text.into()),
        ("a byte order mark", marked.clone().into()),
        ("CRLF", windows.into()),
        ("mixed line ends", text.replacen('\n', "\r\n", 1).into()),
        ("CR", mac.clone().into()),
        ("CR and a byte order mark", format!("\u{feff}{mac}").into()),
        ("no final line end", text.trim_end().into()),
        ("UTF-16, little endian", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("UTF-16, big endian", marked.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        ("UTF-16 with CR", format!("\u{feff}{mac}").encode_utf16().flat_map(u16::to_le_bytes).collect()),
    ]
}

/// Reads a text in every saved form, whole and in splits, from every offset.
fn read_all(text: &str, options: &str, check: impl Fn(&[Vec<u8>], &str)) {
    for (way, file) in ways_to_save(text) {
        for (split_size, chunk_bytes) in [(1 << 20, 1 << 16), (5, 3)] {
            let options = format!(r#", "split-size": {split_size} {options}"#);
            let case = Case::new("t", &file, &options).sized(chunk_bytes, 1);
            let rows = case.read().unwrap_or_else(|error| panic!("{way}: {error}"));
            check(&rows, way);
            case.check(&rows).unwrap();
        }
    }
}

#[test]
fn a_text_has_the_same_lines_however_it_was_saved() {
    read_all("the cät\n\nthe dog 🐕\n", "", |rows, way| {
        assert_eq!(texts(rows), ["the cät", "", "the dog 🐕"], "{way}");
    });
}

#[test]
fn json_lines_are_the_same_however_they_were_saved() {
    read_all("{\"a\":\"ä\"}\n7\n", r#", "format": "json-lines""#, |rows, way| {
        assert_eq!(texts(rows), ["{\"a\":\"ä\"}", "7"], "{way}");
    });
}

#[test]
fn csv_has_the_same_records_however_it_was_saved() {
    let text = "id,name,city\n1,Zoë,Köln\n   \n2,\"Smith, J.\",Paris\n3,Ann,\"New \"\"York\"\"\"\n";
    let expected = [["Zoë", "1"], ["Smith, J.", "2"], ["Ann", "3"]];
    read_all(text, r#", "format": "csv", "columns": ["name", "id"]"#, |rows, way| {
        assert_eq!(fields(rows), expected, "{way}");
    });
    let spaced = text.replacen("id,name,city", "id , name,city", 1);
    read_all(&spaced, r#", "format": "csv", "columns": ["name", "id"]"#, |rows, way| {
        assert_eq!(fields(rows), expected, "{way}, blanks in the header");
    });
}

#[test]
fn quoted_line_ends_do_not_tell_how_lines_end() {
    for (text, expected) in [
        ("a,b\r\"1\n2\",3\r", ["1\n2", "3"]),
        ("a,b\n\"1\r2\",3\n", ["1\r2", "3"]),
        ("\"a\n\",b\r\"1\r2\",3", ["1\r2", "3"]),
    ] {
        let case = Case::new("t", text.as_bytes(), r#", "format": "csv", "multiline": true"#).sized(3, 1);
        assert_eq!(fields(&case.read().unwrap()), [expected], "{text:?}");
    }
}

#[test]
fn progress_bars_are_no_old_text() {
    let text = format!("{}\ndone\n", "10%\r".repeat(5_000));
    assert_eq!(Case::new("t", text.as_bytes(), "").read().unwrap().len(), 2);
}

#[test]
fn what_says_that_it_is_utf_16_and_is_not_is_refused() {
    let case = Case::new("t", b"\xff\xfea\0\n", "");
    let error = case.read().unwrap_err();
    assert!(error.to_string().contains("UTF-16LE") && error.remedy().unwrap().contains("UTF-8"), "{error}");
    let case = Case::new("t", b"a\0\n\0", "");
    assert!(case.read().unwrap_err().to_string().contains("UTF-16 without a byte order mark"));
}
