//! Finds the rows that change sets remove, by reading the key columns of the data files. There is no index that another
//! writer could outdate.
//!
//! Invariant: memory holds a limited number of keys. More of them take several passes over the files.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::format::parquet::MappedField;
use millrace_formats::typed::{Field, Kind, RowType};

use super::catalog::{TryError, unusable};
use super::data_file::{ChangeSet, DataFile, Key, Target};
use super::deletes::Positions;
use super::keys::{self, Bound};
use super::live::{self, for_each, scan};

/// A pass takes no further list of keys once it has this size, in bytes.
const PASS_BYTES: usize = 64 * 1024 * 1024;

/// What a key costs besides its bytes.
const KEY_OVERHEAD_BYTES: usize = 64;

/// A data file of the table, or of a change set.
pub struct Candidate<'a> {
    pub target: &'a Target,
    pub file: &'a DataFile,
    pub format: &'a str,
    /// The number of its change set, from 1; or 0.
    pub set: usize,
    /// The rows that the table has deleted already, and those that go now.
    pub deleted: Option<&'a Positions>,
    pub removed: Positions,
}

pub struct Lookup<'a> {
    pub name: &'a str,
    /// The current one comes first. The others have the fields that were dropped.
    pub schemas: &'a [RowType],
    pub mapping: &'a [MappedField],
    pub systems: &'a FileSystems,
}

/// For a unique key, the number of the last change set that removes it. Otherwise the number of rows that have yet to go.
type Wanted = HashMap<Box<[u8]>, AtomicUsize>;

impl Lookup<'_> {
    pub fn find(&self, sets: &[&ChangeSet], files: &mut [Candidate<'_>]) -> Result<(), TryError> {
        let mut lists = (1..).zip(sets).filter_map(|(number, set)| Some((number, set.removed.as_ref()?))).peekable();
        let mut wanted = Wanted::new();
        let mut bytes = 0;
        while let Some((number, removed)) = lists.next() {
            let content = live::read(self.systems, &removed.path, keys::LIST_BYTES_MAX)?;
            let decoded = keys::decode_list(&content, |key| {
                bytes += key.len() + KEY_OVERHEAD_BYTES;
                let known = wanted.entry(key.into()).or_default().get_mut();
                *known = if removed.key.is_unique { number } else { *known + 1 };
            });
            decoded.ok_or_else(|| unusable(self.name, format!("\"{}\" is damaged", removed.path)))?;
            if bytes >= PASS_BYTES || lists.peek().is_none_or(|(_, next)| next.key != removed.key) {
                self.pass(&removed.key, &std::mem::take(&mut wanted), number, files)?;
                bytes = 0;
            }
        }
        Ok(())
    }

    /// Removes the wanted rows from the files before the change set `end`.
    fn pass(&self, key: &Key, wanted: &Wanted, end: usize, files: &mut [Candidate<'_>]) -> Result<(), TryError> {
        let field =
            |id: &i32| self.schemas.iter().flat_map(RowType::fields).find(|field| field.of.id == Some(*id)).cloned();
        let fields: Option<Vec<Field>> = key.field_ids.iter().map(field).collect();
        let fields = fields
            .ok_or_else(|| unusable(self.name, "a field that identifies the rows to update or delete was dropped"))?;
        let range = fields.first().and_then(|field| range_of(field, wanted));
        let may_match = |file: &&mut Candidate<'_>| {
            let left = file.file.rows.saturating_sub(file.deleted.map_or(0, |it| it.count) + file.removed.count);
            file.set < end && left > 0 && range.is_none_or(|range| overlaps(file.file, key.field_ids[0], range))
        };
        let columns: Vec<usize> = (0..fields.len()).collect();
        for_each(
            files.iter_mut().filter(may_match).collect(),
            |Candidate { file, format, set, deleted, removed, .. }| {
                let mut row_key = Vec::new();
                let lacking = scan(self.systems, (self.name, file, format), &fields, self.mapping, |first, chunk| {
                    for (row, position) in (0..chunk.len()).zip(first..) {
                        if deleted.is_some_and(|it| it.contains(position)) || removed.contains(position) {
                            continue;
                        }
                        keys::set(&mut row_key, chunk, &columns, row);
                        let goes = wanted.get(&row_key[..]).is_some_and(|number| match key.is_unique {
                            true => number.load(Ordering::Relaxed) > *set,
                            false => number
                                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
                                .is_ok(),
                        });
                        if goes {
                            removed.insert(position);
                        }
                    }
                })?;
                // Such a file has its partition's values only in its manifest.
                match lacking.first().filter(|_| key.is_unique && !file.partition.is_empty()) {
                    Some(field) => Err(unusable(
                        self.name,
                        format!("the data file \"{}\" lacks the key field {field:?}", file.path),
                    )
                    .into()),
                    None => Ok(()),
                }
            },
        )?;
        let missing: usize = wanted.values().map(|left| left.load(Ordering::Relaxed)).sum();
        if !key.is_unique && missing > 0 {
            return Err(unusable(
                self.name,
                format!("the table has no key, and lacks {missing} of the rows to update or delete"),
            )
            .into());
        }
        Ok(())
    }
}

/// Returns the least and the greatest first value of the keys, if files have bounds in that order.
fn range_of<'a>(field: &Field, wanted: &'a Wanted) -> Option<[Bound<'a>; 2]> {
    matches!(field.of.kind, Kind::Int | Kind::BigInt | Kind::Date | Kind::String).then_some(())?;
    let mut bounds = wanted.keys().map(|key| Bound::of_key(key));
    let first = bounds.next()??;
    bounds.try_fold([first; 2], |[least, greatest], bound| Some([least.min(bound?), greatest.max(bound?)]))
}

fn overlaps(file: &DataFile, id: i32, [least, greatest]: [Bound<'_>; 2]) -> bool {
    let bounds = file.columns.iter().find(|column| column.id == id).and_then(|column| column.bounds.as_ref());
    let bounds = bounds.and_then(|(lower, upper)| least.read_alike(lower).zip(least.read_alike(upper)));
    bounds.is_none_or(|(lower, upper)| lower <= greatest && least <= upper)
}
