//! The compression formats of Kafka's record batches.

use std::io::{self, Read, Write};

use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use lz4_flex::frame::{FrameDecoder, FrameEncoder};
use ruzstd::decoding::StreamingDecoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

/// The magic bytes that Java's Snappy library writes before its blocks, followed by two version numbers.
const SNAPPY_BLOCKS: &[u8] = b"\x82SNAPPY\0";
const SNAPPY_BLOCKS_HEADER_BYTES: usize = 16;

/// Maximum length of a decompressed batch, in bytes.
const DECOMPRESSED_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// The compression of batches; Kafka's `compression.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    /// Zstandard.
    Zstd,
}

impl Compression {
    pub(super) fn from_attributes(attributes: i16) -> Option<Self> {
        Some(match attributes & super::COMPRESSION_MASK {
            0 => Self::None,
            1 => Self::Gzip,
            2 => Self::Snappy,
            3 => Self::Lz4,
            4 => Self::Zstd,
            _ => return None,
        })
    }

    pub(super) fn attributes(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Gzip => 1,
            Self::Snappy => 2,
            Self::Lz4 => 3,
            Self::Zstd => 4,
        }
    }

    pub(super) fn compress(self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        match self {
            Self::None => Ok(bytes.to_vec()),
            Self::Gzip => {
                let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
                encoder.write_all(bytes)?;
                encoder.finish()
            }
            Self::Snappy => snap::raw::Encoder::new().compress_vec(bytes).map_err(io::Error::other),
            Self::Lz4 => {
                let mut encoder = FrameEncoder::new(Vec::new());
                encoder.write_all(bytes)?;
                encoder.finish().map_err(io::Error::other)
            }
            Self::Zstd => Ok(compress_to_vec(bytes, CompressionLevel::Fastest)),
        }
    }

    pub(super) fn decompress(self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        match self {
            Self::None => Ok(bytes.to_vec()),
            Self::Gzip => frames(bytes, |rest, out| read(GzDecoder::new(rest), out)),
            Self::Snappy => snappy(bytes),
            Self::Lz4 => frames(bytes, |rest, out| read(FrameDecoder::new(rest), out)),
            Self::Zstd => frames(bytes, |rest, out| read(StreamingDecoder::new(rest).map_err(io::Error::other)?, out)),
        }
    }
}

/// Decompresses one frame after the other. The usual producers write a single frame, but brokers accept several.
fn frames(mut rest: &[u8], frame: impl Fn(&mut &[u8], &mut Vec<u8>) -> io::Result<()>) -> io::Result<Vec<u8>> {
    let mut all = Vec::new();
    while !rest.is_empty() {
        frame(&mut rest, &mut all)?;
    }
    Ok(all)
}

fn read(decoder: impl Read, out: &mut Vec<u8>) -> io::Result<()> {
    decoder.take(DECOMPRESSED_BYTES_MAX + 1 - out.len() as u64).read_to_end(out)?;
    if out.len() as u64 > DECOMPRESSED_BYTES_MAX { Err(too_long()) } else { Ok(()) }
}

fn too_long() -> io::Error {
    io::Error::other(format!("it is longer than {DECOMPRESSED_BYTES_MAX} bytes after decompression"))
}

/// Decompresses a single block, or many blocks with length prefixes.
fn snappy(bytes: &[u8]) -> io::Result<Vec<u8>> {
    if !bytes.starts_with(SNAPPY_BLOCKS) {
        return snappy_block(bytes, 0);
    }
    let mut rest = bytes.get(SNAPPY_BLOCKS_HEADER_BYTES..).unwrap_or_default();
    let mut all = Vec::new();
    while let Some((length, after)) = rest.split_first_chunk::<4>() {
        let length = u32::from_be_bytes(*length) as usize;
        let (block, after) = after.split_at_checked(length).ok_or(io::ErrorKind::UnexpectedEof)?;
        all.extend(snappy_block(block, all.len())?);
        rest = after;
    }
    Ok(all)
}

fn snappy_block(block: &[u8], before: usize) -> io::Result<Vec<u8>> {
    let length = snap::raw::decompress_len(block).map_err(io::Error::other)?;
    if (before + length) as u64 > DECOMPRESSED_BYTES_MAX {
        return Err(too_long());
    }
    snap::raw::Decoder::new().decompress_vec(block).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_compressed_comes_back() {
        let text = "to be or not to be ".repeat(5_000).into_bytes();
        for compression in
            [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd]
        {
            let compressed = compression.compress(&text).unwrap();
            assert!(compression == Compression::None || compressed.len() < text.len() / 4, "{compression:?}");
            assert_eq!(compression.decompress(&compressed).unwrap(), text, "{compression:?}");
            assert_eq!(Compression::from_attributes(compression.attributes()), Some(compression));
        }
    }

    #[test]
    fn all_frames_of_a_batch_are_read() {
        for compression in [Compression::Gzip, Compression::Lz4, Compression::Zstd] {
            let frames = [&b"one "[..], b"", b"two"].map(|part| compression.compress(part).unwrap());
            assert_eq!(compression.decompress(&frames.concat()).unwrap(), b"one two", "{compression:?}");
        }
    }

    #[test]
    fn snappy_in_blocks_is_read_as_java_writes_it() {
        let mut framed = [SNAPPY_BLOCKS, &[0, 0, 0, 1, 0, 0, 0, 1]].concat();
        for block in [&b"one "[..], b"two"] {
            let block = Compression::Snappy.compress(block).unwrap();
            framed.extend((block.len() as u32).to_be_bytes());
            framed.extend(block);
        }
        assert_eq!(Compression::Snappy.decompress(&framed).unwrap(), b"one two");
        framed.pop();
        assert!(Compression::Snappy.decompress(&framed).is_err());
    }
}
