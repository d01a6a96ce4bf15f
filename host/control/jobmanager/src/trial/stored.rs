//! The state of one operator, in a form that either version of the code can start from.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{StateSample, TaskSamples};
use millrace_state::split_state_key;
use millrace_types::{Timer, TimerClock};
use millrace_wire::{BatchFlags, BatchView};

pub(super) const KEYED: BatchFlags = BatchFlags { timestamped: false, keyed: true };

/// Values by their state keys.
pub(super) type Entries = BTreeMap<Vec<u8>, Vec<u8>>;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Stored {
    /// By the name of the state. The values have no expiry times.
    pub states: BTreeMap<String, Entries>,
    pub timers: BTreeSet<Timer>,
}

impl Stored {
    /// Returns the keys that have entries.
    pub fn keys(&self) -> BTreeSet<&[u8]> {
        let state_keys = self.states.values().flat_map(BTreeMap::keys);
        let keys = state_keys.filter_map(|state_key| Some(split_state_key(state_key)?.0));
        keys.filter(|key| !key.is_empty()).collect()
    }
}

/// The samples of all subtasks of an operator.
#[derive(Debug, Default)]
pub(super) struct Sample {
    pub stored: Stored,
    pub is_partial: bool,
}

impl Sample {
    pub fn by_operator(tasks: &[TaskSamples]) -> BTreeMap<String, Self> {
        let mut operators = BTreeMap::<String, Self>::new();
        for (uid, sample) in tasks.iter().flat_map(|task| &task.operators) {
            operators.entry(uid.clone()).or_default().add(sample);
        }
        operators
    }

    pub fn has_state(&self) -> bool {
        self.is_partial || self.stored != Stored::default()
    }

    fn add(&mut self, sample: &StateSample) {
        self.is_partial |= sample.is_partial;

        for (name, batch) in &sample.entries {
            let Ok(batch) = BatchView::parse(batch.clone()) else {
                self.is_partial = true;
                continue;
            };
            for row in batch.rows() {
                let entries = self.stored.states.entry(name.clone()).or_default();
                entries.insert(row.key.unwrap_or_default().to_vec(), row.payload.to_vec());
            }
        }

        for timer in &sample.timers {
            let clock = if timer.is_event_time { TimerClock::EventTime } else { TimerClock::ProcessingTime };
            self.stored.timers.insert(Timer::new(clock, timer.timestamp, &timer.key, &timer.namespace));
        }
    }
}
