//! Reads the text of one file, decompressed and in UTF-8, with blocking IO.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::{DirEntryExt, FileExt};

use memchr::memchr_iter;

use super::CHUNK_BYTES;
use super::compression::{Bytes, Codec};
use super::foreign::check_is_text;
use super::split::{FileSplit, FileStamp};
use super::text_form::{HEAD_BYTES, TextForm, Transcoder};
use crate::{ConnectorError, FileRoots};

/// Maximum number of files to check when searching for a renamed file.
const RENAMED_SEARCHED_MAX: usize = 100_000;

/// An open file. All its functions block.
pub struct Input {
    path: String,
    stamp: FileStamp,
    codec: Codec,
    form: TextForm,
    file: File,
    /// The decoder, if the file is compressed or not in UTF-8.
    decoder: Option<Bytes>,
    /// Number of bytes of text read so far.
    position: u64,
}

/// Opens the file of a split, even if it was renamed, for example by log rotation.
fn open_file(split: &FileSplit, roots: &FileRoots) -> Result<File, ConnectorError> {
    let is_it = |file: &File| file.metadata().is_ok_and(|now| split.stamp.difference(&FileStamp::of(&now)).is_none());
    let named = roots.open_file(split.path());
    if named.as_ref().is_ok_and(is_it) {
        return named;
    }
    let renamed = || {
        let mut beside = split.path().parent()?.read_dir().ok()?.take(RENAMED_SEARCHED_MAX).flatten();
        let found = beside.find(|entry| Some(entry.ino()) == split.stamp.inode)?;
        roots.open_file(&found.path()).ok().filter(is_it)
    };
    renamed().map_or(named, Ok)
}

impl Input {
    /// Opens the file of a split. Fails if it was changed. With `quotes`, line ends between quotes are data.
    pub fn open(split: &FileSplit, roots: &FileRoots, quotes: bool) -> Result<Self, ConnectorError> {
        let file = open_file(split, roots)?;
        let path = split.path().display().to_string();
        let form = TextForm::of_mark(&[]);
        let mut input = Self { path, stamp: split.stamp, codec: split.codec, form, file, decoder: None, position: 0 };
        input.check_unchanged()?;
        let mut head = Vec::new();
        let begin = input.decompressed().and_then(|file| file.take(HEAD_BYTES as u64).read_to_end(&mut head));
        begin.map_err(|error| input.failed(error))?;
        check_is_text(split.path(), &head)?;
        input.form = TextForm::of_mark(&head);
        let searched = input.text().and_then(|text| input.form.find_line_end(text, quotes));
        searched.map_err(|error| input.failed(error))?;
        if !input.is_plain() {
            input.decoder = Some(input.text().map_err(|error| input.failed(error))?);
        }
        input.file.rewind().map_err(|error| input.failed(error))?;
        Ok(input)
    }

    /// Returns the encoding and line ends of the text.
    pub fn form(&self) -> TextForm {
        self.form
    }

    /// Returns whether the file is uncompressed UTF-8. If not, one reader has to read it from the beginning.
    pub fn is_plain(&self) -> bool {
        self.codec == Codec::None && self.form.encoding.is_none()
    }

    /// Returns the decompressed bytes from the beginning of the file.
    fn decompressed(&self) -> io::Result<Bytes> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        // Ignores bytes appended while the job runs. They are not this job's input, and may be incomplete.
        Ok(self.codec.decompress(file.take(self.stamp.length)))
    }

    /// Returns the text from the beginning of the file.
    fn text(&self) -> io::Result<Bytes> {
        let bytes = self.decompressed()?;
        Ok(match self.form.encoding {
            Some(encoding) => Box::new(Transcoder::new(bytes, encoding)),
            None => bytes,
        })
    }

    /// Fails if the file was changed since its splits were planned. Appending does not count as a change.
    pub fn check_unchanged(&self) -> Result<(), ConnectorError> {
        let metadata = self.file.metadata().map_err(|error| self.failed(error))?;
        match self.stamp.difference(&FileStamp::of(&metadata)) {
            Some(detail) => Err(ConnectorError::Changed { path: self.path.clone(), detail }),
            None => Ok(()),
        }
    }

    /// Fails unless a line begins at the resume position. This detects a log that was truncated and has grown again.
    pub fn check_line_begins(&self, position: u64) -> Result<(), ConnectorError> {
        if self.decoder.is_some() || position <= self.form.begin {
            return Ok(());
        }
        let mut before = [0];
        self.file.read_exact_at(&mut before, position - 1).map_err(|error| self.failed(error))?;
        if before[0] == self.form.line_end {
            return Ok(());
        }
        let detail = format!("no line begins at byte {position}, where the job should resume");
        Err(ConnectorError::Changed { path: self.path.clone(), detail })
    }

    /// Seeks to `position`. Returns false if the file needs a decoder; the caller must then read up to `position`.
    pub fn seek(&mut self, position: u64) -> Result<bool, ConnectorError> {
        if self.decoder.is_some() {
            return Ok(false);
        }
        match self.file.seek(SeekFrom::Start(position)) {
            Ok(_) => self.position = position,
            Err(error) => return Err(self.failed(error)),
        }
        Ok(true)
    }

    /// Fills the buffer. Reads fewer bytes only at the end of the file.
    pub fn read(&mut self, buffer: &mut [u8]) -> Result<usize, ConnectorError> {
        let mut filled = 0;
        while filled < buffer.len() {
            let rest = &mut buffer[filled..];
            let read = match &mut self.decoder {
                None => self.file.read(rest),
                Some(decoder) => decoder.read(rest),
            };
            match read {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(self.failed(error)),
            }
        }
        self.position += filled as u64;
        // A plain file that ends early was truncated while it was read.
        if filled < buffer.len() && self.decoder.is_none() && self.position < self.stamp.length {
            let detail = format!("it ends at byte {} of {}", self.position, self.stamp.length);
            return Err(ConnectorError::Changed { path: self.path.clone(), detail });
        }
        Ok(filled)
    }

    /// Returns the 1-based number of the line that begins at `position`. Reads the file up to that position.
    pub fn line_number(&mut self, position: u64) -> Result<u64, ConnectorError> {
        let mut chunk = vec![0; CHUNK_BYTES];
        let mut line = 1;
        let mut rest = position;
        while rest > 0 {
            let wanted = usize::try_from(rest).map_or(CHUNK_BYTES, |rest| rest.min(CHUNK_BYTES));
            let count = self.read(&mut chunk[..wanted])?;
            line += memchr_iter(self.form.line_end, &chunk[..count]).count() as u64;
            rest = if count < wanted { 0 } else { rest - count as u64 };
        }
        Ok(line)
    }

    fn failed(&self, error: io::Error) -> ConnectorError {
        let path = self.path.clone();
        // Decoder errors carry no OS error code.
        match (self.codec, error.kind()) {
            (Codec::None, _) => ConnectorError::Io { action: "read", path, source: error },
            (_, ErrorKind::UnexpectedEof) => {
                let reason = "the compressed data is truncated".to_owned();
                ConnectorError::Compression { path, reason }
            }
            _ if error.raw_os_error().is_none() => ConnectorError::Compression { path, reason: error.to_string() },
            _ => ConnectorError::Io { action: "read", path, source: error },
        }
    }
}
