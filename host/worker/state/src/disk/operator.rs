//! The buffer and the runs of one operator.

use std::sync::Arc;

use millrace_types::EventTime;

use super::buffer::value_of;
use super::file::{FileWriter, Home, RunFile};
use super::runs::Runs;
use super::timers::{TimerBuffer, Timers};
use crate::packed::PackedMap;
use crate::segment::floors::Floors;
use crate::segment::{Segment, SegmentError, SegmentSink, SegmentState, SegmentWriter, Stamp};
use crate::timer::CLOCKS;

pub(super) struct BufferedState {
    pub described: SegmentState,
    /// The changes of each of the subtask's key groups.
    pub slots: Vec<PackedMap>,
}

pub(super) struct Operator {
    pub uid: String,
    pub states: Vec<BufferedState>,
    /// Memory of the states' changes, in bytes.
    pub state_bytes: u64,
    /// By clock.
    pub timers: [Timers; 2],
    /// Whether there is something to flush.
    pub has_changed: bool,
    pub runs: Arc<Runs>,
}

impl Operator {
    pub fn new(uid: &str, writer: &Arc<FileWriter>) -> Self {
        let timers = CLOCKS.map(|clock| Timers { clock, buffer: TimerBuffer::default(), earliest: None });
        let (uid, runs) = (uid.to_owned(), Runs::new(Arc::clone(writer)));
        Self { uid, states: Vec::new(), state_bytes: 0, timers, has_changed: false, runs }
    }

    pub fn buffered_bytes(&self) -> u64 {
        self.state_bytes + self.timers[0].buffer.bytes + self.timers[1].buffer.bytes
    }

    /// Makes segments its runs. Those with blocks cannot be searched, and are written again.
    pub fn restore(&mut self, segments: Vec<Segment>, home: Home) -> Result<(), SegmentError> {
        let adopt = |segment: Segment| match segment.footer.blocks.is_empty() {
            true => Ok(RunFile::new(segment, home)),
            false => {
                segment.source.warm(0..segment.source.len());
                self.runs.writer.rewrite(segment, false)
            }
        };
        self.runs.add(segments.into_iter().map(adopt).collect::<Result<Vec<_>, _>>()?);
        let segments = self.runs.segments();
        for timers in &mut self.timers {
            let has_any =
                segments.iter().any(|it| it.footer.roots[it.footer.states.len() + timers.clock as usize].is_some());
            timers.earliest = has_any.then_some(EventTime::MIN);
        }
        Ok(())
    }

    /// Writes the changes to a new run. Waits if the merges have fallen behind.
    pub fn flush(&mut self) -> Result<(), SegmentError> {
        if self.has_changed {
            let writer = &self.runs.writer;
            self.runs.add([writer.write(writer.key_groups, false, &mut |sink| self.write(sink))?]);
            self.states.iter_mut().for_each(|state| state.slots.fill_with(PackedMap::default));
            self.timers.iter_mut().for_each(|timers| timers.buffer = TimerBuffer::default());
            (self.state_bytes, self.has_changed) = (0, false);
        }
        self.runs.keep_up()
    }

    fn write(&self, sink: &mut SegmentSink<'_>) -> Result<(), SegmentError> {
        let FileWriter { key_groups, max_parallelism, .. } = *self.runs.writer;
        let mut by_name: Vec<_> = self.states.iter().collect();
        by_name.sort_by_key(|state| &state.described.name);
        let states = by_name.iter().map(|state| state.described.clone()).collect();
        let mut sink = |chunk| sink(chunk);
        let mut writer = SegmentWriter::new(Stamp { key_groups, max_parallelism, base: false, states }, &mut sink);
        for (number, state) in by_name.iter().enumerate() {
            let mut changes = state.slots.iter().flat_map(|slot| slot.from(&[]));
            changes.try_for_each(|change| writer.push(number, change.key, value_of(change)))?;
        }
        for Timers { clock, buffer, .. } in &self.timers {
            buffer.changes.from(&[]).try_for_each(|change| writer.push_timer(*clock, change.key, !change.is_marked))?;
        }
        let buffers = self.timers.each_ref().map(|timers| &timers.buffer);
        writer.set_floors(
            buffers.map(|buffer| Floors::new(key_groups, &buffer.floor)),
            buffers[0].fired + buffers[1].fired,
        );
        writer.finish().map(drop)
    }
}
