//! The accumulators that count what a node drops. `docs/sql/queries.md` lists them.

use millrace::Accumulated;
use millrace::host::{Addition, Host};

#[derive(Default)]
pub(crate) struct Dropped {
    pub late_rows: i64,
    pub deletes: i64,
    pub records: i64,
    /// Inserts that were taken for repeats without a log position to prove it.
    pub assumed_repeats: i64,
    /// Rows whose sums have left their range, less those that have returned to it. The host declines checkpoints while
    /// there are any.
    pub withheld_rows: i64,
}

impl Dropped {
    /// Adds the counts to the job's accumulators, and resets them.
    pub fn report(&mut self, host: &dyn Host, node: u32) {
        let Self { late_rows, deletes, records, assumed_repeats, withheld_rows } = std::mem::take(self);
        for (name, count) in [
            ("numLateRecordsDropped", late_rows),
            ("numDeletesDropped", deletes),
            ("numRecordsSkipped", records),
            ("numRecordsSkipped.repeats", assumed_repeats),
            ("millrace.sql.numRowsWithheld", withheld_rows),
        ] {
            if count != 0 {
                add_count(host, node, name, count);
            }
        }

        for (name, count) in sql_scalar::take_counts() {
            add_count(host, node, &name, count);
        }
    }
}

pub fn add_count(host: &dyn Host, node: u32, name: &str, count: i64) {
    host.accumulate(&[Addition { node, name, added: Accumulated::LongCounter(count) }]);
}
