//! Entries that lie back to back in blocks. New ones go into the newest block, and only the oldest block is ever freed. So the
//! memory in use is known exactly, and a freed block serves entries of any size.

use std::collections::VecDeque;

use millrace::raw::overwrite;

/// An address is a block's number, and an offset in units of [`ALIGNMENT`] in these bits. A larger entry has its own block.
const OFFSET_BITS: u32 = 16;
const ALIGNMENT: usize = 4;
const BLOCK_BYTES_MAX: usize = ALIGNMENT << OFFSET_BITS;
const BLOCK_BYTES_MIN: usize = 256;
/// A new block has this part of the size of the others.
const GROWTH_DIVISOR: usize = 4;

pub(super) const HEADER_BYTES: usize = 20;

/// The words with which an entry begins. Its key and the room for its value follow.
#[derive(Clone, Copy)]
pub(super) enum Word {
    /// Flags in the lowest byte, and a tag of the owner above them.
    Flags,
    Hash,
    KeyLen,
    /// In an entry that has moved, its new address.
    ValueLen,
    Size,
}

#[inline(always)]
pub(super) fn read(entry: &[u8], word: Word) -> u32 {
    u32::from_le_bytes(entry[..HEADER_BYTES].as_chunks().0[word as usize])
}

#[inline(always)]
pub(super) fn write(entry: &mut [u8], word: Word, value: u32) {
    entry[..HEADER_BYTES].as_chunks_mut().0[word as usize] = value.to_le_bytes();
}

#[derive(Default)]
struct Block {
    bytes: Vec<u8>,
    used: usize,
    /// The addresses of the entries that have changed, or had before they moved.
    changed: Vec<u32>,
    /// Counts the blocks in the order of their age.
    serial: usize,
}

#[derive(Default)]
pub(super) struct Arena {
    blocks: Vec<Block>,
    /// The numbers of the blocks in use, the oldest first.
    order: VecDeque<usize>,
    unused: Vec<usize>,
    serial: usize,
    /// Whether the newest block takes no more entries.
    is_sealed: bool,
    pub bytes: usize,
}

#[inline(always)]
fn split(address: u32) -> (usize, usize) {
    ((address >> OFFSET_BITS) as usize, usize::from(address as u16) * ALIGNMENT)
}

#[inline(always)]
fn address(block: usize, offset: usize) -> u32 {
    (block << OFFSET_BITS | (offset / ALIGNMENT)) as u32
}

impl Arena {
    /// Returns an entry, and the rest of its block.
    #[inline(always)]
    pub fn get(&self, address: u32) -> &[u8] {
        let (block, offset) = split(address);
        &self.blocks[block].bytes[offset..]
    }

    #[inline(always)]
    pub fn get_mut(&mut self, address: u32) -> &mut [u8] {
        let (block, offset) = split(address);
        &mut self.blocks[block].bytes[offset..]
    }

    /// Returns whether an entry is in the newest quarter of the blocks.
    #[inline(always)]
    pub fn is_young(&self, address: u32) -> bool {
        self.serial.wrapping_sub(self.blocks[split(address).0].serial) < self.order.len() / 4
    }

    #[inline(always)]
    pub fn note_change(&mut self, address: u32) {
        self.blocks[split(address).0].changed.push(address);
    }

    /// Like [`Self::get_mut`], and notes the change if it is the entry's first since it was written back.
    #[inline(always)]
    pub fn change(&mut self, address: u32, is_first: bool) -> &mut [u8] {
        let (block, offset) = split(address);
        let Block { bytes, changed, .. } = &mut self.blocks[block];
        let entry = &mut bytes[offset..];
        if is_first {
            changed.push(address);
        }
        entry
    }

    /// Takes the changes of the block with this position in the order of age.
    pub fn take_changes(&mut self, position: usize) -> Option<Vec<u32>> {
        Some(std::mem::take(&mut self.blocks[*self.order.get(position)?].changed))
    }

    /// Returns the number of a block with room.
    #[inline(always)]
    fn room_for(&mut self, size: usize) -> usize {
        let has_room = |block: &Block| block.used + size <= block.bytes.len().min(BLOCK_BYTES_MAX);
        match self.order.back() {
            Some(newest) if !self.is_sealed && has_room(&self.blocks[*newest]) => *newest,
            _ => self.add_block(size),
        }
    }

    #[inline(never)]
    fn add_block(&mut self, size: usize) -> usize {
        let wanted = (self.bytes / GROWTH_DIVISOR).next_power_of_two().clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX);
        self.serial = self.serial.wrapping_add(1);
        let block = Block { bytes: vec![0; wanted.max(size)], used: 0, changed: Vec::new(), serial: self.serial };
        self.bytes += block.bytes.capacity();
        let number = self.unused.pop().unwrap_or(self.blocks.len());
        assert!(number >> (u32::BITS - OFFSET_BITS) == 0, "the blocks would exceed the address space");
        self.blocks.resize_with(self.blocks.len().max(number + 1), Block::default);
        self.blocks[number] = block;
        self.order.push_back(number);
        self.is_sealed = false;
        number
    }

    /// Adds an entry of at least this size, and returns its address and its bytes. Its other words are 0.
    #[inline(always)]
    pub fn add(&mut self, size: usize) -> (u32, &mut [u8]) {
        let size = size.next_multiple_of(ALIGNMENT);
        let number = self.room_for(size);
        let Block { bytes, used, .. } = &mut self.blocks[number];
        let offset = *used;
        *used += size;

        let entry = &mut bytes[offset..];
        write(entry, Word::Size, size as u32);
        (address(number, offset), entry)
    }

    /// Adds an entry that begins with the first bytes of another.
    pub fn add_copy(&mut self, of: u32, copied: usize, size: usize) -> u32 {
        let (copy, _) = self.add(size);
        let [(from, source), (to, target)] = [of, copy].map(split);
        let (old, new) = match self.blocks.get_disjoint_mut([from, to]) {
            Ok([from, to]) => (&mut from.bytes[..], &mut to.bytes[target..]),
            Err(_) => self.blocks[to].bytes.split_at_mut(target),
        };
        let size = read(new, Word::Size);
        overwrite(&mut new[..copied], &old[source..][..copied]);
        write(new, Word::Size, size);
        copy
    }

    /// Returns the entries of the oldest block, which takes no more.
    pub fn oldest(&mut self) -> Vec<u32> {
        self.is_sealed |= self.order.len() == 1;
        self.peek_oldest().collect()
    }

    pub fn peek_oldest(&self) -> impl Iterator<Item = u32> {
        self.order.front().into_iter().flat_map(|&block| {
            let Block { bytes, used, .. } = &self.blocks[block];
            let next = move |offset: &usize| {
                Some(offset + read(&bytes[*offset..], Word::Size) as usize).filter(|next| next < used)
            };
            std::iter::successors(Some(0), next).map(move |offset| address(block, offset))
        })
    }

    pub fn free_oldest(&mut self) {
        if let Some(block) = self.order.pop_front() {
            self.bytes -= std::mem::take(&mut self.blocks[block]).bytes.capacity();
            self.unused.push(block);
        }
    }
}
