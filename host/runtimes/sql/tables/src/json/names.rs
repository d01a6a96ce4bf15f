//! Finds the field that a name in an object stands for, without decoding the name.
//!
//! Objects mostly repeat the order of their names, so each name remembers its last successor, which is tried first. A hash
//! table finds the names that come in another order.
//!
//! Invariant: the table has the plain spelling of each needed field, and always has free slots.

use millrace::json_tokens::{self as tokens, PADDING_BYTES, block, byte};
use sql_scalar::Span;
use sql_scalar::vectors::{VECTOR_BYTES, vector};
use wide::i8x16;

/// Maximum number and length of the spellings that are learned from the input, beyond one for each declared field.
const LEARNED_MAX: usize = 256;
const LEARNED_BYTES_MAX: usize = 256;
/// A sparse table has few collisions, each of which costs a mispredicted branch.
const SLOTS_PER_NAME: usize = 4;

/// The entry that precedes an object's first name. It matches no text, and also marks a free slot.
pub const START: usize = 0;
/// The entry that stands for the current name if the table has no room for it. It matches no text either.
const UNLISTED: usize = 1;

struct Name {
    /// As in the input, with quotes and escapes.
    spelling: Vec<u8>,
    /// The beginning of the spelling, and a bit for each of its bytes.
    front: i8x16,
    front_bits: u32,
    successor: usize,
    field: Option<usize>,
}

impl Name {
    fn new(spelling: &[u8], field: Option<usize>) -> Self {
        Self {
            spelling: spelling.to_vec(),
            front: vector(Span::of(spelling).block(0)),
            front_bits: (1 << spelling.len().min(VECTOR_BYTES)) - 1,
            successor: START,
            field,
        }
    }

    fn matching_nothing() -> Self {
        Self { front_bits: u32::MAX, ..Self::new(&[], None) }
    }

    /// `front` is the vector at `at`.
    #[inline(always)]
    fn is_at(&self, json: &[u8], at: usize, front: i8x16) -> bool {
        front.simd_eq(self.front).to_bitmask() & self.front_bits == self.front_bits
            && (self.spelling.len() <= VECTOR_BYTES || has_long_name(json, at, &self.spelling))
    }
}

/// Compares all but the first vector of a name. The last vector may overlap the one before it.
#[inline(never)]
fn has_long_name(json: &[u8], at: usize, spelling: &[u8]) -> bool {
    let is_equal = |offset: usize| match (block(json, at + offset), block(spelling, offset)) {
        (Some(given), Some(wanted)) => vector(given).simd_eq(vector(wanted)).all(),
        _ => false,
    };
    let last = spelling.len() - VECTOR_BYTES;
    is_equal(last) && (VECTOR_BYTES..last).step_by(VECTOR_BYTES).all(is_equal)
}

/// Hashes the string between two positions. Most names fit two words, and need no branch on their length.
#[inline(always)]
fn hash(json: &[u8], start: usize, end: usize) -> Option<usize> {
    let word = |at: usize| block(json, at).map(u64::from_le_bytes);
    let mix = |hash: u64, word: u64| (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(32);

    let width = (end - start).min(8);
    let own_bits = u64::MAX >> (64 - 8 * width);
    let mut hash = mix(0, word(start)? & own_bits);
    let mut at = start + 8;
    while at + 8 < end {
        hash = mix(hash, word(at)?);
        at += 8;
    }

    // Only the upper bits of a product depend on all bytes.
    Some((mix(hash, word(end - width)? & own_bits) as u32 >> 16) as usize)
}

pub struct Names {
    fields: Vec<String>,
    entries: Vec<Name>,
    /// Positions in `entries`, with open addressing. The length is a power of two.
    slots: Vec<usize>,
    /// How many more spellings it may learn.
    room: usize,
    /// Whether reading fails at a name that is not in the table.
    is_closed: bool,
}

impl Names {
    /// `fields` are the names that are needed, and `unneeded` counts the other declared ones.
    pub fn new(fields: Vec<String>, unneeded: usize) -> Self {
        let room = unneeded + LEARNED_MAX;
        let slots = vec![START; (SLOTS_PER_NAME * (fields.len() + room)).next_power_of_two()];
        let entries = vec![Name::matching_nothing(), Name::matching_nothing()];
        let mut names = Self { fields, entries, slots, room, is_closed: false };

        for field in 0..names.fields.len() {
            let name = names.fields[field].clone();
            names.declare(&name, Some(field));
        }
        names
    }

    /// Adds the other declared names, and rejects all further ones.
    pub fn close<'a>(&mut self, unneeded: impl Iterator<Item = &'a str>) {
        for name in unneeded {
            self.declare(name, None);
        }
        self.is_closed = true;
    }

    fn declare(&mut self, name: &str, field: Option<usize>) {
        let mut json = Vec::new();
        millrace_formats::text::write_string(name, &mut json);
        let end = json.len();
        json.resize(end + PADDING_BYTES, 0);
        self.insert(&json, 0, end, field);
    }

    /// Returns the field of an entry, unless it is not needed.
    #[inline(always)]
    pub fn field(&self, entry: usize) -> Option<usize> {
        self.entries[entry].field
    }

    /// Reads the name that follows the entry `previous`. Returns its entry, and the position after it.
    #[inline(always)]
    pub fn read(&mut self, json: &[u8], at: usize, previous: usize) -> Option<(usize, usize)> {
        let front = vector(block(json, at)?);
        let expected = self.entries[previous].successor;
        if self.entries[expected].is_at(json, at, front) {
            return Some((expected, at + self.entries[expected].spelling.len()));
        }

        let end = tokens::skip_string(json, at)?;
        let slot = self.first_slot(json, at, end)?;
        let mut entry = self.slots[slot];
        if !self.entries[entry].is_at(json, at, front) {
            entry = self.search(json, at, end, slot)?;
        }
        self.entries[previous].successor = entry;
        Some((entry, end))
    }

    #[inline(always)]
    fn first_slot(&self, json: &[u8], at: usize, end: usize) -> Option<usize> {
        hash(json, at, end).map(|hash| hash & (self.slots.len() - 1))
    }

    /// Finds a name that has collided with another, or learns a new one.
    #[inline(never)]
    fn search(&mut self, json: &[u8], at: usize, end: usize, mut slot: usize) -> Option<usize> {
        let front = vector(block(json, at)?);
        while self.slots[slot] != START {
            if self.entries[self.slots[slot]].is_at(json, at, front) {
                return Some(self.slots[slot]);
            }
            slot = (slot + 1) % self.slots.len();
        }
        if self.is_closed || byte(json, at) != b'"' {
            return None;
        }

        // Only escapes give a field a second spelling.
        let mut field = None;
        if json[at..end].contains(&b'\\') {
            let mut name = Vec::new();
            tokens::read_string(json, at, &mut name)?;
            field = self.fields.iter().position(|field| field.as_bytes() == name);
        }

        if self.room == 0 || end - at > LEARNED_BYTES_MAX {
            self.entries[UNLISTED].field = field;
            return Some(UNLISTED);
        }
        self.room -= 1;
        self.insert(json, at, end, field)
    }

    fn insert(&mut self, json: &[u8], at: usize, end: usize, field: Option<usize>) -> Option<usize> {
        let mut slot = self.first_slot(json, at, end)?;
        while self.slots[slot] != START {
            slot = (slot + 1) % self.slots.len();
        }

        self.slots[slot] = self.entries.len();
        self.entries.push(Name::new(&json[at..end], field));
        Some(self.slots[slot])
    }
}
