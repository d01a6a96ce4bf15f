//! The entries of a seal: immutable, so that another thread can encode them while the backend continues.

use std::fmt;
use std::fs::File;
use std::sync::Arc;

use crate::segment::{SegmentError, SegmentFault, SegmentSummary, SegmentWriter, UNSORTED_BYTES_MAX};
use crate::store::buffer::{Buffer, split_place};
use crate::store::entries::Entries;
use crate::store::log::LogMerge;
use crate::store::scratch::Picture;

/// The entries of a segment that is not written yet.
pub(crate) enum Body {
    /// Entries by state number, and the merges that the backend has deferred.
    Memory { states: Vec<Entries>, merges: Vec<Arc<LogMerge>> },
    /// Changes of some tables; a state's number is its position in `tables`.
    Buffered { buffer: Arc<Buffer>, tables: Vec<usize> },
    /// All entries of some tables; a state's number is its position in `tables`.
    Stored { picture: Arc<Picture>, tables: Vec<usize> },
    /// Already encoded, in an unnamed file.
    Written { file: File, summary: SegmentSummary },
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Memory { .. } => "Memory",
            Self::Buffered { .. } => "Buffered",
            Self::Stored { .. } => "Stored",
            Self::Written { .. } => "Written",
        })
    }
}

impl Body {
    /// Writes all entries, without timers.
    pub(crate) fn write(&self, writer: &mut SegmentWriter<'_>) -> Result<(), SegmentError> {
        match self {
            Self::Memory { states, .. } => {
                let mut room = UNSORTED_BYTES_MAX;
                for (state, entries) in (0u32..).zip(states) {
                    entries.write(state, &mut room, writer)?;
                }
            }
            Self::Buffered { buffer, tables } => {
                for (state, table) in (0u32..).zip(tables) {
                    for (group, key, value) in buffer.table(*table) {
                        writer.push((state, group), key, value)?;
                    }
                }
            }
            Self::Stored { picture, tables } => {
                let failed = |cause: redb::StorageError| {
                    let fault =
                        SegmentFault::Io { call: "reading the scratch file", offset: 0, cause: cause.to_string() };
                    fault.of("that is being written")
                };
                for (state, table) in (0u32..).zip(tables) {
                    let [first, end] = [*table as u32, *table as u32 + 1].map(u32::to_be_bytes);
                    for entry in picture.range::<&[u8]>(&first[..]..&end[..]).map_err(failed)? {
                        let (place, value) = entry.map_err(failed)?;
                        let (group, key) = split_place(place.value());
                        writer.push((state, group), key, Some(value.value()))?;
                    }
                }
            }
            // The file is copied instead.
            Self::Written { .. } => {}
        }
        Ok(())
    }
}
