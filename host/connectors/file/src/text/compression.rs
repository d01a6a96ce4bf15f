//! Detects and reads compressed files.

use std::ffi::OsStr;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use flate2::bufread::GzDecoder;
use serde::{Deserialize, Serialize};

/// Size of a read from a compressed file, in bytes.
const COMPRESSED_CHUNK_BYTES: usize = 64 * 1024;

/// A frame of Zstandard that readers skip. After it, the library takes a file without frames for complete.
const EMPTY_FRAME: &[u8] = b"\x50\x2a\x4d\x18\0\0\0\0";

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
    /// same bytes each time. The window of a Zstandard frame, and so the memory, is limited to 128 MiB.
    pub fn decompress(self, file: impl Read + Send + Sync + 'static) -> io::Result<Bytes> {
        Ok(match self {
            Self::None => Box::new(file),
            Self::Gzip => Box::new(GzipReader(Some(GzDecoder::new(buffered(file))))),
            Self::Zstd => Box::new(zstd::Decoder::with_buffer(buffered(EMPTY_FRAME.chain(file)))?),
        })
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
        Some(_) => Err(io::Error::other("found zeros where a gzip member should begin")),
        None => Ok(false),
    }
}
