//! Draws conclusions from the runs of a trial. It runs no code itself.

use std::collections::BTreeMap;
use std::fmt::Display;

use millrace_inspect::codec::Stored as _;
use millrace_inspect::{KeyType, Structure};
use millrace_sandbox::{GuestError, GuestErrorKind};
use millrace_types::NodeId;
use millrace_wire::BatchView;

use super::stored::Stored;

/// Maximum length of a key, a record or an error in a finding, in characters.
const SHOWN_CHARS_MAX: usize = 200;
const ERROR_CHARS_MAX: usize = 2_000;

/// Maximum number of distinct keys whose types are compared.
const TYPED_KEYS_MAX: usize = 256;

/// Batches with their input ports.
pub(super) type Input = Vec<(u32, BatchView)>;

/// Batches by the node and port that emitted them.
pub(super) type Outputs = BTreeMap<(NodeId, u32), Vec<BatchView>>;

/// A reason not to call an operator's state compatible.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Mismatch(String),
    Unverified(String),
}

pub(super) struct RunError {
    pub message: String,
    pub cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Code,
    /// A call has exceeded a limit that tasks have too. A smaller batch might not.
    Limit,
    /// A task might not fail, because it has secrets, the network and more memory for state.
    Trial,
}

impl From<GuestError> for RunError {
    fn from(error: GuestError) -> Self {
        use GuestErrorKind as Kind;

        let cause = match error.kind {
            Kind::Trap | Kind::Panic | Kind::Returned | Kind::Stack | Kind::Contract => Cause::Code,
            Kind::Unflushed | Kind::MissingImport | Kind::Startup => Cause::Code,
            Kind::Deadline | Kind::Memory | Kind::OutputLimit => Cause::Limit,
            _ => Cause::Trial,
        };
        Self { message: error.message, cause }
    }
}

impl RunError {
    pub fn of_trial(error: impl Display) -> Self {
        Self { message: format!("{error}"), cause: Cause::Trial }
    }
}

/// The result of running a stage once.
#[derive(Default)]
pub(super) struct Run {
    /// The state of its first operator after the input, and the structure of those values.
    pub stored: Stored,
    pub structure: Structure,
    pub outputs: Outputs,
    pub held_bytes: u64,
    pub error: Option<RunError>,
}

impl Run {
    pub fn not_started(message: String) -> Self {
        Self { error: Some(RunError { message, cause: Cause::Trial }), ..Self::default() }
    }

    /// Returns the emitted records, sorted.
    pub fn records(&self) -> Vec<&[u8]> {
        let rows = self.outputs.values().flatten().flat_map(BatchView::rows);
        // A record that is its own key is sent as the key alone.
        let mut records: Vec<_> =
            rows.map(|row| if row.payload.is_empty() { row.key.unwrap_or_default() } else { row.payload }).collect();
        records.sort_unstable();
        records
    }

    /// Says what has gone wrong. JavaScript does not fail on a missing field, but computes NaN.
    pub fn problem(&self) -> Option<String> {
        if let Some(error) = &self.error {
            return Some(format!("fails with {:.ERROR_CHARS_MAX$}", error.message));
        }

        let values = self.stored.states.values().flat_map(BTreeMap::values).map(Vec::as_slice);
        let has_nan =
            |bytes: &&[u8]| bytes.split(|byte| !byte.is_ascii_alphabetic()).any(|word| word == b"NaN".as_slice());
        let value = self.records().into_iter().chain(values).find(has_nan)?;
        Some(format!("computes NaN, probably from a missing field: {}", shown(value)))
    }
}

fn shown(bytes: &[u8]) -> String {
    // Inside a component, a text is preceded by its length.
    let text = String::from_bytes(bytes).filter(|text| text.starts_with(['{', '[', '"']));
    let text = text.unwrap_or_else(|| String::from_utf8_lossy(bytes).into_owned());
    let is_printable = |sign: &char| !sign.is_control() && *sign != char::REPLACEMENT_CHARACTER;
    text.chars().filter(is_printable).take(SHOWN_CHARS_MAX).collect()
}

/// Judges a run of the new code on old state. The controls are the same experiment with only one version involved.
pub(super) fn of_problem(upgraded: &Run, controls: [&Run; 2]) -> Option<Finding> {
    let problem = upgraded.problem()?;
    let is_of_code = upgraded.error.as_ref().is_none_or(|error| error.cause == Cause::Code);
    if is_of_code && controls.iter().all(|control| control.problem().is_none()) {
        return Some(Finding::Mismatch(format!("on the old code's values it {problem}")));
    }

    // A stack trace would alarm the owner of a healthy job that merely reads a secret.
    let first_line = |run: &Run| Some(run.error.as_ref()?.message.lines().next()?.to_owned());
    if let Some(error) = first_line(upgraded)
        && controls.iter().all(|control| first_line(control).as_ref() == Some(&error))
    {
        return Some(Finding::Unverified(format!(
            "the trial was inconclusive. It has no secrets and no network, and each version fails with \
             {error:.ERROR_CHARS_MAX$}"
        )));
    }
    Some(Finding::Unverified(format!("the trial was inconclusive. The new code {problem}")))
}

/// Finds a mismatch if both versions give the same results, but a switch from one to the other does not.
pub(super) fn of_results(upgraded: &Run, [old, new]: [&Run; 2]) -> Option<Finding> {
    let (found, expected) = (upgraded.records(), new.records());
    if old.error.is_some() || new.error.is_some() || old.records() != expected || found == expected {
        return None;
    }

    let first_difference = found.iter().zip(&expected).take_while(|(one, other)| one == other).count();
    let show = |records: &[&[u8]]| records.get(first_difference).map_or("nothing".to_owned(), |record| shown(record));
    Some(Finding::Mismatch(format!(
        "in a trial each version alone emits {}, but an upgrade between the same records emits {}",
        show(&expected),
        show(&found)
    )))
}

