//! Starts and drives the processes of one adapter instance, and explains their failures.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use async_trait::async_trait;
use millrace_types::{SandboxLimits, TenantId};
use wasmtime_wasi::I32Exit;

use super::code::CompiledProgram;
use super::pipes::Pipes;
use super::start::{Exit, Running, Start};
use crate::error::{GuestError, GuestErrorKind};
use crate::excerpt::Excerpt;
use crate::meter::Meter;
use crate::shares::{Member, Shares};
use crate::store::{ProgramCommand, ProgramRunner, StoreData};
use crate::trap::{Circumstances, explain, explain_returned};

/// A batch's output may take this fraction of the memory limit, because the adapter has to hold and copy it.
const MEMORY_PER_STDOUT_BYTE: u64 = 4;

const UNREAD_INPUT: &str = "the program exited before it had read stdin to its end, which would lose records\n\
    Read lines in a loop until the end of the input.";

const NO_MAIN: &str = "the module has no entry point `_start`, and its initializer did not read stdin\n\
    It seems to be a library. Use a build that is a command, with a main function that reads lines from stdin.";

const STATUS_ONE_HINT: &str = "\nIf this status only means that no line matched, as with grep, add --ok-exit 1.";

pub(crate) struct Processes {
    program: Arc<CompiledProgram>,
    shares: Arc<Shares>,
    tenant: TenantId,
    limits: SandboxLimits,
    /// The processes that wait for more input, by command id.
    resident: BTreeMap<u32, Process>,
    /// The place of each command among the tenant's instances. It is kept between batches, so no other job can take it.
    places: BTreeMap<u32, Member>,
    /// The quoted stderr of the last run.
    stderr: String,
}

struct Process {
    running: Running,
    pipes: Pipes,
    /// Whether it may write any number of lines.
    is_filter: bool,
}

impl Processes {
    pub(crate) fn new(
        program: Arc<CompiledProgram>,
        shares: Arc<Shares>,
        tenant: TenantId,
        limits: SandboxLimits,
    ) -> Self {
        Self {
            program,
            shares,
            tenant,
            limits,
            resident: BTreeMap::new(),
            places: BTreeMap::new(),
            stderr: String::new(),
        }
    }

    fn start(&mut self, adapter: &StoreData, command: &ProgramCommand) -> Result<Process, GuestError> {
        if !self.places.contains_key(&command.id) {
            let place = self.shares.join(&self.tenant, &self.limits).map_err(|reason| GuestError {
                kind: GuestErrorKind::Capacity,
                exceeds_quota: reason.is_quota(),
                ..explain_returned(format!("cannot start the program: {reason}"), &Circumstances::default())
            })?;
            self.places.insert(command.id, place);
        }

        let limits = &self.limits;
        let stdout_bytes_max = limits.output_bytes_per_call_max.min(limits.memory_bytes_max / MEMORY_PER_STDOUT_BYTE);
        let pipes = Pipes::new(adapter.log.clone(), Arc::clone(&adapter.meter), stdout_bytes_max);

        let running = self.program.start(Start { command, pipes: pipes.clone(), limits, adapter });
        Ok(Process { running, pipes, is_filter: command.must_read_all })
    }

    /// Adapts the failure of a process that has ended before its first read.
    fn of_startup(&self, mut failure: GuestError) -> GuestError {
        if failure.kind != GuestErrorKind::Returned {
            return failure;
        }

        failure.kind = GuestErrorKind::Startup;
        if !self.program.has_main() {
            failure.message = format!("{NO_MAIN}{}", self.stderr);
        }
        failure
    }

    /// Fails unless the process has succeeded. The error's first line states the cause, and quotes nothing of the program's.
    fn check_exit(
        &self,
        exit: Exit,
        command: &ProgramCommand,
        has_read_enough: bool,
        stdout: &[u8],
    ) -> Result<(), GuestError> {
        let circumstances = Circumstances { refusal: exit.refusal, panic: None };
        let status = match exit.outcome {
            Ok(()) => Ok(0),
            Err(error) => error.downcast::<I32Exit>().map(|exit| exit.0),
        };

        // Many programs also exit with 1 after an error or without memory, which must not pass for "no line matched".
        let is_quiet = exit.refusal.is_none() && self.stderr.is_empty();
        let is_accepted = |status| is_quiet && command.ok_statuses.iter().any(|ok| i32::from(*ok) == status);

        let mut failure = match status {
            Ok(status) if status != 0 && !is_accepted(status) => {
                let could_be_grep =
                    status == 1 && command.must_read_all && has_read_enough && is_quiet && stdout.is_empty();
                let hint = if could_be_grep && self.program.has_exit_statuses() { STATUS_ONE_HINT } else { "" };
                explain_returned(format!("the program exited with status {status}{hint}"), &circumstances)
            }
            Ok(_) if !has_read_enough => explain_returned(UNREAD_INPUT.to_owned(), &circumstances),
            Ok(_) => return Ok(()),
            Err(error) => explain(&error, &circumstances),
        };

        // That kind blames an SDK, and a program has none.
        if failure.kind == GuestErrorKind::Contract {
            failure.kind = GuestErrorKind::Returned;
        }
        failure.message += &self.stderr;

        // Some interpreters, such as PHP, explain their errors on stdout.
        if failure.kind != GuestErrorKind::OutputLimit {
            let mut excerpt = Excerpt::default();
            excerpt.push(stdout);
            failure.message += &excerpt.quoted("stdout");
        }
        Err(failure)
    }
}

