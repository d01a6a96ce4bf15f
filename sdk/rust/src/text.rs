//! Text that is cheap to create, copy and drop.

mod words;

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::num::NonZeroU64;
use std::ops::Deref;
use std::rc::Rc;

#[cfg(target_endian = "big")]
compile_error!("short text is kept in little-endian words");

use crate::batch::{
    WORDS_BYTES_MAX, Words, append_packed, is_packed_ascii, pack, pack_front, packed_bytes, packed_count, put_packed,
    put_packed_counted, short_word,
};
use crate::data::{Data, DecodeError, Fingerprint, Reader, Room, encode_length};
use crate::format::RawRecord;

/// Immutable text. Up to 23 bytes are stored inline, without an allocation; copies of longer text share its bytes.
///
/// It is encoded like a `String`, so a field can change from one to the other and its state stays readable.
///
/// ```
/// use millrace::Text;
///
/// let word = Text::from("river");
/// assert_eq!(word.to_uppercase(), "RIVER");
/// assert_eq!(word.clone(), word);
/// ```
// This uses plain words rather than a short/long enum, because engines keep words in registers. An enum is written and
// moved in pieces of different sizes, and such loads are slow right after the stores.
#[repr(C)]
pub struct Text {
    /// Short text: the first bytes, laid out so that they form the string in memory. Long text: the address and length
    /// of the shared bytes.
    first: u64,
    second: u64,
    /// Short text: the last bytes, the length and [`SHORT`]. Long text: [`SHARED`] or [`LEAKED`].
    last: NonZeroU64,
    /// A long text owns a counted reference to its bytes.
    shared: PhantomData<Rc<[u8]>>,
}

/// Marks a short text in its last word. The length never uses this bit.
const SHORT: NonZeroU64 = match NonZeroU64::new(1 << 63) {
    Some(bit) => bit,
    None => NonZeroU64::MIN,
};

/// Zero padding after a long text, in bytes. It allows a read of this size from the start of any word in the text.
const SPARE_BYTES: usize = WORDS_BYTES_MAX + 1;

/// The last word of a reference-counted long text.
const SHARED: NonZeroU64 = NonZeroU64::MIN;

/// The last word of a long text that is never freed.
const LEAKED: NonZeroU64 = SHARED.saturating_add(1);

impl Text {
    /// Creates a text of packed bytes, which have to be UTF-8.
    #[inline(always)]
    fn short([first, second, last]: Words) -> Self {
        Self { first, second, last: SHORT | last, shared: PhantomData }
    }

    #[inline(always)]
    fn is_short(&self) -> bool {
        self.last >= SHORT
    }

    /// Returns the packed bytes of a short text.
    #[inline(always)]
    fn packed(&self) -> Words {
        [self.first, self.second, self.last.get() ^ SHORT.get()]
    }

    #[inline(always)]
    fn long(text: &str) -> Self {
        Self { first: Self::allocate(text) as u64, second: text.len() as u64, last: SHARED, shared: PhantomData }
    }

    /// Copies the bytes of a long text, and returns their address.
    #[cold]
    #[inline(never)]
    fn allocate(text: &str) -> usize {
        let mut shared = Rc::<[u8]>::new_uninit_slice(text.len() + SPARE_BYTES);
        let shared = Rc::into_raw(match Rc::get_mut(&mut shared) {
            Some(bytes) => {
                let (own, spare) = bytes.split_at_mut(text.len());
                #[expect(unsafe_code, reason = "bytes that are written once are not cleared before")]
                // SAFETY: the two writes initialize all bytes.
                unsafe {
                    own.as_mut_ptr().cast::<u8>().copy_from_nonoverlapping(text.as_ptr(), text.len());
                    spare.as_mut_ptr().cast::<u8>().write_bytes(0, spare.len());
                    shared.assume_init()
                }
            }
            // Never reached, because a new `Rc` has no other owner.
            None => Rc::from([text.as_bytes(), &[0; SPARE_BYTES]].concat()),
        });
        shared.cast::<u8>().expose_provenance()
    }

    /// Leaks the text's bytes, so that cloning and dropping it need no reference counting. Use it for long-lived texts
    /// that are emitted repeatedly.
    ///
    /// ```
    /// use millrace::Text;
    ///
    /// let page = Text::from("https://www.nexmark.com/item.htm").leak();
    /// assert_eq!(page.clone(), page);
    /// ```
    #[must_use]
    pub fn leak(self) -> Self {
        let last = if self.is_short() { self.last } else { LEAKED };
        let leaked = Self { first: self.first, second: self.second, last, shared: PhantomData };
        // Never release this reference.
        std::mem::forget(self);
        leaked
    }

