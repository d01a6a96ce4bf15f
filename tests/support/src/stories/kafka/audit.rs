//! Decides whether a story with Kafka ended well: the output has every number once, or the jobs have reported exactly
//! which records are missing.
//!
//! As with files, a job that starts from an older snapshot begins a branch, here with a topic of its own. The *lineage*
//! is the last branch with its ancestors.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use anyhow::{Context, Result, ensure};

/// `tally` counts the numbers by their last digit.
const CLASSES: u64 = 10;

/// The words by which a sink reports a loss.
pub const DROPPED: &str = "dropped its ";

/// A row of `tally` in a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    pub partition: u32,
    pub offset: u64,
    pub number: u64,
    /// How many numbers of its class the job's state had counted with this one.
    pub count: u64,
}

/// An output topic without open transactions.
#[derive(Debug, Default)]
pub struct Branch {
    pub topic: String,
    pub committed: Vec<Row>,
    pub aborted: Vec<Row>,
}

/// Records that a sink has reported as lost, in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loss {
    topic: String,
    partition: u32,
    offsets: RangeInclusive<u64>,
    records: usize,
}

/// Returns the losses in a sink's report, or none if the text is no such report.
pub fn losses(text: &str) -> Result<Vec<Loss>> {
    let Some((_, report)) = text.split_once(DROPPED) else { return Ok(Vec::new()) };
    let numbers = |text: &str| -> Vec<u64> {
        text.split(|char: char| !char.is_ascii_digit()).filter_map(|word| word.parse().ok()).collect()
    };
    let mut losses = Vec::new();
    for place in report.split("topic \"").skip(1) {
        let (topic, rest) = place.split_once('"').context("the end of a topic's name")?;
        let [partition, first, last, records, ..] = numbers(rest)[..] else { anyhow::bail!("no offsets in: {text}") };
        let partition = partition.try_into()?;
        losses.push(Loss { topic: topic.to_owned(), partition, offsets: first..=last, records: records.try_into()? });
    }
    let named = losses.iter().map(|loss| loss.records as u64).sum();
    ensure!(numbers(report).first() == Some(&named), "the report does not say where all its records were: {text}");
    Ok(losses)
}

/// Returns the numbers that reports name. Fails if a report names records that Kafka did not abort.
pub fn reported(losses: &[Loss], branches: &[Branch]) -> Result<BTreeSet<u64>> {
    let mut numbers = BTreeSet::new();
    for loss in losses {
        let branch = branches.iter().find(|branch| branch.topic == loss.topic).context("a topic of the story")?;
        let is_named = |row: &&Row| row.partition == loss.partition && loss.offsets.contains(&row.offset);
        let named: Vec<&Row> = branch.aborted.iter().filter(is_named).collect();
        let is_aborted = |offset: &u64| named.iter().any(|row| row.offset == *offset);
        ensure!(
            named.len() >= loss.records && is_aborted(loss.offsets.start()) && is_aborted(loss.offsets.end()),
            "a job reports {loss:?}, but Kafka has aborted only {named:?}"
        );
        numbers.extend(named.iter().map(|row| row.number));
    }
    Ok(numbers)
}

/// Checks that a branch has no number twice, and that the state counted none twice.
pub fn check_unique(topic: &str, rows: &[Row]) -> Result<()> {
    let mut numbers = BTreeSet::new();
    let mut counts = BTreeSet::new();
    for row in rows {
        ensure!(numbers.insert(row.number), "{topic} has the number of {row:?} twice");
        ensure!(counts.insert((row.number % CLASSES, row.count)), "{topic} has the count of {row:?} twice");
    }
    Ok(())
}

/// The numbers that a lineage had to read.
pub struct Input {
    pub numbers: Range<u64>,
    /// The numbers below this one were in a topic that was deleted, and a job has said so.
    pub excused_below: u64,
}

/// Checks that a lineage has every number, except those that are reported as lost.
pub fn check_whole(lineage: &[&Branch], input: &Input, lost: &BTreeSet<u64>) -> Result<()> {
    let rows = || lineage.iter().flat_map(|branch| &branch.committed);
    let found: BTreeSet<u64> = rows().map(|row| row.number).collect();
    let is_missing = |number: &u64| *number >= input.excused_below && !found.contains(number) && !lost.contains(number);
    let missing: Vec<u64> = input.numbers.clone().filter(is_missing).collect();
    ensure!(missing.is_empty(), "{} numbers are lost, and no job has said so: {missing:?}", missing.len());

    // The state of the last job has counted each number once, also those whose rows are lost.
    let mut counted = BTreeMap::new();
    for row in &lineage.first().context("a branch")?.committed {
        counted.entry(row.number % CLASSES).and_modify(|count| *count = row.count.max(*count)).or_insert(row.count);
    }
    for class in 0..CLASSES {
        let of_class = input.numbers.clone().filter(|number| number % CLASSES == class);
        let most = of_class.clone().count() as u64;
        let least = of_class.filter(|number| *number >= input.excused_below).count() as u64;
        let count = counted.get(&class).copied().unwrap_or_default();
        ensure!((least..=most).contains(&count), "the state counted {count} numbers of class {class}, not {most}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const REPORT: &str = "Kafka has aborted the transaction \"a-1\" before it could be committed, and dropped its 3 \
                          records in topic \"out-1\", partition 0, offsets 4 to 6 (3): restore an earlier one";

    fn rows(numbers: impl Iterator<Item = u64>) -> Vec<Row> {
        numbers.map(|number| Row { partition: 0, offset: number, number, count: number / CLASSES + 1 }).collect()
    }

    fn without(aborted: Range<u64>) -> Branch {
        let committed = rows((0..30).filter(|number| !aborted.contains(number)));
        Branch { topic: "out-1".to_owned(), committed, aborted: rows(aborted) }
    }

    fn audit(branch: Branch, report: &str, end: u64) -> Result<()> {
        let branches = [branch];
        let lost = reported(&losses(report)?, &branches)?;
        check_whole(&[&branches[0]], &Input { numbers: 0..end, excused_below: 0 }, &lost)
    }

    #[test]
    fn only_an_exact_report_excuses_a_loss() {
        let error = |branch, report| audit(branch, report, 30).unwrap_err().to_string();
        audit(without(0..0), "", 30).unwrap();
        audit(without(4..7), REPORT, 30).unwrap();
        assert!(error(without(4..7), "").contains("no job has said so: [4, 5, 6]"));
        assert!(error(without(4..8), REPORT).contains("no job has said so: [7]"));
        assert!(error(without(4..6), REPORT).contains("Kafka has aborted only"));
        assert!(error(without(4..7), "dropped its 3 records").contains("does not say where"));
    }

    #[test]
    fn a_number_that_is_written_or_counted_twice_is_found() {
        assert!(check_unique("out", &rows([1, 2, 1].into_iter())).is_err());
        let mut branch = without(0..0);
        branch.committed[29].count += 1;
        assert!(audit(branch, "", 30).unwrap_err().to_string().contains("counted 4 numbers of class 9"));
    }
}
