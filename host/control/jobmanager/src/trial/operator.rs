//! The experiments that a trial makes for one operator with state.

use millrace_wire::BatchBuilder;

use super::findings::{self, Finding, Input};
use super::runs::Replay;
use super::stored::{Sample, Stored};

/// How many records of each input batch a stored key receives.
const RECORDS_PER_KEY: usize = 4;

/// Maximum size of the records that all stored keys receive together.
const PROBE_BYTES_MAX: usize = 4 * 1024 * 1024;

pub(super) struct Comparison<'a> {
    pub old: &'a Replay<'a>,
    pub new: &'a Replay<'a>,
    pub sample: &'a Sample,
}

impl Comparison<'_> {
    /// Returns the most serious finding, or `None` if the state is compatible.
    pub async fn finding(&self) -> Option<Finding> {
        let of_keys = findings::of_keys(&self.old.input, &self.new.input);
        if matches!(of_keys, Some(Finding::Mismatch(_))) {
            return of_keys;
        }

        let of_values = self.try_stored_values().await;
        if matches!(of_values, Some(Finding::Mismatch(_))) {
            return of_values;
        }

        // With other keys, or without a complete replay, the versions' states cannot be compared.
        if let Some(obstacle) = of_keys.or_else(|| self.incomplete_replay()) {
            return Some(obstacle);
        }
        let of_switch = self.try_switch().await;
        of_switch.or(of_values).or_else(|| self.incomplete_sample())
    }

    /// Gives each sampled key some records, and then fires its timers and windows.
    async fn try_stored_values(&self) -> Option<Finding> {
        if !self.sample.has_state() {
            return None;
        }

        // The old code folds the records that wait in windows, as it will at the barrier.
        let handover = self.old.rerun(&self.sample.stored, &Input::new()).await;
        if handover.stored.states.is_empty() {
            return handover.problem().map(|problem| Finding::Unverified(format!("the old code {problem}")));
        }
        let stored = &handover.stored;
        let (Some(old_input), Some(new_input)) = (probe(&self.old.input, stored), probe(&self.new.input, stored))
        else {
            return Some(Finding::Unverified("its records are too large for a trial".to_owned()));
        };

        let upgraded = self.new.rerun(stored, &new_input).await;
        upgraded.problem()?;

        let only_old = self.old.rerun(stored, &old_input).await;
        let only_new = self.new.rerun(&Stored::default(), &new_input).await;
        findings::of_problem(&upgraded, [&only_old, &only_new])
    }

    /// Delivers the recent records twice, with and without an upgrade in between. This finds wrong results that cause
    /// no error, such as a renamed field that is read as zero.
    async fn try_switch(&self) -> Option<Finding> {
        let (old, new) = (self.old, self.new);
        if old.run.stored == new.run.stored {
            return None;
        }

        let upgraded = new.rerun(&old.run.stored, &new.input).await;
        let only_old = old.rerun(&old.run.stored, &old.input).await;
        let only_new = new.rerun(&new.run.stored, &new.input).await;
        let controls = [&only_old, &only_new];

        // Renaming a state is the way to reset it, which changes the results on purpose.
        let keeps_states = old.run.stored.states.keys().all(|name| new.run.stored.states.contains_key(name));
        findings::of_problem(&upgraded, controls)
            .or_else(|| findings::of_results(&upgraded, controls).filter(|_| keeps_states))
            .or_else(|| findings::of_structures(&old.run, &new.run))
    }

    fn incomplete_replay(&self) -> Option<Finding> {
        for (version, replay) in [("old", self.old), ("new", self.new)] {
            if replay.run.error.is_some() {
                let problem = replay.run.problem()?;
                return Some(Finding::Unverified(format!("on recent records alone, the {version} code {problem}")));
            }
            if !replay.has_all_inputs && self.sample.has_state() {
                return Some(Finding::Unverified(format!(
                    "no recent record reached an input of it in a trial of the {version} code, so its keys and fields \
                     could not be compared"
                )));
            }
        }
        None
    }

    fn incomplete_sample(&self) -> Option<Finding> {
        let why = if self.sample.is_partial {
            "its state is too large or too varied to try every kind of value. The trial found no problem in a part of it"
        } else if !self.sample.stored.states.is_empty() && self.new.run.structure.is_empty() {
            "the recent records left no state in a trial, so its fields could not be compared"
        } else {
            return None;
        };
        Some(Finding::Unverified(why.to_owned()))
    }
}

/// Addresses records to each stored key. Returns `None` if they are too large.
fn probe(input: &Input, stored: &Stored) -> Option<Input> {
    let keys = stored.keys();
    let mut probes = Input::new();
    let mut bytes = 0;
    for (port, batch) in input {
        if !batch.flags().keyed {
            probes.push((*port, batch.clone()));
            continue;
        }

        let mut rows = (0..batch.len()).cycle().map(|at| batch.row(at));
        for key in &keys {
            let mut probe = BatchBuilder::new(batch.flags());
            for row in rows.by_ref().take(RECORDS_PER_KEY) {
                probe.push(row.timestamp, Some(key), row.payload);
            }
            bytes += probe.byte_len();
            if bytes > PROBE_BYTES_MAX {
                return None;
            }
            probes.push((*port, probe.finish_view()));
        }
    }
    Some(probes)
}
