//! `GROUP BY` without windows. Its rows are the key and the results. A batch changes each group's row at most once.

use millrace::Result;
use sql_scalar::{Buffer, Value};

use super::aggregator::Aggregator;
use super::backlog::{Backlog, Collecting};
use super::calls::{Call, Input};
use super::generations::Generations;
use super::members::{Changing, Members};
use super::results::{Changed, Results};
use super::sum_overflow::Withheld;
use crate::codec::{self, PartialDecoder, Record, bytes};
use crate::keyed::{Context, Operator};
use crate::state::{Cache, Names, Scope, Slot, States, ValueState};

pub struct GroupAggregate {
    groups: ValueState,
    aggregator: Aggregator,
    members: Option<Members>,
    withheld: Withheld,
    /// Whether a group's first row is all that counts. Later ones do not prolong its life, since they are not passed on.
    is_distinct: bool,
    decoder: PartialDecoder,
    /// The number of the key's columns if no call reads them, or else 0.
    skipped_columns: usize,
    /// The values of a batch's rows.
    rows: Buffer,
    results: Results,
}

impl GroupAggregate {
    /// The first `key_width` columns of the input are its key.
    pub fn open(
        states: &mut States<'_, '_>,
        key_width: usize,
        calls: &[Call],
        input: Option<&Changing>,
    ) -> Box<dyn Operator> {
        let aggregator = Aggregator::new(states, calls, input.is_some()).deferring_removals();
        let reads_key = aggregator.columns().any(|column| column < key_width);
        let operator = Box::new(Self {
            groups: ValueState::new(states, "groups"),
            decoder: PartialDecoder::new(aggregator.columns()),
            skipped_columns: if reads_key { 0 } else { key_width },
            results: Results::new(&aggregator),
            aggregator,
            members: input.map(|input| Members::new(states, input)),
            withheld: Withheld::new(states),
            is_distinct: calls.is_empty() && input.is_none(),
            rows: Buffer::default(),
        });
        if operator.aggregator.collects() { Box::new(Backlog::new(states, operator)) } else { operator }
    }