/// Compares what both versions store for the same records.
pub(super) fn of_structures(old: &Run, new: &Run) -> Option<Finding> {
    if let Some(name) = old.stored.states.keys().find(|name| !new.stored.states.contains_key(*name)) {
        let why = format!("the new code no longer uses the state \"{name}\". A renamed state starts empty");
        return Some(Finding::Unverified(why));
    }

    let added = new.structure.field_missing_from(&old.structure).map(|field| ("new", field));
    let removed = old.structure.field_missing_from(&new.structure).map(|field| ("old", field));
    let (version, field) = added.or(removed)?;
    Some(Finding::Unverified(format!(
        "only the {version} code stores {field}. Check that the new code handles the old values correctly"
    )))
}

/// Counts the records of each key.
fn key_counts(input: &Input) -> BTreeMap<String, usize> {
    let mut key_type = KeyType::unknown();
    key_type.is_json = true;

    let mut counts = BTreeMap::new();
    for key in input.iter().flat_map(|(_, batch)| batch.rows()).filter_map(|row| row.key) {
        *counts.entry(key_type.show(key)).or_default() += 1;
    }
    counts
}

/// Returns a key that has more records in `one` than in `other`.
fn surplus<'a>(one: &'a BTreeMap<String, usize>, other: &BTreeMap<String, usize>) -> Option<&'a String> {
    one.keys().find(|key| one.get(*key) > other.get(*key))
}

/// Compares the keys that both versions give to the same source records.
pub(super) fn of_keys(old: &Input, new: &Input) -> Option<Finding> {
    let (old, new) = (key_counts(old), key_counts(new));
    // A changed filter only adds records, or only removes them.
    let (lost, gained) = (surplus(&old, &new)?, surplus(&new, &old)?);
    let change = format!(
        "records that had keys like {lost:.SHOWN_CHARS_MAX$} now have keys like {gained:.SHOWN_CHARS_MAX$}, and would \
         no longer find their state"
    );

    let types = |keys: &BTreeMap<String, usize>| -> Vec<Structure> {
        keys.keys().take(TYPED_KEYS_MAX).map(|key| Structure::of(key)).filter(|found| !found.is_empty()).collect()
    };
    let (old_types, new_types) = (types(&old), types(&new));
    if old_types.is_empty() || new_types.iter().any(|new_type| old_types.contains(new_type)) {
        // Moving records between keys of one type may be the purpose of the upgrade.
        return Some(Finding::Unverified(change));
    }
    Some(Finding::Mismatch(change))
}

#[cfg(test)]
mod tests {
    use millrace_wire::BatchBuilder;

    use super::super::stored::KEYED;
    use super::*;

    fn batch(words: &str) -> BatchView {
        let mut batch = BatchBuilder::new(KEYED);
        for word in words.split_whitespace() {
            batch.push(None, Some(&word.to_owned().to_bytes()), word.as_bytes());
        }
        batch.finish_view()
    }

    fn run(outcome: &str) -> Run {
        let cause = match outcome {
            "throws" => Some(Cause::Code),
            "limit" => Some(Cause::Limit),
            _ => None,
        };
        let error = cause.map(|cause| RunError { message: outcome.to_owned(), cause });
        Run { outputs: Outputs::from([((NodeId(0), 0), vec![batch(outcome)])]), error, ..Run::default() }
    }

    fn verdict(finding: Option<&Finding>) -> &'static str {
        match finding {
            Some(Finding::Mismatch(_)) => "rejected",
            Some(Finding::Unverified(_)) => "unverified",
            None => "compatible",
        }
    }

    #[test]
    fn new_code_is_rejected_only_if_the_upgrade_itself_causes_the_problem() {
        for (old, new, upgraded, expected) in [
            ("1", "2", "throws", "rejected"),
            ("1", "2", "NaN", "rejected"),
            ("320", "320", "70", "rejected"),
            ("320", "320", "", "rejected"),
            ("throws", "1", "throws", "unverified"),
            ("1", "throws", "throws", "unverified"),
            ("NaN", "1", "NaN", "unverified"),
            ("1", "1", "limit", "unverified"),
            ("2", "4", "3", "compatible"),
            ("1 2", "2 1", "1 2", "compatible"),
            ("1", "2", "baNaNa", "compatible"),
        ] {
            let controls = [&run(old), &run(new)];
            let finding = of_problem(&run(upgraded), controls).or_else(|| of_results(&run(upgraded), controls));
            assert_eq!(verdict(finding.as_ref()), expected, "{old}, {new}, {upgraded}");
        }
    }

    #[test]
    fn a_state_that_is_left_behind_is_named() {
        let mut old = Run::default();
        old.stored.states.insert("totals".to_owned(), BTreeMap::new());

        let finding = of_structures(&old, &Run::default());
        assert!(matches!(finding, Some(Finding::Unverified(why)) if why.contains("\"totals\"")));
    }

    #[test]
    fn keys_of_another_type_are_rejected_and_other_keys_of_one_type_are_unverified() {
        for (old, new, expected) in [
            ("1 2", r#""1" "2""#, "rejected"),
            ("null [1]", "null [1,2]", "rejected"),
            ("1", "null", "rejected"),
            ("null", "1", "unverified"),
            (r#""Ann" "ann""#, r#""ann" "ann""#, "unverified"),
            ("1 1 2", "1", "compatible"),
            ("1", "2 1", "compatible"),
        ] {
            let finding = of_keys(&vec![(0, batch(old))], &vec![(0, batch(new))]);
            assert_eq!(verdict(finding.as_ref()), expected, "{old} and {new}");
        }
    }
}