    /// Returns a long text's `Rc::into_raw` pointer, which covers the padding too. Pass it to functions that are not
    /// inlined: a reference or an array would force the whole enclosing record into memory.
    #[inline(always)]
    fn shared(&self) -> *const [u8] {
        let bytes = std::ptr::with_exposed_provenance::<u8>(self.first as usize);
        std::ptr::slice_from_raw_parts(bytes, self.second as usize + SPARE_BYTES)
    }

    /// Increments a long text's reference count.
    #[cold]
    #[inline(never)]
    fn share(bytes: *const [u8]) {
        #[expect(unsafe_code, reason = "see the type")]
        // SAFETY: a long text's bytes came from `Rc::into_raw`, and this text still owns a share.
        unsafe {
            Rc::increment_strong_count(bytes);
        }
    }

    /// Decrements a long text's reference count.
    #[cold]
    #[inline(never)]
    fn release(bytes: *const [u8]) {
        #[expect(unsafe_code, reason = "see the type")]
        // SAFETY: as in `share`. The text is not read after this call.
        unsafe {
            Rc::decrement_strong_count(bytes);
        }
    }

    /// Returns the text's bytes, followed by any readable padding.
    #[inline]
    fn with_spare(&self) -> &[u8] {
        if self.is_short() {
            return self.as_bytes();
        }
        #[expect(unsafe_code, reason = "see the type")]
        // SAFETY: this text owns a share of the bytes, all of which were written.
        unsafe {
            &*self.shared()
        }
    }

    /// Returns the text as a string slice.
    #[inline]
    pub fn as_str(&self) -> &str {
        if self.is_short() {
            let count = packed_count(&self.packed());
            #[expect(unsafe_code, reason = "the text was checked when it came in")]
            // SAFETY: the length is at most 23 of the 24 bytes. The bytes came from a `str` or are ASCII.
            unsafe {
                std::str::from_utf8_unchecked(std::slice::from_raw_parts(std::ptr::from_ref(self).cast(), count))
            }
        } else {
            #[expect(unsafe_code, reason = "see the type: a long text is an address and a number")]
            // SAFETY: this text keeps the allocation alive, and the bytes up to its length are UTF-8.
            unsafe {
                let bytes = std::ptr::with_exposed_provenance(self.first as usize);
                std::str::from_utf8_unchecked(std::slice::from_raw_parts(bytes, self.second as usize))
            }
        }
    }

    /// Splits the text at ASCII white space. Like [`str::split_ascii_whitespace`], but faster, and yields owned texts.
    ///
    /// ```
    /// use millrace::Text;
    ///
    /// let words: Vec<Text> = Text::from("all that  flows").words().collect();
    /// assert_eq!(words, [Text::from("all"), Text::from("that"), Text::from("flows")]);
    /// ```
    #[inline]
    pub fn words(&self) -> impl Iterator<Item = Self> {
        words::Words::new(self)
    }

    /// Creates a text after validating its bytes. `packed` holds the same bytes if the text is short.
    #[inline(always)]
    fn checked(bytes: &[u8], packed: Option<Words>) -> Result<Self, DecodeError> {
        // Do not return the call's result directly. That would force the short text through memory, too.
        let text = match packed {
            Some(words) if is_packed_ascii(&words) => Self::short(words),
            _ => Self::checked_whole(bytes)?,
        };
        Ok(text)
    }

    // Cold code is in separate functions, so that the inlined hot loops stay small.
    #[cold]
    #[inline(never)]
    fn checked_whole(bytes: &[u8]) -> Result<Self, DecodeError> {
        std::str::from_utf8(bytes).map(Self::from).map_err(|_| DecodeError::BadUtf8)
    }

    #[cold]
    #[inline(never)]
    fn encode_long(text: &str, out: &mut Vec<u8>) {
        encode_length(text.len(), out);
        out.extend_from_slice(text.as_bytes());
    }
}

impl Clone for Text {
    #[inline(always)]
    fn clone(&self) -> Self {
        if self.last == SHARED {
            Self::share(self.shared());
        }
        Self { first: self.first, second: self.second, last: self.last, shared: PhantomData }
    }
}

