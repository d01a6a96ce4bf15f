//! `millrace sql`: runs a file, or the statements of standard input. The cluster plans them; this is only a client.

mod connection;
mod grid;
mod query;
mod session;
mod shell;
mod table;
mod view;

use std::io::IsTerminal;
use std::path::Path;

use anyhow::{Context, Result, anyhow};
use millrace_client::api::SqlRequest;
use tokio::signal::unix::{SignalKind, signal};

use self::connection::Connection;
use self::session::{Session, Waits};
use crate::cli::Sql;
use crate::config::parse_definitions;

pub(crate) async fn run(options: Sql) -> Result<()> {
    // Catch signals so that destructors run: they stop the cluster and remove its data.
    let mut terminated = signal(SignalKind::terminate())?;
    let mut hung_up = signal(SignalKind::hangup())?;
    tokio::select! {
        outcome = Box::pin(run_statements(&options)) => outcome,
        _ = terminated.recv() => Err(anyhow!("terminated")),
        _ = hung_up.recv() => Err(anyhow!("the terminal was closed")),
    }
}

async fn run_statements(options: &Sql) -> Result<()> {
    let init = options.init.as_deref().map(read).transpose()?;
    let script = options.file.as_deref().map(read).transpose()?;
    let folder = match options.file.as_ref().or(options.init.as_ref()) {
        Some(file) => std::path::absolute(file)?.with_file_name("").canonicalize()?,
        None => std::env::current_dir().context("cannot determine the current directory")?,
    };
    let variables = options.variables.iter().map(|text| {
        let (name, value) = text.split_once('=').with_context(|| format!("--var {text}: expected NAME=VALUE"))?;
        Ok((name.to_owned(), value.to_owned()))
    });
    let mut definitions = parse_definitions(&options.define)?;
    if options.allow_non_restored_state {
        definitions.insert("execution.state-recovery.ignore-unclaimed-state".to_owned(), "true".to_owned());
    }
    let request = SqlRequest {
        folder: Some(folder.to_str().context("the directory's name is not UTF-8")?.to_owned()),
        variables: Some(variables.collect::<Result<_>>()?),
        options: Some(definitions),
        parallelism: options.parallelism,
        ..SqlRequest::default()
    };
    let is_shell = script.is_none() && std::io::stdin().is_terminal();
    let connection = Connection::open(options).await?;
    let mut session = Session {
        client: connection.client.clone(),
        request: SqlRequest { functions: connection.functions.clone(), ..request },
        json: options.cluster.json,
        waits: match (options.detached, is_shell) {
            (true, _) => Waits::Never,
            (false, true) => Waits::IfBounded,
            (false, false) => Waits::Always,
        },
    };
    if let Some((name, text)) = init {
        session.declare(name, text).await?;
    }
    match script {
        Some((name, text)) => session.execute(Some(name), text).await.map(drop),
        None if is_shell => shell::interact(&mut session, connection.is_own()).await,
        None => shell::read_input(&mut session).await,
    }
}

/// Returns a file's name and its text.
fn read(path: &Path) -> Result<(String, String)> {
    let text = std::fs::File::open(path).map_err(Into::into).and_then(shell::read_script);
    Ok((path.display().to_string(), text.with_context(|| format!("cannot read {}", path.display()))?))
}
