//! Reads the text of one file, decompressed and in UTF-8, with blocking IO.
//!
//! Invariant: a read returns bytes only if the file was not rewritten before the read ended.

use std::io::{self, ErrorKind, Read};
use std::ops::Range;
use std::sync::Arc;

use memchr::{memchr_iter, memrchr};
use millrace_connector_api::ConnectorError;
use millrace_types::RECORD_BYTES_MAX;
use rustix::fs::SeekFrom;

use super::compression::{Bytes, Codec};
use super::content::{Content, Measured, Store, is_truncated};
use super::foreign::check_is_text;
use super::mark::{Fingerprint, Mark};
use super::text_form::{HEAD_BYTES, TextForm, Transcoder};
use crate::file_system::Watched;
use crate::file_system::stamp::{FileStamp, FoundFile};
use crate::source::options::{FileFormat, FileSourceOptions};
use crate::source::split::FileSplit;
use crate::text::content::CHUNK_BYTES;

/// A monitored file that begins like this was emptied while its writer kept its position.
const HOLE: [u8; 4] = [0; 4];

/// The open file that has the bytes of a split.
pub struct Located {
    pub found: FoundFile,
    pub content: Content,
    pub guard: Guard,
    /// Whether the file was compressed after the split was planned. The split's bounds then count decompressed bytes.
    pub is_compressed_copy: bool,
    /// Whether the file lacks the end of the split, which was written between the copy and the truncation.
    pub is_short_copy: bool,
}

/// What shows that the bytes of a read are those that were planned.
pub enum Guard {
    /// The fingerprint of the file's own bytes. While the file has it, it was not rewritten.
    Bytes(Fingerprint),
    /// The store checks the file's version at each read.
    Version(Arc<Watched>),
}

/// What a reader knows about a file once it is open.
#[derive(Debug, Clone)]
pub struct Opened {
    /// The file's present name and metadata.
    pub found: FoundFile,
    pub form: TextForm,
    /// Whether the file is uncompressed UTF-8. If not, it can only be read from the beginning.
    pub is_plain: bool,
    /// Whether the file may be incomplete, and a monitor plans what is appended to it.
    pub is_monitored: bool,
    /// See [`Located::is_short_copy`].
    pub is_short_copy: bool,
    /// The positions in the text at which the split's records begin.
    pub range: Range<u64>,
    /// Whether compressed data or a character was incomplete at the start of the range.
    pub begins_truncated: bool,
}

/// An open file. All its functions block.
pub struct Input {
    pub opened: Opened,
    /// Whether the text has ended within compressed data or within a character. Only a monitored file may.
    pub is_truncated: bool,
    planned: FileStamp,
    content: Content,
    guard: Guard,
    text: Bytes,
}

impl Input {
    /// Prepares to read a split from the beginning of its file.
    pub fn open(split: &FileSplit, located: Located, options: &FileSourceOptions) -> Result<Self, ConnectorError> {
        let Located { found, content, guard, is_compressed_copy, is_short_copy } = located;
        let is_monitored = split.once.is_none() && (split.origin.is_monitored || options.monitor_interval.is_some());
        let head = content.bytes_at(0, HEAD_BYTES).map_err(ConnectorError::io("read", &found.path))?;
        if let Guard::Version(input) = &guard {
            input.explain(Ok(()))?;
        }
        let form = TextForm::of_head(&head, options.encoding());
        check_is_text(&found.path, &head, form.encoding)?;
        let is_plain = content.codec == Codec::None && form.encoding.is_none();
        // Without a monitor, appended bytes are not the job's input, except for the rest of an unfinished line.
        let content = match (is_monitored, is_plain) {
            (true, _) => content,
            (false, true) => content.with_length(u64::MAX),
            (false, false) => content.with_length(split.stamp.length),
        };
        let opened =
            Opened { found, form, is_plain, is_monitored, is_short_copy, range: 0..0, begins_truncated: false };
        let text = Box::new(io::empty());
        let mut input = Self { opened, is_truncated: false, planned: split.stamp, content, guard, text };
        let found = input.find_form(&head, options.format == FileFormat::Csv);
        let found = found.and_then(|()| input.find_range(split, is_compressed_copy, options));
        input.text = input.decoded(input.checked(found.and_then(|()| input.content.stream()))?);
        Ok(input)
    }

