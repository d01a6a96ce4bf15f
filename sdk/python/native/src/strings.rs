//! Reuses `str` objects. Records repeat their field names and many short values, such as keys and categories.

use std::cell::RefCell;
use std::mem::ManuallyDrop;

use crate::object::{Object, Result};

/// The number of strings in each cache. A new string replaces the one that has its slot.
const SLOTS: usize = 2_048;

const NAME_BYTES_MAX: usize = 96;
const VALUE_BYTES_MAX: usize = 12;

/// The fingerprint of a text up to this length holds all of its bytes.
const FINGERPRINT_BYTES: usize = 16;

/// An odd number that spreads a fingerprint's bits over the high half of the product.
const MIXER: u64 = 0x9e37_79b9_7f4a_7c15;

/// The length of a text, and its first and last bytes, which may overlap.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Fingerprint {
    length: usize,
    first: u64,
    last: u64,
}

struct Slot {
    fingerprint: Fingerprint,
    /// Set only for a text that is longer than its fingerprint.
    text: Vec<u8>,
    object: Option<Object>,
}

/// The strings are never dropped, because the interpreter may end before the thread.
struct Cache(ManuallyDrop<RefCell<[Slot; SLOTS]>>);

thread_local! {
    static NAMES: Cache = const { Cache::new() };
    static VALUES: Cache = const { Cache::new() };
}

/// Returns the name of a field or a class. Unless it is very long, it is interned.
pub fn name(text: &[u8]) -> Result<Object> {
    if text.len() > NAME_BYTES_MAX {
        return Object::from_utf8(text);
    }
    NAMES.with(|names| names.get(text, Object::interned))
}

pub fn value(text: &[u8]) -> Result<Object> {
    if text.len() > VALUE_BYTES_MAX {
        return Object::from_utf8(text);
    }
    VALUES.with(|values| values.get(text, Object::from_utf8))
}

impl Cache {
    #[expect(clippy::large_stack_arrays, reason = "it only initialises statics")]
    const fn new() -> Self {
        const EMPTY: Slot =
            Slot { fingerprint: Fingerprint { length: 0, first: 0, last: 0 }, text: Vec::new(), object: None };
        Self(ManuallyDrop::new(RefCell::new([EMPTY; SLOTS])))
    }

    fn get(&self, text: &[u8], create: fn(&[u8]) -> Result<Object>) -> Result<Object> {
        let fingerprint = Fingerprint::of(text);
        let is_short = text.len() <= FINGERPRINT_BYTES;

        let slot = &mut self.0.borrow_mut()[fingerprint.slot()];
        if let Some(known) = &slot.object
            && slot.fingerprint == fingerprint
            && (is_short || slot.text == text)
        {
            return Ok(known.clone());
        }

        let object = create(text)?;
        slot.fingerprint = fingerprint;
        if !is_short {
            text.clone_into(&mut slot.text);
        }
        Ok(slot.object.insert(object).clone())
    }
}

impl Fingerprint {
    fn of(text: &[u8]) -> Self {
        let length = text.len();
        if let (Some(first), Some(last)) = (text.first_chunk(), text.last_chunk()) {
            return Self { length, first: u64::from_le_bytes(*first), last: u64::from_le_bytes(*last) };
        }
        if let (Some(first), Some(last)) = (text.first_chunk(), text.last_chunk()) {
            return Self { length, first: u32::from_le_bytes(*first).into(), last: u32::from_le_bytes(*last).into() };
        }

        let first = text.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
        Self { length, first, last: 0 }
    }

    fn slot(self) -> usize {
        let hash = (self.first.wrapping_mul(MIXER) ^ self.last).wrapping_mul(MIXER);
        (hash >> 53) as usize % SLOTS
    }
}
