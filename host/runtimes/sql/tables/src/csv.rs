//! Flink's format `csv`.

use millrace_formats::csv::{CsvParser, ExtraFields, NULL_FIELD, PATH_MARK, ShortRows, Syntax, Widths};
use sql_scalar::{Cell, Field, Row, Type, Value};

use crate::dialect::{Decimals, Dialect};
use crate::native::Native;
use crate::notation::Notation;
use crate::options::Options;
use crate::printer::Printer;
use crate::table::TableError;
use crate::{nulled, text};

pub const SHORT_ROWS: [&str; 2] = ["fail", "pad"];
pub const EXTRA_FIELDS: [&str; 3] = ["fail", "ignore-empty", "ignore"];

/// Flink quotes a longer text without looking at it.
const UNQUOTED_CHARS_MAX: usize = 24;

#[derive(Clone)]
pub struct Csv {
    pub delimiter: u8,
    pub allows_comments: bool,
    pub is_file: bool,
    /// Whether readers leave out a line that has only delimiters.
    pub skips_empty_rows: bool,
    /// The number of fields after the record's own, in which the host gives its partition.
    pub partitions: usize,
    pub has_header: bool,
    pub widths: Widths,
    /// What the names of the options begin with, such as `value.csv.`.
    pub prefix: String,
    trims_spaces: bool,
    has_empty_strings: bool,
    /// Whether a sink writes each record on one line, so that a line break in a field must be escaped.
    pub has_lines: bool,
    pub dialect: Dialect,
    pub quote: Option<u8>,
    escape: Option<u8>,
    element_delimiter: String,
    null_literal: Option<String>,
}

impl Csv {
    pub fn from_options(options: &Options<'_>, prefix: &str) -> Result<Self, TableError> {
        let key = |name: &str| format!("{prefix}{name}");
        let quote = character(options, &key("quote-character"))?.unwrap_or(b'"');
        let is_plain = options.flag(&key("write-bigdecimal-in-scientific-notation"))? == Some(false);
        let element_delimiter = options.text(&key("array-element-delimiter")).unwrap_or(";").to_owned();
        if element_delimiter.is_empty() {
            return Err(options.invalid(&key("array-element-delimiter"), "at least one character"));
        }
        Ok(Self {
            delimiter: character(options, &key("field-delimiter"))?.unwrap_or(b','),
            allows_comments: options.is_on(&key("allow-comments"))?,
            dialect: Dialect {
                decimals: if is_plain { Decimals::Plain } else { Decimals::Scientific },
                ignores_errors: options.is_on(&key("ignore-parse-errors"))?,
                is_exact: options.is_on(&key("exact-values"))?,
                notation: Some(Notation::from_options(options, prefix)?),
                ..Dialect::FLINK
            },
            quote: (!options.is_on(&key("disable-quote-character"))?).then_some(quote),
            escape: character(options, &key("escape-character"))?,
            is_file: false,
            has_header: false,
            widths: widths(options, prefix)?,
            prefix: prefix.to_owned(),
            partitions: 0,
            skips_empty_rows: false,
            trims_spaces: options.is_on(&key("trim-spaces"))?,
            has_empty_strings: !options.is_on(&key("empty-string-as-null"))?,
            has_lines: false,
            element_delimiter,
            null_literal: options.text(&key("null-literal")).map(str::to_owned),
        })
    }

    /// Returns whether the syntax is that of RFC 4180.
    pub fn is_standard(&self) -> bool {
        self.quote == Some(b'"') && self.escape.is_none() && !self.allows_comments
    }

    pub fn has_escapes(&self) -> bool {
        self.escape.is_some() && self.escape != self.quote
    }

    pub fn holds(ty: &Type) -> bool {
        match ty {
            Type::Array(element) => !text::is_nested(element),
            Type::Row(fields) => !fields.iter().any(|field| text::is_nested(&field.ty)),
            _ => !text::is_nested(ty),
        }
    }

    pub fn syntax(&self) -> Syntax {
        let Self { delimiter, quote, escape, allows_comments: has_comments, .. } = *self;
        let null_literal = self.null_literal.clone();
        Syntax { delimiter, quote, escape, null_literal, has_comments, is_strict: true }
    }

    pub fn parser(&self) -> CsvParser {
        CsvParser::new(self.syntax(), true, usize::MAX)
    }

    /// Tells the host's source about quotes, escapes and comments.
    pub fn configure(&self, source: &mut Native) {
        let text = |sign: Option<u8>| String::from_iter(sign.map(char::from));
        if self.quote != Some(b'"') {
            source.set("quote", text(self.quote));
        }
        if self.escape.is_some() {
            source.set("escape", text(self.escape));
            source.set("null-literal", self.null_literal.clone());
        }
        if self.allows_comments {
            source.set("comments", true);
        }
    }

