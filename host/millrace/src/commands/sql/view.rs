//! Prints results: a final table, an answer, or a table that is drawn again while its query runs.

use std::io::{BufWriter, ErrorKind, Write, stdout};
use std::time::{Duration, Instant};

use anyhow::Result;
use crossterm::cursor::MoveToPreviousLine;
use crossterm::terminal::{Clear, ClearType};
use millrace_client::api::{DataWarning, SqlDescription, SqlOrder, cells};

use super::grid;
use super::table::Table;
use crate::progress::{plural, print_lines};
use crate::text;

const REDRAW_INTERVAL: Duration = Duration::from_millis(100);

/// Number of rows from which a live table picks those that fit on the screen.
const LIVE_ROWS_MAX: usize = 10_000;

/// The names, the rule, the status and the cursor.
const OTHER_LINES: usize = 4;

/// Only JSON includes the warnings.
pub(super) fn print_table(query: &SqlDescription, table: &Table, warnings: &[DataWarning], json: bool) -> Result<()> {
    if json && query.order.is_empty() {
        return print_json(query, table.rows(), warnings);
    }
    let rows = cells::sorted(table.rows(), &query.columns, &query.sort_types, &order(query, table))?;
    if json {
        let rows = rows.iter().map(|row| cells::selected(row.json, query)).collect::<Result<Vec<_>, _>>()?;
        return print_json(query, rows.iter().map(AsRef::as_ref), warnings);
    }
    let mut count = plural(table.count(), "row", "rows");
    if rows.len() as u64 != table.count() {
        count = format!("the last {} of {count}", rows.len());
    }
    print(grid::lines(&query.columns, rows.into_iter().map(|row| row.cells)).into_iter().chain([format!("({count})")]))
}

/// Prints the result of a query on stored tables, which the cluster has sorted.
pub(super) fn print_rows(query: &SqlDescription, rows: &[String], json: bool) -> Result<()> {
    if json {
        return print_json(query, rows.iter().map(String::as_str), &[]);
    }
    let count = format!("({})", plural(rows.len() as u64, "row", "rows"));
    let rows = cells::sorted(rows.iter().map(String::as_str), &query.columns, &[], &[])?;
    print(grid::lines(&query.columns, rows.into_iter().map(|row| row.cells)).into_iter().chain([count]))
}

/// Prints the result of `EXPLAIN`, `SHOW` or `DESCRIBE`.
pub(super) fn print_answer(answer: &SqlDescription, json: bool) -> Result<()> {
    if json {
        let rows = answer.rows.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>()?;
        return print_json(answer, rows.iter().map(String::as_str), &[]);
    }
    if answer.columns.len() == 1 {
        answer.rows.iter().flatten().for_each(|text| print_lines(text));
        return Ok(());
    }
    print(grid::lines(&answer.columns, answer.rows.iter().map(|row| row.iter().cloned().map(Some).collect())))
}

fn print_json<'a>(query: &SqlDescription, rows: impl Iterator<Item = &'a str>, warnings: &[DataWarning]) -> Result<()> {
    let tail = match warnings {
        [] => "]}".to_owned(),
        _ => format!("], \"data-warnings\": {}}}", serde_json::to_string(warnings)?),
    };
    let head = format!("{{\"columns\": {}, \"rows\": [", serde_json::to_string(&query.columns)?);
    let mut rows = rows.peekable();
    let rows = std::iter::from_fn(|| Some(format!("{}{}", rows.next()?, rows.peek().map_or("", |_| ","))));
    print([head].into_iter().chain(rows).chain([tail]).map(|line| text::json(&line)))
}

/// Prints escaped lines. A full disk is an error, but a closed pipe is not.
fn print(lines: impl IntoIterator<Item = String>) -> Result<()> {
    let mut output = BufWriter::new(stdout().lock());
    match lines.into_iter().try_for_each(|line| writeln!(output, "{line}")).and_then(|()| output.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => Ok(written?),
    }
}

/// Returns the query's order, and then all columns, so that rows keep their places from one drawing to the next.
fn order(query: &SqlDescription, table: &Table) -> Vec<SqlOrder> {
    let all = (0..).zip(&query.columns).map(|(column, _)| SqlOrder { column, descending: false, nulls_first: true });
    if table.forgets() { Vec::new() } else { query.order.iter().cloned().chain(all).collect() }
}

/// The lines of a running query on a terminal. Unless they are erased, they stay and are marked as incomplete.
#[derive(Default)]
pub(super) struct Live {
    lines: Vec<String>,
    drawn_at: Option<Instant>,
}

impl Live {
    pub(super) fn draw(&mut self, query: &SqlDescription, table: &Table, waiting: Option<&str>) -> Result<()> {
        if self.drawn_at.is_some_and(|at| at.elapsed() < REDRAW_INTERVAL) {
            return Ok(());
        }
        let (width, height) = crossterm::terminal::size().ok().filter(|(width, _)| *width > 0).unwrap_or((80, 24));
        let room = usize::from(height).saturating_sub(OTHER_LINES);
        let rows =
            cells::sorted(table.rows().take(LIVE_ROWS_MAX), &query.columns, &query.sort_types, &order(query, table))?;
        let skipped = if table.forgets() { rows.len().saturating_sub(room) } else { 0 };
        let mut lines = grid::lines(&query.columns, rows.into_iter().skip(skipped).take(room).map(|row| row.cells));
        let is_sample = table.rows().nth(LIVE_ROWS_MAX).is_some();
        let status =
            text::one_line(waiting.unwrap_or(if is_sample { "running, only a sample is sorted" } else { "running" }));
        lines.push(format!("{} so far · {status} · Ctrl-C cancels", plural(table.count(), "row", "rows")));
        self.replace(lines.iter().map(|line| grid::clipped(line, width.into())).collect())?;
        // The first row is shown without delay.
        self.drawn_at = (table.count() > 0).then(Instant::now);
        Ok(())
    }

    pub(super) fn erase(&mut self) -> Result<()> {
        self.replace(Vec::new())
    }

    fn replace(&mut self, lines: Vec<String>) -> Result<()> {
        if lines == self.lines {
            return Ok(());
        }
        // One write, so that the table does not flicker.
        let mut frame = Vec::new();
        if !self.lines.is_empty() {
            let height = u16::try_from(self.lines.len())?;
            crossterm::queue!(frame, MoveToPreviousLine(height), Clear(ClearType::FromCursorDown))?;
        }
        lines.iter().try_for_each(|line| writeln!(frame, "{line}"))?;
        self.lines = lines;
        Ok(stdout().write_all(&frame).and_then(|()| stdout().flush())?)
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        if let Some((_, table)) = self.lines.split_last() {
            // The terminal may be gone.
            let _ = self.replace([table, &["(incomplete)".to_owned()]].concat());
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_client::api::SqlColumn;

    use super::*;

    #[test]
    fn numbers_are_sorted_by_their_exact_values() -> Result<()> {
        let expected = [
            "[9007199254740993]",
            "[9007199254740992]",
            "[10]",
            "[9]",
            "[-9007199254740992]",
            "[-9007199254740993]",
            "[null]",
        ];
        let columns = [SqlColumn { name: "n".to_owned(), type_name: "BIGINT".to_owned() }];
        let order = [SqlOrder { column: 0, descending: true, nulls_first: false }];
        let rows = cells::sorted(expected.into_iter().rev(), &columns, &[], &order)?;
        assert_eq!(rows.iter().map(|row| row.json).collect::<Vec<_>>(), expected);
        Ok(())
    }
}
