//! Notices when a checkpoint has split a transaction, so that readers of the target can see only part of it.
//!
//! Invariant: a transaction counts only if a completed checkpoint has some of its events and lacks others. Its size
//! alone proves nothing, and neither does a checkpoint between its last event and its commit.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use super::lsn::Lsn;
use super::phase::Position;

/// Maximum number of transactions that are remembered while a checkpoint is in progress.
const REMEMBERED_MAX: usize = 16_384;

#[derive(Default)]
pub struct SplitTransactions {
    /// Where the polls have ended since the first event of the open transaction.
    open: Option<RangeInclusive<Position>>,
    /// For each transaction whose events took several polls, the positions at which a checkpoint would split it.
    interiors: VecDeque<RangeInclusive<Position>>,
    /// The position of the newest completed checkpoint.
    checkpoint: Option<Position>,
    /// The commit of the transaction that was reported last.
    reported: Option<Lsn>,
}

impl SplitTransactions {
    pub fn restored(checkpoint: Option<Position>) -> Self {
        let open = checkpoint.filter(|position| position.changes > 0).map(|position| position..=position);
        Self { open, checkpoint, ..Self::default() }
    }

    /// Records a poll that has emitted events of the transactions with these commits.
    pub fn polled(&mut self, commits: &[Lsn], end: Option<Position>) {
        let earlier = self.open.take();
        if let Some(interior) = &earlier
            && commits.contains(&interior.start().lsn)
        {
            self.interiors.pop_back_if(|known| known.start() == interior.start());
            self.interiors.push_back(interior.clone());
            if self.interiors.len() > REMEMBERED_MAX {
                self.interiors.pop_front();
            }
        }

        let Some(end) = end.filter(|end| end.changes > 0) else { return };
        self.open = match earlier {
            Some(earlier) if earlier.start().lsn == end.lsn => Some(*earlier.start()..=end),
            _ => commits.contains(&end.lsn).then_some(end..=end),
        };
    }

    pub fn checkpointed(&mut self, position: Position) {
        self.checkpoint = Some(position);
        self.interiors.retain(|interior| *interior.end() >= position);
    }

    /// Returns the commit of a transaction that was split, once. The notice of the checkpoint may come before or after
    /// the rest of the transaction.
    pub fn take_split(&mut self) -> Option<Lsn> {
        let checkpoint = self.checkpoint?;
        let is_split = self.interiors.front().is_some_and(|interior| interior.contains(&checkpoint));
        if !is_split || self.reported == Some(checkpoint.lsn) {
            return None;
        }

        self.reported = Some(checkpoint.lsn);
        self.reported
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMIT: Lsn = Lsn(10);
    const AFTER_COMMIT: Position = Position { lsn: Lsn(11), changes: 0 };

    fn after(changes: u64) -> Position {
        Position { lsn: COMMIT, changes }
    }

    #[test]
    fn only_a_checkpoint_between_two_events_splits_a_transaction() {
        let cases = [(after(1), false), (after(2), true), (after(3), true), (after(4), false), (AFTER_COMMIT, false)];
        for (checkpoint, is_split) in cases {
            let mut splits = SplitTransactions::default();
            // The first and the third change belong to a table that the source does not read.
            splits.polled(&[], Some(after(1)));
            splits.polled(&[COMMIT], Some(after(2)));
            splits.polled(&[], Some(after(3)));
            splits.polled(&[COMMIT], Some(after(4)));
            splits.polled(&[], Some(AFTER_COMMIT));

            splits.checkpointed(checkpoint);
            assert_eq!(splits.take_split().is_some(), is_split, "{checkpoint:?}");
        }
    }

    #[test]
    fn a_transaction_is_reported_once_when_its_next_event_follows_the_checkpoint() {
        let mut splits = SplitTransactions::restored(Some(after(1)));
        assert_eq!(splits.take_split(), None);

        splits.polled(&[COMMIT], Some(after(2)));
        assert_eq!(splits.take_split(), Some(COMMIT));

        splits.checkpointed(after(2));
        splits.polled(&[COMMIT], Some(AFTER_COMMIT));
        assert_eq!(splits.take_split(), None);
    }
}