    /// Returns whether a field may be null, or mean less than all its bytes.
    #[inline(always)]
    pub fn may_change(&self, field: &[u8]) -> bool {
        field.is_empty() || self.trims_spaces || self.null_literal.as_ref().is_some_and(|null| null.as_bytes() == field)
    }

    /// Converts a field. A value from the path is read as with `PARTITIONED BY`, whatever the file's notation is.
    pub fn read(&self, field: &[u8], index: usize, column: &Field) -> Result<Value, String> {
        if self.is_file && field == NULL_FIELD {
            return Ok(Value::Null);
        }

        let ty = &column.ty;
        let dialect = self.dialect.of_field(index, &column.name);
        let Some(from_path) = field.strip_prefix(PATH_MARK).filter(|_| self.is_file) else {
            return self.parse(text::utf8(field)?, ty, dialect);
        };

        let given = text::utf8(from_path)?;
        text::parse_path_value(given, ty).or_else(|_| self.parse(given, ty, dialect))
    }

    fn parse(&self, field: &str, ty: &Type, dialect: Dialect) -> Result<Value, String> {
        let field = if self.trims_spaces { field.trim() } else { field };
        if self.null_literal.as_deref() == Some(field) || field.is_empty() && !self.has_empty_strings {
            return Ok(Value::Null);
        }
        let parts = || field.split(&self.element_delimiter).filter(|_| !field.is_empty());
        let value = match ty {
            Type::Array(element) => {
                parts().map(|part| self.parse(part, element, dialect)).collect::<Result<_, _>>().map(Value::List)
            }
            Type::Row(fields) if parts().count() == fields.len() => {
                let values = parts().zip(fields.iter().enumerate());
                let values = values
                    .map(|(part, (index, field))| self.parse(part, &field.ty, dialect.of_field(index, &field.name)));
                values.collect::<Result<_, _>>().map(Value::List)
            }
            _ if field.is_empty() && (ty.is_numeric() || ty.is_timestamp()) => Ok(Value::Null),
            _ => text::parse(field, ty, dialect),
        };
        match value {
            // A sink writes null as an empty field, which has to be readable.
            Err(_) if field.trim().is_empty() => Ok(Value::Null),
            Err(_) if self.dialect.ignores_errors => Ok(nulled::null()),
            value => value,
        }
    }

    pub fn write(
        &self,
        fields: &[Field],
        columns: &[usize],
        row: Row<'_>,
        printer: &mut Printer,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let line = out.len();
        for (index, (field, column)) in fields.iter().zip(columns).enumerate() {
            if index > 0 {
                out.push(self.delimiter);
            }
            let start = out.len();
            let cell = row.cell(*column);
            if let Cell::Text(text) = cell {
                text.append_to(out);
            } else {
                printer.write(cell, &field.ty, out);
            }
            if self.may_change(&out[start..]) {
                out.truncate(start);
                let written = self.write_value(&row.value(*column), &field.ty, out);
                written.map_err(|reason| format!("`{}`: {reason}", field.name))?;
            }
            let is_bare = matches!(cell, Cell::Null) || field.ty.is_numeric() || matches!(field.ty, Type::Boolean);
            let may_be_in_number = !matches!(self.delimiter, b',' | b';' | b'\t' | b'|') || matches!(cell, Cell::Null);
            if !is_bare || may_be_in_number && out[start..].contains(&self.delimiter) {
                self.protect(index == 0, start, out).map_err(|reason| format!("`{}`: {reason}", field.name))?;
            }
        }
        // Readers of files skip a blank line.
        if self.is_file && out.len() - line < fields.len() && (fields.len() == 1 || self.skips_empty_rows) {
            out.extend([self.quote; 2].into_iter().flatten());
        }
        Ok(())
    }

    fn write_value(&self, value: &Value, ty: &Type, out: &mut Vec<u8>) -> Result<(), String> {
        let (start, null) = (out.len(), self.null_literal.as_deref().unwrap_or("").as_bytes());
        match (value, ty) {
            (Value::Null, _) => out.extend_from_slice(null),
            (Value::List(values), Type::Array(ty)) => self.write_list(values, &mut std::iter::repeat(&**ty), out)?,
            (Value::List(values), Type::Row(fields)) => {
                self.write_list(values, &mut fields.iter().map(|field| &field.ty), out)?;
            }
            _ => text::write(value, ty, self.dialect, out),
        }
        match (value, &out[start..]) {
            (Value::List(values), []) if !values.is_empty() => {
                Err("the array or row would be read back as an empty one".to_owned())
            }
            (_, text @ [_, ..]) if text == null && !value.is_null() => {
                Err("the value would be read back as NULL; choose another 'csv.null-literal' in the table's WITH \
                     options"
                    .to_owned())
            }
            _ => Ok(()),
        }
    }

