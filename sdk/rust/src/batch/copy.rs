//! Appending short byte strings.
//!
//! In Wasm, a variable-length copy is a `memory.copy` instruction, which engines implement as a function call. For a
//! typical field, the call costs several times as much as the copy. So this module copies short strings word by word.
//! The last two words may overlap.

use std::mem::MaybeUninit;

use super::vector::Vector;

/// Maximum length that is copied word by word, in bytes. Longer strings use `memory.copy`.
const WORDWISE_BYTES_MAX: usize = 512;

/// Returns the eight bytes at an offset.
#[inline]
fn word(bytes: &[u8], offset: usize) -> u64 {
    match bytes.get(offset..).and_then(<[u8]>::first_chunk) {
        Some(chunk) => u64::from_le_bytes(*chunk),
        None => 0,
    }
}

/// Returns up to eight bytes as a little-endian word, padded with zeros.
#[inline(always)]
pub(crate) fn short_word(bytes: &[u8]) -> u64 {
    let count = bytes.len();
    if count >= 8 {
        word(bytes, 0)
    } else if count >= 4 {
        let half =
            |at: usize| bytes.get(at..).and_then(<[u8]>::first_chunk).map_or(0, |half| u32::from_le_bytes(*half));
        u64::from(half(0)) | u64::from(half(count - 4)) << (8 * (count - 4))
    } else {
        let at = |index: usize| u64::from(bytes.get(index).copied().unwrap_or(0)) << (8 * index);
        at(0) | at(1) | at(2)
    }
}

/// Appends bytes.
#[inline(always)]
pub(crate) fn append(out: &mut Vec<u8>, bytes: &[u8]) {
    if bytes.len() > WORDWISE_BYTES_MAX {
        return out.extend_from_slice(bytes);
    }
    out.reserve(bytes.len());
    let end = out.len() + bytes.len();
    #[expect(unsafe_code, reason = "safe code asks for room at every word, which costs more than the words")]
    // SAFETY: the capacity is at least `end`, and all bytes before `end` are initialized.
    unsafe {
        copy(bytes, out.as_mut_ptr().add(out.len()));
        out.set_len(end);
    }
}

/// Like `copy_from_slice`, which is a call of the host.
#[inline(always)]
pub(crate) fn overwrite(out: &mut [u8], bytes: &[u8]) {
    if bytes.len() > WORDWISE_BYTES_MAX || bytes.len() != out.len() {
        return out.copy_from_slice(bytes);
    }
    #[expect(unsafe_code, reason = "see `append`")]
    // SAFETY: both have the same length.
    unsafe {
        copy(bytes, out.as_mut_ptr());
    }
}

/// Copies bytes in words, which may overlap. Returns whether all of them are ASCII.
///
/// # Safety
/// `to` must be valid for writes of the input's length.
#[inline(always)]
#[expect(unsafe_code, reason = "see `append`")]
unsafe fn copy(bytes: &[u8], to: *mut u8) -> bool {
    let from = bytes.as_ptr();
    let count = bytes.len();
    /// Copies a word at an offset, and returns it.
    macro_rules! word {
        ($type:ty, $at:expr) => {{
            let word = from.add($at).cast::<$type>().read_unaligned();
            to.add($at).cast::<$type>().write_unaligned(word);
            word
        }};
    }
    /// Copies two vectors at an offset, and returns their bitwise or.
    macro_rules! pair {
        ($at:expr) => {
            word!(Vector, $at).or(word!(Vector, $at + 16))
        };
    }
    // SAFETY: every word lies within the first `count` bytes of both source and destination.
    unsafe {
        match count {
            129.. => {
                let mut joined = pair!(count - 32);
                let mut at = 0;
                while at < count - 32 {
                    joined = joined.or(pair!(at));
                    at += 32;
                }
                joined.is_ascii()
            }
            // Most records are this short. A loop would cost them a check for interruption in each iteration.
            65..=128 => pair!(0).or(pair!(32)).or(pair!(count - 64)).or(pair!(count - 32)).is_ascii(),
            33..=64 => pair!(0).or(pair!(count - 32)).is_ascii(),
            16..=32 => word!(Vector, 0).or(word!(Vector, count - 16)).is_ascii(),
            8..=15 => (word!(u64, 0) | word!(u64, count - 8)) & 0x8080_8080_8080_8080 == 0,
            4..=7 => (word!(u32, 0) | word!(u32, count - 4)) & 0x8080_8080 == 0,
            1..=3 => (word!(u8, 0) | word!(u8, count / 2) | word!(u8, count - 1)).is_ascii(),
            0 => true,
        }
    }
}

