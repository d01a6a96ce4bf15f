//! Compaction of a table whose changes are in its log.

use millrace_types::KeyGroupRange;
use millrace_wire::{BatchBuilder, BatchFlags};

use super::*;
use crate::address::state_key;

#[test]
fn compaction_frees_memory_without_building_trees() {
    let space = Space::Keyed { range: KeyGroupRange { start: 0, end: 7 }, max_parallelism: 8 };
    let keys: Vec<_> = (0..8).map(|key| state_key(&[key], &[])).collect();
    let mut table = Table::new(space);
    let mut total = 0;
    // Holding the merges keeps them pending, like a busy background thread.
    let mut merges = Vec::new();
    for round in 0..3 {
        table.take_changes(&mut merges);
        let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        keys.iter().for_each(|key| batch.push_change(key, Change::Set(&[round])));
        let growth = table.log(&batch.finish_view(), &StateLimits::default()).expect("the entries are short");
        total = growth.expect("nobody has read the table").applied_to(total);
    }
    let entry = StateLimits::cost(&keys[0], 1);
    assert_eq!(total, 24 * entry);
    assert_eq!(table.compact(total, 24 * entry), 24 * entry);
    // Each key keeps one merged entry, and its unsealed change.
    assert_eq!(table.compact(total, 0), 16 * entry);
    assert!(!table.has_tree_entries());
    assert!(matches!(table.take_changes(&mut merges), Entries::Logged(_, batches) if batches.cost() == 8 * entry));
    assert!(keys.iter().all(|key| table.get(space.slot_of(key).expect("the key is ours"), key) == Some(&[2])));
}

#[test]
fn a_log_is_first_merged_at_its_second_seal() {
    let mut table = Table::new(Space::Keyed { range: KeyGroupRange { start: 0, end: 7 }, max_parallelism: 8 });
    let mut merges = Vec::new();
    for expected_merges in [0, 1] {
        let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        batch.push_change(&state_key(b"key", &[]), Change::Set(b"value"));
        table.log(&batch.finish_view(), &StateLimits::default()).expect("the entry is short");

        table.take_changes(&mut merges);
        assert_eq!(merges.len(), expected_merges);
    }
}
