//! Parses lines into CSV records (RFC 4180).
//!
//! Invariants:
//! - A record without quotes costs one search for delimiters and is not copied.
//! - Inside quotes a line end is data. It is kept unchanged, and allowed only if the options say so.
//! - An undoubled quote inside quotes is data if no other reading is possible. An ambiguous record is refused.

use memchr::{memchr, memchr_iter};
use millrace_connector_api::ConnectorError;
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::encode_fields;

use super::line::{Line, LineEnd, too_long};

/// The default delimiter of fields.
pub const DELIMITER: u8 = b',';

/// Maximum number of columns.
pub const COLUMNS_MAX: usize = 10_000;

/// Splits records into fields.
pub struct CsvParser {
    delimiter: u8,
    multiline: bool,
    /// Maximum number of fields; a record with more is an error.
    fields_max: usize,
    /// The unquoted fields of a record with quotes, without separators.
    unquoted: Vec<u8>,
    /// The bounds of the fields of the last record.
    bounds: Vec<(usize, usize)>,
    /// Where the record with open quotes begins.
    open_since: Option<u64>,
    /// Whether the record has an undoubled quote inside quotes.
    stray: bool,
}

pub struct CsvRecord<'a> {
    /// Where the record begins.
    pub position: u64,
    data: &'a [u8],
    bounds: &'a [(usize, usize)],
}

impl<'a> CsvRecord<'a> {
    /// Returns the number of fields.
    #[allow(clippy::len_without_is_empty, reason = "a record has at least one field")]
    pub fn len(&self) -> usize {
        self.bounds.len()
    }

    /// Returns a field, or an empty one if it does not exist.
    pub fn field(&self, at: usize) -> &'a [u8] {
        self.bounds.get(at).map_or(&[], |&(start, end)| &self.data[start..end])
    }

    /// Returns whether the record is a line of blanks.
    pub fn is_blank(&self) -> bool {
        self.len() == 1 && !self.field(0).is_empty() && self.field(0).trim_ascii().is_empty()
    }
}

/// The result of parsing a line.
pub enum Fed<'a> {
    /// The line completes a record. Most records have only one line.
    Record(CsvRecord<'a>),
    /// An empty line between records.
    Blank,
    /// A part of a record.
    Continues,
}

impl CsvParser {
    pub fn new(delimiter: u8, multiline: bool, fields_max: usize) -> Self {
        let unquoted = Vec::new();
        let bounds = Vec::new();
        Self { delimiter, multiline, fields_max, unquoted, bounds, open_since: None, stray: false }
    }

    /// Returns whether a record has begun but not ended.
    pub fn is_open(&self) -> bool {
        self.open_since.is_some()
    }

    /// Parses the next line.
    pub fn feed<'a>(&'a mut self, path: &str, line: Line<'a>) -> Result<Fed<'a>, ConnectorError> {
        let continues = self.is_open();
        if !continues {
            if line.content.is_empty() {
                return Ok(Fed::Blank);
            }
            self.bounds.clear();
            if memchr(b'"', line.content).is_none() {
                return self.split_unquoted(path, line).map(Fed::Record);
            }
            self.unquoted.clear();
            self.stray = false;
        }
        let position = *self.open_since.get_or_insert(line.position);
        if self.unquoted.len() + line.content.len() > RECORD_BYTES_MAX as usize {
            return Err(too_long(path, position));
        }
        if self.split_quoted(path, position, line.content, continues)? {
            self.open_since = None;
            return Ok(Fed::Record(CsvRecord { position, data: &self.unquoted, bounds: &self.bounds }));
        }
        if line.end == LineEnd::None || !self.multiline {
            return Err(self.unclosed(path, position));
        }
        self.unquoted.extend_from_slice(line.end.bytes());
        Ok(Fed::Continues)
    }

    fn split_unquoted<'a>(&'a mut self, path: &str, line: Line<'a>) -> Result<CsvRecord<'a>, ConnectorError> {
        let mut start = 0;
        for end in memchr_iter(self.delimiter, line.content).chain([line.content.len()]) {
            if self.bounds.len() == self.fields_max {
                return Err(too_many_fields(path, line.position, self.fields_max));
            }
            self.bounds.push((start, end));
            start = end + 1;
        }
        Ok(CsvRecord { position: line.position, data: line.content, bounds: &self.bounds })
    }

