//! Parses lines into CSV records (RFC 4180).
//!
//! Invariants:
//! - A record without quotes costs one search for delimiters and is not copied.
//! - Inside quotes a line end is data. It is kept unchanged, and allowed only if the options say so.
//! - An undoubled quote inside quotes is data if no other reading is possible. An ambiguous record is refused.

mod widths;

use memchr::{memchr, memchr_iter, memchr2};

pub use self::widths::{ExtraFields, ShortRows, Uneven, Widths};
use crate::limits::RECORD_BYTES_MAX;
use crate::line::{Line, LineEnd, Malformed};
use crate::typed::FIELDS_MAX;

/// The default delimiter of fields.
pub const DELIMITER: u8 = b',';

/// Stands for null among the fields that the file source gives to a SQL table. It is not UTF-8, so no text equals it.
pub const NULL_FIELD: &[u8] = b"\xff";

/// Precedes a value from a file's path if fields get types, because the file's notation does not apply to it.
/// It is not UTF-8, so no text begins with it.
pub const PATH_MARK: &[u8] = b"\xfe";

/// The characters with a meaning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Syntax {
    pub delimiter: u8,
    pub quote: Option<u8>,
    /// The next character is data. `0`, `n`, `r` and `t` stand for control characters.
    pub escape: Option<u8>,
    /// A field that is not unescaped: MySQL and Hive write null as `\N`.
    pub null_literal: Option<String>,
    /// Whether a line that begins with `#` is left out.
    pub has_comments: bool,
    /// Whether only a delimiter may follow a closing quote, as in Flink.
    pub is_strict: bool,
}

impl Syntax {
    pub const fn standard(delimiter: u8) -> Self {
        Self { delimiter, quote: Some(b'"'), escape: None, null_literal: None, has_comments: false, is_strict: false }
    }

    /// Returns the position of the next escape character, or of this byte.
    fn find(&self, byte: u8, text: &[u8]) -> Option<usize> {
        memchr2(byte, self.escape.unwrap_or(byte), text)
    }

    fn is_plain(&self, line: &[u8]) -> bool {
        self.quote.or(self.escape).is_none_or(|special| self.find(special, line).is_none())
    }
}

/// Splits records into fields.
pub struct CsvParser {
    syntax: Syntax,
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
    /// Whether spaces may precede the opening quote of a field.
    pub skips_spaces: bool,
}

pub struct CsvRecord<'a> {
    /// Where the record begins.
    pub position: u64,
    data: &'a [u8],
    bounds: &'a [(usize, usize)],
}

impl<'a> CsvRecord<'a> {
    /// Returns a record of one empty field.
    pub fn empty(position: u64) -> Self {
        Self { position, data: &[], bounds: &[(0, 0)] }
    }

    /// Returns the number of fields.
    #[allow(clippy::len_without_is_empty, reason = "a record has at least one field")]
    pub fn len(&self) -> usize {
        self.bounds.len()
    }

    /// Returns a field, or an empty one if it does not exist.
    #[inline]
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
    /// An empty line or a comment between records.
    Blank,
    /// A part of a record.
    Continues,
}

impl CsvParser {
    pub fn new(syntax: Syntax, multiline: bool, fields_max: usize) -> Self {
        let unquoted = Vec::new();
        let bounds = Vec::new();
        Self { syntax, multiline, fields_max, unquoted, bounds, open_since: None, stray: false, skips_spaces: false }
    }

    /// Returns whether a record has begun but not ended.
    pub fn is_open(&self) -> bool {
        self.open_since.is_some()
    }

    /// Parses the next line.
    pub fn feed<'a>(&'a mut self, line: Line<'a>) -> Result<Fed<'a>, Malformed> {
        let continues = self.is_open();
        if !continues {
            if line.content.is_empty() || self.syntax.has_comments && line.content.trim_ascii_start().starts_with(b"#")
            {
                return Ok(Fed::Blank);
            }
            self.bounds.clear();
            if self.syntax.is_plain(line.content) {
                return self.split_unquoted(line).map(Fed::Record);
            }
            self.unquoted.clear();
            self.stray = false;
        }
        let position = *self.open_since.get_or_insert(line.position);
        if self.unquoted.len() + line.content.len() > RECORD_BYTES_MAX as usize {
            return Err(Malformed::too_long(position));
        }
        if self.split_quoted(position, line.content, continues)? {
            self.open_since = None;
            return Ok(Fed::Record(CsvRecord { position, data: &self.unquoted, bounds: &self.bounds }));
        }
        if line.end == LineEnd::None || !self.multiline {
            return Err(self.unclosed(position));
        }
        self.unquoted.extend_from_slice(line.end.bytes());
        Ok(Fed::Continues)
    }

