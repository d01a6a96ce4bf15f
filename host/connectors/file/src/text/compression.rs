//! Detects and reads compressed files.

use std::ffi::OsStr;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use flate2::bufread::GzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use serde::{Deserialize, Serialize};

/// Size of a read from a compressed file, in bytes.
const COMPRESSED_CHUNK_BYTES: usize = 64 * 1024;

/// The compression of a file. Splits in checkpoints store the variant's number: add new ones at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Codec {
    None,
    Gzip,
    Zstd,
}

/// A stream of bytes.
pub type Bytes = Box<dyn Read + Send + Sync>;

impl Codec {
    /// Returns the codec for the extension of a file's name.
    pub fn of_name(name: &Path) -> Self {
        let extension = name.extension().and_then(OsStr::to_str).unwrap_or_default().to_ascii_lowercase();
        match extension.as_str() {
            "gz" | "gzip" => Self::Gzip,
            "zst" | "zstd" => Self::Zstd,
            _ => Self::None,
        }
    }

    /// Returns the decompressed bytes of a file. A truncated file gives [`io::ErrorKind::UnexpectedEof`], after the
    /// same bytes each time.
    pub fn decompress(self, file: impl Read + Send + Sync + 'static) -> Bytes {
        match self {
            Self::None => Box::new(file),
            Self::Gzip => Box::new(GzipReader(Some(GzDecoder::new(buffered(file))))),
            Self::Zstd => Box::new(ZstdReader {
                source: buffered(Watched { file, has_ended: false }),
                decoder: FrameDecoder::new(),
                open: false,
            }),
        }
    }
}

fn buffered<R: Read>(file: R) -> BufReader<R> {
    BufReader::with_capacity(COMPRESSED_CHUNK_BYTES, file)
}

/// Reads all members of a gzip file in sequence. Like `gzip`, it accepts zeros at the end, with which archivers pad one.
struct GzipReader<R>(Option<GzDecoder<BufReader<R>>>);

impl<R: Read> Read for GzipReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.0 {
            let count = member.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            let has_next = has_next_member(member.get_mut())?;
            self.0 = self.0.take().filter(|_| has_next).map(|ended| GzDecoder::new(ended.into_inner()));
        }
        Ok(0)
    }
}

/// Returns whether another member follows, or only zeros.
fn has_next_member(source: &mut impl BufRead) -> io::Result<bool> {
    if source.fill_buf()?.first().is_some_and(|byte| *byte != 0) {
        return Ok(true);
    }
    match source.bytes().find(|byte| !matches!(byte, Ok(0))).transpose()? {
        Some(_) => Err(io::Error::other("it has zeros where a member should begin")),
        None => Ok(false),
    }
}

/// Notes that a decoder has asked for more than a file has.
struct Watched<R> {
    file: R,
    has_ended: bool,
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.has_ended |= count == 0 && !buffer.is_empty();
        Ok(count)
    }
}

/// Reads all frames of a zstd file in sequence. A frame's window, and so the memory, is limited to 128 MiB.
struct ZstdReader<R> {
    source: BufReader<Watched<R>>,
    decoder: FrameDecoder,
    /// Whether a frame has begun but not ended.
    open: bool,
}

impl<R: Read> ZstdReader<R> {
    /// Starts the next frame. Returns whether there is one.
    fn begin(&mut self) -> io::Result<bool> {
        while !self.source.fill_buf()?.is_empty() {
            match self.decoder.reset(&mut self.source) {
                Ok(()) => return Ok(true),
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
                    let skipped = io::copy(&mut self.source.by_ref().take(length.into()), &mut io::sink())?;
                    if skipped < u64::from(length) {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
                Err(error) => return Err(self.failed(error)),
            }
        }
        Ok(false)
    }

    fn failed(&self, error: FrameDecoderError) -> io::Error {
        if self.source.get_ref().has_ended { io::ErrorKind::UnexpectedEof.into() } else { io::Error::other(error) }
    }
}

impl<R: Read> Read for ZstdReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if !self.open && !self.begin()? {
                return Ok(0);
            }
            self.open = true;
            while self.decoder.can_collect() == 0 && !self.decoder.is_finished() {
                let blocks = self.decoder.decode_blocks(&mut self.source, BlockDecodingStrategy::UptoBlocks(1));
                blocks.map_err(|error| self.failed(error))?;
            }
            let count = self.decoder.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            let stated = self.decoder.get_checksum_from_data();
            if stated.is_some() && stated != self.decoder.get_calculated_checksum() {
                return Err(io::Error::other("its checksum is wrong"));
            }
            self.open = false;
        }
    }
}
