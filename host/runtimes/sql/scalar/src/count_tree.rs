//! Sorted values with their counts, as a B-tree made of [`Value`]s. It is the state of `PERCENTILE` and `COLLECT`.
//!
//! Copies share their nodes, so an aggregate can pass its whole tree on after every row. An empty tree is null. A node is a
//! list: the sum of its counts, whether it is a leaf, and then pairs. A leaf pairs each value with its count. Any other node
//! pairs a lower bound with a child; the bound of its first child is not used.
//!
//! Invariant: no node is empty. Nodes are not merged otherwise.

use std::rc::Rc;

use crate::value::Value;

const PAIRS_MAX: usize = 32;
/// The number of values before a node's pairs.
const HEADER: usize = 2;

type Pair = [Value; 2];

/// What an addition has changed.
#[derive(Default, Clone, Copy)]
pub struct Added {
    pub count: i64,
    pub distinct_values: i64,
}

/// Returns the sum of all counts.
pub fn total(tree: &Value) -> i64 {
    tree.items().first().map_or(0, Value::int)
}

fn is_leaf(node: &Value) -> bool {
    node.items().get(1).is_none_or(Value::is_true)
}

fn pairs(node: &Value) -> &[Pair] {
    node.entries().get(1..).unwrap_or_default()
}

fn count_of([_, below]: &Pair) -> i64 {
    if let Value::Int(count) = below { *count } else { total(below) }
}

/// Makes a node of the concatenated pairs.
fn new_node(is_leaf: bool, parts: &[&[Pair]]) -> Value {
    let length: usize = parts.iter().map(|part| 2 * part.len()).sum();
    if length == 0 {
        return Value::Null;
    }

    let total = parts.iter().copied().flatten().map(count_of).sum();
    let mut values = Vec::with_capacity(HEADER + length);
    values.extend([Value::Int(total), Value::Bool(is_leaf)]);
    parts.iter().for_each(|part| values.extend_from_slice(part.as_flattened()));
    Value::List(values.into())
}

fn splice(node: &mut Value, position: usize, removed: usize, inserted: &[Pair]) {
    let old = pairs(node);
    *node = new_node(is_leaf(node), &[&old[..position], inserted, &old[position + removed..]]);
}

/// Returns the halves of a node that is too large.
fn halves(node: &Value) -> Option<[Pair; 2]> {
    let all = pairs(node);
    if all.len() <= PAIRS_MAX {
        return None;
    }
    let (lower, upper) = all.split_at(all.len() / 2);
    Some([lower, upper].map(|half| [half[0][0].clone(), new_node(is_leaf(node), &[half])]))
}

/// Checks that a count which comes from the input can be added.
pub fn check_room(tree: &Value, count: i64) -> Result<(), &'static str> {
    total(tree).checked_add(count).map(drop).ok_or("the frequencies of a PERCENTILE exceed BIGINT; scale them down")
}

/// Adds to the count of a value, which does not go below zero.
pub fn add(tree: &mut Value, value: &Value, count: i64) -> Added {
    let added = add_below(tree, value, count);
    if let Some(halves) = halves(tree) {
        *tree = new_node(false, &[&halves]);
    } else if let [[_, only_child @ Value::List(_)]] = pairs(tree) {
        *tree = only_child.clone();
    }
    added
}

fn add_below(node: &mut Value, value: &Value, count: i64) -> Added {
    if is_leaf(node) {
        return add_to_leaf(node, value, count);
    }

    let position = pairs(node)[1..].partition_point(|[bound, _]| bound <= value);
    let Value::List(values) = node else { return Added::default() };
    let values = Rc::make_mut(values);
    let child = HEADER + 2 * position + 1;
    let added = add_below(&mut values[child], value, count);
    values[0] = Value::Int(values[0].int() + added.count);

    if values[child].is_null() {
        splice(node, position, 1, &[]);
    } else if let Some([[_, lower], upper]) = halves(&values[child]) {
        values[child] = lower;
        splice(node, position + 1, 0, &[upper]);
    }
    added
}

fn add_to_leaf(leaf: &mut Value, value: &Value, count: i64) -> Added {
    let position = match pairs(leaf).binary_search_by(|[known, _]| known.cmp(value)) {
        Ok(position) => position,
        Err(_) if count <= 0 => return Added::default(),
        Err(position) => {
            splice(leaf, position, 0, &[[value.clone(), Value::Int(count)]]);
            return Added { count, distinct_values: 1 };
        }
    };

    let known = count_of(&pairs(leaf)[position]);
    if known + count <= 0 {
        splice(leaf, position, 1, &[]);
        return Added { count: -known, distinct_values: -1 };
    }

    if let Value::List(values) = leaf {
        let values = Rc::make_mut(values);
        values[0] = Value::Int(values[0].int() + count);
        values[HEADER + 2 * position + 1] = Value::Int(known + count);
    }
    Added { count, distinct_values: 0 }
}

/// Returns the value that has `rank` others before it, if each is repeated by its count.
pub(crate) fn nth(tree: &Value, mut rank: i64) -> Option<&Value> {
    for pair in pairs(tree) {
        let count = count_of(pair);
        if rank < count {
            return if is_leaf(tree) { Some(&pair[0]) } else { nth(&pair[1], rank) };
        }
        rank -= count;
    }
    None
}

/// Returns all values in ascending order, with their counts.
pub fn entries(tree: &Value) -> Vec<(&Value, i64)> {
    let mut entries = Vec::new();
    append_entries(tree, &mut entries);
    entries
}

fn append_entries<'a>(node: &'a Value, entries: &mut Vec<(&'a Value, i64)>) {
    if is_leaf(node) {
        entries.extend(pairs(node).iter().map(|[value, count]| (value, count.int())));
    } else {
        pairs(node).iter().for_each(|[_, child]| append_entries(child, entries));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tree_agrees_with_a_sorted_list_while_it_grows_and_shrinks() {
        let mut tree = Value::Null;
        let mut sorted: Vec<i64> = Vec::new();
        for step in 0..24_000_i64 {
            let number = step * 7919 % 3001;
            let is_insert = (step / 6000 % 2 == 0) == (step % 11 > 0);
            let (earlier, earlier_length) = (tree.clone(), sorted.len());

            add(&mut tree, &Value::Int(number), if is_insert { 1 } else { -1 });
            match sorted.binary_search(&number) {
                Ok(position) | Err(position) if is_insert => sorted.insert(position, number),
                Ok(position) => _ = sorted.remove(position),
                Err(_) => {}
            }

            let rank = step * 31 % (total(&tree) + 1);
            assert_eq!(nth(&tree, rank).map(Value::int), sorted.get(rank as usize).copied());
            assert_eq!([total(&earlier), total(&tree)], [earlier_length as i64, sorted.len() as i64]);
        }

        for (value, count) in entries(&tree.clone()) {
            assert_eq!(add(&mut tree, value, -count).distinct_values, -1);
        }
        assert!(tree.is_null());
    }
}
