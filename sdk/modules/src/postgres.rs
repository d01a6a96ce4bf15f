//! The module of `sdk/postgres`: one operator, whose input is a statement and whose states are cursors on tables.

use std::rc::Rc;

use millrace::batch::{BatchReader, BatchWriter};
use millrace::graph::{Chaining, Edge, Format, GuestCode, Node, NodeKind, Partitioning};
use millrace::host::{Clock, Host};
use millrace::raw::{RawFactory, RawOperator, add_edge, add_node};
use millrace::{Args, Environment, Error, Result};
use millrace_postgres::{Storage, answer};
use millrace_postgres_calls::{CALL_PORT, OPERATOR_NODE, REPLY_PORT, TableCall};

const PART_BYTES: usize = 256 * 1024;

#[millrace::application]
fn application(env: &Environment, _: &Args) -> Result<()> {
    let node = |name: &str, kind| Node {
        uid: name.to_owned(),
        name: name.to_owned(),
        kind,
        parallelism: None,
        max_parallelism: None,
        slot_sharing_group: None,
        chaining: Chaining::Always,
        generates_watermarks: false,
        periodic_watermarks: false,
        idle_timeout_ms: None,
        alignment: None,
    };
    // An operator has an input only if an edge leads to it. The leader takes the place of the source.
    let source = add_node(env, node("statement", NodeKind::Source(GuestCode::default())), None);
    let open: RawFactory = Box::new(|context| Ok(Box::new(Leader(context.host))));
    let target = add_node(env, node("postgres", NodeKind::Operator(GuestCode::default())), Some(open));
    let (partitioning, format) = (Partitioning::Forward, Format::Raw);
    add_edge(env, Edge { source, source_port: 0, target, target_port: 0, partitioning, format });
    Ok(())
}

struct Leader(Rc<dyn Host>);

impl Leader {
    fn emit(&self, port: u32, payload: &[u8]) {
        let mut batch = BatchWriter::new(false, false);
        batch.row(0, &[], payload);
        self.0.emit(OPERATOR_NODE, port, batch.finish());
    }
}

impl Storage for Leader {
    fn call(&self, call: &TableCall) {
        self.emit(CALL_PORT, &serde_json::to_vec(call).unwrap_or_default());
    }

    fn rows(&self, cursor: u32, visit: &mut dyn FnMut(&[u8]) -> bool) {
        loop {
            let page = self.0.scan(cursor, &[], None, u32::MAX);
            let rows = BatchReader::new(&page).expect("the host writes valid batches");
            if rows.is_empty() || !rows.rows().all(|row| visit(row.payload)) {
                return;
            }
        }
    }
}

impl RawOperator for Leader {
    fn process(&mut self, _: u32, batch: &BatchReader<'_>) -> Result<()> {
        let mut records = batch.rows().map(|row| row.payload);
        let tables: Vec<_> = serde_json::from_slice(records.next().unwrap_or_default()).map_err(Error::msg)?;
        let request = serde_json::from_slice(records.next().unwrap_or_default()).map_err(Error::msg)?;
        answer(&request, &tables, self).chunks(PART_BYTES).for_each(|part| self.emit(REPLY_PORT, part));
        Ok(())
    }

    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Ok(())
    }

    fn watermark(&mut self, _: i64) -> Result<()> {
        Ok(())
    }

    fn set_watermark(&mut self, _: i64) {}

    fn flush(&mut self) {}
}
