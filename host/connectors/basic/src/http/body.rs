//! Decompresses the body of a response.

use std::io::Read;

use bytes::Bytes;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// The `Accept-Encoding` header of requests.
pub const ACCEPTED: &str = "gzip, deflate";

/// Decodes a body by its `content-encoding`, to at most `bytes_max` bytes.
pub fn decode(body: Bytes, encoding: &str, bytes_max: usize) -> Result<Bytes, String> {
    if body.is_empty() {
        return Ok(body);
    }
    // The encoding that was applied last is listed last.
    encoding.rsplit(',').try_fold(body, |body, encoding| {
        let decoder: Box<dyn Read + '_> = match encoding.trim().to_ascii_lowercase().as_str() {
            "" | "identity" => return Ok(body),
            "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(&body[..])),
            // Some servers omit the zlib header. If it is present, the low four bits of the first byte are 8.
            "deflate" if body.first().is_some_and(|first| first & 0x0f == 8) => Box::new(ZlibDecoder::new(&body[..])),
            "deflate" => Box::new(DeflateDecoder::new(&body[..])),
            other => {
                return Err(format!("its response is compressed with \"{other}\", but only {ACCEPTED} are supported"));
            }
        };
        let mut text = Vec::new();
        let read = decoder.take(bytes_max as u64 + 1).read_to_end(&mut text);
        read.map_err(|error| format!("its response cannot be decompressed: {error}"))?;
        if text.len() > bytes_max { Err(too_long(bytes_max)) } else { Ok(text.into()) }
    })
}

/// Returns the error text for a response that is too long.
pub fn too_long(bytes_max: usize) -> String {
    format!("its response has more than {bytes_max} bytes, the limit set by \"body-max\"")
}
