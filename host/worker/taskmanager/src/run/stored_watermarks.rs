//! Stores the watermarks of operators in snapshots, so that a closed window stays closed after a restore (decision 040).
//!
//! Each subtask writes its watermark as a note among the operator's fingerprints. A restored subtask receives the notes
//! of all earlier subtasks, and uses those of the subtasks that had its keys.

use std::collections::BTreeMap;

use millrace_protocol::{Note, OperatorRestore};
use millrace_types::{Alignment, EventTime, KeyGroupRange, MIN_EVENT_TIME};

/// Returns the notes of one subtask of an operator.
pub(crate) fn notes(
    subtask: u32,
    watermark: EventTime,
    alignment: Alignment,
    restored_max: Option<EventTime>,
) -> BTreeMap<String, String> {
    let mut notes = BTreeMap::new();
    if watermark > MIN_EVENT_TIME {
        Note::Watermark(subtask).write(&mut notes, watermark.to_string());
        if alignment == Alignment::None {
            Note::WatermarkBeyondBarrier.mark(&mut notes);
        }
    }

    if let Some(time) = restored_max {
        Note::WatermarkSetBack.write(&mut notes, time.to_string());
    }
    notes
}

/// The watermarks that the keys of a restored subtask had reached. There are several only after a rescale.
#[derive(Debug)]
pub(crate) struct RestoredWatermarks {
    by_earlier_subtask: BTreeMap<u32, EventTime>,
}

impl RestoredWatermarks {
    pub(crate) fn read(
        operator: &OperatorRestore,
        key_groups: KeyGroupRange,
        max_parallelism: u32,
        restored_max: Option<EventTime>,
    ) -> Self {
        let noted = |note: Note<'_>| note.read(&operator.fingerprints).and_then(|text| text.parse::<EventTime>().ok());
        let limit = restored_max.filter(|time| noted(Note::WatermarkSetBack) != Some(*time)).unwrap_or(EventTime::MAX);

        let had_own_keys = |earlier: &u32| {
            // An operator without entries may be restored with fewer key groups than it had subtasks.
            if operator.parallelism > max_parallelism {
                return true;
            }
            let range = KeyGroupRange::of_subtask(*earlier, operator.parallelism, max_parallelism);
            range.start <= key_groups.end && key_groups.start <= range.end
        };

        let mut restored = Self { by_earlier_subtask: BTreeMap::new() };
        for earlier in (0..operator.parallelism).filter(had_own_keys) {
            let watermark = noted(Note::Watermark(earlier)).unwrap_or(MIN_EVENT_TIME);
            restored.by_earlier_subtask.insert(earlier, watermark.min(limit));
        }

        // The sources repeat records that the faster subtasks had passed, and that the slowest one still needs.
        if Note::WatermarkBeyondBarrier.is_in(&operator.fingerprints) {
            let lowest = restored.lowest();
            restored.by_earlier_subtask.values_mut().for_each(|watermark| *watermark = lowest);
        }
        restored
    }

    /// Returns the watermark that the operator starts with.
    pub(crate) fn lowest(&self) -> EventTime {
        self.by_earlier_subtask.values().copied().min().unwrap_or(MIN_EVENT_TIME)
    }

    /// Returns the watermark for the records that were in flight to an earlier subtask.
    pub(crate) fn of_subtask(&self, earlier: u32) -> EventTime {
        self.by_earlier_subtask.get(&earlier).copied().unwrap_or(MIN_EVENT_TIME)
    }

    /// Returns the watermark for new records. Producers send each watermark to all subtasks, so a watermark that one
    /// subtask received before the barrier precedes every new record.
    pub(crate) fn highest(&self) -> EventTime {
        self.by_earlier_subtask.values().copied().max().unwrap_or(MIN_EVENT_TIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNALIGNED: Alignment = Alignment::Unaligned { timeout_ms: 0 };

    fn stored(watermarks: &[EventTime], alignment: Alignment, restored_max: Option<EventTime>) -> OperatorRestore {
        let mut operator = OperatorRestore::default();
        for watermark in watermarks {
            operator.fingerprints.extend(notes(operator.parallelism, *watermark, alignment, restored_max));
            operator.parallelism += 1;
        }
        operator
    }

    /// Returns the lowest and the highest watermark of each new subtask.
    fn restored(operator: &OperatorRestore, parallelism: u32, limit: Option<EventTime>) -> Vec<(EventTime, EventTime)> {
        let ranges = (0..parallelism).map(|subtask| KeyGroupRange::of_subtask(subtask, parallelism, 128));
        let restored = ranges.map(|range| RestoredWatermarks::read(operator, range, 128, limit));
        restored.map(|watermarks| (watermarks.lowest(), watermarks.highest())).collect()
    }

    #[test]
    fn watermarks_follow_their_keys() {
        let operator = stored(&[100, 50], UNALIGNED, None);

        assert_eq!(restored(&operator, 1, None), [(50, 100)]);
        assert_eq!(restored(&operator, 2, None), [(100, 100), (50, 50)]);
        assert_eq!(restored(&operator, 3, None), [(100, 100), (50, 100), (50, 50)]);
    }

    #[test]
    fn records_in_flight_to_a_subtask_without_a_watermark_are_on_time() {
        let operator = stored(&[100, MIN_EVENT_TIME], UNALIGNED, None);
        assert_eq!(restored(&operator, 1, None), [(MIN_EVENT_TIME, 100)]);
    }

    #[test]
    fn an_at_least_once_checkpoint_gives_merged_subtasks_their_lowest_watermark() {
        let operator = stored(&[100, 50], Alignment::None, None);

        assert_eq!(restored(&operator, 1, None), [(50, 50)]);
        assert_eq!(restored(&operator, 2, None), [(100, 100), (50, 50)]);
    }

    #[test]
    fn a_watermark_is_set_back_once_and_never_forward() {
        let poisoned = stored(&[9_000, 50], UNALIGNED, None);
        assert_eq!(restored(&poisoned, 2, Some(70)), [(70, 70), (50, 50)]);

        let recovered = stored(&[200], UNALIGNED, Some(70));
        assert_eq!(restored(&recovered, 1, Some(70)), [(200, 200)]);
        assert_eq!(restored(&recovered, 1, Some(80)), [(80, 80)]);
    }
}
