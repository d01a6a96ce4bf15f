//! Remembers in a table's properties which batches it has. A catalog accepts the same files twice.
//!
//! Each attempt of a committer has a *mark*: the newest checkpoint that it has committed. The mark changes in the same
//! request that adds the snapshot. Unlike a snapshot's summary it survives the expiry of snapshots. A batch carries the
//! attempt that made it, so the mark is found under a new job id, and no mark of a later run hides an older savepoint's
//! batch.

use std::collections::BTreeMap;

use super::data_file::BatchId;
use super::update::Update;

/// `RUN.ATTEMPT` follows in the key. The value is `CHECKPOINT@MILLISECONDS`.
const MARK: &str = "millrace.committed.";

/// The value is the time of the newest batch whose mark was removed, in milliseconds.
const FORGOTTEN: &str = "millrace.forgotten-until";

/// Maximum number of marks in a table.
const MARKS_MAX: usize = 1_000;

/// The marks among a table's properties.
pub struct Marks<'a>(pub &'a BTreeMap<String, String>);

struct Mark<'a> {
    key: &'a str,
    checkpoint: u64,
    made_at_ms: i64,
}

fn key_of(batch: &BatchId) -> String {
    format!("{MARK}{}.{}", batch.run, batch.attempt)
}

impl Marks<'_> {
    fn all(&self) -> Result<Vec<Mark<'_>>, String> {
        let parse = |key, value: &str| {
            let (checkpoint, made_at_ms) = value.split_once('@')?;
            Some(Mark { key, checkpoint: checkpoint.parse().ok()?, made_at_ms: made_at_ms.parse().ok()? })
        };

        let properties = self.0.iter().filter(|(key, _)| key.starts_with(MARK));
        properties
            .map(|(key, value)| parse(key.as_str(), value).ok_or_else(|| format!("its property {key} is damaged")))
            .collect()
    }

    fn forgotten_until_ms(&self) -> Option<i64> {
        self.0.get(FORGOTTEN).map(|ms| ms.parse().unwrap_or(i64::MAX))
    }

    /// Returns whether the table has the rows of a batch.
    ///
    /// # Errors
    /// If that cannot be known.
    pub fn cover(&self, batch: &BatchId) -> Result<bool, String> {
        let marks = self.all()?;

        // A job without checkpoints may start over after it has committed all of its rows.
        let run_prefix = format!("{MARK}{}.", batch.run);
        if marks.iter().any(|mark| mark.key.starts_with(&run_prefix) && mark.checkpoint == BatchId::END) {
            return Ok(true);
        }

        let own_key = key_of(batch);
        if let Some(mark) = marks.iter().find(|mark| mark.key == own_key) {
            return Ok(mark.checkpoint >= batch.checkpoint);
        }

        // Either the attempt has never committed, or its mark was evicted.
        if self.forgotten_until_ms() >= Some(batch.made_at_ms) {
            return Err(format!(
                "the table no longer records whether it contains the files of checkpoint {}, because {MARKS_MAX} \
                 later job attempts have committed to it",
                batch.checkpoint
            ));
        }
        Ok(false)
    }

    /// Returns whether the job has rolled back to before a batch, and a later attempt has committed in its place.
    pub fn supersede(&self, batch: &BatchId) -> Result<bool, String> {
        let of_run = format!("{MARK}{}.", batch.run);
        let mut attempts = self.0.keys().filter_map(|key| key.strip_prefix(&of_run)?.parse::<u32>().ok());
        Ok(attempts.any(|attempt| attempt > batch.attempt) && !self.cover(batch)?)
    }

    /// Returns the updates of the table that mark this batch and the earlier ones of its attempt.
    pub fn updates(&self, batch: &BatchId) -> Result<Vec<Update>, String> {
        let own_key = key_of(batch);
        let mut others = self.all()?;
        others.retain(|mark| mark.key != own_key);
        others.sort_by_key(|mark| std::cmp::Reverse(mark.made_at_ms));
        let evicted = others.get(MARKS_MAX - 1..).unwrap_or_default();

        let mut properties = BTreeMap::from([(own_key, format!("{}@{}", batch.checkpoint, batch.made_at_ms))]);
        let mut updates = Vec::new();
        if let Some(newest) = evicted.first() {
            let forgotten_until_ms = self.forgotten_until_ms().unwrap_or(i64::MIN).max(newest.made_at_ms);
            properties.insert(FORGOTTEN.to_owned(), forgotten_until_ms.to_string());
            let removals = evicted.iter().map(|mark| mark.key.to_owned()).collect();
            updates.push(Update::RemoveProperties { removals });
        }

        updates.push(Update::SetProperties { updates: properties });
        Ok(updates)
    }
}
