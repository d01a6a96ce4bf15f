//! The reader of record batches, as a target for `tests/fuzz`.

use bytes::Bytes;

use crate::records::{ATTRIBUTES_AT, Aborted, CRC_AT, Fetched, HEADER_BYTES, LENGTH_AT};

/// Reads the batches of a fetch response, with their checksums corrected: a producer chooses what they cover. Panics
/// unless reading one record at a time gives the same records as reading many.
pub fn batches(bytes: &[u8]) {
    let aborted = vec![Aborted { first_offset: 0, producer: 1 }];
    let Ok(Some(mut fetched)) = Fetched::new("a partition".to_owned(), with_checksums(bytes), 1, aborted) else {
        return;
    };
    let mut at_once = Vec::new();
    let is_intact = fetched
        .clone()
        .read_while(|record| {
            at_once.push((record.offset, record.value.map(<[u8]>::len), record.headers.count()));
            true
        })
        .is_ok();
    for expected in at_once {
        let record = fetched.next_record().ok().flatten();
        assert_eq!(record.map(|it| (it.offset, it.value.map(<[u8]>::len), it.headers.count())), Some(expected));
    }
    assert_eq!(matches!(fetched.next_record(), Ok(None)), is_intact);
}

fn with_checksums(bytes: &[u8]) -> Bytes {
    let mut bytes = bytes.to_vec();
    let mut rest = bytes.as_mut_slice();
    while let Some(length) = rest.get(LENGTH_AT..).and_then(<[u8]>::first_chunk::<4>) {
        let length = u32::from_be_bytes(*length) as usize + LENGTH_AT + 4;
        let Some((batch, after)) = rest.split_at_mut_checked(length).filter(|_| length >= HEADER_BYTES) else { break };
        let checksum = crc32c::crc32c(&batch[ATTRIBUTES_AT..]);
        batch[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&checksum.to_be_bytes());
        rest = after;
    }
    bytes.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchWriter, Compression, Stamp};

    #[test]
    fn no_damaged_byte_of_a_batch_causes_a_panic() {
        use Compression::{Gzip, Lz4, Snappy, Zstd};
        for compression in [Compression::None, Gzip, Snappy, Lz4, Zstd] {
            let mut writer = BatchWriter::new(compression, Vec::new());
            for at in 0..3 {
                writer.append(at, Some(b"key"), Some(b"value"), [(&b"h"[..], None)].into_iter());
            }
            let stamp = Stamp { producer: 0, epoch: 0, sequence: 0, is_transactional: true };
            let mut batch = writer.finish(&stamp).unwrap().to_vec();
            for first_offset in [0, i64::MAX - 2] {
                batch[..LENGTH_AT].copy_from_slice(&first_offset.to_be_bytes());
                for (at, flipped) in (0..batch.len()).flat_map(|at| [1, 0x20, 0x80, 0xff].map(|flipped| (at, flipped)))
                {
                    let mut damaged = batch.clone();
                    damaged[at] ^= flipped;
                    batches(&damaged);
                }
            }
        }
    }
}
