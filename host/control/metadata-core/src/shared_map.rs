//! An ordered map whose clones share their unchanged parts.
//!
//! The state is cloned after every batch of commands, and the leader compares such clones to find its work. This B+ tree
//! copies only the path to a changed entry, so neither step depends on the number of tenants.
//!
//! Invariant: only the root may be empty. Small nodes are not merged, so the height is logarithmic in the number of
//! insertions since the map was decoded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::{fmt, slice};

use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Maximum number of entries or children of a node.
const NODE_WIDTH_MAX: usize = 16;

/// Encoded like a [`BTreeMap`].
#[derive(Clone)]
pub(crate) struct SharedMap<K, V> {
    root: Arc<Node<K, V>>,
    len: usize,
}

pub(crate) type SharedSet<K> = SharedMap<K, ()>;

#[derive(Clone)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// A subtree and the lower bound of its keys. The bound of a branch's first child is ignored.
type Child<K, V> = (K, Arc<Node<K, V>>);

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        let mut node = &*self.root;
        loop {
            match node {
                Node::Branch(children) => node = &children[child_index(children, key)].1,
                Node::Leaf(entries) => return entry_index(entries, key).ok().map(|index| &entries[index].1),
            }
        }
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        Arc::make_mut(&mut self.root).get_mut(key)
    }

    pub(crate) fn get_or_default(&mut self, key: &K) -> &mut V
    where
        V: Default,
    {
        if !self.contains_key(key) {
            self.insert(key.clone(), V::default());
        }
        self.get_mut(key).unwrap_or_else(|| unreachable!("the key was just inserted"))
    }

    pub(crate) fn insert(&mut self, key: K, value: V) {
        let root = Arc::make_mut(&mut self.root);
        if root.insert(key, value) {
            self.len += 1;
        }

        if let Some(upper) = root.split_if_full() {
            let lower = (upper.0.clone(), Arc::clone(&self.root));
            self.root = Arc::new(Node::Branch(vec![lower, upper]));
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let removed = Arc::make_mut(&mut self.root).remove(key)?;
        self.len -= 1;
        if self.len == 0 {
            *self = Self::default();
        }
        Some(removed)
    }

    pub(crate) fn iter(&self) -> Iter<'_, K, V> {
        self.iter_skipping(|_| false)
    }

    /// Like `iter().skip_while(…)`, in logarithmic time. `is_before` must hold exactly for the keys below some bound.
    pub(crate) fn iter_skipping(&self, is_before: impl Fn(&K) -> bool) -> Iter<'_, K, V> {
        let mut branches = Vec::new();
        let mut node = &*self.root;
        loop {
            match node {
                Node::Branch(children) => {
                    let index = children[1..].partition_point(|(bound, _)| is_before(bound));
                    branches.push(children[index + 1..].iter());
                    node = &children[index].1;
                }
                Node::Leaf(entries) => {
                    let index = entries.partition_point(|(key, _)| is_before(key));
                    return Iter { branches, leaf: entries[index..].iter() };
                }
            }
        }
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Returns the keys that only one of the maps has, or whose values differ. Skips the subtrees that they share.
    pub(crate) fn differing_keys(&self, other: &Self, is_same: impl Fn(&V, &V) -> bool) -> BTreeSet<K> {
        let mut keys = BTreeSet::new();
        for (key, value) in self.unshared_entries(other) {
            if other.get(key).is_none_or(|theirs| !is_same(value, theirs)) {
                keys.insert(key.clone());
            }
        }
        for (key, _) in other.unshared_entries(self) {
            if !self.contains_key(key) {
                keys.insert(key.clone());
            }
        }
        keys
    }

    fn unshared_entries(&self, other: &Self) -> Vec<&(K, V)> {
        let mut unshared = Vec::new();
        let mut nodes = vec![&*self.root];
        while let Some(node) = nodes.pop() {
            if other.has_node(node) {
                continue;
            }
            match node {
                Node::Branch(children) => nodes.extend(children.iter().map(|(_, child)| &**child)),
                Node::Leaf(entries) => unshared.extend(entries),
            }
        }
        unshared
    }

    fn has_node(&self, wanted: &Node<K, V>) -> bool {
        let Some(key) = wanted.first_key() else { return false };
        let mut node = &*self.root;
        while !std::ptr::eq(node, wanted) {
            let Node::Branch(children) = node else { return false };
            node = &children[child_index(children, key)].1;
        }
        true
    }
}

impl<A: Ord + Clone, B: Ord + Clone> SharedSet<(A, B)> {
    /// Returns the second elements of the pairs that begin with `first`.
    pub(crate) fn paired_with(&self, first: A) -> impl Iterator<Item = &B> {
        let pairs = self.iter_skipping(|pair| pair.0 < first).map(|(pair, ())| pair);
        pairs.take_while(move |pair| pair.0 == first).map(|pair| &pair.1)
    }
}

fn child_index<K: Ord, V>(children: &[Child<K, V>], key: &K) -> usize {
    children[1..].partition_point(|(bound, _)| bound <= key)
}

