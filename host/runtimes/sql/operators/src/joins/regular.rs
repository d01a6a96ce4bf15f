//! The join that keeps both inputs whole.

use std::rc::Rc;

use millrace::Result;
use sql_scalar::{Change, Evaluator, Value};

use super::pair::{Join, JoinKind, Pair, push_joined};
use super::partners::Partners;
use super::range_index::RangeIndex;
use super::ranges::Ranges;
use super::side::{ByRange, Candidates, Side, Stored};
use crate::codec::Record;
use crate::keyed::{Context, Operator};
use crate::row_key::RowIndex;
use crate::state::{Cache, Scope, SortedState, States};

pub struct RegularJoin {
    sides: [Side; 2],
    partners: Option<Partners>,
    before: Pair,
    after: Pair,
    spare: Pair,
    ranges: Option<Rc<Ranges>>,
    /// Whether it is an inner join whose rows are neither deleted nor replaced.
    is_plain: bool,
}

impl RegularJoin {
    pub fn new(states: &mut States<'_, '_>, join: &Join) -> Result<Self> {
        let ranges = Ranges::of(join)?.map(Rc::new);
        let mut side = |side: usize, name: &str| -> Result<Side> {
            let may_expire = !join.is_constant[side];
            let pair = Pair::new(join)?;
            Ok(Side {
                rows: SortedState::declare(states, name, may_expire),
                takes_deletes: join.takes_deletes[side],
                expires: states.ttl_ms.is_some(),
                index: RowIndex::new(states, name, join.forgotten_keys[side].as_deref()),
                by_range: ranges.clone().map(|ranges| ByRange {
                    index: RangeIndex::new(states, name, may_expire),
                    ranges,
                    side,
                    pair,
                }),
            })
        };
        let sides = [side(0, "left")?, side(1, "right")?];
        let is_plain =
            join.kind == JoinKind::Inner && join.takes_deletes == [false; 2] && join.forgotten_keys == [None, None];
        Ok(Self {
            sides,
            partners: Partners::new(states, join)?,
            before: Pair::new(join)?,
            after: Pair::new(join)?,
            spare: Pair::new(join)?,
            ranges,
            is_plain,
        })
    }

    /// Returns whether a stored row that matches both rows of an update has no change to pass on.
    fn ignores_unchanged_matches(&self, own: usize, context: &Context) -> bool {
        let output = &context.output;
        match self.after.kind {
            _ if context.may_have_missed_rows() || output.passes_unchanged => false,
            JoinKind::Inner => !self.after.columns(own).any(|column| output.reads(column)),
            kind => !kind.emits_pairs() && own == 1,
        }
    }

    /// Returns the rows of a large key that a change may concern, if an index finds them.
    fn search(&mut self, own: usize, record: &Record<'_>, context: &Context) -> Result<Option<Vec<Vec<u8>>>> {
        let scope = Scope::of(record.key);
        let Some(ranges) = self.ranges.clone() else { return Ok(None) };
        if !self.sides[1 - own].has_ranges(scope, context)? {
            return Ok(None);
        }
        let mut sought = Vec::new();
        for (row, _) in record.weighted() {
            self.spare.set(own, row)?;
            sought.extend(ranges.sought(own, &self.spare.values));
        }
        // When a bound moves, only the rows between its two values gain or lose their match.
        if let [old, new] = &sought[..]
            && ranges.is_single
            && self.ignores_unchanged_matches(own, context)
            && let Some(between) = ranges.between(own, old, new)
        {
            sought = vec![between];
        }
        self.sides[1 - own].by_range.as_mut().map_or(Ok(None), |by_range| by_range.index.search(scope, &sought))
    }