    fn write_list(
        &self,
        values: &[Value],
        types: &mut dyn Iterator<Item = &Type>,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        for (index, (value, ty)) in values.iter().zip(types).enumerate() {
            if index > 0 {
                out.extend_from_slice(self.element_delimiter.as_bytes());
            }
            if matches!(value, Value::Str(text) if text.contains(&self.element_delimiter)) {
                return Err("an element contains the 'csv.array-element-delimiter'; choose another one".to_owned());
            }
            self.write_value(value, ty, out)?;
        }
        Ok(())
    }

    /// Makes the field at the end of `out` one that this table reads back.
    fn protect(&self, is_first: bool, start: usize, out: &mut Vec<u8>) -> Result<(), &'static str> {
        self.quote_from(start, out);
        let is_unquoted = self.quote.is_none();
        let has_break = self.has_lines && memchr::memchr2(b'\n', b'\r', &out[start..]).is_some();
        let is_comment = self.allows_comments && is_first && out[start..].trim_ascii_start().starts_with(b"#");
        match self.escape.filter(|_| self.escape != self.quote) {
            Some(escape) if has_break || is_unquoted => {
                for byte in out.split_off(start) {
                    match byte {
                        b'\n' => out.extend([escape, b'n']),
                        b'\r' => out.extend([escape, b'r']),
                        _ if is_unquoted
                            && (byte == escape || byte == self.delimiter || is_comment && byte == b'#') =>
                        {
                            out.extend([escape, byte])
                        }
                        _ => out.push(byte),
                    }
                }
            }
            None if is_comment => {
                return Err(
                    "the value would begin a comment, and quotes are disabled; add 'csv.escape-character' to the \
                     table's WITH options",
                );
            }
            None if has_break => {
                return Err("the value contains a line break, but this table is read line by line; add \
                     'csv.escape-character' to the table's WITH options");
            }
            None if is_unquoted && out[start..].contains(&self.delimiter) => {
                return Err(
                    "the value contains the delimiter, and quotes are disabled; add 'csv.escape-character' to the \
                     table's WITH options",
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Quotes the field at the end of `out` wherever Flink does, so that equal keys of Kafka have equal bytes.
    fn quote_from(&self, start: usize, out: &mut Vec<u8>) {
        let Some(quote) = self.quote else { return };
        let field = &out[start..];
        let escape = self.escape.unwrap_or(quote);
        let is_long = || String::from_utf8_lossy(field).encode_utf16().nth(UNQUOTED_CHARS_MAX).is_some();
        let needs_quotes = (field.len() > UNQUOTED_CHARS_MAX && (field.is_ascii() || is_long()))
            || field.iter().any(|byte| *byte <= self.delimiter.max(quote) || *byte == escape)
            || (self.allows_comments && field.starts_with(b"#"));
        if !needs_quotes {
            return;
        }
        if memchr::memchr2(quote, escape, field).is_some() {
            for byte in out.split_off(start) {
                out.extend(std::iter::repeat_n(byte, 1 + usize::from(byte == quote || byte == escape)));
            }
        }
        out.insert(start, quote);
        out.push(quote);
    }
}

fn widths(options: &Options<'_>, prefix: &str) -> Result<Widths, TableError> {
    let short_rows = match options.choice(&format!("{prefix}short-rows"), &SHORT_ROWS)? {
        Some("pad") => ShortRows::Pad,
        _ => ShortRows::Fail,
    };
    let extra_fields = match options.choice(&format!("{prefix}extra-fields"), &EXTRA_FIELDS)? {
        Some("ignore") => ExtraFields::Ignore,
        Some("ignore-empty") => ExtraFields::IgnoreEmpty,
        _ => ExtraFields::Fail,
    };
    Ok(Widths { short_rows, extra_fields })
}

fn character(options: &Options<'_>, key: &str) -> Result<Option<u8>, TableError> {
    options.parsed(key, "one ASCII character, '\\t' or an escape such as '\\u0001'", |text| match text.as_bytes() {
        [byte] => Some(*byte),
        b"\\t" => Some(b'\t'),
        _ => u8::from_str_radix(text.strip_prefix("\\u")?, 16).ok().filter(u8::is_ascii),
    })
}