    #[inline]
    fn generations(&mut self) -> Generations<'_> {
        let members = self.members.as_mut().map(|members| &mut members.state).filter(|state| !state.expires());
        Generations { groups: &mut self.groups, aggregator: &mut self.aggregator, members }
    }

    /// Returns the changes with the deleted rows as the groups know them.
    fn known_changes<'a>(&mut self, records: &[Record<'a>], context: &mut Context) -> Result<Vec<Known<'a>>> {
        let Some(members) = &mut self.members else { return Ok(Vec::new()) };
        let mut places = Vec::with_capacity(records.len());
        for (record, group) in records.iter().zip(self.groups.slots(records)?) {
            let generation = self.aggregator.generation(&mut self.groups, group, context);
            let scope = Scope { key: record.key, prefix: &generation };
            let is_listed = i64::from_be_bytes(generation) < 0;
            let mut reserve = |row: Option<&[u8]>| row.filter(|_| is_listed).map(|row| members.reserve(scope, row));
            places.push([reserve(record.before).transpose()?, reserve(record.after).transpose()?]);
        }
        members.state.load()?;
        let mut changes = Vec::with_capacity(records.len());
        for (&Record { key, before, after, .. }, places) in records.iter().zip(places) {
            let deleted = before.and_then(|row| match places[0] {
                Some(slot) => members.remove(slot, row),
                None => Some(Value::Bytes(row.into())),
            });
            context.dropped.deletes += i64::from(before.is_some() && deleted.is_none());
            let replaced = after.zip(places[1]).and_then(|(row, slot)| members.add(slot, row));
            changes.extend(replaced.map(|row| Known { key, before: Some(row), after: None }));
            changes.push(Known { key, before: deleted, after });
        }
        Ok(changes)
    }

    /// Decodes all inputs. Returns the slots of their distinct values, and where each input's values and slots end.
    fn decode(
        &mut self,
        records: &[Record<'_>],
        groups: &[Slot],
        context: &mut Context,
    ) -> Result<(Vec<Slot>, Vec<[usize; 2]>)> {
        let mut names = Names::default();
        let mut ends = Vec::with_capacity(records.len());
        let mut used = 0;
        for (record, group) in records.iter().zip(groups) {
            let scope =
                Scope { key: record.key, prefix: &self.aggregator.generation(&mut self.groups, *group, context) };
            for (row, _) in record.weighted() {
                let start = used;
                if record.is_partial {
                    used = codec::decode_after(row, &mut self.rows.values, start)?;
                } else {
                    used += self.decoder.width();
                    self.decoder.read(row, part(&mut self.rows, start, used))?;
                }
                if self.aggregator.has_distinct() {
                    self.aggregator.name_values(scope, input(record, &self.rows.values[start..used]), &mut names);
                }
                ends.push([used, names.len()]);
            }
        }
        let mut slots = Vec::with_capacity(names.len());
        self.aggregator.load(&mut names, &mut slots)?;
        Ok((slots, ends))
    }

    fn update(&mut self, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let groups = self.groups.slots(records)?;
        let mut changed = self.changed_groups(records, &groups);
        self.results.remember(&mut changed, &self.groups);
        if self.groups.expires() {
            for group in &changed {
                self.generations().watch(group.key, group.slot, context)?;
            }
        }

        if self.aggregator.can_merge() {
            self.add_inserts(records, &groups)?;
        } else {
            self.add_changes(records, &groups, context)?;
        }
        let takes_deletes = self.members.is_some();
        if !takes_deletes {
            return self.results.emit(&mut changed, &self.groups, &mut self.withheld, context);
        }

        let collects = self.aggregator.collects();
        for group in &mut changed {
            group.has_rows = Aggregator::has_rows(self.groups.get(group.slot));
            if collects {
                self.aggregator.apply_removals(self.groups.get_mut(group.slot));
            }
        }
        self.results.emit(&mut changed, &self.groups, &mut self.withheld, context)?;
        for group in changed.iter().filter(|group| !group.has_rows) {
            *self.groups.get_mut(group.slot) = Vec::new();
        }
        Ok(())
    }

    /// Returns the groups that a batch is about to change, in the order of their first records.
    #[inline(never)]
    fn changed_groups<'a>(&mut self, records: &[Record<'a>], groups: &[Slot]) -> Vec<Changed<'a>> {
        let mut changed = Vec::with_capacity(records.len());
        for (record, &slot) in records.iter().zip(groups) {
            if !self.groups.is_first_visit(slot) {
                continue;
            }

            let had_rows = Aggregator::has_rows(self.groups.get(slot));
            if !(self.is_distinct && had_rows) {
                changed.push(Changed::new(slot, record.key, had_rows));
            }
        }
        changed
    }

    /// Adds records to groups that have no other states. Nothing has to be loaded, so each is added as soon as it is decoded.
    #[inline(never)]
    fn add_inserts(&mut self, records: &[Record<'_>], groups: &[Slot]) -> Result<()> {
        let width = self.aggregator.width();
        let values = part(&mut self.rows, 0, width.max(self.decoder.width()));
        for (record, &slot) in records.iter().zip(groups) {
            if self.is_distinct && Aggregator::has_rows(self.groups.get(slot)) {
                continue;
            }

            let row = record.inserted()?;
            let state = self.groups.get_or_nulls(slot, width);
            if record.is_partial {
                codec::overwrite(row, &mut values[..width])?;
                self.aggregator.merge(state, values)?;
            } else {
                let skipped_bytes = if self.skipped_columns > 0 { record.key.len() } else { 0 };
                let arguments = row.get(skipped_bytes..).ok_or_else(codec::damaged)?;
                self.decoder.read_from(self.skipped_columns, arguments, values)?;
                self.aggregator.insert(state, values)?;
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn add_changes(&mut self, records: &[Record<'_>], groups: &[Slot], context: &mut Context) -> Result<()> {
        let (distinct, ends) = self.decode(records, groups, context)?;
        let mut ends = ends.into_iter();
        let mut starts = [0; 2];
        for (record, &slot) in records.iter().zip(groups) {
            let scope = Scope { key: record.key, prefix: &self.aggregator.generation(&mut self.groups, slot, context) };
            let state = self.groups.get_or_nulls(slot, self.aggregator.width());
            self.aggregator.is_prolonging =
                Aggregator::has_rows(state) && record.before.is_some() && record.before == record.after;

            for ((_, weight), ends) in record.weighted().zip(&mut ends) {
                let input = input(record, &self.rows.values[starts[0]..ends[0]]);
                self.aggregator.add_loaded(scope, state, input, weight, &distinct[starts[1]..ends[1]])?;
                starts = ends;
            }
        }
        Ok(())
    }
}

#[inline(always)]
fn input<'a>(record: &Record<'_>, values: &'a [Value]) -> Input<'a> {
    if record.is_partial { Input::Partial(values) } else { Input::Row(values) }
}

struct Known<'a> {
    key: &'a [u8],
    before: Option<Value>,
    after: Option<&'a [u8]>,
}

#[inline(always)]
fn part(buffer: &mut Buffer, start: usize, end: usize) -> &mut [Value] {
    if buffer.values.len() < end {
        buffer.values.resize_with(end, Value::default);
    }
    &mut buffer.values[start..end]
}

impl Operator for GroupAggregate {
    fn takes_partials(&self) -> bool {
        true
    }

    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        if self.members.is_some() {
            let known = self.known_changes(records, context)?;
            let records =
                known.iter().map(|Known { key, before, after }| Record::new(key, before.as_ref().map(bytes), *after));
            self.update(&records.collect::<Vec<_>>(), context)?;
        } else {
            self.update(records, context)?;
        }
        self.rows.release();
        Ok(())
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        self.withheld.check(key, time, context)?;
        self.generations().check(key, time, context)
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches = self.aggregator.caches_with(&mut self.groups);
        caches.push(&mut self.withheld.rows);
        caches.extend(self.members.as_mut().map(|members| &mut members.state as &mut dyn Cache));
        caches
    }
}

impl Collecting for GroupAggregate {
    fn size(&mut self, key: &[u8]) -> Result<usize> {
        let slot = self.groups.slot(Scope::of(key), &[])?;
        Ok(self.aggregator.size(self.groups.get(slot)))
    }

    fn forgets_rows(&self) -> bool {
        self.members.as_ref().is_some_and(|members| members.state.expires())
    }
}
