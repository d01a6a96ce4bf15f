//! A reader's position in a partition, and the ways in which it can stop being valid.
//!
//! An offset alone proves nothing: a topic that is created again, or a topic in another cluster, uses the same numbers
//! for other records. So does a leader that was elected without all records. A position therefore also has the ids of
//! its cluster and topic, and a leader epoch.

use std::fmt;
use std::sync::Arc;

/// Tells a topic from others of the same name. A part is `None` if the brokers do not report it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LogId {
    pub cluster: Option<Arc<str>>,
    /// Brokers report it from Kafka 2.8 on.
    pub topic: Option<[u8; 16]>,
}

impl LogId {
    /// Returns why `now` is another log than this one, or `None` if nothing shows that it is.
    pub fn replaced_by(&self, now: &Self) -> Option<Cause> {
        let topics = self.topic.zip(now.topic);
        // Topic ids are random, so equal ones prove more than the ids of clusters.
        if topics.is_some_and(|(was, is)| was == is) {
            return None;
        }
        match (&self.cluster, &now.cluster) {
            (Some(was), Some(is)) if was != is => Some(Cause::OtherCluster { was: was.clone(), is: is.clone() }),
            _ => topics.map(|_| Cause::Recreated),
        }
    }

    /// Takes the parts that are not known yet from `now`.
    pub(crate) fn complete(&mut self, now: &Self) {
        self.topic = self.topic.or(now.topic);
        if self.cluster.is_none() {
            self.cluster.clone_from(&now.cluster);
        }
    }
}

/// The place in a partition where reading continues.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Position {
    /// The next offset to read.
    pub offset: i64,
    /// A leader epoch that ends at `offset` or later, unless the log was truncated.
    pub epoch: Option<i32>,
    pub log: LogId,
}

impl Position {
    /// Returns a position of which only the offset is known.
    pub fn at(offset: i64) -> Self {
        Self { offset, ..Self::default() }
    }
}

/// Returns a leader epoch of Kafka's protocol, in which -1 stands for none.
pub(crate) fn known_epoch(epoch: i32) -> Option<i32> {
    (epoch >= 0).then_some(epoch)
}

/// Why a position is no longer valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// The offset lies outside the partition, usually because retention has deleted the records.
    OutOfRange,
    /// The leader lacks records before the position, from this offset on if it can tell.
    Truncated(Option<i64>),
    /// The topic has another id.
    Recreated,
    /// The partition does not exist.
    Deleted,
    /// The brokers report another cluster id.
    OtherCluster { was: Arc<str>, is: Arc<str> },
}

/// A position from which a partition cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lost {
    pub topic: Arc<str>,
    pub partition: i32,
    /// The offset that the reader needs.
    pub offset: i64,
    pub cause: Cause,
    /// The first record that the reader has not read, and the end of the partition. `None` if there is no partition.
    pub remains: Option<(Position, Position)>,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic, partition, offset, .. } = self;
        let place = format!("partition {partition} of topic \"{topic}\"");
        match &self.cause {
            Cause::OutOfRange => {
                write!(f, "the records of {place} starting at offset {offset} are gone")?;
                let Some((first, end)) = &self.remains else { return Ok(()) };
                write!(f, ": the partition now has offsets {} to {}", first.offset, end.offset)
            }
            Cause::Truncated(at) => {
                let at = at.map_or_else(String::new, |at| format!(" at offset {at}"));
                write!(
                    f,
                    "{place} was truncated{at} after the job had reached offset {offset}: the new leader is missing \
                     records, probably because of an unclean leader election"
                )
            }
            Cause::Recreated => write!(
                f,
                "topic \"{topic}\" was deleted and created again: offset {offset} of partition {partition}, where the \
                 job was reading, belongs to the old topic"
            ),
            Cause::Deleted => write!(f, "{place} was deleted, with any records from offset {offset} on"),
            Cause::OtherCluster { was, is } => write!(
                f,
                "the brokers belong to the Kafka cluster {is}, but offset {offset} of {place} belongs to the cluster \
                 {was}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(cluster: Option<&str>, topic: Option<u8>) -> LogId {
        LogId { cluster: cluster.map(Arc::from), topic: topic.map(|byte| [byte; 16]) }
    }

    #[test]
    fn only_ids_that_both_sides_know_can_differ() {
        let known = log(Some("a"), Some(1));
        let other_cluster = Some(Cause::OtherCluster { was: "a".into(), is: "b".into() });
        assert_eq!(known.replaced_by(&known), None);
        assert_eq!(known.replaced_by(&log(Some("a"), Some(2))), Some(Cause::Recreated));
        assert_eq!(known.replaced_by(&log(Some("b"), Some(2))), other_cluster);
        assert_eq!(known.replaced_by(&log(Some("b"), None)), other_cluster);
        assert_eq!(known.replaced_by(&log(Some("b"), Some(1))), None);
        assert_eq!(known.replaced_by(&log(Some("a"), None)), None);
        assert_eq!(LogId::default().replaced_by(&known), None);
    }
}
