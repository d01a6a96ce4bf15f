//! Decompresses a body piece by piece, so that its limits apply before it can take much memory.

use std::io::Write;

use bytes::{Buf, Bytes};
use flate2::write::MultiGzDecoder;

use crate::error::RestError;

pub(crate) struct Gunzip {
    decoder: MultiGzDecoder<Vec<u8>>,
    compressed: Bytes,
}

impl Gunzip {
    pub(crate) fn new() -> Self {
        Self { decoder: MultiGzDecoder::new(Vec::new()), compressed: Bytes::new() }
    }

    /// Adds the next compressed bytes, once [`Self::next_piece`] has returned `None`.
    pub(crate) fn feed(&mut self, compressed: Bytes) {
        self.compressed = compressed;
    }

    /// Returns some kilobytes of the content, or `None` if it needs more input.
    pub(crate) fn next_piece(&mut self) -> Result<Option<Bytes>, RestError> {
        while self.decoder.get_ref().is_empty() {
            if self.compressed.is_empty() {
                return Ok(None);
            }
            match self.decoder.write(&self.compressed) {
                Ok(0) => return Err(invalid("it has bytes after its end")),
                Ok(taken) => self.compressed.advance(taken),
                Err(error) => return Err(invalid(error)),
            }
        }
        Ok(Some(std::mem::take(self.decoder.get_mut()).into()))
    }

    /// Checks that the input was complete, and returns the rest of the content.
    pub(crate) fn finish(self) -> Result<Bytes, RestError> {
        self.decoder.finish().map(Bytes::from).map_err(invalid)
    }
}

fn invalid(reason: impl std::fmt::Display) -> RestError {
    RestError::bad_request(format!(
        "The body is not complete gzip data ({reason}): compress it with gzip, or leave out Content-Encoding"
    ))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn gzip(content: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap()
    }

    fn pieces(compressed: &[u8], chunk_bytes: usize) -> Result<Vec<Bytes>, RestError> {
        let mut gunzip = Gunzip::new();
        let mut pieces = Vec::new();
        for chunk in compressed.chunks(chunk_bytes) {
            gunzip.feed(Bytes::copy_from_slice(chunk));
            while let Some(piece) = gunzip.next_piece()? {
                pieces.push(piece);
            }
        }
        pieces.push(gunzip.finish()?);
        Ok(pieces)
    }

    #[test]
    fn several_members_come_out_in_small_pieces() {
        let zeros = vec![0; 2_000_000];
        let compressed = [gzip(&zeros), gzip(b"end")].concat();
        for chunk_bytes in [1, 100, usize::MAX] {
            let pieces = pieces(&compressed, chunk_bytes).unwrap();
            assert!(pieces.iter().all(|piece| piece.len() <= 128 * 1024));
            assert!(pieces.concat() == [&zeros[..], b"end"].concat());
        }
    }

    #[test]
    fn data_that_is_truncated_or_damaged_is_an_error() {
        let compressed = gzip(b"a\nb\n");
        for length in 0..compressed.len() {
            assert!(pieces(&compressed[..length], 7).is_err(), "{length}");
        }
        for tail in [&b"x"[..], b"a long tail of other bytes", &compressed[..12]] {
            assert!(pieces(&[&compressed, tail].concat(), 7).is_err());
        }
        assert!(pieces(b"this is plain text", 7).is_err());
    }
}
