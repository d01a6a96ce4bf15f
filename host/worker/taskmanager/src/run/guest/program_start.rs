//! Starts a segment's WASI program once before any record comes. A version that cannot start then fails before its first
//! checkpoint, and is rolled back.

use millrace_sandbox::{OperatorSpec, ProgramStart};
use serde::Deserialize;

use super::{GuestPlan, GuestSegment};
use crate::run::shared::TaskError;

/// The part of `sdk/core/src/programs/step.rs` that says how the program starts.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Step {
    name: String,
    /// Millrace's options, then `--` and the program's own arguments.
    options: Vec<String>,
    /// Empty unless the step is a SQL function.
    function: String,
    first_node: u32,
}

/// Returns `None` for all operators of a step but the first, and for a SQL function, whose query may never call it.
fn start_of(operator: &OperatorSpec) -> Option<ProgramStart> {
    let step: Step = serde_json::from_str(&operator.code.config).ok()?;
    if step.first_node != operator.node.0 || !step.function.is_empty() {
        return None;
    }

    let own_arguments = step.options.into_iter().skip_while(|word| word != "--").skip(1);
    let args = std::iter::once(step.name).chain(own_arguments).collect();
    Some(ProgramStart { node: operator.node, args })
}

impl GuestPlan {
    pub(super) fn has_resident_program(&self) -> bool {
        let is_resident =
            |step: Step| step.options.iter().take_while(|word| *word != "--").any(|word| word == "--resident");
        let mut steps = self.spec.operators.iter().map(|operator| serde_json::from_str(&operator.code.config));
        self.is_program() && steps.any(|step| step.is_ok_and(is_resident))
    }
}

impl GuestSegment {
    /// Does nothing unless the segment runs a program.
    pub(super) async fn check_program_starts(&mut self) -> Result<(), TaskError> {
        if !self.plan.is_program() {
            return Ok(());
        }

        let starts: Vec<_> = self.plan.spec.operators.iter().filter_map(start_of).collect();
        for start in starts {
            let checked = self.instance().check_program_starts(start).await;
            self.count(None);
            checked.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }
}
