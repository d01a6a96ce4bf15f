//! The deprecated codec `LZ4`. Writers have used it for Hadoop's blocks, for one bare block, and for LZ4's own frames.

use std::io::{Cursor, Read};

use bytes::Buf;
use lz4_flex::block::decompress;
use lz4_flex::frame::FrameDecoder;

const FRAME_MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];

/// No block expands more.
const RATIO_MAX: usize = 255;

/// Returns `None` for blocks that are damaged or exceed `bytes_max`. The caller limits what it reads of a frame.
pub fn decoder(page: &[u8], bytes_max: usize) -> Option<Box<dyn Read + '_>> {
    if page.starts_with(&FRAME_MAGIC) {
        return Some(Box::new(FrameDecoder::new(page)));
    }
    let bytes_max = bytes_max.min(page.len().saturating_mul(RATIO_MAX));
    let plain = hadoop_blocks(page, bytes_max).or_else(|| decompress(page, bytes_max).ok())?;
    Some(Box::new(Cursor::new(plain)))
}

/// Each block follows its plain and its compressed length.
fn hadoop_blocks(mut rest: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let mut plain = Vec::new();
    while !rest.is_empty() {
        let bytes =
            rest.try_get_u32().ok().map(|bytes| bytes as usize).filter(|bytes| plain.len() + bytes <= bytes_max)?;
        let compressed = rest.try_get_u32().ok()? as usize;
        plain.extend(decompress(rest.split_off(..compressed)?, bytes).ok().filter(|block| block.len() == bytes)?);
    }
    Some(plain)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn all_three_framings_are_read_and_blocks_are_limited() {
        let plain: Vec<u8> = (0..100_000_u32).flat_map(|number| (number / 7).to_le_bytes()).collect();
        let read = |page: &[u8], bytes_max| {
            let mut read = Vec::new();
            decoder(page, bytes_max)?.read_to_end(&mut read).ok().map(|_| read)
        };
        let hadoop = plain.chunks(150_000).flat_map(|chunk| {
            let block = lz4_flex::compress(chunk);
            [&(chunk.len() as u32).to_be_bytes()[..], &(block.len() as u32).to_be_bytes(), &block].concat()
        });
        for page in [hadoop.collect(), lz4_flex::compress(&plain)] {
            assert!(read(&page, plain.len()).unwrap() == plain && read(&page, plain.len() - 1).is_none());
        }
        let mut frame = lz4_flex::frame::FrameEncoder::new(Vec::new());
        frame.write_all(&plain).unwrap();
        assert!(read(&frame.finish().unwrap(), plain.len()).unwrap() == plain);
    }
}