    fn split_unquoted<'a>(&'a mut self, line: Line<'a>) -> Result<CsvRecord<'a>, Malformed> {
        let mut start = 0;
        for end in memchr_iter(self.syntax.delimiter, line.content).chain([line.content.len()]) {
            if self.bounds.len() == self.fields_max {
                return Err(too_many_fields(line.position, self.fields_max));
            }
            self.bounds.push((start, end));
            start = end + 1;
        }
        Ok(CsvRecord { position: line.position, data: line.content, bounds: &self.bounds })
    }

    /// Splits a line of a record with quotes; `quoted` says whether it begins inside quotes. Returns whether the record
    /// ends with it.
    fn split_quoted(&mut self, position: u64, mut rest: &[u8], mut quoted: bool) -> Result<bool, Malformed> {
        let several_lines = quoted;
        loop {
            if !quoted && self.skips_spaces && self.syntax.delimiter != b' ' {
                rest = &rest[rest.iter().take_while(|byte| **byte == b' ').count()..];
            }
            if !quoted && rest.first().is_some_and(|first| Some(*first) == self.syntax.quote) {
                (rest, quoted) = (&rest[1..], true);
            }
            if let (true, Some(quote)) = (quoted, self.syntax.quote) {
                let closed = self.take_quoted(quote, rest, position)?;
                if self.stray && (several_lines || closed.is_none() || self.syntax.is_strict) {
                    return Err(not_doubled(position));
                }
                let Some(after) = closed else { return Ok(false) };
                rest = &rest[after..];
            }
            let end = self.take_unquoted(rest, position)?;
            // The record is ambiguous: this quote, rather than the earlier one, may be the real end of the field.
            if self.stray && rest[..end].iter().any(|byte| Some(*byte) == self.syntax.quote) {
                return Err(not_doubled(position));
            }
            if self.bounds.len() == self.fields_max {
                return Err(too_many_fields(position, self.fields_max));
            }
            self.bounds.push((self.bounds.last().map_or(0, |last| last.1), self.unquoted.len()));
            if end == rest.len() {
                return Ok(true);
            }
            (rest, quoted) = (&rest[end + 1..], false);
        }
    }

    /// Takes the text up to the next delimiter, and returns its position.
    fn take_unquoted(&mut self, text: &[u8], position: u64) -> Result<usize, Malformed> {
        let (delimiter, mut taken) = (self.syntax.delimiter, 0);
        if let Some(null) = self.syntax.null_literal.as_ref().map(String::as_bytes)
            && text.strip_prefix(null).is_some_and(|rest| rest.first().is_none_or(|next| *next == delimiter))
        {
            self.unquoted.extend_from_slice(null);
            return Ok(null.len());
        }
        loop {
            let end = self.syntax.find(delimiter, &text[taken..]).map_or(text.len(), |found| taken + found);
            self.unquoted.extend_from_slice(&text[taken..end]);
            if text.get(end).is_none_or(|next| Some(*next) != self.syntax.escape) {
                return Ok(end);
            }
            self.unquoted.push(unescaped(text.get(end + 1), position)?);
            taken = end + 2;
        }
    }

    /// Takes the text inside quotes. Returns the position after the closing quote, or `None` if the line ends before
    /// it.
    fn take_quoted(&mut self, sign: u8, text: &[u8], position: u64) -> Result<Option<usize>, Malformed> {
        let mut taken = 0;
        let mut at = 0;
        // Whether an undoubled quote has opened an inner quotation.
        let mut inner = false;
        while let Some(found) = self.syntax.find(sign, &text[at..]) {
            let quote = at + found;
            let doubled = text.get(quote + 1) == Some(&sign);
            if text[quote] != sign {
                self.unquoted.extend_from_slice(&text[taken..quote]);
                self.unquoted.push(unescaped(text.get(quote + 1), position)?);
                (taken, at) = (quote + 2, quote + 2);
            } else if doubled && !(inner && self.ends_field(&text[quote + 2..])) {
                self.unquoted.extend_from_slice(&text[taken..=quote]);
                (taken, at) = (quote + 2, quote + 2);
            } else if doubled {
                // One quote ends the inner quotation, the other the field.
                self.unquoted.extend_from_slice(&text[taken..=quote]);
                return Ok(Some(quote + 2));
            } else if self.ends_field(&text[quote + 1..]) {
                self.unquoted.extend_from_slice(&text[taken..quote]);
                return Ok(Some(quote + 1));
            } else {
                (self.stray, inner, at) = (true, !inner, quote + 1);
            }
        }
        self.unquoted.extend_from_slice(&text[taken..]);
        Ok(None)
    }

