//! With `ignore-parse-errors`, an invalid timestamp becomes NULL. Only the operators that need it skip such a row.

use sql_operators::steps::Step;
use sql_operators::time::Time;

use super::flow::Flow;
use super::lowering::Lowering;
use crate::plan::{Node, Op, Role};

impl Lowering<'_> {
    /// Leaves out the rows of `input` that lack their event time, if its table tolerates errors. No uid changes.
    pub(super) fn timed_rows(&mut self, mut flow: Flow, input: &Node, time: Option<Time>) -> Flow {
        // Skipping an update or a delete would leave a wrong row behind.
        if let Some(Time::Event(column)) = time
            && !flow.is_updating()
            && tolerates_invalid_times(input)
        {
            let text = format!("skip rows without {}", flow.names([column]));
            self.graph.append(&mut flow, &Step::TimedRows(column), &self.session.settings, &text);
        }
        flow
    }
}

fn tolerates_invalid_times(node: &Node) -> bool {
    if !node.columns.iter().any(|column| column.role == Role::EventTime) {
        return false;
    }

    let Op::Scan(scan) = &node.op else { return node.inputs.iter().any(|input| tolerates_invalid_times(input)) };
    let mut options = scan.table.table.options.iter();
    options.any(|(key, value)| key.ends_with(".ignore-parse-errors") && value.eq_ignore_ascii_case("true"))
}