fn entry_index<K: Ord, V>(entries: &[(K, V)], key: &K) -> Result<usize, usize> {
    entries.binary_search_by(|(known, _)| known.cmp(key))
}

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    fn first_key(&self) -> Option<&K> {
        match self {
            Self::Leaf(entries) => entries.first().map(|(key, _)| key),
            Self::Branch(children) => children.first()?.1.first_key(),
        }
    }

    fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        match self {
            Self::Leaf(entries) => {
                let index = entry_index(entries, key).ok()?;
                Some(&mut entries[index].1)
            }
            Self::Branch(children) => {
                let index = child_index(children, key);
                Arc::make_mut(&mut children[index].1).get_mut(key)
            }
        }
    }

    /// Returns whether the key is new.
    fn insert(&mut self, key: K, value: V) -> bool {
        match self {
            Self::Leaf(entries) => {
                let found = entry_index(entries, &key);
                match found {
                    Ok(index) => entries[index].1 = value,
                    Err(index) => entries.insert(index, (key, value)),
                }
                found.is_err()
            }
            Self::Branch(children) => {
                let index = child_index(children, &key);
                let child = Arc::make_mut(&mut children[index].1);
                let is_new = child.insert(key, value);
                if let Some(upper) = child.split_if_full() {
                    children.insert(index + 1, upper);
                }
                is_new
            }
        }
    }

    /// Removes and returns the upper half of a node that has grown too wide.
    fn split_if_full(&mut self) -> Option<Child<K, V>> {
        match self {
            Self::Leaf(entries) if entries.len() > NODE_WIDTH_MAX => {
                let upper = entries.split_off(NODE_WIDTH_MAX / 2);
                Some((upper[0].0.clone(), Arc::new(Self::Leaf(upper))))
            }
            Self::Branch(children) if children.len() > NODE_WIDTH_MAX => {
                let upper = children.split_off(NODE_WIDTH_MAX / 2);
                Some((upper[0].0.clone(), Arc::new(Self::Branch(upper))))
            }
            _ => None,
        }
    }

    fn remove(&mut self, key: &K) -> Option<V> {
        match self {
            Self::Leaf(entries) => {
                let index = entry_index(entries, key).ok()?;
                Some(entries.remove(index).1)
            }
            Self::Branch(children) => {
                let index = child_index(children, key);
                let child = Arc::make_mut(&mut children[index].1);
                let removed = child.remove(key);
                if child.first_key().is_none() {
                    children.remove(index);
                }
                removed
            }
        }
    }
}

pub(crate) struct Iter<'a, K, V> {
    /// The remaining children of each branch above the current leaf.
    branches: Vec<slice::Iter<'a, Child<K, V>>>,
    leaf: slice::Iter<'a, (K, V)>,
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.leaf.next() {
                return Some((key, value));
            }

            let Some((_, child)) = self.branches.last_mut()?.next() else {
                self.branches.pop();
                continue;
            };
            match &**child {
                Node::Branch(children) => self.branches.push(children.iter()),
                Node::Leaf(entries) => self.leaf = entries.iter(),
            }
        }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { root: Arc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for SharedMap<K, V> {}

impl<K: Ord + Clone + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Ord + Clone + Serialize, V: Clone + Serialize> Serialize for SharedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (key, value) in self.iter() {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

impl<'de, K: Ord + Clone + Deserialize<'de>, V: Clone + Deserialize<'de>> Deserialize<'de> for SharedMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut map = Self::default();
        for (key, value) in BTreeMap::<K, V>::deserialize(deserializer)? {
            map.insert(key, value);
        }
        Ok(map)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const KEYS: u32 = 600;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        /// Each step sets or removes a range of keys, so that whole subtrees appear and disappear.
        #[test]
        fn it_behaves_like_a_btree_map_and_leaves_its_clones_unchanged(
            steps in prop::collection::vec((0..KEYS, 0..KEYS, prop::option::of(0..3u8)), 1..16),
        ) {
            let mut map = SharedMap::default();
            let mut model = BTreeMap::new();
            for (first, count, value) in steps {
                let old_map = map.clone();
                let old_model = model.clone();
                for key in (first..first + count).map(|key| key % KEYS) {
                    if let Some(value) = value {
                        *map.get_or_default(&key) = value;
                        model.insert(key, value);
                    } else {
                        prop_assert_eq!(map.remove(&key), model.remove(&key));
                    }
                }

                prop_assert_eq!(map.len(), model.len());
                prop_assert!(map.iter().eq(&model));
                prop_assert!(old_map.iter().eq(&old_model));
                prop_assert!(map.iter_skipping(|key| *key < count).eq(model.range(count..)));

                let changed: BTreeSet<u32> = (0..KEYS).filter(|key| model.get(key) != old_model.get(key)).collect();
                prop_assert_eq!(map.differing_keys(&old_map, u8::eq), changed);
            }
        }
    }

    #[test]
    fn a_change_copies_only_one_leaf() {
        let mut map = SharedMap::default();
        for key in 0..10_000 {
            map.insert(key, false);
        }

        let earlier = map.clone();
        map.insert(5_000, true);
        assert!(map.unshared_entries(&earlier).len() <= NODE_WIDTH_MAX);
    }
}
