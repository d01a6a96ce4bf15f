//! What a table in memory contributes to a seal.

use millrace_types::KeyGroup;

use crate::address::Space;
use crate::segment::{SegmentError, SegmentWriter};
use crate::store::arena::Run;
use crate::store::batches::Batches;

/// The entries of one state that is kept in memory.
pub(crate) enum Entries {
    /// Copies, by key group.
    Sorted(Vec<(KeyGroup, Run)>),
    /// The guest's own batches.
    Logged(Space, Batches),
}

impl Entries {
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Sorted(groups) => groups.is_empty(),
            Self::Logged(_, batches) => batches.is_empty(),
        }
    }

    /// Writes the entries. `room` is the number of bytes that the segment may still store unsorted.
    pub(crate) fn write(
        &self,
        state: usize,
        room: &mut usize,
        writer: &mut SegmentWriter<'_>,
    ) -> Result<(), SegmentError> {
        match self {
            Self::Sorted(groups) => {
                groups.iter().try_for_each(|(group, run)| writer.push_all(state, group.0, &run.sorted()))
            }
            Self::Logged(_, batches) if batches.byte_len() <= *room => {
                *room -= batches.byte_len();
                batches.as_slice().iter().try_for_each(|batch| writer.push_batch(state, batch))
            }
            Self::Logged(space, batches) => {
                let mut run = Run::default();
                for (slot, changes) in batches.by_slot(*space).into_iter().enumerate() {
                    changes.copy_to(&mut run);
                    writer.push_all(state, space.group(slot).0, &run.sorted())?;
                }
                Ok(())
            }
        }
    }
}
