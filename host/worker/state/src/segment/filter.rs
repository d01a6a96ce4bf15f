//! Bloom filters, which spare a look-up the segments that lack its key. All bits of a key are in one cache line.

use xxhash_rust::xxh3::xxh3_64;

const LINE_BYTES: usize = 64;

/// With these, about one absent key in a hundred passes.
const BITS_PER_KEY: usize = 10;
const PROBES: u32 = 6;

#[inline]
pub(crate) fn hash(key: &[u8]) -> u64 {
    xxh3_64(key)
}

#[inline]
fn line_of(hash: u64, filter_bytes: usize) -> usize {
    (((hash >> 32) * (filter_bytes / LINE_BYTES) as u64) >> 32) as usize * LINE_BYTES
}

/// Reads both ends of a hash's line, which is not aligned in memory.
#[inline]
pub(super) fn preload(filter: &[u8], hash: u64) {
    std::hint::black_box(
        filter[line_of(hash, filter.len())..].first_chunk::<LINE_BYTES>().map(|line| line[0] ^ line[LINE_BYTES - 1]),
    );
}

/// Returns the byte and the mask of each bit of a hash.
#[inline]
fn bits(hash: u64, filter_bytes: usize) -> impl Iterator<Item = (usize, u8)> {
    let line = line_of(hash, filter_bytes);
    let mixed = hash.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (0..PROBES).map(move |probe| {
        let bit = (mixed >> (55 - 9 * probe)) as usize % (8 * LINE_BYTES);
        (line + bit / 8, 1 << (bit % 8))
    })
}

/// Appends the filter of these hashes.
pub(super) fn encode(hashes: &[u64], out: &mut Vec<u8>) {
    let start = out.len();
    let bytes = (hashes.len() * BITS_PER_KEY).div_ceil(8).next_multiple_of(LINE_BYTES);
    out.resize(start + bytes, 0);
    let filter = &mut out[start..];
    for hash in hashes {
        bits(*hash, bytes).for_each(|(at, mask)| filter[at] |= mask);
    }
}

/// An empty filter lets everything pass.
#[inline]
pub(super) fn may_contain(filter: &[u8], hash: u64) -> bool {
    filter.len() < LINE_BYTES || bits(hash, filter.len()).fold(true, |all, (at, mask)| all & (filter[at] & mask != 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_present_keys_pass_and_few_others() {
        let hashes: Vec<_> = (0..102_000_u32).map(|number| hash(&number.to_be_bytes())).collect();
        let (present, absent) = hashes.split_at(2_000);
        let mut filter = Vec::new();
        encode(present, &mut filter);
        assert!(present.iter().all(|hash| may_contain(&filter, *hash)));
        assert!(absent.iter().filter(|hash| may_contain(&filter, **hash)).count() < 1_500);
    }
}
