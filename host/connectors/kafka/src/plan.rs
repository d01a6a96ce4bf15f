//! Decides which partitions a `kafka` source reads, and from where: at its start, at a discovery, and when it starts
//! from another job's savepoint. Does no IO.
//!
//! Invariant: a plan drops or moves a position only if the options ask for that, and then says so in a note.

use std::collections::{BTreeMap, BTreeSet};

use millrace_connector_api::{ConnectorError, Saved};
use millrace_kafka::{Cause, KafkaError, LogId, Lost, Position, TopicPartition};

use crate::remedies::explain;
use crate::source_options::{Missing, SourceOptions, Start};
use crate::split::{Seen, Split, decode_position};

/// The partitions that exist and that the options name.
pub type Existing = BTreeMap<TopicPartition, LogId>;

/// Where reading a partition begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Begin {
    /// Where the option `start` says.
    Start,
    /// At the first available record.
    First,
    /// At the next new record.
    Next,
    At(Position),
}

#[derive(Debug, Default)]
pub struct Plan {
    /// Partitions that get a new split, which ends where the option `stop` says.
    pub new: BTreeMap<TopicPartition, Begin>,
    /// Splits that stay as they are, each with its position if reading has begun.
    pub kept: Vec<(Split, Option<Position>)>,
    /// The partitions that were listed before and get no new split.
    pub seen: BTreeMap<TopicPartition, Option<Position>>,
    pub notes: BTreeSet<String>,
}

impl Plan {
    pub fn first(existing: &Existing) -> Self {
        Self { new: existing.keys().map(|of| (of.clone(), Begin::Start)).collect(), ..Self::default() }
    }

    /// Partitions that are found later did not exist when the job began, so none of their records may be missed.
    pub fn discovery(existing: &Existing, seen: Seen) -> Self {
        let new = existing.keys().filter(|of| !seen.partitions.contains_key(of));
        Self { new: new.map(|of| (of.clone(), Begin::First)).collect(), seen: seen.partitions, ..Self::default() }
    }

    /// Fits the splits of a savepoint to the options and to the partitions that exist.
    ///
    /// # Errors
    /// If a position is lost and the options do not say how to continue, or the savepoint lacks a position.
    pub fn revision(existing: &Existing, saved: &Saved, options: &SourceOptions) -> Result<Self, ConnectorError> {
        let mut reading = BTreeMap::new();
        for (split, offset) in &saved.splits {
            let split = Split::decode(split)?;
            reading.insert(split.of.clone(), (split, decode_position(offset)?));
        }
        let matcher = options.matcher()?;
        let is_named = |topic: &str| {
            matcher.as_ref().is_some_and(|matcher| matcher.is_match(topic))
                || options.topics.iter().any(|named| named == topic)
        };
        let mut plan = Self::default();
        let has_dropped = reading.keys().any(|of| !is_named(&of.topic));
        let seen = match &saved.seen {
            Some(seen) => Seen::decode(seen)?,
            None => plan.infer_seen(existing, &reading, has_dropped, options)?,
        };
        let is_same_stop = seen.stop == options.stop_text();
        for (of, end) in &seen.partitions {
            if !is_named(&of.topic) {
                let note =
                    format!("the source no longer reads topic \"{}\", so its saved offsets are dropped", of.topic);
                plan.notes.insert(note);
                continue;
            }
            let now = existing.get(of);
            let end = end.clone().map(|end| in_mirror(end, now, options));
            let Some((split, position)) = reading.remove(of) else {
                if is_same_stop {
                    plan.seen.insert(of.clone(), end);
                } else {
                    let end = end.ok_or_else(|| unknown_position(&format!("topic \"{}\"", of.topic)))?;
                    if plan.check(of, &end, now, options)? {
                        plan.new.insert(of.clone(), Begin::At(end));
                    }
                }
                continue;
            };
            let split = Split { start: in_mirror(split.start, now, options), ..split };
            let position = position.map(|position| in_mirror(position, now, options));
            if !plan.check(of, position.as_ref().unwrap_or(&split.start), now, options)? {
                continue;
            }
            if is_same_stop {
                plan.seen.insert(of.clone(), end);
                plan.kept.push((split, position));
            } else {
                let unread = if split.is_from_first { Begin::First } else { Begin::At(split.start) };
                plan.new.insert(of.clone(), position.map_or(unread, Begin::At));
            }
        }
        plan.add_unseen(existing, &seen, options);
        Ok(plan)
    }

