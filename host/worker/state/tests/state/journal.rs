//! A journal undoes any changes, in both backends.

use millrace_state::{Journal, StateLimits};
use millrace_types::KeyGroupRange;
use proptest::collection::vec;
use proptest::prelude::*;

use crate::common::{MAX_PARALLELISM, Model, apply, backend_in, descriptor, rows, rows_batch, scan_all, storages};

const ALL: KeyGroupRange = KeyGroupRange { start: 0, end: MAX_PARALLELISM as u16 - 1 };

proptest! {
    #[test]
    fn calls_that_are_undone_leave_no_trace(calls in vec((vec(rows(), 0..4), any::<bool>()), 1..10)) {
        for storage in storages() {
            let mut backend = backend_in(storage, ALL, MAX_PARALLELISM, StateLimits::default());
            let id = backend.open_segment([descriptor("s", "bytes")]).unwrap().resolve(0).unwrap();
            let mut model = Model::new();
            for (puts, fails) in &calls {
                let mut journal = Journal::new(false);
                for changes in puts.iter().map(|rows| rows_batch(rows)) {
                    journal.before_put(&mut backend, id, &changes).unwrap();
                    backend.put(id, &changes).unwrap();
                }
                if *fails {
                    journal.undo(&mut backend).unwrap();
                } else {
                    puts.iter().flatten().for_each(|row| apply(&mut model, row));
                }
                prop_assert_eq!(&scan_all(&mut backend, id), &model);
            }
        }
    }
}