/// Returns the bytes as text, if they are UTF-8.
#[inline(always)]
pub(crate) fn text(bytes: &[u8]) -> Option<String> {
    let mut text = Vec::with_capacity(bytes.len());
    #[expect(unsafe_code, reason = "see `append`; checking for UTF-8 costs more than all else")]
    // SAFETY: the buffer has room for the bytes, the copy initializes them, and ASCII is valid UTF-8.
    unsafe {
        let is_ascii = copy(bytes, text.as_mut_ptr());
        text.set_len(bytes.len());
        if is_ascii { Some(String::from_utf8_unchecked(text)) } else { String::from_utf8(text).ok() }
    }
}

/// Maximum number of bytes that fit into [`Words`].
pub(crate) const WORDS_BYTES_MAX: usize = 23;

/// A short byte string in three little-endian words. The last byte holds the length, and unused bytes are zero. It is
/// built and moved as whole words, because loads after overlapping stores are slow.
pub(crate) type Words = [u64; 3];

/// Packs bytes into [`Words`], or returns `None` if they do not fit.
#[inline(always)]
pub(crate) fn pack(bytes: &[u8]) -> Option<Words> {
    let count = (bytes.len() as u64) << 56;
    if bytes.len() <= 8 {
        Some([short_word(bytes), 0, count])
    } else if bytes.len() <= 16 {
        Some([short_word(bytes), short_word(&bytes[8..]), count])
    } else if bytes.len() <= WORDS_BYTES_MAX {
        Some([short_word(bytes), short_word(&bytes[8..]), short_word(&bytes[16..]) | count])
    } else {
        None
    }
}

/// Returns whether all packed bytes are ASCII. The length byte is always below 128, so it needs no mask.
#[inline(always)]
pub(crate) fn is_packed_ascii(words: &Words) -> bool {
    (words[0] | words[1] | words[2]) & 0x8080_8080_8080_8080 == 0
}

/// Returns the words as bytes, including the padding and the length.
#[inline(always)]
pub(crate) fn packed_bytes(words: &Words) -> &[u8; WORDS_BYTES_MAX + 1] {
    #[expect(unsafe_code, reason = "a safe conversion copies the words")]
    // SAFETY: the sizes are equal, and bytes need no alignment.
    unsafe {
        &*std::ptr::from_ref(words).cast()
    }
}

/// Returns the number of packed bytes.
#[inline(always)]
pub(crate) fn packed_count(words: &Words) -> usize {
    (words[2] >> 56) as usize
}

/// For each length, a mask of the bits in use.
const FRONTS: [Words; WORDS_BYTES_MAX + 1] = {
    let mut fronts = [[0; 3]; WORDS_BYTES_MAX + 1];
    let mut count = 1;
    while count <= WORDS_BYTES_MAX {
        fronts[count] = fronts[count - 1];
        fronts[count][(count - 1) / 8] |= 0xff << (8 * ((count - 1) % 8));
        count += 1;
    }
    fronts
};

/// Packs the first `count` bytes, if they fit. Reads whole words where possible and masks out the excess bytes. Text
/// lengths are unpredictable, and a mispredicted branch costs more than this whole function.
#[inline(always)]
pub(crate) fn pack_front(bytes: &[u8], count: usize) -> Option<Words> {
    let front = FRONTS.get(count)?;
    let last;
    let chunk = match bytes.first_chunk() {
        Some(chunk) => chunk,
        None if count <= bytes.len() => {
            last = last_chunk(bytes);
            &last
        }
        None => return None,
    };
    // Both branches yield a reference to the input. If one branch returned packed words through memory, the other would
    // also have to store its words and reload them at once.
    let part = |index: usize| word(chunk, 8 * index) & front[index];
    Some([part(0), part(1), part(2) | (count as u64) << 56])
}