    /// Finds where the text begins, and how its lines end. With `quotes`, line ends between quotes are data.
    fn find_form(&mut self, head: &[u8], quotes: bool) -> io::Result<()> {
        let mut hole = 0;
        if self.opened.is_monitored && head.starts_with(&HOLE) {
            hole = self.hole_bytes()?;
            self.opened.form.begin = hole;
        }
        let text = self.content.stream_from(hole).map(|bytes| self.decoded(bytes));
        // Reading reports a truncated file when it gets there.
        is_truncated(text.and_then(|text| self.opened.form.find_line_end(text, quotes))).map(drop)
    }

    /// Returns the number of zeros at the beginning of the file.
    fn hole_bytes(&self) -> io::Result<u64> {
        let Store::File(file) = &self.content.store else { return Ok(0) };
        let data = || rustix::fs::seek(&**file, SeekFrom::Data(0)).unwrap_or_default();
        let mut position = if self.opened.is_plain { data().min(self.content.length) } else { 0 };
        let mut stream = self.content.stream_from(position)?;
        let mut chunk = Vec::new();
        loop {
            chunk.clear();
            is_truncated(stream.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut chunk))?;
            let zeros = chunk.iter().take_while(|byte| **byte == 0).count();
            position += zeros as u64;
            if zeros < HEAD_BYTES {
                return Ok(position);
            }
        }
    }

    /// Translates the split's bounds to positions in the text.
    fn find_range(
        &mut self,
        split: &FileSplit,
        is_compressed_copy: bool,
        options: &FileSourceOptions,
    ) -> io::Result<()> {
        let is_appended = split.origin.pause_ms.is_some();
        // A job may get a charset when it resumes, and its splits then keep their bounds.
        let has_charset = options.encoding().is_some() && self.content.codec == Codec::None;
        if !(self.opened.is_monitored || self.opened.is_plain || is_appended || has_charset) {
            // The planner did not know the encoding. If the encoding prevents splitting, the first split reads all.
            self.opened.range = if split.start == 0 { split.origin.copied_bytes..u64::MAX } else { 0..0 };
            return Ok(());
        }
        let of_content = |bytes: u64| match self.opened.form.encoding {
            Some(_) if bytes > 0 => Measured::of(self.decoded(Box::new(self.content.stream()?.take(bytes)))),
            _ => Ok(Measured { bytes, is_truncated: false }),
        };
        let of_file = |bytes: u64| Measured::of(self.decoded(self.content.with_length(bytes).stream()?));
        let counts_content = self.content.codec == Codec::None || is_compressed_copy;
        let start = match split.start {
            0 => of_content(split.origin.copied_bytes)?,
            start if counts_content => of_content(start)?,
            start => of_file(start)?,
        };
        let end = match split.end {
            // Saves a pass over the file in the usual case.
            end if !self.opened.is_plain && !is_compressed_copy && end == self.content.length => u64::MAX,
            end if counts_content => of_content(end)?.bytes,
            end => of_file(end)?.bytes,
        };
        self.opened.range = start.bytes..end;
        self.opened.begins_truncated = start.is_truncated;
        Ok(())
    }

    /// Converts the file's decompressed bytes to UTF-8.
    fn decoded(&self, bytes: Bytes) -> Bytes {
        match self.opened.form.encoding {
            Some(encoding) => Box::new(Transcoder::new(bytes, encoding)),
            None => bytes,
        }
    }

    /// Fails if the file was changed since its splits were planned. Appending does not count as a change.
    pub fn check_unchanged(&self) -> Result<(), ConnectorError> {
        let Store::File(file) = &self.content.store else { return Ok(()) };
        let metadata = file.metadata().map_err(|error| self.failed(error))?;
        match self.planned.difference(&FileStamp::of(&metadata)) {
            Some(detail) => Err(ConnectorError::Changed { path: self.path(), detail }),
            None => Ok(()),
        }
    }

    /// Fails unless a reader can resume at a position. This detects a log that was truncated and has grown again.
    pub fn check_resumes(&self, at: &Mark, goes_by_lines: bool) -> Result<(), ConnectorError> {
        let Opened { form, is_plain, is_monitored, range, .. } = &self.opened;
        if !is_plain || at.position <= form.begin || at.position >= range.end {
            return Ok(());
        }
        let begins_line = !goes_by_lines || self.checked(self.content.bytes_at(at.position - 1, 1))? == [form.line_end];
        // A monitor does not plan a file again for a change between its marks, so its readers go on as well.
        if begins_line && (*is_monitored || self.checked(self.content.has_mark(at))?) {
            return Ok(());
        }
        let detail = format!("it has other content before byte {}, where the job should resume", at.position);
        Err(ConnectorError::FileLost { path: self.path(), detail })
    }

    /// Returns where the line at a position of a plain file begins, or `position` if the line is too long for a record.
    pub fn line_start(&self, position: u64) -> Result<u64, ConnectorError> {
        let TextForm { begin, line_end, .. } = self.opened.form;
        let mut searched = position;
        while searched > begin && position - searched <= u64::from(RECORD_BYTES_MAX) {
            let count = (searched - begin).min(HEAD_BYTES as u64);
            searched -= count;
            if let Some(at) = memrchr(line_end, &self.checked(self.content.bytes_at(searched, count as usize))?) {
                return Ok(searched + at as u64 + 1);
            }
        }
        Ok(if searched > begin { position } else { searched })
    }

    /// Continues at a position of a plain file.
    pub fn seek(&mut self, position: u64) -> Result<(), ConnectorError> {
        self.text = self.content.stream_from(position).map_err(|error| self.failed(error))?;
        Ok(())
    }

    /// Fills the buffer. Reads fewer bytes only at the end of the text.
    pub fn read(&mut self, buffer: &mut [u8]) -> Result<usize, ConnectorError> {
        let mut filled = 0;
        while filled < buffer.len() && !self.is_truncated {
            match self.text.read(&mut buffer[filled..]) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::UnexpectedEof && self.opened.is_monitored => {
                    self.is_truncated = true;
                }
                Err(error) => return self.checked(Err(error)),
            }
        }
        self.checked(Ok(filled))
    }

    /// Returns the 1-based number of the line that begins at `position`. Reads the file up to that position.
    pub fn line_number(&mut self, position: u64) -> Result<u64, ConnectorError> {
        let mut chunk = vec![0; CHUNK_BYTES];
        let mut line = 1;
        let mut rest = position;
        while rest > 0 {
            let wanted = usize::try_from(rest).map_or(CHUNK_BYTES, |rest| rest.min(CHUNK_BYTES));
            let count = self.read(&mut chunk[..wanted])?;
            line += memchr_iter(self.opened.form.line_end, &chunk[..count]).count() as u64;
            rest = if count < wanted { 0 } else { rest - count as u64 };
        }
        Ok(line)
    }

    /// Returns the result of a read, unless the file was rewritten meanwhile.
    fn checked<T>(&self, read: io::Result<T>) -> Result<T, ConnectorError> {
        let fingerprint = match &self.guard {
            Guard::Bytes(fingerprint) => fingerprint,
            Guard::Version(input) => return input.explain(read.map_err(|error| self.failed(error))),
        };
        let own = self.content.with_codec(Codec::None).with_length(u64::MAX);
        if own.has(fingerprint).map_err(|error| self.failed(error))? {
            return read.map_err(|error| self.failed(error));
        }
        Err(ConnectorError::Changed { path: self.path(), detail: "it was truncated or rewritten".to_owned() })
    }

    fn path(&self) -> String {
        self.opened.found.path.display().to_string()
    }

    fn failed(&self, error: io::Error) -> ConnectorError {
        let path = self.path();
        // Decoder errors carry no OS error code.
        match (self.content.codec, error.kind()) {
            _ if error.raw_os_error().is_some() => ConnectorError::Io { action: "read", path, source: error },
            (Codec::None, _) | (_, ErrorKind::InvalidData) => {
                ConnectorError::Io { action: "read", path, source: io::Error::new(ErrorKind::InvalidData, error) }
            }
            (_, ErrorKind::UnexpectedEof) => {
                ConnectorError::Compression { path, reason: "the compressed data is truncated".to_owned() }
            }
            _ => ConnectorError::Compression { path, reason: error.to_string() },
        }
    }
}
