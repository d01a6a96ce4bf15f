//! The notes that the host stores among an operator's fingerprints.
//!
//! A restore passes the fingerprints on, and a release ignores the names that it does not know. Notes therefore add
//! data to snapshots without a new format. Their names are stored, so never change one.

use std::collections::BTreeMap;

/// The fingerprints of an operator's states by name, and the notes among them.
type Fingerprints = BTreeMap<String, String>;

const COUNT_PREFIX: &str = "#count.";
const LINEAGE: &str = "lineage";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Note<'a> {
    /// Identifies the code and the arguments that have written the operator's state.
    WrittenBy,
    /// Present while the keys of a subtask's input are still to be checked against its state.
    UncheckedKeys,
    /// What the operator's default uid was derived from.
    Origin,
    /// Present if `stop --drain` has ended a source's subtask before the end of its input. Its positions are stored, so
    /// a new job can continue from them.
    Drained,
    /// A sink's lineage, which a restore gives to every subtask.
    Lineage,
    /// The counter from which this subtask of a sink derives its idempotency keys.
    SinkCounter(u32),
    /// The value of the data counter with this accumulator name.
    Count(&'a str),
    /// The watermark of this subtask.
    Watermark(u32),
    /// The time to which the job has set the restored watermarks back. It keeps later restores from doing so again.
    WatermarkSetBack,
    /// Present in an at-least-once checkpoint, whose watermarks may have advanced beyond the barrier.
    WatermarkBeyondBarrier,
    /// The current fingerprint of a stored table that has gained columns. The rows' state keeps its first one.
    Columns,
    /// A fingerprint that a stored table had between its first and its current one, counted from 1.
    EarlierColumns(usize),
}

impl Note<'_> {
    fn name(self) -> String {
        match self {
            Self::WrittenBy => "#component".to_owned(),
            Self::UncheckedKeys => "#unchecked-keys".to_owned(),
            Self::Origin => "#origin".to_owned(),
            Self::Drained => "#drained".to_owned(),
            Self::Lineage => LINEAGE.to_owned(),
            Self::SinkCounter(subtask) => format!("#sink-counter.{subtask}"),
            Self::Count(accumulator) => format!("{COUNT_PREFIX}{accumulator}"),
            Self::Watermark(subtask) => format!("#watermark.{subtask}"),
            Self::WatermarkSetBack => "#watermark-set-back".to_owned(),
            Self::WatermarkBeyondBarrier => "#watermark-beyond-barrier".to_owned(),
            Self::Columns => "#columns".to_owned(),
            Self::EarlierColumns(number) => format!("#columns.{number}"),
        }
    }

    pub fn read(self, fingerprints: &Fingerprints) -> Option<&String> {
        fingerprints.get(&self.name())
    }

    pub fn is_in(self, fingerprints: &Fingerprints) -> bool {
        self.read(fingerprints).is_some()
    }

    pub fn write(self, fingerprints: &mut Fingerprints, text: String) {
        fingerprints.insert(self.name(), text);
    }

    /// Writes a note whose presence is all that matters.
    pub fn mark(self, fingerprints: &mut Fingerprints) {
        self.write(fingerprints, String::new());
    }

    pub fn remove(self, fingerprints: &mut Fingerprints) {
        fingerprints.remove(&self.name());
    }

    /// Returns the accumulator name and the text of each [`Note::Count`].
    pub fn counts(fingerprints: &Fingerprints) -> impl Iterator<Item = (&str, &String)> {
        fingerprints.iter().filter_map(|(name, text)| Some((name.strip_prefix(COUNT_PREFIX)?, text)))
    }

    pub fn remove_counts(fingerprints: &mut Fingerprints) {
        fingerprints.retain(|name, _| !name.starts_with(COUNT_PREFIX));
    }

    /// Returns whether an entry is a note, perhaps of a later release. A user's state may have a note's name, but its
    /// fingerprint then describes a type.
    pub fn is_note(name: &str, text: &str) -> bool {
        let describes_type = text.ends_with(['>', ')']);
        (name.starts_with('#') || name == LINEAGE) && !describes_type
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_keep_their_stored_names() {
        for (note, stored) in [
            (Note::WrittenBy, "#component"),
            (Note::UncheckedKeys, "#unchecked-keys"),
            (Note::Origin, "#origin"),
            (Note::Drained, "#drained"),
            (Note::Lineage, "lineage"),
            (Note::SinkCounter(3), "#sink-counter.3"),
            (Note::Count("late"), "#count.late"),
            (Note::Watermark(3), "#watermark.3"),
            (Note::WatermarkSetBack, "#watermark-set-back"),
            (Note::WatermarkBeyondBarrier, "#watermark-beyond-barrier"),
            (Note::Columns, "#columns"),
            (Note::EarlierColumns(1), "#columns.1"),
        ] {
            assert!(note.is_in(&[(stored.to_owned(), String::new())].into()), "{note:?}");
            assert!(Note::is_note(stored, ""), "{note:?}");
        }
    }
}