/// Pads the bytes with zeros. Used when the input is too short to read a whole chunk.
#[cold]
#[inline(never)]
fn last_chunk(bytes: &[u8]) -> [u8; WORDS_BYTES_MAX + 1] {
    let mut chunk = [0; WORDS_BYTES_MAX + 1];
    let count = bytes.len().min(chunk.len());
    chunk[..count].copy_from_slice(&bytes[..count]);
    chunk
}

/// Appends the length and then the packed bytes. To avoid branches, copies all words and then truncates the buffer.
#[inline(always)]
pub(crate) fn append_packed(out: &mut Vec<u8>, words: &Words) {
    let [first, second, last] = *words;
    let end = out.len() + 1 + packed_count(words);
    let moved = [first << 8 | last >> 56, second << 8 | first >> 56, last << 8 | second >> 56];
    out.extend_from_slice(&bytes_of::<3, 24>(moved));
    out.truncate(end);
}

/// Spare buffer capacity for one short row. The writer reserves capacity for many rows at once, so it need not check
/// the buffer for each row.
#[derive(Debug)]
pub struct Room<'a> {
    bytes: &'a mut [MaybeUninit<u8>],
    used: usize,
}

impl<'a> Room<'a> {
    #[inline(always)]
    pub(crate) fn new(bytes: &'a mut [MaybeUninit<u8>]) -> Self {
        Self { bytes, used: 0 }
    }

    /// Returns the number of used bytes. All of them are initialized.
    #[inline(always)]
    pub(crate) fn used(&self) -> usize {
        self.used
    }

    /// Writes `N` bytes but advances by only `count`. Returns `false` if `N` bytes do not fit.
    #[inline(always)]
    pub fn put<const N: usize>(&mut self, bytes: [u8; N], count: usize) -> bool {
        let place = self.bytes.get_mut(self.used..).and_then(<[_]>::first_chunk_mut::<N>);
        let Some(place) = place else { return false };
        #[expect(unsafe_code, reason = "bytes that are written once are not cleared before")]
        // SAFETY: `place` is exactly `N` bytes long.
        unsafe {
            place.as_mut_ptr().cast::<[u8; N]>().write_unaligned(bytes);
        }
        self.used += count.min(N);
        true
    }

    /// Writes bytes. Returns `false` if they do not fit.
    #[inline(always)]
    pub fn put_slice(&mut self, bytes: &[u8]) -> bool {
        let Some(place) = self.bytes.get_mut(self.used..).filter(|place| place.len() >= bytes.len()) else {
            return false;
        };
        #[expect(unsafe_code, reason = "see `append`")]
        // SAFETY: `place` is at least as long as the bytes.
        unsafe {
            copy(bytes, place.as_mut_ptr().cast());
        }
        self.used += bytes.len();
        true
    }

    /// Writes the output of `write` with a four-byte length prefix.
    #[inline(always)]
    pub fn put_counted(&mut self, write: impl FnOnce(&mut Self) -> bool) -> bool {
        let count_at = self.used;
        if !(self.put([0; 4], 4) && write(self)) {
            return false;
        }
        let end = self.used;
        let count = (self.used - count_at - 4) as u32;
        self.used = count_at;
        let written = self.put(count.to_le_bytes(), 4);
        self.used = end;
        written
    }
}

/// Writes the number of packed bytes and the bytes themselves.
#[inline(always)]
pub(crate) fn put_packed(room: &mut Room<'_>, words: &Words) -> bool {
    let count = packed_count(words);
    room.put([count as u8], 1) && room.put(bytes_of::<3, 24>(*words), count)
}

