//! Encodes the records that the barrier of an unaligned checkpoint overtook, for the snapshot.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use millrace_wire::BatchView;

/// Encodes batches, each after its length.
pub(crate) fn encode(batches: &[Bytes]) -> Bytes {
    let mut out = BytesMut::with_capacity(batches.iter().map(|batch| 4 + batch.len()).sum());
    for batch in batches {
        // No frame, and therefore no batch, reaches 4 GiB.
        out.put_u32_le(u32::try_from(batch.len()).unwrap_or(u32::MAX));
        out.put_slice(batch);
    }
    out.freeze()
}

/// Decodes the output of [`encode`].
pub(crate) fn decode(mut bytes: Bytes) -> Result<Vec<BatchView>, String> {
    let mut batches = Vec::new();
    while !bytes.is_empty() {
        let length = bytes.try_get_u32_le().map_err(|error| error.to_string())? as usize;
        if length > bytes.len() {
            return Err(format!("a batch of {length} bytes is truncated"));
        }
        batches.push(BatchView::parse(bytes.split_to(length)).map_err(|error| error.to_string())?);
    }
    Ok(batches)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use millrace_wire::{BatchBuilder, BatchFlags};

    fn keyed(keys: impl IntoIterator<Item = u32>) -> BatchView {
        let mut rows = BatchBuilder::new(BatchFlags { timestamped: true, keyed: true });
        keys.into_iter().for_each(|key| rows.push(Some(i64::from(key)), Some(&key.to_le_bytes()), b"row"));
        rows.finish_view()
    }

    #[test]
    fn batches_come_back_as_they_went_and_damage_is_seen() {
        let batches = [keyed(0..5), keyed(7..8)];
        let bytes = encode(&batches.clone().map(|batch| batch.as_bytes().clone()));
        assert_eq!(decode(bytes.clone()).unwrap(), batches);
        for cut in 1..bytes.len() {
            assert!(decode(bytes.slice(..cut)).map_or(true, |some| some.len() < 2), "cut to {cut}");
        }
    }
}
