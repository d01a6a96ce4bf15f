//! `millrace top`: shows the cluster, its jobs and their tasks in a terminal, and updates them continuously.

mod draw;
mod rates;
mod sample;
mod terminal;
#[cfg(test)]
mod tests;

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::{Context, Result};
use crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use millrace_client::{Client, ClientError, ClientOptions};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use crate::cli::Top;
use crate::commands::{print_json, resolve_job};
use crate::progress::println_stdout;
use draw::{Shown, draw, height};
use rates::Samples;
use sample::Sample;
use terminal::Taken;

/// Interval between updates.
const INTERVAL: Duration = Duration::from_secs(1);

/// Time between the two samples that `--once` takes.
const ONCE_INTERVAL: Duration = Duration::from_millis(1_500);

/// Width of the output without a terminal.
const PRINTED_WIDTH: u16 = 120;

/// Timeout of a request, and of its retries while there is no leader. After a timeout, the screen shows an error.
const REQUEST_TIMEOUT_MS: u64 = 5_000;
const RETRY_TIMEOUT_MS: u64 = 2_000;

/// Maximum number of unprocessed key presses.
const KEYS_MAX: usize = 64;

/// How long the input thread waits for a key before it checks whether it should exit.
const KEY_POLL: Duration = Duration::from_millis(100);

pub(crate) async fn run(options: Top) -> Result<()> {
    let timeouts = ClientOptions {
        request_timeout_ms: REQUEST_TIMEOUT_MS,
        retry_timeout_ms: RETRY_TIMEOUT_MS,
        ..ClientOptions::default()
    };
    let client = crate::clusters::client(&options.cluster, &timeouts)?;
    let selected = match &options.job {
        Some(job) => Some(resolve_job(&client, job).await?),
        None => None,
    };
    let mut shown = Shown { all: options.all || selected.is_some(), selected, ..Shown::default() };
    let mut samples = Samples::default();
    // Take the first sample before switching screens, so that an error such as a wrong address stays readable.
    samples.add(Sample::take(&client, shown.selected.as_deref()).await?);
    if options.cluster.json {
        let jobs: Vec<_> =
            samples.newest().into_iter().flat_map(|sample| sample.details.values()).map(|of| &of.job).collect();
        let sample = samples.newest().context("no status was received from the cluster")?;
        return print_json(&serde_json::json!({
            "overview": sample.overview, "members": sample.group, "taskmanagers": sample.task_managers, "jobs": jobs
        }));
    }
    if options.once || !std::io::stdout().is_terminal() {
        tokio::time::sleep(ONCE_INTERVAL).await;
        samples.add(Sample::take(&client, shown.selected.as_deref()).await?);
        return print(&samples, &shown);
    }
    shown.keys = true;
    watch(&client, samples, shown).await
}

/// Prints all tables in full, regardless of the terminal's height.
fn print(samples: &Samples, shown: &Shown) -> Result<()> {
    let sample = samples.newest().context("no status was received from the cluster")?;
    let width = crossterm::terminal::size().map_or(PRINTED_WIDTH, |(width, _)| width.max(80));
    // Each table gets a share of the height. Four times the total height is enough for all of them.
    let mut terminal = Terminal::new(TestBackend::new(width, height(sample, shown).saturating_mul(4)))?;
    terminal.draw(|frame| draw(frame, samples, shown))?;
    let lines = lines_of(terminal.backend());
    let mut blank = true;
    for line in lines {
        // Empty space below a table is not printed.
        if !line.is_empty() || !blank {
            println_stdout(&line);
        }
        blank = line.is_empty();
    }
    Ok(())
}

/// Returns the drawn content as lines.
fn lines_of(backend: &TestBackend) -> Vec<String> {
    let buffer = backend.buffer();
    let width = usize::from(buffer.area.width).max(1);
    let line = |cells: &[ratatui::buffer::Cell]| cells.iter().map(|cell| cell.symbol()).collect::<String>();
    buffer.content().chunks(width).map(|cells| line(cells).trim_end().to_owned()).collect()
}

