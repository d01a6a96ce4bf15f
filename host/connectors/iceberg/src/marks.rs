//! Remembers in a table's properties which batches it has. A catalog accepts the same files twice.
//!
//! Each attempt of a committer has a *mark*: the newest checkpoint that it has committed. The mark changes in the same
//! request that adds the snapshot. Unlike a snapshot's summary it survives the expiry of snapshots. A batch carries the
//! attempt that made it, so the mark is found under a new job id, and no mark of a later run hides an older savepoint's
//! batch.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::data_file::BatchId;

/// `RUN.ATTEMPT` follows in the key. The value is `CHECKPOINT@MILLISECONDS`.
const MARK: &str = "millrace.committed.";

/// The value is the time of the newest batch whose mark was removed, in milliseconds.
const FORGOTTEN: &str = "millrace.forgotten-until";

/// Maximum number of marks in a table.
const MARKS_MAX: usize = 1_000;

pub struct Marks<'a>(pub &'a BTreeMap<String, String>);

fn key_of(batch: &BatchId) -> String {
    format!("{MARK}{}.{}", batch.run, batch.attempt)
}

impl Marks<'_> {
    /// Returns each mark's key, checkpoint and time.
    fn all(&self) -> Result<Vec<(&str, u64, i64)>, String> {
        let marks = self.0.iter().filter(|(key, _)| key.starts_with(MARK)).map(|(key, value)| {
            let parsed =
                value.split_once('@').and_then(|(checkpoint, ms)| checkpoint.parse().ok().zip(ms.parse().ok()));
            parsed
                .map(|(checkpoint, ms)| (key.as_str(), checkpoint, ms))
                .ok_or_else(|| format!("its property {key} is damaged"))
        });
        marks.collect()
    }

    fn forgotten_until_ms(&self) -> Option<i64> {
        self.0.get(FORGOTTEN).map(|ms| ms.parse().unwrap_or(i64::MAX))
    }

    /// Returns whether the table has the rows of a batch.
    ///
    /// # Errors
    /// If that cannot be known.
    pub fn cover(&self, batch: &BatchId) -> Result<bool, String> {
        let (marks, own, of_run) = (self.all()?, key_of(batch), format!("{MARK}{}.", batch.run));
        // A job without checkpoints may start over after it has committed all of its rows.
        let has_ended =
            marks.iter().any(|(key, checkpoint, _)| key.starts_with(&of_run) && *checkpoint == BatchId::END);
        let committed = marks.iter().find(|(key, ..)| *key == own).map(|(_, checkpoint, _)| *checkpoint);
        let is_covered = has_ended || committed >= Some(batch.checkpoint);
        if !is_covered && self.forgotten_until_ms() >= Some(batch.made_at_ms) && committed.is_none() {
            return Err(format!(
                "the table no longer records whether it contains the files of checkpoint {}, because {MARKS_MAX} \
                 later job attempts have committed to it",
                batch.checkpoint
            ));
        }
        Ok(is_covered)
    }

    /// Returns whether the job has rolled back to before a batch, and a later attempt has committed in its place.
    pub fn supersede(&self, batch: &BatchId) -> Result<bool, String> {
        let of_run = format!("{MARK}{}.", batch.run);
        let mut attempts = self.0.keys().filter_map(|key| key.strip_prefix(&of_run)?.parse::<u32>().ok());
        Ok(attempts.any(|attempt| attempt > batch.attempt) && !self.cover(batch)?)
    }

    /// Returns the updates of the table that mark this batch and the earlier ones of its attempt.
    pub fn updates(&self, batch: &BatchId) -> Result<Vec<Value>, String> {
        let (mut others, own) = (self.all()?, key_of(batch));
        others.retain(|(key, ..)| *key != own);
        others.sort_by_key(|(.., ms)| std::cmp::Reverse(*ms));
        let removed = others.get(MARKS_MAX - 1..).unwrap_or_default();
        let mut set = json!({ own: format!("{}@{}", batch.checkpoint, batch.made_at_ms) });
        let mut updates = Vec::new();
        if let Some((.., ms)) = removed.first() {
            set[FORGOTTEN] = json!(self.forgotten_until_ms().map_or(*ms, |before| before.max(*ms)).to_string());
            let keys: Vec<_> = removed.iter().map(|(key, ..)| key).collect();
            updates.push(json!({ "action": "remove-properties", "removals": keys }));
        }
        updates.push(json!({ "action": "set-properties", "updates": set }));
        Ok(updates)
    }
}
