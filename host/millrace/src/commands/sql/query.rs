//! Reads the changes of a query, and shows them as a table or prints them one by one.

use std::io::{IsTerminal, Write};

use anyhow::{Result, bail};
use millrace_client::Client;
use millrace_client::api::{SqlDescription, cells};

use super::table::{Change, Table};
use super::view::Live;
use crate::commands::data_warnings::Watch;
use crate::commands::slow_start;
use crate::text;

/// How long the server waits for changes before it answers.
const WAIT_MS: u64 = 200;

/// The query was interrupted before anything was printed that cannot be taken back.
#[derive(Debug)]
pub(super) struct Interrupted(String);

impl std::fmt::Display for Interrupted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The rest tells a reader what this client does by itself.
        f.write_str(self.0.rsplit_once(';').map_or(&self.0, |(what, _)| what))
    }
}

/// Returns the query's final table, unless it has printed the changes one by one.
pub(super) async fn read(client: &Client, job: &str, query: &SqlDescription, json: bool) -> Result<Option<Table>> {
    let is_live = !json && std::io::stdout().is_terminal();
    let reading = read_changes(client, job, query, json, is_live);

    // The live table shows the obstacle itself.
    if is_live {
        return reading.await;
    }
    let obstacle = async || slow_start::obstacle_of_job(client, job).await;
    slow_start::explain(reading, obstacle, |line| eprintln!("{}", text::lines(line))).await
}

async fn read_changes(
    client: &Client,
    job: &str,
    query: &SqlDescription,
    json: bool,
    is_live: bool,
) -> Result<Option<Table>> {
    let ends = query.bounded || query.limit.is_some();
    if !ends && !is_live {
        return print_changes(client, job, query, json).await.map(|()| None);
    }
    let mut table = if ends || query.updating { Table::default() } else { Table::of_newest_rows() };
    let mut live = is_live.then(Live::default);
    let mut next = 0;
    loop {
        let page = match client.changes(job, next, WAIT_MS).await {
            Err(error) if error.is_status(409) => bail!(Interrupted(error.to_string())),
            page => page?,
        };
        next = page.next;
        page.changes.iter().try_for_each(|change| table.apply(&Change::parse(change)?))?;
        if page.end || query.limit.is_some_and(|limit| table.count() >= limit) {
            break;
        }
        if let Some(live) = &mut live {
            let waiting = if next == 0 { client.job(job).await?.waiting_for } else { None };
            live.draw(query, &table, waiting.as_deref())?;
        }
    }
    table.check_complete()?;
    live.as_mut().map(Live::erase).transpose()?;
    Ok(Some(table))
}

/// Prints a line for each change of a query that does not end, until the reader closes the pipe.
async fn print_changes(client: &Client, job: &str, query: &SqlDescription, json: bool) -> Result<()> {
    let mut lines = Vec::from_iter(json.then(|| serde_json::json!({ "columns": query.columns }).to_string()));
    let mut next = 0;
    let mut dropped_rows = Watch::new();
    loop {
        for line in dropped_rows.new_lines(client, job).await {
            eprintln!("{line}");
        }

        let page = client.changes(job, next, WAIT_MS).await?;
        next = page.next;
        for change in page.changes {
            let Change { before, after } = Change::parse(&change)?;
            let mut sides = Vec::new();
            for (name, sign, row) in [("before", '-', before), ("after", '+', after)] {
                let Some(row) = row else { continue };
                let row = cells::selected(row.get(), query)?;
                sides.push(if json { format!("\"{name}\":{row}") } else { format!("{sign} {row}") });
            }
            if json { lines.push(format!("{{{}}}", sides.join(","))) } else { lines.extend(sides) }
        }
        let output: String = lines.drain(..).map(|line| text::json(&line) + "\n").collect();
        match std::io::stdout().write_all(output.as_bytes()) {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => return Ok(()),
            written => written?,
        }
        if page.end {
            return Ok(());
        }
    }
}