/// Shows the cluster until the user exits.
async fn watch(client: &Client, mut samples: Samples, mut shown: Shown) -> Result<()> {
    let mut signals = [SignalKind::terminate(), SignalKind::hangup(), SignalKind::interrupt()]
        .map(signal)
        .into_iter()
        .collect::<Result<Vec<_>, _>>()
        .context("cannot watch for signals")?;
    let mut taken = Taken::new()?;
    let mut keys = read_keys();
    let mut clock = tokio::time::interval(INTERVAL);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut looking: Option<JoinHandle<Result<Sample, ClientError>>> = None;
    loop {
        taken.terminal.draw(|frame| draw(frame, &samples, &shown))?;
        let [terminate, hangup, interrupt] = signals.as_mut_slice() else { return Ok(()) };
        tokio::select! {
            _ = terminate.recv() => return Ok(()),
            _ = hangup.recv() => return Ok(()),
            _ = interrupt.recv() => return Ok(()),
            event = keys.recv() => match event {
                Some(event) => if handle_event(&event, &samples, &mut shown) == Next::End {
                    return Ok(());
                },
                None => return Ok(()),
            },
            _ = clock.tick(), if looking.is_none() => {
                let client = client.clone();
                let selected = shown.selected.clone();
                looking = Some(tokio::spawn(async move { Sample::take(&client, selected.as_deref()).await }));
            }
            seen = seen(&mut looking) => match seen {
                Ok(sample) => {
                    shown.error = None;
                    samples.add(sample);
                }
                Err(error) => shown.error = Some(error),
            },
        }
    }
}

/// Waits for the sample in progress. Never completes if there is none.
async fn seen(looking: &mut Option<JoinHandle<Result<Sample, ClientError>>>) -> Result<Sample, String> {
    let Some(handle) = looking else { return std::future::pending().await };
    let seen = handle.await;
    *looking = None;
    seen.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

/// Reads keys and size changes on a separate thread, which exits when the receiver is dropped.
fn read_keys() -> mpsc::Receiver<Event> {
    let (sender, keys) = mpsc::channel(KEYS_MAX);
    std::thread::spawn(move || {
        while !sender.is_closed() {
            match crossterm::event::poll(KEY_POLL) {
                Ok(false) => (),
                Ok(true) => match crossterm::event::read() {
                    Ok(event) => {
                        let _ = sender.blocking_send(event);
                    }
                    Err(_) => return,
                },
                // The terminal is gone, and the command exits when the channel closes.
                Err(_) => return,
            }
        }
    });
    keys
}

#[derive(Debug, PartialEq, Eq)]
enum Next {
    Draw,
    End,
}

/// Handles a key press. Other events, such as a new size, only redraw the screen.
fn handle_event(event: &Event, samples: &Samples, shown: &mut Shown) -> Next {
    let Event::Key(KeyEvent { code, modifiers, kind: KeyEventKind::Press | KeyEventKind::Repeat, .. }) = event else {
        return Next::Draw;
    };
    let step = match code {
        KeyCode::Char('q') | KeyCode::Esc => return Next::End,
        KeyCode::Char('c' | 'd') if modifiers.contains(KeyModifiers::CONTROL) => return Next::End,
        KeyCode::Char('a') => {
            shown.all = !shown.all;
            return Next::Draw;
        }
        KeyCode::Down | KeyCode::Char('j') => 1,
        KeyCode::Up | KeyCode::Char('k') => -1,
        _ => return Next::Draw,
    };
    if let Some(sample) = samples.newest() {
        let jobs = shown.jobs(sample);
        let to = shown.position(&jobs).map(|at| at.saturating_add_signed(step).min(jobs.len().saturating_sub(1)));
        shown.selected = to.and_then(|to| jobs.get(to)).map(|job| job.jid.clone());
    }
    Next::Draw
}
