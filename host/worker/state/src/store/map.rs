//! The entries of a slot, in the form that suits their use. A hash table finds a key several times as fast as a tree, but most
//! states are never read in order.
//!
//! A read in order makes a tree. A tree becomes a hash table after enough accesses by key to pay for both conversions.

use super::hashed::HashedMap;
use crate::packed::{PackedEntry, PackedMap};

/// A tree becomes a hash table after this many accesses by key for each of its entries, and [`ACCESSES_MIN`] more.
const ACCESSES_PER_ENTRY: usize = 2;
const ACCESSES_MIN: usize = if cfg!(test) { 4 } else { 64 };

#[derive(Debug)]
enum Form {
    Hashed(HashedMap),
    Sorted(PackedMap),
}

#[derive(Debug)]
pub(super) struct Map {
    form: Form,
    len: usize,
    /// The accesses by key since the last read in order.
    accesses: usize,
}

impl Default for Map {
    fn default() -> Self {
        Self { form: Form::Hashed(HashedMap::default()), len: 0, accesses: 0 }
    }
}

impl Map {
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns whether [`Self::entries`] and [`Self::take_marks`] are in the order of the keys.
    pub fn is_sorted(&self) -> bool {
        matches!(self.form, Form::Sorted(_))
    }

    #[inline]
    fn by_key(&mut self) -> &mut Form {
        if let Form::Sorted(tree) = &self.form {
            self.accesses += 1;
            if self.accesses > ACCESSES_PER_ENTRY * self.len + ACCESSES_MIN {
                let mut table = HashedMap::default();
                tree.from(&[]).for_each(|entry| _ = table.write(entry, false));
                self.form = Form::Hashed(table);
            }
        }
        &mut self.form
    }

    /// Returns the entries whose keys are at least `from`, in order.
    pub fn from<'a>(&'a mut self, from: &[u8]) -> impl Iterator<Item = PackedEntry<'a>> + use<'a> {
        self.sorted().from(from)
    }

    fn sorted(&mut self) -> &mut PackedMap {
        self.accesses = 0;
        if let Form::Hashed(table) = &self.form {
            let mut entries: Vec<_> = table.entries().collect();
            entries.sort_unstable_by_key(|entry| entry.key);
            let mut tree = PackedMap::default();
            entries.iter().for_each(|entry| _ = tree.load(entry.key, entry.value));
            entries.iter().filter(|entry| entry.is_marked).for_each(|entry| _ = tree.set(entry.key, entry.value, true));
            self.form = Form::Sorted(tree);
        }
        let Form::Sorted(tree) = &mut self.form else { unreachable!("the table was just sorted") };
        tree
    }

    pub fn into_sorted(mut self) -> PackedMap {
        std::mem::take(self.sorted())
    }

    pub fn entries(&self) -> Box<dyn Iterator<Item = PackedEntry<'_>> + '_> {
        match &self.form {
            Form::Hashed(table) => Box::new(table.entries()),
            Form::Sorted(tree) => Box::new(tree.from(&[])),
        }
    }

    #[inline]
    pub fn get(&mut self, key: &[u8]) -> Option<PackedEntry<'_>> {
        match self.by_key() {
            Form::Hashed(table) => table.get(key),
            Form::Sorted(tree) => tree.get(key),
        }
    }

    /// See [`HashedMap::touch`].
    #[inline]
    pub fn touch(&self, key: &[u8]) -> usize {
        if let Form::Hashed(table) = &self.form { table.touch(key) } else { 0 }
    }

    /// Sets a value or appends to it, and sets its mark. Returns the length of the old value.
    #[inline]
    pub fn write(&mut self, entry: PackedEntry<'_>, appends: bool) -> Option<usize> {
        let old_len = match self.by_key() {
            Form::Hashed(table) => table.write(entry, appends),
            Form::Sorted(tree) if appends => tree.append(entry.key, entry.value, entry.is_marked),
            Form::Sorted(tree) => tree.set(entry.key, entry.value, entry.is_marked),
        };
        self.len += usize::from(old_len.is_none());
        old_len
    }

    /// Sets a value without a mark. Fastest if the keys ascend.
    #[inline]
    pub fn load(&mut self, key: &[u8], value: &[u8]) -> Option<usize> {
        let old_len = self.sorted().load(key, value);
        self.len += usize::from(old_len.is_none());
        old_len
    }

    /// Removes an entry. Returns the length of its value.
    pub fn remove(&mut self, key: &[u8]) -> Option<usize> {
        let old_len = match self.by_key() {
            Form::Hashed(table) => table.remove(key),
            Form::Sorted(tree) => tree.remove(key),
        };
        self.len -= usize::from(old_len.is_some());
        old_len
    }

    /// Visits the marked entries, and removes their marks.
    pub fn take_marks(&mut self, visit: impl FnMut(PackedEntry<'_>)) {
        match &mut self.form {
            Form::Hashed(table) => table.take_marks(visit),
            Form::Sorted(tree) => tree.take_marks(visit),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn both_forms_and_their_conversions_equal_a_sorted_map() {
        for seed in 0..20 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut map = Map::default();
            let mut model: BTreeMap<Vec<u8>, (Vec<u8>, bool)> = BTreeMap::new();
            let mut forms = [0; 2];
            for _ in 0..3_000 {
                let key = vec![random.random_range(0..20); random.random_range(0..3)];
                let value = vec![random.random(); random.random_range(0..40)];
                let old = model.get(&key).map(|(value, _)| value.clone());
                assert_eq!(map.get(&key).map(|entry| entry.value.to_vec()), old, "seed {seed}");
                let old_len = old.as_ref().map(Vec::len);
                match random.random_range(0..200) {
                    0 => assert!(map.from(&key).map(|entry| entry.key).eq(model.range(key..).map(|(key, _)| key))),
                    1..5 => {
                        let mut marked = Vec::new();
                        map.take_marks(|entry| marked.push(entry.key.to_vec()));
                        marked.sort();
                        let expected =
                            model.iter_mut().filter_map(|(key, it)| std::mem::take(&mut it.1).then_some(key));
                        assert!(marked.iter().eq(expected), "seed {seed}");
                    }
                    5..50 => assert_eq!(map.remove(&key), model.remove(&key).and(old_len), "seed {seed}"),
                    choice => {
                        let appends = choice < 90;
                        let is_marked = random.random();
                        assert_eq!(map.write(PackedEntry { key: &key, value: &value, is_marked }, appends), old_len);
                        model.insert(key, ([old.filter(|_| appends).unwrap_or_default(), value].concat(), is_marked));
                    }
                }
                assert_eq!(map.len, model.len());
                forms[usize::from(map.is_sorted())] += 1;
            }
            assert_eq!(map.entries().count(), model.len());
            assert!(forms.iter().all(|steps| *steps > 0), "seed {seed} has tried only one form");
        }
    }
}
