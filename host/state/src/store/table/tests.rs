//! Compaction of a table whose changes are in logs.

use millrace_types::KeyGroupRange;

use super::*;

#[test]
fn compaction_frees_the_requested_memory_without_building_trees() {
    const SLOTS: usize = 8;
    let mut table = Table::new(Space::Keyed { range: KeyGroupRange { start: 0, end: 7 }, max_parallelism: 8 });
    let mut total = 0;
    for round in 0..3 {
        table.take_changes(&mut Vec::new());
        for slot in 0..SLOTS {
            let growth = table.change(slot, b"key", Change::Set(&[round]), &StateLimits::default(), true);
            total = growth.expect("the entry is short").applied_to(total);
        }
    }
    let entry = StateLimits::cost(b"key", 1);
    assert_eq!(total, 24 * entry);
    assert_eq!(table.compact(total, 21 * entry), 21 * entry);
    // Each slot keeps one merged entry, and its unsealed change.
    assert_eq!(table.compact(21 * entry, 0), 16 * entry);
    assert!(table.slots.iter().all(|slot| slot.entries.is_empty()));
    assert_eq!(table.take_changes(&mut Vec::new()).len(), SLOTS);
    assert!((0..SLOTS).all(|slot| table.get(slot, b"key") == Some(&[2])));
}