    /// Returns the rows of the other side that a change has to be compared with.
    #[inline(always)]
    fn candidates<'a>(&mut self, own: usize, record: &Record<'a>, context: &Context) -> Result<Candidates<'a>> {
        let all = self.sides[1 - own].rows.seek(Scope::of(record.key), None)?;
        let listed = if all.is_large() { self.search(own, record, context)? } else { None };
        Ok(listed.map_or(Candidates::All(all), |keys| Candidates::Listed(keys.into_iter())))
    }

    /// See [`Partners::apply`].
    fn retract_expired_pairs(&mut self, own: usize, record: &Record<'_>, context: &mut Context) -> Result<bool> {
        if self.partners.is_none() || !context.may_have_missed_rows() {
            return Ok(false);
        }
        let others = self.candidates(own, record, context)?;
        let Some(partners) = &mut self.partners else { return Ok(false) };
        partners.apply(own, record, &mut self.sides, others, &mut context.output)
    }

    /// Emits the pairs of an inner join. The output tests their condition.
    fn emit_pairs(
        &mut self,
        own: usize,
        mut others: Candidates<'_>,
        record: &Record<'_>,
        context: &mut Context,
    ) -> Result<()> {
        let side = &mut self.sides[1 - own];
        while !context.output.drops(record.before, record.after)
            && let Some(entry) = side.next(Scope::of(record.key), &mut others)?
        {
            let Stored { copies, row, .. } = side.parse(&entry)?;
            (0..copies).try_for_each(|_| push_joined(own, [record.before, record.after], row, &mut context.output))?;
        }
        Ok(())
    }

    /// Emits the pairs of a plain join's inserts. It looks each key up once, and reads a small map where it is.
    #[inline(never)]
    fn probe_all(&mut self, own: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        for (record, slot) in records.iter().zip(self.sides[1 - own].rows.find_all(records)?) {
            let Some(slot) = slot else { continue };
            let row = record.inserted()?;
            let other = &self.sides[1 - own];
            if let Some(entries) = other.rows.small(slot) {
                for (key, value) in entries {
                    let partner = other.parse_parts(key, value)?.row;
                    let [left, right] = if own == 0 { [row, partner] } else { [partner, row] };
                    context.output.insert_pair(left, right)?;
                }
                continue;
            }

            let others = self.candidates(own, record, context)?;
            self.emit_pairs(own, others, record, context)?;
        }
        Ok(())
    }

    /// Applies a change of the side `own`. Returns whether all that its old row had caused was taken back.
    fn apply(&mut self, own: usize, record: &Record<'_>, context: &mut Context) -> Result<bool> {
        let scope = Scope::of(record.key);
        let kind = self.after.kind;
        let had_expired_pairs = self.retract_expired_pairs(own, record, context)?;
        let had = record.before.map(|row| self.sides[own].remove(scope, row)).transpose()?.flatten();
        let is_known = had.is_some() || record.before.is_none();
        let record = Record { before: had.and(record.before), ..*record };
        let others = self.candidates(own, &record, context)?;
        let has_others = !matches!(&others, Candidates::All(all) if !all.may_have_entries());
        let [mut lost, mut found] = [0; 2];
        if kind == JoinKind::Inner {
            self.emit_pairs(own, others, &record, context)?;
        } else if has_others || kind.keeps_unmatched(own) || had.is_some() {
            record.before.map(|row| self.before.set(own, row)).transpose()?;
            record.after.map(|row| self.after.set(own, row)).transpose()?;
            [lost, found] = self.probe(1 - own, others, &record, context)?;
            context.output.push(Change {
                before: had.and_then(|matches| self.before.single(own, matches > 0)),
                after: record.after.and_then(|_| self.after.single(own, found > 0)),
            })?;
        }
        if let Some(row) = record.after
            && let (copies @ 1.., matches) = self.sides[own].add(scope, row, found, context)?
            && kind.counts_matches(own)
            && (matches > 0) != (found > 0)
        {
            // The matches of the earlier copies have expired, and all copies share one count.
            self.before.set(own, row)?;
            self.after.set(own, row)?;
            let change =
                Change { before: self.before.single(own, matches > 0), after: self.after.single(own, found > 0) };
            (0..copies).try_for_each(|_| context.output.push(change))?;
        }
        let misses_pairs = kind.emits_pairs() && kind.counts_matches(own) && had.is_some_and(|matches| matches > lost);
        Ok(had_expired_pairs || (is_known && !misses_pairs))
    }

    /// Compares a change with the rows of the side `other`, and returns the matches of its old and of its new row.
    fn probe(
        &mut self,
        other: usize,
        mut candidates: Candidates<'_>,
        record: &Record<'_>,
        context: &mut Context,
    ) -> Result<[u32; 2]> {
        let scope = Scope::of(record.key);
        let kind = self.after.kind;
        let [left, right] = &mut self.sides;
        let (side, own) = if other == 0 { (left, right) } else { (right, left) };
        let [mut lost, mut found] = [0; 2];
        while let Some(entry) = side.next(scope, &mut candidates)? {
            let stored = side.parse(&entry)?;
            self.after.set(other, stored.row)?;
            if record.before.is_some() || kind.counts_matches(other) {
                self.before.set_values(other, self.after.side(other));
            }
            let matched = record.before.is_some() && self.before.matches()?;
            let matches = record.after.is_some() && self.after.matches()?;
            lost += if matched { stored.copies } else { 0 };
            found += if matches { stored.copies } else { 0 };
            let mut flips = false;
            if matched != matches && kind.counts_matches(other) {
                let mut count = if matches { stored.matches + 1 } else { stored.matches.saturating_sub(1) };
                if matched && count > 0 && own.expires {
                    // The count may have outlived its rows.
                    self.spare.set(other, stored.row)?;
                    count *= u32::from(own.has_match(1 - other, scope, &mut self.spare)?);
                }
                flips = (count == 0) != (stored.matches == 0);
                side.store(scope, entry.key(), &Stored { matches: count, ..stored })?;
            }
            let change = Change {
                before: result(&mut self.before, other, matched, flips),
                after: result(&mut self.after, other, matches, flips),
            };
            if change.before.or(change.after).is_some() {
                (0..stored.copies).try_for_each(|_| context.output.push(change))?;
            }
        }
        Ok([lost, found])
    }
}

/// `flips` says that the stored row gains its first match or loses its last.
fn result(pair: &mut Pair, stored_side: usize, matches: bool, flips: bool) -> Option<&[Value]> {
    if matches && pair.kind.emits_pairs() {
        Some(&pair.values)
    } else if flips {
        pair.single(stored_side, matches)
    } else {
        None
    }
}

impl Operator for RegularJoin {
    fn take_filter(&mut self) -> Option<Evaluator> {
        self.after.take_inner_condition()
    }

    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.sides.iter_mut().try_for_each(|side| side.rows.prefetch(keys))
    }

    fn loads_batches(&self) -> bool {
        self.is_plain
    }

    fn process(&mut self, own: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        if self.is_plain {
            // Rows of one side never match each other, so the whole batch can be probed before it is stored.
            self.probe_all(own, records, context)?;
            return self.sides[own].append_all(records, context);
        }
        for record in records {
            if let Some(displaced) = self.sides[own].index.apply(record)? {
                self.apply(own, &Record::new(record.key, Some(&displaced), None), context)?;
            }
            context.dropped.deletes += i64::from(!self.apply(own, record, context)?);
        }
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches: Vec<&mut dyn Cache> = Vec::new();
        for Side { rows, index, by_range, .. } in &mut self.sides {
            caches.extend([rows as &mut dyn Cache, index.cache()]);
            caches.extend(by_range.iter_mut().flat_map(|by_range| by_range.index.caches()));
        }
        caches.extend(self.partners.iter_mut().flat_map(Partners::caches));
        caches
    }
}
