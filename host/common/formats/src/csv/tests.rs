//! The syntax of CSV, case by case.

#![allow(clippy::unwrap_used, reason = "tests")]
use super::*;

/// The records of a text, fed line by line.
fn parse(text: &str, multiline: bool, fields_max: usize) -> Result<Vec<Vec<String>>, Malformed> {
    let mut parser = CsvParser::new(Syntax::standard(b','), multiline, fields_max);
    let mut records = Vec::new();
    let mut position = 0;
    for piece in text.split_inclusive('\n') {
        let (content, end) = match piece.strip_suffix("\r\n") {
            Some(content) => (content, LineEnd::CarriageReturnNewline),
            None => piece.strip_suffix('\n').map_or((piece, LineEnd::None), |content| (content, LineEnd::Newline)),
        };
        let line = Line { content: content.as_bytes(), position, end };
        if let Fed::Record(record) = parser.feed(line)? {
            let field = |at| String::from_utf8(record.field(at).to_vec()).unwrap();
            records.push((0..record.len()).map(field).collect());
        }
        position += piece.len() as u64;
    }
    parser.finish()?;
    Ok(records)
}

#[test]
fn records_are_read_as_the_rfc_says() {
    for (text, expected) in [
        ("a,b\nc,d", vec![vec!["a", "b"], vec!["c", "d"]]),
        ("a,\r\n,\r\n\r\n", vec![vec!["a", ""], vec!["", ""]]),
        ("\"a,b\",c\n", vec![vec!["a,b", "c"]]),
        ("\"a \"\"b\"\"\",\"\"\r\n\"\"\n", vec![vec!["a \"b\"", ""], vec![""]]),
        ("a\"b,c\n", vec![vec!["a\"b", "c"]]),
        ("a\rb,\"c\rd\"\n", vec![vec!["a\rb", "c\rd"]]),
        ("\"a\" , b\n", vec![vec!["a ", " b"]]),
    ] {
        for multiline in [false, true] {
            assert_eq!(parse(text, multiline, 2).unwrap(), expected, "{text:?}");
        }
    }
    let text = "\"a\r\n\n\r\nb\",x\ny,\"\n\"";
    assert_eq!(parse(text, true, 2).unwrap(), [["a\r\n\n\r\nb", "x"], ["y", "\n"]]);
}

#[test]
fn quotes_that_nobody_doubled_stay_in_the_text() {
    for (text, expected) in [
        ("1,\"5\" pipe\"\r\n", ["1", "5\" pipe"]),
        ("\"said \"hi\" twice\",2\n", ["said \"hi\" twice", "2"]),
        ("\"said \"hi\"\",2\n", ["said \"hi\"", "2"]),
        ("1,\"said \"hi\"\"", ["1", "said \"hi\""]),
        ("\"5\" or \"\"6\"\"\",\"\"\"7\"\"\"\n", ["5\" or \"6\"", "\"7\""]),
    ] {
        for multiline in [false, true] {
            assert_eq!(parse(text, multiline, 2).unwrap(), [expected], "{text:?}");
        }
    }
    for text in ["\"said \"yes\", ok\",1\n", "\"a\"b,c\n", "\"a\nb\"c\",d\n", "1,\"a \"b\n2,\"c\"\n"] {
        let error = parse(text, true, 2).unwrap_err().reason;
        assert!(error.contains("a quote inside of a quoted field is not doubled"), "{text:?}: {error:?}");
    }
}

#[test]
fn what_is_wrong_says_where_and_what_to_do() {
    for (text, multiline, offset, remedy) in [
        ("a,b\n\"c,d\ne\",f\n", false, 4, "multiline"),
        ("a,b\n\"c,d", true, 4, "close the quote"),
        ("a,b\n\"c,d\n\n", true, 4, "close the quote"),
        ("a,b\n\"c\",d,e\n", true, 4, "delimiter"),
        ("a,b\nc,d,e\n", false, 4, "delimiter"),
        ("a,b\n\"c\",d,", true, 4, "delimiter"),
    ] {
        let error = parse(text, multiline, 2).unwrap_err();
        assert!(error.remedy.contains(remedy), "{text:?}: {error:?}");
        assert_eq!(error.position, offset, "{text:?}: {error:?}");
    }
}

#[test]
fn a_text_is_one_record() {
    let mut texts = CsvTexts::new(b';');
    let mut read = |text: &str| {
        let mut out = Vec::new();
        texts.read(text.as_bytes(), |record| {
            out.extend((0..record.len()).map(|at| String::from_utf8(record.field(at).to_vec()).unwrap()));
            Ok(())
        })?;
        Ok::<_, String>(out)
    };
    assert_eq!(read("a;\"b;c\";").unwrap(), ["a", "b;c", ""]);
    assert!(read("a;\"b").unwrap_err().contains("a quote is not closed"));
    assert_eq!(read("a;\"b\r\nc\"\r\n").unwrap(), ["a", "b\r\nc"], "an error is forgotten");
    for (text, wrong) in [("", "empty"), ("\n", "empty"), ("a;b\nc;d", "more than one record")] {
        assert!(read(text).unwrap_err().contains(wrong), "{text:?}");
    }
    assert_eq!(delimiter(None).unwrap(), b',');
    assert!(delimiter(Some("\"")).is_err() && delimiter(Some("::")).is_err());
}