    /// Splits a line of a record with quotes; `quoted` says whether it begins inside quotes. Returns whether the record
    /// ends with it.
    fn split_quoted(
        &mut self,
        path: &str,
        position: u64,
        mut rest: &[u8],
        mut quoted: bool,
    ) -> Result<bool, ConnectorError> {
        let several_lines = quoted;
        loop {
            if !quoted && let Some(opened) = rest.strip_prefix(b"\"") {
                (rest, quoted) = (opened, true);
            }
            if quoted {
                let closed = self.take_quoted(rest);
                if self.stray && (several_lines || closed.is_none()) {
                    return Err(not_doubled(path, position));
                }
                let Some(after) = closed else { return Ok(false) };
                rest = &rest[after..];
            }
            let end = memchr(self.delimiter, rest).unwrap_or(rest.len());
            // The record is ambiguous: this quote, rather than the earlier one, may be the real end of the field.
            if self.stray && memchr(b'"', &rest[..end]).is_some() {
                return Err(not_doubled(path, position));
            }
            self.unquoted.extend_from_slice(&rest[..end]);
            if self.bounds.len() == self.fields_max {
                return Err(too_many_fields(path, position, self.fields_max));
            }
            self.bounds.push((self.bounds.last().map_or(0, |last| last.1), self.unquoted.len()));
            if end == rest.len() {
                return Ok(true);
            }
            (rest, quoted) = (&rest[end + 1..], false);
        }
    }

    /// Takes the text inside quotes. Returns the position after the closing quote, or `None` if the line ends before
    /// it.
    fn take_quoted(&mut self, text: &[u8]) -> Option<usize> {
        let mut taken = 0;
        let mut at = 0;
        // Whether an undoubled quote has opened an inner quotation.
        let mut inner = false;
        while let Some(found) = memchr(b'"', &text[at..]) {
            let quote = at + found;
            let doubled = text.get(quote + 1) == Some(&b'"');
            if doubled && !(inner && self.ends_field(&text[quote + 2..])) {
                self.unquoted.extend_from_slice(&text[taken..=quote]);
                (taken, at) = (quote + 2, quote + 2);
            } else if doubled {
                // One quote ends the inner quotation, the other the field.
                self.unquoted.extend_from_slice(&text[taken..=quote]);
                return Some(quote + 2);
            } else if self.ends_field(&text[quote + 1..]) {
                self.unquoted.extend_from_slice(&text[taken..quote]);
                return Some(quote + 1);
            } else {
                (self.stray, inner, at) = (true, !inner, quote + 1);
            }
        }
        self.unquoted.extend_from_slice(&text[taken..]);
        None
    }

    /// Returns whether the quote before `after` closes its field. Only blanks may follow a closing quote in a field.
    fn ends_field(&self, after: &[u8]) -> bool {
        let ends = |text: &[u8]| text.first().is_none_or(|next| *next == self.delimiter);
        let blanks = after.iter().take_while(|byte| **byte == b' ').count();
        ends(after) || ends(&after[blanks..])
    }

    /// Forgets a bad line, if the next record surely begins with the next line. Returns whether it does.
    /// `unparsed` is the line if the parser has not seen it.
    pub fn forget(&mut self, unparsed: Option<&[u8]>, has_single_lines: bool) -> bool {
        if !has_single_lines {
            return !self.is_open() && unparsed.is_none_or(|line| memchr(b'"', line).is_none());
        }
        self.open_since = None;
        true
    }

    /// Fails if the file ends inside a record.
    pub fn finish(&self, path: &str) -> Result<(), ConnectorError> {
        self.open_since.map_or(Ok(()), |position| Err(self.unclosed(path, position)))
    }

    fn unclosed(&self, path: &str, offset: u64) -> ConnectorError {
        let (reason, remedy) = if self.multiline {
            ("a quote is not closed before the file ends", "close the quote, or double it if it is part of the field")
        } else {
            (
                "a quote is not closed before the line ends",
                "set \"multiline\" to true if quoted fields contain line ends; else close the quote, or double it",
            )
        };
        ConnectorError::bad_record(path, offset, reason, remedy)
    }
}

fn not_doubled(path: &str, offset: u64) -> ConnectorError {
    let reason = "a quote inside of a quoted field is not doubled, and so it is not clear where the field ends";
    ConnectorError::bad_record(path, offset, reason, "write each quote inside of a quoted field twice")
}

fn too_many_fields(path: &str, offset: u64, limit: usize) -> ConnectorError {
    bad_field_count(path, offset, &format!("more than the {limit} fields"))
}