    /// Returns what a source had listed whose savepoint does not say so. Version 1 omits that if there is no discovery.
    fn infer_seen(
        &mut self,
        existing: &Existing,
        reading: &BTreeMap<TopicPartition, (Split, Option<Position>)>,
        has_dropped: bool,
        options: &SourceOptions,
    ) -> Result<Seen, ConnectorError> {
        let end = |split: &Split| split.end.map(Position::at);
        let mut partitions: BTreeMap<_, _> = reading.iter().map(|(of, (split, _))| (of.clone(), end(split))).collect();
        if partitions.values().any(Option::is_none) {
            return Ok(Seen { partitions, ..Seen::default() });
        }
        // The source was bounded. A partition without a split is finished, unless the options have changed.
        for of in existing.keys().filter(|of| !reading.contains_key(of)) {
            partitions.insert(of.clone(), None);
            self.notes.insert(format!(
                "partitions of topic \"{}\" that have no saved offset are treated as fully read",
                of.topic
            ));
        }
        if has_dropped && partitions.len() > reading.len() {
            return Err(unknown_position("the currently configured topics"));
        }
        let stop = Some(options.stop_text().unwrap_or_default());
        Ok(Seen { subscription: options.subscription(), stop, partitions })
    }

    /// Returns whether a position belongs to the partition that exists now. If not, plans what `missing` asks for.
    fn check(
        &mut self,
        of: &TopicPartition,
        position: &Position,
        now: Option<&LogId>,
        options: &SourceOptions,
    ) -> Result<bool, ConnectorError> {
        let Some(cause) = now.map_or(Some(Cause::Deleted), |now| position.log.replaced_by(now)) else {
            return Ok(true);
        };
        let lost =
            Lost { topic: of.topic.clone(), partition: of.partition, offset: position.offset, cause, remains: None };
        let (begin, outcome) = match (options.missing, now) {
            (Missing::Fail, _) => return Err(explain(KafkaError::Lost(Box::new(lost)))),
            (_, None) => (None, "without this partition"),
            (Missing::Earliest, _) => (Some(Begin::First), "with the first available record"),
            (Missing::Latest, _) => (Some(Begin::Next), "with the next new record"),
        };
        self.notes.insert(format!("{lost}; the job continues {outcome}"));
        self.new.extend(begin.map(|begin| (of.clone(), begin)));
        Ok(false)
    }

    /// Adds the partitions that the savepoint does not know.
    fn add_unseen(&mut self, existing: &Existing, seen: &Seen, options: &SourceOptions) {
        let topics: BTreeSet<_> = seen.partitions.keys().map(|of| &of.topic).collect();
        let is_same_subscription = seen.subscription == options.subscription();
        let has_same_bounds = seen.stop.is_some() && seen.stop == options.stop_text();
        for (of, log) in existing.iter().filter(|(of, _)| !seen.partitions.contains_key(of)) {
            // A bounded source reads what existed when it began, whether or not it was interrupted.
            if has_same_bounds && (is_same_subscription || topics.contains(&of.topic)) {
                continue;
            }
            let stated = match &options.start {
                Start::Offsets(offsets) => offsets.get(&format!("{}:{}", of.topic, of.partition)),
                _ => None,
            };
            let at = |offset: &i64| Begin::At(Position { log: log.clone(), ..Position::at(*offset) });
            self.new.insert(of.clone(), stated.map_or(Begin::First, at));
        }
    }
}

/// Moves a position to another cluster, if the user vouches for its offsets.
fn in_mirror(position: Position, now: Option<&LogId>, options: &SourceOptions) -> Position {
    match now {
        Some(now) if options.mirrored && matches!(position.log.replaced_by(now), Some(Cause::OtherCluster { .. })) => {
            Position { log: now.clone(), ..Position::at(position.offset) }
        }
        _ => position,
    }
}

fn unknown_position(topics: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("the savepoint does not record how far the source had read {topics}"),
        remedy: "restore the previous \"topics\" and \"stop\" (SQL: 'topic' and 'scan.bounded.mode'). To discard the \
                 source's state instead, give it a new uid, set \"start\", and run the job with \
                 --allow-non-restored-state (SQL: start without the savepoint)",
    }
}
