//! One use of a program in a job, as the planner describes it.
//!
//! Running jobs store this JSON in their graphs, and the adapter of a later release has to read it. Fields may only be
//! added, and a step must keep giving the same operators in the same order.

use serde::Deserialize;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Step {
    /// The program's name.
    pub name: String,
    /// The uid of the node that the step replaces.
    pub uid: String,
    /// The user's program options, then `--` and the program's arguments.
    pub options: Vec<String>,
    /// How SQL calls the program. Empty unless the step is a SQL function.
    pub function: String,
    /// Whether the output is declared as JSON instead of text.
    pub writes_json: bool,
    /// Whether a line feed would split an output record in two.
    pub writes_lines: bool,
    /// Whether an earlier operator generates watermarks.
    pub has_watermarks: bool,
    /// The id of the step's first operator in the job's graph.
    pub first_node: u32,
    /// The id of its second operator. Any further operators follow directly.
    pub second_node: u32,
}
