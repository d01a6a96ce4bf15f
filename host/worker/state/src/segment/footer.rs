//! The footer of a segment: its states, and where their entries are.

use bytes::Bytes;
use millrace_types::KeyGroupRange;
use xxhash_rust::xxh3::xxh3_64;

use super::error::SegmentFault;
use super::fields::Fields;
use super::floors::Floors;
use super::node::Link;
use super::source::{SegmentSource, read};
use super::{
    END_MAGIC, FOOTER_BYTES_MAX, HEADER_BYTES, MAGIC, OLDEST_VERSION, TIMERS, TRAILER_BYTES, UNSORTED,
    UNSORTED_BYTES_MAX, VERSION,
};

const FOOTER: &str = "footer";
/// Minimum size of a state, a block and a floor in the footer, in bytes.
const STATE_BYTES_MIN: usize = 5;
const BLOCK_BYTES_MIN: usize = 30;
const FLOOR_BYTES_MIN: usize = 6;

const FIRST_VERSION_WITH_TREES: u32 = 3;

/// A state with entries in a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SegmentState {
    pub(crate) name: String,
    pub(crate) expires: bool,
}

/// The index entry of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Block {
    /// The state and the key group.
    pub(crate) section: (u32, u16),
    pub(crate) offset: u64,
    pub(crate) len: u32,
    pub(crate) entries: u32,
    pub(crate) checksum: u64,
}

impl Block {
    pub(crate) fn is_unsorted(&self) -> bool {
        self.section.1 == UNSORTED
    }

    /// Reads the block's bytes and verifies their checksum.
    pub(crate) fn read(&self, source: &dyn SegmentSource) -> Result<Bytes, SegmentFault> {
        let bytes = read(source, self.offset, u64::from(self.len))?;
        let found = xxh3_64(&bytes);
        if found != self.checksum {
            return Err(SegmentFault::Checksum { part: "block", offset: self.offset, expected: self.checksum, found });
        }
        Ok(bytes)
    }
}

/// What a merge would gain can be told from these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Counts {
    /// Deletes and timers included.
    pub(crate) entries: u64,
    pub(crate) deletes: u64,
    /// About how many timers the floors have ended.
    pub(crate) fired: u64,
    /// The entries with a time to live, and when the last of them expires, in milliseconds since 1970.
    pub(crate) expiring: u64,
    pub(crate) last_expiry: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Footer {
    pub(crate) max_parallelism: u32,
    pub(crate) base: bool,
    pub(crate) states: Vec<SegmentState>,
    pub(crate) blocks: Vec<Block>,
    pub(crate) key_groups: KeyGroupRange,
    pub(crate) counts: Counts,
    /// Those of the states, then those of the two clocks.
    pub(crate) roots: Vec<Option<Link>>,
    pub(crate) floors: [Floors; 2],
}

impl Footer {
    /// Returns the footer of a segment without entries.
    pub(crate) fn new(max_parallelism: u32, base: bool, states: Vec<SegmentState>) -> Self {
        let key_groups = KeyGroupRange { start: 0, end: max_parallelism.saturating_sub(1) as u16 };
        let (blocks, counts, floors) = Default::default();
        Self { max_parallelism, base, roots: vec![None; states.len() + 2], states, blocks, key_groups, counts, floors }
    }

