//! Reads statements from a terminal, with line editing and a history, or from a pipe.

use std::io::Read;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::Client;
use millrace_client::api::{SqlOutcome, SqlRequest};
use millrace_jobmanager::SCRIPT_BYTES_MAX;
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{Config, Editor};
use tokio::runtime::Handle;

use super::session::{Cancelled, Session};
use crate::progress::{print_lines, println_stdout};
use crate::{paths, text};

/// Number of entries in the history.
const HISTORY_MAX: usize = 1_000;

/// How long a key press waits for the cluster, which may still compile the runtime.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

const HELP: &str = "End a statement with ';'. Ctrl-C cancels it, Up and Ctrl-R search the history, and Ctrl-D or QUIT \
exits.
  CREATE TABLE t (n INT) WITH ('connector' = 'datagen', 'rows-per-second' = '5');
  SELECT COUNT(*), MAX(n) FROM t;
Other statements: CREATE VIEW, CREATE FUNCTION, ALTER, DROP, INSERT INTO, SET, EXPLAIN, SHOW TABLES and DESCRIBE.";

/// Lets Enter begin a new line until the statement is complete.
struct Lines {
    client: Client,
    runtime: Handle,
}

impl Lines {
    fn is_unfinished(&self, input: &str) -> bool {
        if input.trim().is_empty() || is_command(input) {
            return false;
        }
        // What begins with a word needs a semicolon. For all else, such as a comment, the planner decides.
        if !input.contains(';') && input.trim_start().starts_with(char::is_alphabetic) {
            return true;
        }
        let request = SqlRequest { statement: input.to_owned(), ..SqlRequest::default() };
        // If the cluster does not answer, running the input will say why.
        let answer = self
            .runtime
            .block_on(async { tokio::time::timeout(ANSWER_TIMEOUT, self.client.check_sql(&request)).await });
        matches!(answer, Ok(Ok(script)) if script.unfinished && !script.statements.last().is_some_and(|last| is_command(last)))
    }
}

impl Validator for Lines {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        Ok(if self.is_unfinished(context.input()) {
            ValidationResult::Incomplete
        } else {
            ValidationResult::Valid(None)
        })
    }
}

impl rustyline::completion::Completer for Lines {
    type Candidate = String;
}

impl rustyline::hint::Hinter for Lines {
    type Hint = String;
}

impl rustyline::highlight::Highlighter for Lines {}

impl rustyline::Helper for Lines {}

pub(super) async fn interact(session: &mut Session, is_own_cluster: bool) -> Result<()> {
    let ends = if is_own_cluster { ", and ends with this shell" } else { "" };
    println_stdout(&format!("The cluster is at {}{ends}. Type HELP to get started.", session.client.base_url()));
    // The cluster compiles the runtime while the user types.
    let client = session.client.clone();
    tokio::spawn(async move { client.check_sql(&SqlRequest::default()).await });
    let config = Config::builder().max_history_size(HISTORY_MAX)?.history_ignore_space(true).auto_add_history(true);
    let mut editor = Editor::<Lines, FileHistory>::with_config(config.build())?;
    editor.set_helper(Some(Lines { client: session.client.clone(), runtime: Handle::current() }));
    let folder = paths::of_user("XDG_STATE_HOME", ".local/state");
    let history =
        folder.filter(|folder| std::fs::create_dir_all(folder).is_ok()).map(|folder| folder.join("sql-history"));
    // The shell also works if the history cannot be read or written.
    let _ = history.as_ref().map(|file| editor.load_history(file));
    loop {
        let input;
        (input, editor) = on_thread(move || (editor.readline("sql> "), editor)).await?;
        let input = match input {
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => return Ok(()),
            input => input?,
        };
        let _ = history.as_ref().map(|file| editor.append_history(file));
        match execute_all(session, &input, true).await {
            Ok(Next::Quit) => return Ok(()),
            Ok(Next::Read) => {}
            Err(error) if error.is::<Cancelled>() => println_stdout("Cancelled."),
            Err(error) => eprintln!("error: {}", text::lines(&format!("{error:#}"))),
        }
    }
}

/// Runs the statements of standard input one after the other.
pub(super) async fn read_input(session: &mut Session) -> Result<()> {
    let input = tokio::select! {
        input = on_thread(|| read_script(std::io::stdin())) => input??,
        _ = tokio::signal::ctrl_c() => bail!(Cancelled),
    };
    execute_all(session, &input, false).await.map(drop)
}

pub(super) fn read_script(input: impl Read) -> Result<String> {
    let mut bytes = Vec::new();
    input.take(SCRIPT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= SCRIPT_BYTES_MAX, "the script exceeds the limit of {SCRIPT_BYTES_MAX} bytes");
    Ok(String::from_utf8(bytes).context("the script is not UTF-8")?.trim_start_matches('\u{feff}').to_owned())
}

enum Next {
    Read,
    Quit,
}

/// Stops at the first error, since later statements may depend on the one that failed.
async fn execute_all(session: &mut Session, input: &str, confirms: bool) -> Result<Next> {
    let statements = if is_command(input) { vec![input.to_owned()] } else { session.split(input).await? };
    for statement in &statements {
        if is_quit(statement) {
            return Ok(Next::Quit);
        } else if is_word(statement, "help") {
            print_lines(HELP);
        } else if let SqlOutcome::Declared | SqlOutcome::Catalog = session.execute(None, statement.to_owned()).await?
            && confirms
        {
            println_stdout("Done.");
        }
    }
    Ok(Next::Read)
}

/// Returns whether a statement is for the shell itself.
fn is_command(statement: &str) -> bool {
    is_quit(statement) || is_word(statement, "help")
}

fn is_quit(statement: &str) -> bool {
    ["quit", "exit", "\\q"].into_iter().any(|word| is_word(statement, word))
}

fn is_word(statement: &str, word: &str) -> bool {
    statement.trim().trim_end_matches([';', ' ']).eq_ignore_ascii_case(word)
}

/// Waits for input on a thread that, unlike those of `spawn_blocking`, does not keep the process from ending.
async fn on_thread<T: Send + 'static>(read: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || drop(sender.send(read())));
    Ok(receiver.await?)
}
