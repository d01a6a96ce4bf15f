//! `millrace:program/process`: lets the program adapter run its WASI program. Other guests have no program to run.

use wasmtime::component::{HasSelf, Linker};

use super::Capability;
use crate::bindings::programs::millrace::program::process;
use crate::error::Stop;
use crate::store::StoreData;

pub(super) struct Process;

impl Capability for Process {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        process::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)
    }
}

impl process::Host for StoreData {
    async fn run(&mut self, command: process::Command, input: Vec<u8>, is_last: bool) -> wasmtime::Result<Vec<u8>> {
        // If this call fails or is dropped, the instance is discarded, so the runner need not be put back.
        let Some(mut runner) = self.program_runner.take() else {
            wasmtime::bail!("only the built-in program adapter may call `millrace:program/process`");
        };

        let output =
            runner.run(self, &command, input, is_last).await.map_err(|error| Stop::Program(Box::new(error)))?;
        self.program_runner = Some(runner);
        Ok(output)
    }
}
