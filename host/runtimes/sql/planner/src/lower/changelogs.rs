//! Turns the changes of a table with a primary key into a changelog that operators can rely on: one in which every
//! update and delete carries exactly the row that was inserted.

use std::rc::Rc;

use sql_operators::changelog::{Check, Latest, Updates};
use sql_operators::keyed::Factory;
use sql_operators::steps::Step;
use sql_scalar::{Expr, Type};
use sql_syntax::Result;
use sql_tables::ChangelogMode;

use super::changes::{Replay, Sender};
use super::flow::{Flow, Partial};
use super::graph::Code;
use super::lowering::{Lowering, Stateful};
use super::relations::pass_through;
use super::sources::has_stamps;
use crate::plan::{Node, Op, Scan};

impl Lowering<'_> {
    /// Lowers the current rows of a table that has changes and the primary key `key`.
    pub(super) fn normalize(&mut self, input: &Node, key: &[usize], needed: &[usize]) -> Result<Partial> {
        match &input.op {
            Op::Scan(scan) if scan.mode == ChangelogMode::Retract && !self.session.has_duplicate_changes => {
                if scan.is_unchecked && !self.copies_upserts {
                    self.check_changes(input, scan, key, needed)
                } else {
                    self.scan(input.at, scan, needed, false)
                }
            }
            _ => self.normalize_upserts(input, key, needed),
        }
    }

    /// Adds a check for a source that should send old rows, but may send incomplete ones or repeat its events.
    fn check_changes(&mut self, input: &Node, scan: &Scan, key: &[usize], needed: &[usize]) -> Result<Partial> {
        // Sorting by name lets the check keep its state if the table's columns are declared in another order.
        let mut columns = key_first(key, needed);
        columns[key.len()..].sort_by_key(|column| scan.table.table.columns.get(*column).map(|column| &column.name));

        let (columns, mut exprs) = pass_through(input, &columns);
        let width = exprs.len();
        if has_stamps(scan) {
            exprs.push(Expr::column(input.width(), Type::BYTES));
        }
        let mut flow = self.lower(input, &[], &exprs)?;
        // The check removes the stamp, which is not part of its uid either.
        flow.fields.truncate(width);
        flow.changes.sender = Sender::State;

        // A sink needs the delete of an unknown row, which it may have received from elsewhere. A stateful operator
        // would retract something that it never added.
        let drops_unknown = self.feeds_state;
        let name = if drops_unknown { "CheckChanges" } else { "CompleteChanges" };
        let check: Factory = Rc::new(move |states| Ok(Box::new(Check::new(states, drops_unknown, width))));
        let flow = self.transparent(name, flow, &Step::Hash((0..key.len()).collect()), &check);
        self.graph.note_late_start(flow.tails[0].node, &flow.changes.origins);
        Ok(Partial { flow, columns })
    }

    /// Adds an operator that supplies the old rows which upserts lack.
    ///
    /// ```text
    /// before: upsert (1, 'a'), upsert (1, 'b'),             delete key 1
    /// after:  insert (1, 'a'), update (1, 'a') to (1, 'b'), delete (1, 'b')
    /// ```
    fn normalize_upserts(&mut self, input: &Node, key: &[usize], needed: &[usize]) -> Result<Partial> {
        let (columns, exprs) = pass_through(input, &key_first(key, needed));
        let flow = self.lower(input, &[], &exprs)?;
        let mut normalized = self.latest("ChangelogNormalize", &flow, (0..key.len()).collect(), Updates::ByKeyOrPassed);
        normalized.changes.sender = Sender::ExpiringState;
        normalized.changes.replay = Replay::SameChanges;

        // Only an upsert sink can use the delete of an unknown key. Statements may share this node, so it drops such
        // deletes as soon as one of them is not a plain copy.
        let node = normalized.tails[0].node;
        if !self.copies_upserts
            && let Code::Keyed(head) = &mut self.graph.nodes[node].code
        {
            head.factory = latest_factory(Updates::ByKey);
            self.graph.require_all_changes(node, &flow.changes.origins);
        }
        Ok(Partial { flow: normalized, columns })
    }

    /// Adds an operator that keeps the latest row of each key, and emits the changes of that row.
    pub(super) fn latest(&mut self, name: &str, flow: &Flow, key: Vec<usize>, updates: Updates) -> Flow {
        let latest = self.add_stateful(Stateful {
            name,
            details: format!("by ({})", flow.names(key.clone())),
            parameters: &(),
            inputs: vec![(flow, Step::Hash(key.clone()))],
            factory: latest_factory(updates),
            expires: true,
            fields: flow.fields.clone(),
            updates: flow.updates,
        });
        Flow { key: Some(key), ..latest }
    }
}

fn latest_factory(updates: Updates) -> Factory {
    Rc::new(move |states| Ok(Box::new(Latest::new(states, updates))))
}

/// Returns the key's columns, followed by the other needed ones.
fn key_first(key: &[usize], needed: &[usize]) -> Vec<usize> {
    let others = needed.iter().filter(|column| !key.contains(column));
    key.iter().chain(others).copied().collect()
}
