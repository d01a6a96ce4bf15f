//! Compares the tests of two versions. It runs no code itself.

use std::collections::BTreeMap;

use millrace_rest_api::{OutputDifference, PreviewVerdict, SourceSample, VersionPreview};

use super::endpoints::counterparts;
use super::output::{Output, first_records};
use super::testing::Tested;

const LIMITATIONS: &str = "Both versions started without state, no record was late, and all windows closed after the \
                           last record. So the preview does not show the job's real totals, or whether the new code can \
                           use the stored state. Output that uses the clock or random numbers may differ by chance.";

pub(super) fn compare(
    old: Tested,
    mut new: Tested,
    sample: Vec<SourceSample>,
    mut notes: Vec<String>,
) -> VersionPreview {
    let differences = differences(&old.output, &new.output);
    new.is_partial |= note_changed_sinks(&old.output, &new.output, &mut notes);
    let verdict = verdict(&old, &new, !differences.is_empty());

    if old.output.is_empty() && new.output.is_empty() {
        notes.push("Neither version had any output.".to_owned());
    }
    if !old.is_finished {
        notes.push("The running version did not get through the sample, so its output is incomplete.".to_owned());
    }
    notes.push(LIMITATIONS.to_owned());
    VersionPreview { verdict, differences, sample, notes, running: old.into_result(), new: new.into_result() }
}

fn verdict(old: &Tested, new: &Tested, has_differences: bool) -> PreviewVerdict {
    let has_new_error = !new.failed.is_subset(&old.failed)
        || (new.depends_on_batches && !old.depends_on_batches)
        || new.output.refused > old.output.refused;
    if old.is_finished && (!new.is_finished || has_new_error) {
        return PreviewVerdict::Fails;
    }
    if !new.is_finished {
        return PreviewVerdict::Unchecked;
    }
    if has_differences {
        return PreviewVerdict::Different;
    }

    let is_representative = |tested: &Tested| tested.is_finished && !tested.is_partial && !tested.depends_on_batches;
    let is_conclusive = is_representative(old) && is_representative(new) && !new.output.is_empty();
    if is_conclusive { PreviewVerdict::Same } else { PreviewVerdict::Unchecked }
}

/// Returns whether a sink's options change, so that the same records may arrive elsewhere or in another form.
fn note_changed_sinks(old: &Output, new: &Output, notes: &mut Vec<String>) -> bool {
    let earlier_notes = notes.len();
    for (sink, counterpart) in old.sinks.iter().zip(counterparts(&old.sinks, &new.sinks)) {
        let Some(successor) = counterpart.map(|at| &new.sinks[at]) else { continue };

        // The values may include passwords.
        let changed = sink.changed_options(successor).join(", ");
        if !changed.is_empty() {
            let name = &successor.name;
            notes
                .push(format!("The options of the sink \"{name}\" change ({changed}), which its records do not show."));
        }
    }
    notes.len() > earlier_notes
}

fn differences(old: &Output, new: &Output) -> Vec<OutputDifference> {
    let counterparts = counterparts(&old.sinks, &new.sinks);
    let mut differences = Vec::new();

    for ((sink, records), counterpart) in old.sinks.iter().zip(&old.records).zip(&counterparts) {
        let Some(at) = *counterpart else {
            differences.extend(difference(&sink.name, records, &[]));
            continue;
        };

        differences.extend(difference(&new.sinks[at].name, records, &new.records[at]));
    }

    for (at, sink) in new.sinks.iter().enumerate() {
        if !counterparts.contains(&Some(at)) {
            differences.extend(difference(&sink.name, &[], &new.records[at]));
        }
    }
    differences
}

fn difference(sink: &str, old: &[String], new: &[String]) -> Option<OutputDifference> {
    let removed = surplus(old, new);
    let added = surplus(new, old);
    if removed.is_empty() && added.is_empty() {
        return None;
    }

    Some(OutputDifference {
        sink: sink.to_owned(),
        unchanged: (old.len() - removed.len()) as u64,
        removed: first_records(removed.into_iter().cloned()),
        added: first_records(added.into_iter().cloned()),
    })
}

/// Returns the records that remain after each of `others` has cancelled an equal one.
fn surplus<'a>(records: &'a [String], others: &[String]) -> Vec<&'a String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for other in others {
        *counts.entry(other).or_default() += 1;
    }

    let mut remaining = Vec::new();
    for record in records {
        match counts.get_mut(record.as_str()) {
            Some(count) if *count > 0 => *count -= 1,
            _ => remaining.push(record),
        }
    }
    remaining
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records(words: &str) -> Vec<String> {
        words.split_whitespace().map(str::to_owned).collect()
    }

    fn finished(output: &str, failed: &[usize]) -> Tested {
        let mut tested = Tested { is_finished: true, failed: failed.iter().copied().collect(), ..Tested::default() };
        tested.output.records.push(records(output));
        tested
    }

    #[test]
    fn a_difference_ignores_order_and_counts_duplicates() {
        assert_eq!(difference("out", &records("a b"), &records("b a")), None);

        let found = difference("out", &records("a a b"), &records("b c a")).unwrap();
        assert_eq!((found.removed, found.added, found.unchanged), (records("a"), records("c"), 2));
    }

    #[test]
    fn only_a_failure_that_the_running_version_lacks_fails_a_preview() {
        assert_eq!(verdict(&finished("a", &[1]), &finished("a", &[1]), false), PreviewVerdict::Same);
        assert_eq!(verdict(&finished("a", &[1]), &finished("a b", &[]), true), PreviewVerdict::Different);
        assert_eq!(verdict(&finished("a", &[1]), &finished("a", &[2]), false), PreviewVerdict::Fails);
        assert_eq!(verdict(&finished("a", &[]), &Tested::default(), true), PreviewVerdict::Fails);
    }

    #[test]
    fn output_that_depends_on_batches_is_never_the_same() {
        let dependent = Tested { depends_on_batches: true, ..finished("a", &[]) };

        assert_eq!(verdict(&finished("a", &[]), &dependent, false), PreviewVerdict::Fails);
        assert_eq!(verdict(&dependent, &dependent, false), PreviewVerdict::Unchecked);
    }

    #[test]
    fn versions_are_not_called_the_same_without_evidence() {
        let partial = Tested { is_partial: true, ..finished("a", &[]) };
        for both in [finished("", &[]), finished("", &[1]), partial, Tested::default()] {
            assert_eq!(verdict(&both, &both, false), PreviewVerdict::Unchecked);
        }
    }
}
