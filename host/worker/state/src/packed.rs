//! A sorted map of bytes to bytes that packs its entries into small buffers. An entry needs no allocation of its own,
//! and sorted entries are loaded by appending them. Each entry has a mark, whose meaning is its owner's.
//!
//! Invariant: no branch and no leaf is empty.

mod children;
mod leaf;

use crate::key::Key;
use crate::search::compare;
use children::Children;
use leaf::Leaf;
pub(crate) use leaf::PackedEntry;

/// A branch with this many leaves is split.
const LEAVES_MAX: usize = if cfg!(test) { 4 } else { 64 };

#[derive(Debug)]
struct Branch {
    leaves: Children<Leaf>,
    /// False only if no entry is marked.
    has_marks: bool,
}

#[derive(Debug, Default)]
pub(crate) struct PackedMap {
    branches: Children<Branch>,
}

impl PackedMap {
    /// Returns the branch and the leaf that a key belongs in; `None` if the map is empty.
    #[inline]
    fn locate(&self, key: &[u8]) -> Option<(usize, usize)> {
        let branch = self.branches.position(key);
        Some((branch, self.branches.get(branch)?.leaves.position(key)))
    }

    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<PackedEntry<'_>> {
        let leaf = self.locate(key).map(|(branch, leaf)| &self.branches[branch].leaves[leaf])?;
        leaf.search(key).ok().map(|at| leaf.entry(at))
    }

    /// Sets a value and its mark. Returns the length of the old value.
    pub fn set(&mut self, key: &[u8], value: &[u8], is_marked: bool) -> Option<usize> {
        self.write(PackedEntry { key, value, is_marked }, false)
    }

    /// Like [`Self::set`], but appends to the old value.
    pub fn append(&mut self, key: &[u8], value: &[u8], is_marked: bool) -> Option<usize> {
        self.write(PackedEntry { key, value, is_marked }, true)
    }

    #[inline]
    fn write(&mut self, entry: PackedEntry<'_>, appends: bool) -> Option<usize> {
        let Some((branch, leaf)) = self.locate(entry.key) else {
            self.branches =
                Children::new(Branch { leaves: Children::new(Leaf::new(entry)), has_marks: entry.is_marked });
            return None;
        };
        let Branch { leaves, has_marks } = &mut self.branches[branch];
        *has_marks |= entry.is_marked;
        let old_len = leaves[leaf].write(entry, appends);
        if let Some(upper) = leaves[leaf].split_if_full() {
            self.insert_leaf(branch, leaf, upper);
        }
        old_len
    }

    fn insert_leaf(&mut self, branch: usize, after: usize, leaf: Leaf) {
        let Branch { leaves, has_marks } = &mut self.branches[branch];
        leaves.insert_after(after, Key::from(leaf.entry(0).key), leaf);
        if leaves.len() >= LEAVES_MAX {
            let (bound, leaves) = leaves.split();
            let upper = Branch { leaves, has_marks: *has_marks };
            self.branches.insert_after(branch, bound, upper);
        }
    }

    /// Like [`Self::set`] without a mark, and much faster if the key is greater than all others.
    #[inline]
    pub fn load(&mut self, key: &[u8], value: &[u8]) -> Option<usize> {
        let entry = PackedEntry { key, value, is_marked: false };
        let last = self.branches.last_mut().and_then(|branch| branch.leaves.last_mut());
        let Some(last) = last.filter(|last| compare(last.entry(last.len() - 1).key, key).is_lt()) else {
            return self.write(entry, false);
        };
        if let Some(next) = last.push(entry) {
            let branch = self.branches.len() - 1;
            self.insert_leaf(branch, self.branches[branch].leaves.len() - 1, next);
        }
        None
    }

    /// Removes an entry. Returns the length of its value.
    pub fn remove(&mut self, key: &[u8]) -> Option<usize> {
        let (branch, leaf) = self.locate(key)?;
        let leaves = &mut self.branches[branch].leaves;
        let len = leaves[leaf].remove(key)?;
        if leaves[leaf].len() == 0 {
            leaves.remove(leaf);
        } else if let [lower, upper, ..] = &mut leaves[leaf.saturating_sub(1)..]
            && lower.absorb(upper)
        {
            leaves.remove(leaf.max(1));
        }
        if leaves.is_empty() {
            self.branches.remove(branch);
        }
        Some(len)
    }

    /// Returns the entries whose keys are at least `from`, in order.
    pub fn from<'a>(&'a self, from: &[u8]) -> impl Iterator<Item = PackedEntry<'a>> + use<'a> {
        let (mut branch, mut leaf) = self.locate(from).unwrap_or_default();
        let (Ok(mut at) | Err(mut at)) = self.branches.get(branch).map_or(Ok(0), |it| it.leaves[leaf].search(from));
        std::iter::from_fn(move || {
            loop {
                match self.branches.get(branch)?.leaves.get(leaf) {
                    None => (branch, leaf) = (branch + 1, 0),
                    Some(current) if at == current.len() => (leaf, at) = (leaf + 1, 0),
                    Some(current) => {
                        at += 1;
                        return Some(current.entry(at - 1));
                    }
                }
            }
        })
    }

    /// Visits the marked entries in order, and removes their marks.
    pub fn take_marks(&mut self, mut visit: impl FnMut(PackedEntry<'_>)) {
        for branch in self.branches.iter_mut() {
            if std::mem::take(&mut branch.has_marks) {
                branch.leaves.iter_mut().for_each(|leaf| leaf.take_marks(&mut visit));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(60))]

        #[test]
        fn it_is_a_sorted_map(steps in vec((0..20_u8, vec(0..6_u8, 0..5), prop_oneof![30 => 0..9_usize, 1 => 0..9_000_usize]), 0..3_000)) {
            let (mut map, mut model) = (PackedMap::default(), BTreeMap::<Vec<u8>, (Vec<u8>, bool)>::new());
            let owned = |entry: PackedEntry<'_>| (entry.key.to_vec(), (entry.value.to_vec(), entry.is_marked));
            for (number, (step, key, len)) in steps.into_iter().enumerate() {
                let key = if step < 2 { [&[9][..], &number.to_be_bytes()].concat() } else { key };
                let (value, mark, old) = (vec![number as u8; len], number % 3 == 0, model.get(&key).cloned());
                prop_assert_eq!(map.get(&key).map(|entry| owned(entry).1), old.clone());
                let old = old.map(|(value, _)| value);
                let (old_len, _) = match step {
                    0..3 => (map.load(&key, &value), model.insert(key, (value, false))),
                    3..11 if number < 2_000 => (map.set(&key, &value, mark), model.insert(key, (value, mark))),
                    11..14 => (map.append(&key, &value, mark), model.insert(key, ([old.clone().unwrap_or_default(), value].concat(), mark))),
                    19 => {
                        prop_assert!(map.from(&key).map(|entry| entry.key).eq(model.range(key..).map(|(key, _)| key)));
                        let mut marked = Vec::new();
                        map.take_marks(|entry| marked.push(entry.key.to_vec()));
                        prop_assert!(marked.iter().eq(model.iter_mut().filter_map(|(key, (_, mark))| std::mem::take(mark).then_some(key))));
                        continue;
                    }
                    _ => (map.remove(&key), model.remove(&key)),
                };
                prop_assert_eq!(old_len, old.map(|value| value.len()));
            }
            prop_assert!(map.from(&[]).map(owned).eq(model));
        }
    }
}
