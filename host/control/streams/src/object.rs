//! One object of a stream.
//!
//! Layout, numbers little-endian: `MRS1`, the length of the head (`u32`), its xxh3_64, the head in postcard, the lines.
//! If some keys have an [`AnswerStart`], the head ends with a list of those, each with the index of its key.

use bytes::{BufMut, Bytes};
use millrace_metadata_core::StreamPosition;
use millrace_protocol::{StagedPart, StreamRecords};
use millrace_types::{Timestamp, stored_bytes};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::keys::{AnswerStart, KnownKey};

const MAGIC: &[u8; 4] = b"MRS1";
const PREFIX_BYTES: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    /// The place of this object.
    pub(crate) at: StreamPosition,
    pub(crate) records: u64,
    /// Never earlier than that of the object before.
    pub(crate) appended_at: Timestamp,
    /// Random, so that no writer takes another's object for its own.
    pub(crate) nonce: u64,
    pub(crate) lines_bytes: u64,
    pub(crate) lines_checksum: u64,
    /// The idempotency keys of its requests. Some objects repeat those of all earlier ones.
    pub(crate) keys: Vec<KnownKey>,
    /// The staged parts whose records it has.
    pub(crate) committed: Vec<StagedPart>,
}

/// What a search needs to know of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) at: StreamPosition,
    /// The place of the next object.
    pub(crate) next: StreamPosition,
    pub(crate) appended_at: Timestamp,
}

/// The beginning of an object.
pub(crate) enum Decoded {
    /// Its head, and the offset of its lines.
    Head(Box<Head>, usize),
    /// The head ends after so many bytes.
    Longer(u64),
}

pub(crate) fn path(number: u64) -> String {
    format!("{number:020}")
}

impl Head {
    /// Returns the bytes that precede the lines.
    pub(crate) fn encode(&self) -> Result<Bytes, postcard::Error> {
        let mut head = postcard::to_stdvec(self)?;
        let answer_starts: Vec<(usize, AnswerStart)> =
            self.keys.iter().enumerate().filter_map(|(index, known)| Some((index, known.answer_start?))).collect();
        if !answer_starts.is_empty() {
            head.extend(postcard::to_stdvec(&answer_starts)?);
        }

        let mut bytes = Vec::with_capacity(PREFIX_BYTES + head.len());
        bytes.put_slice(MAGIC);
        bytes.put_u32_le(head.len() as u32);
        bytes.put_u64_le(xxh3_64(&head));
        bytes.put_slice(&head);
        Ok(bytes.into())
    }

    /// Reads the head from the first bytes of an object.
    pub(crate) fn decode(bytes: &[u8], number: u64) -> Result<Decoded, &'static str> {
        let rest = bytes.strip_prefix(MAGIC).ok_or("it is damaged, or was written by a newer release")?;
        let (length, rest) = rest.split_first_chunk().ok_or("it is truncated")?;
        let (checksum, rest) = rest.split_first_chunk().ok_or("it is truncated")?;
        let length = u32::from_le_bytes(*length) as usize;
        let Some(head) = rest.get(..length) else { return Ok(Decoded::Longer((PREFIX_BYTES + length) as u64)) };
        let head = Some(head).filter(|head| xxh3_64(head) == u64::from_le_bytes(*checksum));
        let head = head.and_then(Self::parse).ok_or("its header is damaged")?;
        if head.at.object != number {
            return Err("it has an unexpected object number");
        }
        Ok(Decoded::Head(Box::new(head), PREFIX_BYTES + length))
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let (mut head, rest) = postcard::take_from_bytes::<Self>(bytes).ok()?;
        if !rest.is_empty() {
            for (index, start) in postcard::from_bytes::<Vec<(usize, AnswerStart)>>(rest).ok()? {
                head.keys.get_mut(index)?.answer_start = Some(start);
            }
        }
        Some(head)
    }

    /// `offset` is that of the lines.
    pub(crate) fn summary(&self, offset: usize) -> Summary {
        let StreamPosition { object, record, bytes } = self.at;
        let bytes = bytes + stored_bytes(offset as u64 + self.lines_bytes);
        let next = StreamPosition { object: object + 1, record: record + self.records, bytes };
        Summary { at: self.at, next, appended_at: self.appended_at }
    }

    /// Returns the object's records, after checking its lines.
    pub(crate) fn records(&self, lines: Bytes) -> Result<StreamRecords, &'static str> {
        if lines.len() as u64 != self.lines_bytes || xxh3_64(&lines) != self.lines_checksum {
            return Err("its records are damaged");
        }
        Ok(StreamRecords {
            first: self.at.record,
            next: self.at.record + self.records,
            appended_at: self.appended_at,
            lines,
        })
    }
}