    /// Encodes the footer and the trailer after it.
    pub(crate) fn encode(&self, offset: u64) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(64 + self.blocks.len() * BLOCK_BYTES_MIN);
        bytes.extend_from_slice(&self.max_parallelism.to_le_bytes());
        bytes.push(u8::from(self.base));
        bytes.extend_from_slice(&(self.states.len() as u32).to_le_bytes());
        for state in &self.states {
            bytes.push(u8::from(state.expires));
            bytes.extend_from_slice(&(state.name.len() as u32).to_le_bytes());
            bytes.extend_from_slice(state.name.as_bytes());
        }
        bytes.extend_from_slice(&(self.blocks.len() as u32).to_le_bytes());
        for block in &self.blocks {
            bytes.extend_from_slice(&block.section.0.to_le_bytes());
            bytes.extend_from_slice(&block.section.1.to_le_bytes());
            bytes.extend_from_slice(&block.offset.to_le_bytes());
            bytes.extend_from_slice(&block.len.to_le_bytes());
            bytes.extend_from_slice(&block.entries.to_le_bytes());
            bytes.extend_from_slice(&block.checksum.to_le_bytes());
        }
        bytes.extend([self.key_groups.start, self.key_groups.end].into_iter().flat_map(u16::to_le_bytes));
        let Counts { entries, deletes, fired, expiring, last_expiry } = self.counts;
        bytes.extend([entries, deletes, fired, expiring, last_expiry as u64].into_iter().flat_map(u64::to_le_bytes));
        bytes.extend(self.roots.iter().flat_map(|root| root.unwrap_or_default().encode()));
        for Floors(floors) in &self.floors {
            bytes.extend_from_slice(&(floors.len() as u32).to_le_bytes());
            for (group, floor) in floors {
                bytes.extend([&group.to_le_bytes()[..], &(floor.len() as u32).to_le_bytes(), floor].concat());
            }
        }
        let len = bytes.len() as u64;
        let checksum = xxh3_64(&bytes);
        bytes.extend_from_slice(&offset.to_le_bytes());
        bytes.extend_from_slice(&len.to_le_bytes());
        bytes.extend_from_slice(&checksum.to_le_bytes());
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        bytes.extend_from_slice(&END_MAGIC);
        bytes
    }

    /// Reads and checks all of a segment except its entries.
    pub(crate) fn read(source: &dyn SegmentSource) -> Result<Self, SegmentFault> {
        let len = source.len();
        let needed = HEADER_BYTES + TRAILER_BYTES;
        if len < needed {
            return Err(SegmentFault::Truncated { part: "header", needed, len });
        }
        let header = read(source, 0, HEADER_BYTES)?;
        let mut rest = Fields { bytes: &header, part: "header", offset: 0 };
        if rest.array::<8>()? != MAGIC {
            return Err(SegmentFault::Magic { part: "header", offset: 0 });
        }
        let version = rest.u32()?;
        check_version(version)?;

        let at = len - TRAILER_BYTES;
        let trailer = read(source, at, TRAILER_BYTES)?;
        let mut rest = Fields { bytes: &trailer, part: "trailer", offset: at };
        let offset = rest.u64()?;
        let footer_len = rest.u64()?;
        let checksum = rest.u64()?;
        let repeated_version = rest.u32()?;
        if rest.array::<8>()? != END_MAGIC {
            return Err(SegmentFault::Magic { part: "trailer", offset: at });
        }
        let malformed = |reason| SegmentFault::Malformed { part: "trailer", offset: at, reason };
        if repeated_version != version {
            return Err(malformed("its version differs from the header's"));
        }
        if footer_len > FOOTER_BYTES_MAX {
            return Err(malformed("the footer exceeds the maximum length"));
        }
        if offset < HEADER_BYTES || offset.checked_add(footer_len) != Some(at) {
            return Err(malformed("the footer does not end where the trailer begins"));
        }
        let bytes = read(source, offset, footer_len)?;
        let found = xxh3_64(&bytes);
        if found != checksum {
            return Err(SegmentFault::Checksum { part: FOOTER, offset, expected: checksum, found });
        }
        let footer = Self::decode(&bytes, offset, version)?;
        footer.check(offset)?;
        Ok(footer)
    }

    fn decode(bytes: &[u8], offset: u64, version: u32) -> Result<Self, SegmentFault> {
        let mut rest = Fields { bytes, part: FOOTER, offset };
        let max_parallelism = rest.u32()?;
        let base = rest.flag()?;
        let count = rest.count(STATE_BYTES_MIN)?;
        let mut states = Vec::with_capacity(count);
        for _ in 0..count {
            let expires = rest.flag()?;
            let len = rest.u32()? as usize;
            let name = String::from_utf8(rest.take(len)?.to_vec());
            let name = name.map_err(|_| rest.malformed("the name of a state is not UTF-8"))?;
            states.push(SegmentState { name, expires });
        }
        let count = rest.count(BLOCK_BYTES_MIN)?;
        let mut blocks = Vec::with_capacity(count);
        for _ in 0..count {
            let section = (rest.u32()?, rest.u16()?);
            let offset = rest.u64()?;
            let len = rest.u32()?;
            let entries = rest.u32()?;
            let checksum = rest.u64()?;
            blocks.push(Block { section, offset, len, entries, checksum });
        }
        let mut footer = Self { blocks, ..Self::new(max_parallelism, base, states) };
        if version >= FIRST_VERSION_WITH_TREES {
            footer.decode_trees(&mut rest)?;
        }
        if rest.bytes.is_empty() { Ok(footer) } else { Err(rest.malformed("it has trailing bytes")) }
    }

    fn decode_trees(&mut self, rest: &mut Fields<'_>) -> Result<(), SegmentFault> {
        self.key_groups = KeyGroupRange { start: rest.u16()?, end: rest.u16()? };
        let (entries, deletes, fired, expiring) = (rest.u64()?, rest.u64()?, rest.u64()?, rest.u64()?);
        self.counts = Counts { entries, deletes, fired, expiring, last_expiry: rest.u64()? as i64 };
        for root in &mut self.roots {
            let link = Link::decode(rest.take(Link::BYTES)?, rest.offset);
            *root = Some(link.ok_or_else(|| rest.malformed("it has an invalid link"))?).filter(|link| link.len > 0);
        }
        for Floors(floors) in &mut self.floors {
            for _ in 0..rest.count(FLOOR_BYTES_MIN)? {
                let (group, len) = (rest.u16()?, rest.u32()? as usize);
                floors.insert(group, Bytes::copy_from_slice(rest.take(len)?));
            }
        }
        Ok(())
    }

    /// Checks that the contents of a footer at `offset` are consistent.
    fn check(&self, offset: u64) -> Result<(), SegmentFault> {
        let malformed = |reason| Err(SegmentFault::Malformed { part: FOOTER, offset, reason });
        if !self.states.is_sorted_by(|a, b| a.name < b.name) {
            return malformed("its states are out of order");
        }
        if !self.blocks.is_sorted_by_key(|block| block.section) {
            return malformed("its blocks are out of order");
        }
        let is_mixed =
            |[one, next]: &[Block; 2]| one.section.0 == next.section.0 && one.is_unsorted() != next.is_unsorted();
        if self.blocks.array_windows().any(is_mixed) {
            return malformed("a state has both sorted and unsorted blocks");
        }
        let unsorted = self.blocks.iter().filter(|block| block.is_unsorted());
        if unsorted.map(|block| u64::from(block.len)).sum::<u64>() > UNSORTED_BYTES_MAX as u64 {
            return malformed("its unsorted blocks exceed the maximum length");
        }
        let mut end = HEADER_BYTES;
        for block in &self.blocks {
            let (state, group) = block.section;
            if state != TIMERS && state as usize >= self.states.len() {
                return malformed("a block belongs to no state");
            }
            if u32::from(group) >= self.max_parallelism && (!block.is_unsorted() || state == TIMERS) {
                return malformed("a block belongs to no key group");
            }
            if block.offset < end || block.entries == 0 {
                return malformed("its blocks overlap, or one is empty");
            }
            end = block.offset.saturating_add(block.len.into());
        }
        if end <= offset { Ok(()) } else { malformed("its blocks reach into the footer") }
    }
}

fn check_version(found: u32) -> Result<(), SegmentFault> {
    if (OLDEST_VERSION..=VERSION).contains(&found) {
        Ok(())
    } else {
        Err(SegmentFault::Version { found, known: VERSION })
    }
}
