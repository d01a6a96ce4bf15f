//! Checks that a WASI program can start. Otherwise nobody would notice a broken one before the first record.

use millrace_types::NodeId;

use super::OperatorInstance;
use crate::error::{GuestError, GuestErrorKind, Stop};
use crate::host::OperatorHost;
use crate::store::ProgramCommand;

/// How an operator starts its program.
pub struct ProgramStart {
    pub node: NodeId,
    /// The program's name, followed by its arguments.
    pub args: Vec<String>,
}

impl<H: OperatorHost> OperatorInstance<H> {
    /// Runs the instance's program, with its real environment, until it first reads stdin.
    ///
    /// # Errors
    /// If the program ends before that, or exceeds a limit.
    pub async fn check_program_starts(&mut self, start: ProgramStart) -> Result<(), GuestError> {
        let command = ProgramCommand {
            id: start.node.0,
            args: start.args,
            function: String::new(),
            ok_statuses: Vec::new(),
            must_read_all: true,
        };

        let started = self.guest.begin("start", Some(start.node))?;
        let data = self.guest.store.data_mut();
        let checking = async {
            let Some(mut runner) = data.program_runner.take() else { return Ok(()) };
            let checked = runner.check_start(data, &command).await;
            data.program_runner = Some(runner);
            checked
        };

        let outcome = started.run_boxed(Box::pin(checking)).await.map(|checked| match checked {
            // The tenant may have room for the program in the task that runs it, and none for a second one here.
            Err(error) if error.kind != GuestErrorKind::Capacity => Err(Stop::Program(Box::new(error)).into()),
            _ => Ok(Ok(())),
        });
        self.end(outcome)
    }
}
