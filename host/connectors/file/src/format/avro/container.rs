//! Writes and reads the header and the blocks of a container file.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use bytes::Bytes;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use millrace_formats::avro::encode::put_bytes;
use millrace_formats::varint::{self, put as put_long};

use crate::format::window::Window;
use crate::sink::options::SinkCompression;

const MAGIC: &[u8] = b"Obj\x01";
pub const MARKER_BYTES: usize = 16;

/// Maximum length of a header, and of a block before and after decompression, in bytes.
const HEADER_BYTES_MAX: u64 = 16 * 1024 * 1024;
const BLOCK_BYTES_MAX: usize = 128 * 1024 * 1024;

const CODECS: [(SinkCompression, &str); 4] = [
    (SinkCompression::None, "null"),
    (SinkCompression::Gzip, "deflate"),
    (SinkCompression::Zstd, "zstandard"),
    (SinkCompression::Snappy, "snappy"),
];

/// What all blocks of a file share.
pub struct Container {
    codec: SinkCompression,
    pub marker: [u8; MARKER_BYTES],
}

impl Container {
    /// Appends the header of a new file.
    pub fn begin(schema: &str, codec: SinkCompression, metadata: &[(&str, String)], out: &mut Vec<u8>) -> Self {
        let name = CODECS.iter().find(|(known, _)| *known == codec).map_or("null", |(_, name)| name);
        out.extend_from_slice(MAGIC);
        put_long(out, metadata.len() as i64 + 2);
        let further = metadata.iter().map(|(key, value)| (*key, value.as_str()));
        for (key, value) in [("avro.schema", schema), ("avro.codec", name)].into_iter().chain(further) {
            put_bytes(out, key.as_bytes());
            put_bytes(out, value.as_bytes());
        }
        put_long(out, 0);
        let marker: [u8; MARKER_BYTES] = rand::random();
        out.extend_from_slice(&marker);
        Self { codec, marker }
    }

    /// Appends a block, unless it has no values.
    pub fn put_block(&self, count: u64, values: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        if count > 0 {
            put_long(out, count as i64);
            put_bytes(out, &self.compress(values).map_err(|error| error.to_string())?);
            out.extend_from_slice(&self.marker);
        }
        Ok(())
    }

    fn compress(&self, values: &[u8]) -> io::Result<Vec<u8>> {
        match self.codec {
            SinkCompression::None => Ok(values.to_vec()),
            SinkCompression::Gzip => {
                let mut encoder = DeflateEncoder::new(Vec::new(), flate2::Compression::default());
                encoder.write_all(values).and_then(|()| encoder.finish())
            }
            SinkCompression::Zstd => zstd::bulk::compress(values, zstd::DEFAULT_COMPRESSION_LEVEL),
            SinkCompression::Snappy => {
                let mut block = snap::raw::Encoder::new().compress_vec(values)?;
                block.extend_from_slice(&crc32fast::hash(values).to_be_bytes());
                Ok(block)
            }
        }
    }

    /// Takes the header. Also returns the schema.
    pub fn take_header(file: &mut Window) -> io::Result<(Self, String)> {
        if file.next_bytes(MAGIC.len())? != MAGIC {
            return Err(io::Error::other("it does not begin with an Avro container header"));
        }
        let mut metadata = BTreeMap::new();
        while let Some(count) = Some(take_long(file)?).filter(|count| *count != 0) {
            if count < 0 {
                // The length of the entries follows, for readers that skip them.
                take_long(file)?;
            }
            for _ in 0..count.unsigned_abs() {
                let (key, value) = (take_bytes(file)?, take_bytes(file)?);
                if file.position() > HEADER_BYTES_MAX {
                    return Err(io::Error::other(format!("its header has more than {HEADER_BYTES_MAX} bytes")));
                }
                metadata.extend(key.starts_with(b"avro.").then_some((key, value)));
            }
        }
        let text = |key: &str| metadata.get(key.as_bytes()).map(|value| String::from_utf8_lossy(value).into_owned());
        let name = text("avro.codec").unwrap_or_else(|| "null".to_owned());
        let unknown =
            || io::Error::other(format!("its codec \"{name:.50}\" is not null, deflate, snappy or zstandard"));
        let (codec, _) = CODECS.into_iter().find(|(_, known)| *known == name).ok_or_else(unknown)?;
        let mut marker = [0; MARKER_BYTES];
        file.read_exact(&mut marker)?;
        Ok((Self { codec, marker }, text("avro.schema").ok_or_else(|| io::Error::other("it has no schema"))?))
    }

    /// Takes a block. Returns the number of its values, and their bytes.
    pub fn take_block(&self, file: &mut Window) -> io::Result<(u64, Bytes)> {
        let (count, block) = (take_long(file)?, take_bytes(file)?);
        if file.next_bytes(MARKER_BYTES)? != self.marker[..] || count < 0 {
            return Err(io::Error::other("a block is damaged"));
        }
        let limited = |decoder: &mut dyn Read| {
            let mut values = Vec::new();
            decoder.take(BLOCK_BYTES_MAX as u64 + 1).read_to_end(&mut values)?;
            check_length(values.len()).map(|_| values.into())
        };
        let values = match self.codec {
            SinkCompression::None => block,
            SinkCompression::Gzip => limited(&mut DeflateDecoder::new(&block[..]))?,
            SinkCompression::Zstd => limited(&mut zstd::Decoder::with_buffer(&block[..])?)?,
            SinkCompression::Snappy => {
                let (compressed, checksum) = block.split_at(block.len().saturating_sub(size_of::<u32>()));
                check_length(snap::raw::decompress_len(compressed)?)?;
                let values = snap::raw::Decoder::new().decompress_vec(compressed)?;
                if crc32fast::hash(&values).to_be_bytes() != checksum {
                    return Err(io::Error::other("the checksum of a block is wrong"));
                }
                values.into()
            }
        };
        Ok((count.unsigned_abs(), values))
    }
}

fn check_length(length: usize) -> io::Result<usize> {
    let too_long = || io::Error::other(format!("a block is damaged, or has more than {BLOCK_BYTES_MAX} bytes"));
    if length > BLOCK_BYTES_MAX { Err(too_long()) } else { Ok(length) }
}

fn take_long(file: &mut Window) -> io::Result<i64> {
    let (start, mut rest) = (file.position(), file.peek(10)?);
    let (before, number) = (rest.len(), varint::take(&mut rest));
    let taken = before - rest.len();
    file.seek(start + taken as u64);
    number.ok_or_else(|| io::Error::other("a number is truncated or too long"))
}

fn take_bytes(file: &mut Window) -> io::Result<Bytes> {
    let length = usize::try_from(take_long(file)?).unwrap_or(usize::MAX);
    file.next_bytes(check_length(length)?)
}
