//! Chooses how rows are numbered.

use super::node::{Node, Order, Rank, Role, Window};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RankStrategy {
    /// Rows get their final numbers as time passes.
    ByTime,
    /// The top is emitted when this window closes, whose end is at this position of the partition.
    InWindow(Window, usize),
    Top,
    /// All rows are numbered, and their numbers change.
    All,
}

/// Returns the kind of time by which the rows can be taken in this order without being kept.
pub(crate) fn time_order(input: &Node, order: &[Order]) -> Option<Role> {
    let first = order.first().filter(|first| !first.is_descending && !input.is_updating)?;
    Some(input.role_of(&first.expr)).filter(|role| matches!(role, Role::EventTime | Role::ProcessingTime))
}

impl Rank {
    pub fn strategy(&self, input: &Node) -> RankStrategy {
        if let Some((window, end)) = input.window_in(&self.partition).filter(|_| self.last.is_some()) {
            return RankStrategy::InWindow(window, end);
        }
        let is_by_time = match time_order(input, &self.order) {
            // Waiting for the watermark drops late rows, which Flink's other top-N do not.
            Some(Role::EventTime) => self.last.is_none() || self.is_deduplication(input) && !self.partition.is_empty(),
            Some(_) => true,
            None => self.order.is_empty() && !input.is_updating,
        };
        match self.last {
            _ if is_by_time => RankStrategy::ByTime,
            Some(_) => RankStrategy::Top,
            None => RankStrategy::All,
        }
    }

    pub fn is_deduplication(&self, input: &Node) -> bool {
        let is_by_time = matches!(&self.order[..], [key] if matches!(input.role_of(&key.expr), Role::EventTime | Role::ProcessingTime));
        is_by_time && self.first == 1 && self.last == Some(1) && !input.is_updating
    }
}