#[async_trait]
impl ProgramRunner for Processes {
    async fn run(
        &mut self,
        adapter: &mut StoreData,
        command: &ProgramCommand,
        input: Vec<u8>,
        is_last: bool,
    ) -> Result<Vec<u8>, GuestError> {
        adapter.meter.begin_run(!is_last).map_err(|stop| explain(&stop.into(), &Circumstances::default()))?;
        let mut process = match self.resident.remove(&command.id) {
            Some(process) => process,
            None => self.start(adapter, command)?,
        };

        let only_closes = input.is_empty();
        let is_one_record = input.iter().position(|byte| *byte == b'\n').is_some_and(|end| end + 1 == input.len());
        process.pipes.feed(input, is_last);
        let exit = process.run_until_idle(&adapter.meter).await;
        let output = process.pipes.take_stdout();
        self.stderr = process.pipes.quoted_stderr();

        if only_closes && !output.is_empty() {
            let message = format!("the program held back {} bytes of output until stdin was closed", output.len());
            let failure = explain_returned(message, &Circumstances::default());
            return Err(GuestError { kind: GuestErrorKind::Unflushed, ..failure });
        }

        match exit {
            Some(exit) => {
                adapter.log.with(|gate, now| gate.end_lines(now));

                // A program for one document may stop at the end of its record, without trying to read further.
                let has_read_record =
                    is_one_record && process.pipes.has_read() && matches!(process.pipes.available_bytes(), Some(0 | 1));
                let only_complains = output.is_empty() && !self.stderr.is_empty();
                let has_read_all = process.pipes.has_read_end() || (has_read_record && !only_complains);

                // The adapter notices missing answers itself, but would blame a record that the program never saw.
                let has_read_enough =
                    if command.must_read_all { has_read_all } else { process.pipes.has_read() || only_closes };
                if let Err(failure) = self.check_exit(exit, command, has_read_enough, &output) {
                    return Err(if process.pipes.has_read() { failure } else { self.of_startup(failure) });
                }
            }
            None => drop(self.resident.insert(command.id, process)),
        }
        Ok(output)
    }

    async fn check_start(&mut self, adapter: &mut StoreData, command: &ProgramCommand) -> Result<(), GuestError> {
        adapter.meter.begin_run(false).map_err(|stop| explain(&stop.into(), &Circumstances::default()))?;
        let mut process = self.start(adapter, command)?;
        // Another task may be the one that runs this command on records.
        let _place = self.places.remove(&command.id);

        // The program writes the same lines again when it runs on records.
        process.pipes.mute_log();
        let exit = process.run_until_idle(&adapter.meter).await;
        let Some(exit) = exit.filter(|_| !process.pipes.has_read()) else { return Ok(()) };

        self.stderr = process.pipes.quoted_stderr();
        let checked = self.check_exit(exit, command, false, &process.pipes.take_stdout());
        checked.map_err(|failure| self.of_startup(failure))
    }

    fn take_stderr(&mut self) -> String {
        std::mem::take(&mut self.stderr)
    }

    fn has_resident_filter(&self) -> bool {
        self.resident.values().any(|process| process.is_filter)
    }
}

impl Process {
    /// Runs the process until it exits. Returns `None` if it waits for more input instead.
    async fn run_until_idle(&mut self, meter: &Meter) -> Option<Exit> {
        poll_fn(|context| {
            let polled = self.running.as_mut().poll(context);
            let is_idle = self.pipes.take_is_waiting() && !meter.has_yielded();

            match polled {
                Poll::Ready(exit) => Poll::Ready(Some(exit)),
                Poll::Pending if is_idle => Poll::Ready(None),
                Poll::Pending => Poll::Pending,
            }
        })
        .await
    }
}
