//! Reads lines of a file without copying them.
//!
//! Invariants:
//! - Each byte is scanned for line ends and validated as UTF-8 only once, even if the caller reads in small pieces.
//! - Memory is limited to the longest allowed record and one chunk.
//! - The buffer keeps the bytes that a [`Mark`] of the next line covers.

use std::sync::Arc;

use memchr::{memchr, memchr_iter, memrchr};
use millrace_connector_api::{ConnectorError, blocking};
use millrace_formats::line::{Line, LineEnd, Malformed};
use millrace_types::RECORD_BYTES_MAX;

use super::input::{Input, Opened};
use super::mark::{MARK_BYTES, Mark};
use crate::source::reading::Reading;
use crate::source::split::FileSplit;

/// How far to read beyond the end of a split, in bytes. The split's last record may extend past that end.
const OVERHANG_BYTES: u64 = 8 * 1024;

/// The result of [`LineReader::next`].
pub enum Next<'a> {
    Line(Line<'a>),
    /// A line that is not UTF-8.
    NotUtf8(Line<'a>, ConnectorError),
    /// No complete line is buffered: call [`LineReader::refill`] first.
    NeedMore,
    /// The file ends before its writer has finished the next line.
    Unfinished,
    /// The end of the file.
    End,
}

/// Reads lines of one file.
pub struct LineReader {
    pub opened: Opened,
    /// Whether a last line without a line end is unfinished.
    pub waits: bool,
    /// See [`Input::is_truncated`].
    pub is_truncated: bool,
    /// The buffer keeps the text from this position on, so that the reader can return to it.
    pub kept_from: Option<u64>,
    path: Arc<str>,
    /// `None` while a blocking thread uses the input. Stays `None` if that call is cancelled.
    input: Option<Input>,
    /// The byte that ends a line.
    line_end: u8,
    /// The line end if no carriage return precedes it.
    short_end: LineEnd,
    /// `bytes[begin..filled]` is read from the file but not yet taken.
    bytes: Vec<u8>,
    begin: usize,
    filled: usize,
    /// There is no line end in `bytes[begin..scanned]`.
    scanned: usize,
    /// Lines that end before this position were checked for UTF-8.
    checked: usize,
    /// The checked lines are valid UTF-8 up to this position.
    valid: usize,
    /// The position of `bytes[0]` in the file's text.
    base: u64,
    /// The approximate position at which reading stops.
    stop: u64,
    /// Size of a read, in bytes.
    chunk_bytes: usize,
    ended: bool,
}

impl LineReader {
    /// Opens the file of a split at the beginning of its text.
    pub async fn open(split: &FileSplit, reading: &Reading) -> Result<Self, ConnectorError> {
        let input = reading.open(split).await?;
        let opened = input.opened.clone();
        let form = opened.form;
        let mut lines = Self {
            path: opened.found.path.display().to_string().into(),
            stop: opened.range.end,
            opened,
            waits: false,
            is_truncated: false,
            kept_from: None,
            input: Some(input),
            line_end: form.line_end,
            short_end: if form.line_end == b'\r' { LineEnd::CarriageReturn } else { LineEnd::Newline },
            bytes: Vec::new(),
            begin: 0,
            filled: 0,
            scanned: 0,
            checked: 0,
            valid: 0,
            base: 0,
            chunk_bytes: reading.chunk_bytes,
            ended: false,
        };
        lines.advance_to(form.begin).await?;
        Ok(lines)
    }

    /// Returns the file's name, for errors.
    pub fn shared_path(&self) -> Arc<str> {
        Arc::clone(&self.path)
    }

    /// Returns where the next line begins.
    pub fn position(&self) -> u64 {
        self.base + self.begin as u64
    }

    /// Returns the mark of a position up to the next line. It is bare if the bytes before it have left the buffer.
    pub fn mark(&self, position: u64) -> Mark {
        let before = position.checked_sub(self.base).and_then(|end| self.bytes.get(..end as usize));
        Mark::after(before.unwrap_or_default(), position)
    }

    /// Returns whether more than a line end lies between a position and the next line.
    pub fn has_text_after(&self, position: u64) -> bool {
        let skipped = self.position().saturating_sub(position).min(self.begin as u64) as usize;
        self.bytes[self.begin - skipped..self.begin].iter().any(|byte| !matches!(byte, b'\r' | b'\n'))
    }

    /// Returns whether the buffer reaches the present end of the file.
    pub fn has_ended(&self) -> bool {
        self.ended
    }

    /// Returns whether the buffer reaches the end of the file, and the reader does not wait for more.
    pub fn is_complete(&self) -> bool {
        self.ended && !self.waits && !self.is_truncated
    }

    /// Returns the lines that were taken since a kept position, without the last line end.
    pub fn text_since(&self, position: u64) -> &[u8] {
        let text = &self.bytes[(position - self.base) as usize..self.begin];
        text.strip_suffix(b"\r\n").or_else(|| text.strip_suffix(&[self.line_end])).unwrap_or(text)
    }

    /// Returns the number of lines that were taken since a kept position.
    pub fn lines_since(&self, position: u64) -> usize {
        memchr_iter(self.line_end, self.text_since(position)).count() + 1
    }

    /// Returns to a kept position.
    pub fn rewind(&mut self, position: u64) {
        self.begin = 0;
        self.drop_front((position - self.base) as usize);
    }

    /// Returns to the second of the lines that were taken since a kept position.
    pub fn rewind_to_line_after(&mut self, position: u64) {
        if let Some(line_end) = memchr(self.line_end, self.text_since(position)) {
            self.rewind(position + line_end as u64 + 1);
        }
    }

    /// Returns the buffered text that has not been taken.
    pub fn rest(&self) -> &[u8] {
        &self.bytes[self.begin..self.filled]
    }

    /// Takes the next line.
    pub fn next(&mut self) -> Result<Next<'_>, ConnectorError> {
        let Some(found) = memchr(self.line_end, &self.bytes[self.scanned..self.filled]) else {
            self.scanned = self.filled;
            // Allows one byte more, since a carriage return may turn out to be part of the line end.
            self.check_length(self.filled - self.begin, RECORD_BYTES_MAX as usize + 1)?;
            if !self.ended {
                return Ok(Next::NeedMore);
            }
            if self.is_truncated || (self.waits && self.begin < self.filled) {
                return Ok(Next::Unfinished);
            }
            if self.begin == self.filled {
                return Ok(Next::End);
            }
            return self.take(self.filled, self.filled, LineEnd::None);
        };
        let newline = self.scanned + found;
        let (content_end, end) = if newline > self.begin && self.bytes[newline - 1] == b'\r' {
            (newline - 1, LineEnd::CarriageReturnNewline)
        } else {
            (newline, self.short_end)
        };
        self.take(content_end, newline + 1, end)
    }

    #[inline]
    fn take(&mut self, content_end: usize, next: usize, end: LineEnd) -> Result<Next<'_>, ConnectorError> {
        self.check_length(content_end - self.begin, RECORD_BYTES_MAX as usize)?;
        if next > self.checked {
            self.check_utf8();
        }
        let position = self.position();
        if next > self.valid {
            let error = self.invalid_text(position, self.base + self.valid as u64);
            let begin = self.begin;
            self.drop_front(next - begin);
            return Ok(Next::NotUtf8(Line { content: &self.bytes[begin..content_end], position, end }, error));
        }
        let begin = std::mem::replace(&mut self.begin, next);
        self.scanned = next;
        Ok(Next::Line(Line { content: &self.bytes[begin..content_end], position, end }))
    }

    #[inline]
    fn check_length(&self, bytes: usize, limit: usize) -> Result<(), ConnectorError> {
        if bytes > limit {
            Err(ConnectorError::malformed(&self.path, Malformed::too_long(self.position())))
        } else {
            Ok(())
        }
    }

    /// Validates all complete lines as UTF-8 at once, which is much faster than line by line. This is safe because a
    /// line-end byte never occurs inside a multi-byte character.
    #[cold]
    fn check_utf8(&mut self) {
        let unchecked = &self.bytes[self.begin..self.filled];
        let complete =
            if self.ended { unchecked.len() } else { memrchr(self.line_end, unchecked).map_or(0, |at| at + 1) };
        let valid = match simdutf8::compat::from_utf8(&unchecked[..complete]) {
            Ok(_) => complete,
            Err(error) => error.valid_up_to(),
        };
        self.checked = self.begin + complete;
        self.valid = self.begin + valid;
    }

    /// Returns the error for a record that has an invalid byte at `at`.
    pub fn invalid_text(&self, record: u64, at: u64) -> ConnectorError {
        let encoding = self.opened.form.encoding.unwrap_or(encoding_rs::UTF_8).name();
        let remedy = "set \"charset\" (SQL: 'csv.charset', 'json.charset' or 'raw.charset') to the file's encoding, \
                      as in 'csv.charset' = 'windows-1252'; or skip such records with \"undecodable\" (SQL: the \
                      format's 'ignore-parse-errors')";
        ConnectorError::bad_record(&self.path, record, format!("byte {at} is not valid {encoding}"), remedy)
    }

    /// Reads another chunk.
    pub async fn refill(&mut self) -> Result<(), ConnectorError> {
        self.read_more(self.stop.saturating_sub(self.base + self.filled as u64)).await
    }

    /// Reads a little more, for a look at the beginning of a file whose split may lie elsewhere.
    pub async fn peek_further(&mut self) -> Result<(), ConnectorError> {
        self.read_more(0).await
    }

    async fn read_more(&mut self, needed_bytes: u64) -> Result<(), ConnectorError> {
        self.compact();
        // The longer the last record of the split is, the more is read at once.
        let rest = needed_bytes.saturating_add(OVERHANG_BYTES).max((self.filled - self.begin) as u64);
        let want = usize::try_from(rest).map_or(self.chunk_bytes, |rest| rest.min(self.chunk_bytes));
        if self.bytes.len() < self.filled + want {
            // Doubles the buffer for a long record, so that it is copied only a few times.
            let grown = (self.filled + want).max(self.bytes.len().saturating_mul(2).min(self.filled * 2));
            self.bytes.resize(grown, 0);
        }
        let mut bytes = std::mem::take(&mut self.bytes);
        let filled = self.filled;
        let read = self.with_input(move |input| {
            let count = input.read(&mut bytes[filled..filled + want]);
            Ok((bytes, count, input.is_truncated))
        });
        let (bytes, count, is_truncated) = read.await?;
        self.bytes = bytes;
        let count = count?;
        self.is_truncated = is_truncated;
        self.filled += count;
        self.ended = count < want;
        Ok(())
    }

    /// Moves the bytes that are not taken yet to the front.
    fn compact(&mut self) {
        let kept = self.kept_from.map_or(self.begin, |position| (position - self.base) as usize);
        let taken = kept.saturating_sub(MARK_BYTES);
        if taken == 0 {
            return;
        }
        self.bytes.copy_within(taken..self.filled, 0);
        self.base += taken as u64;
        self.begin -= taken;
        self.filled -= taken;
        self.scanned -= taken;
        self.checked = self.checked.saturating_sub(taken);
        self.valid = self.valid.saturating_sub(taken);
    }

    /// See [`Input::check_resumes`].
    pub async fn check_resumes(&mut self, at: Mark, goes_by_lines: bool) -> Result<(), ConnectorError> {
        self.with_input(move |input| input.check_resumes(&at, goes_by_lines)).await
    }

    /// See [`Input::line_start`].
    pub async fn line_start(&mut self, position: u64) -> Result<u64, ConnectorError> {
        self.with_input(move |input| input.line_start(position)).await
    }

    /// Continues at a later position.
    pub async fn advance_to(&mut self, position: u64) -> Result<(), ConnectorError> {
        let marked_from = position.saturating_sub(MARK_BYTES as u64);
        if self.opened.is_plain && marked_from > self.base + self.filled as u64 {
            self.with_input(move |input| input.seek(marked_from)).await?;
            (self.base, self.begin, self.filled, self.ended) = (marked_from, 0, 0, false);
        }
        loop {
            let ahead = position.saturating_sub(self.position());
            let buffered = self.filled - self.begin;
            if ahead <= buffered as u64 {
                self.drop_front(ahead as usize);
                return Ok(());
            }
            self.drop_front(buffered);
            if self.ended {
                let detail = format!("its text ends before byte {position}, where the job should resume");
                return Err(ConnectorError::FileLost { path: self.path.to_string(), detail });
            }
            self.refill().await?;
        }
    }

    /// Skips past the next line end, without validating the skipped bytes.
    pub async fn skip_line(&mut self) -> Result<(), ConnectorError> {
        loop {
            if let Some(found) = memchr(self.line_end, &self.bytes[self.begin..self.filled]) {
                self.drop_front(found + 1);
                return Ok(());
            }
            self.drop_front(self.filled - self.begin);
            if self.ended {
                return Ok(());
            }
            self.refill().await?;
        }
    }

    /// Takes buffered bytes without validating them.
    pub fn drop_front(&mut self, count: usize) {
        self.begin += count;
        self.scanned = self.begin;
        // Dropped bytes were not checked, so the check restarts here.
        self.checked = self.begin;
        self.valid = self.begin;
    }

    /// Fails if the file was changed since its splits were planned. A monitored file is known by its content alone.
    pub async fn check_unchanged(&mut self) -> Result<(), ConnectorError> {
        if self.opened.is_monitored { Ok(()) } else { self.with_input(|input| input.check_unchanged()).await }
    }

    async fn with_input<T, F>(&mut self, work: F) -> Result<T, ConnectorError>
    where
        T: Send + 'static,
        F: FnOnce(&mut Input) -> Result<T, ConnectorError> + Send + 'static,
    {
        let mut input = self.input.take().ok_or(ConnectorError::Interrupted)?;
        let (input, result) = blocking(move || {
            let result = work(&mut input);
            Ok((input, result))
        })
        .await?;
        self.input = Some(input);
        result
    }
}
