//! The loop of every shell. It feeds a pure core with inputs and deadlines, and concurrently drains the outbox.

use std::collections::VecDeque;
use std::future::Future;
use std::time::Duration;

use futures::future::BoxFuture;
use millrace_types::Timestamp;
use tokio::sync::mpsc;

use crate::clock;

/// Maximum number of commands that wait to be executed. A full outbox means that a receiver is stuck. The shell then
/// accepts no input until the outbox has room.
const OUTBOX_MAX: usize = 65_536;

/// A core, and the execution of its commands.
pub(crate) trait Driven: Send {
    type Input: Send;
    type Command: Send;

    /// Feeds an input to the core, and adds its commands to `out`.
    fn step(&mut self, now: Timestamp, input: Self::Input, out: &mut Vec<Self::Command>);

    /// Returns when the core wants to be woken.
    fn next_deadline(&self) -> Option<Timestamp>;

    /// Returns the input that wakes the core.
    fn deadline_reached() -> Self::Input;

    /// Executes a command, after all earlier ones. The future returns the outcome if the core needs it; `None` instead
    /// of a future means that there is nothing to wait for.
    fn execute(&mut self, command: Self::Command) -> Option<BoxFuture<'static, Option<Self::Input>>>;

    /// Returns whether the shell has finished its work.
    fn is_done(&self) -> bool;
}

/// Runs a shell until it is done or its inbox is closed.
pub(crate) async fn run<D: Driven>(driven: &mut D, inbox: &mut mpsc::Receiver<D::Input>) {
    let mut outbox = VecDeque::new();
    let mut commands = Vec::new();
    let mut running: Option<BoxFuture<'static, Option<D::Input>>> = None;
    loop {
        while running.is_none() {
            let Some(command) = outbox.pop_front() else { break };
            running = driven.execute(command);
        }
        if driven.is_done() && running.is_none() && outbox.is_empty() {
            return;
        }
        let deadline = driven.next_deadline();
        let input = tokio::select! {
            biased;
            outcome = poll_running(&mut running) => outcome,
            input = inbox.recv(), if outbox.len() < OUTBOX_MAX => match input {
                Some(input) => Some(input),
                None => return,
            },
            () = sleep_until(deadline) => Some(D::deadline_reached()),
        };
        if let Some(input) = input {
            driven.step(clock::now(), input, &mut commands);
            outbox.extend(commands.drain(..));
        }
    }
}

/// Waits for the command that is being executed; forever if there is none.
async fn poll_running<I>(running: &mut Option<BoxFuture<'static, Option<I>>>) -> Option<I> {
    match running {
        Some(future) => {
            let outcome = future.await;
            *running = None;
            outcome
        }
        None => std::future::pending().await,
    }
}

fn sleep_until(deadline: Option<Timestamp>) -> impl Future<Output = ()> {
    let wait_ms = deadline.map(|deadline| deadline.since_ms(clock::now()));
    async move {
        match wait_ms {
            // One millisecond more, so that rounding cannot wake the core before its deadline.
            Some(ms) => tokio::time::sleep(Duration::from_millis(ms + 1)).await,
            None => std::future::pending().await,
        }
    }
}