/// Returns the error for a record with a wrong number of fields.
pub fn bad_field_count(path: &str, offset: u64, found: &str) -> ConnectorError {
    let reason = format!("it has {found} expected from the first record of the file");
    let remedy = "correct the record, or \"delimiter\", in SQL 'csv.field-delimiter'; a field that contains the delimiter needs quotes";
    ConnectorError::bad_record(path, offset, reason, remedy)
}

/// Parses texts of one record each into lists of fields.
pub struct CsvTexts {
    delimiter: u8,
    parser: CsvParser,
}

impl CsvTexts {
    pub fn new(delimiter: u8) -> Self {
        Self { delimiter, parser: CsvParser::new(delimiter, true, COLUMNS_MAX) }
    }

    /// Appends the fields of a text.
    pub fn read(&mut self, text: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let read = self.read_record(text, out);
        if read.is_err() {
            // The next text does not continue this one.
            self.parser = CsvParser::new(self.delimiter, true, COLUMNS_MAX);
        }
        read
    }

    fn read_record(&mut self, text: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        std::str::from_utf8(text).map_err(|_| "it is not UTF-8")?;
        let mut position = 0;
        let mut is_read = false;
        while position < text.len() {
            let rest = &text[position..];
            let line = memchr(b'\n', rest).map_or(rest, |end| &rest[..=end]);
            let (content, end) = match line {
                [content @ .., b'\r', b'\n'] => (content, LineEnd::CarriageReturnNewline),
                [content @ .., b'\n'] => (content, LineEnd::Newline),
                content => (content, LineEnd::None),
            };
            match self.parser.feed("", Line { content, position: position as u64, end }).map_err(reason)? {
                Fed::Record(_) if is_read => return Err("it is more than one record".to_owned()),
                Fed::Record(record) => {
                    is_read = true;
                    let fields = (0..record.len()).map(|at| record.field(at));
                    encode_fields(fields, out).map_err(|error| error.to_string())?;
                }
                Fed::Blank | Fed::Continues => {}
            }
            position += line.len();
        }
        self.parser.finish("").map_err(reason)?;
        if is_read { Ok(()) } else { Err("it is empty".to_owned()) }
    }
}

/// Returns the reason of an error, without its file position.
fn reason(error: ConnectorError) -> String {
    match error {
        ConnectorError::BadRecord { reason, .. } => reason,
        other => other.to_string(),
    }
}

/// Parses the `delimiter` option. The default is a comma.
pub fn delimiter(stated: Option<&str>) -> Result<u8, String> {
    match stated.map(str::as_bytes) {
        None => Ok(DELIMITER),
        Some([b'"' | b'\n' | b'\r']) => Err("option \"delimiter\": it cannot be a quote or a line end".to_owned()),
        Some([byte]) if byte.is_ascii() => Ok(*byte),
        Some(_) => Err("option \"delimiter\": it has to be one ASCII character".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// The records of a text, fed line by line.
    fn parse(text: &str, multiline: bool, fields_max: usize) -> Result<Vec<Vec<String>>, ConnectorError> {
        let mut parser = CsvParser::new(b',', multiline, fields_max);
        let mut records = Vec::new();
        let mut position = 0;
        for piece in text.split_inclusive('\n') {
            let (content, end) = match piece.strip_suffix("\r\n") {
                Some(content) => (content, LineEnd::CarriageReturnNewline),
                None => piece.strip_suffix('\n').map_or((piece, LineEnd::None), |content| (content, LineEnd::Newline)),
            };
            let line = Line { content: content.as_bytes(), position, end };
            if let Fed::Record(record) = parser.feed("f", line)? {
                let field = |at| String::from_utf8(record.field(at).to_vec()).unwrap();
                records.push((0..record.len()).map(field).collect());
            }
            position += piece.len() as u64;
        }
        parser.finish("f")?;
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
            let error = parse(text, true, 2).unwrap_err().to_string();
            assert!(error.contains("a quote inside of a quoted field is not doubled"), "{text:?}: {error}");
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
            assert!(error.remedy().unwrap().contains(remedy), "{text:?}: {error}");
            assert!(error.to_string().contains(&format!("at byte {offset}")), "{text:?}: {error}");
        }
    }

    #[test]
    fn a_text_is_one_record() {
        let mut texts = CsvTexts::new(b';');
        let mut read = |text: &str| {
            let mut out = Vec::new();
            texts.read(text.as_bytes(), &mut out)?;
            let fields = millrace_wire::Fields::parse(&out).unwrap();
            Ok::<_, String>(fields.iter().map(|field| String::from_utf8(field.to_vec()).unwrap()).collect::<Vec<_>>())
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
}