    /// Returns whether the quote before `after` closes its field. Only blanks may follow a closing quote in a field.
    fn ends_field(&self, after: &[u8]) -> bool {
        let ends = |text: &[u8]| text.first().is_none_or(|next| *next == self.syntax.delimiter);
        let blanks = after.iter().take_while(|byte| **byte == b' ').count();
        ends(after) || !self.syntax.is_strict && ends(&after[blanks..])
    }

    /// Forgets the record that has begun, so that the next line begins a new one.
    pub fn reset(&mut self) {
        self.open_since = None;
    }

    /// Parses a text that is one record, such as a message. Returns `None` if it has none.
    pub fn parse<'a>(&'a mut self, text: &'a [u8]) -> Result<Option<CsvRecord<'a>>, String> {
        let content = text.strip_suffix(b"\r\n").or_else(|| text.strip_suffix(b"\n")).unwrap_or(text);
        self.open_since = None;
        match self.feed(Line { content, position: 0, end: LineEnd::None }).map_err(|error| error.reason)? {
            Fed::Record(record) => Ok(Some(record)),
            Fed::Blank | Fed::Continues => Ok(None),
        }
    }

    /// Fails if the file ends inside a record.
    pub fn finish(&self) -> Result<(), Malformed> {
        self.open_since.map_or(Ok(()), |position| Err(self.unclosed(position)))
    }

    fn unclosed(&self, offset: u64) -> Malformed {
        let (reason, remedy) = if self.multiline {
            ("a quote is not closed before the file ends", "close the quote, or double it if it is part of the field")
        } else {
            (
                "a quote is not closed before the line ends",
                "set \"multiline\" to true (SQL: 'csv.multiline' = 'true') if quoted fields contain line breaks; \
                 otherwise close the quote, or double it",
            )
        };
        Malformed::new(offset, reason, remedy)
    }
}

fn unescaped(next: Option<&u8>, position: u64) -> Result<u8, Malformed> {
    let at_end = || {
        Malformed::new(
            position,
            "it ends with the escape character",
            "write a line break as the escape character followed by n",
        )
    };
    Ok(match next.ok_or_else(at_end)? {
        b'0' => 0,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        other => *other,
    })
}

fn not_doubled(offset: u64) -> Malformed {
    let reason = "a quote inside of a quoted field is not doubled, and so it is not clear where the field ends";
    let remedy = "double each quote inside a quoted field. If the file puts a backslash before such quotes, set \"escape\" \
                  (SQL: 'csv.escape-character' = '\\'). If its quotes are ordinary text, set \"quote\" to \"\" (SQL: \
                  'csv.disable-quote-character')";
    Malformed::new(offset, reason, remedy)
}

fn too_many_fields(offset: u64, limit: usize) -> Malformed {
    bad_field_count(offset, format!("it has more than {limit} fields"))
}

/// Returns the error for a record with a wrong number of fields.
pub fn bad_field_count(offset: u64, reason: String) -> Malformed {
    let remedy = "check \"delimiter\" (SQL: 'csv.field-delimiter'), and quote the fields that contain it. To leave out a \
                  title or a footer, set \"skip-lines\" or \"skip-prefix\" (SQL: 'csv.skip-lines', 'csv.skip-prefix'); \
                  to skip malformed records, \"undecodable\" (SQL: 'csv.ignore-parse-errors')";
    Malformed::new(offset, reason, remedy)
}

/// Parses texts of one record each into lists of fields.
pub struct CsvTexts {
    parser: CsvParser,
}

impl CsvTexts {
    pub fn new(delimiter: u8) -> Self {
        Self { parser: CsvParser::new(Syntax::standard(delimiter), true, FIELDS_MAX) }
    }

    /// Passes on the record of a text, and refuses a text with none or with several.
    pub fn read(
        &mut self,
        text: &[u8],
        mut take: impl FnMut(&CsvRecord<'_>) -> Result<(), String>,
    ) -> Result<(), String> {
        let reason = |error: Malformed| error.reason;
        self.parser.open_since = None;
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
            match self.parser.feed(Line { content, position: position as u64, end }).map_err(reason)? {
                Fed::Record(_) if is_read => return Err("it is more than one record".to_owned()),
                Fed::Record(record) => {
                    is_read = true;
                    take(&record)?;
                }
                Fed::Blank | Fed::Continues => {}
            }
            position += line.len();
        }
        self.parser.finish().map_err(reason)?;
        if is_read { Ok(()) } else { Err("it is empty".to_owned()) }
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
mod tests;