/// Like [`put_packed`], with an additional four-byte length prefix.
#[inline(always)]
pub(crate) fn put_packed_counted(room: &mut Room<'_>, words: &Words) -> bool {
    room.put((packed_count(words) as u32 + 1).to_le_bytes(), 4) && put_packed(room, words)
}

/// Returns the bytes of some words.
#[inline(always)]
fn bytes_of<const WORDS: usize, const BYTES: usize>(words: [u64; WORDS]) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    for (place, word) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(words) {
        *place = word.to_le_bytes();
    }
    bytes
}

/// Appends bytes with a four-byte length prefix.
#[inline(always)]
pub(crate) fn append_counted(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let count_at = out.len();
    out.extend_from_slice(&[0; 4]);
    write(out);
    let count = (out.len() - count_at - 4) as u32;
    if let Some(place) = out.get_mut(count_at..).and_then(<[u8]>::first_chunk_mut) {
        *place = count.to_le_bytes();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_of_every_length_arrive_as_they_are() {
        let bytes: Vec<u8> = (1..=250).cycle().take(WORDWISE_BYTES_MAX + 2).collect();
        for count in 0..=bytes.len() {
            let mut out = b"before".to_vec();
            append(&mut out, &bytes[..count]);
            append(&mut out, b"!");
            assert_eq!(out, [b"before", &bytes[..count], b"!"].concat(), "{count} bytes");
            overwrite(&mut out[1..=count], &bytes[..count]);
            assert_eq!(out[..=count], [b"b", &bytes[..count]].concat(), "{count} bytes");
        }
    }

    #[test]
    fn text_is_told_from_other_bytes() {
        let letters = "é€𝄞 and plain letters ".repeat(4);
        for end in 0..=letters.len() {
            let bytes = &letters.as_bytes()[..end];
            assert_eq!(text(bytes).as_deref(), std::str::from_utf8(bytes).ok());
            assert_eq!(pack(bytes).is_some_and(|words| is_packed_ascii(&words)), end < 24 && bytes.is_ascii());
            assert_eq!(pack_front(letters.as_bytes(), end), pack(bytes));
            assert_eq!(pack_front(bytes, end), pack(bytes));
        }
        for length in 1..=200 {
            for at in 0..length {
                let mut bytes = vec![b'a'; length];
                bytes[at] = 0xff;
                assert_eq!(text(&bytes), None);
            }
        }
    }

    #[test]
    fn packed_bytes_are_written_after_their_number() {
        let letters: Vec<u8> = (b'a'..=b'w').collect();
        for count in 0..=WORDS_BYTES_MAX {
            let words = pack(&letters[..count]).unwrap_or_default();
            let mut appended = Vec::new();
            append_counted(&mut appended, |out| append_packed(out, &words));
            let written = |size: usize, write: &dyn Fn(&mut Room<'_>) -> bool| {
                let mut bytes = vec![MaybeUninit::new(0xff); size];
                let mut room = Room::new(&mut bytes);
                let used = write(&mut room).then(|| room.used())?;
                #[expect(unsafe_code, reason = "all bytes were written before")]
                // SAFETY: all bytes were initialized to 0xff.
                let bytes: Vec<u8> = bytes.iter().map(|byte| unsafe { byte.assume_init() }).collect();
                Some(bytes[..used].to_vec())
            };
            assert_eq!(written(32, &|room| put_packed_counted(room, &words)).as_ref(), Some(&appended));
            let apart = |room: &mut Room<'_>| room.put_counted(|room| put_packed(room, &words));
            assert_eq!(written(29, &apart).as_ref(), Some(&appended));
            assert_eq!(written(28, &apart), None, "there is no room for what is read along");
        }
    }

    #[test]
    fn short_words_end_with_zeros() {
        for count in 0..=8usize {
            let expected = (0..count).fold(0, |word, at| word | (at as u64 + 1) << (8 * at));
            assert_eq!(short_word(&[1, 2, 3, 4, 5, 6, 7, 8][..count]), expected);
        }
    }
}