impl Drop for Text {
    #[inline(always)]
    fn drop(&mut self) {
        if self.last == SHARED {
            Self::release(self.shared());
        }
    }
}

impl From<&str> for Text {
    // Inlined, like all code that creates or reads short text. A call would copy the text through memory repeatedly.
    #[inline(always)]
    fn from(text: &str) -> Self {
        match pack(text.as_bytes()) {
            Some(words) => Self::short(words),
            None => Self::long(text),
        }
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        Self::from(text.as_str())
    }
}

impl From<Text> for String {
    fn from(text: Text) -> Self {
        text.as_str().to_owned()
    }
}

impl Data for Text {
    const MIN_BYTES: usize = 1;

    #[inline(always)]
    fn encode(&self, out: &mut Vec<u8>) {
        if self.is_short() { append_packed(out, &self.packed()) } else { Self::encode_long(self, out) }
    }

    #[inline(always)]
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let length = input.count(1)?;
        let packed = pack_front(input.front(), length);
        Self::checked(input.take(length)?, packed)
    }

    /// Three words, plus one for the length prefix.
    const SHORT_BYTES: usize = 32;

    #[inline(always)]
    fn encode_short(&self, room: &mut Room<'_>) -> bool {
        self.is_short() && put_packed(room, &self.packed())
    }

    #[inline(always)]
    fn encode_short_counted(&self, room: &mut Room<'_>) -> bool {
        self.is_short() && put_packed_counted(room, &self.packed())
    }

    const FROM_PACKED: bool = true;

    #[inline(always)]
    fn from_packed(packed: &Words) -> Option<Self> {
        // One byte in front of the text holds its length.
        let [first, _, last] = *packed;
        let count = first & 0xff;
        // Unaligned loads are cheaper than shifts across words.
        let word = |at: usize| short_word(&packed_bytes(packed)[at..at + 8]);
        let bytes = [word(1), word(9), (last << 8) >> 16];
        let is_text = count + 1 == last >> 56 && is_packed_ascii(&bytes);
        is_text.then(|| Self::short([bytes[0], bytes[1], bytes[2] | count << 56]))
    }

    fn describe(fingerprint: &mut Fingerprint) {
        String::describe(fingerprint);
    }
}

impl RawRecord for Text {
    fn as_raw(&self) -> &[u8] {
        self.as_bytes()
    }

    fn from_raw(bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::checked(bytes, pack(bytes))
    }
}

impl Default for Text {
    fn default() -> Self {
        Self::from("")
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl AsRef<str> for Text {
    fn as_ref(&self) -> &str {
        self
    }
}

impl Borrow<str> for Text {
    fn borrow(&self) -> &str {
        self
    }
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        // A long text and a short text always differ in length.
        if self.is_short() && other.is_short() { self.packed() == other.packed() } else { **self == **other }
    }
}

impl Eq for Text {}

impl PartialOrd for Text {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Text {
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(&**other)
    }
}

impl Hash for Text {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&**self, f)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::HashMap;

    use super::*;

    #[test]
    fn text_of_every_length_is_what_a_string_is() {
        let letters = "aé東𝄞".repeat(8);
        for (end, _) in letters.char_indices() {
            let string = letters[..end].to_owned();
            let text = Text::from(string.as_str());
            assert_eq!((text.as_str(), text.clone().to_string()), (string.as_str(), string.clone()));
            assert_eq!(text.to_bytes(), string.to_bytes());
            assert_eq!(Data::from_bytes(&string.to_bytes()), Ok(text.clone()));
            assert_eq!(<Text as RawRecord>::from_raw(text.as_raw()), Ok(text.clone()));
            assert_eq!(HashMap::from([(text.clone(), 7)]).get(string.as_str()), Some(&7));
            let leaked = text.leak();
            drop(leaked.clone());
            assert_eq!((leaked.as_str(), leaked.clone()), (string.as_str(), Text::from(string.as_str())));
        }
        assert_eq!(crate::data::fingerprint::<Text>(), crate::data::fingerprint::<String>());
    }

    #[test]
    fn what_is_no_text_is_refused() {
        for length in [1, 2, 7, 8, 20, 22, 23, 60] {
            for at in 0..length {
                let mut bytes = vec![b'a'; length];
                bytes[at] = 0xff;
                assert_eq!(<Text as RawRecord>::from_raw(&bytes), Err(DecodeError::BadUtf8));
            }
        }
    }
}
