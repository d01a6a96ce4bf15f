//! A pack: one file that stands for a *block* of consecutive objects. It describes each of them, and has the lines of the
//! small ones. It leaves out their idempotency keys and committed parts, which only the newest block needs.
//!
//! Layout: `MRP1`, the xxh3_64 of the rest (little-endian), the [`Index`] in postcard, the lines in order.

use bytes::{BufMut, Bytes};
use millrace_metadata_core::StreamPosition;
use millrace_protocol::StreamRecords;
use millrace_types::Timestamp;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::keys::SNAPSHOT_INTERVAL;
use super::object::Summary;

const MAGIC: &[u8; 4] = b"MRP1";

/// Number of objects in a block. Each block begins with a snapshot of the idempotency keys.
pub(crate) const BLOCK_OBJECTS: u64 = SNAPSHOT_INTERVAL;

/// An object whose lines are longer than this stays a file of its own.
pub(crate) const LINES_BYTES_MAX: u64 = 4 * 1024;

/// Maximum length of a pack, in bytes.
pub(crate) const PACK_BYTES_MAX: u64 = BLOCK_OBJECTS * (LINES_BYTES_MAX + 64);

/// What a packed object counts against the quota besides its lines, in bytes.
const ENTRY_BYTES: u64 = 16;

/// About how much memory a loaded pack takes for each object besides its lines.
const OBJECT_MEMORY_BYTES: u64 = size_of::<PackedObject>() as u64;

#[derive(Serialize, Deserialize)]
struct Index {
    /// The place of the first object. Earlier ones of the block had expired.
    first: StreamPosition,
    saved_before: u64,
    entries: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    records: u64,
    /// By how much the object has advanced [`StreamPosition::bytes`].
    counted_bytes: u64,
    appended_at: Timestamp,
    /// `None` if the lines are not in the pack.
    lines_bytes: Option<u32>,
}

#[derive(Debug)]
pub(crate) struct PackedObject {
    pub(crate) summary: Summary,
    /// `None` if the object stays a file of its own.
    pub(crate) lines: Option<Bytes>,
}

impl PackedObject {
    fn counted_bytes(&self) -> u64 {
        self.summary.next.bytes - self.summary.at.bytes
    }

    /// Returns how much less it counts against the quota than it did as a file.
    fn saved_bytes(&self) -> u64 {
        self.lines.as_ref().map_or(0, |lines| self.counted_bytes().saturating_sub(lines.len() as u64 + ENTRY_BYTES))
    }

    pub(crate) fn records(&self) -> Option<StreamRecords> {
        let Summary { at, next, appended_at } = self.summary;
        Some(StreamRecords { first: at.record, next: next.record, appended_at, lines: self.lines.clone()? })
    }
}

#[derive(Debug)]
pub(crate) struct Pack {
    /// The bytes that all earlier packs have saved. Only differences between such totals have a meaning.
    pub(crate) saved_before: u64,
    /// Consecutive objects up to the end of the block; at least one.
    pub(crate) objects: Vec<PackedObject>,
}

pub(crate) fn block_of(object: u64) -> u64 {
    object / BLOCK_OBJECTS
}

pub(crate) fn path(block: u64) -> String {
    format!("packs/{block:020}")
}

impl Pack {
    pub(crate) fn object(&self, number: u64) -> Option<&PackedObject> {
        let index = number.checked_sub(self.objects.first()?.summary.at.object)?;
        self.objects.get(usize::try_from(index).ok()?)
    }

    /// Returns the place of the first object after the block.
    pub(crate) fn end(&self) -> StreamPosition {
        self.objects.last().map(|last| last.summary.next).unwrap_or_default()
    }

    /// Returns the total that packs have saved on the objects before this one.
    pub(crate) fn saved_until(&self, number: u64) -> u64 {
        let earlier = self.objects.iter().take_while(|object| object.summary.at.object < number);
        self.saved_before + earlier.map(PackedObject::saved_bytes).sum::<u64>()
    }

    /// Returns about how many bytes a reader gets from the block.
    pub(crate) fn block_bytes(&self) -> u64 {
        self.objects.iter().map(|object| object.counted_bytes() - object.saved_bytes()).sum()
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        let lines_bytes: usize = self.objects.iter().flat_map(|object| &object.lines).map(Bytes::len).sum();
        lines_bytes as u64 + self.objects.len() as u64 * OBJECT_MEMORY_BYTES
    }

    pub(crate) fn encode(&self) -> Result<Bytes, postcard::Error> {
        let entry = |object: &PackedObject| Entry {
            records: object.summary.next.record - object.summary.at.record,
            counted_bytes: object.counted_bytes(),
            appended_at: object.summary.appended_at,
            lines_bytes: object.lines.as_ref().map(|lines| lines.len() as u32),
        };
        let index = Index {
            first: self.objects.first().map(|first| first.summary.at).unwrap_or_default(),
            saved_before: self.saved_before,
            entries: self.objects.iter().map(entry).collect(),
        };

        let mut content = postcard::to_stdvec(&index)?;
        for lines in self.objects.iter().flat_map(|object| &object.lines) {
            content.put_slice(lines);
        }
        Ok([&MAGIC[..], &xxh3_64(&content).to_le_bytes(), &content].concat().into())
    }

    pub(crate) fn decode(file: &Bytes, block: u64) -> Result<Self, &'static str> {
        let rest = file.strip_prefix(MAGIC).ok_or("it is damaged, or was written by a newer release")?;
        let (checksum, content) = rest.split_first_chunk().ok_or("it is truncated")?;
        if xxh3_64(content) != u64::from_le_bytes(*checksum) {
            return Err("its checksum does not match");
        }
        let (index, all_lines) = postcard::take_from_bytes::<Index>(content).map_err(|_| "its index is damaged")?;

        let mut all_lines = file.slice_ref(all_lines);
        let mut at = index.first;
        let mut objects = Vec::with_capacity(index.entries.len());
        for Entry { records, counted_bytes, appended_at, lines_bytes } in index.entries {
            let lines = match lines_bytes.map(|bytes| bytes as usize) {
                Some(bytes) if bytes > all_lines.len() => return Err("it is truncated"),
                bytes => bytes.map(|bytes| all_lines.split_to(bytes)),
            };
            let next =
                StreamPosition { object: at.object + 1, record: at.record + records, bytes: at.bytes + counted_bytes };
            objects.push(PackedObject { summary: Summary { at, next, appended_at }, lines });
            at = next;
        }

        if block_of(index.first.object) != block || at.object != (block + 1) * BLOCK_OBJECTS {
            return Err("it has unexpected object numbers");
        }
        Ok(Self { saved_before: index.saved_before, objects })
    }
}
