//! Passes changes on as they are. Its node has a watermark of its own, and so is never idle.

use millrace::Result;

use crate::codec::Record;
use crate::keyed::{Context, Operator};
use crate::state::Cache;

pub struct Relay;

impl Operator for Relay {
    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        records.iter().try_for_each(|record| context.output.push_encoded(record.before, record.after, &[]))
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        Vec::new()
    }
}
